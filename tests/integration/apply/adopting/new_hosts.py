"""A host is set up by hand, as a how-to would, and adopted. Then a host without the program joins, installs the real
packages, and must answer alike, also after a reboot."""

import contextlib
import dataclasses
import json
import pathlib
import re
import unittest

from booted import connect
from cluster import TOP, until
from packaged_programs import OLD, PROGRAMS, PSQL
from rebooting_host import RebootingHost
from shipped_units import install, wait
from systemd_fleet import FleetCase
from workstation import Workstation

LIMIT_S = 120
PORTS = "ss -Hltun | awk '{print $1, $5}' | grep -E ':(%s)$' | grep -v ' 10[.]' | sort -u"  # without the host's own address


@dataclasses.dataclass
class HowTo:
    edits: str = ""     # beside the setting of PROGRAMS: another address, a removed default, a further path
    probe: str = "true"  # prints their effects
    shows: str = ""     # a pattern for that output
    lacks: dict = dataclasses.field(default_factory=dict)  # each path that the adoption must name, with the setup line for it
    verify: str = ""    # the line that must follow the port
    boot: str = "true"  # what these hosts need after each boot, since they have no tmpfiles.d and may not set all of the kernel


HOW_TOS = {
    "apache": HowTo("sed -i 's/^Listen 80$/Listen 8081/' ports.conf; a2dissite 000-default; a2dismod -f status; a2enmod headers;"
                    "mkdir /srv/shop; echo shop >/srv/shop/index.html;"
                    "printf 'DocumentRoot /srv/shop\\n<Directory /srv/shop>\\nRequire all granted\\n</Directory>\\n' >conf-enabled/shop.conf",
                    "curl -s localhost:8081 localhost:8081/server-status localhost; ls /etc/apache2/*-enabled", "^shop\nlost 4711",
                    {"/srv/shop": "mkdir -p /srv/shop; echo shop >/srv/shop/index.html"}, "http://localhost:8081/"),
    "bind": HowTo("echo 'OPTIONS=\"-4 -u bind\"' >/etc/default/named; install -d -o bind /var/log/dns; rm db.empty zones.rfc1918;"
                  "echo 'logging { channel c { file \"/var/log/dns/all\"; }; category default { c; }; };' >>named.conf.local",
                  PORTS % 53 + "; ls /var/log/dns /etc/bind/db.*", r"^(\S+ [\d.]+:53\n)+/etc",
                  {"/etc/default/named": "echo 'OPTIONS=\"-4 -u bind\"' >/etc/default/named", "/var/log/dns": "install -d -o bind /var/log/dns"}),
    "caddy": HowTo("mkdir /srv/shop; echo shop >/srv/shop/index.html; sed -i 's,^:80 ,:8081 ,; s,/usr/share/caddy,/srv/shop,' Caddyfile",
                   "curl -s localhost:8081 localhost", "^shop\n$", {"/srv/shop": "mkdir -p /srv/shop; echo shop >/srv/shop/index.html"},
                   "http://localhost:8080/"),
    "chrony": HowTo("rm conf.d/README", "ls /etc/chrony/conf.d", "^$", {"/etc/default/chrony": PROGRAMS["chrony"].prepare.split(";", 1)[1] + "; systemctl daemon-reload"}),
    "dnsmasq": HowTo("printf 'listen-address=127.0.0.1\\nbind-interfaces\\naddn-hosts=/srv/hosts\\n' >>shop.conf; rm README; echo 192.0.2.1 db >/srv/hosts",
                     PORTS % 53 + "; dig +short @127.0.0.1 db", "^tcp 127.0.0.1:53\n.*\n192.0.2.1", {"/srv/hosts": "echo 192.0.2.1 db >/srv/hosts"}),
    "dovecot": HowTo("mkdir /srv/mail; echo 'mail_location = maildir:/srv/mail/%u' >local.conf; rm conf.d/90-quota.conf",
                     PORTS % 143 + "; ls /etc/dovecot/conf.d", "^tcp 127.0.0.1:143\n[^t]", {"/srv/mail": "mkdir -p /srv/mail"}),
    "fail2ban": HowTo("rm filter.d/3proxy.conf", "ls /etc/fail2ban/filter.d/3*", "^$", boot="touch /var/log/auth.log"),
    "haproxy": HowTo("sed -i /503.http/d haproxy.cfg; rm errors/503.http", "ls /etc/haproxy/errors/503*", "^$"),
    "keepalived": HowTo(),
    "logrotate": HowTo("rm dpkg", "ls /etc/logrotate.d/dpkg", "^$"),
    "mariadb": HowTo("echo 'bind-address = 0.0.0.0' >>mariadb.conf.d/shop.cnf; rm conf.d/mysqldump.cnf", PORTS % 3306, "0.0.0.0:3306",
                     boot=PROGRAMS["mariadb"].prepare),
    "nftables": HowTo(),
    "nginx": HowTo("rm sites-enabled/default; mkdir /var/log/shop;"
                   "echo 'server { listen 127.0.0.1:80; access_log /var/log/shop/access.log; return 200 shop; }' >conf.d/main.conf",
                   PORTS % 80 + "; curl -s 127.0.0.1", "^tcp 127.0.0.1:80\nshop$", {"/var/log/shop": "mkdir -p /var/log/shop"}),
    "pgbouncer": HowTo("sed -i 's/^listen_addr = .*/listen_addr = */' pgbouncer.ini", PORTS % 6432, "0.0.0.0:6432", boot=PROGRAMS["pgbouncer"].prepare),
    "php-fpm": HowTo("mv pool.d/www.conf pool.d/shop.conf", "ls /etc/php/*/fpm/pool.d", "^shop.conf\n$", boot=PROGRAMS["php-fpm"].prepare),
    "postfix": HowTo("postconf inet_interfaces=loopback-only inet_protocols=ipv4 myhostname=mail.example", PORTS % 25, "^tcp 127.0.0.1:25\n$"),
    "postgresql": HowTo("echo \"listen_addresses = '*'\" >>$(echo */main/postgresql.conf)", f"{PSQL} -c 'show listen_addresses'", r"^\*"),
    "prometheus": HowTo("echo 'ARGS=--web.listen-address=127.0.0.1:9091' >/etc/default/prometheus", PORTS % "909.", "^tcp 127.0.0.1:9091\n$",
                        {"/etc/default/prometheus": "echo ARGS=--web.listen-address=127.0.0.1:9091 >/etc/default/prometheus"},
                        "http://127.0.0.1:9091/-/ready"),
    "redis": HowTo("sed -i 's/^bind .*/bind 0.0.0.0/' redis.conf", PORTS % 6379, "0.0.0.0:6379"),
    "rsyslog": HowTo("mkdir /var/log/shop; echo 'local3.* /var/log/shop/all.log' >>shop.conf", lacks={"/var/log/shop": "mkdir -p /var/log/shop"}),
    "sshd": HowTo("echo Authorized use only. >/etc/banner; printf 'Port 22\\nPort 2222\\nBanner /etc/banner\\n' >>sshd_config", PORTS % 2222, ":2222",
                  {"/etc/banner": "echo Authorized use only. >/etc/banner"}),
    "sudo": HowTo("rm README", "ls /etc/sudoers.d", "^shop\n$"),
    "sysctl": HowTo("rm README.sysctl", "ls /etc/sysctl.d/README*", "^$", boot=PROGRAMS["sysctl"].prepare + "; systemctl restart systemd-sysctl"),
    "unbound": HowTo("echo ' interface: 0.0.0.0' >>unbound.conf", PORTS % 53, "0.0.0.0:53"),
}
OTHER_PORTS = {"apache": ("localhost/", "localhost:8081/"), "prometheus": ("9090", "9091")}

