"""Adopts the real package of each recipe on two hosts, and edits no service file. The program's behaviour judges."""

import json
import os
import pathlib
import re
import shlex
import unittest

from cluster import TOP, until
from packaged_programs import NEW, OLD, PROGRAMS, PSQL
from systemd_fleet import FleetCase


class AdoptionCase(FleetCase):
    def start(self, p, count=2):
        if not list(pathlib.Path("/").glob(p.path[1:])):
            self.skipTest(f"needs the package of {p.path}")
        for host in self.start_fleet(count):
            host.run(f"rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf; {p.prepare}")
            host.run(f"umask 022; cd {p.path} || cd /etc; tee -a {p.file}", input=f"{p.setting}\n")
            if p.unit:
                host.run(f"systemctl daemon-reload; systemctl start {p.unit}")
        self.wait_for(p, OLD)

    def adopt(self, path):
        self.report = json.loads(self.decree(f"adopt {path} /srv/site -o json"))
        self.assertEqual(self.report["failed"], {})
        self.flags = "--strict --secrets /srv/site-secrets" if "secrets" in self.report else "--strict"
        self.assertNotIn("note", self.decree(f"check /srv/site {self.flags}"))

    def change(self, file, script, code=0):
        """Runs sed on the adopted file, which may be a secret."""
        name = self.report["service"]
        self.first.run(f"sed -i {shlex.quote(script)} $(ls /srv/site/web/files/{name}/{file} ||"
                       f" ls /srv/site-secrets/private/web/{name}/{re.sub('[./_]', '-', file)})")
        return self.apply({}, self.flags, code)

    def wait_for(self, p, value):
        for host in self.hosts:
            until(60, f"{host.name}: {p.probe} prints {value}", lambda: value in host.run(p.probe, check=False).stdout, 0.2)


class Recipes(AdoptionCase):
    def test_each_recipe_has_a_row(self):
        self.assertEqual(set(os.listdir(f"{TOP}/cli/survey/recipes")), {f"{name}.conf" for name in (*PROGRAMS, "host")})

    def follow(self, name):
        def state():
            unit = f"systemctl show -p InvocationID -p ExecReload {p.unit}" if p.unit else ""
            return [host.run(f"find {p.path} ! -type d -printf '%p %i %C@\\n'; {unit}").stdout for host in self.hosts]

        p = PROGRAMS[name]
        self.start(p)
        before = state()
        self.adopt(p.path)
        self.assertEqual(self.report["recipe"], name)
        if name != "sysctl":
            self.first.run("dpkg -s $(sed -n 's/^# setup .*--no-upgrade//p' /srv/site/web/conf.d/* | grep . || echo none-at-all)")
        self.assertLess(len(self.apply({}, self.flags).splitlines()), 50)
        self.assertEqual(state(), before)

        self.change(p.file, f"s/{OLD}/{NEW}/")
        self.wait_for(p, NEW)
        before = state()
        self.assertIn(p.words, self.change(p.file, "$a\\\n" + p.typo.replace("\n", "\\n"), code=6))
        self.assertEqual(state(), before)
        self.decree("rollback 1 --yes")
        self.wait_for(p, OLD)


for recipe in PROGRAMS:
    setattr(Recipes, f"test_{recipe.replace('-', '_')}", lambda self, name=recipe: self.follow(name))


class Details(AdoptionCase):
    def test_a_database_refuses_what_its_reload_would_ignore(self):
        self.start(PROGRAMS["postgresql"], 1)
        self.adopt("/etc/postgresql/*/main")
        self.apply({}, self.flags)
        self.assertRegex(self.change("pg_hba.conf", "$alocal all all trsut", code=6),
                         r"invalid authentication method.*\n +postgresql@\d+-main.service is now running")
        self.change("pg_hba.conf", "$d")
        self.assertIn("could not be applied", self.change("postgresql.conf", "$amax_connections = 77", code=6))
        self.first.run("sed -i s/reload-or-restart/restart/ /srv/site/web/conf.d/main.conf")
        self.apply({}, self.flags)
        self.assertEqual(self.first.run(f"{PSQL} -c 'show max_connections'").stdout, "77\n")

    def test_sshd_takes_a_change_behind_its_socket(self):
        p = PROGRAMS["sshd"]
        self.start(p, 1)
        self.first.run("systemctl stop ssh; systemctl enable --now ssh.socket")
        self.wait_for(p, OLD)
        self.adopt(p.path)
        self.apply({}, self.flags)
        self.change(p.file, f"s/{OLD}/{NEW}/")
        self.wait_for(p, NEW)
        self.decree("rollback 1")
        self.wait_for(p, OLD)
        self.assertEqual(self.first.show("ssh.socket", "ActiveState"), "active")

    def test_a_mail_server_rebuilds_its_tables(self):
        self.start(PROGRAMS["postfix"], 1)
        self.first.run("cd /etc/postfix; echo ann bob >virtual; postmap virtual;"
                       "postconf myhostname=web1.example 'virtual_alias_maps=hash:$config_directory/virtual'")
        self.adopt("/etc/postfix")
        self.assertEqual([row["path"] for row in self.report["host_specific"]], ["/etc/postfix/main.cf"])
        self.apply({}, self.flags)
        self.change("virtual", "s/bob/eve/")
        self.assertEqual(self.first.run("postmap -q ann /etc/postfix/virtual").stdout, "eve\n")

    def test_a_packaged_file_is_public_unless_it_is_for_credentials(self):
        self.start(PROGRAMS["chrony"], 1)
        self.first.run(PROGRAMS["pgbouncer"].prepare + "; rm -f /var/log/redis/* /var/log/postgresql/*; echo >/etc/pgbouncer/own.ini")
        said = "".join(self.decree(f"adopt /etc/{name} /srv/site") for name in ("redis/redis.conf", "pgbouncer", "chrony", "sudoers"))
        self.assertIn("left out /etc/pgbouncer/userlist.txt: it is for credentials", said)
        self.assertEqual(self.first.run("cd /srv/site-secrets/private/web; ls */*").stdout, "chrony/chrony-keys\n")
        self.apply({}, "--strict --secrets /srv/site-secrets")
        self.first.run("echo maxclients 77 >>/srv/site/web/files/redis/redis.conf")
        self.assertIn("+maxclients 77", self.apply({}, "--strict"))
        self.assertEqual(self.first.run("stat -c '%a %U' /etc/redis/redis.conf").stdout, "640 redis\n")


if __name__ == "__main__":
    unittest.main()
