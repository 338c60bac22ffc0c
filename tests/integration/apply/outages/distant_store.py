"""A good version passes although the command and the agents are far from the store."""

import contextlib
import time

import absent_hosts_lab
from long_link import LongLink

ROUND_TRIP_S = 0.5


class ForgetfulLink(LongLink):
    """A connection that has been idle for some seconds stays open, and passes nothing any more."""

    def pump(self, source, sink):
        used = time.monotonic()
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and time.monotonic() - used < 12:
                sink.sendall(data)
                used = time.monotonic()


class DistantStore(absent_hosts_lab.AbsenceCase):
    def test_a_strict_apply_passes(self):
        lab = self.lab
        self.begin(*"abc")
        link = LongLink(lab.store.client_port, ROUND_TRIP_S)
        self.addCleanup(link.close)
        url = link.url
        for agent in lab.agents:
            self.connect(agent, url)
        process = lab.start_apply("--yes", "--base=1", "--strict", "--endpoints", url, *lab.login("deployer", "root"), stdout=None)
        self.assertEqual((process.wait(), lab.files()), (0, ["v1 two"] * 3))

    def test_a_bake_outlasts_a_proxy_that_forgets_idle_connections(self):
        lab = self.lab
        self.begin("a")
        link = ForgetfulLink(lab.store.client_port, 0)
        self.addCleanup(link.close)
        process = lab.start_apply("--yes", "--base=1", "--bake=15s", "--endpoints", link.url, *lab.login("deployer", "root"), stdout=None)
        self.assertEqual((process.wait(120), lab.files()), (0, ["v1 two"]))
