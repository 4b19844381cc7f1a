"""The rules that a test has broken on purpose, to see `kassa-stripe check` notice."""
# mypy: disable-error-code="import-not-found,import-untyped"

from typing import Any

from aiohttp import web
from localstripe.resources import Event, store
from localstripe.webhooks import schedule_webhook

# The names that other files ask for, and the types of events that are left out.
broken: set[str] = set()


def report(event_type: str, subject: object) -> None:
    publish(Event(event_type, subject))


def publish(event: Any) -> None:
    if event.type in broken:
        del store[f"event:{event.id}"]
    else:
        schedule_webhook(event)


async def set_broken(request: web.Request) -> web.Response:
    names = (await request.json())["names"]
    broken.clear()
    broken.update(names)
    return web.Response()


ROUTES = [web.post("/_config/broken", set_broken)]
