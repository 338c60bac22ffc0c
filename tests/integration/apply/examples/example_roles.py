"""The real Postfix and Redis read the files of the examples."""

import shutil
import subprocess
import unittest

from cluster import TOP, end_process, until
from site_folder import SiteFolder

PASSWORD = 'a "hard" \\ password #1'


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=True)
    return done.stdout + done.stderr


class Examples(unittest.TestCase):
    def setUp(self):
        self.site = SiteFolder(self)
        shutil.rmtree(self.site.site)
        shutil.copytree(f"{TOP}/packaging/examples", self.site.site)

    def test_postfix_has_a_relay_only_where_it_is_set(self):
        def parameters(*names):
            shutil.copy("/usr/share/postfix/master.cf.dist", directory / "master.cf")
            self.assertNotIn("warning", run("/usr/sbin/postconf", "-c", directory, "-n"))
            return run("/usr/sbin/postconf", "-c", directory, "-h", *names).splitlines()

        site, directory = self.site, self.site.out / "etc/postfix"
        self.assertIn("0 warnings", site.render(groups="mail"))
        self.assertEqual([path.name for path in directory.iterdir()], ["main.cf"])
        self.assertEqual(parameters("mydestination", "relayhost", "smtp_sasl_auth_enable"), ["h1.example.org localhost", "", "no"])

        site.write({"hosts/h1.yaml": "postfix: {domain: shop.test, relay: {host: smtp.test, user: shop, tls: false}}\n"})
        self.assertIn("0 warnings", site.render("--secrets", "-", groups="mail", input=f"postfix/relay_password: '{PASSWORD}'"))
        self.assertEqual(parameters("mydestination", "relayhost", "smtp_sasl_auth_enable", "smtp_tls_security_level"),
                         ["h1.shop.test localhost", "[smtp.test]:587", "yes", ""])
        run("/usr/sbin/postmap", "-c", directory, directory / "sasl_passwd")
        self.assertEqual(run("/usr/sbin/postmap", "-c", directory, "-q", "[smtp.test]:587", directory / "sasl_passwd"), f"shop:{PASSWORD}\n")

    def test_redis_takes_the_secret_password_over_the_default(self):
        site, socket = self.site, self.site.folder / "socket"
        site.write({"hosts/h1.yaml": f"redis: {{port: 0, dir: {site.folder}}}\n"})
        self.assertIn("0 warnings", site.render("--secrets", "-", groups="cache", input=f"redis: {{password: '{PASSWORD}'}}"))
        server = subprocess.Popen(["redis-server", site.out / "etc/redis/redis.conf", "--unixsocket", socket])
        self.addCleanup(end_process, server)
        until(60, "Redis listens", socket.exists)
        self.assertIn("NOAUTH", subprocess.run(["redis-cli", "-s", socket, "ping"], capture_output=True, text=True, check=False).stdout)
        self.assertEqual(run("redis-cli", "-s", socket, "--no-auth-warning", "-a", PASSWORD, "config", "get", "logfile").split(),
                         ["logfile", f"{site.folder}/redis.log"])
