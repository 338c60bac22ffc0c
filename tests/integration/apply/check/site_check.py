"""init, check and render, which need no cluster."""

import json
import os
import shutil
import unittest

from cluster import TOP
from site_folder import MISTAKE, SiteFolder, write_files

ELEVEN = f"l: {list(range(11))}\n"


class Warnings(unittest.TestCase):
    def test_each_trap_is_named_with_its_place_and_a_remedy(self):
        rows = [('\n{{range getvs "/l/*"}}{{.}}{{end}}', ELEVEN, r't:2: .*0, 1, 10, 2; write value "/l"'),
                ('{{if getv "/a"}}on{{end}}', "\na: no\n", r't:1: .*values.yaml:2.*value "/a"'),
                ('{{range ls "/n"}}{{.}}{{end}}', "n: {10.0.0.0/8: a}\n", r"t:1: .*at its slash"),
                ('{{if value "/a"}}on{{end}}', 'a: "no"\n', r"t:1: .*values.yaml:1.*remove its quotes"),
                ('{{value "/a" | regexReplaceAll "a" "b"}}', "a: a\n", r"t:1: .*without a pipe"),
                ("{{.port}}", "", r"t:1: .*<no value>"),
                ('{{(value "/m").typo}}', "m: {a: 1}\n", r"t:1: .*<no value>"),
                ("{% if a %}b{% endif %}", "", r"t:1: .*Jinja"),
                ('{{value "/a"}}', 'a: "{{ b }}/c"\n', r"values.yaml:1: .*Jinja")]
        for template, values, wanted in rows:
            with self.subTest(template):
                site = SiteFolder(self, template, values)
                self.assertRegex("\n".join(site.warnings()), wanted)
                site.run("check", "--strict", code=1)

    def test_a_key_outside_keys_and_a_mixed_list(self):
        site = SiteFolder(self, '{{value "/db/port" 1}}', "db: {port: 2}\n", "keys = /web")
        self.assertRegex(site.warnings()[0], "t:1: /db/port lies outside .* web/conf.d/app.conf:1")
        site = SiteFolder(self, '{{gets "/l/*"}}', "l: [a, b]\n").write({"hosts/h1.yaml": "l: [c]\n"})
        self.assertRegex(site.warnings()[0], "t:1: gets mixes the list /l")

    def test_only_a_missing_key_of_the_host_excuses_a_failed_render(self):
        own_key = SiteFolder(self, '{{getv (printf "/ips/%s" .host)}}', "", "keys = /ips")
        own_key.run("check")
        other_fault = SiteFolder(self, '{{regexFind (printf "(%s" .host) "a"}}', "")
        self.assertIn("the pattern is malformed", str(other_fault.run("check", code=MISTAKE)))

    def test_a_typo_in_the_values_of_a_host(self):
        def warnings(template, values):
            return SiteFolder(self, template, "web: {tier: a}\n").write({"hosts/h.yaml": values}).warnings()

        self.assertRegex(warnings('{{value "/web/tier"}}', "web: {teir: b}\n")[0], "h.yaml:1: .*/web/teir.* mean tier")
        for template in '{{value "/web/tier"}}{{value "/web" | toJson}}', '{{getv "/web/tier"}}{{gets "/web/t*"}}':
            self.assertEqual(warnings(template, "web: {teir: b}\n"), [])
        self.assertEqual(warnings('{{value "/web/tier"}}', "web: {tier: b, comment: c}\n"), [])

    def test_what_a_move_from_ansible_leaves_behind(self):
        rows = [({"hosts/h.yaml": "web_port: 1\n"}, "hosts/h.yaml:1: no service reads /web_port"),
                ({"host_vars/h.yml": "a: 1\n"}, "host_vars/h.yml: .*hosts/NAME.yaml"),
                ({"staging/values.yaml": "web: {port: eighty}\n"}, "with staging/values.yaml: .*t:1"),
                ({"web/conf.d/s.conf": "[files s]\neach = /web/user\nlink = /a\ndest = /s/{{.name}}\n"}, "s.conf:1: .*/web/user")]
        for files, wanted in rows:
            with self.subTest(wanted):
                site = SiteFolder(self, '{{value "/web/port" | atoi}}', "web: {port: 80, users: [a]}\n").write(files)
                self.assertRegex("\n".join(site.warnings()), wanted)

    def test_clean_sites_get_none(self):
        site = SiteFolder(self, '{{range value "/l"}}{{.}}{{end}}{{gets "/s/*"}}{{datetime}}{{if eq (getv "/a") "no"}}{{end}}',
                          ELEVEN + 's: [a, b]\na: no\nalert: "{{ $labels.job }}"\nkept: !!str "{{ b }}"\n')
        self.assertEqual(site.warnings(), [])
        shutil.rmtree(site.site)
        self.assertIn("decree apply", site.run("init"))
        site.run("check", "--strict")
        site.run("init", code=MISTAKE)
        shutil.rmtree(site.site)
        shutil.copytree(f"{TOP}/packaging/examples", site.site)
        site.run("check", "--strict")


