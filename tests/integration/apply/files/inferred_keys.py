"""`keys` is needed only for computed paths, and an inferred key grants no more than its path."""

import json
import pathlib
import unittest

from site_folder import MISTAKE, SiteFolder
from site_lab import SiteLab

VALUES = """net: 10.1.0.0/16
web:
  body: 10m
  other: x
  sites: {a: {port: !template '{{value "/ports/first"}}'}}
ports: {first: 81, second: 82}
firewall:
  source: !template '{{value "/lan/range"}}'
  unread: !template '{{value "/db/password"}}'
lan: {range: !template '{{value "/net"}}', other: x}
shop: {status: online, runs: !template '{{eq (value "/shop/status") "online"}}', at: !template '{{value "/shop/hour"}}:30', hour: "03"}
"""


class Offline(unittest.TestCase):
    def test_each_kind_of_section_follows_its_condition(self):
        for section, path in (("[file o]\ncopy = d/o\ndest = /etc/o\nwhen = /shop/runs\n", "etc/o"),
                              ("[tree o]\nsrc = d\ndest = /etc/d\nwhen = /shop/runs\n", "etc/d/o"),
                              ("[service]\nwhen = /shop/runs\n[file o]\nsrc = t\ndest = /etc/o\n", "etc/o"),
                              ("[job j]\non = /shop/at\nrun = true\nwhen = /shop/runs\n", "etc/systemd/system/j.service")):
            site = SiteFolder(self, "text\n", VALUES).write({"web/conf.d/app.conf": section, "web/files/d/o": "open\n"})
            with self.subTest(section):
                site.run("check", "--strict")
                site.render()
                self.assertTrue((site.out / path).exists(), list(site.out.rglob("*")))

    def test_a_written_option_is_never_widened(self):
        self.assertIn("'keys'", SiteFolder(self, '{{value "/firewall/source"}}', VALUES, "keys = /firewall").run("check", code=MISTAKE))
        self.assertEqual(SiteFolder(self, '{{value "/web/body" "1m"}}', VALUES, "keys = /net\nwhen = /net").text(), "1m")

    def test_a_computed_path_needs_keys_and_a_read_above_a_set_sees_only_the_set(self):
        self.assertIn("keys = /app", SiteFolder(self, '{{value (print "/" hostname)}}', VALUES, "mode = 0644").run("check", code=MISTAKE))
        site = SiteFolder(self, '{{ls "/web"}}', VALUES)
        site.write({"web/conf.d/app.conf": "[files s]\nsrc = t\neach = /web/sites\ndest = /etc/{{.name}}\n"}).render()
        self.assertEqual((site.out / "etc/a").read_text(), "[sites]")


class OnHosts(unittest.TestCase):
    def test_the_hosts_get_the_exact_paths(self):
        lab = self.enterContext(SiteLab())
        host, = lab.join("a")
        top = f"{lab.folder}/{{{{.host}}}}"
        lab.write({"values.yaml": VALUES, "web/files/open": "open", "web/templates/app": '{{value "/firewall/source"}}',
                   "web/templates/site": '{{.value.port}} {{value "/web/body" "1m"}}',
                   "web/conf.d/app.conf": f"[file r]\nsrc = app\ndest = {top}/app\n[file o]\ncopy = open\ndest = {top}/open\nwhen = /shop/runs\n"
                                          f"[files s]\nsrc = site\neach = /web/sites\ndest = {top}/site-{{{{.name}}}}\n"})
        granted = {row["read"].rstrip("/") for row in lab.report("--strict")["rights"]}
        self.assertEqual(granted, {"/firewall", "/lan/range", "/net", "/shop/runs", "/shop/status", "/web/sites", "/web/body", "/ports/first"})
        self.assertEqual([lab.files(name)[0] for name in ("app", "open", "site-a")], ["10.1.0.0/16", "open", "81 10m"])
        self.assertFalse(lab.report()["changed"])
        lab.write({"values.yaml": VALUES.replace("status: online", "status: closed")})
        lab.apply("--remove-files")
        self.assertFalse(pathlib.Path(host.dir, "open").exists())
        self.assertTrue(json.loads(lab.run("rollback", "--yes", "-o", "json"))["written"])
        self.assertEqual(lab.files("open"), ["open"])

    def test_a_group_gets_no_secret_that_only_another_group_renders(self):
        lab = self.enterContext(SiteLab())
        lab.join("a")
        lab.write({"site.conf": "secret = /vault/\n", "web/templates/app": '{{value "/web/a"}} {{len (ls "/web")}} {{value "/app/dsn"}}',
                   "web/conf.d/app.conf": f"[file r]\nsrc = app\ndest = {lab.folder}/app\n",
                   "values.yaml": """web: {a: 1, conn: !template '{{value "/vault/one"}}'}\napp: {dsn: x}\nvault: {one: a, two: b}\n""",
                   "hosts/db1.yaml": """app: {dsn: !template 'root:{{value "/vault/two"}}'}\n"""})
        self.assertEqual({row["read"].rstrip("/") for row in lab.report()["rights"]}, {"/web", "/app"})


if __name__ == "__main__":
    unittest.main()
