import re
from base64 import b64decode
from collections.abc import Mapping, Sequence
from contextlib import suppress

from standardwebhooks import Webhook, WebhookVerificationError

from ._codec import decode
from .types import Event

SECRET_PREFIX = "whsec_"
BYTE_ORDER_MARK = "\ufeff"


def verify_webhook(body: bytes | str, headers: Mapping[str, str], secret: str | Sequence[str]) -> Event:
    """Returns the event that `kassa webhooks` has posted. `body` must be as received, and not parsed JSON.

    During a rotation, pass a list of secrets, or the text of a file in which white space separates them.

    Raises:
        WebhookVerificationError: unless the body was signed with one of the secrets within five minutes.
    """
    *others, last = map(Webhook, _keys_of(secret))
    headers = dict(headers)
    for webhook in others:
        with suppress(WebhookVerificationError):
            return decode(Event, webhook.verify(body, headers))
    return decode(Event, last.verify(body, headers))


def _keys_of(secret: str | bytes | Sequence[str]) -> list[bytes]:
    if isinstance(secret, bytes):
        if SECRET_PREFIX.encode() not in secret:
            return [secret.strip()]
        secret = secret.decode()
    texts = [secret] if isinstance(secret, str) else secret or []
    # The variable for a second secret is mostly unset.
    words = [word for text in texts if text for word in text.lstrip(BYTE_ORDER_MARK).split()]
    if not words:
        raise ValueError("there is no secret")
    keys = []
    for number, word in enumerate(words, 1):
        digits = word.removeprefix(SECRET_PREFIX).rstrip("=")
        if not re.fullmatch("[A-Za-z0-9+/]+", digits) or len(digits) % 4 == 1:
            raise ValueError(f"secret {number} is not base64 after {SECRET_PREFIX}")
        keys.append(b64decode(digits + "=="))
    return keys
