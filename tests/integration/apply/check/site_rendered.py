"""site diff --rendered, which compares the files of all hosts without a cluster."""

import json
import shutil
import unittest

from site_folder import KEY, MISTAKE, SiteFolder, write_files

HOSTS = {"hosts": [*({"host": f"web{i}", "groups": ["web"]} for i in range(1, 4)), {"host": "db1", "groups": ["db"]}]}


class Rendered(unittest.TestCase):
    def begin(self, template, values, files=None):
        self.old = SiteFolder(self, template, values).write({"../hosts": json.dumps(HOSTS), **(files or {})})
        self.new = self.old.folder / "new"
        shutil.copytree(self.old.site, self.new)
        self.hosts = "--hosts", self.old.folder / "hosts"

    def diff(self, files, *words, code=1, **more):
        write_files(self.new, files)
        return self.old.run("site diff", self.new, "--rendered", *words, code=code, **more)

    def rows(self, files, *words):
        return json.loads(self.diff(files, "-o", "json", *words))["diffs"]

    def test_each_distinct_diff_stands_once_with_its_hosts(self):
        self.begin('name {{hostname}}\nport {{value "/web/port"}}\n', "web: {port: 80}\n", {"hosts/web3.yaml": "web: {port: 81}\n"})
        self.assertEqual(self.diff({"values.yaml": "# a comment\nweb: {port: 80}\n"}, *self.hosts, code=0), "")
        told = self.diff({"values.yaml": "web: {port: 90}\n", "hosts/web3.yaml": "web: {port: 91}\n"}, *self.hosts)
        self.assertEqual(told, "change   /etc/app (web/app) on 2 hosts: web1, web2\n@@ -1,2 +1,2 @@\n name web1\n-port 80\n+port 90\n\n"
                               "change   /etc/app (web/app) on 1 host: web3\n@@ -1,2 +1,2 @@\n name web3\n-port 81\n+port 91\n\n")
        self.assertRegex(self.diff({}), r"(?s)on 1 group: web\n.*\+port 90.*hosts/web3.yaml has changed; .*--hosts")

    def test_new_and_dropped_files_modes_and_links(self):
        self.begin("a\n", "", {"web/conf.d/old.conf": "[file l]\nlink = /a\ndest = /old\n"})
        rows = self.rows({"web/conf.d/old.conf": None, "web/conf.d/app.conf": "[file main]\nsrc = t\ndest = /etc/app\nmode = 0600\n",
                          "web/conf.d/new.conf": f"[service]\ncheck = touch {self.new}/ran\n[file n]\nsrc = t\ndest = /{{{{.host}}}}/ah1\n"}, *self.hosts)
        self.assertEqual([(row["action"], row["dest"], len(row["hosts"])) for row in rows],
                         [("change", "/etc/app", 3), ("drop", "/old", 3), ("add", "/{{.host}}/ah1", 3)])
        self.assertIn("mode 0600", rows[0]["diff"])
        self.assertFalse((self.new / "ran").exists())

    def test_the_time_is_no_difference(self):
        self.begin('{{datetime.Format "05.000000000"}} {{stamp}}', "")
        self.diff({}, code=0)

    def test_secrets_and_private_keys_are_masked(self):
        values = "db: {{old: {}, url: !template 'db://{{{{value \"/db/pw\" | urlquery}}}}@host'}}\n"
        self.begin('{{value "/db/old"}}\n{{value "/db/pw" | sha256}}\n{{value "/db/url"}}\n', values.format("hunter-one"),
                   {"site.conf": "secret = /db/pw\nsecret = /db/old\n", "web/files/k": KEY, "web/conf.d/k.conf": "[file k]\ncopy = k\ndest = /k\n"})
        told = self.diff({"values.yaml": values.format("hunter-two"), "web/files/k": KEY.replace("bm90", "b3Ro")},
                         "--secrets", "-", input="db: {pw: a hunter&three}")
        self.assertIn("-(secret)\n+(secret)\n (secret)\n ", told)
        self.assertIn("private key", told)
        self.assertNotRegex(told, "hunter|IGEga2V5")

    def test_a_private_key_beside_a_secret_is_masked(self):
        template = '{{value "/db/pw"}}\n' + KEY + "port 80\n"
        self.begin(template, "", {"site.conf": "secret = /db/pw\n"})
        told = self.diff({"web/templates/t": template.replace("bm90", "b3Ro").replace("80", "90")})
        self.assertIn("-(secret)\n+(secret)\n (secret)\n-port 80\n+port 90\n", told)
        self.assertNotIn("IGEga2V5", told)

    def test_a_mistake_names_its_hosts(self):
        self.begin('{{value "/port" | atoi}}', "port: 80\n")
        self.assertRegex(self.diff({"hosts/web2.yaml": "port: eighty\n"}, *self.hosts, code=MISTAKE), r"t:1:.*\(web2\)")
        self.assertIn("need --rendered", self.old.run("site diff", *self.hosts, code=MISTAKE))
