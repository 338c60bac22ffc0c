"""The units as they are shipped, under a real systemd, with a real nginx."""

import json
import re
import subprocess
import unittest

from booted import ENVIRONMENT, Host, connect
from cluster import until
from shipped_units import CONF, SOCKET, WAIT_S, install, wait, wait_show


def ports(host):
    return sorted(line.split()[3] for line in host.run("ss -Hltn").stdout.splitlines())


class Rollback(unittest.TestCase):
    def test_the_agents_unit_lets_a_file_come_back_with_its_privileges(self):
        with Host() as h:
            install(h)
            h.write("/etc/decree/conf.d/tool.conf", "[service]\nshell = yes\nreload = cat /etc/tool >>/run/seen; grep -q old /etc/tool\n"
                                                    "[file tool]\nsrc = tool\ndest = /etc/tool\n")
            h.write("/etc/decree/templates/tool", "new\n")
            describe = "cat /etc/tool; stat -c '%a %u %g' /etc/tool; getcap /etc/tool"
            before = h.run(f"echo old >/etc/tool; chown 7:8 /etc/tool; chmod 6750 /etc/tool; setcap cap_net_raw=ep /etc/tool; {describe}").stdout
            self.assertRegex(before, r"(?s)6750 7 8.*cap_net_raw")
            h.run("systemctl start decreed decreed-agent")
            wait(h, "grep -q new /run/seen && decree agent status | grep -q reload-failed")
            until(WAIT_S, "the file is as before", lambda: h.run(describe).stdout == before, 0.1)


