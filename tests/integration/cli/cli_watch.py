"""decree watch: the order of events, continuing after a restart, running a command for each
change."""

import json
import os
import socket
import unittest

from cli_store import CliTest


class Watch(CliTest):
    def revision(self):
        return int(json.loads(self.ok("get", "--prefix", "", "--count-only", "-o", "json"))
                   ["header"]["revision"])

    def watch(self, *words):
        """Starts a watch from the next revision, so that it cannot miss a change."""
        return self.start_decree("watch", "--rev", str(self.revision() + 1), *words)

    def test_changes_are_shown_at_once_and_ctrl_c_is_success(self):
        running = self.watch("--prefix", "/w1/")
        self.ok("put", "/w1/a", "1")
        running.await_output("PUT\n/w1/a\n1\n")
        self.ok("put", "/w1/a", "2")
        self.ok("put", "/elsewhere", "x")
        self.ok("del", "/w1/a")
        text = running.await_output("DELETE")
        self.assertEqual(text, "PUT\n/w1/a\n1\nPUT\n/w1/a\n2\nDELETE\n/w1/a\n\n")
        self.assertEqual(running.interrupt(), 0)

    def test_a_watch_without_a_revision(self):
        running = self.start_decree("watch", "/w2", "--debug")
        running.await_output('"created":true', path=running.err)
        self.ok("put", "/w2", "1")
        running.await_output("PUT\n/w2\n1\n")
        self.assertEqual(running.interrupt(), 0)

    def test_prev_kv_and_json(self):
        self.ok("put", "/w3", "old")
        plain, as_json = self.watch("/w3", "--prev-kv"), self.watch("/w3", "-o", "json")
        self.ok("put", "/w3", "new")
        plain.await_output("PUT\n/w3\nold\n/w3\nnew\n")
        event = json.loads(as_json.await_output("\n"))["events"][0]
        self.assertEqual(event["kv"]["key"], "L3cz")

    def test_a_command_gets_the_change_without_a_shell(self):
        running = self.watch("--prefix", "/w4/", "--", "sh", "-c",
                             'printf "%s %s %s " $DECREE_WATCH_EVENT_TYPE $DECREE_WATCH_KEY '
                             '"$DECREE_WATCH_VALUE"; cat; echo " ."')
        self.ok("put", "/w4/a", "$(touch x) `y`")
        running.await_output("PUT /w4/a $(touch x) `y` $(touch x) `y` .\n")
        self.ok("put", "/w4/b", "-", stdin=b"a\0b")
        running.await_output("PUT /w4/b  a\0b .\n")
        self.ok("del", "/w4/a")
        running.await_output("DELETE /w4/a   .\n")
        self.assertEqual(running.interrupt(), 0)

    def test_a_failing_command_is_reported_and_the_watch_continues(self):
        running = self.watch("/w5", "--", "sh", "-c", 'cat; exit 3')
        self.ok("put", "/w5", "one")
        running.await_output("sh ended with 3", path=running.err)
        self.ok("put", "/w5", "two")
        running.await_output("onetwo")

    def test_a_start_at_a_compacted_revision_is_an_error(self):
        self.ok("put", "/w6", "1")
        old = self.revision()
        self.ok("put", "/w6", "2")
        self.ok("put", "/w6", "3")
        self.store.members[0].call("/v3/kv/compaction", {"revision": str(old + 2)})
        done = self.decree("watch", "/w6", "--rev", str(old))
        self.assertEqual(done.code, 4)
        self.assertIn(f"changes before revision {old + 2} have been compacted away", done.err)

    def test_ctrl_c_works_while_a_server_does_not_answer(self):
        never = os.path.join(self.store.folder, "never")
        for words, code, said in (
                (["watch", "/w7"], 0, ""),
                (["snapshot", "save", never], 5, "nothing was saved"),
                (["member", "replace", "a", "--peer-urls=http://127.0.0.1:1"], 5, "again to")):
            with self.subTest(words[0]), socket.create_server(("127.0.0.1", 0)) as silent:
                silent.settimeout(15)
                running = self.start_decree(
                    *words, f"--endpoints=http://127.0.0.1:{silent.getsockname()[1]}")
                with silent.accept()[0] as connection:
                    connection.settimeout(15)
                    self.assertTrue(connection.recv(1000))  # the request
                    self.assertEqual(running.interrupt(), code, running.read(running.err))
                self.assertIn(said, running.read(running.err))
        self.assertFalse(os.path.exists(never + ".part"))


class Resume(CliTest):
    def test_a_restart_of_the_store_neither_loses_nor_repeats_events(self):
        running = self.start_decree("watch", "--prefix", "/r/", "--debug")
        running.await_output('"created":true', path=running.err)
        self.ok("put", "/r/a", "before")
        running.await_output("PUT\n/r/a\nbefore\n")
        member = self.store.members[0]
        member.kill9()
        running.await_output("resuming at revision", path=running.err)
        self.assertNotIn("transfer closed", running.read(running.err))  # libcurl's own words
        self.start_store()
        self.ok("put", "/r/a", "after")
        running.await_output("after")
        self.assertEqual(running.read(running.out), "PUT\n/r/a\nbefore\nPUT\n/r/a\nafter\n")
        self.assertEqual(running.interrupt(), 0)

    def test_ctrl_c_works_while_the_store_is_down(self):
        running = self.start_decree("watch", "/x", "--debug")
        running.await_output('"created":true', path=running.err)
        self.store.members[0].kill9()
        running.await_output("resuming at revision", path=running.err)
        self.assertEqual(running.interrupt(), 0)
        self.start_store()


if __name__ == "__main__":
    unittest.main()
