"""A network with distances, a thin link and a name server, for the scripts beside this file.

It lives in network and mount namespaces of its own, so nothing leaves it, and its ports are free. Delays apply to packets,
and so also to TCP's handshake.

All programs listen on one address. Place A reaches place B at 10.A.10.B. A packet to that address goes into a TUN device,
and comes back half a round trip later, as a packet from 10.B.10.A.
"""

import fcntl
import heapq
import itertools
import os
import re
import select
import socket
import socketserver
import struct
import subprocess
import sys
import threading
import time
from collections import Counter

os.environ["PATH"] += ":/usr/sbin:/sbin"
UNSHARE = ["unshare", "--net", "--mount"]
TUNSETIFF, IFF_TUN_NO_PI = 0x400454CA, 0x1001
# A thin link queues so much, and drops the rest.
QUEUE_S = 0.2
# A real network does not wait for a processor. So this process runs at a higher priority, and starts programs at the usual one.
PRIORITY = 10
AS_USUAL = ["nice", f"-n{PRIORITY}"]
NOERROR, SERVFAIL = 0x8580, 0x8582


def run_in_namespaces(*arguments):
    """Runs this script again with `--in-namespace`, and returns its exit code."""
    can_unshare = subprocess.run([*UNSHARE, "ip", "tuntap", "add", "mode", "tun"], check=False).returncode == 0
    if not can_unshare:
        print("SKIPPED: no network is imitated, since that takes root, ip, namespaces and /dev/net/tun")
        sys.exit(0)
    command = [*UNSHARE, sys.executable, "-B", sys.argv[0], "--in-namespace", *map(str, arguments)]
    return subprocess.run(command, check=False).returncode


def in_background(work, *arguments):
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def address(source, target):
    return f"10.{source}.10.{target}"


def name(source, target):
    return f"place-{target}.from-{source}.test"


class Network:
    """`round_trip_s(a, b)` gives the present round trip between two places."""

    def __init__(self, folder, round_trip_s):
        # Only a new namespace has no link that is up.
        if subprocess.run(["ip", "link", "show", "up"], check=True, capture_output=True).stdout:
            sys.exit("this network is in use, and is left alone")
        os.nice(-PRIORITY)
        self.round_trip_s = round_trip_s
        self.carried_bytes, self.dropped = Counter(), 0
        # The routes, as pairs of places, that share one thin link, and that link's bytes a second.
        self.thin_routes, self.thin_rate = set(), None
        # The routes that lose every packet.
        self.cut_routes = set()
        # How long the name server takes. With `None`, it fails.
        self.lookup_s = 0
        self.tun = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(self.tun, TUNSETIFF, struct.pack("16sH", b"wide", IFF_TUN_NO_PI))
        (folder / "resolv.conf").write_text("nameserver 127.0.0.1\n")
        for command in ["link set lo up", "address add 10.255.0.1/8 dev wide", "link set wide txqueuelen 10000 up"]:
            subprocess.run(["ip", *command.split()], check=True)
        subprocess.run(["mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf"], check=True)
        in_background(socketserver.ThreadingUDPServer(("127.0.0.1", 53), self.answer_lookup).serve_forever)
        in_background(self.carry)

    def carry(self):
        held, numbers, last_due, thin_free_at = [], itertools.count(), Counter(), 0
        while True:
            while held and held[0][0] <= time.monotonic():
                os.write(self.tun, heapq.heappop(held)[2])
            if not select.select([self.tun], [], [], max(0, held[0][0] - time.monotonic()) if held else None)[0]:
                continue
            packet, leaves_at = os.read(self.tun, 1 << 16), time.monotonic()
            if packet[0] >> 4 != 4:
                continue
            route = packet[17], packet[19]
            if route in self.cut_routes:
                continue
            if route in self.thin_routes:
                if thin_free_at > leaves_at + QUEUE_S:
                    self.dropped += 1
                    continue
                leaves_at = thin_free_at = max(thin_free_at, leaves_at) + len(packet) / self.thin_rate
            self.carried_bytes[route] += len(packet)
            # No packet overtakes another on its route.
            last_due[route] = max(last_due[route], leaves_at + self.round_trip_s(*route) / 2)
            # This only reorders words of 16 bits, so the checksums stay right.
            back = packet[:12] + packet[18:20] + packet[16:18] + packet[12:16] + packet[20:]
            heapq.heappush(held, (last_due[route], next(numbers), back))

    def answer_lookup(self, request, client, _server):
        query, connection = request
        lookup_s, question = self.lookup_s, query[12 : query.index(0, 12) + 5]
        time.sleep(lookup_s or 0)
        places = re.search(rb"place-(\d).from-(\d).test\0\0\x01", question)
        records = []
        if places and lookup_s is not None:
            ip = socket.inet_aton(address(int(places[2]), int(places[1])))
            records.append(b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 0, 4) + ip)
        head = struct.pack("!5H", SERVFAIL if lookup_s is None else NOERROR, 1, len(records), 0, 0)
        connection.sendto(query[:2] + head + question + b"".join(records), client)
