"""Checks a client's options."""

import math
import os
import re
from collections.abc import Sequence
from types import EllipsisType

import httpx

# kassa remembers an idempotency key for ten minutes, and the last attempt needs time too.
RETRY_MAX_SECONDS = 540
# Longer than a pod takes to give up.
TIMEOUT_DEFAULT_SECONDS = 15
TIMEOUT_OF_HTTPX = httpx.Timeout(5)


class Settings:
    """A client's checked options, and what the client has learnt about its addresses."""

    # The mismatch that was logged last. A gateway gives the same answer to every attempt of every call.
    logged_mismatch: str | None = None

    def __init__(
        self,
        url: str | Sequence[str],
        token: str | None,
        retry_seconds: float,
        timeout: httpx.Timeout,
        trust_answers: bool | None,
    ) -> None:
        urls = list(url) if hasattr(url, "__iter__") and not isinstance(url, str) else [url]
        self.urls = [it.rstrip("/") if isinstance(it, str) else "" for it in urls]
        if not self.urls or not all(re.fullmatch("https?://[^?#@]+", it) for it in self.urls):
            raise ValueError("url must look like http://127.0.0.1:7900, without a password or a query")
        if not isinstance(token or "", str) or not re.fullmatch("[!-~]*", token or ""):
            raise ValueError("token must be visible ASCII, without white space")
        self.retry_seconds = seconds_of("retry_seconds", retry_seconds)
        if not 0 <= self.retry_seconds <= RETRY_MAX_SECONDS:
            raise ValueError(f"retry_seconds must be from 0 to {RETRY_MAX_SECONDS}")
        if not isinstance(trust_answers, bool | None):
            raise TypeError(f"trust_answers must be True, False or None, but is {trust_answers!r}")
        self.trust_answers = trust_answers
        self.headers = {"Authorization": f"Bearer {token}"} if token else {}
        self.timeout = timeout
        self.current = 0
        # The indexes of the addresses that have echoed a key. A proxy before the others may drop the header.
        self.echoing: set[int] = set()

    def trusts_answers(self) -> bool:
        if self.trust_answers is not None:
            return self.trust_answers
        # A test may set the variable after the shop's module has made its client.
        return os.environ.get("KASSA_TRUST_ANSWERS") in ("1", "true")


def choose_timeout(timeout: object, http: httpx.Client | httpx.AsyncClient | None) -> httpx.Timeout:
    """The option `timeout`, or else the time-out that the caller has set on the httpx client, or else the default."""
    if isinstance(timeout, EllipsisType):
        return http.timeout if http and http.timeout != TIMEOUT_OF_HTTPX else httpx.Timeout(TIMEOUT_DEFAULT_SECONDS)
    if timeout is None or isinstance(timeout, httpx.Timeout | tuple):
        return httpx.Timeout(timeout)
    seconds = seconds_of("timeout", timeout)
    if not seconds > 0:
        raise ValueError("timeout must be above 0")
    return httpx.Timeout(None if math.isinf(seconds) else seconds)


def seconds_of(name: str, value: object) -> float:
    if not hasattr(value, "__float__"):
        raise TypeError(f"{name} must be a number of seconds, but is {value!r}")
    return float(value)
