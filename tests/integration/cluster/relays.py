"""Relays in a secured cluster: joining, commands, and the key of the CA."""

import json
import pathlib
import re
import unittest

from relays_lab import add_relay, ca_key, rotate, wait_serves
from secure_lab import Lab


def files_with(member, text):
    return [path.name for path in pathlib.Path(member.data_dir).rglob("*")
            if path.is_file() and text in path.read_bytes()]


class Relays(unittest.TestCase):
    def test_a_relay_serves_and_never_votes(self):
        with Lab() as lab:
            m1, = lab.found()
            r1, r2 = add_relay(lab, "r1"), add_relay(lab, "r2")
            r1.root("put", "a", "1")
            self.assertEqual(r2.root("get", "a"), "a\n1\n")
            self.assertRegex(m1.root("status"), r"r1 .* ok \(relay, lag \d+\)")
            self.assertNotIn(f":{r1.client_port}", r1.token("--agent"))
            for at, words, reason in (
                    (m1, ["member", "promote", "r1"], "never votes"),
                    (m1, ["move-leader", "r1"], "only a voter"),
                    (m1, ["member", "replace", "r1", "--peer-urls", r1.peer_url], "is a relay"),
                    (m1, ["token", "create", "--agent", "--via", "m1"], "m1 is no relay"),
                    (m1, ["token", "create", "--agent", "--relay"], "--via"),
                    (r1, ["ca", "rotate"], "ask a voter")):
                self.assertIn(reason, at.attempt(*words).stderr)
            r1.kill9()
            r2.kill9()
            m1.root("put", "a", "2")
            rows = json.loads(m1.attempt("status", "-o", "json").stdout)
            self.assertEqual(["error" in row for row in rows if row.get("relay")], [True, True])
            lab.newcomer("m2").up("--join", m1.token())
            m1.root("member", "remove", "r1")

    def test_the_token_of_a_relay_gets_no_place_of_a_voter(self):
        with Lab() as lab:
            m1, = lab.found()
            m2 = lab.newcomer("m2")
            token = m1.token("--relay")
            m1.root("member", "add", "m2", "--peer-urls", m2.peer_url)
            self.assertIn("expects a member", m2.refusal("--join", token))
            r1 = lab.newcomer("r1")
            advice = m1.root("member", "add", "r1", "--relay", "--peer-urls", r1.peer_url)
            r1.up("--join", re.search(r"decree-relay-\S+", advice)[0])

    def test_no_key_of_the_ca_reaches_a_relay(self):
        with Lab(1, ["--snapshot-count=20"]) as lab:
            m1, = lab.found()
            keys = [ca_key(m1)]
            by_log = add_relay(lab, "r1")
            keys.append(rotate(m1))
            wait_serves(by_log, m1)
            by_log.stop()
            keys.append(rotate(m1))
            for i in range(20):
                m1.root("put", f"k{i}", "v")
            m1.stop()
            m1.up()
            by_snapshot = add_relay(lab, "r2")
            self.assertIn("channel=snapshot", m1.log())
            self.assertEqual(files_with(by_log, keys[0]) + files_with(by_log, keys[1]), [])
            by_log.up()
            for relay in by_log, by_snapshot:
                wait_serves(relay, m1)
                relay.stop()
                self.assertEqual([files_with(relay, key) for key in keys], [[], [], []])
            m1.stop()
            self.assertTrue(any(name.endswith(".snap") for name in files_with(m1, keys[-1])))


if __name__ == "__main__":
    unittest.main()
