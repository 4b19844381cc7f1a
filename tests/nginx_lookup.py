#!/usr/bin/env python3
"""The nginx of Kubernetes waits for its pods' names, and follows pods that come and go.

It needs nginx 1.27.3 or newer on the PATH. It runs k8s/base/nginx-start.sh and nginx.conf, with a name server and pods
that are mocks on loopback.
"""

import contextlib
import http.client
import http.server
import os
import signal
import socket
import socketserver
import struct
import subprocess
import tempfile
import threading
import time
from pathlib import Path

BASE = Path(__file__).resolve().parent.parent / "k8s/base"
FRONT, PODS, NAMES = 18590, 18591, 18592
NAME = b"\x0bkassa-ready\x04shop\x03svc\x04test\x00"
# nginx asks the C library for the names in its configuration. A label of over 63 bytes fails there, and no name server is asked.
UNKNOWN_NAME = "k" * 64
# The flags of an answer.
NOERROR, SERVFAIL = 0x8580, 0x8582
ready = [0, 1, 2]
asked = []
on_request = {}
fail_next_lookup = threading.Event()
lookup_has_failed = threading.Event()


class NameServer(socketserver.BaseRequestHandler):
    def handle(self):
        query, connection = self.request
        is_for_pods = query[12:] == NAME + b"\0\1\0\1"
        if is_for_pods and fail_next_lookup.is_set():
            fail_next_lookup.clear()
            connection.sendto(query[:2] + struct.pack("!5H", SERVFAIL, 1, 0, 0, 0) + query[12:], self.client_address)
            lookup_has_failed.set()
            return
        pods = list(ready) if is_for_pods else []
        records = b"".join(b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 30, 4) + socket.inet_aton(address(pod)) for pod in pods)
        connection.sendto(query[:2] + struct.pack("!5H", NOERROR, 1, len(pods), 0, 0) + query[12:] + records, self.client_address)


