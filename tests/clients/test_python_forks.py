"""A forked child leaves alone what the Python client has inherited: connections, their descriptors, and locks."""

import asyncio
import http.cookiejar
import os
import signal
import ssl
import subprocess
import sys
import threading
from types import SimpleNamespace

import httpx
import pytest
import trio
import uvloop
from kassa_client import AsyncKassa, Kassa

# The logs get the numbers of the parent's sockets. They are buffered, so the exit must find them open too.
DAEMON = """
import asyncio, ctypes, gc, os, sys, httpx, trio, uvloop
from kassa_client import AsyncKassa, Kassa
url, folder = sys.argv[1:]
def in_new_loop(call, library=asyncio):
    loop = library.new_event_loop()
    loop.run_until_complete(call)
    loop.close()
{parent}
if child := {fork}():
    os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
os.closerange(3, 256)
logs = [open(f"{{folder}}/{{number}}", "w") for number in range(8)]
{child}
gc.collect()
for log in logs:
    log.write("a line")
"""
OWN = "kassa = Kassa(url, retry_seconds=0); kassa.get_item('mug')"
CALLERS = "kassa = Kassa(url, retry_seconds=0, http_client=httpx.Client()); kassa.get_item('mug')"
ASYNC = "kassa = AsyncKassa(url, retry_seconds=0); in_new_loop(kassa.get_item('mug'))"
UVLOOP = "kassa = AsyncKassa(url, retry_seconds=0); in_new_loop(kassa.get_item('mug'), uvloop)"
TRIO = "kassa = AsyncKassa(url, retry_seconds=0, http_client=httpx.AsyncClient()); trio.run(kassa.get_item, 'mug')"
# As uWSGI forks: Python's hooks do not run.
FORK_IN_C = "ctypes.PyDLL(None).fork"

forks_among_threads = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")


@pytest.fixture
def tls_stub(stub, tmp_path, monkeypatch):
    """The stub with a certificate of its own, which `SSL_CERT_FILE` names by a relative path."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SSL_CERT_FILE", "stub.crt")
    command = "openssl req -x509 -newkey ed25519 -nodes -keyout stub.key -out stub.crt -subj /CN=stub -addext"
    subprocess.run([*command.split(), "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain("stub.crt", "stub.key")
    stub.socket = tls.wrap_socket(stub.socket, server_side=True)
    stub.url = stub.url.replace("http:", "https:")
    return stub


def run_in_fork(function):
    if (child := os.fork()) == 0:
        code = 1
        try:
            # Ends a child that waits for a lock.
            signal.signal(signal.SIGALRM, signal.SIG_DFL)
            signal.alarm(30)
            function()
            code = 0
        finally:
            os._exit(code)
    assert os.waitpid(child, 0)[1] == 0


def run_daemon(stub, folder, **parts):
    command = [sys.executable, "-c", DAEMON.format(**parts), stub.url, folder]
    daemon = subprocess.run(command, check=False, timeout=60, capture_output=True, text=True)
    assert (daemon.returncode, daemon.stderr) == (0, "")
    assert [log.read_text() for log in folder.iterdir()] == ["a line"] * 8


@forks_among_threads
@pytest.mark.parametrize("is_callers", [False, True], ids=["own connections", "http_client"])
def test_a_fork_has_its_own_connection_and_leaves_that_of_its_parent(stub, is_callers):
    with Kassa(stub.url, retry_seconds=0, http_client=httpx.Client() if is_callers else None) as kassa:
        kassa.get_item("before")
        run_in_fork(lambda: (kassa.get_item("child"), kassa.get_item("child"), kassa.close()))
        kassa.get_item("after")
    assert [it.connection for it in stub.seen] == [1, 2, 2, 1]


@forks_among_threads
@pytest.mark.parametrize("merge", [False, True])
@pytest.mark.parametrize("library", [asyncio, uvloop], ids=["asyncio", "uvloop"])
def test_a_fork_leaves_the_connection_of_an_open_event_loop(stub, merge, library):
    kassa = AsyncKassa(stub.url, retry_seconds=0, **({"merge": True} if merge else {}))

    async def main():
        await kassa.get_item("before")
        await asyncio.to_thread(run_in_fork, lambda: library.run(kassa.get_item("child")))
        await kassa.get_item("after")

    library.run(main())
    assert [it.connection for it in stub.seen] == [1, 2, 1]


@forks_among_threads
@pytest.mark.parametrize("has_tls", [False, True], ids=["http", "https"])
def test_the_callers_client_serves_a_fork_and_its_parent_after_a_run_of_trio(request, has_tls):
    stub = request.getfixturevalue("tls_stub" if has_tls else "stub")
    kassa = AsyncKassa(stub.url, retry_seconds=0, http_client=httpx.AsyncClient())
    trio.run(kassa.get_item, "before")
    run_in_fork(lambda: trio.run(kassa.get_item, "child"))
    trio.run(kassa.get_item, "after")
    trio.run(kassa.get_item, "again")
    assert [it.connection for it in stub.seen] == [1, 2, 3, 4]
    stub.wait_for(lambda: stub.closed == 4)


@forks_among_threads
@pytest.mark.parametrize("client, wait", [(Kassa, lambda it: it), (AsyncKassa, asyncio.run)], ids=["blocking", "async"])
def test_a_child_that_cannot_read_its_parents_ca_still_trusts_it(tls_stub, monkeypatch, client, wait):
    cookie_jars = []
    monkeypatch.setattr(http.cookiejar.CookieJar, "extract_cookies", lambda jar, *_: cookie_jars.append(jar))
    kassa = client(tls_stub.url, retry_seconds=0)
    wait(kassa.get_item("parent"))

    def call():
        os.chdir("/")
        wait(kassa.get_item("child"))
        assert cookie_jars[-1] is not cookie_jars[0]

    def call_with_another_ca():
        os.environ["SSL_CERT_FILE"] = "another.crt"
        with pytest.raises(FileNotFoundError):
            wait(kassa.get_item("refused"))

    run_in_fork(call)
    run_in_fork(call_with_another_ca)
    assert [it.connection for it in tls_stub.seen] == [1, 2]


@forks_among_threads
def test_a_child_must_read_the_ca_if_its_parent_has_made_no_call(tls_stub):
    kassa = Kassa(tls_stub.url, retry_seconds=0)

    def call():
        os.chdir("/")
        with pytest.raises(FileNotFoundError):
            kassa.get_item("child")

    run_in_fork(call)
    assert tls_stub.seen == []


@pytest.mark.parametrize(
    "parent, fork, child",
    [
        (OWN, "os.fork", "kassa.get_item('cup')"),
        (OWN, "os.fork", "kassa.close()"),
        (OWN, "os.fork", "del kassa"),
        (OWN, "os.fork", "pass"),
        (OWN, FORK_IN_C, "kassa.get_item('cup')"),
        (CALLERS, "os.fork", "kassa.get_item('cup')"),
        (CALLERS, "os.fork", "kassa.close()"),
        (ASYNC, "os.fork", "asyncio.run(kassa.get_item('cup'))"),
        (ASYNC, FORK_IN_C, "asyncio.run(kassa.get_item('cup'))"),
        (UVLOOP, "os.fork", "uvloop.run(kassa.get_item('cup'))"),
        (UVLOOP, FORK_IN_C, "uvloop.run(kassa.get_item('cup'))"),
        (TRIO, "os.fork", "trio.run(kassa.get_item, 'cup')"),
        (TRIO, FORK_IN_C, "trio.run(kassa.get_item, 'cup')"),
        (TRIO, "os.fork", "trio.run(kassa.aclose)"),
        (TRIO, "os.fork", "del kassa"),
    ],
)
def test_a_daemon_keeps_its_files(stub, tmp_path, parent, fork, child):
    run_daemon(stub, tmp_path, parent=parent, fork=fork, child=child)
    assert [it.connection for it in stub.seen] == ([1, 2] if "cup" in child else [1])


def test_sockets_that_cannot_be_detached_keep_no_other_attached(stub, tmp_path):
    """The streams are detached in no fixed order, so uvloop's are the majority."""
    parent = f"parents = []\nfor _ in range(20): {UVLOOP}; parents.append(kassa)\n{OWN}"
    run_daemon(stub, tmp_path, parent=parent, fork="os.fork", child="del kassa")


