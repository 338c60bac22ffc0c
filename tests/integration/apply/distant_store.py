"""A good version passes although the command and the agents are far from the store."""

import contextlib
import queue
import socket
import threading
import time

import absent_hosts_lab
from agent_host import Proxy

ROUND_TRIP_S = 0.5


class LongLink(Proxy):
    """Delays each direction by half a round trip."""

    def pump(self, source, sink):
        on_the_way = queue.Queue()

        def deliver():
            with contextlib.suppress(OSError):
                for due, data in iter(on_the_way.get, None):
                    time.sleep(max(0, due - time.monotonic()))
                    sink.sendall(data)
                sink.shutdown(socket.SHUT_RDWR)

        threading.Thread(target=deliver, daemon=True).start()
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                on_the_way.put((time.monotonic() + ROUND_TRIP_S / 2, data))
        on_the_way.put(None)


class DistantStore(absent_hosts_lab.AbsenceCase):
    def test_a_strict_apply_passes(self):
        lab = self.lab
        self.begin(*"abc")
        link = LongLink(lab.store.client_port)
        self.addCleanup(link.close)
        url = f"https://127.0.0.1:{link.port}"
        for agent in lab.agents:
            self.connect(agent, url)
        process = lab.start_apply("--yes", "--strict", "--endpoints", url, *lab.login("deployer", "root"), stdout=None)
        self.assertEqual((process.wait(), lab.files()), (0, ["v1 two"] * 3))
