"""Three pods and an nginx on the network of `wide_network.py`. Pod N is at place N, and nginx is at a place of its own.

Each pod has 256 MiB, and a disk as small as the manual allows.
"""

import contextlib
import http.client
import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from wide_network import AS_USUAL, Network, address, name

PODS = range(3)
NGINX = 3
MEMORY_MIB = 256
# Twice the data plus 1 GiB.
DISK_MIB = 2 * 8 + 1024
PATIENCE_S = 90
# Counted from the first port.
OPERATOR, FABRIC, FRONT = 10, 20, 30
ASK_AGAIN = (429, 502, 503, 504)


def wait_until(what, holds):
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < deadline, f"never: {what}"
        time.sleep(0.2)


class Shop:
    def __init__(self, kassa, port, folder, network):
        self.kassa, self.port, self.folder, self.network = kassa, port, folder, network
        self.processes = {}
        self.run("certs", "ensure", folder / "certs")
        for pod in PODS:
            (folder / f"disk-{pod}").mkdir()
            subprocess.run(
                ["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "disk", folder / f"disk-{pod}"], check=True
            )

    def start_pod(self, pod, log=None):
        peers = ",".join(f"{peer}={name(pod, peer)}:{self.port + FABRIC + peer}" for peer in PODS)
        settings = [
            "cluster.join_only=false",
            "cluster.leaders=spread",
            "api.open=true",
            f"limits.memory_mb={MEMORY_MIB}",
        ]
        files = {"ca": "ca.crt", "cert": "tls.crt", "key": "tls.key"}
        settings += [f"tls.{key}={self.folder}/certs/{file}" for key, file in files.items()]
        command = [
            *AS_USUAL,
            self.kassa,
            "serve",
            f"--pod={pod}",
            f"--peers={peers}",
            f"--data={self.folder}/disk-{pod}/data",
        ]
        command += [f"--http=0.0.0.0:{self.port + pod}", f"--fabric=0.0.0.0:{self.port + FABRIC + pod}"]
        command += [f"--operator=127.0.0.1:{self.port + OPERATOR + pod}", f"--with-parent={os.getpid()}"]
        with (self.folder / f"pod-{pod}.log").open("a") as file:
            self.processes[pod] = subprocess.Popen([*command, *(f"--set={it}" for it in settings)], stderr=log or file)

    def start_nginx(self, far_pods):
        far = ",".join(map(str, far_pods))
        conf = self.run("nginx-config", "--for=compose", f"--pods={len(PODS)}", f"--far={far}")
        for pod in PODS:
            conf = conf.replace(f"kassa-{pod}:8000", f"{address(NGINX, pod)}:{self.port + pod}")
        conf = conf.replace("0.0.0.0:8080", f"127.0.0.1:{self.port + FRONT}").replace('"/tmp/', f'"{self.folder}/')
        (self.folder / "nginx.conf").write_text(f"master_process off; user root;\n{conf}")
        with (self.folder / "nginx.log").open("a") as file:
            command = [*AS_USUAL, "nginx", "-e", "stderr", "-c", self.folder / "nginx.conf"]
            self.processes[NGINX] = subprocess.Popen(command, stderr=file)
        wait_until("nginx is ready", lambda: self.is_ready(FRONT))

    def kill(self, place):
        process = self.processes.pop(place)
        assert process.poll() is None, f"process {place} has ended by itself"
        process.kill()
        process.wait()

    def peak_mib(self, pod):
        return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.processes[pod].pid}/status").read_text())[1]) / 1024

    def run(self, *arguments, pod=None):
        url = [] if pod is None else [f"--url=http://127.0.0.1:{self.port + OPERATOR + pod}"]
        ended = subprocess.run([*AS_USUAL, self.kassa, *arguments, *url], check=False, capture_output=True, text=True)
        assert ended.returncode == 0, f"kassa {arguments}: {ended.stdout}{ended.stderr}"
        return ended.stdout

    def ask(self, port, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port + port, timeout=30)) as connection:
            try:
                connection.request(method, path, body and json.dumps(body))
                response = connection.getresponse()
                return response.status, response.read().decode()
            except (OSError, http.client.HTTPException) as error:
                return 504, str(error)

    def repeat(self, method, path, body, port=FRONT):
        """Asks until the request succeeds, and returns the number of failures."""
        deadline, failures = time.monotonic() + PATIENCE_S, 0
        while (answer := self.ask(port, method, path, body))[0] != 200:
            assert answer[0] in ASK_AGAIN and time.monotonic() < deadline, f"{path}: {answer}"
            failures += 1
            time.sleep(0.5)
        return failures

    def stock(self, items):
        adjustment = {"id": "first", "count": 1_000_000, "reason": "opening"}
        rows = [{"sku": f"item-{item}", "price": "1", "adjustment": adjustment} for item in range(items)]
        self.repeat("POST", "/v1/items", {"rows": rows})

    def buy(self, order, item, note="", port=FRONT):
        body = {"payment": "external", "lines": [{"sku": f"item-{item}", "quantity": 1}], "metadata": {"note": note}}
        return self.repeat("PUT", f"/v1/customers/customer-{order}/orders/{order}", body, port)

    def is_ready(self, port):
        return self.ask(port, "GET", "/readyz")[0] == 200

    def shards(self, pod):
        """By module and number. Empty if the pod gives no status."""
        status, text = self.ask(OPERATOR + pod, "GET", "/status")
        return {(it["module"], it["shard"]): it for it in json.loads(text)["shards"]} if status == 200 else {}

    def wait_until_ready(self):
        wait_until("all pods are ready", lambda: all(map(self.is_ready, PODS)))

    def show_failure(self):
        for pod in PODS:
            print(f"pod {pod}: {self.ask(pod, 'GET', '/readyz')[1][:500]}", file=sys.stderr)
            leaders = Counter((shard["leader"], shard["behind"]) for shard in self.shards(pod).values())
            print(f"  its shards, by leader and by whether they are behind: {dict(leaders)}", file=sys.stderr)
        network = self.network
        print(f"thin link: {network.thin_rate} bytes a second, {network.dropped} packets dropped", file=sys.stderr)
        for log in sorted(self.folder.glob("*.log")):
            print(f"== {log.name}", *log.read_text().splitlines()[-20:], sep="\n", file=sys.stderr)


@contextlib.contextmanager
def open_shop(kassa, port, round_trip_s):
    with tempfile.TemporaryDirectory() as work:
        shop = Shop(kassa, port, Path(work), Network(Path(work), round_trip_s))
        try:
            yield shop
        except AssertionError:
            shop.show_failure()
            raise
        finally:
            for process in shop.processes.values():
                process.kill()
                process.wait()
            subprocess.run(["umount", *(f"{work}/disk-{pod}" for pod in PODS)], check=True)
