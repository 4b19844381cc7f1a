"""The errors. Each keeps its arguments in `args`, so that a task queue can pickle the error."""

import httpx

from .types import Problem


class KassaError(Exception):
    """The base of the client's errors."""

    def __str__(self) -> str:
        return str(self.args[0]) if self.args else ""

    def __reduce__(self) -> tuple[object, ...]:
        # pickle would drop the cause, which says whether the rest of a bulk call may have taken effect.
        cause = self.__cause__
        if isinstance(cause, httpx.RequestError):
            # httpx's error holds the request, and so the token.
            cause = type(cause)(str(cause))
        return type(self), self.args, {**vars(self), "__cause__": cause}


class Refused(KassaError):
    """kassa has refused the request. No money and no units have moved."""

    def __init__(self, problem: Problem, request_id: str | None = None) -> None:
        super().__init__(problem, request_id)
        self.code = problem.code
        self.status = problem.status
        self.problem = problem
        """The whole answer, with fields such as `item_id` and `pointer`."""
        self.request_id = request_id
        """The id that `kassa trace` takes."""

    def __str__(self) -> str:
        return f"{self.code}: {self.problem.detail}"


class CursorExpired(Refused):
    """The history has forked since the cursor was made, its entries are trimmed, or it is from another cluster."""


class FeedGap(KassaError):
    """The feed was to begin among events that have been trimmed from the ledger."""


class Unavailable(KassaError):
    """No attempt was served, and this call has changed nothing."""

    def __init__(self, message: str, status: int | None = None) -> None:
        super().__init__(message, status)
        self.status = status
        """The HTTP status of the last attempt, if there was an answer."""


class OutcomeUnknown(KassaError):
    """The write may have taken effect, or may still do so. Make the same call again to learn its outcome."""

    def __init__(self, message: str, idempotency_key: str, status: int | None = None) -> None:
        super().__init__(message, idempotency_key, status)
        self.idempotency_key = idempotency_key
        """Pass this key when you repeat `put_item` or `put_items`. Other writes are recognized by their ids."""
        self.status = status
        """The HTTP status of the last attempt, if there was an answer."""
