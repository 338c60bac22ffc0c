"""Debian's clients of ZooKeeper, unchanged, on two gateways; and the steps of the manual."""

import glob
import json
import os
import shutil
import signal
import subprocess
import tempfile
import unittest

import zk_raw as z
from agent_host import Host
from cluster import Cluster, b64, end_process, free_ports, unb64, until
from secure_lab import Lab
from zk_servers import JAVA, Gateway, class_path, kazoo, need


class Clients(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster())
        self.member = self.cluster.start()
        self.a, self.b = (self.enterContext(Gateway(self.cluster, name)) for name in "ab")

    def value(self, key):
        kvs = self.member.call("/v3/kv/range", {"key": b64(key)}).get("kvs")
        return kvs and unb64(kvs[0].get("value", "")).decode()

    def spawn(self, *words, **more):
        process = self.enterContext(subprocess.Popen(
            words, **{"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "bufsize": 1, **more}))
        self.addCleanup(end_process, process)
        return process

    def test_zkcli(self):
        with z.Raw(self.b) as session:
            session.create("/many")
            for _ in range(3):
                session.call(*z.multi(*[z.create("/many/", mode=2)] * 700))
        script = {"create /a one": "Created /a", "create -s -e /a/n": "Created /a/n0000000000",
                  "get -w /a": "\none\n", "set -v 0 /a two": "type:NodeDataChanged path:/a",
                  "stat /a": "dataVersion = 1", "ls /": "[a, many, zookeeper]", "delete /a": "Node not empty",
                  "getEphemerals /": "[/a/n0000000000]", "getAllChildrenNumber /many": "\n2100\n",
                  "addauth digest ann:a": "", "whoami": "digest: ann", "setAcl /a auth::cdrwa": "",
                  "getAcl /a": z.digest("ann:a"), "addWatch /c": "", "create -c /c": "type:NodeCreated path:/c",
                  "sync /": "Sync is OK", "deleteall /many": "", "ls /many": "Node does not exist", "quit": ""}
        cli = self.spawn(*JAVA, *class_path(), "org.apache.zookeeper.ZooKeeperMain", "-server", self.a.address,
                         stderr=subprocess.STDOUT)
        output = cli.communicate("\n".join(script) + "\n", 240)[0]
        for wanted in script.values():
            self.assertIn(wanted, output)
        self.assertEqual([self.value("/a"), self.value("/a/n0000000000")], ["two", None])

    def test_the_c_client_keeps_session_and_watch_over_a_restart(self):
        def step(line, wanted):
            cli.stdin.write(line)
            with open(log.name, encoding="utf-8", errors="replace") as f:
                until(60, wanted, lambda: f.seek(0) == 0 and wanted in f.read())

        need(path := "/usr/lib/zookeeper/bin/cli_mt")
        log = self.enterContext(tempfile.NamedTemporaryFile())
        cli = self.spawn(path, "--host", self.a.address, stdout=log, stderr=log)
        step("", "Got a new session id")
        step("create +e /c\n", "name = /c")
        step("get /c\n", "value_len = 3")
        self.a.kill9()
        with z.Raw(self.b) as session:
            session.call(z.SET, "/c", b"missed", -1)
        self.a.start()
        step("", "CHANGED_EVENT")
        step("get /c\n", "missed")
        cli.communicate("quit\n", 60)
        until(60, "the ephemeral goes", lambda: self.value("/c") is None)

    def test_curators_lock_latch_and_cache(self):
        java = self.spawn(*JAVA, *class_path("curator-client", "curator-framework", "curator-recipes", "guava"),
                          os.path.dirname(__file__) + "/CuratorRecipes.java", self.a.address, self.b.address)
        self.assertEqual(java.stdout.readline(), "restart the first gateway\n")
        self.a.kill9()
        self.member.call("/v3/kv/put", {"key": b64("/curator/cache/from-v3")})
        self.a.start()
        self.assertEqual(java.communicate("\n", 240)[0], "done\n")

    def patroni(self, name, folder, programs):
        """Returns the process, and a function that runs SQL."""
        rest, port = free_ports(2)
        with open(f"{folder}/{name}.yml", "w", encoding="ascii") as f:
            json.dump({
                "scope": "pg", "name": name, "zookeeper": {"hosts": [self.a.address, self.b.address]},
                "watchdog": {"mode": "off"}, "log": {"level": "ERROR"},
                "restapi": dict.fromkeys(["listen", "connect_address"], f"127.0.0.1:{rest}"),
                "bootstrap": {"dcs": {"ttl": 20, "loop_wait": 2, "retry_timeout": 8}, "initdb": ["no-sync"]},
                "postgresql": {**dict.fromkeys(["listen", "connect_address"], f"127.0.0.1:{port}"),
                               "data_dir": f"{folder}/{name}", "bin_dir": programs, "pgpass": f"{folder}/pass",
                               "basebackup": {"checkpoint": "fast"},
                               "parameters": {"unix_socket_directories": folder, "fsync": "off"},
                               "authentication": {"superuser": {"username": "postgres"},
                                                  "replication": {"username": "copier"}}}}, f)
        process = self.spawn("/usr/bin/patroni", f.name, cwd=folder, stdout=subprocess.DEVNULL,
                             env={"PATH": os.defpath}, user="nobody" if os.getuid() == 0 else None)
        return process, lambda sql: subprocess.run(
            [programs + "/psql", f"host=127.0.0.1 port={port} user=postgres", "-XAtc", sql],
            capture_output=True, text=True, timeout=60, check=False).stdout.strip()

    def test_patroni_fails_over_when_the_session_expires(self):
        programs = max(glob.glob("/usr/lib/postgresql/*/bin"), default="/usr/lib/postgresql")
        need("/usr/bin/patroni", programs + "/initdb")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        if os.getuid() == 0:
            shutil.chown(folder, "nobody")
        first, on_first = self.patroni("first", folder, programs)
        until(180, "the first leads", lambda: self.value("/service/pg/leader") == "first", 0.3)
        on_first("create table t as select 42")
        _, on_second = self.patroni("second", folder, programs)
        until(180, "the second has the row", lambda: on_second("table t") == "42", 0.5)
        first.kill()
        with open(folder + "/first/postmaster.pid", encoding="ascii") as f:
            os.kill(int(f.readline()), signal.SIGQUIT)
        self.a.kill9()
        until(180, "the second leads", lambda: self.value("/service/pg/leader") == "second", 0.3)
        until(180, "the second takes writes", lambda: on_second("insert into t values (1)") == "INSERT 0 1", 0.5)


class Manual(unittest.TestCase):
    def test_the_set_up_on_a_secure_cluster(self):
        with Lab(1) as lab:
            member, = lab.found()
            gateway = Gateway(lab, "zk")
            member.root("program", "add", "zk", gateway.data_dir, "--write", "/,_decree/zk/")
            with gateway, z.Raw(gateway) as session:
                session.create("/a", b"closed", acl=[(31, "digest", "lost:password")])
                self.assertEqual(session.call(z.GET, "/a", False), -102)
                member.root("del", "_decree/zk/node/a")
                session.news()
                self.assertEqual(session.call(z.GET, "/a", False)[0], b"closed")

    def test_a_template_renders_what_a_client_has_registered(self):
        with Host() as host, Gateway(host.cluster, "zk") as gateway:
            host.put("/app/fixed", "a")
            host.service(template='servers{{range getvs "/app/*"}} {{.}}{{end}}\n')
            host.start()
            with kazoo(gateway) as client:
                client.create("/app/instance", b"b", ephemeral=True, sequence=True)
                host.wait_file("servers a b\n", limit_s=60)
            host.wait_file("servers a\n", limit_s=60)