# Packs the installed packages again, offers them to apt, and purges them. The path may belong to a further package.
TAKE_AWAY = """
export DEBIAN_FRONTEND=noninteractive SUDO_FORCE_REMOVE=yes
rm -rf /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/* /var/lib/apt/lists/*; mkdir /srv/debs
for name in $names; do
    top=/tmp/packages/$name; mkdir -p $top/DEBIAN
    dpkg -L $name | grep '^/..' | while read -r path; do
        if [ -d "$path" ] && [ ! -L "$path" -o "$(dirname "$path")" = / ]; then mkdir -p "$top$path"; else echo ".$path"; fi
    done | tar -C / -c --ignore-failed-read --no-recursion -T - | tar -C $top -x
    dpkg -s $name | sed -e '/^Status:/d' -e '/^Conffiles:/d' -e '/^ \\//d' >$top/DEBIAN/control
    for part in conffiles config templates triggers preinst postinst prerm postrm; do
        ! file=$(dpkg-query --control-path $name $part 2>/dev/null | grep . || ls /var/lib/dpkg/info/$name.$part) || cp $file $top/DEBIAN/$part
    done
    dpkg-deb -Znone --build $top /srv/debs
done
rm -r /tmp/packages; cd /srv/debs; dpkg-scanpackages . >Packages
echo 'deb [trusted=yes] file:/srv/debs ./' >/etc/apt/sources.list
dpkg --purge --force-depends $names
"""
UNIT_HAS_STARTED = "39f53479d3a045ac8e11786248231fbf"  # in systemd's catalog of messages