class Pod(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        pod = int(self.server.server_address[0].split(".")[3]) - 10
        body = self.rfile.read(int(self.headers["Content-Length"]))
        asked.append((pod, self.headers["Kassa-Request-Id"], body))
        status = on_request.get(pod, lambda: 200)()
        if status:
            self.send_response(status)
            self.send_header("Content-Length", "0")
            self.end_headers()

    def log_message(self, *_):
        pass


def address(pod):
    return f"127.0.0.{10 + pod}"


def serve(server):
    threading.Thread(target=server.serve_forever, daemon=True).start()


def put(path="/v1/items/MUG"):
    """Gives the status, and the pods that were asked."""
    asked.clear()
    connection = http.client.HTTPConnection("127.0.0.1", FRONT, timeout=20)
    connection.request("PUT", path, b"price")
    status = connection.getresponse().status
    connection.close()
    assert len({(key, body) for _, key, body in asked}) == 1 and asked[0][2] == b"price", f"attempts differ: {asked}"
    return status, [pod for pod, _, _ in asked]


def wait_for_pods(wanted):
    deadline = time.monotonic() + 15
    while (found := {pod for _ in range(60) for pod in put()[1]}) != set(wanted):
        assert time.monotonic() < deadline, f"nginx asks {found}, and not {wanted}"


def write_conf(folder, first_pod):
    conf = (BASE / "nginx.conf").read_text().replace("0.0.0.0:8080", f"127.0.0.1:{FRONT}").replace("/tmp/", f"{folder}/")
    for pod, host in enumerate([first_pod, address(1), address(2)]):
        conf = conf.replace(f"kassa-{pod}:8000", f"{host}:{PODS}")
    # Root's nginx would look for a group `nobody`.
    conf = ("user root;\n" if os.geteuid() == 0 else "") + conf
    # Long enough for the list of pods to change during an attempt.
    (folder / "next.conf").write_text(conf.replace("proxy_read_timeout 2s", "proxy_read_timeout 8s"))
    (folder / "next.conf").replace(folder / "nginx.conf")


def start(folder, first_pod):
    write_conf(folder, first_pod)
    (folder / "resolv.conf").write_text("search shop.svc.test svc.test\nnameserver 127.0.0.1\noptions ndots:5\n")
    script = (BASE / "nginx-start.sh").read_text().replace(":8000", f":{PODS}").replace("resolver $server", f"resolver $server:{NAMES}")
    # The service of all ready pods leads to the last pod.
    script = script.replace("server kassa:", f"server {address(11)}:")
    for place in ["/tmp/", "/config/", "/etc/"]:
        script = script.replace(place, "@")
    with (folder / "log").open("w") as log:
        return subprocess.Popen(["sh", "-c", script.replace("@", f"{folder}/")], stderr=log)


def wait_until(condition, nginx, folder):
    deadline = time.monotonic() + 60
    while not condition():
        assert nginx.poll() is None, f"nginx has exited: {(folder / 'log').read_text()}"
        assert time.monotonic() < deadline, f"nginx is stuck: {(folder / 'log').read_text()}"
        time.sleep(0.05)


def answers():
    """An open port is not enough: `nginx -t` listens too, and resets its connections when it exits."""
    try:
        put()
    except ConnectionError:
        return False
    return True


@contextlib.contextmanager
def waiting_for_a_name(folder):
    """Gives an nginx that has failed twice to look the first pod up."""
    nginx = start(folder, UNKNOWN_NAME)
    try:
        wait_until(lambda: (folder / "log").read_text().count("host not found") >= 2, nginx, folder)
        yield nginx
    finally:
        nginx.terminate()
        nginx.wait()


def check_that_the_wait_ends(folder):
    with waiting_for_a_name(folder) as nginx:
        nginx.send_signal(signal.SIGQUIT)
        assert nginx.wait(60) == 0, "the image's stop signal is not trapped, so a container would ignore it"
    with waiting_for_a_name(folder) as nginx:
        write_conf(folder, f"{address(0)} misspelt")
        assert nginx.wait(60) == 1, "a wrong configuration is no failure"
        assert "invalid parameter" in (folder / "log").read_text(), "the log does not say what is wrong"


def leaves_during_its_request():
    ready.remove(3)
    time.sleep(5)
    return 503


def is_slow_after_pod_3():
    """Takes longer than any request but a batch may."""
    if asked[0][0] == 3:
        time.sleep(9)
    return 200


def check():
    wait_for_pods(ready)
    ready.extend(range(3, 12))
    wait_for_pods(range(12))

    # One failed lookup must not freeze the list.
    fail_next_lookup.set()
    assert lookup_has_failed.wait(15), "nginx does not look the pods up again"
    del ready[4:]
    wait_for_pods(range(4))

    on_request[3] = leaves_during_its_request
    while (answer := put())[1][0] != 3:
        pass
    assert answer[0] == 200, f"a request is not repeated after the list of pods has changed: {answer}"

    ready.append(3)
    on_request.clear()
    wait_for_pods(range(4))
    on_request.update({pod: is_slow_after_pod_3 for pod in range(3)} | {3: leaves_during_its_request})
    while (answer := put("/stock/batch_init/1/1/1"))[1][0] != 3:
        pass
    assert answer[0] == 200 and len(answer[1]) == 2, f"a repeated batch has less time than the first attempt: {answer}"

    ready.extend(range(3, 12))
    on_request.clear()
    wait_for_pods(range(12))
    on_request.update({pod: lambda: None for pod in range(3)} | {3: leaves_during_its_request})
    while 3 not in (answer := put())[1]:
        assert answer[0] == 200, f"a request fails without the first three pods: {answer}"
    assert answer[0] == 200, f"a change of the list needs one of the first three pods: {answer}"

    ready.append(3)
    on_request.clear()
    wait_for_pods(range(12))
    on_request.update({pod: lambda: 503 for pod in range(12)})
    assert (answer := put())[0] == 503, f"no pod has done anything: {answer}"
    on_request[2] = lambda: None
    assert (answer := put())[0] == 504, f"pod 2 may have done it: {answer}"


# A script's background job ignores SIGQUIT, and a shell cannot trap a signal that it inherits as ignored.
signal.signal(signal.SIGQUIT, signal.SIG_DFL)
serve(socketserver.UDPServer(("127.0.0.1", NAMES), NameServer))
for number in range(12):
    serve(http.server.ThreadingHTTPServer((address(number), PODS), Pod))
with tempfile.TemporaryDirectory() as work:
    check_that_the_wait_ends(Path(work))
    with waiting_for_a_name(Path(work)) as front:
        write_conf(Path(work), address(0))
        wait_until(answers, front, Path(work))
        check()
print("nginx waits for names, follows the pods, and repeats requests meanwhile")
