"""A check of a site with many hosts, and of a site past its limits. tests/bench/growth.py has the costs."""

import unittest

from site_folder import MISTAKE, SiteFolder

MANY = 300


class Hosts(unittest.TestCase):
    def test_each_host_is_checked_with_its_own_sections(self):
        sections = [f"[file f{i}]\nsrc = {'bad' if i == 200 else 't'}\ndest = /etc/f{i}\nonly_on = h{i}\n" for i in range(MANY)]
        site = SiteFolder(self).write({"web/conf.d/many.conf": "".join(sections), "web/templates/bad": "{{div 1 0}}"})
        said = site.run("check", code=MISTAKE)
        self.assertRegex(said, r"templates/bad:1.*on h200|on h200.*templates/bad:1")
        self.assertIn("with 1 mistake ", said)

    def test_a_host_may_be_named_twice_and_a_header_may_have_any_blank(self):
        for blank in "", "\t", "\N{NO-BREAK SPACE}":
            site = SiteFolder(self, '{{atoi (value "/web/n")}}', "web: {n: '1'}").write({
                "web/conf.d/app.conf": f"[file a]\nsrc = t\nkeys = /web\ndest = /a\nonly_on = a, c, a\n{blank}[file b]\nsrc = t\nkeys = /web\ndest = /b\n",
                "hosts/b.yaml": "web: {n: x}"})
            self.assertIn("with hosts/b.yaml", site.run("check", code=MISTAKE))

    def test_a_source_may_lie_only_with_other_hosts(self):
        site = SiteFolder(self).write({"web/conf.d/own.conf": "[file a]\ncopy = a\ndest = /a\n[tree t]\nsrc = t\ndest = /t\n",
                                       "web/hosts/h1/a": "a", "web/hosts/h2/t/b": "b"})
        self.assertIn("0 mistakes and 0 warnings", site.run("check", "--strict"))


class Limits(unittest.TestCase):
    def test_too_many_services(self):
        site = SiteFolder(self)
        for i in range(100_000):
            (site.site / f"web/conf.d/{i}.conf").touch()
        self.assertRegex(site.run("check", code=MISTAKE), r"web/conf.d/\w+.conf: a site has at most 100000 services")

    def test_too_many_secrets(self):
        site = SiteFolder(self).write({"site.conf": "secret = /s/\n", "../secrets.yaml": "s:\n" + "".join(f" k{i}: x\n" for i in range(200_001))})
        self.assertIn("secrets.yaml: --secrets takes at most 200000 values", site.run("check", "--secrets", site.folder / "secrets.yaml", code=MISTAKE))


if __name__ == "__main__":
    unittest.main()