def documented_row(name):
    """The paths of the program on Debian, and what a change does."""
    page = pathlib.Path(TOP, "docs/reference/adoption.md").read_text(encoding="utf-8")
    cells = re.search(rf"^\| {name} \|.*", page, re.M | re.I)[0].split("|")
    return re.findall("`(.*?)`", cells[2]), cells[4]


class AdoptionCase(FleetCase):
    def need_package(self, p):
        if not list(pathlib.Path("/").glob(p.path[1:])):
            self.skipTest(f"needs the package of {p.path}")

    def adopt(self, path):
        report = json.loads(self.decree(f"adopt {path} /srv/site -o json"))
        self.flags = "--strict" + " --secrets /srv/site-secrets" * (self.first.run("test -d /srv/site-secrets", check=False).returncode == 0)
        self.service = f"/srv/site/web/conf.d/{report['service']}.conf"
        return report


class Twins(AdoptionCase):
    def answers(self, host, name):
        usual = PROGRAMS[name].probe.replace(*OTHER_PORTS.get(name, ("", "")))
        return OLD in host.run(usual, check=False).stdout, host.run(f"set +e; {HOW_TOS[name].probe}", check=False).stdout

    def set_up_by_hand(self, name):
        p, how_to = PROGRAMS[name], HOW_TOS[name]
        (host,) = self.start_fleet(1)
        host.run(f"rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf; {p.prepare}")
        host.run(f"umask 022; cd {p.path} || cd /etc; tee -a {p.file}; {how_to.edits}", input=f"{p.setting}\n")
        if p.unit:
            host.run(f"systemctl daemon-reload; systemctl start {p.unit}; systemctl enable $(echo {p.unit} | sed 's/@.*//')")
        until(LIMIT_S, "the first host works", lambda: self.answers(host, name)[0], 0.2)
        self.assertRegex(self.answers(host, name)[1], how_to.shows or "^")

    def switch_suggestions_on(self, name):
        """Returns the packages of the setup."""
        self.first.run(r"sed -i -E 's/^# (setup|\[unit)/\1/' /srv/site/web/conf.d/*.conf")
        text = self.first.run(f"cat {self.service}").stdout
        further = "".join(f"setup = {line}\n" for line in HOW_TOS[name].lacks.values())
        for path in self.first.run("ls /srv/site/web/conf.d/*.conf").stdout.split():
            self.first.write(path, re.sub("--no-upgrade.*\n", lambda line: line[0] + further, self.first.run(f"cat {path}").stdout))
        self.first.run("rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/*")
        return " ".join(name for name in " ".join(re.findall("--no-upgrade (.*)", text)).split() if name != "systemd")

    def packages_and_starts(self, name):
        starts = f"journalctl -q -o cat MESSAGE_ID={UNIT_HAS_STARTED} UNIT={PROGRAMS[name].unit}.service | wc -l"
        return self.first.run("dpkg-query -W").stdout, int(self.first.run(f"journalctl --sync; {starts}").stdout)

    def adopt_further_paths(self, name):
        service = self.service
        for path in documented_row(name)[0][1:]:
            if self.first.run(f"test -e {path}", check=False).returncode == 0:
                self.adopt(path)
        self.service = service

    def join_bare_host(self, name, packages):
        host = self.enterContext(RebootingHost("web2"))
        connect(self.first, host)
        self.hosts.append(host)
        host.run("rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf;" + HOW_TOS[name].boot)
        if packages:
            host.run(f"names='{packages}'{TAKE_AWAY}", timeout=600)
        token = self.decree("token create --agent --group web").split()[-1]
        install(host, f"role = agent\nservices-from-store = yes\njoin = {token}\n")
        host.run("mkdir -p /etc/systemd/system/multi-user.target.wants; systemctl enable --now decreed-agent")
        return host

    def await_twin(self, host, name):
        expected = self.answers(self.first, name)
        with contextlib.suppress(AssertionError):
            until(LIMIT_S, "the twin", lambda: "2 hosts, 2 ok" in self.first.run("decree status", check=False).stdout
                  and self.answers(host, name) == expected, 0.5)
        why = self.first.run("decree why", check=False).stdout
        self.assertEqual(self.answers(host, name), expected, why + host.journal("-n 30"))
        self.assertIn("2 hosts, 2 ok", self.decree("status"), why)

    def follow(self, name):
        self.need_package(PROGRAMS[name])
        self.set_up_by_hand(name)
        report = self.adopt(PROGRAMS[name].path)
        self.assertEqual((report["failed"], [row["path"] for row in report["lacking"]]), ({}, sorted(HOW_TOS[name].lacks)))
        self.assertIn(HOW_TOS[name].verify, self.first.run(f"grep ^verify {self.service}", check=False).stdout)
        self.adopt_further_paths(name)
        expected, (installed, starts) = self.answers(self.first, name), self.packages_and_starts(name)
        self.apply({}, self.flags)
        packages = self.switch_suggestions_on(name)
        self.apply({}, self.flags)
        self.assertEqual(self.packages_and_starts(name)[0], installed)
        self.assertLessEqual(self.packages_and_starts(name)[1] - starts, 0 if "reloads" in documented_row(name)[1] else 1)
        self.assertEqual(self.answers(self.first, name), expected)

        host = self.join_bare_host(name, packages)
        self.await_twin(host, name)
        host.reboot(self.first)
        connect(self.first, host)
        host.run(HOW_TOS[name].boot + (f"; ! systemctl is-enabled {PROGRAMS[name].unit} || systemctl start {PROGRAMS[name].unit}" * (HOW_TOS[name].boot != "true")))
        self.await_twin(host, name)