class Mistakes(unittest.TestCase):
    def test_mistakes_have_their_places(self):
        conf = "web/conf.d/app.conf"
        rows = [({"web/templates/t": '\n{{value "/nothing"}}'}, "t:2"),
                ({"web/templates/t": "{{ port }}"}, "t:1"),
                ({conf: "[file a]\ncopy = nothing\ndest = /a\n"}, "app.conf:.*nothing"),
                ({conf: "[file a]\ncopy = ../conf.d/app.conf\ndest = /a\n"}, "app.conf:2"),
                ({conf: "[file a]\ncopy = a\nlink = /b\ndest = /a\n"}, "app.conf:3"),
                ({conf: "[tree a]\nsrc = nothing\ndest = /a\n"}, "app.conf:1"),
                ({conf: "[file a]\ncopy = a\ndest = /a\n", "web/files/a": bytes(9 << 20)}, "8 MiB"),
                ({"site.conf": "secret = /Db/\n", "values.yaml": "db: {pw: x}\n"}, "site.conf:1")]
        for files, wanted in rows:
            with self.subTest(wanted):
                self.assertRegex(SiteFolder(self).write(files).run("check", code=MISTAKE), wanted)

    def test_a_mistake_for_a_single_host_is_found(self):
        site = SiteFolder(self, '{{value "/port" | atoi}}', "port: 80\n").write({"hosts/h7.yaml": "port: eighty\n"})
        self.assertIn("h7", site.run("check", code=MISTAKE))

    def test_the_directory_above_a_site_is_no_site(self):
        site = SiteFolder(self, values="a: 1\n")
        inner, site.site = site.site, site.folder
        self.assertIn(f"Did you mean {inner}?", site.run("check", code=MISTAKE))
        site.write({"web/conf.d/app.conf": "[file a]\nsrc = t\ndest = /a\nkeys = /a\n", "web/templates/t": "x"})
        site.run("check")

    def test_only_named_files_are_read_and_no_link_is_followed(self):
        site = SiteFolder(self).write({"web/files/big": bytes(9 << 20)})
        (site.site / "web/files/link").symlink_to("/etc/passwd")
        site.run("check")
        site.write({"web/conf.d/app.conf": "[file a]\ncopy = link\ndest = /a\n"})
        self.assertIn("link", site.run("check", code=MISTAKE))

    def test_values_that_multiply_are_refused_at_the_limit(self):
        values = "a0: &a0 [x, x, x, x, x, x, x, x]\n" + "".join(
            f"a{i + 1}: &a{i + 1} [{', '.join([f'*a{i}'] * 8)}]\n" for i in range(12))
        self.assertIn("values.yaml", SiteFolder(self, "", values).run("check", code=MISTAKE))

    def test_copies_that_multiply_are_refused_at_the_limit(self):
        site = SiteFolder(self).write({"web/files/t/big": bytes(4_000_000)})
        for section in "[file f{0}]\ncopy = t/big\ndest = /f{0}\n", "[tree f{0}]\nsrc = t\ndest = /f{0}\n":
            site.write({"web/conf.d/app.conf": "".join(map(section.format, range(400)))})
            self.assertRegex(site.run("check", code=MISTAKE), "web/conf.d/app.conf:46: .* 60 MiB.* split the service")

    def test_an_empty_secret_is_refused(self):
        site = SiteFolder(self).write({"site.conf": "secret = /db/\n"})
        self.assertIn("input:2: this secret is empty", site.run("check", "--secrets", "-", input="db:\n  pw:\n", code=MISTAKE))


