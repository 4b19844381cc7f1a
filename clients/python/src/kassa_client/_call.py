"""Decides, without IO, when a request is repeated and how a call ends."""

import random
import secrets
import ssl
import time
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from urllib.parse import urlencode

import httpx

from ._answers import VALID_KEY, Json, Question, echoed_key, not_asked, parse_object, sent_key
from ._codec import decode, to_bytes
from ._errors import CursorExpired, OutcomeUnknown, Refused, Unavailable
from ._log import warn
from ._settings import Settings
from .types import Problem

# A pod may work on a lost write for this long. An earlier repeat could be refused while the first copy succeeds.
IN_DOUBT_WAIT_SECONDS = 2
BACKOFF_MIN_SECONDS = 0.05
BACKOFF_MAX_SECONDS = 2
TEMPORARY_STATUSES = (408, 429, 500, 502, 503, 504)
# A gateway gives these instead of passing a request on: redirects, and refusals of the address, token, size or rate.
TURNED_AWAY_STATUSES = frozenset(range(300, 432)) - {408, 409}
# These refusals come before kassa looks at the books, so they say nothing about an earlier attempt.
TOKEN_STATUSES = (401, 403)
EARLY_STATUSES = (*TOKEN_STATUSES, 405, 413, 414, 431, 501)
EARLY_CODES = ("no_such_path", "bad_request", "upgrade_needed")
# httpx lets the errors of an async TLS connection through as they are. A closed client raises RuntimeError.
REQUEST_ERRORS = (httpx.RequestError, ssl.SSLError, RuntimeError)
NOT_CONNECTED = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout, httpx.ProxyError)
NOT_OF_THE_NETWORK = (httpx.LocalProtocolError, httpx.UnsupportedProtocol, RuntimeError)
# What the versions of OpenSSL make of an answer in plain HTTP.
NOT_TLS_REASONS = ("WRONG_VERSION_NUMBER", "PACKET_LENGTH_TOO_LONG", "RECORD_LAYER_FAILURE")
CROSSED = "belongs to another request"
FOREIGN = "is not from kassa, or not for this request"


@dataclass(frozen=True)
class Failure:
    """An attempt that has brought neither a result nor a refusal."""

    reason: str
    may_have_arrived: bool
    is_temporary: bool
    response: httpx.Response | None = None
    cause: Exception | None = None


