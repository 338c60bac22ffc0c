"""A cluster of 0.8.0 has all that an apply now stops for. It keeps running after the upgrade."""

import os
import pathlib
import unittest
from unittest import mock

from cluster import until
from hazards import PASSWORD, PRIVATE_KEY, STOPPED, install, secrets, service
from releases import programs_of
from site_lab import LIMIT_S, SiteLab

RELEASE_WITHOUT_STOPS = "49401f50"
NAMES = "app", "db", "cert", "key", "admin", "left", "sudo", "shop"


class OldHazards(unittest.TestCase):
    def make_old_cluster(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.host, = lab.join("a")
        for name in "db", "cert":
            install(self.host, name)
        lab.write({"site.conf": "secret = /db/\nsecret = /tls/\nsecret = /admin/\n", "web/values.yaml": "admin/password: changeme\n",
                   "values.yaml": "web/a: one\nsudo: true\n", **service(lab, "db", '{{value "/db/password"}}\n'),
                   **service(lab, "cert", '{{value "/tls/cert"}}\n'), **service(lab, "key", PRIVATE_KEY.format("abc\n")),
                   **service(lab, "admin", '{{value "/admin/password"}}\n'), **service(lab, "left", "left\n"),
                   **service(lab, "sudo", "carl\n", "when = /sudo\n"), **service(lab, "shop", "root /one;\n")})
        self.given = secrets(lab, f"db/password: {PASSWORD}\nadmin/password: real-{PASSWORD}\ntls/cert: first-certificate\n")
        lab.apply(*self.given)
        lab.write({"web/conf.d/left.conf": None, "web/templates/left": None, "values.yaml": "web/a: one\nsudo: false\n"})
        lab.apply()
        pathlib.Path(self.host.dir, "shop").write_text("edited\n", encoding="utf-8")

    def files(self):
        paths = [pathlib.Path(self.host.dir, name) for name in NAMES]
        return {path.name: (path.read_text(encoding="utf-8"), path.stat().st_mode, path.stat().st_ino) for path in paths}

    def upgrade(self):
        self.lab.store.stop()
        self.lab.store.up()
        self.host.stop()
        self.host.start("--services-from-store")
        until(LIMIT_S, "it reports its files", lambda: self.lab.store.attempt("get", "_decree/hosts/a").stdout.count("public secret") == 3, 0.1)

    def test_they_block_nothing_but_their_own_change(self):
        with mock.patch.dict(os.environ, DECREE_BIN=programs_of(RELEASE_WITHOUT_STOPS)):
            self.make_old_cluster()
        lab, before = self.lab, self.files()
        self.upgrade()
        self.assertEqual(self.files(), before)

        new, = lab.join("b")
        until(LIMIT_S, "the new host has its files", lambda: all(os.path.exists(f"{new.dir}/{name}") for name in ("db", "key", "left")))
        lab.run("put", "/tls/cert", "second-certificate", "--wait")
        self.assertEqual(lab.files("cert"), ["second-certificate"] * 2)

        for word in "urgent", "again":
            lab.write({"values.yaml": f"web/a: {word}\nsudo: false\n"})
            told = lab.apply()
            self.assertEqual(lab.files(), [f"v1 {word}"] * 2)
            for hazard in "service db has a secret", "service cert has a secret", "service key has a secret", "hides the secret", "lacks the service web/left":
                self.assertIn(hazard, told)
        self.assertEqual({name: file for name, file in self.files().items() if name not in ("app", "cert")},
                         {name: file for name, file in before.items() if name not in ("app", "cert")})

        lab.write({"web/templates/db": 'password {{value "/db/password"}}\n', "web/templates/shop": "root /two;\n"})
        self.assertEqual([stop["kind"] for stop in lab.report(code=STOPPED)["stops"]], ["public secret", "lost edit"])
        for version in "1", "2", "3":
            lab.run("rollback", version)
        self.assertEqual(lab.files(), ["v1 urgent"] * 2)


if __name__ == "__main__":
    unittest.main()
