"""More hosts than 4 MiB of ordinary roles hold, and long lists of hosts on a terminal."""

import contextlib
import json
import os
import pty
import shutil
import unittest

from cluster import b64, decree, until
from host_keys import join_hosts
from secure_lab import LIMIT_S, LONG_PREFIXES, Agent, Lab, trust


def on_terminal(member, *words):
    ours, theirs = pty.openpty()
    member.attempt(*words, stdout=theirs)
    os.close(theirs)
    shown = b""
    with open(ours, "rb", 0) as screen, contextlib.suppress(OSError):
        while more := screen.read(4096):
            shown += more
    return shown.decode()


class ManyHosts(unittest.TestCase):
    def test_a_large_state_goes_through_log_snapshot_and_backup(self):
        lab = self.enterContext(Lab(1, ["--snapshot-count=50"]))
        m1 = trust(*lab.found())
        names = [f"h{i:02}" for i in range(85)]
        token = m1.token("--agent", "--read", LONG_PREFIXES)
        join_hosts([m1], token, ["early", *names])
        for name in names[30:-1]:  # ordinary roles again: 14 MB in all
            m1.root("role", "grant-permission", f"host:{name}", "read", "/more")
        Agent(lab, "web1").start("--join", m1.token("--agent", "--read", "/web/")).follows(m1, "one")
        expected = m1.root("role", "get", "host:h00").replace("h00", "h84")
        backup = os.path.join(lab.folder, "backup")
        m1.root("snapshot", "save", backup)
        m1.stop()
        m1.up()
        m2 = lab.newcomer("m2")
        m2.up("--join", m1.token())
        self.assertIn("channel=snapshot", m1.log())
        self.assertTrue(m2.root("role", "get", "host:h84") == expected)
        join_hosts([m1], m1.token("--agent", "--read", "/web/", "--forget-after", "1s"), ["brief"])
        until(LIMIT_S, "the host is forgotten", lambda: "host:brief" not in m1.root("role", "list"), 0.5)
        m2.kill9()
        m1.kill9()
        shutil.rmtree(m1.data_dir)
        decree("snapshot", "restore", backup, "--name", "m1", "--data-dir", m1.data_dir,
               "--initial-advertise-peer-urls", m1.peer_url).check_returncode()
        m1.up("--secure")
        self.assertTrue(m1.root("role", "get", "host:h84") == expected)

    def test_a_terminal_gets_sums_and_troubled_hosts_and_a_pipe_gets_all(self):
        m1 = trust(*self.enterContext(Lab()).found())
        names = [f"h{i:02}" for i in range(60)]
        join_hosts([m1], m1.token("--agent", "--group", "web"), names)
        with m1.client() as client:
            for name in names:
                service = {"service": "a", "from": "web", "keys": ["/a"], "key_counts": {},
                           "state": "denied" if name == "h59" else "ok"}
                client.put(f"_decree/hosts/{name}", json.dumps({"host": name}) + "\n" + json.dumps(service))
                if name >= "h20":
                    client.put(f"_decree/alive/{name}", "1")
        for line, sums in (("hosts", "20 silent, 39 ok, 1 refused"), ("group show web", "20 silent, 39 ok, 1 not ok"),
                           ("plan put /a 1 --wait 1s", "59 silent, 1 untested")):
            shown, piped = on_terminal(m1, *line.split()), m1.attempt(*line.split()).stdout
            self.assertRegex(shown, f"(?s)60 hosts, {sums}.*h09.*h59.*hosts are not listed")
            self.assertNotRegex(shown, "h10|h40")
            self.assertEqual([name for name in names if name not in piped], [])

    def test_hosts_beyond_the_first_page_are_listed_and_awaited(self):
        m1 = trust(*self.enterContext(Lab()).found())
        names = [f"h{i:04}" for i in range(4100)]
        record = b64('{"host": "h"}\n{"service": "a", "keys": ["/a"], "key_counts": {}, "state": "ok"}')
        for first in range(0, len(names), 64):
            m1.call("/v3/kv/txn", {"success": [{"request_put": {"key": b64(f"_decree/{top}/{name}"), "value": record}}
                                               for name in names[first:first + 64] for top in ("hosts", "alive")]})
        self.assertIn("4100 hosts, 4100 ok", m1.root("hosts")[-100:])
        done = m1.attempt("put", "/a", "1", "--wait", "--wait-timeout", "1s", "-o", "json")
        rows = json.loads(done.stdout)["arrival"]["hosts"]
        self.assertTrue([row["host"] for row in rows if row["state"] == "waiting"] == names)


if __name__ == "__main__":
    unittest.main()
