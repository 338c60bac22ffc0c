"""decree program add, with etcdctl, and with Traefik and CoreDNS where they are on PATH."""

import contextlib
import pathlib
import shutil
import socket
import subprocess
import unittest

from auth_lab import ask
from cluster import Cluster, decree, end_process, environment, free_ports, until
from secure_lab import Lab


def etcdctl(lines, words):
    command = ["sh", "-ac", f"{lines}etcdctl {words}"]
    return subprocess.run(command, env=environment(), capture_output=True, check=False).returncode


def add_and_let_expire(member, name, *words):
    directory = f"{member.cluster.folder}/the program"
    lines = member.root("program", "add", name, directory, *words)
    check = ["openssl", "x509", "-checkend", "0", "-in", directory + "/credentials/own.crt"]
    until(30, "it expires", lambda: subprocess.call(check, stdout=subprocess.DEVNULL), 0.5)
    return lines


@contextlib.contextmanager
def running(lab, command, configuration):
    path = pathlib.Path(lab.folder, "program.yml")
    path.write_text(configuration, encoding="utf-8")
    with subprocess.Popen([*command, path]) as process:
        try:
            yield
        finally:
            end_process(process, limit_s=2)


def resolve(port):
    """The last four bytes of the answer for a.test."""
    with socket.socket(type=socket.SOCK_DGRAM) as s, contextlib.suppress(OSError):
        s.settimeout(1)
        s.sendto(b"\0\1\0\0\0\1" + bytes(6) + b"\1a\4test\0\0\1\0\1", ("127.0.0.1", port))
        return socket.inet_ntoa(s.recv(512)[-4:])
    return None


class Programs(unittest.TestCase):
    def assert_rights(self, lines):
        calls = ("get /r/a", "put /w/a 1", "put /r/a 1", "get /x")
        self.assertEqual([etcdctl(lines, c) == 0 for c in calls], [True, True, False, False])

    def test_a_certificate_lasts_until_its_user_is_deleted(self):
        with Lab(1, ["--cert-ttl=6s"]) as lab:
            (member,) = lab.found()
            lines = add_and_let_expire(member, "app", "--read=/r/", "--write=/w/")
            again = member.attempt("program", "add", "app", lab.folder, "--read=/x")
            self.assertIn("decree user delete app", again.stderr)
            member.root("ca", "rotate")
            self.assert_rights(lines)
            member.root("user", "delete", "app")
            member.root("role", "delete", "app")
            for words in (["/dev/null/x", "--read=/r/"], [lab.folder], [lab.folder, "--read=,"]):
                self.assertNotEqual(member.attempt("program", "add", "app", *words).returncode, 0)
            member.root("program", "add", "app", lab.folder, "--read=/r/")
            self.assertNotEqual(etcdctl(lines, "get /r/a"), 0)

    def test_other_clusters_give_a_password(self):
        with Cluster() as cluster:
            url = cluster.start().url
            cluster.wait_published()
            added = decree("program", "add", "app", "--read=/r/", "--write=/w/", endpoints=url)
            for words in ("user add root:secret", "auth enable"):
                self.assertEqual(etcdctl("", f"--endpoints {url} {words}"), 0)
            self.assert_rights(added.stdout)

    @unittest.skipUnless(shutil.which("traefik"), "traefik is not on PATH")
    def test_traefik_takes_its_lines(self):
        with Lab(1, ["--cert-ttl=6s"]) as lab:
            (member,), (port,) = lab.found(), free_ports(1)
            text = add_and_let_expire(member, "traefik", "--read=traefik")
            text += "global: {checkNewVersion: false, sendAnonymousUsage: false}\n"
            text += "ping: {manualRouting: true}\n"
            text += f"entryPoints: {{web: {{address: '127.0.0.1:{port}'}}}}\n"
            member.root("put", "traefik/http/routers/a/service", "ping@internal")
            with running(lab, ["traefik", "--configFile"], text):
                for path in ("/first", "/second"):
                    member.root("put", "traefik/http/routers/a/rule", f"Path(`{path}`)")
                    until(60, "the route", lambda p=path: ask(port, "GET " + p)[0] == 200, 0.2)

    @unittest.skipUnless(shutil.which("coredns"), "coredns is not on PATH")
    def test_coredns_takes_its_lines(self):
        with Lab(1, ["--cert-ttl=6s"]) as lab:
            (member,), (port,) = lab.found(), free_ports(1)
            text = add_and_let_expire(member, "coredns", "--read=/skydns/")
            member.root("put", "/skydns/test/a", '{"host": "127.0.0.7"}')
            with running(lab, ["coredns", "-conf"], f"test:{port} {{\nbind 127.0.0.1\n{text}}}\n"):
                until(60, "the answer", lambda: resolve(port) == "127.0.0.7")
