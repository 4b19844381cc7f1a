"""Keeps a forked child away from its parent's sockets.

A socket object closes its descriptor by number, also when the garbage collector or the exit frees the object. A daemon
closes all descriptors after its fork, and then opens files that get the same numbers. So a child detaches each
inherited socket object from its descriptor.

An event loop or a transport may have any object for its socket, and that object may raise anything. No such error may
fail a call, or keep the other sockets attached.
"""

import os
from contextlib import suppress
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

import httpx

# httpcore's streams in the client's own pools, by the id of the process that has opened them.
_own_streams: dict[int, WeakSet[Any]] = {}


def record_own_stream(response: httpx.Response) -> None:
    if stream := response.extensions.get("network_stream"):
        _own_streams.setdefault(os.getpid(), WeakSet()).add(stream)


def detach_inherited_streams() -> None:
    """Runs at each fork. The pools call it too, because a server that forks in C, such as uWSGI, may run no hooks."""
    for parent in set(_own_streams) - {os.getpid()}:
        for stream in list(_own_streams.get(parent, ())):
            detach(stream)
        _own_streams.pop(parent, None)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=detach_inherited_streams)


class CallersStreams:
    """httpcore's streams that calls have used in one blocking httpx client of the caller."""

    def __init__(self) -> None:
        # By process id, each stream with the identity of its socket.
        self._by_process: dict[int, WeakKeyDictionary[Any, object]] = {}

    def record(self, response: httpx.Response) -> None:
        if stream := response.extensions.get("network_stream"):
            streams = self._by_process.setdefault(os.getpid(), WeakKeyDictionary())
            if stream not in streams:
                streams[stream] = _identity_of(stream)

    def drop_inherited(self) -> None:
        """httpx then finds the parent's connections closed, and connects anew."""
        for parent in set(self._by_process) - {os.getpid()}:
            for stream, identity in list(self._by_process.get(parent, {}).items()):
                if identity is not None and identity == _identity_of(stream):
                    # This closes only the child's descriptor.
                    with suppress(Exception):
                        stream.close()
                else:
                    detach(stream)
            self._by_process.pop(parent, None)


def detach(stream: Any) -> None:
    """Makes the stream's socket object count as closed, and leaves its descriptor as it is."""
    # A mock's stream may have no socket. uvloop's socket refuses with a TypeError, and so stays attached.
    with suppress(Exception):
        socket = stream.get_extra_info("socket")
        # asyncio wraps the socket in an object that has no `detach`.
        getattr(socket, "_sock", socket).detach()


def _identity_of(stream: Any) -> object:
    """Tells the stream's socket from a later one under the same number. `None` if the descriptor is no socket."""
    with suppress(Exception):
        socket = stream.get_extra_info("socket")
        # Not every system gives a socket an inode of its own.
        return socket.getsockname(), os.fstat(socket.fileno()).st_ino
    return None
