"""The client for kassa's `/v1`. `kassa_client.types` has the types of requests and answers."""

from standardwebhooks import WebhookVerificationError

from ._bulk import BulkInterrupted, BulkResult
from ._client import AsyncKassa, FeedPage, Kassa
from ._errors import CursorExpired, FeedGap, KassaError, OutcomeUnknown, Refused, Unavailable
from ._json import from_json, to_json
from ._lists import AsyncList, List, Page
from ._money import from_minor_units, to_minor_units
from ._webhooks import verify_webhook

__all__ = [
    "AsyncKassa",
    "AsyncList",
    "BulkInterrupted",
    "BulkResult",
    "CursorExpired",
    "FeedGap",
    "FeedPage",
    "Kassa",
    "KassaError",
    "List",
    "OutcomeUnknown",
    "Page",
    "Refused",
    "Unavailable",
    "WebhookVerificationError",
    "from_json",
    "from_minor_units",
    "to_json",
    "to_minor_units",
    "verify_webhook",
]
