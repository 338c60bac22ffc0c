"""Adopts the real package of each recipe on two hosts, and edits no service file. The program's behaviour judges."""

import dataclasses
import json
import os
import pathlib
import re
import shlex
import unittest

from cluster import TOP, until
from systemd_fleet import FleetCase


@dataclasses.dataclass
class Program:
    path: str          # for --from; may be a pattern
    unit: str          # or "" if there is no daemon
    file: str          # below the path; `setting` is appended to it before the adoption
    setting: str       # has OLD, which a good change replaces with NEW
    probe: str         # a command that prints the value in effect
    typo: str          # a further line for the file
    words: str         # of the program, about the typo
    prepare: str = ""


OLD, NEW = "4711", "4712"
PAGE = "curl -s localhost:8080"
RECORD = "dig +short +tries=1 @127.0.0.1 txt shop.test"
PSQL = "cd /; runuser -u postgres -- psql -XAt"

PROGRAMS = {
    "apache": Program("/etc/apache2", "apache2", "apache2.conf", 'ErrorDocument 404 "lost 4711"', "curl -s localhost/lost",
                      "KeepAlife On", "Invalid command 'KeepAlife'"),
    "bind": Program("/etc/bind", "named", "db.local", 'shop IN TXT "4711"', "dig +short @127.0.0.1 txt shop.localhost",
                    "www IN AA 127.0.0.1", "unknown RR type 'AA'",
                    "sed -i 's/dnssec-validation auto/recursion no; notify no; dnssec-validation no/' /etc/bind/named.conf.options; rndc-confgen -a"),
    "caddy": Program("/etc/caddy", "caddy", "Caddyfile", ':8080 {\n respond "is 4711"\n}', PAGE,
                     ":8081 {\n respnd a\n}", "unrecognized directive: respnd"),
    # These hosts may not set the clock.
    "chrony": Program("/etc/chrony", "chrony", "chrony.conf", "allow 127.0.0.1\nport 4711", "ss -Hlun",
                      "makestp 1 3", "Invalid directive",
                      "sed -i '/^pool/d' /etc/chrony/chrony.conf; echo DAEMON_OPTS=-x >/etc/default/chrony;"
                      "sed -i /^Condition/d /lib/systemd/system/chrony.service"),
    "dnsmasq": Program("/etc/dnsmasq.d", "dnsmasq", "shop.conf", "txt-record=shop.test,4711", RECORD, "txt-recrod=a,b", "bad option"),
    "dovecot": Program("/etc/dovecot", "dovecot", "dovecot.conf", "listen = 127.0.0.1\nlogin_greeting = Mail4711",
                       "python3 -c \"import socket; print(socket.create_connection(('127.0.0.1', 143), 9).makefile().readline())\"",
                       "login_greting = a", "Unknown setting: login_greting", "echo ssl = no >/etc/dovecot/conf.d/10-ssl.conf"),
    "fail2ban": Program("/etc/fail2ban", "fail2ban", "jail.d/defaults-debian.conf", "maxretry = 4711", "fail2ban-client get sshd maxretry",
                        "bantime 10m", "parsing errors", "touch /var/log/auth.log"),
    "haproxy": Program("/etc/haproxy", "haproxy", "haproxy.cfg",
                       "frontend f\n bind :8080\n http-request return content-type text/plain string 4711", PAGE,
                       " bnd :8081", "unknown keyword 'bnd'"),
    "keepalived": Program("/etc/keepalived", "keepalived", "keepalived.conf", "static_routes {\n blackhole 192.0.2.0/24 metric 4711 no_track\n}",
                          "ip route", "global_defs {\n routr_id a\n}", "Unknown keyword 'routr_id'"),
    "logrotate": Program("/etc/logrotate.d", "", "shop", "/var/log/shop.log {\n missingok\n rotate 4711\n}",
                         "logrotate -d /etc/logrotate.conf 2>&1 | grep 'pattern: /var/log/shop'", "weeekly", "unknown option 'weeekly'"),
    "mariadb": Program("/etc/mysql", "mariadb", "mariadb.conf.d/shop.cnf", "[mysqld]\nmax_allowed_packet = 16M\nwait_timeout = 4711",
                       "mariadb -e 'select @@global.wait_timeout'", "max_conections = 5", "unknown variable 'max_conections=5'",
                       "install -d -o mysql /run/mysqld"),
    "nftables": Program("/etc/nftables.conf", "nftables", "nftables.conf", "add rule inet filter input tcp dport 4711 drop", "nft list ruleset",
                        "add rule inet filter input tcp dprt 1 drop", "syntax error"),
    "nginx": Program("/etc/nginx", "nginx", "conf.d/shop.conf", "server { listen 8080; return 200 4711; }", PAGE,
                     "server { lisen 8081; }", 'unknown directive "lisen"'),
    "pgbouncer": Program("/etc/pgbouncer", "pgbouncer", "pgbouncer.ini", "max_client_conn = 4711",
                         f"{PSQL} -p 6432 -U pgbouncer -c 'show config'", "pool_mod = session", "unknown parameter",
                         "install -d -o postgres /run/postgresql"),
    "php-fpm": Program("/etc/php/*/fpm", "$(basename /lib/systemd/system/php*-fpm.service)", "pool.d/www.conf",
                       "ping.path = /ping\nping.response = 4711",
                       "SCRIPT_NAME=/ping SCRIPT_FILENAME=/ping REQUEST_METHOD=GET cgi-fcgi -bind -connect /run/php/php?*-fpm.sock",
                       "pm.max_childs = 5", "unknown entry 'pm.max_childs'", "mkdir -p /run/php"),
    "postfix": Program("/etc/postfix", "postfix@-", "main.cf", "mail_name = Mail4711",
                       "python3 -c \"import socket; print(socket.create_connection(('127.0.0.1', 25), 9).recv(99))\"",
                       "relayhots = a", "unused parameter: relayhots"),
    "postgresql": Program("/etc/postgresql", "postgresql@$(ls /etc/postgresql)-main", "*/main/postgresql.conf", "work_mem = 4711kB",
                          f"{PSQL} -c 'show work_mem'", "work_men = 1MB", 'unrecognized configuration parameter "work_men"'),
    "prometheus": Program("/etc/prometheus", "prometheus", "prometheus.yml", "  - job_name: shop4711", "curl -s localhost:9090/api/v1/status/config",
                          "    scrape_intervl: 5s", "field scrape_intervl not found"),
    "redis": Program("/etc/redis", "redis-server", "redis.conf", "maxclients 4711", "redis-cli config get maxclients",
                     "maxclents 5", "Bad directive or wrong number of arguments"),
    "rsyslog": Program("/etc/rsyslog.d", "rsyslog", "shop.conf", 'module(load="imudp")\ninput(type="imudp" address="127.0.0.1" port="4711")',
                       "ss -Hlun", 'input(type="imudp" port="1" adress="a")', "parameter 'adress' not known",
                       "sed -i /imklog/d /etc/rsyslog.conf; ln -s /lib/systemd/system/rsyslog.service /etc/systemd/system/syslog.service"),
    "sshd": Program("/etc/ssh", "ssh", "sshd_config", "VersionAddendum shop4711", "ssh-keyscan -t ed25519 127.0.0.1 2>&1 | grep SSH-",
                    "PermitRootLogn no", "Bad configuration option: PermitRootLogn",
                    "rm /etc/ssh/ssh_host_*; ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key"),
    "sudo": Program("/etc/sudoers.d", "", "shop", "nobody ALL=(ALL) /bin/echo 4711", "sudo -l -U nobody", "nobody ALL /bin/true", "syntax error",
                    "install -m 440 /dev/null /etc/sudoers.d/shop"),
    # Only the settings of the host's own network become writable.
    "sysctl": Program("/etc/sysctl.d", "systemd-sysctl", "shop.conf", "net.ipv4.tcp_keepalive_time = 4711", "sysctl net.ipv4.tcp_keepalive_time",
                      "net.ipv4.ip_forwrd = 1", "cannot stat /proc/sys/net/ipv4/ip_forwrd",
                      "mount --bind /proc/sys/net /proc/sys/net; mount -o remount,bind,rw /proc/sys/net; rm -f /usr/lib/sysctl.d/*"),
    "unbound": Program("/etc/unbound", "unbound", "unbound.conf", "server:\n local-data: 'shop.test TXT \"4711\"'", RECORD,
                       " verbosty: 1", "unknown keyword 'verbosty'", "rm /etc/unbound/unbound.conf.d/root-*"),
}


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

    def adopt(self, path, command="adopt {} /srv/site"):
        self.report = json.loads(self.decree(f"{command.format(path)} -o json"))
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

    def test_a_mail_server_rebuilds_its_tables(self):
        self.start(PROGRAMS["postfix"], 1)
        self.first.run("cd /etc/postfix; echo ann bob >virtual; postmap virtual;"
                       "postconf myhostname=web1.example 'virtual_alias_maps=hash:$config_directory/virtual'")
        self.adopt("/etc/postfix", "init /srv/site --from {}")
        self.assertEqual([row["path"] for row in self.report["host_specific"]], ["/etc/postfix/main.cf"])
        self.apply({}, self.flags)
        self.change("virtual", "s/bob/eve/")
        self.assertEqual(self.first.run("postmap -q ann /etc/postfix/virtual").stdout, "eve\n")

    def test_a_packaged_file_is_public_unless_it_is_for_credentials(self):
        self.start(PROGRAMS["chrony"], 1)
        self.first.run(PROGRAMS["pgbouncer"].prepare + "; rm -f /var/log/redis/* /var/log/postgresql/*")
        said = "".join(self.decree(f"init /srv/site --from /etc/{name}") for name in ("redis", "pgbouncer", "chrony", "sudoers"))
        self.assertIn("left out /etc/pgbouncer/userlist.txt: it is for credentials", said)
        self.assertEqual(self.first.run("cd /srv/site-secrets/private/web; ls */*").stdout, "chrony/chrony-keys\n")
        self.apply({}, "--strict --secrets /srv/site-secrets")
        self.first.run("echo maxclients 77 >>/srv/site/web/files/redis/redis.conf")
        self.assertIn("+maxclients 77", self.apply({}, "--strict"))
        self.assertEqual(self.first.run("stat -c '%a %U' /etc/redis/redis.conf").stdout, "640 redis\n")


if __name__ == "__main__":
    unittest.main()