class Call:
    """The attempts of one request. Every attempt has the same path, body and idempotency key."""

    def __init__(self, settings: Settings, question: Question, key: str | None = None) -> None:
        self.settings, self.question = settings, question
        self.key = checked_key(key)
        self.is_trusted = settings.trusts_answers()
        self.content = None if question.body is None else to_bytes(question.body)
        self.index = settings.current
        self.start_monotonic, self.start_wall = time.monotonic(), time.time()
        self.backoff = BACKOFF_MIN_SECONDS
        self.is_in_doubt = False
        self.error: Exception | None = None
        self.has_given_up = False
        # The seconds to wait before the next attempt.
        self.wait = 0.0

    def check_deadline(self) -> None:
        """Raises the call's error if no further attempt may begin."""
        # A suspended process may wake up after kassa has forgotten the key.
        if self.error and (self.has_given_up or self._seconds_left() < 0):
            raise self.error

    def build_request(self, http: httpx.Client | httpx.AsyncClient) -> httpx.Request:
        method, path, query = self.question.method, self.question.path, self.question.query
        headers = dict(self.settings.headers)
        # A read's key serves only to check the answer, and a recording may match requests by their headers.
        if method != "GET" or not self.is_trusted:
            headers["Idempotency-Key"] = self.key
        if method != "GET":
            headers["Content-Type"] = "application/json"
        url = self.settings.urls[self.index] + path
        if text := urlencode(query, doseq=True):
            url += ("&" if "?" in path else "?") + text
        request = http.build_request(method, url, content=self.content, headers=headers, timeout=self.settings.timeout)
        if http.params:
            # httpx has replaced the whole query with the parameters of the caller's client.
            request.url = request.url.copy_merge_params(httpx.URL(url).params)
        return request

    def is_crossed(self, response: httpx.Response) -> bool:
        """Whether kassa has given this answer to another request."""
        return not self.is_trusted and self._echoed_key(response) not in (sent_key(response, self.key), None)

    def judge_error(self, error: Exception) -> Failure:
        """Judges an attempt that got no answer. The host's own error is raised, unless it would hide a doubt."""
        if isinstance(error, RuntimeError) and not self.is_in_doubt:
            raise error
        mismatch = _tls_mismatch(error)
        # Only another address can help against a wrong one.
        is_temporary = not (isinstance(error, NOT_OF_THE_NETWORK) or (mismatch and len(self.settings.urls) == 1))
        return Failure(repr(mismatch or error), not isinstance(error, NOT_CONNECTED), is_temporary, cause=error)

    def judge_response(self, response: httpx.Response) -> Json | Failure:
        """Returns the result or a failure, or raises a refusal."""
        status, body = response.status_code, parse_object(response)
        if self.is_crossed(response):
            return self._foreign(response, CROSSED, not_asked("Idempotency-Key"))
        echo = None if self.is_trusted else self._echoed_key(response)
        if echo:
            self.settings.echoing.add(self.index)
        if status == 200 and body is not None:
            may_be_stub = not self.settings.echoing
            mismatch = None if self.is_trusted else self.question.mismatch_of_result(body, may_be_stub)
            return self._foreign(response, FOREIGN, mismatch) if mismatch else body
        is_temporary = response.is_success or status in TEMPORARY_STATUSES
        if status < 400 or body is None or not str(body.get("type")).startswith("urn:kassa:problem:"):
            is_turned_away = 300 <= status < 500 if self.is_trusted else status in TURNED_AWAY_STATUSES
            return Failure(f"the answer with status {status} {FOREIGN}", not is_turned_away, is_temporary, response)
        if not (echo or self.is_trusted or self.question.fits_problem(body)):
            return self._foreign(response, CROSSED, not_asked("item_id"))
        problem = decode(Problem, body)
        may_have_arrived = status >= 500 and status not in (501, 503)
        is_early = status in EARLY_STATUSES or problem.code in EARLY_CODES
        if self.is_trusted:
            is_early = status in TOKEN_STATUSES
        if may_have_arrived or is_temporary or (self.is_in_doubt and is_early):
            return Failure(problem.detail, may_have_arrived, is_temporary, response)
        refusal = CursorExpired if problem.code == "cursor_expired" else Refused
        raise refusal(problem, response.headers.get("Kassa-Request-Id"))

    def record(self, failure: Failure) -> None:
        """Prepares the next attempt, and the error for the case that none follows."""
        method, response = self.question.method, failure.response
        is_lost_write = failure.may_have_arrived and method != "GET"
        self.is_in_doubt |= is_lost_write
        call = f"{method} {self.settings.urls[self.index]}{self.question.path}"
        status = response.status_code if response else None
        if self.is_in_doubt:
            self.error = OutcomeUnknown(f"{call} may have taken effect: {failure.reason}", self.key, status)
        else:
            self.error = Unavailable(f"{call} was not served: {failure.reason}", status)
        self.error.__cause__ = failure.cause
        self.settings.current = self.index = (self.index + 1) % len(self.settings.urls)

        least = max(_retry_after(response) if response else 0, IN_DOUBT_WAIT_SECONDS if is_lost_write else 0)
        self.wait = least + self.backoff * random.uniform(0.5, 1)
        self.backoff = min(2 * self.backoff, BACKOFF_MAX_SECONDS)
        if not failure.is_temporary or self.wait > self._seconds_left():
            self.has_given_up = True
            # The caller may repeat the call at once, and even with another client.
            self.wait = IN_DOUBT_WAIT_SECONDS if is_lost_write else 0

    def _echoed_key(self, response: httpx.Response) -> str | None:
        return echoed_key(response, sent_key(response, self.key), is_key_expected=self.index in self.settings.echoing)

    def _foreign(self, response: httpx.Response, verdict: str, mismatch: str) -> Failure:
        """Logs at once, because a test runner's time limit would end the test before the call's error."""
        if mismatch != self.settings.logged_mismatch:
            self.settings.logged_mismatch = mismatch
            call = f"{self.question.method} {self.question.path}"
            advice = "For stubs and recordings in tests, set the option trust_answers, or KASSA_TRUST_ANSWERS=1."
            warn(f"an answer to {call} counts as lost, because {mismatch}. {advice}")
        reason = f"the answer with status {response.status_code} {verdict}: {mismatch}"
        return Failure(reason, may_have_arrived=True, is_temporary=True, response=response)

    def _seconds_left(self) -> float:
        # The monotonic clock stops while the system is suspended, and the wall clock can be set back.
        return self.settings.retry_seconds - max(time.monotonic() - self.start_monotonic, time.time() - self.start_wall)


def checked_key(key: str | None) -> str:
    """The caller's idempotency key, or else a random one."""
    if not key:
        return secrets.token_hex(16)
    if not isinstance(key, str) or not VALID_KEY.fullmatch(key):
        raise ValueError("idempotency_key must be a string of 1 to 255 visible ASCII characters")
    return key


def origin_of(error: Exception) -> object:
    """The exception that httpcore has caught at the socket, and that httpx has wrapped once more."""
    return error.__cause__.args[0] if error.__cause__ and error.__cause__.args else None


def _tls_mismatch(error: Exception) -> object:
    """The error of the handshake, if the certificate is not trusted or the port does not speak TLS."""
    origin = origin_of(error) if isinstance(error, httpx.ConnectError) else None
    # trio wraps the error a third time.
    origin = getattr(origin, "__cause__", None) or origin
    is_untrusted = isinstance(origin, ssl.SSLCertVerificationError)
    return origin if is_untrusted or getattr(origin, "reason", None) in NOT_TLS_REASONS else None


def _retry_after(response: httpx.Response) -> float:
    text: str = response.headers.get("Retry-After", "0")
    try:
        return float(text) if text.isdigit() else parsedate_to_datetime(text).timestamp() - time.time()
    except ValueError:
        return 0
