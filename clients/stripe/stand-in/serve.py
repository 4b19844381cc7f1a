"""A stand-in for Stripe: localstripe on loopback, with what kassa-stripe needs and localstripe lacks.

`serve.py FILE PORT` prints its URL, and runs until its standard input is closed. FILE keeps the payments between runs.
localstripe is under the GPL, so this is a program of its own, which others reach only over HTTP.
"""
# mypy: disable-error-code="import-not-found,import-untyped"

import asyncio
import pickle
import signal
import sys
from pathlib import Path
from typing import Any

import checkout
import disputes
import faults
import payments
import refunds
from aiohttp import web
from localstripe.resources import Event, List, Refund, Store, store
from localstripe.server import app

KEY = "sk_test_stand_in"

# For each idempotency key: the path and body of its first request, and the answer.
first_uses: dict[str, tuple[tuple[str, bytes], web.Response]] = {}
one_at_a_time = asyncio.Lock()


async def check_key(request: web.Request, handler: payments.Handler) -> web.Response:
    if request.path.startswith("/v1/") and request.headers.get("Authorization") != f"Bearer {KEY}":
        error = {"type": "invalid_request_error", "message": f"The stand-in takes only the key {KEY}."}
        return web.json_response({"error": error}, status=401)
    return await handler(request)


async def answer_once(request: web.Request, handler: payments.Handler) -> web.Response:
    """A repeat of an idempotency key gets the first answer, even if that was an error."""
    key = request.headers.get("Idempotency-Key")
    if request.method != "POST" or key is None or "idempotency" in faults.broken:
        return await handler(request)
    asked = (request.path, await request.read())
    async with one_at_a_time:
        if key not in first_uses:
            first_uses[key] = (asked, await handler(request))
        first_asked, answer = first_uses[key]
    if asked != first_asked:
        error = {"type": "idempotency_error", "message": f"The key {key} was first used with other parameters."}
        return web.json_response({"error": error}, status=400)
    return web.json_response(body=answer.body, status=answer.status)


async def forget_keys(_: web.Request) -> web.Response:
    """For tests: a day passes."""
    async with one_at_a_time:
        first_uses.clear()
    return web.Response()


def list_events(url: str, types: list[str] | None = None, created: dict[str, str] | None = None, **paging: Any) -> Any:
    page, since = List(url, **paging), int((created or {}).get("gte", 0))
    events = (it for it in reversed(store.values()) if isinstance(it, Event))
    page._list = [it for it in events if it.created >= since and (types is None or it.type in types)]
    return page


def patch_localstripe() -> None:
    payments.patch_localstripe()
    refunds.patch_localstripe()
    Event._api_list_all = staticmethod(list_events)
    # localstripe would write all its data to a fixed path in /tmp after each change.
    Store.dump_to_disk = lambda _: None
    app.router.add_routes([*checkout.ROUTES, *payments.ROUTES, *disputes.ROUTES, *refunds.ROUTES, *faults.ROUTES])
    app.router.add_post("/_config/forget-keys", forget_keys)
    app.middlewares.insert(0, web.middleware(answer_once))
    app.middlewares.insert(0, web.middleware(check_key))
    app.middlewares.append(web.middleware(payments.follow_stripes_rules))


def load(file: Path) -> None:
    store.update(pickle.loads(file.read_bytes()))
    for it in store.values():
        if isinstance(it, Refund) and it.payment_intent:
            refunds.by_charge[it.charge].append(it)
        elif isinstance(it, disputes.Dispute):
            disputes.by_payment[it.payment_intent].append(it)


async def serve(file: Path, port: int) -> None:
    if file.exists():
        load(file)
    runner = web.AppRunner(app)
    await runner.setup()
    try:
        # localstripe's own command would listen on all interfaces.
        await web.TCPSite(runner, "127.0.0.1", port).start()
    except OSError as error:
        sys.exit(f"The stand-in cannot listen: {error}")
    print(f"http://127.0.0.1:{runner.addresses[0][1]}", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    file.write_bytes(pickle.dumps(dict(store)))
    await runner.cleanup()


if __name__ == "__main__":
    # Ctrl-C ends the parent, which closes this program's standard input.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    patch_localstripe()
    asyncio.run(serve(Path(sys.argv[1]), int(sys.argv[2])))