class Store(unittest.TestCase):
    def test_the_life_of_a_single_member(self):
        with Host() as h:
            install(h)
            h.run("systemctl start decreed decreed-agent; decree put /a 1")
            wait_show(h, "decreed", "StatusText", "leader; members: 1")
            self.it_has_no_privilege(h)
            self.a_stranger_on_the_socket_has_no_right(h)
            self.a_stranger_forges_no_field_of_the_journal(h)
            self.clients_wait_through_a_restart(h)
            self.it_listens_only_where_the_options_say(h)
            self.only_a_passing_failure_is_tried_again(h)
            self.a_wrong_place_for_the_data_is_reported(h)
            self.the_socket_unit_must_agree_with_the_options(h)
            self.a_hanging_journal_stops_nothing(h)
            self.the_watchdog_ends_a_hanging_loop(h)

    def it_has_no_privilege(self, h):
        pid = h.show("decreed", "MainPID")
        self.assertRegex(h.run(f"cat /proc/{pid}/status").stdout, r"(?s)Uid:\t[1-9].*CapBnd:\t0+\n")
        for unit, most in ("decreed", 1.3), ("decreed-agent", 3.1):
            said = h.run(f"systemd-analyze security {unit}").stdout
            self.assertLessEqual(float(re.search(r"level for \S+ ([\d.]+)", said)[1]), most)
        h.run("systemctl reload decreed; decree get /a")
        self.assertEqual(h.show("decreed", "MainPID"), pid)

    def a_stranger_on_the_socket_has_no_right(self, h):
        """A58"""
        h.run(f"chmod 711 /var/lib/decree; chmod 666 {SOCKET}")
        for user in "root", "decree", "www-data", "nobody":
            said = h.run(f"setpriv --reuid={user} curl -sS --unix-socket {SOCKET} "
                         """http://localhost/v3/kv/range -d '{"key": "L2E="}'""").stdout
            self.assertIn("kvs" if user in ("root", "decree") else "error", json.loads(said), user)

    def a_stranger_forges_no_field_of_the_journal(self, h):
        wait(h, "curl -k https://127.0.0.1:2379/version -H 'Origin: a status=200 origin=b';"
                "journalctl DECREE_HOST=127.0.0.1:2379 | grep 'another site'")
        self.assertNotIn("another site", h.journal("DECREE_STATUS=200"))

    def clients_wait_through_a_restart(self, h):
        gate = "/etc/systemd/system/decreed.service.d/gate.conf"
        h.write(gate, "[Service]\nExecStartPre=+/bin/cat /run/gate\n")
        h.run("mkfifo /run/gate; systemctl daemon-reload")
        for end in "restart --no-block", "kill -s KILL":
            h.run(f"systemctl {end} decreed")
            wait_show(h, "decreed", "SubState", "start-pre")
            clients = [subprocess.Popen([*h.prefix, "curl", "-fsSk", *words], env=ENVIRONMENT,
                                        stdout=subprocess.DEVNULL)
                       for words in (["--unix-socket", SOCKET, "http://localhost/version"],
                                     ["https://127.0.0.1:2379/version"])]
            wait(h, "ss -Htn dport = 2379 | grep ESTAB")
            h.run("echo >/run/gate")
            self.assertEqual([c.wait(WAIT_S) for c in clients], [0, 0])
        h.run(f"rm {gate}; systemctl daemon-reload")

    def it_listens_only_where_the_options_say(self, h):
        self.assertEqual(ports(h), ["0.0.0.0:2379", "0.0.0.0:2380"])
        h.write(CONF, "role = store\nlisten-client-urls = https://127.0.0.1:2379\n")
        h.run("systemctl restart decreed decreed-agent")
        self.assertEqual(ports(h), ["0.0.0.0:2380", "127.0.0.1:2379"])
        wait_show(h, "decreed-agent", "ActiveState", "inactive")
        h.write(CONF, "role = agent\n")
        h.run("systemctl restart decreed")
        wait_show(h, "decreed", "ActiveState", "inactive")
        until(WAIT_S, "no port is held", lambda: not ports(h))

    def only_a_passing_failure_is_tried_again(self, h):
        h.write(CONF, "listen-client-urls = https://10.98.0.1:2379\n")
        h.run("systemctl start --no-block decreed")
        wait(h, "journalctl -u decreed -p err | grep 'no such address'")
        h.run("ip address add 10.98.0.1/32 dev lo")
        wait(h, "systemctl is-active decreed")
        h.write(CONF, "colour = red\n")
        for unit in "decreed", "decreed-agent":
            h.run(f"! systemctl restart {unit}")
            self.assertEqual(h.show(unit, "SubState"), "failed")
        wait(h, "journalctl -p err | grep 'decree.conf:1: unknown key'")
        until(WAIT_S, "no port is held", lambda: not ports(h))

    def a_wrong_place_for_the_data_is_reported(self, h):
        h.write(CONF, "data-dir = /srv/decree\n")
        h.run("! systemctl start decreed")
        wait(h, "journalctl -p err | grep 'data of this member is missing in /srv/decree'")
        h.run("rm /etc/decree/store-started; ! systemctl start decreed")
        wait(h, "journalctl -p err | grep ReadWritePaths=")
        h.write(CONF, "")
        h.run("cd /var/lib; mv decree moved; ln -s moved decree; ! systemctl start decreed")
        h.run("cd /var/lib; rm decree; mv moved decree")

    def the_socket_unit_must_agree_with_the_options(self, h):
        h.write(CONF, "listen-client-urls = https://127.0.0.1:2379\n")
        h.run("systemctl start decreed.socket; ! systemctl start decreed")
        wait(h, "journalctl -p err | grep 'decreed.socket listens on an address that is not in'")
        h.write(CONF, "log-level = debug\n")
        h.run("curl -fsSk https://127.0.0.1:2379/version")

    def a_hanging_journal_stops_nothing(self, h):
        h.run("systemctl kill -s STOP systemd-journald")
        try:
            h.run(f"curl -fsS -m {WAIT_S} --fail-early -H 'Connection: close' "
                  f"--unix-socket {SOCKET} 'http://localhost/version?[1-2500]'")
        finally:
            h.run("systemctl kill -s CONT systemd-journald")
        wait(h, "decree get /a; journalctl -p warning | grep 'log lines were lost'")

    def the_watchdog_ends_a_hanging_loop(self, h):
        h.write("/etc/systemd/system/decreed.service.d/dog.conf",
                "[Service]\nWatchdogSec=2\nWatchdogSignal=KILL\n")
        h.run("systemctl daemon-reload; systemctl restart decreed")
        fed = set()
        until(WAIT_S, "one process feeds the watchdog repeatedly", lambda: fed.add(
            (pid := h.show("decreed", "MainPID"), h.show("decreed", "WatchdogTimestampMonotonic")))
            or sum(p == pid and at != "0" for p, at in fed) >= 3, 0.2)
        wait(h, "systemctl kill -s STOP decreed")
        wait(h, "journalctl -u decreed | grep 'Watchdog timeout'")
        wait(h, "decree get /a")

    def test_a_renamed_clone_starts_and_joins_under_its_new_name(self):
        with Host("a") as a, Host("a") as clone:
            connect(a, clone)
            for h in a, clone:
                install(h)
                h.run("systemctl start decreed")
            wait(clone, "decree member list | grep ', a,'")
            clone.run("hostname b; systemctl restart decreed; decree member list | grep ', a,'")
            clone.run(re.search(r"decreed --join \S+", a.run("decree token create").stdout)[0])
            wait(a, "decree member list | grep ', b,'")

    def test_a_relay_joins_and_gets_its_certificate_in_the_sandbox(self):
        with Host("a") as a, Host("b") as b:
            connect(a, b)
            for h in a, b:
                install(h)
                h.run("systemctl start decreed")
            self.assertIn("is a relay", b.run(a.run("decree token create --relay").stdout).stdout)
            wait(b, "decree put /a 1")
            a.run("decree ca rotate")
            b.run("systemctl restart decreed")
            wait(a, "decree status | grep 'ok (relay'")

    def test_the_agent_of_a_stopped_member_uses_the_other_members(self):
        with Host("a") as a, Host("b") as b, Host("c") as c:
            connect(a, b, c)
            for h in a, b, c:
                install(h)
            a.write("/etc/decree/conf.d/a.conf", "[file a]\nsrc = a\ndest = /etc/a\nkeys = /a\n")
            a.write("/etc/decree/templates/a", '{{getv "/a"}}')
            a.run("systemctl start decreed decreed-agent")
            for h in b, c:
                h.run(a.run("decree token create").stdout)
            wait(a, "grep , /var/lib/decree-agent/members")
            a.run("systemctl stop decreed")
            wait(b, "decree put /a away")
            wait(a, "grep away /etc/a")
            a.run("systemctl start decreed")
            wait(a, "journalctl -u decreed-agent | grep 'returns to its member'")

    def test_hosts_join_and_start_without_a_majority(self):
        with Host("a") as a, Host("b") as b:
            def token(kind):
                return re.search(r"--join[ =](\S+)", a.run(f"decree token create {kind}").stdout)[1]

            connect(a, b)
            install(a)
            a.run("systemctl start decreed")
            install(b, f"role = agent\njoin = {token('--agent')}\n")
            b.run("systemctl start decreed decreed-agent; test -d /var/lib/decree-agent/credentials")
            self.assertEqual(ports(b), [])
            b.run("systemctl stop decreed-agent; hostname renamed; systemctl start decreed-agent")
            wait(b, "test $(journalctl | grep -c 'agent starts name=b ') = 2")
            b.write(CONF, f"join = {token('')}\n")
            b.run("ip rule add sport 2380 blackhole;"
                  "systemctl stop decreed-agent; systemctl start decreed")
            wait_show(b, "decreed", "StatusText", "waits for the cluster's data")
            b.run("ip rule del sport 2380 blackhole")
            wait(b, "decree put /a 1")
            a.run("systemctl stop decreed")
            b.run("systemctl restart decreed")
            wait_show(b, "decreed", "StatusText", "waits for")


