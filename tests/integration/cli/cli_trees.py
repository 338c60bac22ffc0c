"""Trees of keys: export, import, edit, diff and revert, and the import from Debian's etcd."""

import json
import os
import shlex
import shutil
import subprocess

import machine
from certificates import Authority
from cluster import Cluster, EtcdMember, b64, environment, etcdctl, free_ports, program, until
from cli_trees_lab import TreeTest

FILES = {b"db/port": b"5432", b"empty": b"", b"motd": b" two\nlines \n\n", b"on": b"no",
         b"null": b"~", b"v": b"1.10", b"<<": b"a: b # c", b"new\nline": b"\r\n\t\x7f",
         "größe".encode(): "\U0001f600\x85\u2028\n".encode()}
ODD = {b"": b"top", b"db": b"main", b"db/": b"1", b"a//b": b"2", b"../up": b"3", b"k" * 2000: b"4",
       b"d/" * 100: b"5"}
BINARY = {b"bytes": bytes(range(256)), b"\xff": b"\0"}


class Trees(TreeTest):
    def test_each_format_comes_back_exactly(self):
        for i, (name, pairs) in enumerate((("t.yaml", FILES | ODD | BINARY | {b"a\0b": b""}),
                                           ("t.json", FILES | ODD), ("t/", FILES | BINARY))):
            path = f"{self.dir}/{name}"
            self.put(f"/from{i}/", pairs)
            self.ok("export", f"/from{i}/", path)
            self.assertEqual(os.stat(path).st_mode & 0o77, 0)
            self.ok("import", f"/to{i}/", path)
            self.assertEqual(self.tree(f"/to{i}/"), pairs)
        self.assertEqual(json.loads((self.dir / "t.json").read_bytes())["db/port"], "5432")
        self.assertEqual((self.dir / "t/db/port").read_text(), "5432")
        self.ends(2, "JSON cannot hold", "export", "/from2/", "-o", "json")
        self.ends(2, "exists", "export", "/from2/", f"{self.dir}/t/")
        self.assertEqual(sorted(os.listdir(self.dir)), ["t", "t.json", "t.yaml"])

    def test_nothing_leads_out_of_a_directory(self):
        for i, key in enumerate((b"../up", bytes(self.dir / "up"), b".git/config", b"b\0", b"a/b")):
            self.put(f"/out{i}/", {b"a": b"", key: b""})
            self.ends(2, "use --format yaml", "export", f"/out{i}/", f"{self.dir}/t/")
        self.assertEqual(os.listdir(self.dir), [])
        (self.dir / "link").symlink_to(__file__)
        self.ends(2, "symbolic link", "import", "/out/", self.dir)

    def test_values_stay_as_they_are_written(self):
        for prefix, text in (("/yaml/", "a: [1.10, on, null, \U0001f600]"),
                             ("/json/", r'{"a": [1.10, "on", null, "\ud83d\ude00"]}')):
            self.ok("import", prefix, "-", stdin=text.encode())
            self.assertEqual(self.tree(prefix),
                             {b"a/0": b"1.10", b"a/1": b"on", b"a/3": "\U0001f600".encode()})

    def test_the_file_backend_of_confd_reads_an_export(self):
        private = ["unshare", "-Urm", "sh", "-c", 'mount -t tmpfs x /var/lib && exec "$@"', "sh"]
        machine.require("user_namespaces")
        (self.dir / "confd").symlink_to(program("decreed-agent"))
        self.put("/confd/", {b"a": b"on", b"a/b": b"\xff"})
        for name, text in (
                ("values", self.ok("export", "/confd/") + "/list: [on]\n"),
                ("templates/t", '{{getv "/a"}} {{getv "/a/b"}} {{getv "/list/0"}}'),
                ("conf.d/t.toml", f'[template]\nsrc="t"\ndest="{self.dir}/out"\nkeys=["/"]\n')):
            (self.dir / name).parent.mkdir(mode=0o700, exist_ok=True)
            (self.dir / name).touch(0o600)
            (self.dir / name).write_text(text)
        confd = [*private, self.dir / "confd", "-onetime", "-backend", "file", "-file",
                 self.dir / "values", "-confdir", self.dir]
        subprocess.run(confd, check=True, env=environment(), timeout=60)
        self.assertEqual((self.dir / "out").read_bytes(), b"on \xff true")
        self.assertIn(b"Usage", subprocess.check_output([*confd, "-h"], env=environment()))
        (self.dir / "values").write_text("a: 1\n\tb: 2\n")
        done = subprocess.run(confd, check=False, env=environment(), timeout=60, capture_output=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"values:2: ", done.stderr)
        self.assertNotIn(b"gave no values", done.stderr)

    def test_doubtful_input_is_refused(self):
        for text, wanted in ((b"", "no keys"), (b"a/b: 1\na: {b: 2}", "appears twice"),
                             (b"a: 1\n---\nb: 2", ":3: a second document"), (b"<<: {}", "merged"),
                             (b"_decree/a: 1", "belong to Decree"),
                             (b"a: " + b"x" * (1536 << 10), "does not fit")):
            self.ends(2, wanted, "import", "", "-", stdin=text)
        self.ends(2, "write /app/", "import", "/app", "-", stdin=b"a: 1")

    def test_dry_run_prune_and_leases(self):
        lease = self.lease()
        self.put("/p/", {b"old": b"1", b"same": b"1"})
        self.put("/p/", {b"alive": b"1", b"lock": b"1"}, lease=lease)
        self.assertEqual(self.ends(0, "left out 2", "export", "/p/").text, "old: 1\nsame: 1\n")
        self.assertIn("alive", self.ok("export", "/p/", "--leased"))
        text = b"{alive: 2, new: 2, same: 1}"
        self.assertEqual(self.ok("import", "/p/", "-", "--prune", "--dry-run", stdin=text),
                         "change /p/alive\nadd    /p/new\ndelete /p/old\n"
                         "3 changes in 1 transaction: a dry run, nothing is written\n")
        self.assertIn("2 changes", self.ok("import", "/p/", "-", stdin=text))
        reply = json.loads(self.ok("import", "/p/", "-", "--prune", "-ojson", stdin=text))
        self.assertEqual(reply["changes"], [{"action": "delete", "key": b64("/p/old")}])
        self.assertEqual(self.tree("/p/"),
                         {b"alive": b"2", b"lock": b"1", b"new": b"2", b"same": b"1"})
        self.assertEqual(self.kvs("/p/")[0]["lease"], lease)

    def test_an_import_is_one_transaction_or_says_so(self):
        """The sizes reach each limit of a request: operations, JSON and bytes."""
        for n, key, value, parts in ((1000, 4, 1, 1), (1001, 4, 1, 2), (900, 39, 45, 2),
                                     (990, 4, 1600, 2)):
            text = json.dumps({f"{i:0{key}}": "v" * value for i in range(n)}).encode()
            words = ["import", f"/n{n}/", "-"]
            if parts > 1:
                self.ends(2, f"{n} changes need 2 transactions", *words, stdin=text)
                words.append("--in-parts")
            self.assertIn(f"{n} changes in {parts}", self.ok(*words, stdin=text))
            self.assertEqual((len(self.kvs(words[1])), self.revisions(words[1])), (n, parts))
            self.ok("del", "--prefix", words[1])

    def test_a_concurrent_write_stops_an_import(self):
        racing = self.racing("/race/", b"z")
        self.ends(1, "nothing is written", "import", "/race/", "-", stdin=b"a: 1", endpoints=racing)
        self.assertEqual(self.tree("/race/"), {b"z": b"theirs"})
        self.ends(1, "only 1000 of 1001", "import", "/race/", "-", "--in-parts",
                  stdin=json.dumps([1] * 1001).encode(), endpoints=racing)
        self.ok("del", "--prefix", "/race/")
        self.ok("import", "", "-", stdin=b"race: 1", endpoints=self.racing("_decree/", b"report"))
        self.assertNotIn("_decree", self.ok("export", "", "--leased"))

    def test_all_pages_of_an_export_have_the_same_revision(self):
        self.put("/pages/", {b"%d" % i: b"" for i in range(600)})
        values = iter((b"first", b"second", b"at the read of the marks"))
        proxy = self.proxy(lambda _: self.put("/pages/", {b"z": next(values)}))
        tree = json.loads(self.ok("export", "/pages/", "--format=json", endpoints=proxy))
        self.assertEqual((len(tree), tree["z"], list(values)), (601, "first", []))

    def test_diff(self):
        old = self.put("/d/", {b"a": b"1"})
        new = self.put("/d/", {b"a": b"2", b"b": b"x\n"})
        self.put("/", {b"d/a": b"3", b"d2/a": b"3"})
        for words, wanted in (
                (f"--prefix /d/ --rev {old} --to-rev {new}",
                 "--- /d/a\n+++ /d/a\n@@ -1 +1 @@\n-1\n+2\n"
                 "--- /dev/null\n+++ /d/b\n@@ -0,0 +1 @@\n+x\n"),
                ("--prefix /d/ /d2/ --keys-only", "delete /d/b\n"),
                ("--prefix /d2/ --file -", "")):
            done = self.decree("diff", *words.split(), stdin=b"a: 3")
            self.assertEqual((done.code, done.text, done.err), (int(wanted != ""), wanted, ""))
        self.ends(1, "add --prefix", "diff", "/d/", "/d2/")

    def test_values_from_files_and_raw_values(self):
        (self.dir / "v").write_bytes(bytes(range(256)))
        self.ok("txn", stdin=f"\nput /raw --file {self.dir}/v\n".encode())
        self.assertEqual(self.decree("get", "--raw", "/raw").out, bytes(range(256)))
        self.ok("put", "/raw", "--user", "bob", stdin=b"password\nvalue")
        self.assertEqual(self.ok("get", "--raw", "/raw"), "value")
        self.ends(2, "one key", "get", "--raw", "--prefix", "/raw")

    def editor(self, script):
        return {"VISUAL": "", "EDITOR": f"sh -c {shlex.quote(script)}", "TMPDIR": str(self.dir)}

    def test_edit(self):
        self.put("/e/", {b"a": b"1", b"b": b"1\n", b"c": b"1"})
        self.put("/e/", {b"alive": b"1"}, lease=self.lease())
        for key in ("/e/a", "/e/b"):
            self.ok("edit", key, **self.editor("echo 2 >$0"))
        self.assertEqual(self.ok("edit", "/e/new", **self.editor(":")), "Nothing to change\n")
        self.ok("edit", "--prefix", "/e/", **self.editor(
            f"sed -i s/^c/d/ $0; {program('decree')} put /e/alive 2 --ignore-lease"))
        self.assertEqual(self.tree("/e/"), {b"a": b"2", b"alive": b"2", b"b": b"2\n", b"d": b"1"})
        self.assertEqual(os.listdir(self.dir), [])

    def test_a_failed_edit_is_kept(self):
        edit, key, tree = f"sed -i s/old/mine/ $0; {program('decree')} ", "/k'/a", "--prefix /k'/"
        for code, words, script, endpoints in (
                (1, key, edit + "put /k\\'/a theirs", None), (1, tree, edit + "del /k\\'/b", None),
                (1, key, "echo mine >$0", self.racing(key, b"")),
                (5, key, "echo mine >$0; false", None)):
            self.put("/k'/", {b"a": b"old", b"b": b""})
            done = self.ends(code, "Your edit is kept", "edit", *words.split(), endpoints=endpoints,
                             **self.editor(script))
            self.assertNotEqual(self.tree("/k'/")[b"a"], b"mine")
            self.ok(*shlex.split(done.err.splitlines()[-1])[1:])
            self.assertEqual(self.tree("/k'/"), {b"a": b"mine", b"b": b""})
        self.ends(2, "Your edit is kept", "edit", *tree.split(), **self.editor("echo [ >$0"))

    def test_the_login_to_decree_does_not_reach_etcd(self):
        ours, theirs = [], []
        self.put("/login/", {b"a": b"1"})
        etcd = self.proxy(lambda r: theirs.append((r.path, r.headers["Authorization"])))
        self.ok("import", "/login/", "--from-etcd", etcd, "--user", "bob:secret",
                endpoints=self.proxy(lambda r: ours.append(r.headers["Authorization"])))
        self.assertEqual((ours, theirs), ([None, "t"], [("/v3/kv/range", None)]))


