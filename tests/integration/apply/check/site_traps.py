"""Warnings about the forms that give a wrong file in silence, and about misspelt values."""

import unittest

from site_folder import KEY, MISTAKE, SiteFolder


class Traps(unittest.TestCase):
    def test_each_trap_is_named_and_its_remedy_is_not(self):
        rows = [("l: [a]", '{{exists "/l"}}', r'exists .*/l .*defined \(value "/l" nil\)', '{{defined (value "/l" nil)}}'),
                ("m: {}", '{{exists "/m"}}', "exists sees the map /m", '{{exists "/m/a"}}'),
                ("m: {a: no}", '{{default true (value "/m").a}}', "default replaces", '{{fallback true (value "/m").a}}'),
                ("n: 0", '{{value "/n" | default 1}}', "default replaces", '{{value "/n" | default 0}}'),
                ("n: 0", '{{with value "/n"}}n {{.}}{{end}}', "false or 0", '{{if ne (value "/n") 0}}n {{value "/n"}}{{end}}'),
                ("l: [{a: no}]", '{{range value "/l"}}{{if .a}}{{.a}}{{end}}{{end}}', "false or 0", '{{range value "/l"}}{{if .a}}a{{end}}{{end}}'),
                ("n: 3", '{{range value "/n"}}{{.}}{{end}}', "range gets a number", '{{range seq 1 (value "/n")}}{{.}}{{end}}'),
                ("s: a,b", '{{value "/s" | split ","}}', "without a pipe", '{{split (value "/s") ","}}'),
                ("s: ab", '{{value "/s" | contains "a"}}', "without a pipe", '{{contains (value "/s") "a"}}'),
                ("s: ab", '{{value "/s" | trim "a"}}', "without a pipe", '{{value "/s" | trim}}'),
                ('s: "80"', '{{printf "%d" (value "/s")}}', "printf writes %!", '{{printf "%v%%!" (value "/s")}}'),
                ("", "a\r\n", "CRLF", 'a{{"\\r"}}\n'),
                ("s: a", '{{defined "/s"}}', "not about the key", '{{fallback "/tmp" (value "/s" nil)}}'),
                ("l: []", '{{eq (kindOf (value "/l")) "slice"}}', "kindOf gives only", '{{eq (kindOf (value "/l")) "list"}}'),
                ("s: !template a", '{{getv "/s"}}', "without rendering", '{{value "/s"}}')]
        for values, trap, wanted, remedy in rows:
            with self.subTest(trap):
                self.assertRegex("\n".join(SiteFolder(self, trap, values).warnings()), f"t:1: .*{wanted}")
                self.assertEqual(SiteFolder(self, remedy, values).warnings(), [])

    def test_traps_of_services_and_values(self):
        conf = "web/conf.d/app.conf"
        rows = [({conf: "[files s]\neach = /l\nsrc = t\ndest = /s/{{.name}}\n"}, "app.conf:1: .*named 0, 1, 2"),
                ({conf: "[service]\nreload = postmap {{.dest}}\n[file a]\nsrc = t\ndest = /a\n"}, "app.conf: .*with its braces"),
                ({conf: "[file k]\ncopy = k\ndest = /k\n", "web/files/k": KEY}, "web/files/k: .*private key.*--secrets.*mode"),
                ({"values.d/a.yaml": "a: '{{value \"/b\"}}'\n"}, "a.yaml:1: .*write !template")]
        for files, wanted in rows:
            with self.subTest(wanted):
                self.assertRegex("\n".join(SiteFolder(self, "a", "l: [a, b]\n").write(files).warnings()), wanted)


