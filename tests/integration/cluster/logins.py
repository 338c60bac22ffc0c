"""Logins of people and of CI: at later members, in a variable, and with few permissions."""

import http.server
import json
import os
import pathlib
import signal
import subprocess
import threading
import unittest

from cluster import Cluster, environment, program, until
from secure_lab import Lab
from site_lab import LIMIT_S, SiteLab


class Logins(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.home = pathlib.Path(lab.folder, "home")
        self.home.mkdir()

    def user(self, *words, code=0, **variables):
        """Runs a command on a laptop."""
        done = subprocess.run([program("decree"), *words], capture_output=True, text=True, check=False, timeout=LIMIT_S,
                              env=environment(HOME=str(self.home), TMPDIR=str(self.home),
                                              **{"DECREE_CONFIG_FILE": "/dev/null", **variables}))
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout if code in (0, 1) else done.stderr

    def token_for(self, name, *roles):
        self.lab.root("user", "add", name, "--no-password")
        for role in roles:
            self.lab.root("user", "grant-role", name, role)
        return self.lab.store.token("--for", name)

    def lose_first_member(self):
        """Returns a later member."""
        lab = self.lab
        for name in "later1", "later2":
            lab.newcomer(name).up("--join", lab.store.token())
        lab.store.stop()
        until(LIMIT_S, "a leader", lambda: lab.members[1].attempt("put", "/a", "b").returncode == 0, 0.1)
        return lab.members[1]

    def test_a_certificate_works_at_a_later_member_and_at_no_other_cluster(self):
        self.user("login", self.token_for("ann", "root"))
        later = self.lose_first_member()
        self.user("--endpoints", later.url, "put", "/a", "c")
        with Lab() as other:
            self.assertIn("known CA", self.user("--endpoints", other.found()[0].url, "get", "/a", code=3))

    def test_a_server_without_tls_cannot_replace_the_ca_of_a_login(self):
        self.user("login", self.token_for("ann", "root"))
        kept = self.home / ".config/decree/credentials"
        own_ca = (kept / "ca.crt").read_text()
        with Lab() as other:
            answer = json.dumps({"header": {}, "cas": pathlib.Path(other.found()[0].file("ca.crt")).read_text()}).encode()

        class Plain(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"
                                 % (len(answer), answer))

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Plain))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        self.lab.store.stop()
        os.utime(kept / "endpoints", (0, 0))  # the next command asks for a new CA
        self.user("--endpoints", f"{self.lab.store.url},http://127.0.0.1:{server.server_port}", "put", "/a", "b")
        self.assertEqual((kept / "ca.crt").read_text(), own_ca)

    def test_a_password_works_at_a_later_member_and_at_no_other_cluster(self):
        lab = self.lab
        lab.root("user", "add", "ann:secret")
        lab.root("user", "grant-role", "ann", "root")
        trust = "--cacert", lab.store.file("ca.crt")
        self.user("--endpoints", lab.store.url, *trust, "login", "ann:secret")
        self.user("--endpoints", self.lose_first_member().url, *trust, "put", "/a", "c")
        with Lab() as other:
            stranger = other.found()[0]
            said = self.user("--endpoints", stranger.url, "--cacert", stranger.file("ca.crt"), "get", "/a", code=4)
        self.assertIn("user name is empty", said)

    def test_a_password_works_at_each_member_of_a_cluster_without_tls(self):
        with Cluster(2) as cluster:
            cluster.start()
            first, second = (("--endpoints", member.url) for member in cluster.members)
            for words in ("user", "add", "root:secret"), ("auth", "enable"), ("login", "root:secret"):
                self.user(*first, *words)
            self.user(*second, "put", "/a", "b")

    def test_a_variable_holds_the_whole_login(self):
        lab = self.lab
        word = self.user("login", self.token_for("ci", "root"), "--print", DECREE_LOGIN="broken")
        self.assertEqual((len(word.split()), os.listdir(self.home)), (1, []))
        self.user("put", "/a", "first", DECREE_LOGIN=word)
        lab.root("ca", "rotate")
        later = self.lose_first_member()
        self.assertIn("Name a later member", self.user("get", "/a", code=3, DECREE_LOGIN=word))
        self.user("put", "/a", "second", DECREE_LOGIN=word, DECREE_ENDPOINTS=later.url)
        self.assertEqual(os.listdir(self.home), [])
        for broken in word[:-9], "decree-login-", lab.members[1].token():
            self.assertIn("DECREE_LOGIN is incomplete", self.user("get", "/a", code=2, DECREE_LOGIN=broken))
        self.assertIn("needs a token", self.user("login", "ci:secret", "--print", code=2))

    def test_a_deployer_lists_the_hosts_and_sees_them_lag(self):
        lab = self.lab
        web1, = lab.join("web1")
        lab.apply()
        lab.root("role", "add", "ci")
        self.user("login", self.token_for("ci", "_deploy", "ci"))
        self.assertRegex(self.user("hosts"), r"web1 +ok")
        lab.root("role", "grant-permission", "ci", "readwrite", "--prefix", "/web/")
        web1.process.send_signal(signal.SIGSTOP)
        self.addCleanup(web1.process.send_signal, signal.SIGCONT)
        lab.root("put", "/web/a", "unseen")
        self.assertEqual(json.loads(self.user("hosts", "-o", "json", code=1))["hosts"][0]["state"], "behind")

    def test_commands_on_a_host_follow_the_endpoints_of_its_agent(self):
        lab = self.lab
        web1, = lab.join("web1")
        web1.stop()
        conf = self.home / "decree.conf"
        conf.write_text(f"state-dir = {web1.dir}/state\nendpoints = {self.lose_first_member().url}\n")
        self.assertIn("web1", self.user("get", "_decree/hosts/web1", DECREE_CONFIG_FILE=str(conf)))


if __name__ == "__main__":
    unittest.main()
