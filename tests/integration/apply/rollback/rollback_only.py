"""`decree rollback --only`, version 0, and the advice that leads to the right command."""

import json
import pathlib
import random
import re
import shutil
import subprocess
import unittest

from cluster import environment, until
from signed_lab import SignedLab, at_terminal
from site_lab import LIMIT_S, REFUSED, SiteLab

TRIALS = 100
SERVICE = "[service]\n[tree conf]\nsrc = conf\ndest = /srv/conf\n"


class BesideGit(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.chance, self.n_words = random.Random(1), 0
        self.git("init")

    def git(self, *words):
        return subprocess.run(["git", "-C", self.lab.site, "-c", "user.name=t", "-c", "user.email=t@example.org", *words],
                              capture_output=True, check=False).returncode == 0

    def word(self):
        self.n_words += 1
        return f"w{self.n_words}"

    def block(self):
        """As in nginx, many lines are equal."""
        lines = self.chance.sample(["    gzip on;", "    expires 1h;", f"    root /{self.word()};", f"    index {self.word()};"], 2)
        return [f"location /{self.word()} {{", *lines, "}", ""]

    def edit(self, files):
        path = self.chance.choice(sorted(files))
        lines, kind = list(files[path]), self.chance.choice(["change"] * 4 + ["add", "add", "delete", "block", "block", "new file", "no file"])
        at = self.chance.randrange(len(lines))
        line = f"{self.word()}: 1" if path == "values.yaml" else f"    set {self.word()};"
        if kind == "new file":
            return {**files, f"web/files/conf/{self.word()}": self.block()}
        if kind == "no file" and re.search(r"/w\d", path):
            return {name: text for name, text in files.items() if name != path}
        if kind == "block" and path != "values.yaml":
            at = self.chance.choice([0, *(i + 1 for i, text in enumerate(lines) if not text)])
            lines[at:at] = self.block()
        else:
            lines[at:at + (kind != "add")] = [line] * (kind != "delete" or len(lines) == 1)
        return {**files, path: lines}

    def commit(self, files):
        shutil.rmtree(self.lab.site / "web")
        self.lab.write({"web/conf.d/app.conf": SERVICE, **{path: "".join(f"{line}\n" for line in lines) for path, lines in files.items()}})
        self.assertTrue(self.git("add", "-A") and self.git("commit", "-m", "a change"))
        return self.lab.report("--prune", "--no-plan", "--write-first")["version"]

    def sources_in(self, top):
        return {path.relative_to(top): path.read_text() for path in [top / "values.yaml", *top.glob("web/files/conf/*")]}

    def try_both(self):
        """Returns whether git and Decree have undone the version."""
        files = {"values.yaml": [f"{self.word()}: 1" for _ in range(12)],
                 **{f"web/files/conf/{name}": [line for _ in range(4) for line in self.block()] for name in "ab"}}
        numbers = [self.commit(files)]
        for _ in range(self.chance.choice([2, 3])):
            for _ in range(self.chance.choice([1, 2, 3])):
                files = self.edit(files)
            numbers.append(self.commit(files))
        by_git = self.git("revert", "--no-edit", f"HEAD~{len(numbers) - 2}")
        done = self.lab.store.attempt("rollback", "--only", str(numbers[1]))
        self.assertIn(done.returncode, (0, 1), done.stderr)
        if by_git and done.returncode == 0:
            export = pathlib.Path(self.lab.folder, f"export{numbers[0]}")
            self.lab.root("site", "export", str(export))
            self.assertEqual(self.sources_in(export), self.sources_in(self.lab.site))
        self.git("revert", "--abort")
        return by_git, done.returncode == 0

    def test_the_files_are_those_of_git_revert(self):
        results = [self.try_both() for _ in range(TRIALS)]
        n_of_git, n_of_both = sum(by_git for by_git, _ in results), results.count((True, True))
        print(f"git undoes {n_of_git} of {TRIALS}, both {n_of_both}, and Decree alone {results.count((False, True))}")
        self.assertIn(n_of_git, range(TRIALS // 2, TRIALS))
        self.assertGreaterEqual(n_of_both, 0.95 * n_of_git)


class Edits(unittest.TestCase):
    """The host has the files app and other, each from a group of its own."""

    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        lab.write({"db/conf.d/other.conf": lab.service("other"), "db/templates/other": "other 1\n"})
        host, = lab.join("a", groups="web,db")
        lab.apply()
        self.app, self.other = pathlib.Path(host.dir, "app"), pathlib.Path(host.dir, "other")

    def version(self, files, *flags):
        self.lab.write(files)
        self.lab.apply(*flags)

    def texts(self):
        return self.app.read_text(), self.other.read_text()

    def test_it_restores_the_edits_of_its_version_and_no_others(self):
        self.app.write_text("edited app")
        self.version({"web/templates/app": "v2\n"}, "--repair")
        self.other.write_text("edited other")
        self.version({}, "--repair")
        self.lab.run("rollback", "--only", "2")
        self.assertEqual(self.texts(), ("edited app", "other 1\n"))

    def test_a_repaired_edit_returns_beside_the_change_of_another_group(self):
        self.lab.allow_undone_changes()
        for words in ["--only", "2"], ["--yes"]:
            self.other.write_text("edited other")
            self.version({"web/templates/app": "v2\n"}, "--repair")
            self.lab.run("rollback", *words)
            self.assertEqual(self.texts(), ("v1 one\n", "edited other"))

    def test_the_newest_version_brings_a_kept_file_back(self):
        service = self.lab.service("app")
        section = f"[file tls]\nsrc = tls\ndest = {self.app.parent}/tls\n"
        self.version({"web/conf.d/app.conf": service + section, "web/templates/tls": "tls 1.2"})
        self.version({"web/conf.d/app.conf": service}, "--keep-files")
        self.version({"web/conf.d/app.conf": service + section, "web/templates/tls": "tls 1.3"})
        self.lab.run("rollback", "--only", "4")
        self.assertEqual(self.app.with_name("tls").read_text(), "tls 1.2")

    def test_a_second_version_is_an_error(self):
        self.assertIn("--only is given twice", self.lab.run("rollback", "--only", "2", "--only", "3", code=2))


class Advice(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        lab.join("a", "b")
        self.dead = pathlib.Path(lab.folder, "dead")
        self.dead.write_text("nothing\n")
        tests = f"verify = ! grep -f {self.dead} {lab.folder}/{{{{.host}}}}/app\nverify_timeout = 1s\nverify_interval = 1s\nsettle = 0\nrestart = true"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=tests), "web/conf.d/blog.conf": lab.service("blog", "/blog"),
                   "web/templates/blog": "first"})
        lab.apply()
        for files in {"values.yaml": "web/a: two"}, {"web/templates/blog": "second"}:
            lab.write(files)
            lab.apply()

    def await_state(self, state):
        until(LIMIT_S, f"a host is {state}", lambda: state in self.lab.store.attempt("hosts").stdout, 0.2)

    def follow(self, said, verb):
        command, = re.findall(rf"decree ({verb} .*)", said)
        self.lab.run(*command.split())

    def test_status_and_why_name_the_version_and_then_the_put(self):
        lab = self.lab
        self.dead.write_text("two\nthree\n")
        self.await_state("unhealthy")
        self.assertIn("decree rollback --only 2", lab.run("why"))
        self.follow(lab.store.attempt("status").stdout, "rollback")
        self.assertEqual((lab.files(), lab.files("blog")), (["v1 one"] * 2, ["second"] * 2))
        lab.run("put", "/web/a", "four", "--wait")
        self.dead.write_text("four\n")
        self.await_state("unhealthy")
        self.follow(lab.run("why"), "revert")
        until(LIMIT_S, "the value is back", lambda: lab.files() == ["v1 one"] * 2)

    def test_a_refused_put_is_named_and_never_returns(self):
        lab = self.lab
        lab.write({"web/templates/app": '{{range gets "/web/*"}}{{.Value}} {{end}}'})
        lab.apply()
        lab.write({"values.yaml": "web/a: three"})
        lab.apply()
        for word in "bad", "still bad":
            lab.run("put", "/web/extra", word, "--wait", code=REFUSED)
        said = lab.run("rollback", "--yes", code=REFUSED)
        self.assertNotIn("--write-first", said)
        self.follow(said, "revert")
        lab.run("rollback", "4")
        self.assertEqual(lab.files(), ["two"] * 2)
        lab.run("put", "/web/a", "bad", "--wait", code=REFUSED)
        lab.allow_undone_changes()
        lab.apply("--overwrite")
        lab.run("rollback", "--yes")
        self.assertEqual(lab.files(), ["two"] * 2)

    def test_a_terminal_is_asked_before_several_versions_go(self):
        done = at_terminal(["rollback", "1"], environment(DECREE_ENDPOINTS=f"unix://{self.lab.store.data_dir}/agent.sock"), "n")
        self.assertRegex(done.stdout, r"(?s)undoes 2 versions.*--only VERSION.*\[y/N\]")
        self.assertEqual((done.returncode, self.lab.versions()[0]), (1, 3))

    def test_the_last_line_names_what_is_still_down(self):
        self.dead.write_text("v1\n")
        self.await_state("unhealthy")
        self.assertRegex(self.lab.run("rollback", "1"), r"app is still down on a, b.*decree restart app\n$")


class Signed(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SignedLab()).begin()

    def test_a_merge_needs_present_signers(self):
        lab = self.lab
        lab.set_value("two")
        lab.apply(by="bob")
        lab.write({"hosts/h1.yaml": "web:\n  own: mine\n  more: 1\n"})
        lab.apply()
        lab.run("rollback", "--only", "2")
        lab.expect("one")
        lab.set_signers("ann")
        lab.allow_undone_changes()
        lab.apply()
        self.assertIn("no present signer", lab.run("rollback", "--only", "2", code=1))

    def test_forged_records_bring_no_rotated_secret_back(self):
        lab = self.lab
        lab.make_private()
        lab.write({"site.conf": "clusters = production\nsecret = /web/pw\n", "web/templates/app": '{{getv "/web/a"}} {{getv "/web/pw"}}'})
        for value, password in ("one", "leaked"), ("two", "leaked"), ("two", "fresh"):
            lab.set_value(value)
            lab.apply("--secrets", "-", stdin=None, input=f"web/pw: {password}")
        records = {key: json.dumps({**json.loads(text), "secrets": []}).encode() for key, text in lab.dump(b"_decree/site/versions/log/").items()}
        lab.forge_keys({**records, b"/web/pw": b"leaked"})
        lab.store.attempt("rollback", "--only", "3", "--wait-timeout=2s", env=lab.environment("ann"))
        self.assertEqual([text.split()[1] for text in lab.files()], ["fresh"] * 2)

    def test_version_0_brings_the_files_from_before(self):
        lab = self.lab
        lab.run("rollback", "0")
        self.assertEqual([list(pathlib.Path(agent.dir).glob("app")) for agent in lab.agents], [[], []])
        self.assertEqual(lab.pinned_names(), [["ann", "bob"]] * 2)
        lab.run("rollback", "1")
        lab.expect("one")
