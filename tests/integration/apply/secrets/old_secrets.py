"""Who can read the secrets that versions have replaced, and how long they stay."""

import base64
import contextlib
import http.client
import json
import os
import ssl
import unittest

from cluster import Client, Refused, b64, decree, until
from etcd_lab import EtcdLab
from grpc_client import Connection
from releases import PREVIOUS, release
from secure_lab import flags, read
from site_folder import write_files
from site_lab import LIMIT_S, SiteLab

OLD, NEW = "correct-horse-battery", "purple-monkey-dishwasher"
KEPT = "_decree/site/versions/replaced/"


def forms_of(text):
    """Base64 has three forms, by the position of the text in a value."""
    return [text, *(base64.b64encode(b" " * n + text.encode()).decode()[4:-4] for n in range(3))]


class OldSecretsCase(unittest.TestCase):
    def begin(self, lab):
        self.lab = lab
        lab.write({"site.conf": "secret = /db/password\n", "web/conf.d/app.conf": lab.service("app", "/web, /db/password"),
                   "web/templates/app": '{{value "/db/password"}}'})
        lab.join("a")

    def supply(self, password):
        return self.lab.apply("--secrets", "-", stdin=None, input=f"db/password: {password}\n")

    def compact(self):
        self.lab.root("compact", str(json.loads(self.lab.root("put", "/elsewhere", "", "-o", "json"))["header"]["revision"]))

    def kept_versions(self):
        return [int(key[len(KEPT):]) for key in self.lab.store.attempt("get", "--prefix", "--keys-only", KEPT).stdout.split()]


class OldSecrets(OldSecretsCase):
    def setUp(self):
        self.begin(self.enterContext(SiteLab(options=["--enable-v2"])))
        self.supply(OLD)
        self.supply(NEW)
        self.compact()

    def add_user(self, name, *roles, prefixes=()):
        lab = self.lab
        lab.root("program", "add", name, f"{lab.folder}/{name}", "--write", "/web/")
        lab.root("role", "add", f"{name}-more")
        for prefix in prefixes:
            lab.root("role", "grant-permission", f"{name}-more", "read", "--prefix", prefix)
        for role in f"{name}-more", *roles:
            lab.root("user", "grant-role", name, role)
        return f"{lab.folder}/{name}/credentials"

    def sealed(self):
        """The packed tree has a single entry, whose value follows its key and a length of one or two bytes."""
        kv, = self.lab.store.call("/v3/kv/range", {"key": b64(KEPT + "0000000002")})["kvs"]
        rest = base64.b64decode(kv["value"]).partition(b"/db/password")[2]
        return base64.b64encode(rest[2 if rest[0] > 127 else 1:]).decode()

    def ask_everywhere(self, credentials):
        """All that this login gets through JSON, gRPC, API v2, the page and the command line."""
        store, words = self.lab.store, flags(credentials)
        tls = ssl.create_default_context(cafile=words[words.index("--cacert") + 1])
        tls.load_cert_chain(words[words.index("--cert") + 1], words[words.index("--key") + 1])
        ranges = [(b"\0", b"\0"), (b"/", b"0"), (b"/db/password", b""), (KEPT.encode(), KEPT[:-1].encode() + b"0")]
        seen = []
        with Client(store.client_port, tls=tls, host=store.host) as client:
            calls = [("/v3/kv/range", {"key": b64(key), "range_end": b64(end)}) for key, end in ranges]
            calls += [("/v3/site/unseal", {"sealed": [self.sealed()]}), ("/v3/journal/audit", {}), ("/v3/auth/user/get", {"name": "_old_secrets"})]
            for path, body in calls:
                with contextlib.suppress(Refused):
                    seen.append(json.dumps(client.call(path, body)))
        for path in "/overview", "/v2/keys/?recursive=true", "/v2/keys/db/password":
            with contextlib.closing(http.client.HTTPSConnection(store.host, store.client_port, context=tls)) as connection:
                connection.request("GET", path)
                seen.append(connection.getresponse().read().decode())
        tls.set_alpn_protocols(["h2"])
        with contextlib.closing(Connection(store.host, store.client_port, tls)) as connection:
            for key, end in ranges:
                connection.send("/etcdserverpb.KV/Range", bytes([10, len(key)]) + key + bytes([18, len(end)]) + end)
                seen.append(connection.receive()[1].decode(errors="replace"))
        for command in (["log", "--prefix", "", "--with-secrets"], ["log", "--audit"], ["export", "/", "--with-secrets"],
                        ["site", "diff", "1", "2"], ["site", "log", "-o", "json"], ["rollback", "--dry-run", "--debug"]):
            done = decree(*command, *words, endpoints=store.url)
            seen.append(done.stdout + done.stderr)
        return "\n".join(seen)

    def test_only_a_deployer_who_may_read_the_key_finds_it(self):
        first, newcomer = self.lab.agents[0], self.lab.join("b")[0]
        until(LIMIT_S, "the new host has the secret", lambda: self.lab.files() == [NEW] * 2)
        logins = {"host": first.credentials, "new host": newcomer.credentials, "narrow deployer": self.add_user("ci", "_deploy"),
                  "reader": self.add_user("reader", prefixes=[""]), "deployer": self.add_user("ann", "_deploy", prefixes=["/db/"])}
        for name, credentials in logins.items():
            with self.subTest(name):
                seen = self.ask_everywhere(credentials)
                self.assertEqual(any(form in seen for form in forms_of(OLD)), name == "deployer")
                self.assertEqual(any(form in seen for form in forms_of(NEW)), name != "narrow deployer")
        for words in ["get", "--prefix", ""], ["log", "--prefix", "", "--with-secrets"], ["log", "--audit"]:
            self.assertNotIn(OLD, self.lab.run(*words, errors="replace") + self.lab.store.log())

    def test_root_destroys_them(self):
        lab = self.lab
        lab.root("user", "delete", "_old_secrets")
        self.assertIn("decree rollback 1 --keep-secrets", lab.run("rollback", "--yes", code=1))
        self.assertEqual((lab.versions(), lab.files()), ([2, 1], [NEW]))
        self.supply("third")
        self.compact()
        lab.run("rollback", "--yes")
        self.assertEqual(lab.files(), [NEW])

    def test_they_go_with_their_version(self):
        self.assertEqual(self.kept_versions(), [1, 2])
        self.lab.agents[0].stop()
        for n in range(19):
            self.lab.write({"values.yaml": f"web/a: {n}"})
            self.lab.apply("--write-first", "--no-plan")
        self.assertEqual(self.kept_versions(), [2])


