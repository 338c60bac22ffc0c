"""Before its question, an apply shows what changes where. After a failure, it says whether the hosts are well."""

import json
import pathlib
import re
import tempfile
import unittest

from cluster import decree
from site_lab import REFUSED, SiteLab

WEB = "web1", "web2", "web3"


class Screens(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.etc = f"{lab.folder}/etc"
        lab.join(*WEB)
        lab.join("lb1", groups="lb")
        lab.write({"lb/conf.d/proxy.conf": lab.service("proxy", keys="/lb"), "lb/templates/proxy": 'max {{getv "/lb/max"}}\n',
                   "lb/values.yaml": "lb: {max: 10}\n"})
        lab.apply()

    def share_files(self):
        """The paths of the other files have the name of the host. These hosts share a path, and so must never apply it."""
        self.lab.write({"web/conf.d/nginx.conf": f"[service]\ncheck = true\nreload = true\n[file shop]\nsrc = shop\ndest = {self.etc}/shop\n"
                                                 f"mode = 0644\nkeys = /web\n[file link]\nlink = shop\ndest = {self.etc}/enabled\n",
                        "web/templates/shop": 'server {{getv "/web/a"}}\n'})
        pathlib.Path(self.etc).mkdir()

    def plan(self, *words, **more):
        return self.lab.run("plan", self.lab.site, "--yes", *words, **more)

    def test_hosts_share_a_diff_and_one_sentence_sums_up(self):
        self.share_files()
        said = self.plan()
        self.assertIn(f"On web1, web2, web3:\nadd      {self.etc}/enabled -> shop\nadd      {self.etc}/shop  (mode 0644)\n    +server one\n"
                      "reload   true\n\n", said)
        self.assertIn("\n\n2 files would change on 3 of 4 hosts, and their checks pass.\n"
                      "nginx would reload, first on web1.\nA dry run: nothing is written.\n", said)

    def test_a_row_names_the_host_whose_lines_are_not_those_of_all(self):
        self.share_files()
        self.lab.write({"web/templates/shop": "server {{hostname}}\n"})
        self.assertIn("(as on web1)\n    +server web1\n", self.plan())

    def test_an_apply_shows_the_lines_before_it_asks(self):
        self.lab.write({"lb/values.yaml": "lb: {max: 20}\n"})
        said = self.lab.apply()
        self.assertRegex(said, r"On lb1:\nchange   \S+/lb1/proxy\n    -max 10\n    \+max 20\nreload   /bin/sh -c cat .*\n\n"
                               r"1 file changes on 1 of 4 hosts, and its check passes.\nproxy reloads.\ncanary ")
        self.assertNotIn("web1", said)

    def test_the_old_line_has_the_value_of_a_put(self):
        self.lab.root("put", "/_group/lb/lb/max", "15", "--wait")
        self.lab.write({"lb/templates/proxy": 'limit {{getv "/lb/max"}}\n'})
        self.assertIn("    -max 15\n    +limit 15\n", self.plan())

    def test_a_diff_appears_once_and_a_long_one_is_cut(self):
        lab = self.lab
        lines = [f"line {i}\n" for i in range(100)]
        lab.write({"lb/conf.d/copy.conf": f"[file copy]\ncopy = list\ndest = {lab.folder}/lb1/list\n", "lb/files/list": "".join(lines)})
        said = lab.apply()
        self.assertRegex(said, r"    \+line 29\n    … 70 more lines; see decree plan \S+ --diff lb1\n")
        self.assertIn("There is no check for copy.\nNothing reloads.", said)
        lab.write({"lb/files/list": "".join(lines).replace("line 50", "line fifty")})
        said = self.plan()
        self.assertEqual(said.count("+line fifty"), 1, said)
        self.assertIn("/lb1/list  (the lines above)", said)
        lab.write({"lb/files/list": "other\n"})
        self.assertRegex(self.plan(), r"… \d+ more lines; see decree plan \S+ --no-plan\n")
        self.assertIn("+other", self.plan("--no-plan"))

    def test_a_changed_secret_shows_its_line_but_not_its_value(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /lb/password\n", "lb/templates/proxy": 'password {{getv "/lb/password"}}\n',
                   "lb/conf.d/proxy.conf": lab.service("proxy", keys="/lb, /lb/password") + "mode = 0600\n"})
        lab.apply("--secrets", "-", stdin=None, input="lb: {password: sunshine}\n")
        said = lab.apply("--secrets", "-", stdin=None, input="lb: {password: moonlight}\n")
        self.assertIn("    -password (secret)\n    +password (new secret)\n", said)
        self.assertNotRegex(said, "sunshine|moonlight")
        lab.write({"lb/templates/proxy": 'pass {{getv "/lb/password"}}\n'})
        self.assertIn("    -password (secret)\n    +pass (secret)\n", self.plan())

    def test_lines_that_only_the_host_knows_are_counted(self):
        pathlib.Path(self.lab.folder, "flag").touch()
        self.lab.root("put", "/lb/live/a", "1")
        self.lab.write({"lb/templates/proxy": 'max {{getv "/lb/max"}}\n{{range gets "/lb/live/*"}}{{.Value}}\n{{end}}'})
        self.assertRegex(self.plan(), r"proxy in all: \+1 -0 lines; see decree plan \S+ --diff lb1\n")

    def test_a_made_up_value_is_marked(self):
        self.lab.write({"lb/templates/proxy": 'workers {{hostFact "cpus"}}\n'})
        self.assertIn("(with stand-ins for the host's own data; see decree plan", self.plan())

    def test_the_other_files_of_a_tree_share_a_row_and_a_tree_may_become_a_template(self):
        lab, tree = self.lab, pathlib.Path(self.lab.folder, "lb1/tree")
        tree.mkdir()
        for name in "abcde":
            (tree / name).touch()
        lab.write({"lb/conf.d/tree.conf": f"[tree all]\nsrc = tree\ndest = {tree}\n", "lb/files/tree/main": "x\n"})
        self.assertIn(f"extra    5 other files in {tree}/ stay as they are  on lb1\n", lab.apply())
        lab.write({"lb/conf.d/tree.conf": f"[file main]\nsrc = main\ndest = {tree}/main\n", "lb/files/tree/main": None, "lb/templates/main": "y\n"})
        self.assertNotIn("remove ", lab.apply())
        self.assertEqual((tree / "main").read_text(), "y\n")

    def test_a_failed_canary_is_well_again(self):
        self.lab.write({"values.yaml": "web: {a: deadly}\n"})
        self.assertRegex(self.lab.apply(code=REFUSED), r"A canary has failed. Nothing is written.\n"
                         r"web1 had the change for [\d.]+ s. It is rolled back, and works again.\nAll 4 hosts run version 1.\n$")

    def test_a_host_that_stays_down_is_named_apart(self):
        lab = self.lab
        down = f"{lab.folder}/{{{{.host}}}}/down"
        verify = f"verify = if test {{{{.host}}}} = web3 && grep two {lab.folder}/web3/app; then touch {down}; fi; test ! -e {down}"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=verify + "\nverify_timeout = 1s")})
        lab.apply()
        lab.write({"values.yaml": "web: {a: two}\n"})
        said = lab.apply(code=REFUSED)
        self.assertRegex(said, r"web1, web2 had the change for up to [\d.]+ s. They are rolled back, and work again.\n"
                               r"web3 had the change for [\d.]+ s. It is rolled back, but STILL FAILS.\n    see decree why web3\n"
                               r"Version 2 runs on 3 of 4 hosts.\n$")

    def test_an_unchanged_service_that_has_failed_is_not_called_well(self):
        lab = self.lab
        lab.write({"lb/conf.d/other.conf": lab.service("other", keys="/other", more=f"verify = test ! -e {lab.folder}/dead\nverify_timeout = 1s"),
                   "lb/templates/other": "x\n"})
        lab.apply()
        lab.write({"lb/conf.d/proxy.conf": lab.service("proxy", keys="/lb", more=f"verify = touch {lab.folder}/dead"), "lb/values.yaml": "lb: {max: 20}\n"})
        self.assertIn("It has not confirmed that it works again.\n    see decree why lb1\n", lab.apply(code=REFUSED))

    def test_an_error_of_all_hosts_is_said_once(self):
        self.lab.write({"web/templates/app": '{{getv "/web/a" | atoi}}\n'})
        said = self.lab.apply(code=REFUSED)
        self.assertEqual(said.count("no decimal integer"), 1, said)
        self.assertIn("web1, web2, web3: app: see the error above", said)

    def test_paths_with_the_name_of_the_host_share_a_row(self):
        self.lab.write({"values.yaml": "web: {a: two}\n"})
        self.assertRegex(self.plan(), r"On web1, web2, web3:\nchange   \S+/web1/app  \(as on web1\)\n    -v1 one\n    \+v1 two\n"
                                      r"reload .*  \(as on web1\)\n\n1 file would change on 3 of 4 hosts")

    def test_status_names_a_host_that_no_template_lists_yet(self):
        lab = self.lab
        lab.write({"lb/templates/proxy": '{{range groupHosts "web"}}server {{.Name}}\n{{end}}'})
        lab.apply()
        self.assertNotIn("missing", lab.root("status"))
        lab.join("web4")
        self.assertIn("web4 is missing from the files of lb; run decree apply", lab.root("status"))
        self.assertIn("    +server web4\n", lab.apply())
        self.assertNotIn("missing", lab.root("status"))

    def test_the_output_of_a_command_cannot_pose_as_a_row(self):
        lab = self.lab
        lab.write({"lb/conf.d/proxy.conf": lab.service("proxy", keys="/lb", more="report_output = yes"),
                   "lb/templates/proxy": '{{getv "/lb/max"}}\n'})
        lab.apply()
        lab.run("put", "/_group/lb/lb/max", "bad\nforged bad", "--wait", code=REFUSED)
        said = lab.run("why", "lb1")
        self.assertIn("forged bad", said)
        self.assertNotIn("\nforged", said)

    def test_json_has_none_of_these_words(self):
        self.lab.write({"lb/values.yaml": "lb: {max: 20}\n"})
        result = json.loads(self.plan("-o", "json"))
        self.assertTrue(re.search(r"/lb1/proxy$", result["plan"]["hosts"]["lb1"][0]["files"][0]))


class WrongGuesses(unittest.TestCase):
    def test_each_gets_a_pointer(self):
        for words, pointer in {"drift": "decree hosts", "reload nginx": "decree apply reloads", "plan --out p": "plans are not saved",
                               "apply --check": "decree plan", "apply --auto-approve": "--yes", "plan --json": "-o json",
                               "plan --detailed-exitcode": "decree diff", "hosts remove web3": "decree hosts forget",
                               "drain": "docs/guides/proxies.md", "completion": "install-hosts"}.items():
            done = decree(*words.split())
            self.assertEqual((done.returncode, pointer in done.stderr), (2, True), done.stderr)

    def test_an_argument_stays_text_in_a_message(self):
        with tempfile.TemporaryDirectory() as folder:
            for words in [], ["help"], ["init"], ["check"], ["render"], ["plan"], ["adopt"], ["rollback"], ["get", "--rev"]:
                done = decree(*words, f"{folder}/x\nforged\x1b[31m")
                self.assertNotRegex(done.stdout + done.stderr, "\nforged|\x1b", words)


if __name__ == "__main__":
    unittest.main()
