"""Each way in which kassa looks a name up, in one root file system: names.py ROOT.

names.sh runs this in a network namespace of its own, where the name server and all other servers are on loopback.
"""

import http.server
import socket
import socketserver
import struct
import subprocess
import sys
import threading
import time
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(sys.argv[1])
IN_ROOT = ["unshare", "--root", ROOT]
# The ports of pod 0, and that of the mock of S3 and of a receiver of webhooks.
SHOP, OPERATOR, FABRIC, MOCK = 21000, 21100, 21200, 21300
NO_SUCH_NAME = "Name or service not known"
MISSING = b"\x07missing\x04test\0"
# The flags of an answer.
NOERROR, NXDOMAIN = 0x8580, 0x8583
hosts_asked = set()
names_denied = []


class NameServer(socketserver.BaseRequestHandler):
    """Each name under shop.test is 127.0.0.1. No other name exists."""

    def handle(self):
        query, connection = self.request
        name_end = query.index(0, 12) + 1
        exists = query[:name_end].endswith(b"\x04shop\x04test\0")
        has_record = exists and query[name_end : name_end + 2] == b"\0\1"
        if not exists:
            names_denied.append(query[12:name_end])
        header = query[:2] + struct.pack("!5H", NOERROR if exists else NXDOMAIN, 1, has_record, 0, 0)
        record = b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 30, 4) + socket.inet_aton("127.0.0.1")
        connection.sendto(header + query[12 : name_end + 4] + (record if has_record else b""), self.client_address)


class Refuser(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        hosts_asked.add(self.headers["Host"].split(":")[0])
        self.send_error(403)

    do_HEAD = do_POST = do_PUT = do_GET

    def log_message(self, *_):
        pass


@contextmanager
def running(*arguments, **variables):
    """Starts kassa in the root. The process has `said`, which gives its output so far."""
    log = ROOT / f"{time.monotonic_ns()}.log"
    with log.open("w") as file:
        process = subprocess.Popen([*IN_ROOT, "/kassa", *arguments], env=variables, stdout=file, stderr=file)
    process.said = log.read_text
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def expect(code, text, *arguments, **variables):
    with running(*arguments, **variables) as process:
        assert process.wait(60) == code and text in process.said(), (arguments, process.returncode, process.said())


def wait_for(process, holds):
    """Waits until `holds` is true. The process must still run then, and must not have loaded a library."""
    deadline = time.monotonic() + 60
    while not holds():
        assert process.poll() is None and time.monotonic() < deadline, (process.args, process.returncode, process.said())
        time.sleep(0.05)
    libraries = {line.split()[-1] for line in Path(f"/proc/{process.pid}/maps").read_text().splitlines() if ".so." in line}
    assert not libraries, f"{process.args} has loaded {libraries}"


def pod(number, *hosts):
    peers = ",".join(f"{peer}={host}:{FABRIC + peer}" for peer, host in enumerate(hosts))
    ports = {"http": SHOP, "operator": OPERATOR, "fabric": FABRIC}
    flags = [f"--{flag}=127.0.0.1:{port + number}" for flag, port in ports.items()]
    return running("serve", f"--pod={number}", f"--peers={peers}", f"--data=/{hosts[-1]}-{number}", *flags, "--set=cluster.join_only=false", KASSA_API_HOSTS="listed.test,feed.shop.test")


def is_ready():
    with running("status", f"--url=127.0.0.1:{OPERATOR}") as status:
        return status.wait(60) == 0


def webhooks(host):
    (ROOT / "secret").write_text(f"whsec_{'A' * 43}=")
    (ROOT / "webhooks.toml").write_text(
        f'state = "/{host}"\nfeed = {{ url = "http://feed.shop.test:{SHOP}", from = "start" }}\n'
        f'receiver = {{ url = "http://{host}:{MOCK}", secret_file = "/secret" }}\n'
    )
    return running("webhooks", "--config=/webhooks.toml")


def back_up(host, text):
    keys = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_ENDPOINT_URL": f"http://{host}:{MOCK}"}
    expect(3, text, "backup", "s3://shop/kassa", f"--url=127.0.0.1:{OPERATOR}", **keys)


def prepare():
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["mount", "--rbind", "/dev", ROOT / "dev"], check=True)
    (ROOT / "tmp").mkdir(exist_ok=True)
    (ROOT / "etc/nsswitch.conf").write_text("hosts: files mdns4_minimal [NOTFOUND=return] dns myhostname\n")
    (ROOT / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
    (ROOT / "etc/hosts").write_text("127.0.0.1 listed.test\n")
    for server in socketserver.UDPServer(("127.0.0.1", 53), NameServer), http.server.HTTPServer(("127.0.0.1", MOCK), Refuser):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    # Only myhostname knows this name, so the root's modules work. The root has no links from /lib to /usr/lib.
    loader = next(path for path in ROOT.glob("**/ld-linux*") if not path.is_symlink() or path.resolve().is_relative_to(ROOT))
    getent = [f"/{loader.relative_to(ROOT)}", "/usr/bin/getent", "hosts", "any.localhost"]
    subprocess.run([*IN_ROOT, *getent], check=True, stdout=subprocess.DEVNULL)


prepare()
# A lookup asks for two families of addresses, so after five questions the pod has survived two lookups.
with pod(0, "pod-0.shop.test", "missing.test") as alone:
    wait_for(alone, lambda: "no link to p1 at missing.test" in alone.said() and names_denied.count(MISSING) >= 5)

names = ["pod-0.shop.test", "pod-1.shop.test"]
with pod(0, *names) as first, pod(1, *names):
    wait_for(first, is_ready)
    expect(0, "", "verify", f"--url=pod-0.shop.test:{SHOP}", "--orders=10")
    expect(0, "", "status", f"--url=listed.test:{OPERATOR}")
    expect(2, "the host is not known", "status", f"--url=missing.test:{OPERATOR}")

    back_up("s3.shop.test", "403")
    assert "s3.shop.test" in hosts_asked
    back_up("missing.test", NO_SUCH_NAME)

    with webhooks("receiver.shop.test") as sender:
        wait_for(sender, lambda: "receiver.shop.test" in hosts_asked)
    with webhooks("missing.test") as sender:
        wait_for(sender, lambda: NO_SUCH_NAME in sender.said())
