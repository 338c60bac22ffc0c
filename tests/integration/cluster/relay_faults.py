"""Relays that die, stand still or stay away, and their hosts."""

import re
import signal
import subprocess
import unittest

from cluster import until
from relays_lab import add_relay, metrics, wait_serves
from secure_lab import Agent, Lab, read

LIMIT_S = 90


def watchers(member):
    return metrics(member)["etcd_debugging_mvcc_watcher_total"]


class RelayFaults(unittest.TestCase):
    def test_hosts_go_to_the_next_relay_then_to_the_members_and_come_back(self):
        with Lab() as lab:
            m1, = lab.found()
            r1, r2 = add_relay(lab, "r1"), add_relay(lab, "r2")
            token = m1.token("--agent", "--read", "/web/", "--via", "r1,r2")
            idle = watchers(m1)
            r2.stop()
            agents = [Agent(lab, f"web{i}").start("--join", token) for i in range(5)]

            def all_follow(value):
                m1.root("put", "/web/a", value)
                until(LIMIT_S, value, lambda: all(read(a.dir, "a") == value for a in agents), 0.1)

            def wait_all_at(relay):
                until(LIMIT_S, f"all at {relay.name}",
                      lambda: watchers(m1) == idle and watchers(relay) >= idle + len(agents), 0.5)

            all_follow("first relay")
            agents[0].stop()
            agents[0].start()  # without the token
            until(LIMIT_S, "web0 is back", lambda: agents[0].log().count("following the store") > 1, 0.1)
            wait_all_at(r1)
            r2.up()
            r1.kill9()
            all_follow("second relay")
            wait_all_at(r2)
            pauses = {re.search(r"leaves its relay .* pause_ms=(\d+)", a.log())[1] for a in agents}
            self.assertGreater(len(pauses), 2)
            r2.process.send_signal(signal.SIGSTOP)
            try:
                all_follow("members")
                until(LIMIT_S, "both count as down", lambda: [
                    n for name, n in metrics(m1).items() if "relay_up" in name] == [0, 0], 0.5)
            finally:
                r2.process.send_signal(signal.SIGCONT)
            wait_all_at(r2)
            all_follow("back")
            self.assertEqual([a.stop() for a in agents], [0] * len(agents))

    def test_a_relay_renews_its_certificate_also_after_its_end(self):
        with Lab(1, ["--cert-ttl=6s"]) as lab:
            m1, = lab.found()
            r1 = add_relay(lab, "r1")
            first = read(r1.file("own.crt"))
            until(LIMIT_S, "a renewal", lambda: read(r1.file("own.crt")) != first, 0.2)
            r1.stop()
            until(LIMIT_S, "it expires", lambda: subprocess.run(
                ["openssl", "x509", "-checkend", "0", "-in", r1.file("own.crt")],
                capture_output=True, check=False).returncode != 0, 0.5)
            m1.stop()
            r1.start()
            until(LIMIT_S, "it waits", lambda: "start a voter" in r1.log(), 0.2)
            m1.up()
            wait_serves(r1, m1)


if __name__ == "__main__":
    unittest.main()
