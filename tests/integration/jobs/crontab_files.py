"""adopt CRONTAB --jobs without a cluster: files as people save them, lines that stay, and refusals."""

import json
import shutil
import socket
import unittest

import machine
from site_folder import MISTAKE, SiteFolder, write_files

TEXT = "SHELL=/bin/bash\nTITLE = 'grüne Liste'\n\n# Tidies up.\n15 6 * * mon-fri root cd /tmp && nice tidy.sh $(date +\\%F) &>>log\n"
HOST = socket.gethostname()
SHOP = f"cron-shop-{HOST}"
PLACES = {"cron.d": "/etc/cron.d", "crontabs": "/var/spool/cron/crontabs"}


@machine.needs("root", "mounts")
class Files(unittest.TestCase):
    def setUp(self):
        """Only the command sees the test's directories in the places of cron."""
        lab = self.lab = SiteFolder(self)
        mounts = "".join(f"mkdir -p {lab.folder / name}; mount --bind {lab.folder / name} {place}\n" for name, place in PLACES.items())
        write_files(lab.folder, {"wrapper": f'#!/usr/bin/env -S unshare --mount sh -e\n{mounts}exec {lab.program} "$@"\n'})
        lab.program = lab.folder / "wrapper"
        lab.program.chmod(0o755)

    def adopt(self, text, *words, path="cron.d/shop", mode=0o600, owner="root", code=0):
        shutil.rmtree(self.lab.site, ignore_errors=True)
        write_files(self.lab.folder, {path: text})
        file = self.lab.folder / path
        file.chmod(mode)
        shutil.chown(file, owner)
        return self.lab.run("adopt", f"{PLACES[file.parent.name]}/{file.name}", "--jobs", *words, code=code)

    def site(self):
        return {str(p.relative_to(self.lab.site)): p.read_bytes() for p in self.lab.site.rglob("*") if p.is_file()}

    def test_only_the_host_of_the_crontab_gets_the_jobs_and_the_copy(self):
        self.assertIn("Jobs send no mail", self.adopt(TEXT))
        self.lab.run("check", "--strict")
        service = self.site()[f"web/conf.d/{SHOP}.conf"].decode()
        self.assertIn(f"# Tidies up.\n[job {SHOP}-tidy]\non    = 15 6 * * mon-fri ", service)
        self.assertIn("env   = TITLE='grüne Liste'\nshell = /bin/bash\nrun   = cd /tmp && nice tidy.sh $(date +%F) &>>log\n", service)
        self.lab.render(host=HOST)
        copy, _ = next(self.lab.out.rglob("shop")).read_text().split("# Decree writes this file.")
        self.assertEqual(copy, TEXT.replace("15 6", f"# Decree runs this as the job {SHOP}-tidy: 15 6"))
        self.lab.render(host="another")
        self.assertEqual(list(self.lab.out.rglob("*shop*")), [])
        self.assertIn("has its crontab", self.lab.run("adopt", "/etc/cron.d/shop", "--jobs"))

    def test_each_way_of_saving_gives_the_same_site_with_a_warning(self):
        self.assertNotIn("misread", self.adopt(TEXT))
        expected = self.site()
        for saved in TEXT.replace("\n", "\r\n"), TEXT.replace("\n", "\r"), TEXT[:-1], "\ufeff" + TEXT:
            self.assertIn("misread", self.adopt(saved))
            self.assertEqual(self.site(), expected)
        self.assertIn("UTF-8", self.adopt(b"# gr\xfcn\n@hourly root true\n", code=MISTAKE))

    def test_a_line_that_would_fail_the_plan_stays(self):
        reasons = {"root echo $(date +%F)": "first %", "root /no/such": "program is missing", "no-such-user true": "user is missing"}
        report = json.loads(self.adopt("".join(f"@hourly {line}\n" for line in [*reasons, "root true", "root true"]), "-o", "json"))
        report, = report["crontabs"]
        self.assertEqual(report["jobs"], [{"line": 4, "name": f"{SHOP}-true"}, {"line": 5, "name": f"{SHOP}-true-2"}])
        for line, reason in zip(report["in_cron"], reasons.values(), strict=True):
            self.assertIn(reason, line["reason"])
        self.assertIn("unknown user in line 3", report["warnings"][-1])

    def test_a_guarded_line_is_named_after_its_work_and_gets_a_warning(self):
        said = self.adopt("@hourly root [ -d /mnt/disk ] && backup\n@hourly root test -e /run/done || report\n")
        self.assertRegex(said, f"(?s){SHOP}-backup.*{SHOP}-report.*warning: line 1 may exit with 1")
        self.assertNotIn("line 2 may", said)

    def test_a_password_reaches_only_the_secrets(self):
        secrets = self.lab.folder / "site-secrets"
        for line in "@hourly mysql -phunter2", "# @hourly mysql -phunter2", "DB_PASS=hunter2":
            said = self.adopt(f"@hourly true\n{line}\n@hourly false\n", path="crontabs/root")
            self.assertNotIn("hunter2", said + str(self.site()))
            self.assertIn(f"\n{line}\n", next(path for path in secrets.rglob("root") if path.is_file()).read_text())
            self.lab.run("check", "--strict", "--secrets", secrets)
            shutil.rmtree(secrets)

    def test_a_crontab_stays_if_no_line_moves(self):
        for text in "", "@reboot root true\n":
            self.assertIn("No line moves", self.adopt(text))
            self.assertEqual(self.site(), {})

    def test_a_refusal_names_its_cause_and_writes_nothing(self):
        for text, cause in (("# a\n\0\n", "shop:2: this is not a text"),
                            ("@hourly root true\n" * 1001, "split it"), ("\n" * 10001, "split it"), ("#" * 600_000, "512 KiB"),
                            (TEXT.encode("utf-16"), "UTF-16")):
            self.assertIn(cause, self.adopt(text, code=MISTAKE))
            self.assertFalse(self.lab.site.exists())
        self.assertIn("would run twice", self.lab.run("adopt", self.lab.folder / "cron.d/shop", "--jobs", code=MISTAKE))
        for wrong in {"owner": "nobody"}, {"mode": 0o666}, {"path": "crontabs/root", "owner": "nobody"}:
            self.assertIn("for its owner or mode", self.adopt(TEXT, code=MISTAKE, **wrong))


if __name__ == "__main__":
    unittest.main()
