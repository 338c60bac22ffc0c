"""Commands reach the store through a real ssh and sshd on loopback. ssh_routes.py has rarer cases, and
ssh_networks.py adds firewalls."""

import os
import signal
import socket
import struct
import subprocess

from cluster import end_process, free_ports, until
from local_page import LocalPage
from secure_lab import read
from site_folder import write_files
from site_lab import LIMIT_S, SiteLab
from sshd_lab import UNREACHABLE, SshdCase

OPEN, OPENED, CLOSE, BEAT = 1, 2, 5, 6


class Tunnel(SshdCase):
    def test_each_command_logs_in_once_and_offline_commands_never(self):
        self.lab.join("a")
        site = str(self.lab.site)
        for words in (["apply", site, "--yes"], ["status"], ["hosts"], ["why", "/web/a"], ["show", "a"], ["lock", "x", "--", "true"], ["snapshot", "save", f"{self.top}/snapshot"],
                      ["token", "create", "--for", "ci", "--role", "root", "--print"]):
            self.assertEqual(self.hosts_used_by(*words), ["one"], words)
        self.assertEqual(self.lab.files(), ["v1 one"])
        for words in ["check", site], ["version"], ["hosts", "--ssh", "none"]:
            self.assertEqual(self.hosts_used_by(*words), [], words)

    def test_the_page_reads_through_ssh(self):
        self.lab.root("put", "/a", "b")
        with LocalPage(env=self.env) as page:
            page.log_in()
            self.assertEqual(page.read("/a"), {"/a": b"b"})
            self.assertEqual(len(self.clients()), 1)

    def test_each_failure_has_its_remedy(self):
        for host, remedy in ("closed", 'command="decree connect"'), ("stranger", "host key is unknown"), ("dead", "this works: ssh dead"):
            self.assertIn(remedy, self.type("get", "/a", "--ssh", host, code=UNREACHABLE))
        self.assertIn("host key is unknown", self.type("login", self.token(self.lab, "bob"), "--ssh", "stranger", code=UNREACHABLE))
        self.assertIn("Install OpenSSH", self.type("get", "/a", PATH="/nonexistent", code=UNREACHABLE))
        self.assertIn("not a host for ssh", self.type("get", "/a", "--ssh=-oProxyCommand=x", code=2))
        self.lab.store.stop()
        self.assertIn("its port does not answer the SSH host", self.type("get", "/a", code=UNREACHABLE))
        self.assertIn("add --ssh HOST", self.type("get", "/a", DECREE_SSH="none", code=UNREACHABLE))

    def test_a_job_needs_only_a_restricted_key(self):
        login = self.type("login", self.token(self.lab, "ci"), "--print", "--ssh", "ci").split()[-1]
        self.type("put", "/a", "b", DECREE_LOGIN=login, DECREE_SSH="ci", HOME="/nonexistent")
        self.type("put", "/a", "c", DECREE_LOGIN=login, DECREE_SSH="closed", HOME="/nonexistent", code=UNREACHABLE)
        self.assertEqual(self.lab.value("/a"), "b")

    def test_one_login_is_enough_for_a_noisy_shell_and_for_keys_that_only_forward(self):
        for host in "noisy", "old":
            before = self.count_logins()
            self.type("status", "--ssh", host)
            self.assertEqual(self.count_logins() - before, 1, host)

    def open_streams(self, *places):
        """Returns the words of the hello, and the answer for each host and port."""
        answers = []
        with subprocess.Popen(["ssh", "ci", "true"], env=self.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as ssh:
            self.addCleanup(end_process, ssh)
            hello = ssh.stdout.readline().decode().split()[1:]
            for stream, (host, port) in enumerate(places):
                os.write(ssh.stdin.fileno(), struct.pack("<BIII", OPEN, stream, port, len(host)) + host.encode())
                while (kind := ssh.stdout.read(13)[0]) == BEAT:
                    pass
                answers.append(kind)
        return hello, answers

    def test_connect_leads_only_to_the_client_port(self):
        other = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        store = "127.0.0.1", self.lab.store.client_port
        stranger = self.enterContext(socket.create_server(("127.0.0.2", store[1])))
        hello, answers = self.open_streams(other.getsockname(), stranger.getsockname(), store)
        self.assertEqual((hello[0], answers), ("a", [CLOSE, CLOSE, OPENED]))
        self.assertEqual({place.rpartition(":")[2] for place in hello[1:]}, {str(store[1])})

    def test_the_port_of_an_endpoint_is_open_only_on_its_host(self):
        port = self.lab.store.client_port
        named = self.enterContext(socket.create_server(("127.0.0.2", port)))
        write_files(self.top, {"decree.conf": f"name = a\nendpoints = https://127.0.0.2:{port}\n"})
        self.assertEqual(self.open_streams(("127.0.0.1", port), named.getsockname())[1], [CLOSE, OPENED])
        self.assertIn("nor with 127.0.0.1 in its endpoints", self.type("get", "/a", "--ssh", "ci", code=UNREACHABLE))
        self.type("status")  # an ordinary key forwards

    def test_commands_open_and_use_the_shared_connection(self):
        before = self.count_logins()
        self.assertEqual(self.converse(["status", "--ssh", "shared-behind"], (b"passphrase", b"sesame\n")), 0)
        self.type("status", "--ssh", "shared-behind")
        subprocess.run(["ssh", "shared-behind", "true"], env=self.env, stdin=subprocess.DEVNULL, start_new_session=True, check=True)
        self.assertEqual(self.count_logins() - before, 2)

    def test_a_login_begins_at_the_host_that_has_worked(self):
        self.assertEqual(self.hosts_used_by("login", "--ssh", "dead,two"), ["dead", "two"])
        self.assertEqual(self.hosts_used_by("status"), ["two"])

    def test_login_heeds_endpoints(self):
        token = self.token(self.lab).partition("@")[0] + f"@127.0.0.1:{free_ports(1)[0]}"
        self.type("login", token, "--endpoints", self.lab.store.url)
        self.assertEqual(self.hosts_used_by("status"), [])

    def start_bake(self, bake):
        self.lab.join("a")
        self.lab.apply()
        self.lab.write({"values.yaml": "web/a: two"})
        apply = self.start("apply", self.lab.site, "--yes", "--base", "1", "--bake", bake)  # another user has applied version 1
        until(LIMIT_S, "the canary has the version", lambda: self.lab.files() == ["v1 two"])
        return apply

    def test_ctrl_c_rolls_back_through_the_tunnel(self):
        apply = self.start_bake("10m")
        os.killpg(apply.pid, signal.SIGINT)
        self.assertEqual(apply.wait(LIMIT_S), 1)
        until(LIMIT_S, "the canary is back long before its lease ends", lambda: self.lab.files() == ["v1 one"])

    def test_the_next_host_takes_over(self):
        apply = self.start_bake("3s")
        os.kill(*self.clients(), signal.SIGKILL)
        self.assertEqual((apply.wait(LIMIT_S), self.lab.versions(), self.logins()[-1]), (0, [2, 1], "two"))

    def test_a_host_that_denies_the_login_is_not_asked_again(self):
        holder = self.start("lock", "x", "--ttl", "5m", "--ssh", "ci,dead", "--", "sh", "-c", f"touch {self.top}/held; exec sleep 999")
        until(LIMIT_S, "the program runs", (self.top / "held").exists)
        write_files(self.top, {"keys": "", "calls": ""})
        os.kill(*self.clients(), signal.SIGKILL)
        until(LIMIT_S, "three rounds have begun", lambda: self.logins().count("dead") >= 3)
        self.assertEqual(self.logins().count("ci"), 1)
        holder.kill()

    def test_a_killed_command_leaves_no_ssh(self):
        watch = self.start("watch", "/a")
        until(LIMIT_S, "ssh runs", lambda: list(self.top.glob("decree-ssh-*/s")))
        watch.kill()
        until(LIMIT_S, "ssh ends", lambda: not self.clients())

    def test_a_lock_whose_tunnel_hangs_stops_its_program_first(self):
        holder = self.start("lock", "x", "--ttl", "5s", "--", "sh", "-c", f"echo $$ >{self.top}/pid; exec sleep 999")
        pid = until(LIMIT_S, "the program runs", lambda: read(self.top, "pid").strip())
        os.kill(*self.clients(), signal.SIGSTOP)
        self.lab.run("lock", "x", "--", "test", "!", "-e", f"/proc/{pid}")
        self.assertNotEqual(holder.wait(LIMIT_S), 0)

    def test_prompts_work_also_for_a_jump_host_and_the_terminal_returns(self):
        self.assertEqual(self.converse(["apply", str(self.lab.site), "--ssh", "behind"], (b"passphrase", b"sesame\n"), (b"[y/N]", b"y\n")), 0)
        self.assertEqual(self.converse(["status", "--ssh", "stranger"], (b"(yes/no", b"yes\n")), 0)
        self.assertEqual(self.converse(["status", "--ssh", "locked,one"], (b"passphrase", b"\x03")), -signal.SIGINT)

    def test_a_member_names_its_cluster(self):
        other, name = self.enterContext(SiteLab()), self.lab.store.name
        self.lab.newcomer("only.here").up("--join", self.lab.store.token())
        self.type("login", self.token(other))
        self.assertIn("several of your clusters", self.type("put", "/a", "b", "--to", name, code=2))
        self.assertEqual(self.hosts_used_by("put", "/a", "b", "--to", "only.here"), ["one"])
        self.type("get", "/a", code=1)
        self.lab.root("site", "cluster", "production")
        self.lab.write({"site.conf": "clusters = staging, production\n", "clusters/production.yaml": "web/a: chosen\n"})
        self.type("apply", str(self.lab.site), "--yes", "--to", "only.here")
        self.type("login", "--to", "only.here")
        self.assertIn("chosen", self.type("get", "/web/a"))
