"""decree backup: the file, its directory, the hook, and the restore of a single member."""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import unittest

import machine
from backups_lab import restore, run, save
from cluster import Cluster, decree, until
from relays_lab import add_relay, ca_key, metrics, rotate
from secure_lab import LIMIT_S, Agent, Lab, read


def staying(files, n):
    """The last n, and the first of each day: a test may run at midnight."""
    firsts = {file.name.split("T")[0]: file for file in reversed(files)}
    return {*files[-n:], *sorted(firsts.values())[-n:]}


def dated(file, time):
    """The name that this backup would have at another time."""
    return file.with_name(re.sub(r"\d{8}T\d{6}", time, file.name))


class BackupCase(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(Lab())
        self.m1, = self.lab.found()
        self.folder = pathlib.Path(self.lab.folder)
        self.m1.root("put", "/web/a", "saved")

    def files(self):
        return sorted((self.folder / "backups").iterdir())

    def keygen(self, name):
        if shutil.which("age") is None:
            self.skipTest("needs age")
        key = self.folder / name
        subprocess.run(["age-keygen", "-o", key], check=True, capture_output=True)
        return str(key), key.read_text().split("public key: ")[1].split()[0]

    def strace(self, *words):
        """A prefix for `run`."""
        if shutil.which("strace") is None or subprocess.run(["strace", "-o", os.devnull, "true"], check=False).returncode:
            self.skipTest("needs strace")
        return ["strace", "-o", self.folder / "strace", "-E", "ASAN_OPTIONS=detect_leaks=0", *words]

    def after_mounts(self, script):
        """A prefix for `run`: the command has its own mounts."""
        machine.require("mounts")
        return ["unshare", "-m", "sh", "-ec", script, "sh"]


class Backups(BackupCase):
    def test_one_file_brings_back_keys_and_hosts_after_a_new_ca(self):
        web1 = Agent(self.lab, "web1").start("--join", self.m1.token("--agent", "--read", "/web/"))
        web1.follows(self.m1, "saved")
        rotate(self.m1)
        file = save(self.m1)
        self.assertEqual((file.stat().st_mode & 0o777, file.parent.stat().st_mode & 0o777), (0o600, 0o700))
        self.assertRegex(self.m1.root("status"), r"Last backup: [\d.]+ s ago, on m1")
        self.assertAlmostEqual(metrics(self.m1)["decree_backup_last_timestamp_seconds"], file.stat().st_mtime, delta=60)
        web1.follows(self.m1, "lost")
        said = restore(self.m1, file)
        self.assertRegex(said, r"The backup is of \d{4}-\d\d-\d\d [\d:]+ UTC")
        self.assertIn(f"Hosts look for the cluster at: {self.m1.url}", said)
        self.assertEqual(self.m1.root("get", "/web/a", "--raw"), "saved")
        web1.follows(self.m1, "again")
        self.assertNotIn("does not fit", self.m1.log())

    @machine.needs("root")
    def test_the_check_runs_as_the_owner_of_the_store(self):
        file, data = str(save(self.m1)), self.folder / "data"
        data.mkdir()
        os.chown(data, 65534, 65534)
        # strace leaves the check at its start, since a sanitizer cannot search for leaks under ptrace.
        run(self.m1, "backup", "status", file, data_dir=data, prefix=self.strace("-f", "-b", "execve", "-e", "trace=/setuid|execve"))
        self.assertRegex((self.folder / "strace").read_text(), r'setuid\d*\(65534\) += 0\n.*"snapshot", "status"')

    def test_a_restore_replaces_no_store_unasked_and_deletes_nothing(self):
        file = str(save(self.m1))
        self.assertIn("--yes", run(self.m1, "backup", "restore", file, code=1))
        self.assertIn("stop it first", run(self.m1, "backup", "restore", file, "--yes", code=2))
        self.m1.root("put", "/web/a", "later")
        self.m1.stop()
        self.assertIn("replaced-", run(self.m1, "backup", "restore", file, "--yes"))
        self.m1.up("--secure")
        self.assertEqual(self.m1.root("get", "/web/a", "--raw"), "saved")
        self.m1.stop()
        self.m1.data_dir, = map(str, pathlib.Path(self.m1.data_dir).glob("replaced-*"))
        self.m1.up()
        self.assertEqual(self.m1.root("get", "/web/a", "--raw"), "later")

    def test_two_restores_of_a_backup_are_two_clusters(self):
        file, ids = save(self.m1), set()
        for _ in range(2):
            restore(self.m1, file)
            ids.add(json.loads(self.m1.root("member", "list", "-o", "json"))["header"]["cluster_id"])
        self.assertEqual(len(ids), 2)

    def test_status_warns_of_members_of_two_clusters(self):
        other, = self.enterContext(Lab()).found()
        ours, theirs = (f"unix://{member.data_dir}/agent.sock" for member in (self.m1, other))
        self.assertNotIn("different clusters", run(self.m1, "status"))
        self.assertIn("different clusters", run(self.m1, "status", "--endpoints", f"{ours},{theirs}"))

    def test_the_newest_stay_and_so_do_the_backups_of_an_earlier_cluster(self):
        earlier = save(self.m1)
        restore(self.m1, earlier)
        foreign = self.folder / "backups/decree-notes.backup"
        foreign.write_text("mine")
        made = [save(self.m1, backup_keep=2) for _ in range(4)]
        self.assertEqual(self.files(), sorted([earlier, foreign, *staying(made, 2)]))
        self.assertIn("No backup is made", run(self.m1, "backup", "save", backup_keep=0))
        self.assertIn("exists already", run(self.m1, "backup", "save", str(foreign), code=2))
        self.assertEqual(foreign.read_text(), "mine")

    def test_many_backups_in_a_row_leave_the_first_backups_of_the_last_days(self):
        file = save(self.m1)
        old = [dated(file, time) for time in
               ("20200101T030000", "20200102T030000", "20200102T090000", "20200309T030000", "20200309T040000")]
        for path in old:
            shutil.copy(file, path)
        file.unlink()
        for time in range(3):
            shutil.copy(old[0], dated(file, f"20200310T12000{time}"))
        file = save(self.m1, backup_keep=4)
        self.assertEqual(self.files(), [old[1], old[3], *(dated(file, f"20200310T12000{time}") for time in range(3)), file])
        file.unlink()
        file = save(self.m1, backup_keep=2)
        self.assertEqual(self.files(), [dated(file, "20200310T120000"), dated(file, "20200310T120002"), file])

    def test_an_empty_cluster_with_the_same_id_pushes_out_no_backup(self):
        good = save(self.m1)
        self.m1.kill9()
        shutil.rmtree(self.m1.data_dir)
        self.m1.up("--secure")
        made = [save(self.m1, backup_keep=1) for _ in range(2)]
        ids = {json.loads(run(self.m1, "backup", "status", str(file), "-o", "json"))["cluster"]
               for file in self.files()}
        self.assertEqual((self.files(), len(ids)), (sorted([good, *staying(made, 1)]), 1))

    def test_a_restore_leaves_a_directory_with_other_files_alone(self):
        file, home = str(save(self.m1)), self.folder / "home"
        home.mkdir()
        home.chmod(0o755)
        (home / "notes").write_text("mine")
        for consent in (), ("--yes",):
            self.assertIn("but no store", run(self.m1, "backup", "restore", file, "--data-dir", home, *consent, code=2))
        self.assertEqual((os.listdir(home), home.stat().st_mode & 0o777), (["notes"], 0o755))

    def test_members_share_a_directory_that_creates_and_renames_as_nfs_does(self):
        m2, backups = self.lab.newcomer("m2"), self.folder / "backups"
        m2.up("--join", self.m1.token())
        ids = [int(member["ID"]) for member in json.loads(self.m1.root("member", "list", "-o", "json"))["members"]]
        paths = [f"--trace-path={path}" for path in (backups, *(f"{backups}/.part-{id:x}" for id in ids))]
        save(self.m1, prefix=self.strace(*paths, "--trace=openat")).unlink()
        nameless = read(self.folder, "strace").split("O_TMPFILE")[0].count("openat(")
        parts = set()
        for member in self.m1, m2:
            save(member, prefix=self.strace(*paths, f"--inject=openat:error=EOPNOTSUPP:when={nameless}",
                                            "--inject=renameat2:error=EINVAL:when=1"))
            parts.update(re.findall(r'renameat2\(\w+, "(.*?)".*INJECTED', read(self.folder, "strace")))
        self.assertEqual((len(parts), len(self.files())), (2, 2))

    def test_only_the_recipients_can_read_an_encrypted_backup(self):
        (ann, ann_public), (bob, bob_public), (eve, _) = map(self.keygen, ("ann", "bob", "eve"))
        file = save(self.m1, backup_recipient=f"{ann_public}, {bob_public}")
        self.assertNotIn(b"decree backup", file.read_bytes())
        self.assertIn("--identity", run(self.m1, "backup", "status", str(file), code=2))
        self.assertIn("is not its key", run(self.m1, "backup", "status", str(file), "-i", eve, code=1))
        facts = run(self.m1, "backup", "status", str(file), "-i", ann, "-o", "json")
        self.assertEqual([json.loads(facts).get(name) for name in ("has_ca", "authority")], [True, None])
        self.assertIn("cannot encrypt", run(self.m1, "backup", "save", backup_recipient="age1typo", code=5))
        self.assertIn("decree.conf:5", run(self.m1, "backup", "save", backup_keep="1\nbackup-recipient age1", code=2))
        self.assertIn("unknown key", run(self.m1, "backup", "save", backup_recipients=ann_public, code=2))
        private = read(ann).split()[-1]
        self.assertNotIn(private, run(self.m1, "backup", "save", backup_recipient=private, code=2))
        self.assertEqual(self.files(), [file])
        self.assertIn(f"decreed --config-file {self.folder}/decree.conf --secure", restore(self.m1, file, "-i", bob))
        self.assertEqual(self.m1.root("get", "/web/a", "--raw"), "saved")

    def test_plain_backups_beside_encrypted_ones_are_named_until_they_are_gone(self):
        public, plain = self.keygen("key")[1], [save(self.m1), save(self.m1)]
        self.assertNotIn("without encryption", self.m1.root("status"))
        self.assertIn(f"{self.folder}/backups still has 2 backups without encryption",
                      run(self.m1, "backup", "save", backup_recipient=public))
        self.assertIn("m1 still had 2 backups without encryption", self.m1.root("status"))
        self.assertEqual(metrics(self.m1)["decree_backups_failed"], 0)
        for file in plain:
            file.unlink()
        self.assertNotIn("without encryption", run(self.m1, "backup", "save", backup_recipient=public) + self.m1.root("status"))

    def ssh_keygen(self, name, kind, comment):
        if shutil.which("ssh-keygen") is None:
            self.skipTest("needs ssh-keygen")
        subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", "", "-C", comment, "-f", self.folder / name], check=True)
        return str(self.folder / name), read(self.folder, f"{name}.pub").strip()

    def test_recipients_are_keys_of_age_or_ssh_with_blanks_or_commas_between(self):
        keys = [self.keygen("a"), self.keygen("b"), self.ssh_keygen("c", "ed25519", "ann@example.org, at home"),
                self.ssh_keygen("d", "rsa", "ssh-key-2026"), self.keygen("e"), self.ssh_keygen("f", "ed25519", "")]
        for between in " ", ", ":
            file = save(self.m1, backup_recipient=between.join(public for _, public in keys))
            for private, _ in keys:
                self.assertIn("is intact", run(self.m1, "backup", "status", file, "-i", private))
        for mistake in f"{keys[2][1]}, age1typo", "ssh-ed25519", keys[2][1][:40]:
            self.assertIn("cannot encrypt", run(self.m1, "backup", "save", backup_recipient=mistake, code=5))

    def pipe(self, path):
        return self.enterContext(subprocess.Popen(["cat", path], stdout=subprocess.PIPE)).stdout

    def test_a_backup_or_its_identity_comes_from_a_pipe(self):
        key, public = self.keygen("key")
        plain, encrypted = save(self.m1), save(self.m1, backup_recipient=public)
        for name in "-", "/dev/stdin":
            for source, *words in (plain, name), (encrypted, name, "-i", key), (key, encrypted, "-i", name):
                self.assertIn("is intact", run(self.m1, "backup", "status", *words, stdin=self.pipe(source)))
        self.assertIn("both", run(self.m1, "backup", "status", "-", "-i", "-", code=2))
        self.assertIn("standard input is not a file of", run(self.m1, "backup", "status", "-", code=2))
        self.m1.root("put", "/web/a", "later")
        self.m1.stop()
        run(self.m1, "backup", "restore", "-", "-i", key, "--yes", stdin=self.pipe(encrypted))
        self.m1.up("--secure")
        self.assertEqual(self.m1.root("get", "/web/a", "--raw"), "saved")

    def test_the_hook_needs_a_recipient_or_a_waiver_and_its_failure_is_shown(self):
        hook, copy = self.folder / "hook", self.folder / "copy"
        hook.write_text(f'#!/bin/sh\ncp "$1" {copy}\n')
        hook.chmod(0o755)
        self.assertIn("backup-unencrypted", run(self.m1, "backup", "save", backup_hook=hook, code=2))
        self.assertEqual((len(self.files()), copy.exists()), (1, False))
        file = save(self.m1, backup_hook=hook, backup_unencrypted="yes")
        self.assertEqual((copy.read_bytes(), metrics(self.m1)["decree_backups_failed"]), (file.read_bytes(), 0))
        run(self.m1, "backup", "save", backup_hook="false", backup_recipient=self.keygen("key")[1], code=5)
        self.assertRegex(self.m1.root("status"), "has failed .* false has ended with 1")
        self.assertEqual(metrics(self.m1)["decree_backups_failed"], 1)
        self.assertIn("without arguments", run(self.m1, "backup", "save", backup_hook=f"{hook} --fast",
                                               backup_unencrypted="yes", code=5))
        restore(self.m1, save(self.m1))
        self.assertNotIn("has failed", self.m1.root("status"))

    def test_a_damaged_file_is_refused_before_anything_changes(self):
        good, bad = save(self.m1).read_bytes(), self.folder / "bad"
        flipped = [good[:at] + bytes([good[at] ^ 1]) + good[at + 1:] for at in (30, 200, len(good) - 600)]
        for text, code, cause in (
                *((text, 1, "damaged") for text in (*flipped, good[:-1], good + b"\n", good.replace(b"\n", b"\r\n"))),
                (b"", 2, "is not a file of"), (good.split(b"\n", 2)[2], 2, "snapshot"),
                (good.replace(b"backup 1", b"backup 2", 1), 2, "newer version")):
            bad.write_bytes(text)
            said = run(self.m1, "backup", "restore", str(bad), "--data-dir", f"{self.folder}/new", code=code)
            self.assertIn(cause, said)
        self.assertFalse((self.folder / "new").exists())

    def test_a_backup_without_room_is_skipped_and_costs_no_older_backup(self):
        old, small = save(self.m1), self.folder / "small"
        small.mkdir()
        # The disk has room for the file, but it is the disk of the store too.
        script = (f"mount -t tmpfs -o size=100M none {small}; cp -a {self.m1.data_dir}/credentials {old} {small}; "
                  f'"$@" || ls {small}')
        said = run(self.m1, "backup", "save", prefix=self.after_mounts(script), data_dir=small,
                   agent_socket=f"{self.m1.data_dir}/agent.sock", backup_dir=small, backup_keep=1)
        self.assertIn("the backup is skipped", said)
        self.assertEqual([word for word in said.split() if word.endswith(".backup")], [old.name])
        self.assertRegex(self.m1.root("status"), "is skipped.*\nLast backup")
        self.assertEqual(metrics(self.m1)["decree_backups_failed"], 1)

    def check_is_refused(self, cause, **options):
        self.assertRegex(run(self.m1, "backup", "save", code=2, **options), f"decree.conf: .*{cause}.*/var/backups/decree")
        self.assertRegex(self.m1.root("status"), f"has failed .*{cause}.*\nNo backup yet")
        self.assertEqual(metrics(self.m1)["decree_backups_failed"], 1)

    def test_a_directory_below_private_tmp_is_refused_unless_a_hook_copies_the_file(self):
        private, tmp, hook = self.folder / "systemd-private-1-decree-backup.service-x/tmp", self.folder / "tmp", self.folder / "hook"
        private.mkdir(parents=True)
        tmp.mkdir()
        (self.folder / "link").symlink_to(tmp)
        unit = self.after_mounts(f'mount --bind {private} {tmp}; "$@"')
        for path in tmp / "a/b", self.folder / "link":
            self.check_is_refused("PrivateTmp", prefix=unit, backup_dir=path)
        self.assertEqual(list(private.rglob("*.backup")), [])
        self.assertTrue(save(self.m1, prefix=unit, backup_dir=f"{tmp}-lasting").exists())
        self.assertTrue(save(self.m1, backup_dir=tmp).exists())
        hook.write_text(f'#!/bin/sh\ncp "$1" {self.folder}/copy\n')
        hook.chmod(0o755)
        save(self.m1, prefix=unit, backup_dir=tmp, backup_hook=hook, backup_unencrypted="yes")
        self.assertIn("is intact", run(self.m1, "backup", "status", self.folder / "copy"))

    def test_a_directory_in_memory_is_refused(self):
        if subprocess.check_output(["stat", "-fc", "%T", self.folder], text=True).strip() == "tmpfs":
            self.skipTest("needs a TMPDIR on a disk")
        (self.folder / "backups").mkdir()
        self.check_is_refused("a reboot", prefix=self.after_mounts(f'mount -t tmpfs none {self.folder}/backups; "$@"'))

    def test_subvolumes_of_btrfs_are_one_disk_and_two_file_systems_are_not(self):
        if shutil.which("mkfs.btrfs") is None or "btrfs" not in read("/proc/filesystems"):
            self.skipTest("needs btrfs")
        one, two = self.folder / "one", self.folder / "two"
        script = (f"for disk in {one} {two}; do mkdir -p $disk; rm -f $disk.img; truncate -s 200M $disk.img; "
                  "mkfs.btrfs -q $disk.img; mount -o loop $disk.img $disk; "
                  "btrfs subvolume create $disk/data; btrfs subvolume create $disk/backups; done; "
                  f'cp -a {self.m1.data_dir}/credentials {one}/data; "$@"')
        for disk, code, outcome in (one, 5, "the backup is skipped"), (two, 0, "is saved"):
            self.assertIn(outcome, run(self.m1, "backup", "save", prefix=self.after_mounts(script), code=code,
                                       data_dir=one / "data", backup_dir=disk / "backups",
                                       agent_socket=f"{self.m1.data_dir}/agent.sock"))

    def test_a_relay_has_no_key_and_makes_no_backup(self):
        relay = add_relay(self.lab, "r1")
        self.assertIn("is a relay", run(relay, "backup", "save"))
        self.assertNotEqual(relay.attempt("backup", "save", f"{self.folder}/file").returncode, 0)
        self.assertEqual(list(self.folder.glob("file*")), [])

    def test_a_snapshot_says_when_the_key_of_the_ca_is_too_old(self):
        snapshot, old = self.folder / "snapshot", pathlib.Path(self.m1.file("authority")).read_bytes()
        rotate(self.m1)
        self.m1.root("snapshot", "save", str(snapshot))
        self.assertNotIn(ca_key(self.m1), snapshot.read_bytes())
        for key, fits in (pathlib.Path(self.m1.file("authority")).read_bytes(), True), (old, False):
            self.m1.stop()
            shutil.rmtree(self.m1.data_dir)
            self.m1.root("snapshot", "restore", str(snapshot), "--name", "m1", "--data-dir", self.m1.data_dir)
            os.mkdir(self.m1.file(""))
            pathlib.Path(self.m1.file("authority")).write_bytes(key)
            self.m1.up("--secure")
            self.assertEqual("does not fit" not in read(self.m1.log_path), fits)
            self.assertEqual(len(self.m1.root("token", "list").splitlines()), 1)


class Kills(BackupCase):
    SECRET = "the password of the database"

    def setUp(self):
        super().setUp()
        self.m1.root("put", "/db/password", self.SECRET)
        self.file = save(self.m1)

    def kill_at(self, calls, *words):
        run(self.m1, *words, prefix=self.strace(f"--inject={calls}:signal=KILL"), code=-signal.SIGKILL)

    def copies(self):
        """The names below the test's folder that have the secret, apart from the store and its backup."""
        files = [path for path in self.folder.rglob("*") if path.is_file() and path.name != "strace"]
        return [str(path.relative_to(self.folder)) for path in files if path != self.file and
                not path.is_relative_to(self.m1.data_dir) and self.SECRET.encode() in path.read_bytes()]

    def test_a_killed_save_or_check_leaves_no_copy(self):
        for calls, *words in (("fsync", "backup", "save"), ("fsync", "backup", "save", self.folder / "named"),
                              ("fsync", "snapshot", "save", self.folder / "named"),
                              ("wait4", "backup", "status", self.file),
                              ("wait4", "backup", "restore", self.file, "--data-dir", self.folder / "new")):
            self.kill_at(calls, *words)
            self.assertEqual(self.copies(), [], words)

    def test_a_check_works_where_each_file_needs_a_name(self):
        said = run(self.m1, "backup", "status", self.file,
                   prefix=self.strace(f"--trace-path={self.folder}", "--inject=openat:error=EOPNOTSUPP:when=1"))
        self.assertRegex(read(self.folder, "strace"), "O_TMPFILE.*INJECTED")
        self.assertEqual(("is intact" in said, self.copies()), (True, []))

    def test_the_next_start_or_restore_removes_the_data_of_a_killed_restore(self):
        data, words = pathlib.Path(self.m1.data_dir), ("backup", "restore", self.file, "--yes")
        self.m1.stop()
        (data / "next-steps").mkdir()
        for go_on in lambda: (self.m1.up(), self.m1.stop()), lambda: run(self.m1, *words):
            self.kill_at("?rename,?renameat", *words)
            self.assertEqual(len(list(data.glob("next-*"))), 2)
            go_on()
            self.assertEqual(list(data.glob("next-*")), [data / "next-steps"])
        self.m1.up("--secure")
        self.assertEqual(self.m1.root("get", "/web/a", "--raw"), "saved")

    def test_a_snapshot_restore_removes_the_data_of_a_killed_one_but_not_of_a_running_one(self):
        snapshot, stage = self.folder / "snapshot", self.folder / "new.restoring"
        words = "snapshot", "restore", snapshot, "--data-dir", self.folder / "new"
        self.m1.root("snapshot", "save", str(snapshot))
        self.kill_at("renameat2", *words)
        self.assertIn("another restore is running", run(self.m1, *words, prefix=["flock", stage], code=2))
        run(self.m1, *words)
        self.assertEqual(list(self.folder.glob("new*")), [self.folder / "new"])


class WithoutCa(unittest.TestCase):
    def test_a_cluster_without_a_ca_comes_back_too(self):
        with Cluster() as cluster:
            m1 = cluster.start()
            decree("put", "/a", "1", endpoints=m1.url)
            file = save(m1)
            m1.stop()
            self.assertIn("no CA", run(m1, "backup", "restore", str(file), "--yes"))
            m1.start()
            until(LIMIT_S, "the key", lambda: decree("get", "/a", "--raw", endpoints=m1.url).stdout == "1")


if __name__ == "__main__":
    unittest.main()
