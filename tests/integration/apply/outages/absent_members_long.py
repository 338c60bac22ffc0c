"""Members on the web hosts are away for longer than the lease of a host's turn."""

import pathlib
import subprocess
import time
import unittest

from absent_hosts_lab import WebMembers, await_log, frozen, is_on_socket, start_agent, stopped
from cluster import until
from secure_lab import Agent, read
from site_lab import LIMIT_S

ABSENCE_S = 30


class LongAbsences(unittest.TestCase):
    def pass_version(self, absent):
        """Without bakes and gates the leases are short. The last host's reload keeps the apply open."""
        with WebMembers() as lab:
            lab.deploy()
            hold = pathlib.Path(lab.folder, "hold")
            hold.touch()
            slow = f"reload = echo >>{hold}; while grep -sc '' {hold} | grep -qx 3; do sleep 0.2; done; "
            lab.write({"web/conf.d/app.conf": lab.service("app", more="rollout = 1").replace("reload = ", slow)})
            apply = lab.start_apply("--yes", "--strict", "--wait-timeout=5m", *lab.login_everywhere(),
                                    stdout=subprocess.PIPE, text=True)
            until(LIMIT_S, "all hosts have the version", lambda: hold.read_text() == "\n" * 3, 0.1)
            for member in lab.members:
                with absent(member):
                    time.sleep(ABSENCE_S)
                until(LIMIT_S, "the member serves", member.serves, 0.1)
            was_open = apply.poll() is None
            hold.unlink()
            self.assertIn("live on 3 of 3 hosts", apply.communicate(timeout=LIMIT_S)[0])
            self.assertEqual((was_open, apply.returncode), (True, 0))
            self.assertEqual(lab.files("app.seen"), ["v1 one\nv1 two"] * 3)
            until(LIMIT_S, "the agents are back", lambda: all(map(is_on_socket, lab.agents)), 0.1)

    def test_a_good_version_passes_while_each_member_is_stopped_in_turn(self):
        self.pass_version(stopped)

    def test_a_good_version_passes_while_each_member_is_frozen_in_turn(self):
        self.pass_version(frozen)

    def test_the_agent_uses_the_renewed_certificate(self):
        with WebMembers("--cert-ttl=20s") as lab:
            member = lab.members[2]
            agent = start_agent(Agent(lab, "web"), member)
            await_log(agent, "the store has members=")
            lab.root("ca", "rotate")
            for _ in range(4):  # until the first certificate has expired
                before = read(member.file("own.crt"))
                until(LIMIT_S, "a renewal", lambda before=before: read(member.file("own.crt")) != before, 0.1)
            with stopped(member):
                agent.follows(lab.store, "x")


if __name__ == "__main__":
    unittest.main()
