"""A plan that changes any file of a host runs all its checks, and shows their new warnings."""

import os
import pathlib
import unittest

from cluster import until
from hazards import PASSWORD, secrets, service
from nginx_fleet import NGINX
from site_lab import LIMIT_S, REFUSED, SiteLab


class AllChecks(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.host, = lab.join("a")
        self.cert = pathlib.Path(self.host.dir, "cert")
        lab.write({"values.yaml": "web/a: one\ntls/cert: good\n", **service(lab, "cert", '{{value "/tls/cert"}}\n')})

    def checked(self, check, name="proxy", template="proxy\n"):
        files = service(self.lab, name, template)
        conf = f"web/conf.d/{name}.conf"
        return {**files, conf: files[conf].replace("reload", f"shell = yes\ncheck = {check}\nreload")}

    def expect_stops(self, reader):
        """A bad certificate stops an apply and the plan of a put, and so does its removal."""
        lab = self.lab
        lab.write({"values.yaml": "web/a: one\ntls/cert: wrong\n"})
        self.assertIn(f"the check of {reader} passes with the present files", lab.apply(code=REFUSED))
        self.assertIn(f"the check of {reader}", lab.run("plan", "put", "/tls/cert", "wrong", code=1))
        lab.write({"values.yaml": "web/a: one\n", "web/conf.d/cert.conf": None, "web/templates/cert": None})
        self.assertIn(f"the check of {reader}", lab.apply("--prune", code=REFUSED))
        self.assertEqual(self.cert.read_text(encoding="utf-8"), "good\n")

    def test_the_check_of_an_unchanged_service_sees_the_change(self):
        self.lab.write(self.checked(f"grep good {self.cert}"))
        self.lab.apply()
        self.expect_stops("proxy")
        self.lab.write({"web/conf.d/proxy.conf": None, "web/templates/proxy": None})
        self.lab.apply("--prune")
        self.assertFalse(self.cert.exists())

    def test_so_does_the_check_of_an_unchanged_file(self):
        self.lab.write({"web/templates/proxy": "good\n", "web/conf.d/proxy.conf": (
            f"[template]\nsrc = proxy\ndest = {self.host.dir}/proxy\ncheck = cmp {{{{.src}}}} {self.cert}\n")})
        self.lab.apply()
        self.expect_stops("proxy")

    def test_so_does_the_check_of_a_local_service(self):
        self.lab.apply()
        pathlib.Path(self.host.dir, "templates/own").write_text("own\n", encoding="utf-8")
        pathlib.Path(self.host.dir, "conf.d").mkdir()
        pathlib.Path(self.host.dir, "conf.d/own.conf").write_text(
            f"[service]\ncheck = grep good {self.cert}\n[file f]\nsrc = own\ndest = {self.host.dir}/own\n", encoding="utf-8")
        self.host.stop()
        self.host.start("--services-from-store")
        until(LIMIT_S, "the host is ok", lambda: "3 of 3 ok" in self.lab.store.attempt("hosts").stdout, 0.1)
        self.expect_stops("own")

    def test_a_check_that_fails_already_stops_nothing(self):
        lab = self.lab
        lab.write(self.checked(f"grep good {self.cert} && test ! -e {self.host.dir}/typo"))
        lab.apply()
        pathlib.Path(self.host.dir, "typo").touch()
        lab.write({"values.yaml": "web/a: one\ntls/cert: renewed\n"})
        self.assertNotIn("proxy", lab.apply())
        self.assertEqual(self.cert.read_text(encoding="utf-8"), "renewed\n")

    def test_a_rollback_only_warns(self):
        lab = self.lab
        lab.write(self.checked(f"test ! -e {self.host.dir}/strict || grep better {self.cert}"))
        lab.apply()
        lab.write({"values.yaml": "web/a: one\ntls/cert: better\n"})
        lab.apply()
        pathlib.Path(self.host.dir, "strict").touch()
        self.assertIn("warning: the check of proxy passes with the present files", lab.run("rollback", "--yes"))
        self.assertEqual(self.cert.read_text(encoding="utf-8"), "good\n")

    def test_each_check_sees_the_many_files_of_a_step(self):
        lab, tree = self.lab, f"{self.host.dir}/tree"
        for version in "one", "two":
            lab.write({"web/conf.d/tree.conf": f"[tree t]\nsrc = tree\ndest = {tree}\n",
                       **{f"web/files/tree/{name}": version + "\n" for name in (*"abcdef", "below/g")}})
            for name in "first", "second", "third":
                lab.write(self.checked(f"test $(grep -rlf {self.host.dir}/{name} {tree} | wc -l) = 7", name, version + "\n"))
            self.assertNotIn("reads none", lab.apply())

    def test_a_check_after_the_swap_waits_for_the_files_of_all_services(self):
        lab, tree = self.lab, f"{self.host.dir}/tree"
        lab.write({"web/conf.d/tree.conf": f"[tree t]\nsrc = tree\ndest = {tree}\n",
                   **{f"web/files/tree/{number}": "" for number in range(200)},
                   **self.checked(f"test ! -e {self.host.dir}/proxy || test $(ls {tree} | wc -l) = 200")})
        self.assertIn("so it runs again after they are replaced", lab.apply())

    def test_only_new_warnings_are_shown_and_without_secrets(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /db/\n", **self.checked(f"sed s/^/$$:/ {self.host.dir}/proxy {self.cert}", template="warning: old\n")})
        self.assertIn("warning: old (on a)", lab.apply())
        lab.write({"web/templates/proxy": 'fine\nwarning: old\nwarning: weak {{value "/db/password"}}\n'})
        lab.make_private("proxy")
        warnings = lab.report(*secrets(lab, f"db/password: {PASSWORD}\n"))["warnings"]
        self.assertEqual(len(warnings), 1, warnings)
        self.assertRegex(warnings[0], "the check of proxy says: .*weak")
        self.assertNotIn(PASSWORD, warnings[0])
        self.assertIn("deprecated cipher", lab.run("plan", "put", "/tls/cert", "deprecated cipher").split("says")[1])

    def test_a_silent_failure_does_not_inherit_the_output_of_an_earlier_plan(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /db/\n", **self.checked(f"! grep weak {self.host.dir}/proxy && grep -q good {self.cert}")})
        lab.apply()
        lab.write({"web/templates/proxy": 'weak {{value "/db/password"}}\n'})
        conf = (lab.site / "web/conf.d/proxy.conf").read_text(encoding="utf-8")
        lab.make_private("proxy")
        self.assertIn("weak (secret)", lab.apply(*secrets(lab, f"db/password: {PASSWORD}\n"), code=REFUSED))
        lab.write({"web/templates/proxy": "proxy\n", "web/conf.d/proxy.conf": conf, "values.yaml": "web/a: one\ntls/cert: wrong\n"})
        self.assertIn("the check of proxy passes with the present files", lab.apply(code=REFUSED))
        for words in ["why"], ["why", "--plan", "a", "proxy"]:
            self.assertNotIn("weak", lab.run(*words, code=(0, 1)))

    def test_the_messages_of_a_host_get_their_source_lines(self):
        lab = self.lab
        loop = '{{range getvs "/web/names/*"}}{{default 5 (value "/web/weight")}}{{end}}'
        lab.write({"values.yaml": "web: {a: one, names: {a: x}, weight: 0}\ntls/cert: good\n", **service(lab, "proxy", f"a\n{loop}\n")})
        messages = lab.report("--dry-run")["messages"]
        self.assertEqual([(m["kind"], m["source"]) for m in messages], [(kind, {"2": loop}) for kind in ("other", "replaced zero")])
        self.assertRegex(messages[1]["text"], r"; write fallback.* \(on a\)$")
        lab.write(service(lab, "proxy", 'a\n{{value "/web/wieght"}}\n'))
        message, = (m for m in lab.report("--dry-run", code=REFUSED)["messages"] if m["severity"] == "error")
        self.assertEqual((message["path"], message["line"], message["kind"]), ("web/templates/proxy", 2, "missing key"))
        self.assertIn("did you mean /web/weight", message["remedy"])

    @unittest.skipUnless(os.path.exists(NGINX), "needs nginx")
    def test_nginx_names_a_server_name_that_it_has_twice(self):
        lab, directory = self.lab, self.host.dir
        server = f"server {{ listen unix:{directory}/socket; server_name shop.example; }}\n"
        main = f"pid {directory}/pid; error_log {directory}/errors; events {{}} http {{ access_log off; {server} include {directory}/*.site; }}\n"
        lab.write(self.checked(f"{NGINX} -t -q -c {directory}/proxy", template=main))
        self.assertNotIn("warning", lab.apply())
        lab.write(service(lab, "second", server, dest=f"{directory}/second.site"))
        self.assertRegex(lab.apply(), "warning: the check of proxy says: .*conflicting server name")


if __name__ == "__main__":
    unittest.main()
