"""A stand-in for kassa that shows which connections a client uses, and that can hold its answers back."""

import json
import threading
from contextlib import suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest


@dataclass
class Seen:
    # The same number means the same connection.
    connection: int
    path: str
    body: dict | None


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with self.server.changed:
            self.server.opened += 1
            self.number = self.server.opened
        with suppress(ConnectionError):
            super().handle()
        with self.server.changed:
            self.server.closed += 1
            self.server.changed.notify_all()

    def do_GET(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        with self.server.changed:
            self.server.seen.append(Seen(self.number, self.path, body))
            self.server.changed.notify_all()
        self.server.answering.wait()
        id = self.path.rpartition("/")[2]
        rows = [{"customer": row["customer"], "id": row["id"]} for row in (body or {}).get("orders", [])]
        content = json.dumps({"done": rows, "refused": []} if rows else {"id": id, "sku": id}).encode()
        self.send_response_only(200)
        self.send_header(
            "Idempotency-Key", self.server.keys.pop() if self.server.keys else self.headers.get("Idempotency-Key", "")
        )
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_PUT = do_POST = do_GET


class Stub(ThreadingHTTPServer):
    request_queue_size = 512

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.seen = []
        self.opened = self.closed = 0
        # Idempotency keys that the next answers carry instead of their own.
        self.keys = []
        self.changed = threading.Condition()
        self.answering = threading.Event()
        self.answering.set()

    def wait_for(self, condition):
        with self.changed:
            assert self.changed.wait_for(condition, timeout=60)


@pytest.fixture
def stub(monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    with Stub() as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.answering.set()
        server.shutdown()
