"""decreed starts wherever it can, and tells others only what they can use."""

import os
import signal
import socket
import subprocess
import time
import unittest
import urllib.request

import machine
from cluster import (Client, Cluster, Refused, b64, decree, environment, free_ports, program,
                     until)


NOBODY = 65534


class DecreedStarts(unittest.TestCase):
    def alone(self, cluster, *changed, meanwhile=lambda: None, **env):
        """Starts the only member with these options instead of its own; "" leaves one out. Calls
        meanwhile again and again until the member serves."""
        member = cluster.members[0]
        given = {"--role": "store", "--name": "m1", "--data-dir": member.data_dir,
                 "--listen-client-urls": member.url, "--listen-peer-urls": member.peer_url}
        given.update(option.split("=", 1) for option in changed)
        member.start(arguments=[*member.prefix, member.command()[0],
                                *(f"{k}={v}" for k, v in given.items() if v)], **env)
        until(20, f"it serves: {member.log()[-300:]}", lambda: meanwhile() or member.has_ended() or
              member.serves(), 0.001)
        self.assertFalse(member.has_ended(), member.log()[-1000:])
        return member

    def listed(self, cluster):
        cluster.wait_published()
        return cluster.members[0].call("/v3/cluster/member/list", {})["members"][0]

    def test_a_slash_at_the_end_of_urls_is_dropped(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            self.alone(cluster, f"--listen-client-urls={member.url}/",
                       f"--listen-peer-urls={member.peer_url}/",
                       f"--initial-cluster=m1={member.peer_url}/")
            listed = self.listed(cluster)
            self.assertEqual(listed["clientURLs"], [member.url])
            self.assertEqual(listed["peerURLs"], [member.peer_url])
            # What a client does that got the URL with the slash from elsewhere.
            self.assertIn("header", member.call("//v3/kv/range", {"key": "YQ=="}))

    @machine.needs("root")
    def test_root_as_the_named_user_is_warned_of(self):
        with Cluster(1) as cluster:
            self.assertIn("the store runs as root", self.alone(cluster, "--user=root").log())

    def test_a_long_data_directory(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            member.data_dir = os.path.join(cluster.folder, "a" * 60, "b" * 60)
            self.alone(cluster)
            self.assertIn("no socket for the agent", member.log())

    def test_a_client_socket_in_the_data_directory(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            url = f"unix://{member.data_dir}/clients.sock"
            for _ in "founds", "starts again":
                self.alone(cluster, f"--listen-client-urls={member.url},{url}",
                           f"--advertise-client-urls={member.url}")
                done = decree("put", "a", "1", endpoints=url)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertEqual(member.stop(), 0)

    @machine.needs("root")
    def test_a_volume_of_root_for_a_group(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            os.chmod(cluster.folder, 0o755)
            os.mkdir(member.data_dir)
            os.chown(member.data_dir, 0, NOBODY)
            os.chmod(member.data_dir, 0o2775)  # what Kubernetes makes of fsGroup
            member.prefix = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
            self.alone(cluster)
            for name in "wal", "snap", "journal":
                status = os.stat(os.path.join(member.data_dir, name))
                self.assertEqual((status.st_uid, status.st_mode & 0o777), (NOBODY, 0o700))

    @machine.needs("root")
    def test_a_store_gives_up_root_and_keeps_its_keys(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            os.chmod(cluster.folder, 0o755)
            self.alone(cluster)
            self.assertIn("the store runs as root", member.log())
            member.call("/v3/kv/put", {"key": b64("a"), "value": b64("1")})
            self.assertEqual(member.stop(), 0)
            self.alone(cluster, "--role=both", "--user=nobody",
                       f"--conf-dir={self.empty_conf(cluster)}")
            self.assertEqual(member.call("/v3/kv/range", {"key": b64("a")})["count"], "1")
            until(10, "the agent starts", lambda: "agent starts" in member.log())
            store, agent = map(self.status, self.children(member))
            self.assertEqual(store["Uid"].split(), [str(NOBODY)] * 4)
            self.assertEqual((store["NoNewPrivs"], store["Groups"]), ("1", str(NOBODY)))
            self.assertEqual(agent["Uid"].split(), ["0"] * 4)
            self.assertEqual(os.stat(member.data_dir).st_uid, NOBODY)
            self.assertEqual(os.stat(member.data_dir + "/journal/keys").st_uid, NOBODY)
            until(10, "the agent starts", lambda: "agent starts" in member.log())
            self.assertEqual(os.stat(member.data_dir + "-agent").st_uid, 0)
            by_hand = subprocess.run([program("decreed-agent"), "--data-dir", member.data_dir,
                                      "--conf-dir", os.path.join(cluster.folder, "conf")],
                                     capture_output=True, text=True, timeout=30, check=False,
                                     env=environment())
            self.assertIn(f"{member.data_dir}-agent is in use by another agent", by_hand.stderr)
            member.kill9()  # the store must die with its supervisor
            until(10, "the store has ended", lambda: not os.path.exists(f"/proc/{store['Pid']}"))

    @machine.needs("root")
    def test_the_new_user_can_use_directories_made_by_root(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            os.chmod(cluster.folder, 0o755)
            os.mkdir(os.path.join(cluster.folder, "made"))  # mode 0755, as mkdir does
            for name in "made", "missing/parents/d/":
                member.data_dir = os.path.join(cluster.folder, name)
                self.alone(cluster, "--user=nobody")
                status = os.stat(member.data_dir)
                self.assertEqual((status.st_uid, status.st_mode & 0o777), (NOBODY, 0o700))
                self.assertEqual(member.stop(), 0)

    @machine.needs("root")
    def test_the_new_user_replaces_the_socket_of_a_killed_root(self):
        with Cluster(1) as cluster:
            os.chmod(cluster.folder, 0o755)
            member = self.alone(cluster)
            member.kill9()
            self.alone(cluster, "--user=nobody").kill9()
            os.chown(member.data_dir + "/agent.sock", 0, 0)
            member.start("--user=nobody")
            self.assertNotEqual(member.wait_end(), 0)
            self.assertIn("agent.sock: the file exists, and this user may not", member.log())

    def test_store_and_agent_hide_their_memory(self):
        """A process that leaves no core dump is visible: most files below /proc/PID belong to root
        instead of its user."""
        with Cluster(1) as cluster:
            member = cluster.members[0]
            if os.geteuid() == 0:
                os.chown(cluster.folder, NOBODY, NOBODY)
                member.prefix = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}",
                                 "--clear-groups"]
            self.alone(cluster, "--role=both", f"--conf-dir={self.empty_conf(cluster)}")
            until(10, "the agent starts", lambda: "agent starts" in member.log())
            store, agent = map(self.status, self.children(member))
            self.assertEqual(store["NoNewPrivs"], "1")
            self.assertNotEqual(store["Uid"].split()[0], "0")
            self.assertEqual([os.stat(f"/proc/{p['Pid']}/environ").st_uid for p in (store, agent)],
                             [0, 0])

    def test_ctrl_c_leaves_a_reload_to_finish(self):
        """A terminal sends SIGINT to all processes of its group, and people press Ctrl-C twice."""
        with Cluster(1) as cluster:
            member = cluster.members[0]
            conf = self.empty_conf(cluster)
            began, go_on, done = (os.path.join(cluster.folder, n) for n in ("began", "go", "done"))
            os.mkfifo(go_on)
            reload = os.path.join(cluster.folder, "reload")
            with open(reload, "w", encoding="ascii") as f:
                f.write(f"#!/bin/sh\ntouch {began}\nread x <{go_on}\ntouch {done}\n")
            os.chmod(reload, 0o755)
            with open(os.path.join(conf, "conf.d", "a.conf"), "w", encoding="ascii") as f:
                f.write(f"[service]\nreload = {reload}\n"
                        f"[file a]\nsrc = a.tmpl\ndest = {cluster.folder}/a\nkeys = /a\n")
            os.mkdir(os.path.join(conf, "templates"))
            with open(os.path.join(conf, "templates", "a.tmpl"), "w", encoding="ascii") as f:
                f.write("text\n")
            member.prefix = ["setsid"]  # a group of its own, as a shell gives to each command
            self.alone(cluster, "--role=both", f"--conf-dir={conf}")
            until(10, "the reload begins", lambda: os.path.exists(began))
            for said in "stopping on signal", "still stopping":
                os.killpg(member.pid, signal.SIGINT)
                until(10, said, lambda text=said: text in member.log())
            with open(go_on, "w", encoding="ascii") as f:
                f.write("\n")
            self.assertEqual(member.wait_end(), 0)
            self.assertTrue(os.path.exists(done), member.log()[-2000:])

    def empty_conf(self, cluster):
        """Makes a configuration directory for an agent. Returns its path."""
        conf = os.path.join(cluster.folder, "conf")
        os.makedirs(os.path.join(conf, "conf.d"))
        return conf

    def children(self, member):
        """The process ids of the store and of the agent."""
        with open(f"/proc/{member.pid}/task/{member.pid}/children", encoding="ascii") as f:
            return [int(pid) for pid in f.read().split()]

    def status(self, pid):
        with open(f"/proc/{pid}/status", encoding="ascii") as f:
            return {name: value.strip() for name, value in (line.split(":", 1) for line in f)}

    def test_the_variables_of_an_etcd(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            wanted = os.path.join(cluster.folder, "volume")
            self.alone(cluster, "--data-dir=", "--name=", ETCD_DATA_DIR=wanted, ETCD_NAME="e1",
                       ETCD_MAX_WALS="5", ETCD_MAX_TXN_OPS="99999", ETCD_QUOTA_BACKEND_BYTES="-1",
                       ETCD_AUTO_TLS="False", ETCD_SNAPSHOT_COUNT="1")
            self.assertTrue(os.path.isdir(os.path.join(wanted, "wal")))
            self.assertEqual(self.listed(cluster)["name"], "e1")
            self.assertIn("ETCD_MAX_WALS is not needed", member.log())
            self.assertRegex(member.log(), "ETCD_MAX_TXN_OPS: 99999 is above.*limit is 10000")

    def test_a_mistyped_variable_gets_a_warning(self):
        with Cluster(1) as cluster:
            others = "BIN DEST SRC SERVICE SERVICE_HOST PORT LOCK_KEY WATCH_KEY ENDPOINTS CACERT SEED"
            log = self.alone(cluster, DECREE_NAEM="y", ETCD_DATA_DRI="y", ETCD_PORT="x",
                             ETCD_SERVICE_HOST="x", ETCD_VERSION="3",
                             **{f"DECREE_{name}": "" for name in others.split()}).log()
            self.assertIn("DECREE_NAEM is ignored; did you mean DECREE_NAME?", log)
            self.assertIn("ETCD_DATA_DRI is ignored; did you mean ETCD_DATA_DIR?", log)
            self.assertEqual(log.count("unknown variable"), 2, log)

    def test_a_quota_without_a_unit_gets_a_warning(self):
        with Cluster(1) as cluster:
            self.assertIn("is only 8 bytes: write a unit",
                          self.alone(cluster, "--quota-backend-bytes=8").log())

    def test_a_port_for_metrics_has_no_keys(self):
        with Cluster(1) as cluster:
            port = free_ports(1)[0]
            self.alone(cluster, f"--listen-metrics-urls=http://127.0.0.1:{port}")
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as page:
                self.assertIn(b"etcd_server_has_leader 1", page.read())
            with Client(port) as client, self.assertRaises(Refused) as refused:
                client.range("a")
            self.assertEqual(refused.exception.status, 405)

    def test_a_hangup_ends_no_process_at_any_moment(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]

            def hang_up():
                for pid in self.children(member):
                    os.kill(pid, signal.SIGHUP)

            self.alone(cluster, "--role=both", f"--conf-dir={self.empty_conf(cluster)}",
                       meanwhile=hang_up)
            member.process.send_signal(signal.SIGHUP)
            until(10, "the agent reads its configuration again",
                  lambda: hang_up() or "configuration read again" in member.log())
            member.call("/v3/kv/range", {"key": "YQ=="})
            self.assertNotIn("was killed", member.log())

    def test_systemd_hears_when_the_store_is_ready(self):
        with Cluster(1) as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            path = os.path.join(cluster.folder, "notify")
            systemd.bind(path)
            systemd.settimeout(10)
            member = self.alone(cluster, "--role=both", f"--conf-dir={self.empty_conf(cluster)}",
                                NOTIFY_SOCKET=path)
            until(10, "the store is ready", lambda: systemd.recv(100) == b"READY=1")
            until(10, "the agent starts", lambda: "agent starts" in member.log())
            self.assertEqual(member.stop(), 0)
            systemd.settimeout(0)
            with self.assertRaises(BlockingIOError, msg="the agent speaks for the store"):
                while systemd.recv(100) != b"READY=1":
                    pass

    def test_a_stop_answers_a_request_that_is_on_its_way(self):
        with Cluster(1) as cluster:
            member = self.alone(cluster)
            with member.client() as client:
                began = time.monotonic()
                client.status()
                member.process.terminate()
                until(10, "it stops", lambda: "stopping on" in member.log(), 0.002)
                try:
                    client.status()
                    self.assertIsNone(client.connection.sock, "the reply ends the connection")
                except OSError:  # a slow client: the member waits for 250 ms
                    self.assertGreater(time.monotonic() - began, 0.2)
            self.assertEqual(member.wait_end(), 0)

    def test_a_restart_does_not_report_an_old_alarm_as_new(self):
        with Cluster(1) as cluster:
            member = self.alone(cluster)
            for action in "ACTIVATE", "DEACTIVATE":
                member.call("/v3/maintenance/alarm", {"action": action, "memberID": 9, "alarm": 1})
            member.kill9()
            self.alone(cluster).call("/v3/kv/put", {"key": b64("k")})
            self.assertEqual(member.log().count("alarm NOSPACE is raised"), 1)
            self.assertIn("alarm NOSPACE was cleared before this start", member.log())

    def test_an_agent_that_cannot_start_takes_no_member_away(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            conf = self.empty_conf(cluster)
            os.chmod(f"{conf}/conf.d", 0o777)
            self.alone(cluster, "--role=both", f"--conf-dir={conf}")
            until(10, "the agent is started again and again", lambda: member.log().count(
                "the agent has ended with code 2; starting it again") > 1)
            member.call("/v3/kv/range", {"key": "YQ=="})
            self.assertIn("chmod go-w", member.log())
            os.chmod(f"{conf}/conf.d", 0o755)
            member.process.send_signal(signal.SIGHUP)
            until(10, "the agent starts", lambda: "agent starts" in member.log())

    def test_all_interfaces_are_advertised_as_the_address_that_listens(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            self.alone(cluster, f"--advertise-client-urls=http://0.0.0.0:{member.client_port}",
                       f"--initial-advertise-peer-urls=http://0.0.0.0:{member.peer_port}")
            listed = self.listed(cluster)
            self.assertEqual(listed["clientURLs"], [member.url])
            self.assertEqual(listed["peerURLs"], [member.peer_url])

    def test_an_address_of_all_interfaces_is_not_advertised(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            any_host = f"http://0.0.0.0:{member.client_port}"
            named = f"http://localhost:{member.client_port}"
            self.alone(cluster, f"--listen-client-urls={any_host}",
                       f"--advertise-client-urls={named}",
                       f"--listen-peer-urls=http://0.0.0.0:{member.peer_port}",
                       f"--initial-cluster=m1={member.peer_url}")
            listed = self.listed(cluster)
            self.assertEqual(listed["clientURLs"], [named])
            self.assertEqual(listed["peerURLs"], [member.peer_url])


if __name__ == "__main__":
    unittest.main()
