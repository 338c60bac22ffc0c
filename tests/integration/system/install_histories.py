"""install-hosts on hosts with a past or with an unusual set-up, and the command for other machines."""

import json
import pathlib
import re
import shlex

from cluster import TOP
from packages_lab import commands
from shipped_units import wait
from ssh_hosts import SshCase
from tarball_lab import REMOVE

# These hosts may write no audit records, and sshd would refuse a terminal for that.
ALLOW_TERMINALS = """mkdir -p /etc/systemd/system/ssh.service.d
printf '[Service]\\nRestrictAddressFamilies=AF_UNIX AF_INET AF_INET6\\n' >/etc/systemd/system/ssh.service.d/test.conf
systemctl daemon-reload; systemctl restart ssh
"""


class Histories(SshCase):
    def begin(self, count):
        self.boot(count)
        self.type("mkdir new; tar -xf decree-*.tar.gz -C new --strip-components=1")
        return self.hosts

    def install(self, words, code=0):
        return self.type(f"new/install-hosts {words}", code)

    def at_terminal(self, command, keys, code=0):
        """keys: shell commands that print what the user types. They can watch the file `screen`."""
        return self.type(f"see() {{ for i in $(seq 900); do grep -q -e \"$1\" -e '^Script done' screen && return; sleep 0.2; done; }}; : >screen; "
                         f"{{ {keys}; }} | TERM=dumb script -qefc {shlex.quote(command)} screen", code)

    def members(self):
        return sorted(m["name"] for m in json.loads(self.type("decree member list -o json"))["members"] if not m.get("isLearner"))

    def deploy(self, greeting):
        self.type(f"test -d site || decree init; sed -i 's/greeting: .*/greeting: {greeting}/' site/values.yaml; decree apply --yes --strict")
        self.expect_site(greeting)

    def expect_site(self, greeting):
        for host in self.hosts:
            wait(host, f"curl -s localhost:8080 | grep '^{greeting} from'")

    def test_a_terminal_is_offered_three_members_under_their_ssh_names(self):
        for host in self.begin(3):
            host.run(f"mkdir /etc/decree; echo 'name = ip-{host.name[-1]}' >/etc/decree/decree.conf")
        self.assertRegex(self.install("--yes web1 web2"), r"(?s)own names.*web1 \(ip-1\) web2 \(ip-2\).*only one member")
        self.admit_only_ssh()
        self.assertRegex(self.install("--yes --to web1 web3"), "only one member.*\n  decree install-hosts web3 web2\n")
        self.assertIn("Nothing to do", self.at_terminal("decree install-hosts web1 web2 web3", "echo n"))
        self.assertEqual(self.members(), ["ip-1"])
        self.assertNotIn("only one", self.at_terminal("decree install-hosts --to web1 web3", "echo y; echo y"))
        self.assertEqual(self.members(), ["ip-1", "ip-2", "ip-3"])
        self.deploy("hello")

    def test_uninstalled_hosts_return(self):
        web1, web2, web3, web4 = self.begin(4)
        self.install("--yes web1 web2 web3 web4")
        self.deploy("hello")
        for host in web2, web4:
            host.run(REMOVE)
        self.assertIn("have kept: web2 web4", self.install("--yes web1 web2 web4"))
        wait(web1, "/usr/local/bin/decree status")
        self.deploy("again")

        self.type("decree member remove web3")
        wait(web3, "test -e /var/lib/decree/removed")
        for host in web3, web4:
            host.run(REMOVE)
        self.type("decree hosts forget web4")
        for host in web1, web2:
            host.run(REMOVE)
        self.assertRegex(self.install("--yes web1 web2 web3 web4"), "(?s)have kept: web1 web2\n.*have left: web3 web4\n")
        self.assertEqual(self.members(), ["web1", "web2", "web3"])
        self.deploy("third")

    def test_an_uninstalled_agent_returns_only_to_its_own_cluster(self):
        _, web2, _ = self.begin(3)
        self.install("--yes --name test web1 web2")
        web2.run(REMOVE)
        self.type("decree ca rotate")
        self.install("--yes --name prod web3")
        refusal = self.install("--yes --to prod web2", 1)
        self.assertIn("web2 has the data of another cluster", refusal)
        self.assertIn("have kept: web2", self.install("--yes --to test web2"))
        web2.run(REMOVE + "\n" + re.search("sudo (mv .*)", refusal).group(1))
        self.install("--yes --to prod web2")

    def test_a_member_takes_other_ports_beside_an_etcd(self):
        web1, web2, _ = self.begin(3)
        for host in web1, web2:
            host.run("systemd-run python3 -m http.server 2379")
            wait(host, "curl -s localhost:2379")
        options = re.findall("listen-.*", self.install("--yes web1 web2 web3", 1))[:2]
        for host in web1, web2:
            host.run("test ! -e /etc/decree; mkdir /etc/decree; cat >/etc/decree/decree.conf", input="\n".join(options))
        self.install("--yes web1 web2 web3")
        self.deploy("hello")
        self.assertEqual(self.type("decree status").count(":12379"), 2)

    def test_a_single_host_stays_on_loopback_until_it_gets_company(self):
        web1, web2 = self.begin(2)
        self.install("--yes --network 127.0.0.0/8 web1")
        self.assertEqual(re.findall(r"(\S+):23(?:79|80)", web1.run("ss -Hltn").stdout), ["127.0.0.1"] * 2)
        self.type("decree init && decree apply --yes --strict")
        self.assertIn("only on loopback", self.install("--yes web1 web2", 1))
        web2.run("test ! -e /etc/decree")
        web1.run("sed -i '/^[a-z-]*-urls/d' /etc/decree/decree.conf; systemctl restart decreed")
        self.install("--yes web1 web2")
        self.deploy("again")

    def test_each_failure_of_sudo_has_its_words_and_its_remedy(self):
        web1, = self.begin(1)
        for rules, password, expected in (
                ("ann ALL=(ALL) ALL", "wrong", "incorrect password.*Try again"),
                ("ann ALL=(ALL) /usr/bin/id", "sesame", "not allowed to execute.*run all commands"),
                ("Defaults requiretty\nann ALL=(ALL) NOPASSWD: ALL", "", "must have a tty.*!requiretty")):
            web1.write("/etc/sudoers.d/ann", rules + "\n")
            self.assertRegex(self.at_terminal("new/install-hosts web1", f"echo {password}", 1), expected)
        web1.run("rm /usr/bin/sudo")
        self.assertIn("has no sudo. Install it there, or name root@web1", self.install("ann@web1", 1))
        self.assertIn("Write ssh://web1:22", self.install("web1:22", 1))
        web1.run("test ! -e /etc/decree")

    def test_hosts_prompt_in_turn_and_keep_their_connections(self):
        """The prompt fails while another is open. ControlPersist is cut to a second, as if the user had left for long."""
        web1, _ = self.begin(2)
        self.type("mkdir -p .local/bin; ssh-keygen -q -p -N secret -f .ssh/id_ed25519; echo ConnectTimeout 77 >.ssh/config")
        self.laptop.run("install /dev/stdin /home/ann/ask", input="#!/bin/sh\necho >>~/prompts; mkdir ~/open || touch ~/clash; sleep 1; rmdir ~/open; echo secret\n")
        self.laptop.run("install /dev/stdin /home/ann/.local/bin/ssh", input='#!/bin/sh\necho "$@" >>~/calls; exec /usr/bin/ssh -oControlPersist=1 "$@"\n')
        command = "SSH_ASKPASS=~/ask SSH_ASKPASS_REQUIRE=force new/install-hosts --ssh none web1 web2"
        lose_both = "for s in /tmp/decree-ssh-*/host-*; do /usr/bin/ssh -S $s -O exit any 2>/dev/null; done"
        self.at_terminal(command, "see 'Go on'; sleep 3; ls /tmp/decree-ssh-*/host-* >sockets; " + lose_both + "; echo y")
        self.assertEqual(self.type("wc -l <sockets; wc -l <prompts; test ! -e clash").split(), ["2", "4"])
        self.assertNotIn("ConnectTimeout", self.type("cat calls"))
        web1.run("systemctl is-active decreed")

    def test_the_guide_fetches_the_installed_build(self):
        web1, = self.begin(1)
        self.install("--yes web1")
        fetch = commands("install.md", "mkdir -p ~/decree-cli").splitlines()[0]
        self.type(fetch)
        self.assertEqual(self.type("decree-cli/install --digest"), self.type("new/install --digest"))
        self.assertRegex(self.type("decree-cli/bin/decree version"), r"\ndate \d{4}-\d\d-\d\d\n(?s:.*)library openssl \d")
        web1.run("""sed -i 's/^/restrict,command="decree connect" /' /home/ann/.ssh/authorized_keys""")
        job = commands("guides/team.md", "mkdir -p ~/.ssh").replace("tunnel@", "").replace("web1", "nowhere").replace("web2", "web1")
        self.assertIn("is live", self.type("decree init; rm -r decree-cli new; export SSH_KEY=\"$(cat .ssh/id_ed25519)\" "
                                           f"SSH_KNOWN_HOSTS=\"$(cat .ssh/known_hosts)\"\n{job}"))
        self.assertNotIn("uid=", self.type("ssh web1 '/usr/local/lib/decree/install --pack; id' </dev/null; true"))

    def test_the_script_for_macos(self):
        web1, = self.begin(1)
        self.admit_only_ssh()
        web1.run(ALLOW_TERMINALS)
        self.install("--yes web1 && decree init")
        self.laptop.run("ln -sf bash /bin/sh")  # as on macOS
        self.type("rm -r .config/decree .local/bin/decree new; mkdir -p packaging/macos")
        self.laptop.run("install /dev/stdin /home/ann/packaging/macos/decree", input=pathlib.Path(TOP, "packaging/macos/decree").read_text())
        self.assertIn("is live on 1 of 1", self.at_terminal(commands("install.md", "export PATH=.PWD/packaging"), "see Allow; echo y; see 'Apply this'; echo y; see 'is live'"))
        web1.run("rm /etc/sudoers.d/ann")
        self.type("ln -s ~/packaging/macos/decree .local/bin/; echo 'secret = /db/' >>site/site.conf; echo 'db: {key: hush}' >'my secrets'")

        text = "it's $(id) `id` \\ ü\n\n'"
        self.type(f"cd site/web; decree apply --yes --secrets ~/'my secrets' -m site && decree put /text {shlex.quote(text)}")
        self.assertEqual(self.type("decree get /text --print-value-only"), text + "\n")
        self.assertIn("hush", self.type("decree get /db/key --print-value-only"))
        self.assertEqual(self.type("printf piped | decree put /text >/dev/null; decree --ssh nowhere,web1 get /missing 2>/dev/null; echo $?"), "1\n")
        self.type("decree put /dev old && decree plan put /dev new --apply && decree put /new new && decree diff /dev /new")
        self.type("echo 'leaf: green' >tree.yaml; decree plan import --wait 1m /tree/ ~/tree.yaml --apply && decree get /tree/leaf")
        self.assertIn("not a directory on this machine", self.type("decree apply /etc/decree", 2))
        self.type("decree login --help && decree login --ssh ann@web1 && decree status")
        self.assertIn("Linux machine", self.type("decree adopt web1:/etc/nginx", 2))

        web1.run("install -D -m 600 /home/ann/.ssh/authorized_keys /root/.ssh/authorized_keys")
        self.type("sed -i s/hello/owner/ site/values.yaml")
        self.type("""decree apply --yes --ssh root@web1 --gate 'test -z "$(find /dev/shm/decree.* ! -user root)" || exit 1; touch /run/gated'""")
        web1.run("test -e /run/gated")
        self.type("sed -i s/owner/hello/ site/values.yaml; decree apply --yes")

        web1.run("sed -i '1i echo welcome' /home/ann/.bashrc")
        self.type("sed -i s/hello/regret/ site/values.yaml")
        for command in "exec decree apply --yes --bake 10m", "exec decree apply --yes --bake 10m --secrets - <'my secrets'":
            self.assertIn("interrupted before the write", self.at_terminal(command, r"see '^bake '; printf '\003'; see interrupted", 1))
            self.expect_site("hello")
        self.type("decree apply --yes --bake 10m >said 2>&1 & echo $! >pid")
        self.expect_site("regret")
        self.type("kill -KILL $(cat pid)")
        self.expect_site("hello")
        wait(web1, "! ls -d /dev/shm/decree.* && ! ls -d /home/ann/.config/decree")
