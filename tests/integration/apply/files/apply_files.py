"""No command meets a working copy, and no original is lost: with real agents, kills and full disks."""

import contextlib
import ctypes
import errno
import os
import pathlib
import random
import resource
import signal
import struct
import subprocess
import unittest

import machine
from cluster import until
from site_lab import LIMIT_S, REFUSED, SiteLab

ACCESS_LIST = "system.posix_acl_access"
# user::rw- user:1234:r-- group::--- mask::r-- other::---
ONE_READER = struct.pack("<I", 2) + b"".join(
    struct.pack("<HHi", *entry) for entry in ((1, 6, -1), (2, 4, 1234), (4, 0, -1), (16, 4, -1), (32, 0, -1)))
SECTIONS = ("[file c]\ncopy = c\ndest = TOP/c\n[file l]\nlink = c\ndest = TOP/l\n"
            "[file d]\nabsent = yes\ndest = TOP/default\n[tree t]\nsrc = www\ndest = TOP/www\n")
# Lists the directories, and waits while the test holds the step.
COMMAND = """#!/bin/sh
find "$2" -mindepth 1 ! -name filler >>"$2.names"
if test -e "$2.hold-$1"; then
    touch "$2.held"
    while test -e "$2.hold-$1"; do sleep 0.02; done
fi
test "$1" != verify || ! grep -rqs deadly "$2"
"""


def describe(path):
    st = path.lstat()
    xattrs = {name: os.getxattr(path, name, follow_symlinks=False) for name in os.listxattr(path, follow_symlinks=False)}
    return oct(st.st_mode), st.st_uid, st.st_gid, xattrs, os.readlink(path) if path.is_symlink() else path.read_bytes()


def state_of(top):
    """Bytes and attributes of all files. Empty while they change."""
    with contextlib.suppress(FileNotFoundError):
        return {str(p.relative_to(top)): describe(p) for p in top.rglob("*")
                if (p.is_symlink() or p.is_file()) and p.name != "filler"}
    return {}


def fill(directory):
    with contextlib.suppress(OSError), open(directory / "filler", "ab", buffering=0) as filler:
        while True:
            filler.write(bytes(4096))


def setUpModule():
    """The mounts of these tests stay in a namespace of this process."""
    clone_newns = 0x20000
    machine.require("root", "mounts")
    assert ctypes.CDLL(None).unshare(clone_newns) == 0
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)


