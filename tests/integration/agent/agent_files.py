"""What a check sees in its trial, and how files go live, also on a kernel that lacks calls."""

import os
import socket
import subprocess
import sys
import unittest

import machine
from agent_host import Host
from cluster import environment

LEVELS = ("out", "out/a", "out/a/b", "out/a/b/c")
NEW_CALLS = "pidfd_open,openat2,renameat2,open_tree,move_mount,memfd_create,close_range,statx"


class Files(unittest.TestCase):
    def setUp(self):
        self.h = self.enterContext(Host())

    def once(self, value, *before):
        self.h.put("/app/v", value)
        env = {**environment(), "LSAN_OPTIONS": "detect_leaks=0"}  # it cannot run under strace
        return subprocess.run([*before, *self.h.arguments("--once")], capture_output=True, text=True,
                              timeout=120, check=False, env=env)

    @machine.needs("trials")
    def test_a_file_is_newer_after_the_swap_and_after_the_way_back(self):
        h = self.h
        stamp = f"stat -c %.6Y {h.dest()} >>{h.path('stamps')}\n"
        h.service(check=h.script("check", f"grep -q old {h.dest()} || touch {h.path('checked')}\n"),
                  reload=h.script("reload", f"{stamp}grep -q old {h.dest()}\n"))
        for mtime in 1, 2**31 - 1000:
            h.write("stamps", "")
            os.utime(h.write("out/app", "old\n"), (mtime, mtime))
            self.once(str(mtime))
            self.assertEqual(h.read("out/app"), "old\n")
            *_, new, back = (int(s.replace(".", "")) for s in h.read("stamps").split())
            self.assertGreater(new, max(mtime * 10**6, os.stat(h.path("checked")).st_mtime_ns // 1000))
            self.assertGreater(back, new)

    def test_files_come_and_go_back_without_the_newer_calls(self):
        h = self.h
        h.service(check=f"grep -qv wrong {h.dest()}", reload=f"grep -qv bad {h.dest()}")
        for error in "EPERM", "ENOSYS":
            strace = ("strace", "-fo", os.devnull, "--seccomp-bpf", "-e", f"trace={NEW_CALLS}",
                      "-e", f"inject={NEW_CALLS}:error={error}")
            for value, code in ("good", 0), ("wrong", 1), ("bad", 1):
                done = self.once(value, *strace)
                self.assertEqual((done.returncode, h.read("out/app")), (code, "good\n"), done.stderr)
                self.assertEqual(os.listdir(h.out), ["app"])
            os.remove(h.dest())

    @machine.needs("trials")
    def test_files_are_tried_again_after_a_check_that_fails_with_any_files(self):
        h = self.h
        h.service(check=f"test ! -e {h.path('fails')}", reload="true")
        self.once("one")
        h.write("fails", "")
        self.assertEqual((self.once("two").returncode, h.read("out/app")), (1, "one\n"))
        os.remove(h.path("fails"))
        self.assertEqual((self.once("two").returncode, h.read("out/app")), (0, "two\n"))

    def try_nested_files(self, prepare):
        h = self.h
        machine.require("mounts")
        for level in *LEVELS, "out/run":
            os.makedirs(h.path(level), exist_ok=True)
            os.chown(h.path(level), 33, 34)
            os.chmod(h.path(level), 0o2750)
            os.symlink("kept", h.path(level, "link"))
            h.write(f"{level}/kept", "kept")
            listener = self.enterContext(socket.socket(socket.AF_UNIX))
            listener.bind(h.path(level, "s"))
            listener.listen()
        check = h.write("check.py", f"""import os, socket
for level in {[h.path(level) for level in (*LEVELS, "out/run")]}:
    os.chdir(level)
    st = os.stat(".")
    assert (st.st_uid, st.st_gid, st.st_mode) == (33, 34, 0o42750), st
    assert os.readlink("link") == open("link").read() == "kept"
    socket.socket(socket.AF_UNIX).connect("s")
    assert level.endswith("run") or open("new").read() == "one"
    agent = open(f"/proc/{{os.getppid()}}/stat").read().split()[3]
    assert not os.path.exists(f"/proc/{{agent}}/root{{level}}/new")
""")
        h.write("conf/templates/t", '{{getv "/app/v"}}')
        h.write("conf/conf.d/app.conf", f"[service]\nreport_output = yes\ncheck = {sys.executable} {check}\n"
                + "".join(f"[file f{i}]\nsrc = t\nkeys = /app\ndest = {h.path(level)}/new\n"
                          for i, level in enumerate(LEVELS)))
        done = self.once("one", "unshare", "-m", "sh", "-ec", f'cd {h.folder}; {prepare}\nexec "$@"', "sh")
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_trial_keeps_owner_mode_and_sockets_at_any_depth(self):
        self.try_nested_files("")

    def test_a_trial_works_where_no_further_overlay_is_possible(self):
        self.try_nested_files("""mkdir real layers; mount --bind out real; mount -t tmpfs none layers
            for n in layers/1 layers/2; do
                install -d -o 33 -g 34 -m 2750 $n $n.work
                mount -t overlay -o lowerdir=out,upperdir=$n,workdir=$n.work none out || break
            done
            for s in $(find real -name s); do mount --bind $s out/${s#real/}; done""")
