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