class Typos(unittest.TestCase):
    def warnings(self, template, path, text):
        site = SiteFolder(self, template).write({"defaults.d/role.yaml": "web: {port: 1, users: [{name: a, enabled: no}]}\n"})
        return "\n".join(site.write({path: text}).warnings())

    def test_a_misspelt_value_is_named_in_each_layer(self):
        single, whole = '{{value "/web/port"}}{{value "/web/limit" 1}}', '{{with value "/web"}}{{.port}}{{range .users}}{{fallback 1 .enabled}}{{end}}{{end}}'
        rows = [(single, "web: {prot: 2}", "mean port"), (single, "web_port: 2", "mean /web/port"), (single, "wbe: {port: 2}", "mean web"),
                (single, "web: {limt: 2}", "mean limit"), (whole, "web: {prot: 2}", "mean port"),
                (whole, "web: {users: [{name: b, enabeld: no}]}", "mean enabled")]
        for path in "values.yaml", "web/values.yaml", "hosts/h.yaml":
            for template, text, wanted in rows:
                with self.subTest(text, path=path):
                    self.assertRegex(self.warnings(template, path, text), f"{path}:1: .*{wanted}")
        self.assertIn("mean limit", self.warnings(single, "defaults.d/more.yaml", "web: {limt: 2}"))

    def test_other_names_are_no_typos(self):
        for template, text in (('{{value "/web/port"}}', "web: {host: a}\nother: 1"), ('{{value "/web/port"}}', "web: {port: 1, ports: 2}"),
                               ('{{value "/web/db1" 1}}', "web: {db2: a}"), ('{{value "/web" | toJson}}', "web: {prot: 2}")):
            self.assertEqual(self.warnings(template, "values.yaml", text), "")


class OtherHosts(unittest.TestCase):
    def test_a_map_by_host_names_replaces_their_values(self):
        site = SiteFolder(self, '{{value "/_host/h1/vpn/address"}}', "vpn: {addresses: {h1: 10.0.0.1}}\n", section="\n")
        advice = 'index (value "/vpn/addresses") hostname'
        self.assertIn(advice, site.run("check", code=MISTAKE))
        site.write({"web/templates/t": "{{" + advice + '}}{{range groupHosts "web"}} {{index (value "/vpn/addresses") .Name}}{{end}}'})
        self.assertEqual(site.warnings(), [])
        site.write({"web/templates/t": '{{index (value "/vpn/addresses") "typo"}}'})
        self.assertIn("<no value>", site.warnings()[0])


class Secrets(unittest.TestCase):
    def check(self, files, secrets, template="", code=0):
        site = SiteFolder(self, template).write({"site.conf": "secret = /db/\n", **files})
        return site.run("check", "--secrets", "-", input=secrets, code=code)

    def test_each_value_that_hides_a_secret_is_named(self):
        for path, text in ("web/values.yaml", "db: {pw: x}"), ("hosts/h.yaml", "db: {pw: ~}"), ("web/values.yaml", "db: []"), ("values.yaml", "db: x"):
            self.assertIn(f"{path}:1: error: this value hides the secret /db/pw", self.check({path: text}, "db: {pw: real}", code=MISTAKE))
        for path, secrets in ("defaults.d/a.yaml", "db: {pw: real}"), ("web/values.yaml", "_host/h/db/pw: real"):
            self.assertIn("0 warnings", self.check({path: "db: {pw: x}"}, secrets))
        self.assertIn("0 warnings", self.check({"defaults.d/a.yaml": "db:\n  pw:\n"}, "db: {pw: real}"))
        self.assertRegex(self.check({"values.yaml": "db: {pw: x}"}, "db: {pw: real}", code=MISTAKE), "values.yaml:1: .*both.*defaults.d")

    def test_the_traps_know_the_shapes_of_secrets(self):
        self.assertIn("its false counts as true", self.check({}, "db: {admin: no}", '{{if getv "/db/admin"}}a{{end}}'))

    def test_a_secret_can_be_a_field_in_a_list_of_the_site(self):
        site = SiteFolder(self, '{{value "/db" | toJson}}', "db: [{name: a}]\n").write({"site.conf": "secret = /db/0/pw\n"})
        for secrets in "db: [{pw: b}]", "db/0/pw: b":
            self.assertEqual(site.text("--secrets", "-", input=secrets), '[{"name":"a","pw":"b"}]')
