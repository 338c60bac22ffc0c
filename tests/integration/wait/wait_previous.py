"""--wait, why and secrets beside the previous release. DECREE_PREVIOUS may name its programs."""

import os
import subprocess

from agent_host import Host
from cluster import environment
from plan_lab import Case, run
from releases import SECOND, programs_of
from waiting_lab import REFUSED, two_hosts, wait


def previous(name):
    return os.path.join(programs_of(os.environ.get("DECREE_PREVIOUS", SECOND)), name)


class Previous(Case):
    def test_old_agents_are_waited_for(self):
        with two_hosts(previous("decreed-agent")) as h:
            for value in "two", "two", "bad", "three":
                done = wait(h, "put", "/app/v", value)
                if value == "bad":
                    self.says(done, REFUSED, "reload-failed")
                    self.says(run(h, "why"), 0, "output/app.*too old")
                else:
                    self.says(done, 0, "2 of 2")
                    self.assertEqual(h.files(), {f"{value} - first"})

    def test_the_old_revert_writes_no_stand_in(self):
        with Host() as h:
            run(h, "secret", "add", "/pw")
            first = h.put("/pw", "one")
            run(h, "compact", str(h.put("/pw", "two")))
            self.says(subprocess.run(
                [previous("decree"), "revert", "/pw", f"--rev={first}", "--endpoints", h.endpoints],
                capture_output=True, text=True, check=False, env=environment()), 4, "is cut")
            self.assertEqual(run(h, "get", "--raw", "/pw").stdout, "two")
