"""Files as people save them, through the programs. test_saved_forms.c has the syntax."""

import json
import os
import pty
import random
import re
import subprocess

from cli_trees_lab import TreeTest
from cluster import environment, program


def patched(old, diff):
    new, at = [], 0
    for line in diff.splitlines():
        if hunk := re.match(r"@@ -(\d+)", line):
            new += old[at:int(hunk[1]) - 1]
            at = int(hunk[1]) - 1
            continue
        if line[0] != "+":
            assert old[at] == line[1:]
            at += 1
        if line[0] != "-":
            new.append(line[1:])
    return new + old[at:]


class SavedFiles(TreeTest):
    def write(self, name, text, encoding="utf-8"):
        path = self.dir / name
        path.parent.mkdir(mode=0o700, exist_ok=True)
        path.touch(0o600)
        path.write_text(text, encoding)
        return path

    def test_leftovers_are_neither_imported_nor_pruned(self):
        self.put("/left/", {b"shop~": b"mine"})
        for name in ("shop~", ".shop.swp", "#shop#"):
            self.write(name, "old")
        (self.dir / ".#shop").symlink_to("nowhere")
        self.ends(2, "no keys", "import", "/left/", self.dir, "--prune")
        for name in ("shop", "shop.bak", "db.bak", ".env"):
            self.write(name, "x")
        self.ends(0, "skipped shop.bak", "import", "/left/", self.dir, "--prune")
        self.assertEqual(self.tree("/left/"),
                         {b"shop": b"x", b"db.bak": b"x", b".env": b"x", b"shop~": b"mine"})
        self.ends(2, "leftover", "export", "/left/", f"{self.dir}/new/")

    def test_a_full_key_gets_no_second_slash(self):
        for text in (b"/full/a: 1", b'{"/full": {"b": 2}}'):
            self.ok("import", "/", "-", stdin=text)
            self.ends(2, "remove its first slash", "import", "/full/", "-", stdin=text)
        self.assertEqual(self.tree("/full/"), {b"a": b"1", b"b": b"2"})

    def test_a_txn_is_read_whole_but_needs_no_end_of_input(self):
        self.ends(2, "line 5", "txn", stdin=b"\nput /t/a 1\n\n\nput /t/b 1\n")
        with subprocess.Popen([program("decree"), "txn", "--endpoints", self.store.endpoints()],
                              stdin=subprocess.PIPE, bufsize=0, env=environment()) as txn:
            txn.stdin.write(b"\r\nput /t/c 80\r\n\r\n\r\n")
            self.assertEqual(txn.wait(60), 0)
        self.assertEqual(self.tree("/t/"), {b"c": b"80"})

    def test_each_diff_leads_to_the_new_value_without_a_program(self):
        chance = random.Random(1)
        old = [chance.choices("abcdef", k=n) for n in (*range(1, 80), 9000)]
        new = [[c for line in lines for c in chance.choice([line] * 9 + ["", "ab", "y"])] + ["z"]
               for lines in old]
        for prefix, side in (("/old/", old), ("/new/", new)):
            self.put(prefix, {b"%02d" % i: "\n".join(v).encode() for i, v in enumerate(side)})
        out = self.decree("diff", "--prefix", "/old/", "/new/", PATH="/nowhere").text
        self.assertEqual(list(map(patched, old, re.split(r"--- .*\n.*\n", out)[1:])), new)

    def test_the_agent_reads_saved_files_and_renders_no_escapes(self):
        self.put("/App/", {b"a": b"\x1b]0;title\x07"})
        self.write("templates/t", '{{getv "/App/a"}}\n')
        self.write("conf.d/._a.toml", "\0")
        self.write("conf.d/a.conf", "[Service]\r\nShell = True\r\n[FILE a]\r\n  src = 't'\r\n"
                   f"  dest = {self.dir}/out\r\n  Keys = /App ; note\r\n", "utf-16")
        conf = self.write("conf", f'Log_Level = WARN\r\n  conf-dir = "{self.dir}" # note\r\n'
                          f"  endpoints = {self.store.endpoints()} ; note", "utf-16")
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        done = subprocess.run([program("decreed-agent"), "--config-file", conf, "--render"],
                              stdout=terminal, env=environment(), timeout=60, check=False)
        os.close(terminal)
        self.assertEqual(done.returncode, 1)
        shown = b""
        while b"title" not in shown:
            shown += os.read(screen, 4096)
        self.assertIn(rb"\x1b]0;title", shown)

    def test_a_directory_named_with_a_comment_stays_in_use(self):
        (self.dir / "data # note").mkdir()
        for name, sign in ("conf", " ="), ("etcd.yml", ":"):
            conf = self.write(name, f"data-dir{sign} {self.dir}/data # note\nstop{sign} here\n")
            done = subprocess.run([program("decreed"), "--config-file", conf], env=environment(),
                                  capture_output=True, text=True, timeout=60, check=False)
            self.assertIn("data # note' exists and stays in use", done.stderr)

    def test_a_member_named_with_a_comment_founds_no_second_store(self):
        (self.dir / "m1 # note.decree").mkdir()
        conf = self.write("conf", "name = m1 # note\nstop = here\n")
        done = subprocess.run([program("decreed"), "--config-file", conf], env=environment(),
                              cwd=self.dir, capture_output=True, text=True, timeout=60, check=False)
        self.assertIn("write name = 'm1 # note'", done.stderr)


class Lists(TreeTest):
    def test_locks_have_holders_and_waiters(self):
        self.put("/no/", {b"lock": b""}, lease=self.lease())
        for _ in range(2):
            self.start_decree("lock", "-n", "2", "a/b").await_output("a/b/")
        waiter = self.start_decree("lock", "-n", "2", "a/b")
        waiter.await_output("pid", waiter.err)
        self.start_decree("elect", "db", "main").await_output("main")
        rows = json.loads(self.ok("locks", "-o", "json"))["locks"]
        self.assertEqual([(r["lock"], r["state"]) for r in rows],
                         [("a/b", "holds")] * 2 + [("a/b", "waits"), ("db", "holds")])
        self.assertEqual(rows[2]["pid"], str(waiter.process.pid))
        self.assertRegex(self.ok("locks", "d"), r"^LOCK.*\ndb +holds .* main\n$")

    def test_completion_knows_names(self):
        self.put("_decree/hosts/", {b"web1": b"{}"})
        self.ok("role", "add", "ops")
        self.member.call("/v3/auth/user/add", {"name": "ann", "password": "x"})
        for line, wanted in (("hosts forget w", ["web1"]), ("user get ", ["ann"]), ("user add ", []),
                             ("user grant-role ann ", ["ops"]), ("member remove ", [self.member.name])):
            tries = (self.decree("--complete", *line.split(" ")) for _ in range(20))  # each has 1 s
            self.assertEqual(next(t for t in tries if t.code == 0).text.split(), wanted)
