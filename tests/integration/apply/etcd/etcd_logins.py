"""Logins on real etcd: after a restore, and with the settings of decree.conf. DECREE_TEST_ETCD=3.5 as in etcd_sites.py."""

import pathlib
import shutil
import unittest

from cluster import decree, environment, etcdctl, until
from etcd_lab import DENIED, ROOT, EtcdCase
from site_lab import LIMIT_S

UNREACHABLE = 3


class Restores(EtcdCase):
    def lengthen_log(self):
        """A token waits for its own index of the log, so that index must not come soon after the restore."""
        with self.lab.members[0].client() as client:
            for _ in range(1000):
                client.call("/v3/auth/role/list", {})

    def restore(self):
        """The steps of etcd's guide to disaster recovery."""
        lab, snapshot = self.lab, f"{self.lab.folder}/saved.db"
        (member,) = lab.members
        self.assertEqual(etcdctl(member.url, *lab.store.login, "snapshot", "save", snapshot).returncode, 0)
        member.stop()
        shutil.rmtree(member.data_dir)
        done = etcdctl(member.url, "snapshot", "restore", snapshot, "--data-dir", member.data_dir, "--name", member.name,
                       "--initial-cluster", f"{member.name}={member.peer_url}", "--initial-advertise-peer-urls", member.peer_url)
        self.assertEqual(done.returncode, 0, done.stderr)
        member.start()
        lab.await_service()

    def apply_after_restore(self):
        lab = self.lab
        lab.join("a", "b")
        lab.apply("--strict")
        self.restore()
        self.set_value("two")
        until(3 * LIMIT_S, "the hosts answer a plan",
              lambda: lab.store.attempt("plan", str(lab.site), "--strict", "--wait-timeout=5s").returncode == 0, 1)
        self.assertIn("live on 2 of 2 hosts", lab.apply("--strict"))
        self.assertEqual(lab.files(), ["v1 two"] * 2)

    def test_agents_with_passwords_go_on_and_a_kept_login_can_be_renewed(self):
        self.begin(up_to="etcd")
        self.lengthen_log()
        self.lab.run("auth", "enable", stdin=None, input="sesame\n")
        self.lab.root("site", "enable", "--yes")
        kept = self.keep_login()
        self.apply_after_restore()
        done = decree("get", "/web/a", "--timeout=2s", env=kept)
        self.assertEqual(done.returncode, UNREACHABLE, done.stderr)
        self.assertIn("log in again with decree login", done.stderr)
        self.assertEqual(decree("get", "/web/a", "--raw", env=self.keep_login()).stdout, "two")

    def test_agents_with_certificates_go_on(self):
        self.begin(has_tls=True)
        self.apply_after_restore()


class Settings(EtcdCase):
    def configure(self, more=""):
        """Returns the environment of the commands on the host a, which may read only /web/."""
        lab = self.lab
        password, conf = pathlib.Path(lab.folder, "password"), pathlib.Path(lab.folder, "decree.conf")
        password.write_text(lab.root("hosts", "add", "a"))
        conf.write_text(f"role = agent\nendpoints = {lab.store.url}\nusername = host:a\npassword-file = {password}\n{more}")
        lab.root("group", "add", "web", "a")
        lab.apply(code=7)  # no agent runs
        lab.root("put", "/other", "x")
        return environment(HOME=lab.folder, DECREE_CONFIG_FILE=str(conf))

    def test_a_certificate_leaves_the_password_on_and_a_flag_replaces_only_its_setting(self):
        lab = self.begin(has_tls=True)
        _, ca, _, cert, _, key = lab.certificate("anybody")
        on_host = self.configure(f"cacert = {ca}\ncert = {cert}\nkey = {key}\n")
        for flags in (), ("--cacert", ca), ("--endpoints", lab.store.url):
            self.assertEqual(decree("get", "/web/a", "--raw", *flags, env=on_host).stdout, "one", flags)
            self.assertEqual(decree("get", "/other", *flags, env=on_host).returncode, DENIED)
        self.assertEqual(decree("get", "/other", "--raw", *lab.certificate("root")[2:], env=on_host).stdout, "x")

    def test_the_password_goes_only_to_the_endpoints_of_the_file(self):
        lab = self.begin()
        on_host = self.configure()
        other_name = lab.store.url.replace("127.0.0.1", "localhost")
        self.assertEqual(decree("get", "/web/a", "--endpoints", other_name, env=on_host).returncode, DENIED)
        self.assertEqual(decree("get", "/other", "--raw", *ROOT, env=on_host).stdout, "x")

    def test_a_login_that_has_ended_falls_back_to_the_host(self):
        lab = self.begin()
        on_host = self.configure()
        self.assertEqual(decree("login", "root:sesame", env=on_host).returncode, 0)
        self.assertEqual(decree("get", "/other", "--raw", env=on_host).stdout, "x")
        lab.run("user", "passwd", "root", stdin=None, input="sesame\n")  # ends root's tokens
        self.assertEqual(decree("get", "/web/a", "--raw", env=on_host).stdout, "one")
        done = decree("get", "/other", env=on_host)
        self.assertEqual(done.returncode, DENIED)
        self.assertIn("your login has ended, so the command has used the login of this host", done.stderr)


class Grants(EtcdCase):
    def test_an_apply_says_why_many_grants_are_slow(self):
        lab = self.begin()
        self.assertNotIn("takes a while", lab.apply())
        lab.write({"values.yaml": "web:\n  a: one\n" + "".join(f"s{i}: {{a: x}}\n" for i in range(60)),
                   **{f"web/conf.d/s{i}.conf": lab.service(f"s{i}", f"/s{i}") for i in range(60)},
                   **{f"web/templates/s{i}": f'{{{{getv "/s{i}/a"}}}}' for i in range(60)}})
        self.assertRegex(lab.apply(), r"This takes a while: the groups need 2\d\d new permissions")


if __name__ == "__main__":
    unittest.main()