class Render(unittest.TestCase):
    def test_it_runs_no_command_and_needs_no_root(self):
        site = SiteFolder(self, '{{hostname}} {{hostAddress}} {{hostLabel "zone"}} {{getenv "PATH"}}.',
                          section="owner = somebody-elsewhere\nmode = 0640\n[service]\ncheck = false\nreload = false")
        site.program = shutil.copy(site.program, site.folder)  # the checkout may be private
        for path in (site.folder, *site.folder.rglob("*")):
            path.chmod(0o777)
        more = {"user": "nobody"} if os.getuid() == 0 else {}
        self.assertEqual(site.text("--address", "10.0.0.1", "--labels", "zone=a", **more), "h1 10.0.0.1 a .")
        self.assertEqual((site.out / "etc/app").stat().st_mode & 0o777, 0o640)

    def test_a_tree_has_all_files_but_a_repository_and_leftovers(self):
        kept = [".gitconfig", ".github/workflows/ci.yml", ".gitignore", ".profile", "db.bak", "sub/.gitkeep"]
        skipped = [".git/config", "sub/.git", ".profile~", ".profile.orig", ".DS_Store"]
        site = SiteFolder(self).write({"web/conf.d/app.conf": "[tree t]\nsrc = skel\ndest = /skel\n",
                                       **{f"web/files/skel/{name}": "x" for name in kept + skipped}})
        site.render()
        top = site.out / "skel"
        self.assertCountEqual([str(path.relative_to(top)) for path in top.rglob("*") if path.is_file()], kept)

    def test_it_names_what_only_a_cluster_knows(self):
        site = SiteFolder(self, '{{value "/db/pw"}} {{len (service "a")}}{{range groupHosts "web"}} {{.Name}}{{end}}')
        site.write({"site.conf": "secret = /db/\n"})
        self.assertRegex(site.render(), "(?s)(Only a cluster knows .*){3}")
        write_files(site.folder, {"secrets/db/pw": "hunter2", "hosts": json.dumps(
            {"hosts": [{"host": "b", "groups": ["web"]}, {"host": "c", "groups": ["db"]}]})})
        self.assertEqual(site.text("--secrets", site.folder / "secrets", "--hosts", site.folder / "hosts"), "hunter2 0 b")
        self.assertEqual((site.out / "etc/app").stat().st_mode & 0o777, 0o600)

    def test_only_defined_may_name_a_field_that_a_host_lacks(self):
        site = SiteFolder(self, '{{range $h := groupHosts "web"}}{{defined .name}} {{defined $h.a.b}} {{defined .Name}}{{end}}')
        write_files(site.folder, {"hosts": json.dumps({"hosts": [{"host": "b", "groups": ["web"]}]})})
        self.assertEqual(site.text("--hosts", site.folder / "hosts"), "false false true")
        site.write({"web/templates/t": '{{range groupHosts "web"}}{{.name}}{{end}}'})
        self.assertIn("a host has no .name", site.run("check", code=2))

    def test_a_link_of_the_site_leads_no_file_out_of_the_directory(self):
        site = SiteFolder(self, "text")
        site.write({"web/conf.d/a.conf": f"[file l]\nlink = {site.folder}\ndest = /etc\n"}).render(code=MISTAKE)
        self.assertFalse((site.folder / "app").exists())
