"""`decree apply` with real agents: plan, canary, rights, and starts without the store."""

import os
import pathlib
import shutil
import subprocess
import unittest

import machine
from cluster import environment, program, until
from secure_lab import flags
from site_lab import LIMIT_S, REFUSED, TIME_IS_OVER, SiteLab


class Hosts(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    @machine.needs("trials")
    def test_mistakes_reach_no_host_or_a_single_host(self):
        lab = self.lab
        lab.join("a", "b", "c")
        self.assertRegex(lab.apply("--dry-run"), r"grant +group web: the permission to read /web/[\s\S]*on 3 of 3 hosts, and (its check passes|their checks pass)")
        self.assertEqual((lab.files(), lab.versions()), (["", "", ""], []))
        lab.apply()
        self.assertEqual(lab.files(), ["v1 one"] * 3)
        for text in ("bad\n", '{{getv "/web/missing"}}'):
            lab.write({"web/templates/app": text})
            self.assertIn("failed", lab.apply(code=REFUSED))
        self.assertEqual((lab.files("app.seen"), lab.versions()), (["v1 one"] * 3, [1]))

        lab.write({"web/templates/app": "deadly\n"})
        for _ in range(2):
            self.assertIn("decree rollback 1", lab.apply("--write-first", code=REFUSED))
        lab.run("rollback", "--yes")
        self.assertEqual(lab.files(), ["v1 one"] * 3)
        self.assertEqual(sum("deadly" in seen for seen in lab.files("app.seen")), 1)
        lab.apply("--write-first", code=REFUSED)
        self.assertEqual(sum("deadly" in seen for seen in lab.files("app.seen")), 1)

    def test_a_template_meets_only_the_values_of_its_version(self):
        lab = self.lab
        lab.join("a", "b")
        for n in range(6):
            lab.write({"values.yaml": f"web/a: {n}", "web/templates/app": f'{n}={{{{getv "/web/a"}}}}\n',
                       "web/conf.d/app.conf": lab.service("app", f"/web, /more{n // 2}")})
            lab.apply(*["--no-plan"][:n % 2])
        self.assertEqual(lab.files("app.seen"), ["\n".join(f"{n}={n}" for n in range(6))] * 2)

    @machine.needs("trials")
    def test_values_and_rights_follow_host_and_groups(self):
        lab = self.lab
        a, _ = lab.join("a", "b", groups="web,eu")
        lab.join("c")
        for host in "abcd":
            lab.root("put", f"/racks/{host}", f"rack-{host}")
        lab.write({"eu/values.yaml": "web/a: eu", "hosts/a.yaml": "web/a: mine",
                   "web/conf.d/rack.conf": lab.service("rack", "/racks/{{.host}}"),
                   "web/templates/rack": '{{getv (print "/racks/" hostname)}}'})
        lab.apply("--strict")
        self.assertEqual(lab.files(), ["v1 mine", "v1 eu", "v1 one"])
        lab.join("d")
        lab.apply("--strict")
        self.assertEqual(lab.files("rack"), [f"rack-{host}" for host in "abcd"])
        lab.run("get", "/racks/b", user=flags(a.credentials), code=4)

        lab.root("group", "remove", "eu", "b")
        until(LIMIT_S, "b has the value for all", lambda: lab.files()[1] == "v1 one")
        lab.write({"web/conf.d/rack.conf": None, "web/templates/rack": None})
        self.assertEqual(lab.report(code=1)["kept_services"], ["web/rack"])
        lab.run("get", "/racks/a", user=flags(a.credentials))
        lab.apply("--prune")
        lab.run("get", "/racks/a", user=flags(a.credentials), code=4)
        shutil.rmtree(lab.site / "web")
        lab.write({"values.yaml": "other: 1"})
        lab.apply("--prune")
        self.assertEqual(lab.files(), [""] * 4)
        self.assertNotIn("app", lab.store.attempt("agent", "status").stdout)

    @machine.needs("trials")
    def test_silent_and_broken_hosts_block_only_with_strict(self):
        lab = self.lab
        a, _, c = lab.join("a", "b", "c")
        lab.apply()
        c.stop()
        pathlib.Path(a.dir, "app.broken").touch()
        for change, text in (({"values.yaml": "web/a: two"}, "v1 two"), ({"web/templates/app": "v2"}, "v2")):
            lab.write(change)
            lab.apply("--strict", code=REFUSED)
            self.assertRegex(lab.apply(), r"a +app +broken[\s\S]*c +- +silent")
            self.assertEqual(lab.files(), ["v1 one", text, "v1 one"])
        lab.write({"values.yaml": "web/a: late", "web/templates/app": "v3",
                   "web/conf.d/app.conf": lab.service("app", more="settle = 1h")})
        lab.run("apply", str(lab.site), "--yes", "--no-plan", "--write-first", "--wait-timeout=1s", code=TIME_IS_OVER)

    def test_a_host_starts_from_its_disk_and_keeps_files_when_it_leaves(self):
        lab = self.lab
        a, = lab.join("a")
        lab.write({"web/conf.d/app.conf": lab.service("app", more="drift = repair")})
        lab.apply()
        a.stop()
        lab.store.stop()
        os.remove(f"{a.dir}/app")
        a.start("--services-from-store")
        until(LIMIT_S, "the file is back", lambda: lab.files() == ["v1 one"])
        lab.store.up("--secure")
        lab.root("group", "remove", "web", "a")
        until(LIMIT_S, "the service ends", lambda: "no longer configured" in a.log())
        lab.root("put", "/web/a", "two")
        self.assertEqual(lab.files(), ["v1 one"])
        lab.root("group", "add", "web", "a")
        until(LIMIT_S, "the service is back", lambda: lab.files() == ["v1 two"])
        a.stop()
        lab.root("put", "/web/a", "once")
        subprocess.run([program("decreed-agent"), "--once", "--services-from-store", "--name=a", "--conf-dir", a.dir,
                        "--state-dir", f"{a.dir}/state"], env=environment(), timeout=LIMIT_S, check=True)
        self.assertEqual(lab.files(), ["v1 once"])

    def test_services_need_a_deployer_and_the_consent_of_the_host(self):
        lab = self.lab
        a, = lab.join("a")
        lab.join("unwilling", allows=())
        self.assertIn("services-from-store", lab.apply())
        writer, deployer = lab.login("writer"), lab.login("deployer", "_deploy")
        lab.write({"web/templates/app": "v2", "web/conf.d/app.conf": lab.service("app").replace(
            "check = ", f"check = touch {lab.folder}/ran-{{{{.host}}}}; ")})
        for user in (writer, flags(a.credentials)):
            for flag in ("--dry-run", "--no-plan"):
                lab.apply(flag, user=user, code=4)
        self.assertEqual(list(pathlib.Path(lab.folder).glob("ran-*")), [])
        lab.apply("--base=1", user=deployer)
        self.assertEqual(lab.files(), ["v2", ""])
        self.assertEqual([f.name for f in pathlib.Path(lab.folder).glob("ran-*")], ["ran-a"])
        lab.write({"web/conf.d/app.conf": lab.service("app", "/web, /db"), "new/values.yaml": "a: b"})
        self.assertRegex(lab.apply(user=deployer, code=4), r"read /db/[\s\S]*only root")
        self.assertEqual(lab.versions(), [2, 1])

    def test_secrets_come_from_outside_and_show_nowhere(self):
        lab = self.lab
        a, = lab.join("a")
        lab.write({"../vault/web/key/x": "hunter2-old", "web/templates/app": '{{getv "/web/key/x"}}'})
        vault = ("--secrets", f"{lab.folder}/vault", "--diff", "a")
        self.assertIn("site.conf", lab.apply(*vault, code=2))
        lab.write({"site.conf": "secret = /web/key/", "values.yaml": "web/key/y: hunter2-inside"})
        said = lab.apply(*vault)
        self.assertEqual(os.stat(f"{a.dir}/app").st_mode & 0o777, 0o600)
        self.assertFalse(lab.report("--prune")["changed"])
        lab.write({"../vault/web/key/x": "hunter2-new"})
        said += lab.apply(*vault) + lab.root("log", "--prefix", "")
        self.assertEqual(lab.files(), ["hunter2-new"])
        lab.root("put", "/web/key/x", "hunter2-by-hand")
        said += lab.apply(*vault)
        self.assertEqual(lab.files(), ["hunter2-by-hand"])
        shutil.rmtree(lab.site)
        lab.run("site", "export", str(lab.site))
        said += (lab.site / "values.yaml").read_text() + lab.apply() + lab.run("site", "diff", code=1)
        self.assertNotIn("hunter2", said)
        lab.run("site", "export", f"{lab.folder}/all", "--with-secrets")
        self.assertEqual(pathlib.Path(lab.folder, "all/values.yaml").read_text().count("hunter2"), 2)

    @machine.needs("trials")
    def test_the_largest_change_of_a_usual_request_is_planned_and_written_at_once(self):
        lab = self.lab
        lab.join("a")
        values = "".join(f"{'web' if n % 9 else f'top{n}'}/{n}: {'x' * 360}\n" for n in range(3100))
        lab.write({"values.yaml": values, "web/templates/app": '{{len (ls "/web")}}'})
        lab.apply("--strict")
        self.assertEqual(lab.files("app.seen"), ["2755"])