class Agent(unittest.TestCase):
    def start(self, h):
        install(h)
        h.write("/etc/decree/templates/value", '{{getv "/value"}}\n')
        h.run("(umask 077; echo SECRET=hush-hush >/etc/decree/environment);"
              "systemctl mask --now dbus.socket dbus.service;"
              "systemctl start decreed decreed-agent")

    def put(self, h, name, value):
        h.run(f"decree put /{name}/value", input=value)

    def add(self, h, name, value, commands, file):
        self.put(h, name, value)
        h.write(f"/etc/decree/conf.d/{name}.conf",
                f"[service]\n{commands}\n[file f]\nsrc = value\nprefix = /{name}\n{file}\n")
        h.run("systemctl reload decreed-agent")

    def hear(self, h, name, text):
        until(WAIT_S, f"{name}: {text}",
              lambda: re.search(text, h.journal(f"-o cat DECREE_SERVICE={name}")), 0.2)

    def test_nginx_takes_good_files_and_never_sees_bad_files(self):
        site, dest = "server { listen 81; return 200 %s; }", "/etc/nginx/conf.d/web.conf"
        with Host() as h:
            self.start(h)
            h.run("rm -f /etc/nginx/sites-enabled/*")
            self.add(h, "web", site % "one", "check = nginx -t\nreload = systemd:reload nginx",
                     f"dest = {dest}\nowner = www-data\ngroup = adm\nmode = 0640")
            self.hear(h, "web", "they stay.*nginx.service is not active")
            h.run("systemctl start nginx")
            self.put(h, "web", site % "two")
            wait(h, "curl -s 127.0.0.1:81 | grep two")
            wait_show(h, "decreed-agent", "StatusText", "1 of 1 services ok")
            self.assertEqual(h.run(f"stat -c '%U %G %a' {dest}").stdout, "www-data adm 640\n")
            self.put(h, "web", "nonsense;")
            self.hear(h, "web", "the check refused the new files, kept the previous")
            wait(h, f"grep nonsense /var/lib/decree-agent/output/web; grep two {dest}")
            self.add(h, "web", "nonsense;", "reload = systemd:reload nginx.service",
                     f"dest = {dest}")
            self.hear(h, "web", "(?s)ended as 'failed'; the unit is running, result exit-code"
                                ".*works with its previous files again")
            self.a_reload_fails_on_a_mistake_and_takes_the_other_files(h)

    def a_reload_fails_on_a_mistake_and_takes_the_other_files(self, h):
        pid = h.show("decreed-agent", "MainPID")
        h.write("/etc/decree/conf.d/broken.conf", "[nonsense\n")
        h.write("/etc/decree/conf.d/copy.conf", "[file f]\nsrc = value\nprefix = /web\ndest = /etc/copy\n")
        self.assertNotEqual(h.run("systemctl reload decreed-agent", check=False).returncode, 0)
        h.run("decreed-agent --check-config 2>&1 | grep broken.conf:1")
        wait(h, "test -e /etc/copy")
        h.run("rm /etc/decree/conf.d/broken.conf; systemctl reload decreed-agent")
        self.assertEqual(h.show("decreed-agent", "MainPID"), pid)

    def test_a_unit_that_crashes_into_its_start_limit_gets_its_previous_files(self):
        with Host() as h:
            self.start(h)
            h.write("/etc/systemd/system/app.service",
                    "[Unit]\nStartLimitIntervalSec=4\nStartLimitBurst=5\n"
                    "[Service]\nExecStart=/bin/sh /etc/app\nRestart=always\nRestartSec=10ms\n")
            self.add(h, "app", "exec sleep 1000",
                     "reload = systemd:try-restart app", "dest = /etc/app")
            wait_show(h, "decreed-agent", "StatusText", "1 of 1 services ok")
            self.assertEqual(h.show("app", "ActiveState"), "inactive")
            h.run("systemctl start app")
            self.put(h, "app", "exit 3")
            self.hear(h, "app", "(?s)app.service crashed .*"
                                "works with its previous files again")
            h.run("systemctl is-active app; grep sleep /etc/app")
            self.a_rendered_drop_in_takes_effect(h)

    def a_rendered_drop_in_takes_effect(self, h):
        self.put(h, "app", "exec sleep 1000")  # else the agent's reload tries the crashing script again
        wait_show(h, "decreed-agent", "StatusText", "1 of 1 services ok")
        h.run("mkdir /etc/systemd/system/app.service.d")
        self.add(h, "unit", "[Unit]\nStartLimitIntervalSec=0\n[Service]\nEnvironment=COLOUR=red",
                 "reload = systemd:restart app\nverify = true",
                 "dest = /etc/systemd/system/app.service.d/a.conf")
        wait(h, "grep COLOUR=red /proc/$(systemctl show --value -p MainPID app)/environ")
        wait_show(h, "decreed-agent", "StatusText", "2 of 2 services ok")
        self.put(h, "unit", "[Service]\nExecStart=")
        self.hear(h, "unit", "(?s)has a bad setting.*works with its previous files again")

    def test_a_refused_drop_in_is_taken_back(self):
        with Host() as h:
            self.start(h)
            for name, make in ("file", "cp"), ("link", "ln -s"):
                unit = f"/etc/systemd/system/{name}.service"
                h.write(unit, "[Unit]\nStartLimitIntervalSec=0\n")
                h.write("/etc/good", "[Service]\nExecStart=/bin/sleep 1000\n")
                h.run(f"mkdir {unit}.d; {make} /etc/good {unit}.d/a.conf;"
                      f"systemctl daemon-reload; systemctl start {name}")
                self.add(h, name, "[Service]\nExecStart=/bin/false",
                         f"reload = systemd:restart {name}\nverify_timeout = 3s", f"dest = {unit}.d/a.conf")
                self.hear(h, name, "works with its previous files again")
                h.run(f"systemctl is-active {name}; grep sleep {unit}.d/a.conf")

    def test_a_stopped_unit_proves_nothing_and_a_deadly_change_has_one_victim(self):
        """Three agents share a systemd. Each agent has a unit of its own."""
        def wait_states(*states):
            until(WAIT_S, f"the states are {states}", lambda: sorted(states) == sorted(re.findall(
                r'"state":"([^"]+)"', h.run("decree get --prefix _decree/hosts/").stdout)), 0.2)

        with Host("a") as h:
            self.start(h)
            h.write("/etc/systemd/system/app@.service",
                    "[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=/bin/sh /etc/app-%i\n")
            self.add(h, "app", "exec sleep 1000", "reload = systemd:try-restart app@a", "dest = /etc/app-a")
            for n in "bc":
                h.run(f"cp -a /etc/decree /etc/{n}; sed -i 's/a$/{n}/' /etc/{n}/conf.d/app.conf;"
                      f"systemd-run decreed-agent --name {n} --conf-dir /etc/{n} --state-dir /var/lib/{n}"
                      f" --endpoints unix://{SOCKET}")
            wait_states("ok", "ok", "ok")
            h.run("systemctl start app@b app@c")
            self.put(h, "app", "echo $0 >>/run/victims")
            wait(h, "decree rollout | grep '[bc] refused: .*the unit is stopped'")
            h.run("systemctl is-active app@b; systemctl is-active app@c; ! systemctl is-active app@a")
            wait(h, "decree hosts | grep '^[bc] .* held '")
            self.assertEqual(len(h.run("cat /run/victims").stdout.split()), 1)
            self.put(h, "app", "exec sleep 1000")
            wait_states("ok", "ok", "ok")

    def test_commands_run_outside_the_sandbox(self):
        with Host() as h:
            self.start(h)
            self.add(h, "slow", "1", "shell = yes\ncheck = sleep 987 | cat\ncheck_timeout = 1s",
                     "dest = /etc/slow")
            self.add(h, "shot", "1", "shell = yes\nreload = echo 100%n; kill -USR1 $$\n"
                                     "report_output = yes", "dest = /root/shot")
            self.hear(h, "shot", r"killed by signal 10 .*: 100%n")
            self.hear(h, "slow", "did not end within 1000 ms")
            h.run("rm /etc/decree/conf.d/*; mkfifo /run/gate")
            h.write("/etc/decree/conf.d/old.toml",
                    '[template]\nsrc = "value"\ndest = "/etc/old"\nprefix = "/slow"\nkeys = ["/"]\n'
                    'reload_cmd = "env >/usr/began; cat /run/gate && touch /usr/ended"\n')
            h.run("systemctl reload decreed-agent")
            wait(h, "! cat /proc/[0-9]*/cmdline | grep -zx '98[7]'")
            wait(h, "grep SECRET=hush-hush /usr/began")
            h.run("! grep NOTIFY_SOCKET /usr/began")
            public = h.run("systemctl show 'decree*'; cat /run/systemd/transient/* "
                           "/proc/[0-9]*/cmdline; journalctl", check=False).stdout
            self.assertIn("Decree command for old", public)
            self.assertNotIn("hush-hush", public)
            # The reload outlives all processes of the agent's unit, and may still print.
            h.run("rm /etc/decree/conf.d/*; systemctl kill -s KILL decreed-agent;"
                  "systemctl stop decreed-agent; echo go >/run/gate")
            wait(h, "test -e /usr/ended")
            wait(h, "! systemctl list-units --all | grep decree-command")


if __name__ == "__main__":
    unittest.main()
