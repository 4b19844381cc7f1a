"""Makes the calls of drivers.mjs with a Python client. `driver.py CLASS`

A line of the input has a call in JSON, or a list of calls that begin in one turn. A line of the output has one reply.
"""

import asyncio
import json
import logging
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import cache

import kassa_client

IS_ASYNC = sys.argv[1] == "AsyncKassa"
FUNCTIONS = ("verify_webhook", "to_minor_units", "from_minor_units")
os.environ["no_proxy"] = "*"
# Each foreign answer would log a line.
logging.getLogger("kassa_client").disabled = True


@cache
def connect(_client, text):
    """A client remembers its address's answers, and a later proxy may get the same port. So clients have numbers."""
    options = json.loads(text)
    for theirs, ours in (("retryMs", "retry_seconds"), ("timeoutMs", "timeout")):
        if theirs in options:
            options[ours] = options.pop(theirs) / 1000
    options["trust_answers"] = options.pop("trustAnswers", None)
    return getattr(kassa_client, sys.argv[1])(**options)


async def run(function):
    return await (function() if IS_ASYNC else asyncio.to_thread(function))


async def call(client, options, name, fields, args):
    if name in FUNCTIONS:
        return getattr(kassa_client, name)(*args)
    method = getattr(connect(client, json.dumps(options)), name)
    page, count = fields.pop("page", False), fields.pop("events", 0)
    if "from" in fields:
        fields["from_"] = fields.pop("from")
    if not name.startswith(("list_", "find_", "follow")):
        return await run(lambda: method(*args, **fields))
    result = method(*args, **fields)
    if page:
        return await run(result.page)
    if name != "follow":
        return [it async for it in result] if IS_ASYNC else await run(lambda: list(result))
    pages = []
    while not pages or sum(len(it.data) for it in pages) < count:
        pages.append(await run(result.__anext__ if IS_ASYNC else result.__next__))
    return pages


def to_json(value):
    if not isinstance(value, Exception):
        return kassa_client.to_json(value)
    described = {"name": type(value).__name__, "message": str(value)}
    if not isinstance(value, kassa_client.KassaError):
        return described
    ids = {"idempotencyKey": vars(value).get("idempotency_key"), "requestId": vars(value).get("request_id")}
    return {**described, "cause": value.__cause__, **vars(value), **ids}


async def reply(id, **request):
    [result] = await asyncio.gather(call(**request), return_exceptions=True)
    kind = "error" if isinstance(result, Exception) else "value"
    try:
        line = json.dumps({"id": id, kind: result}, default=to_json)
    except (TypeError, ValueError) as error:
        line = json.dumps({"id": id, "error": {"message": f"cannot write {result!r} as JSON: {error}"}})
    print(line, flush=True)


async def main():
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(100))
    replies = []
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        calls = json.loads(line)
        replies.extend(asyncio.create_task(reply(**it)) for it in (calls if isinstance(calls, list) else [calls]))


asyncio.run(main())
