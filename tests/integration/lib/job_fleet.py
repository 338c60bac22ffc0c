"""A fleet with the job web.tick."""

import json
import time

from cluster import until
from systemd_fleet import FleetCase

NEVER = "2090-01-01"
ALL = "hosts = all\n"


def clock(time_s):
    return time.strftime("%T", time.gmtime(time_s))


def job(script, more="", on=NEVER):
    """`more` continues the section of the job."""
    return {"web/conf.d/tick.conf": "[file script]\ncopy = tick\ndest = /srv/tick\nmode = 0755\n"
                                    f"[job tick]\non = {on}\nrun = /srv/tick\n{more}",
            "web/files/tick": f"#!/bin/sh\n{script}\n"}


class JobCase(FleetCase):
    def runs(self):
        return json.loads(self.first.run("decree jobs web.tick -o json", check=False).stdout or "[{}]")

    def await_run(self, wait_s=120, **fields):
        def newest():
            found[:] = self.runs()
            return fields.items() <= found[0].items()

        found = []
        until(wait_s, f"the newest run has {fields}", newest, 0.3)
        return found[0]

    def states(self):
        return {row["host"]: row["state"] for row in json.loads(self.first.run("decree jobs -o json", check=False).stdout or "[]")}

    def await_states(self, **states):
        deadline = time.monotonic() + 150
        while (found := self.states()) != states and time.monotonic() < deadline:
            time.sleep(0.3)
        self.assertEqual(found, states)

    def make_due(self):
        """Moves the stored due time into the past. No timer fires."""
        key = "_decree/locks/jobs/web.tick/next"
        until(60, "the job has a schedule", lambda: "next_ms" in self.runs()[0], 0.3)
        schedule = json.loads(self.decree(f"get --raw {key}")) | {"next_ms": int(time.time() - 1) * 1000}
        self.decree(f"put {key} '{json.dumps(schedule)}'")

    def queue(self, *hosts):
        """Calls the job on these hosts, in this order."""
        self.make_due()
        for n, host in enumerate(hosts):
            host.run("systemctl start --no-block tick")
            until(60, "the host is in the queue", lambda: self.decree("locks").count("waits") == n
                  and self.runs()[0].get("state") == "running", 0.2)

    def await_rest(self):
        until(120, "all calls have ended", lambda: all(
            host.show("tick", "ActiveState") in ("inactive", "failed") for host in self.hosts), 0.3)

    def log(self):
        """The lines of /srv/log on each host."""
        return [host.run("cat /srv/log", check=False).stdout.splitlines() for host in self.hosts]