class Files(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.agent, = self.lab.join("a")
        self.top = pathlib.Path(self.agent.dir, "etc")
        self.top.mkdir()
        self.state = pathlib.Path(self.agent.dir, "state")
        self.command = pathlib.Path(self.lab.folder, "command")
        self.command.write_text(COMMAND)
        self.command.chmod(0o755)
        self.lab.apply()

    def restart(self):
        self.agent.start("--services-from-store")
        until(LIMIT_S, "the host is back", lambda: self.lab.store.attempt("hosts").returncode == 0, 0.1)

    def small_disk(self, directory, size):
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=700", "small", directory], check=True)
        self.lab.cleanups.callback(subprocess.run, ["umount", "--lazy", directory])

    def small_state_disk(self, size):
        self.agent.stop()
        saved = self.state.rename(f"{self.state}.saved")
        self.state.mkdir()
        self.small_disk(self.state, size)
        subprocess.run(["cp", "-a", f"{saved}/.", self.state], check=True)
        self.restart()

    def service(self, sections, files):
        commands = "".join(f"{step} = {self.command} {step} {self.top}\n" for step in ("check", "reload", "verify"))
        self.lab.write({"web/conf.d/files.conf": f"[service]\n{commands}verify_timeout = 2s\n" + sections.replace("TOP", str(self.top)),
                        **{f"web/files/{name}": data for name, data in files.items()}})

    def original(self, name, data=b"by hand", mode=0o640, has_list=True):
        path = self.top / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        os.chown(path, 1, 2)
        try:
            if has_list:
                os.setxattr(path, ACCESS_LIST, ONE_READER)
        except OSError as e:
            self.skipTest(f"needs access lists: {errno.errorcode[e.errno]}")
        path.chmod(mode)
        return path

    def expect(self, what, wanted):
        with contextlib.suppress(AssertionError):
            until(LIMIT_S, what, lambda: state_of(self.top) == wanted)
        self.assertEqual(state_of(self.top), wanted, what)

    def run_with_fault(self, step, fault):
        hold, held = (pathlib.Path(f"{self.top}.{suffix}") for suffix in (f"hold-{step}", "held"))
        held.unlink(missing_ok=True)
        if step == "gate":
            process = self.lab.apply_up_to_gate()
        else:
            hold.touch()
            process = self.lab.start_apply("--yes", "--wait-timeout=40s", "--no-plan")
            until(LIMIT_S, f"{step} runs", held.exists)
        subprocess.run([self.command, "test", self.top], check=True)
        if fault == "kill":
            self.agent.process.kill()
            self.agent.process.wait()
            process.send_signal(signal.SIGINT)
        else:
            fill(fault)
        hold.unlink(missing_ok=True)
        self.lab.open_gate()
        if fault == "kill":
            self.restart()
        process.wait(2 * LIMIT_S)
        if fault != "kill":
            (fault / "filler").unlink()

    def test_a_kill_or_a_full_disk_at_any_step_costs_no_file(self):
        """Each version fails its verify, or its command is interrupted; so the host ends as it began."""
        chance = random.Random(int(os.environ.get("DECREE_SEED", 1)))
        self.small_disk(self.top, "600k")
        self.small_state_disk("1500k")
        for name in "c", "l", "default", "www/index", "www/old/page":
            self.original(name, chance.randbytes(chance.randrange(30000)), chance.choice((0o640, 0o4750)), chance.random() < 0.7)
        originals = state_of(self.top)
        names = {*originals, "www", "www/old", "www/new", "www/new/page", "www/gone"}

        def files(word):
            return {name: word + chance.randbytes(chance.randrange(30000)) for name in ("c", "www/index", "www/old/page")}

        self.service(SECTIONS, {**files(b"good"), "www/gone": "soon"})
        self.lab.apply("--strict")
        good = state_of(self.top)
        self.lab.write({"web/files/www/gone": None})
        for step, fault in (*((s, f) for s in ("check", "reload", "verify") for f in ("kill", self.top, self.state)), ("gate", "kill")):
            with self.subTest(step=step, fault=fault):
                word = b"good" if step == "gate" else b"deadly"
                self.service(SECTIONS, {**files(word), "www/new/page": word})
                self.run_with_fault(step, fault)
                self.expect("the previous files are back", good)
                until(LIMIT_S, "the change has ended", lambda: not any((self.state / "undo").iterdir()))
                self.assertFalse((self.top / "www/new").exists())
        self.lab.run("rollback", "1")
        self.expect("the originals are back", originals)
        seen = {os.path.relpath(line, self.top) for line in pathlib.Path(f"{self.top}.names").read_text().splitlines()}
        self.assertEqual(seen, names)

    def test_an_original_without_room_for_its_copy_stays(self):
        self.small_state_disk("1m")
        self.original("c", bytes(2 << 20))
        before = state_of(self.top)
        self.service("[file c]\ncopy = c\ndest = TOP/c\n", {"c": "new"})
        self.assertRegex(self.lab.apply(code=REFUSED), r"cannot save a copy of \S+/etc/c in \S+: No space left")
        self.assertEqual(self.lab.versions(), [1])
        self.assertEqual(state_of(self.top), before)

    def test_a_huge_original_comes_back(self):
        os.truncate(self.original("c", b"begin"), 70 << 20)
        with open(self.top / "c", "ab") as file:
            file.write(b"end")
        kept = "[file k]\ncopy = c\ndest = TOP/k\n"  # the service stays, so the revert runs its check
        self.service(kept, {"c": "new"})
        self.lab.apply("--strict")
        before = state_of(self.top)
        self.service(kept + "[file c]\ncopy = c\ndest = TOP/c\n", {})
        self.lab.apply("--strict")
        self.lab.run("rollback", "--yes", "--strict")
        self.assertTrue(state_of(self.top) == before)

    def test_a_removed_file_comes_back_with_its_readers(self):
        self.lab.allow_undone_changes()
        self.service("[file c]\ncopy = c\ndest = TOP/c\n[tree t]\nsrc = www\ndest = TOP/www\n", {"c": "1", "www/a": "1", "www/b": "1"})
        self.original("www/a")
        originals = state_of(self.top)
        self.lab.apply("--strict")
        os.setxattr(self.top / "c", ACCESS_LIST, ONE_READER)
        before = state_of(self.top)
        self.service("[file c]\nabsent = yes\ndest = TOP/c\n[tree t]\nsrc = www\ndest = TOP/www\n", {"www/a": None})
        self.lab.apply("--strict")
        self.assertEqual(list(state_of(self.top)), ["www/b"])
        self.lab.run("rollback", "--yes", "--strict")
        self.assertEqual(state_of(self.top), before)
        self.lab.apply("--strict")
        self.lab.run("rollback", "1", "--strict")
        self.assertEqual(state_of(self.top), originals)

    def test_a_large_tree_comes_back_with_few_descriptors(self):
        resource.prlimit(self.agent.process.pid, resource.RLIMIT_NOFILE, (256, 256))
        self.lab.write({"web/conf.d/files.conf": f"[tree t]\nsrc = www\ndest = {self.top}\n", "web/files/www/index": ""})
        self.lab.apply("--strict")
        for i in range(1100):
            self.original(f"{i % 400}/{i}", b"old", has_list=False)
        before = state_of(self.top)
        self.lab.write({f"web/files/www/{i % 400}/{i}": "new" for i in range(1100)})
        self.lab.apply("--strict")
        self.lab.run("rollback", "--yes", "--strict")
        self.assertTrue(state_of(self.top) == before)

    def test_a_later_apply_still_removes_a_file_of_a_reverted_tree(self):
        self.original("www/a")
        self.service("[tree t]\nsrc = www\ndest = TOP/www\n", {"www/a": "1", "www/b": "1"})
        self.lab.apply("--strict")
        self.lab.write({"web/files/www/c": "1"})
        self.lab.apply("--strict")
        self.lab.run("rollback", "--yes", "--strict")
        self.lab.write({"web/files/www/c": None, "web/files/www/a": None})
        self.lab.apply("--strict")
        self.assertEqual(list(state_of(self.top)), ["www/b"])

    def test_an_absent_host_restores_its_original_after_later_applies(self):
        self.original("www/a")
        self.service("[tree t]\nsrc = www\ndest = TOP/www\n", {"www/x": "1", "www/y": "1"})
        self.lab.apply("--strict")
        wanted = {name: file for name, file in state_of(self.top).items() if name != "www/x"}
        self.lab.write({"web/files/www/a": "1"})
        self.lab.apply("--strict")
        self.agent.stop()
        self.lab.store.attempt("rollback", "--yes", "--write-first", "--wait-timeout=1s")
        self.lab.write({"web/files/www/a": None, "web/files/www/x": None})
        self.lab.store.attempt("apply", str(self.lab.site), "--yes", "--write-first", "--no-plan", "--wait-timeout=1s")
        self.restart()
        self.expect("the original is back", wanted)

    def test_the_directory_of_an_original_stays(self):
        self.original("www/sub/a").parent.chmod(0o700)
        before = state_of(self.top)
        self.service("[tree t]\nsrc = www\ndest = TOP/www\n", {"www/x": "1", "www/sub/a": "1", "www/sub/new": "1"})
        self.lab.apply("--strict")
        self.lab.write({"web/files/www/sub/a": None, "web/files/www/sub/new": None})
        self.lab.apply("--strict")
        self.lab.run("rollback", "1", "--strict")
        self.assertEqual((state_of(self.top), (self.top / "www/sub").stat().st_mode & 0o777), (before, 0o700))

    def test_a_program_outside_the_trial_reads_the_new_file(self):
        """As with `docker run -v {{.src}}:...`. The check itself finds the file's neighbours."""
        (self.top / "neighbour").touch()
        self.lab.write({"web/files/c": "good", "web/conf.d/files.conf":
                        f"[service]\nshell = yes\ncheck = test -e $(dirname {{{{.src}}}})/neighbour && "
                        f"! nsenter -t {os.getpid()} -m grep -s bad {{{{.src}}}}\n[file c]\ncopy = c\ndest = {self.top}/c\n"})
        self.lab.apply("--strict")
        self.lab.write({"web/files/c": "bad"})
        self.lab.apply(code=REFUSED)
        self.assertEqual((self.top / "c").read_text(), "good")

    def test_a_huge_file_of_a_user_stops_no_other(self):
        self.lab.write({"web/templates/key": "{{.value}}", "web/conf.d/files.conf": "[files keys]\neach = /web/users\nsrc = key\n"
                        f"dest = {self.top}/{{{{.name}}}}/keys\nmkdir = yes\non_error = skip\n",
                        "values.yaml": "web: {a: one, users: {u1: 1, u2: 1}}"})
        self.lab.apply("--strict")
        os.truncate(self.top / "u1/keys", 1 << 34)
        self.lab.root("put", "/web/users/u2", "2")
        until(LIMIT_S, "the other user has the new key", lambda: (self.top / "u2/keys").read_text() == "2")
        self.assertEqual([p.name for p in (self.state / "replaced").glob("*-keys")], [])

    def test_a_new_file_is_labelled_and_a_replaced_file_loses_its_signature(self):
        tools = pathlib.Path("/usr/local/sbin")
        self.small_disk(tools, "1m")
        (tools / "restorecon").write_text(f'#!/bin/sh\nls -d "$@" >>{tools}/labelled\n')
        (tools / "restorecon").chmod(0o755)
        os.setxattr(self.original("c"), "security.ima", b"\3signature")
        self.service("[file c]\ncopy = c\ndest = TOP/c\n[file n]\ncopy = c\ndest = TOP/d/n\nmkdir = yes\n", {"c": "new"})
        self.lab.apply("--strict")
        self.assertEqual((tools / "labelled").read_text().split(), [f"{self.top}/d", f"{self.top}/d/n"])
        self.assertEqual(os.listxattr(self.top / "c"), [ACCESS_LIST])

    def test_a_check_sees_the_access_list_and_the_new_directories(self):
        self.original("c")
        for directory in self.top.parents:
            if directory.is_relative_to(self.lab.folder):
                directory.chmod(0o755)
        self.lab.write({"web/files/c": "new", "web/conf.d/files.conf":
                        f"[service]\nshell = yes\ncheck = setpriv --reuid 1234 grep -q new {self.top}/c && "
                        f"test $(stat -c %a {self.top}/d) = 710\n[file c]\ncopy = c\ndest = {self.top}/c\n"
                        f"[file n]\ncopy = c\ndest = {self.top}/d/n\ndir_mode = 0710\n"})
        self.lab.apply("--strict")
        self.lab.write({"web/files/c": "other"})
        self.lab.apply(code=REFUSED)


if __name__ == "__main__":
    unittest.main()