@forks_among_threads
@pytest.mark.parametrize("refused", ["getsockname", "detach", "close"])
def test_a_transports_own_kind_of_socket_fails_no_call(refused):
    def refuse():
        raise NotImplementedError(refused)

    class Stream:
        close = staticmethod(refuse)

        def get_extra_info(self, _):
            # Only a socket that the child can recognize is closed. Any other is detached.
            name = {"getsockname": refuse, "detach": os.getpid, "close": str}[refused]
            return SimpleNamespace(getsockname=name, fileno=lambda: 2, detach=refuse)

    stream = Stream()
    transport = httpx.MockTransport(
        lambda _: httpx.Response(200, json={"sku": "mug"}, extensions={"network_stream": stream})
    )
    with Kassa("http://127.0.0.1:1", retry_seconds=0, http_client=httpx.Client(transport=transport)) as kassa:
        kassa.get_item("mug")
        run_in_fork(lambda: (kassa.get_item("mug"), kassa.close()))


@forks_among_threads
def test_a_child_closes_its_copy_of_a_socket_of_the_callers_client(stub):
    sockets = []
    hooks = {"response": [lambda it: sockets.append(it.extensions["network_stream"].get_extra_info("socket").fileno())]}

    def call():
        kassa.get_item("cup")
        assert sockets[1] <= sockets[0], "the inherited number was free for the new connection"

    with Kassa(stub.url, retry_seconds=0, http_client=httpx.Client(event_hooks=hooks)) as kassa:
        kassa.get_item("mug")
        run_in_fork(call)


@forks_among_threads
@pytest.mark.parametrize("owner, name", [(ssl, "SSLContext"), (http.cookiejar.CookieJar, "make_cookies")])
def test_a_child_waits_for_no_lock_of_its_parent(stub, monkeypatch, owner, name):
    """A thread of the parent is paused while it makes the TLS context, or while it stores cookies."""
    original = getattr(owner, name)
    is_paused, goes_on = threading.Event(), threading.Event()

    def pause(*arguments):
        monkeypatch.setattr(owner, name, original)
        is_paused.set()
        goes_on.wait()
        return original(*arguments)

    with Kassa(stub.url, retry_seconds=0) as kassa:
        monkeypatch.setattr(owner, name, pause)
        thread = threading.Thread(target=kassa.get_item, args=["mug"])
        thread.start()
        assert is_paused.wait(60)
        try:
            run_in_fork(lambda: kassa.get_item("cup"))
        finally:
            goes_on.set()
            thread.join()
