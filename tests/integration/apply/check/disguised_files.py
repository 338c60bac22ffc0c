"""Files that are not what they seem: templates from Windows, pointers of Git LFS, and .env files."""

import pathlib
import subprocess
import unittest

from cluster import program
from site_folder import MISTAKE, SiteFolder, write_files
from site_lab import SiteLab

POINTER = f"version https://git-lfs.github.com/spec/v1\noid sha256:{'5b' * 32}\nsize 285\n"
MARK = "\ufeff"


class WithoutCluster(unittest.TestCase):
    def test_a_template_in_utf_16_is_refused(self):
        for encoding in "utf-16", "utf-16-le", "utf-16-be":
            with self.subTest(encoding):
                site = SiteFolder(self, "", "").write({"web/templates/t": "PORT={{1}}\n".encode(encoding)})
                self.assertRegex(str(site.run("check", code=MISTAKE)), "web/templates/t:1: .*UTF-16.*save it as UTF-8")

    def test_a_pointer_is_refused_wherever_the_site_reads_it(self):
        service = "[tree all]\nsrc = all\ndest = /srv/all\n"
        for path in "web/files/all/geo.mmdb", "web/hosts/h1/all/geo.mmdb", "web/templates/t", "values.yaml":
            for pointer in POINTER, POINTER.replace("\n", "\r\n"):
                with self.subTest(path):
                    site = SiteFolder(self, "", "").write({"web/conf.d/tree.conf": service, "web/files/all/geo.mmdb": "data", path: pointer})
                    self.assertRegex(str(site.run("check", code=MISTAKE)), f"{path}: .*Git LFS.*git lfs pull")

    def test_an_unused_pointer_and_a_text_about_pointers_pass(self):
        SiteFolder(self, "A pointer looks so:\n" + POINTER, "").write({"web/files/unused": POINTER}).run("check", "--strict")


class OnHosts(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def test_a_template_loses_its_mark_and_a_copy_keeps_its_bytes(self):
        lab = self.lab
        a, = lab.join("a")
        copies = {"marked": (MARK + "A=1\n").encode(), "wide": "A=1\n".encode("utf-16")}
        lab.write({"web/conf.d/env.conf": lab.service("env"), "web/templates/env": MARK + 'PORT=80\n{{include "more"}}{{"\\ufeff"}}',
                   "web/templates/more": MARK + "HOST=a\n", **{f"web/files/{name}": data for name, data in copies.items()},
                   "web/conf.d/copies.conf": "".join(f"[file {name}]\ncopy = {name}\ndest = {a.dir}/{name}\n" for name in copies)})
        lab.apply()
        self.assertEqual({name: pathlib.Path(a.dir, name).read_bytes() for name in ["env", *copies]}, {"env": f"PORT=80\nHOST=a\n{MARK}".encode(), **copies})

    def test_an_import_names_the_kind_of_a_file_and_no_value(self):
        folder = self.lab.site.parent / "import"
        for name, text, kind in ((".env", "TOKEN=hush\nPORT=80\n", ".env file"), ("settings", '# app\n\nexport TOKEN="hush: 1"\r\nB=2\r\n', ".env file"),
                                 ("app.env", "TOKEN=hush: 1\n", ".env file"), ("pasted.yaml", "```yaml\ntoken: hush\n```\n", "Markdown"),
                                 ("large.json", POINTER, "Git LFS"), ("tree/key", POINTER, "Git LFS")):
            with self.subTest(name):
                write_files(folder, {name: text})
                said = self.lab.run("import", "/in/", str(folder / name.split("/")[0]), code=MISTAKE)
                self.assertIn(kind, said)
                self.assertNotIn("hush", said)
        write_files(folder, {"ldap.yaml": "cn=admin: yes\n"})
        self.lab.run("import", "/in/", str(folder / "ldap.yaml"))
        self.assertEqual(self.lab.run("get", "--prefix", "/in/", "--keys-only").split(), ["/in/cn=admin"])

    def test_a_local_service_is_refused_too(self):
        top = self.lab.site.parent / "local"
        for option, data, cause in ("src", "A={{1}}\n".encode("utf-16"), "UTF-16"), ("copy", POINTER, "Git LFS"):
            with self.subTest(cause):
                write_files(top, {"conf.d/app.conf": f"[file f]\n{option} = f\ndest = {top}/out\n", "templates/f": data, "files/f": data})
                done = subprocess.run([program("decreed-agent"), "--conf-dir", top, "--check-config"], capture_output=True, text=True, check=False)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(cause, done.stdout + done.stderr)
