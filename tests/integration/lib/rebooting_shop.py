"""The shop of shop_fleet.py on hosts that reboot. The balancer has the switch, and the operator types there as a deployer.

No host calls the kernel's reboot. Its `systemctl reboot` only leaves a mark. A thread then ends the host's units, and starts
the host again on its disk, with an empty /run."""

import json
import os
import re
import threading

from booted import Host, connect
from cluster import until
from rebooting_host import RebootingHost
from shipped_units import WAIT_S, copy_programs, install, wait
from shop_fleet import APP, NGINX, SERVICE, UNIT, VISITORS, ShopCase, values

MARK = "/run/has-ordered-reboot"
SYSTEMCTL = f"""#!/bin/sh
[ "$1" = reboot ] || exec /bin/systemctl "$@"
[ ! -e /etc/inhibited ] && exec touch {MARK}
"""
# Notes at each start of nginx whether the host is out of its balancer already.
NOTE_START = "[Service]\nExecStartPre=sh -c 'test -e /run/decree/drained && echo out >>/srv/starts || echo in >>/srv/starts'\n"
# The search for leaks needs ptrace. It also hangs if the SIGCONT of a shutdown hits it.
FOR_TESTS = "[Service]\nRestartSec=500ms\nEnvironment=ASAN_OPTIONS=detect_leaks=0\n"
FAILS_AFTER_UPGRADE = NGINX.replace("location / {", "location / { if (-f /etc/bad-upgrade) { return 500; }").replace(
    "open_file_cache off;", "open_file_cache off; if (-f /etc/bad-health) { return 503; }")


class Server(RebootingHost):
    """`upgrade` is a script that changes the host between its shutdown and its boot. With `boots` off, it stays down."""

    def __init__(self, name, switch):
        super().__init__(name)
        self.switch, self.upgrade, self.boots, self.n_boots, self.is_down = switch, "true", True, 0, False

    def catch_reboots(self):
        self.write("/etc/systemd/system/decree-.service.d/test.conf", FOR_TESTS)
        self.write("/usr/local/bin/systemctl", SYSTEMCTL)
        self.run("chmod +x /usr/local/bin/systemctl; systemctl mask -q reboot.target")

    def has_ordered_reboot(self):
        return not self.is_down and os.path.exists(f"/proc/{self.pid}/root{MARK}")

    def shut_down(self):
        self.run(f"systemctl stop 'decree*' nginx app ssh; {self.upgrade}", check=False)
        self.cut_power()

    def cut_power(self):
        self.is_down = True
        self.power_off(self.switch)

    def start_again(self):
        self.power_on()
        connect(self.switch, self)
        self.n_boots += 1
        self.is_down = False

    def state(self):
        return json.loads(self.run("cat /var/lib/decree-agent/reboot || echo {}").stdout).get("status", {}).get("state")


def start_firmware(test, servers):
    """Returns a list that grows by the name of each server that goes down. Fails the test if another is down at that time."""
    order_of_boots, overlaps, stop = [], [], threading.Event()

    def run():
        while not stop.wait(0.05):
            for host in filter(Server.has_ordered_reboot, servers):
                overlaps.extend(other.name for other in servers if other.is_down)
                host.shut_down()
                order_of_boots.append(host.name)
                if host.boots:
                    host.start_again()
                overlaps.extend(other.name for other in servers if other is not host and other.has_ordered_reboot())

    thread = threading.Thread(target=run)
    thread.start()
    test.addCleanup(test.assertEqual, overlaps, [])
    test.addCleanup(thread.join)
    test.addCleanup(stop.set)
    return order_of_boots


class RebootingShop(ShopCase):
    def open_servers(self, n_members, n_agents, drain="drain = 1500ms"):
        self.balancer = self.enterContext(Host("lb1"))
        self.hosts = self.webs = [self.enterContext(Server(f"web{i + 1}", self.balancer)) for i in range(n_members + n_agents)]
        connect(self.balancer, *self.webs)
        for i, host in enumerate(self.webs):
            self.install_server(host, is_member=i < n_members)
        wait(self.webs[0], f"""test $(decree get --prefix _decree/hosts/ | grep -c '"groups":."web"') = {len(self.webs)}""")
        self.first = self.webs[0]
        copy_programs(self.balancer)
        self.balancer.write("/srv/visitors.py", VISITORS)
        self.balancer.run(re.search(r"decree login \S+", self.decree("token create --for ann --role _deploy"))[0])
        self.first.run("""decree role add values; decree user grant-role ann values
                          for keys in /app /web; do
                              decree role grant-permission values readwrite --prefix $keys/
                              decree role grant-permission _group:web read --prefix $keys/
                              decree role grant-permission _group:web read $keys
                          done; decree catalog allow shop --group web""")
        self.first = self.balancer
        self.apply({"web/templates/shop.conf.tmpl": FAILS_AFTER_UPGRADE, "web/templates/app.service.tmpl": UNIT,
                    "web/conf.d/shop.conf": SERVICE % drain, **values("first")})
        self.start_haproxy(checks="inter 200ms fall 2 rise 2")
        self.order_of_boots = start_firmware(self, self.webs)

    def install_server(self, host, is_member):
        founder = self.webs[0]
        if host is founder:
            options = "secure = yes\n"
        else:
            printed = founder.run(f"decree token create --group web {'' if is_member else '--agent'}").stdout
            token = re.search(r"--join[ =](\S+)", printed)[1]
            options = f"join = {token}\n" + ("" if is_member else "role = agent\n")
        install(host, options + "services-from-store = yes\n")
        host.catch_reboots()
        host.write("/etc/systemd/system/nginx.service.d/note.conf", NOTE_START)
        host.write("/usr/local/bin/app", APP)
        host.run("chmod +x /usr/local/bin/app; systemctl enable -q --now nginx decreed decreed-agent")
        if host is founder:
            wait(host, "decree group add web web1")
        elif is_member:
            wait(founder, f"decree member list | grep {host.name} | grep -v true")

    def decree(self, line, code=0):
        done = self.first.run(f"decree {line} 2>&1", check=False, timeout=600)
        if done.returncode != code:
            journals = "".join(f"--- {h.name}\n" + h.journal("-n 25 -o short-precise") for h in self.webs if not h.is_down)
            self.fail(f"{journals}\ndecree {line}: exit code {done.returncode}\n{done.stdout}")
        return done.stdout

    def await_state(self, host, state):
        """As the host's record has it."""
        def has_state():
            shown = self.balancer.run(f"decree get _decree/hosts/{host.name} --print-value-only | head -1", check=False).stdout
            return shown.strip() and json.loads(shown).get("reboot", {}).get("state") == state
        until(2 * WAIT_S, f"the reboot of {host.name} is {state}", has_state, 0.1)