class Revert(TreeTest):
    def compact(self):
        self.member.call("/v3/kv/compaction", {"revision": self.put("/other", {b"": b""})})

    def test_history_and_journal_give_the_same_tree(self):
        for prefix in ("/history/", "/journal/"):
            pairs, lease = FILES | BINARY | {b"large": b"x" * 5000}, self.lease()
            self.put(prefix, {b"dead": b""}, lease=lease)
            good = self.put(prefix, pairs)
            self.put(prefix, {b"v": b"x" * 5000, b"bytes": b"", b"new": b""})
            self.put(prefix, {b"v": b"3"})
            self.put(prefix, {b"alive": b""}, lease=self.lease())
            self.member.call("/v3/kv/deleterange", {"key": b64(prefix + "empty")})
            self.member.call("/v3/lease/revoke", {"ID": lease})
            if prefix == "/journal/":
                self.compact()
            self.ends(0, "keys with a lease", "revert", "--prefix", prefix, "--rev", good)
            self.assertEqual(self.tree(prefix), pairs | {b"alive": b""})

    def test_a_cut_value_is_refused(self):
        good = self.put("/cut/", {b"a": b"1", b"ab": b"x" * 1025})
        self.put("/cut/", {b"a": b"2", b"ab": b"2"})
        self.compact()
        self.ends(4, '"/cut/ab": its record is cut', "revert", "--prefix", "/cut/", "--rev", good)
        self.ok("revert", "/cut/a", "--rev", good)
        self.assertEqual(self.tree("/cut/"), {b"a": b"1", b"ab": b"2"})

    def test_only_a_gap_after_the_revision_is_refused(self):
        self.member.stop()
        shutil.rmtree(self.member.data_dir)
        self.member.start("--journal-bytes=1M")
        self.start_store()
        early = self.put("/gap/", {b"a": b"1"})
        self.put("/gap/", {b"a": b"2"})
        late = self.put("/flood/", {b"%d" % i: b"x" * 1000 for i in range(1000)})
        self.ok("del", "/gap/a")
        self.compact()
        self.ends(4, "it has a gap", "revert", "--prefix", "/gap/", "--rev", early)
        self.ok("revert", "--prefix", "/gap/", "--rev", late)
        self.assertEqual(self.tree("/gap/"), {b"a": b"2"})


