"""decreed cannot start: it must end with code 2, and name the cause."""

import contextlib
import os
import socket
import subprocess
import tempfile
import unittest

import machine
from cluster import Cluster, Member, environment, free_ports, program, until


class DecreedRefuses(unittest.TestCase):
    def refused(self, texts, *arguments, **env):
        """Runs decreed with these arguments. Its output must contain all the texts."""
        done = subprocess.run([program("decreed"), *arguments], stdin=subprocess.DEVNULL,
                              timeout=30,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env=environment(**env), check=False)
        self.assertEqual(done.returncode, 2, done.stdout)
        for text in texts:
            self.assertIn(text, done.stdout)

    def store_refused(self, texts, *more, client=None, peer=None, data_dir=None, role="store"):
        ports = free_ports(2)
        with tempfile.TemporaryDirectory() as folder:
            os.chmod(folder, 0o755)
            self.refused(texts, f"--role={role}", "--name=m1",
                         "--data-dir", data_dir or os.path.join(folder, "d"),
                         "--listen-client-urls", f"http://127.0.0.1:{client or ports[0]}",
                         "--listen-peer-urls", f"http://127.0.0.1:{peer or ports[1]}", *more)
            if data_dir is None:
                self.assertEqual(os.listdir(folder), [], "a refused start must write nothing")

    def test_an_unknown_option_is_named_with_the_nearest(self):
        self.refused(["unknown option --data-dri; did you mean --data-dir?"], "--data-dri", "x")

    def test_a_wrong_value_in_the_environment_is_named(self):
        self.refused(['DECREE_ELECTION_TIMEOUT: "soon" is not a duration'],
                     DECREE_ELECTION_TIMEOUT="soon")

    def test_an_unreadable_configuration_file(self):
        self.refused(["cannot read /tmp: Is a directory"], "--config-file=/tmp")
        self.refused(["cannot read /nonexistent/decree.conf: No such file or directory"],
                     "--config-file", "/nonexistent/decree.conf")

    def test_an_election_timeout_below_five_heartbeats(self):
        self.store_refused(["election timeout (300 ms) must be at least five heartbeat intervals"],
                           "--election-timeout=300ms")

    def test_no_option_only_seems_to_protect_a_port(self):
        port = free_ports(1)[0]
        tls = f"--listen-metrics-urls=https://127.0.0.1:{port}"
        for texts, *options in (
                (["--cert-file protects nothing, since no client URL begins with https://"],
                 "--cert-file=x"),
                (["--client-cert-auth protects nothing"], "--client-cert-auth"),
                ([f"https://127.0.0.1:{port} needs a certificate: name one with --cert-file"], tls),
                (["--cert-file needs --key-file FILE too"], tls, "--cert-file=x"),
                (["--client-crl-file needs --trusted-ca-file"], tls, "--auto-tls",
                 "--client-crl-file=x"),
                (["cannot read /nonexistent"], tls, "--auto-tls", "--trusted-ca-file=/nonexistent"),
                (['--cipher-suites: "RC4" is no cipher'], tls, "--auto-tls", "--cipher-suites=RC4"),
                (["cannot use the certificate /etc/hostname"], tls, "--cert-file=/etc/hostname",
                 "--key-file=/etc/hostname")):
            with self.subTest(options=options):
                self.store_refused(texts, *options)

    def test_a_port_in_use(self):
        with socket.create_server(("127.0.0.1", 0)) as taken:
            port = taken.getsockname()[1]
            self.store_refused([f"127.0.0.1:{port}", "in use"], client=port)
            self.store_refused([f"127.0.0.1:{port}", "in use"], peer=port)

    def test_the_same_port_for_clients_and_members(self):
        port = free_ports(1)[0]
        self.store_refused([f"cannot listen on both http://127.0.0.1:{port} and"],
                           client=port, peer=port)

    def test_a_configuration_of_the_agent_that_does_not_exist(self):
        with tempfile.TemporaryDirectory() as folder:
            self.refused(["the agent cannot read /nonexistent/conf.d"], "--conf-dir=/nonexistent",
                         "--data-dir", os.path.join(folder, "d"))
            self.assertEqual(os.listdir(folder), [])

    def test_an_empty_value(self):
        self.refused(["--data-dir needs a value: DIR"], "--data-dir=")

    def test_an_address_of_another_host(self):
        with tempfile.TemporaryDirectory() as folder:
            for wrong, other in ("client", "peer"), ("peer", "client"):
                self.refused(["http://192.0.2.1:1", f"--listen-{wrong}-urls"], "--role=store",
                             "--data-dir", os.path.join(folder, "d"),
                             f"--listen-{wrong}-urls=http://192.0.2.1:1",
                             f"--listen-{other}-urls=http://127.0.0.1:{free_ports(1)[0]}")
            self.assertEqual(os.listdir(folder), [])

    def test_an_agent_socket_without_its_directory(self):
        self.store_refused(["/nonexistent/agent.sock"], "--agent-socket=/nonexistent/agent.sock")

    def test_a_founding_member_at_all_addresses(self):
        self.store_refused(["lists m2 at http://0.0.0.0:1, where no other host can reach it"],
                           "--initial-advertise-peer-urls=http://127.0.0.1:1",
                           "--initial-cluster=m1=http://127.0.0.1:1,m2=http://0.0.0.0:1")

    def test_a_corrected_initial_cluster_after_a_first_start(self):
        with Cluster(3) as cluster:
            member = cluster.members[0]
            arguments = member.arguments()
            wrong = [a.replace(cluster.members[2].peer_url, "http://127.0.0.1:1") for a in arguments]
            member.start(arguments=wrong)
            until(20, "the founding entry is written", lambda: "ready name" in member.log())
            self.assertEqual(member.stop(), 0)
            self.refused(["founded with another --initial-cluster", "remove the directory"],
                         *arguments[1:])

    def test_a_data_directory_in_use_is_named_with_the_process(self):
        with Cluster(1) as cluster:
            member = cluster.start()
            self.store_refused(["in use", str(member.pid)], data_dir=member.data_dir)

    def test_a_data_directory_of_another_cluster(self):
        with Cluster(1) as cluster:
            member = cluster.start()
            self.assertEqual(member.stop(), 0)
            self.refused(["cluster", member.data_dir], *member.arguments()[1:],
                         "--initial-cluster-token=other")

    def test_a_single_member_cannot_become_a_founder_of_three(self):
        with Cluster(1) as cluster:
            member = cluster.start()
            self.assertEqual(member.stop(), 0)
            cluster.members += [Member(cluster, "m2"), Member(cluster, "m3")]
            self.refused(["holds a cluster of this member alone"], *member.arguments()[1:])

    def test_options_that_fit_no_new_member(self):
        with tempfile.TemporaryDirectory() as conf:
            os.mkdir(os.path.join(conf, "conf.d"))
            user = ["--user=nobody"] if os.geteuid() == 0 else []
            for text, option in (
                    ("has no member named m1", "--initial-cluster=a=http://127.0.0.1:1"),
                    ("give the same URLs", "--initial-cluster=m1=http://127.0.0.1:1"),
                    ("lists m1 alone", "--initial-cluster-state=existing"),
                    ("holds no cluster", "--force-new-cluster"),
                    ("five heartbeat intervals", "--election-timeout=300ms"),
                    ("the agent cannot write to /dev/null/x", "--state-dir=/dev/null/x"),
                    ("the agent cannot read /nothing", "--cacert=/nothing"),
                    ("protects nothing", "--cert-file=x")):
                with self.subTest(option=option):
                    self.store_refused([text], option, *user, f"--conf-dir={conf}", role="both")

    def test_a_number_for_a_user(self):
        self.store_refused(["not its number"], "--user=65534")

    def test_a_cluster_that_does_not_answer_a_new_member(self):
        self.store_refused(["no member of the initial cluster answers"],
                           "--initial-advertise-peer-urls=http://127.0.0.1:1",
                           "--initial-cluster=m1=http://127.0.0.1:1,m2=http://127.0.0.1:2",
                           "--initial-cluster-state=existing")

    @machine.needs("root")
    def test_a_parent_that_is_closed_to_the_user(self):
        with tempfile.TemporaryDirectory() as folder:
            self.store_refused(["nobody may not enter a parent"], "--user=nobody",
                               data_dir=os.path.join(folder, "d"))
            self.assertEqual(os.listdir(folder), [])

    def test_the_directories_of_etcd(self):
        with tempfile.TemporaryDirectory() as folder:
            for name in "member/snap/db", "member/wal/0.wal":
                os.makedirs(os.path.dirname(os.path.join(folder, name)))
                os.mknod(os.path.join(folder, name))
            for name in "", "member", "member/snap", "member/wal":
                self.store_refused(["belongs to etcd"], data_dir=os.path.join(folder, name))

    def test_the_default_directory_of_etcd_beside_its_own(self):
        with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
            os.makedirs("e1.etcd/member")
            self.refused(["e1.etcd holds data of etcd", "decree import"], "--role=store", "--name=e1",
                         "--listen-client-urls=http://127.0.0.1:%d" % free_ports(1)[0],
                         "--listen-peer-urls=http://127.0.0.1:%d" % free_ports(1)[0])
            self.assertEqual(os.listdir(), ["e1.etcd"])

    def test_a_login_in_place_of_a_user_is_not_repeated(self):
        self.store_refused(["--user: write the name of a user of this host"], "--user=root:secret")

    def test_a_malformed_url(self):
        with tempfile.TemporaryDirectory() as folder:
            self.refused(['--listen-client-urls: "localhost:1" cannot be used: it must begin with'],
                         "--role=store", "--data-dir", os.path.join(folder, "d"),
                         "--listen-client-urls=localhost:1", "--listen-peer-urls=")

    def test_a_data_directory_which_cannot_be_made(self):
        self.refused(["/proc/nowhere"], "--role=store", "--data-dir=/proc/nowhere")


if __name__ == "__main__":
    unittest.main()
