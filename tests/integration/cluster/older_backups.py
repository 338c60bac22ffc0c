"""The backups of all releases restore, and the previous release takes part in a hold."""

import contextlib
import shutil
import unittest

from backups_lab import await_states, restore, save
from cluster import Cluster, decree, until
from releases import FIFTH, FIRST, FOURTH, SECOND, SIXTH, THIRD, release
from site_lab import LIMIT_S, SiteLab


class OlderBackups(unittest.TestCase):
    def test_a_snapshot_from_before_backups_restores(self):
        for name in FIRST, SECOND, THIRD:
            with self.subTest(name), Cluster(1) as cluster:
                member, file = cluster.members[0], f"{cluster.folder}/snapshot"
                with release(name):
                    cluster.start()
                    for words in ("put", "/a", name), ("snapshot", "save", file):
                        decree(*words, endpoints=member.url).check_returncode()
                before = member.contents()["kvs"]
                member.stop()
                shutil.rmtree(member.data_dir)
                decree("snapshot", "restore", file, "--name", member.name, "--data-dir", member.data_dir,
                       "--initial-advertise-peer-urls", member.peer_url).check_returncode()
                cluster.start()
                self.assertEqual(member.contents()["kvs"], before)

    @contextlib.contextmanager
    def held_hosts(self, name):
        """That release makes the backup. The host `old` has an agent of the previous release."""
        with contextlib.ExitStack() as stack:
            with release(name):
                lab = stack.enter_context(SiteLab())
                old, new = lab.join("old", "new")
                lab.apply()
                file = save(lab.store)
            for process in old, new, lab.store:
                process.stop()
            lab.store.up()
            new.start("--services-from-store")
            with release(SIXTH):
                old.start("--services-from-store")
            await_states(lab.store, old="ok", new="ok")
            self.lose_a_version(lab, file)
            yield lab

    def lose_a_version(self, lab, file):
        lab.write({"values.yaml": "web: {a: two}", "web/templates/app": 'v2 {{getv "/web/a"}}'})
        lab.apply()
        restore(lab.store, file)
        await_states(lab.store, old="held", new="held")
        self.assertEqual(lab.files(), ["v2 two"] * 2)

    def await_release(self, lab, text):
        await_states(lab.store, old="ok", new="ok")
        until(LIMIT_S, text, lambda: lab.files() == [text] * 2, 0.1)

    def test_an_apply_ends_the_hold_after_the_backup_of_each_release(self):
        for name in FOURTH, FIFTH, SIXTH:
            with self.subTest(name), self.held_hosts(name) as lab:
                lab.write({"values.yaml": "web: {a: three}"})
                lab.apply()
                self.await_release(lab, "v2 three")

    def test_the_commands_of_both_releases_end_a_hold(self):
        with self.held_hosts(SIXTH) as lab:
            lab.run("backup", "accept")
            self.await_release(lab, "v1 one")
            for words, text in (("backup", "accept"), "v1 one"), (("apply", str(lab.site), "--yes"), "v2 two"):
                self.lose_a_version(lab, save(lab.store))
                with release(SIXTH):
                    lab.run(*words)
                self.await_release(lab, text)

    def test_a_member_of_the_previous_release_follows_a_forced_cluster(self):
        with SiteLab(2) as lab:
            first, second = lab.members
            for member in lab.members:
                member.stop()
            first.up("--force-new-cluster")
            shutil.rmtree(second.data_dir)
            token = first.token()
            with release(SIXTH):
                second.up("--join", token)
            self.assertRegex(second.root("put", "/a", "1", "-o", "json"), r'"revision":"?1000000\d\d\d')
            self.assertIn("does not tell its options", second.attempt("token", "create").stderr)
            self.assertNotIn("differ", lab.run("status"))


if __name__ == "__main__":
    unittest.main()