for recipe in PROGRAMS:
    setattr(Twins, f"test_{recipe.replace('-', '_')}", lambda self, name=recipe: self.follow(name))


class MissingRoot(AdoptionCase):
    """The new host has nginx with the defaults of its package, but lacks /srv/shop."""

    PAGE = "mkdir -p /srv/shop; echo shop >/srv/shop/index.html"

    def adopt_shop(self, verify):
        (first,) = self.start_fleet(1)
        first.run(f"cd /etc/nginx; rm sites-enabled/default; {self.PAGE}; echo 'server {{ listen 80; root /srv/shop; }}' >conf.d/shop.conf; systemctl start nginx")
        self.adopt("/etc/nginx")
        first.run(f"sed -i 's,^verify.*,verify = {verify}\\nverify_timeout = 2s,' {self.service}")
        self.apply({}, "--strict")

    def join(self, before="true", group="web"):
        host = self.enterContext(RebootingHost("web2"))
        connect(self.first, host)
        token = self.decree(f"token create --agent --group {group}").split()[-1]
        install(host, f"role = agent\nservices-from-store = yes\njoin = {token}\n")
        host.run(f"{before}; systemctl start nginx decreed-agent")
        return host

    def expect_kept_files(self, host):
        wait(self.first, "decree hosts | grep -E '^web2 +(down|refused)'")
        self.assertIn("404", host.run("curl -s localhost").stdout)
        self.assertNotRegex(host.journal(), "putting the previous files back")
        why = self.first.run("decree why", check=False).stdout
        self.assertRegex(why, "(?s)has never worked on web2.*add a line 'setup'")
        self.assertNotIn("restart", why.split("has never worked")[1])

    def expect_shop(self, host):
        wait(self.first, "decree status | grep '2 hosts, 2 ok'")
        self.assertEqual(host.run("curl -s localhost").stdout, "shop\n")

    def test_the_files_stay_until_a_setup_brings_the_directory(self):
        self.adopt_shop("http://localhost/")
        host = self.join()
        self.expect_kept_files(host)
        self.first.run(f"sed -i '/^check/i setup = {self.PAGE}' {self.service}")
        self.apply({})
        self.expect_shop(host)

    def test_no_verify_runs_with_the_defaults_and_a_directory_by_hand_is_enough(self):
        self.adopt_shop("sh -c \"ls /etc/nginx/sites-enabled >>/run/seen; curl -fs localhost\"")
        host = self.join()
        self.expect_kept_files(host)
        self.assertEqual(host.run("cat /run/seen").stdout, "")
        host.run(self.PAGE)
        self.expect_shop(host)

    def test_a_service_that_gets_its_files_after_a_restart_of_the_agent_keeps_them_too(self):
        self.adopt_shop("http://localhost/")
        self.first.run(f"sed -i '/^check/i setup = test ! -e /run/no-mirror' {self.service}")
        self.apply({"web/conf.d/motd.conf": "[file motd]\nsrc = motd\ndest = /etc/motd.shop\n", "web/templates/motd": "hello\n"})
        host = self.join("touch /run/no-mirror")
        wait(host, "test -e /etc/motd.shop")
        host.run("systemctl stop decreed-agent; rm /run/no-mirror; systemctl start decreed-agent")
        wait(self.first, "decree hosts | grep '^web2 .*404'")
        self.expect_kept_files(host)

    def test_a_host_that_was_configured_by_hand_rolls_back_to_its_own_files(self):
        self.adopt_shop("http://localhost/")
        host = self.join("rm /etc/nginx/sites-enabled/default; echo 'server { listen 80; return 200 own; }' >/etc/nginx/conf.d/shop.conf")
        wait(self.first, "decree hosts | grep -E '^web2 +refused'")
        self.assertEqual(host.run("curl -s localhost").stdout, "own")

    def test_a_host_with_services_rolls_back_to_the_files_that_a_further_group_replaces(self):
        self.adopt_shop("http://localhost/")
        self.apply({"base/conf.d/motd.conf": "[file motd]\nsrc = motd\ndest = /etc/motd.shop\n", "base/templates/motd": "hello\n"})
        host = self.join(group="base")
        wait(self.first, "decree status | grep '2 hosts, 2 ok'")
        self.decree("group add web web2")
        wait(self.first, "decree hosts | grep -E '^web2 +refused'")
        host.run("test -e /etc/nginx/sites-enabled/default; curl -fs localhost")


