"""A link to a distant store."""

import contextlib
import queue
import socket
import threading
import time

from agent_host import Proxy


class LongLink(Proxy):
    """Delays each direction by half a round trip, and a new connection by a whole round trip, as TCP does."""

    def __init__(self, target_port, round_trip_s):
        self.round_trip_s = round_trip_s
        super().__init__(target_port)

    @property
    def url(self):
        return f"https://127.0.0.1:{self.port}"

    def pump(self, source, sink):
        on_the_way = queue.Queue()

        def deliver():
            with contextlib.suppress(OSError):
                for due, data in iter(on_the_way.get, None):
                    time.sleep(max(0, due - time.monotonic()))
                    sink.sendall(data)
                sink.shutdown(socket.SHUT_RDWR)

        threading.Thread(target=deliver, daemon=True).start()
        time.sleep(self.round_trip_s)
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                on_the_way.put((time.monotonic() + self.round_trip_s / 2, data))
        on_the_way.put(None)


class FlakyLink(LongLink):
    """Counts the bytes in each direction, and can lose a chosen reply together with its connection."""

    def __init__(self, target_port):
        self.sent = self.received = 0
        self.replies_left = -1  # the reply after so many is lost
        self.loses_all_after = lambda: False  # is asked before each reply
        super().__init__(target_port, 0)

    def pump(self, source, sink):
        with contextlib.suppress(OSError):
            is_reply = source.getpeername()[1] == self.target_port
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                if is_reply and self.loses_all_after():
                    self.cut()
                    break
                if is_reply:
                    self.received += len(data)
                    self.replies_left -= 1
                    if self.replies_left == -1:
                        break
                else:
                    self.sent += len(data)
                sink.sendall(data)
        for end in (source, sink):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    @property
    def flags(self):
        """With a second endpoint, as in a login for several members."""
        return ["--endpoints", f"{self.url},{self.url.replace('127.0.0.1', 'localhost')}"]
