"""Changes of a real sshd and a real firewall, from a workstation that reaches only port 22."""

from shipped_units import wait
from ssh_hosts import SshCase

REFUSED = 6
RULES = "table ip site\nflush table ip site\ntable ip site {{\nchain input {{\ntype filter hook input priority 0;\n{}\n}}\n}}\n"
SERVICE = "[service]\nreload = nft -f /etc/nftables.conf\n[file rules]\ncopy = rules\ndest = /etc/nftables.conf\n"


class Hosts(SshCase):
    def setUp(self):
        self.web1, = self.boot(1)
        self.admit_only_ssh()
        self.web1.run("hostname cloud-7; echo 127.0.1.1 cloud-7 >>/etc/hosts")  # or each sudo waits for a name server
        self.web1.run("echo AllowUsers ann >>/etc/ssh/sshd_config")
        self.type("mkdir new; tar -xf decree-*.tar.gz -C new --strip-components=1; new/install-hosts --yes --group web web1")

    def apply_rule(self, rule):
        """Returns the output, with the exit code at its end."""
        self.laptop.write("/home/ann/site/web/conf.d/firewall.conf", SERVICE)
        self.laptop.write("/home/ann/site/web/files/rules", RULES.format(rule))
        return self.type("decree apply --yes; echo exit $?")

    def test_a_misspelt_user_fails_the_version(self):
        self.type("decree adopt web1:/etc/ssh && decree apply --yes")
        self.type("grep -rl 'AllowUsers ann' site | xargs sed -i 's/AllowUsers ann/AllowUsers anne/'")
        self.assertRegex(self.type("decree apply --yes", REFUSED), "(?s)Permission denied.*would lock you out")
        self.type("ssh web1 true")

    def test_a_firewall_must_let_a_new_login_pass(self):
        self.assertRegex(self.apply_rule("tcp dport 23 drop"), "(?s)ssh web1 still works.*exit 0")
        self.assertRegex(self.apply_rule("tcp dport 22 tcp flags syn drop"), "(?s)timed out.*would lock you out.*exit 6")
        self.type("ssh web1 true")

    def test_a_firewall_that_also_cuts_the_command_off_is_rolled_back(self):
        self.apply_rule("")
        self.assertRegex(self.apply_rule("tcp dport 22 drop"), "(?s)Nothing is written.*exit [136]")
        wait(self.web1, "! nft list table ip site | grep drop")
        self.type("decree status")

    def test_a_rate_limit_fails_no_version(self):
        self.apply_rule("")
        self.web1.write("/etc/limit.nft", RULES.replace("site", "limit_").format(
            "tcp dport 22 tcp flags syn limit rate over 3/minute burst 2 packets reject with tcp reset"))
        self.web1.run("nft -f /etc/limit.nft")
        self.assertRegex(self.apply_rule("tcp dport 23 drop"), "(?s)trying again.*still works.*exit 0")