class LargeRenewals(OldSecretsCase):
    """The old and the new secrets together do not fit into the txn of a version."""

    def renew(self, n, size):
        texts = {f"c{i}": os.urandom(size // 2).hex() for i in range(n)}
        write_files(self.lab.site.parent / "secrets/certs", texts)
        self.lab.apply("--secrets", str(self.lab.site.parent / "secrets"))
        return texts

    def roll_back_renewal(self, lab, n, size):
        self.lab = lab
        lab.write({"site.conf": "secret = /certs/\n", "web/templates/cert": "{{.value}}",
                   "web/conf.d/certs.conf": f"[files certs]\neach = /certs\nsrc = cert\ndest = {lab.folder}/{{{{.host}}}}/{{{{.name}}}}\n"})
        host, = lab.join("a")
        old = self.renew(n, size)
        self.renew(n, size)
        self.compact()
        lab.run("rollback", "--yes")
        self.assertEqual([name for name, text in old.items() if read(host.dir, name) != text], [])

    def test_on_decrees_store(self):
        self.roll_back_renewal(self.enterContext(SiteLab()), 50, 100_000)

    def test_on_etcd(self):
        self.roll_back_renewal(self.enterContext(EtcdLab()), 150, 5600)


class PreviousRelease(OldSecretsCase):
    def test_each_release_rolls_back_the_secrets_and_puts_of_the_other(self):
        with release(PREVIOUS):
            self.begin(self.enterContext(SiteLab()))
            self.supply(OLD)
            self.lab.run("put", "/web/a", "standing")
            self.supply(NEW)
        lab = self.lab
        self.compact()
        lab.run("rollback", "1")
        self.assertEqual((lab.files(), lab.value("/web/a")), ([OLD], "standing"))
        self.supply("third")
        lab.run("put", "/web/a", "one")
        self.compact()
        with release(PREVIOUS):
            lab.run("rollback", "3")
        self.assertEqual((lab.files(), lab.value("/web/a")), ([OLD], "one"))
