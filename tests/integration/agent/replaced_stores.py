"""Another, an empty and a restored store: the files have its values, or they stay."""

import os
import shutil
import unittest

from agent_host import Host, Proxy
from cluster import b64, until

LIST = 'head\n{{range gets "/app/*"}}{{.Value}} {{end}}'


class OnDecree(unittest.TestCase):
    kind = "decreed"

    def setUp(self):
        self.h = h = self.enterContext(
            Host(kind=self.kind, options=["--heartbeat-interval=20", "--election-timeout=200"]))
        self.link = Proxy(h.store.client_port, grpc=True)
        self.addCleanup(self.link.close)
        h.endpoints = self.link.url
        h.service(template=LIST, shrink_max="100%")
        h.put("/app/a", "a1")
        h.put("/app//b", "b1")

    def start(self):
        self.h.start()
        self.h.wait_status("ok")

    def replace(self, *pairs, backup=None, more_writes=30):
        """The agent sees the new store only when it is filled."""
        h = self.h
        self.link.cut()
        h.store.kill9()
        shutil.rmtree(h.store.data_dir)
        if backup:
            os.rename(backup, h.store.data_dir)
        h.start_store()
        for pair in [*pairs, *[("/other", "x")] * more_writes]:
            h.put(*pair)
        self.link.mend()

    def once(self):
        return self.h.run("--once")[0], self.h.read("out/app")

    def test_other_values_at_the_same_revisions_arrive(self):
        self.start()
        self.replace(("/app/a", "a2"), ("/app//b", "b2"))
        self.h.wait_file("head\na2 b2 ", limit_s=60)
        self.assertIn("the store was replaced", self.h.log())

    def test_a_restore_is_noticed_after_its_revision_has_caught_up(self):
        h = self.h
        h.store.stop()
        backup = shutil.copytree(h.store.data_dir, h.path("backup"))
        h.start_store()
        h.put("/app/c", "c1")
        self.start()
        self.replace(backup=backup)
        h.wait_file("head\na1 b1 ", limit_s=60)
        self.assertIn("the store was replaced", h.log())

    def test_files_outlive_an_empty_store_and_restarts(self):
        h = self.h
        self.start()
        self.replace(more_writes=0)
        h.wait_status("no-keys", limit_s=60)
        h.stop()
        self.link.cut()
        os.unlink(h.log_path)
        h.start()
        h.wait_log("the store does not answer")
        self.link.mend()
        h.wait_status("no-keys", limit_s=60)
        self.assertEqual(h.read("out/app"), "head\na1 b1 ")
        h.put("/app/a", "a2")
        h.wait_file("head\na2 ", limit_s=60)
        h.wait_status("ok")

    def test_a_killed_agent_knows_its_store(self):
        self.start()
        until(30, "the witness is saved", lambda: self.h.read("state/witnesses"))
        self.h.kill9()
        self.replace()
        self.assertEqual(self.once(), (1, "head\na1 b1 "))

    def test_the_saved_keys_of_an_earlier_release_tell_the_store(self):
        self.start()
        self.h.stop()
        os.unlink(self.h.path("state/witnesses"))
        self.replace()
        self.h.start()
        self.h.wait_status("no-keys")

    def test_single_runs_tell_a_deletion_from_a_store_without_history(self):
        h = self.h
        self.once()
        h.client.call("/v3/kv/deleterange", {"key": b64("/app/"), "range_end": b64("/app0")})
        self.assertEqual(self.once(), (0, "head\n"))
        h.put("/app/a", "a2")
        self.once()
        self.replace()
        h.client.call("/v3/kv/compaction", {"revision": h.put("/other", "y")})
        self.assertEqual(self.once(), (1, "head\na2 "))


class OnEtcd(OnDecree):
    kind = "etcd"