class FromEtcd(TreeTest):
    def test_a_running_etcd_and_its_snapshots(self):
        ca = Authority(str(self.dir), "ca")
        cert, tls = ca.issue("etcd", "IP:127.0.0.1"), f"https://127.0.0.1:{free_ports(1)[0]}"
        etcd = self.enterContext(Cluster(member=EtcdMember)).members[0]
        etcd.start(f"--listen-client-urls={etcd.url},{tls}", f"--cert-file={cert}.crt",
                   f"--key-file={cert}.key", f"--trusted-ca-file={ca.path}.crt", "--bcrypt-cost=4",
                   "--enable-v2")
        until(60, "etcd serves", etcd.serves)
        file = self.dir / "snapshot"

        def check(wanted, *words, **more):
            self.ends(0, "left out 1 key", "import", "--from-etcd", *words, **more)
            self.assertEqual(self.tree("/e/"), wanted)
            self.ok("del", "--prefix", "/e/")

        def v2(verb, path):
            subprocess.run(["curl", "-so", file, "-X", verb, f"{etcd.url}/v2/keys/{path}"], check=True)

        for path in "e/d/a?value=%00x", "e/empty", "e/t?dir=true&ttl=600", "e/t/alive", "f?ttl=600":
            v2("PUT", path)
        self.ends(2, "keys of the v2 API", "import", "--from-etcd", etcd.url)
        v2("GET", "?recursive=true")
        check({b"d/a": b"\0x", b"empty": b""}, file, "/e/")
        v2("GET", "absent")
        self.ends(2, "not a complete list", "import", "--from-etcd", file)

        self.put("/e/", {b"v": b"old", b"gone": b""}, etcd)
        self.put("/e/", {b"alive": b""}, etcd, lease=self.lease(etcd))
        etcd.call("/v3/kv/deleterange", {"key": b64("/e/gone")})
        etcdctl(etcd.url, "snapshot", "save", file).check_returncode()
        check({b"v": b"old"}, file)  # so small a bucket has no page of its own
        pairs = FILES | ODD | BINARY | {b"%d" % i: b"x" * i for i in range(600)}
        pairs[b"large"] = b"large" * 20000
        self.put("/e/", pairs, etcd)
        etcdctl(etcd.url, "snapshot", "save", file).check_returncode()
        check(pairs, file)
        intact = file.read_bytes()
        for wrong, wanted in ((intact.replace(b"large", b"small"), "corrupt"),
                              (intact[:65536], "incomplete"), (b"a: 1", "not a snapshot")):
            file.write_bytes(wrong)
            self.ends(2, wanted, "import", "--from-etcd", file)

        flags = [f"--etcd-cacert={ca.path}.crt", f"--etcd-cert={cert}.crt", f"--etcd-key={cert}.key"]
        check(pairs, tls, *flags)
        self.ends(3, "--from-etcd: https", "import", "--from-etcd", tls, flags[0],
                  f"--cert={cert}.crt", f"--key={cert}.key")
        for words in ("user add root:secret", "auth enable"):
            etcdctl(etcd.url, *words.split()).check_returncode()
        self.ends(4, "add --etcd-user", "import", "--from-etcd", etcd.url, "--user=root:secret")
        check({b"a//b": b"2"}, etcd.url, "/e/a", "--etcd-user=root", stdin=b"secret\n")
