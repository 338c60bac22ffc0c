"""decree-consul while a member hangs, and while no member answers."""

import concurrent.futures
import contextlib
import glob
import os
import signal
import unittest
import unittest.mock

from cluster import Cluster, until
from gateway_process import LIMIT_S, ConsulGateway, request


def watchers(member):
    return member.metrics()["etcd_debugging_mvcc_watcher_total"]


class Outages(unittest.TestCase):
    def test_waiting_reads_leave_a_member_that_hangs(self):
        cluster = self.enterContext(Cluster(3, ["--enable-consul"]))
        cluster.start()
        g = self.enterContext(ConsulGateway(cluster.endpoints()))
        g.put("kv/colour", "blue")
        index = request(g.port, "GET", "/v1/kv/colour")[2]["X-Consul-Index"]
        with concurrent.futures.ThreadPoolExecutor(8) as pool, contextlib.ExitStack() as stack:
            reads = [pool.submit(g.call, "GET", f"kv/colour?raw&index={index}&wait=5m") for _ in range(8)]
            used, = until(LIMIT_S, "the reads wait", lambda: [m for m in cluster.members if watchers(m) >= 8])
            os.kill(used.pid, signal.SIGSTOP)
            stack.callback(os.kill, used.pid, signal.SIGCONT)
            other = next(m for m in cluster.members if m is not used)
            until(LIMIT_S, "a put", lambda: request(other.client_port, "PUT", "/v1/kv/colour", "red")[0] == 200, 0.2)
            self.assertEqual({read.result() for read in reads}, {(200, "red")})

    def test_a_service_is_deregistered_only_while_renewals_can_be_taken(self):
        libraries = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
        if not libraries:
            self.skipTest("needs libfaketime")
        cluster = self.enterContext(Cluster(1, ["--enable-consul"]))
        member = cluster.start()
        g = ConsulGateway(member.url)

        def set_clock(minutes):
            (g.path / "next").write_text(f"+{minutes}m")
            (g.path / "next").rename(g.path / "clock")
            g.metrics()  # wakes the loop, whose timers are due now
            return g.metrics()["decree_consul_services"]

        (g.path / "clock").write_text("+0m")
        with unittest.mock.patch.dict(
                os.environ, LD_PRELOAD=libraries[0], FAKETIME_TIMESTAMP_FILE=str(g.path / "clock"),
                FAKETIME_NO_CACHE="1", ASAN_OPTIONS="verify_asan_link_order=0:detect_leaks=0"):
            self.enterContext(g)
            g.put("agent/service/register", {"Name": "db", "Check": {
                "TTL": "10s", "Status": "passing", "DeregisterCriticalServiceAfter": "2m"}})
            member.stop()
            g.kill9()
            g.start(healthy=False)
        self.assertEqual(g.call("PUT", "agent/check/pass/service:db")[0], 500)
        self.assertEqual({set_clock(minutes) for minutes in range(1, 10)}, {1})
        cluster.start()
        until(LIMIT_S, "the store is back", lambda: g.health() == "ok\n", 0.1)
        self.assertEqual(set_clock(10), 1)
        minutes = iter(range(11, 999))
        until(LIMIT_S, "the deregistration", lambda: set_clock(next(minutes)) == 0, 0.3)