class Aliases(AdoptionCase):
    def test_postfix_names_edited_aliases(self):
        self.need_package(PROGRAMS["postfix"])
        self.start_fleet(1)
        for line, lacking in ("# a comment", []), ("root: ops@example.org", ["/etc/aliases"]):
            self.first.run(f"rm -rf /srv/site*; printf 'postmaster:\\troot\\n{line}\\n' >/etc/aliases")
            self.assertEqual([row["path"] for row in self.adopt("/etc/postfix")["lacking"]], lacking)


class Reports(AdoptionCase):
    def test_the_files_of_packages_name_no_path_that_a_new_host_would_lack(self):
        """Each file gets a further line break, since adoption reads only the files that it copies."""
        self.start_fleet(1)
        self.first.run("rm -f /var/www/html/index.html")  # nothing tells Apache's page from an edited page
        named = {}
        for name, p in PROGRAMS.items():
            if not list(pathlib.Path("/").glob(p.path[1:])):
                continue
            self.first.run(f"rm -rf /srv/site*; find {p.path} -type f -size +0 -exec sh -c 'for f; do echo >>$f; done' - {{}} +")
            done = self.first.run(f"decree adopt {p.path} /srv/site", check=False)
            self.assertTrue(done.returncode == 0 or "no further file" in done.stderr, done.stderr)
            named.update({line: name for line in done.stdout.splitlines() if "would lack" in line or line.startswith("removed")})
        self.assertFalse(named, "\n".join(f"{name}: {line}" for line, name in named.items()))

    def test_it_says_what_a_new_host_needs_and_a_later_fetch_keeps_the_removal(self):
        self.start_fleet(1)
        self.first.run("cd /etc/nginx; rm sites-enabled/default koi-win; echo shop >/var/www/html/shop.html; systemctl enable --now nginx;"
                       "echo 'server { listen 80; root /var/www/html; } # root /home/nobody;' >conf.d/shop.conf; mkdir /home/nobody")
        said = self.decree("adopt /etc/nginx /srv/site")
        for line in ("removed  /etc/nginx/koi-win", "removed  /etc/nginx/sites-enabled/default",
                     "A new host would lack /var/www/html/shop.html, a file of root:root, named in /etc/nginx/conf.d/shop.conf.",
                     "For a new host, remove the # before setup and [unit nginx.service] in web/conf.d/nginx.conf.",
                     "Adoption takes no users, and nothing outside its path."):
            self.assertIn(line, said.splitlines())
        self.assertNotIn("nobody", said)
        started = self.first.show("nginx", "ExecReload")
        self.apply({}, "--strict")
        self.assertEqual(self.first.show("nginx", "ExecReload"), started)
        again = self.decree("adopt /etc/nginx /srv/site")
        self.assertIn("The site stays as it is.", again)
        self.assertNotIn("new host", again)
        self.assertNotIn("extra", self.apply({"web/files/nginx/conf.d/shop.conf": "server { listen 81; }\n"}, "--dry-run"))

    def test_a_later_host_keeps_a_deleted_default_and_a_deleted_copy_gives_the_file_of_the_package(self):
        station = Workstation(self, self.start_fleet(3))
        shipped = self.first.run("cat /etc/nginx/proxy_params").stdout
        self.first.run("echo '# edited' >>/etc/nginx/proxy_params")
        for host in self.hosts:
            host.run("systemctl start nginx" + "; rm /etc/nginx/koi-win" * (host.name != "web3"))
        station.type("decree adopt web1,web2:/etc/nginx site; decree adopt web3:/etc/nginx site; decree apply site --yes --strict")
        self.assertEqual([host.run("test -e /etc/nginx/koi-win", check=False).returncode for host in self.hosts], [1, 1, 0])
        station.type("rm site/web/hosts/web1/nginx/proxy_params; decree apply site --yes --strict")
        self.assertEqual(self.first.run("cat /etc/nginx/proxy_params").stdout, shipped)


if __name__ == "__main__":
    unittest.main()
