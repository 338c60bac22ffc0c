"""No way of writing a secret shows it to all users: apply, put, setup, new host, late host, and each kind of rollback."""

import pathlib
import stat
import unittest

from cluster import until
from hazards import PASSWORD, PRIVATE_KEY, STOPPED, install, secrets, service
from site_lab import LIMIT_S, REFUSED, SiteLab

SECRET = '{{value "/db/password"}}\n'


def mode_of(host, name):
    return stat.S_IMODE(pathlib.Path(host.dir, name).stat().st_mode)


def has(host, name, text):
    path = pathlib.Path(host.dir, name)
    return path.exists() and text in path.read_text(encoding="utf-8")


class PrivateSecrets(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.host, = self.lab.join("a")
        self.lab.write({"site.conf": "secret = /db/password\nafter_rollback = warning\n"})
        self.given = secrets(self.lab, f"db/password: {PASSWORD}\n")

    def expect(self, host, modes, text=PASSWORD):
        until(LIMIT_S, "the host has the secret", lambda: all(has(host, name, text) for name in modes))
        self.assertEqual({name: oct(mode_of(host, name)) for name in modes}, {name: oct(mode) for name, mode in modes.items()})

    def test_an_apply_and_a_put_stop_for_a_public_file(self):
        lab = self.lab
        install(self.host, "old")
        lab.write({**service(lab, "old", SECRET), **service(lab, "new", SECRET)})
        self.assertIn("each user can read it", lab.apply(*self.given, code=STOPPED))
        lab.write(service(lab, "old", '{{getv "/db/password/second" "none"}}\n', "keys = /db\n"))
        lab.apply(*self.given)
        self.expect(self.host, {"new": 0o600})
        lab.run("put", "/db/password/second", PASSWORD, "--wait", code=REFUSED)
        self.expect(self.host, {"old": 0o644}, "none")

    def test_a_setup_and_a_new_host_close_the_file_of_a_package(self):
        lab = self.lab
        files = {**service(lab, "old", SECRET), **service(lab, "new", SECRET), **service(lab, "named", SECRET, "mode = 0644\n")}
        setup = f"setup = for host in {lab.folder}/?; do test -e $host/old || install -m 644 /dev/null $host/old; done\n"
        files["web/conf.d/old.conf"] = files["web/conf.d/old.conf"].replace("reload", setup + "reload")
        lab.write(files)
        lab.apply(*self.given)
        for host in self.host, *lab.join("b"):
            self.expect(host, {"old": 0o640, "new": 0o600, "named": 0o644})
        self.assertNotIn("each user", lab.apply())

    def test_a_late_host_closes_its_file(self):
        lab = self.lab
        late, = lab.join("b")
        lab.apply()
        late.stop()
        for name in "old", "key":
            install(self.host, name).chmod(0o600)
        install(late, "old")
        lab.write({**service(lab, "old", SECRET), **service(lab, "new", SECRET), **service(lab, "key", PRIVATE_KEY.format(f"{PASSWORD}\n"))})
        lab.apply(*self.given)
        late.start("--services-from-store")
        self.expect(late, {"old": 0o640, "new": 0o600, "key": 0o640})

    def test_a_repair_closes_the_file_that_a_package_has_put_back(self):
        self.lab.write(service(self.lab, "old", SECRET))
        self.lab.apply(*self.given)
        install(self.host, "old")
        self.lab.apply("--repair")
        self.expect(self.host, {"old": 0o640})

    def go_from_public_to_private(self):
        """Version 1 shows a password to all users. Version 2 hides a new password, and removes a file."""
        lab = self.lab
        lab.write({"site.conf": "after_rollback = warning\n", "values.yaml": "web/a: one\ndb/password: in-git\n",
                   **service(lab, "plain", "v1 " + SECRET), **service(lab, "named", "v1 " + SECRET, "mode = 0644\n"),
                   **service(lab, "gone", "v1 " + SECRET)})
        lab.apply()
        lab.write({"site.conf": "secret = /db/password\nafter_rollback = warning\n", "values.yaml": "web/a: one\n",
                   **service(lab, "plain", "v2 " + SECRET, "mode = 0600\n"), **service(lab, "named", "v2 " + SECRET, "mode = 0600\n"),
                   "web/conf.d/gone.conf": None, "web/templates/gone": None})
        lab.apply("--prune", *self.given)

    def test_a_plain_rollback_gives_the_old_password_its_old_mode(self):
        self.go_from_public_to_private()
        self.lab.run("rollback", "--yes")
        self.expect(self.host, {"plain": 0o644, "named": 0o644}, "v1 in-git")

    def roll_back_with_newer_secret(self, *flags):
        lab = self.lab
        late, = lab.join("b")
        self.go_from_public_to_private()
        late.stop()
        told = lab.run("rollback", *flags, "--yes", "--keep-secrets", code=(0, 7))
        late.start("--services-from-store")
        for host in self.host, late:
            self.expect(host, {"plain": 0o600, "named": 0o600, "gone": 0o640}, f"v1 {PASSWORD}")
        return told

    def test_a_rollback_keeps_the_mode_of_a_newer_secret(self):
        lab = self.lab
        self.assertIn("keeps its owner and mode", self.roll_back_with_newer_secret("1"))
        self.host.stop()
        self.host.start("--services-from-store")
        lab.run("put", "/db/password", "a-third-password", "--wait")
        self.expect(self.host, {"plain": 0o600, "named": 0o600}, "a-third-password")
        lab.write(service(lab, "named", "v3 " + SECRET, "mode = 0640\n"))
        lab.apply("--prune")
        self.expect(self.host, {"named": 0o640}, "v3")

    def test_so_does_a_host_that_has_missed_the_rollback_and_a_later_version(self):
        lab = self.lab
        late, = lab.join("b")
        self.go_from_public_to_private()
        late.stop()
        lab.run("rollback", "--yes", "--keep-secrets")
        lab.write({"web/templates/app": "later\n", **service(lab, "plain", "v1 " + SECRET)})
        lab.apply("--prune", "--base", "3")
        late.start("--services-from-store")
        self.expect(late, {"plain": 0o600}, f"v1 {PASSWORD}")

    def test_so_does_a_rollback_that_would_change_only_the_mode(self):
        lab = self.lab
        lab.write({"site.conf": "", "values.yaml": "web/a: one\ndb/password: in-git\n", **service(lab, "plain", SECRET)})
        lab.apply()
        lab.write({"site.conf": "secret = /db/password\n", "values.yaml": "web/a: one\n", **service(lab, "plain", SECRET, "mode = 0600\n")})
        lab.apply(*self.given)
        lab.run("rollback", "--yes", "--keep-secrets")
        self.expect(self.host, {"plain": 0o600})

    def test_so_does_a_rollback_of_one_version(self):
        self.roll_back_with_newer_secret("--only", "2")

    def test_so_does_a_rollback_without_tests(self):
        self.roll_back_with_newer_secret("1", "--write-first")

    def test_a_later_mode_counts_also_for_a_service_without_a_canary(self):
        lab = self.lab

        def write(text, mode):
            files = service(lab, "named", text + SECRET, f"mode = {mode}\n")
            files["web/conf.d/named.conf"] = files["web/conf.d/named.conf"].replace("reload", "rollout = all\nreload")
            lab.write(files)

        write("v1 ", "0644")
        lab.apply(*self.given)
        write("v2 ", "0640")
        lab.apply(*secrets(lab, "db/password: a-second-password\n"))
        lab.run("rollback", "--yes", "--keep-secrets")
        self.expect(self.host, {"named": 0o640}, "v1 a-second-password")
        write("v3 ", "0600")
        lab.apply()
        self.expect(self.host, {"named": 0o600}, "v3")


if __name__ == "__main__":
    unittest.main()
