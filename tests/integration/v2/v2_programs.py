"""Programs of the users of etcd 2: python-etcd, etcdctl, curl, and the agent in confd's place."""

import pathlib
import subprocess
import unittest

import machine
from agent_host import Proxy
from cluster import Cluster, EtcdMember, end_process, environment, program, until
from v2_client import V2

PYTHON_ETCD = """
import concurrent.futures, etcd, etcd.auth, sys, unittest
raises = unittest.TestCase().assertRaises
def client(**login):
    return etcd.Client(port=int(sys.argv[1]), allow_reconnect=True, **login)
c = client()
first = c.write("/p/a", "1", ttl=100)
c.test_and_set("/p/a", "2", "1")
raises(etcd.EtcdCompareFailed, c.update, first)
raises(etcd.EtcdAlreadyExist, c.write, "/p/a", "3", prevExist=False)
raises(etcd.EtcdDirNotEmpty, c.delete, "/p", dir=True)
events = c.eternal_watch("/p", first.modifiedIndex, recursive=True)
assert [next(events).action for _ in range(2)] == ["set", "compareAndSwap"]
assert c.refresh("/p/a", 50).value == "2" and "/p/b" not in c and c.pop("/p/a").value == "2"
assert c.leader["name"] == "m1" and len(c.machines) == 1 and c.store_stats["setsSuccess"] > 0
assert c.leader_stats["leader"] in c.members and c.version and c.cluster_version

# The library has no call for elections. The holder of a lock leads, until its TTL is over.
a, b = etcd.Lock(c, "l"), etcd.Lock(c, "l")
assert a.acquire() and not b.acquire(blocking=False)
c.refresh(a.lock_key, 1)
assert b.acquire() and not a.is_acquired

def count(_):
    own = client()
    with etcd.Lock(own, "counter"):
        own.set("/n", int(own.get("/n").value) + 1)
c.set("/n", 0)
list(concurrent.futures.ThreadPoolExecutor(4).map(count, range(12)))
assert c.get("/n").value == "12"

role = etcd.auth.EtcdRole(c, "r")
role.acls = {"/n": "R"}
role.write()
for name, roles in ("root", []), ("u", ["r"]):
    user = etcd.auth.EtcdUser(c, name)
    user.password, user.roles = "pw", roles
    user.write()
assert len(user.names) == len(role.names) == 2
etcd.auth.Auth(c).active = True
u = client(username="u", password="pw")
assert u.get("/n").value == "12"
raises(etcd.EtcdInsufficientPermissions, u.set, "/n", 0)
"""


def run(*words):
    return subprocess.run(words, check=False, timeout=120, stdout=subprocess.PIPE, text=True,
                          stderr=subprocess.STDOUT, env=environment(ETCDCTL_API="2"))


class Programs(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1, ["--enable-v2", "--bcrypt-cost=4"]))
        self.member = self.cluster.start()
        self.cluster.wait_published()
        self.top = pathlib.Path(self.cluster.folder)

    def succeeds(self, *words):
        done = run(*words)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_python_etcd(self):
        self.succeeds("/usr/bin/python3", "-c", PYTHON_ETCD, str(self.member.client_port))

    def test_etcdctl_and_http2(self):
        for command, output in [("mk /e/a 1", "1"), ("update /e/a 2", "2"), ("ls -r", "/e/a"),
                                ("member list", "isLeader=true"), ("cluster-health", "is healthy")]:
            self.assertIn(output, self.succeeds("etcdctl", "-C", self.member.url, *command.split()))
        self.assertRegex(self.succeeds("curl", "-si", "--noproxy", "*", "--http2-prior-knowledge",
                                       self.member.url + "/v2/keys/e/a"),
                         '(?s)x-etcd-index: [1-9].*"value":"2"')

    def confd(self, member):
        """The command line. Under the name confd the agent writes to /var/lib, so it gets its own."""
        alone = ["unshare", "-Urm", "sh", "-c", 'mount -t tmpfs none /var/lib && exec "$@"', "sh"]
        machine.require("user_namespaces")
        for name, text in (
                ("templates/t", '{{range gets "/app/*"}}{{base .Key}}={{.Value}};{{end}}'),
                ("conf.d/t.toml", f'[template]\nsrc="t"\ndest="{self.top}/out"\nkeys=["/app"]\n')):
            (self.top / name).parent.mkdir()
            (self.top / name).write_text(text)
        (self.top / "confd").symlink_to(program("decreed-agent"))
        return [*alone, self.top / "confd", "-backend", "etcd", "-node", member.url,
                "-confdir", self.top]

    def logins(self):
        return sum(n for name, n in self.member.metrics().items()
                   if '"Authenticate"' in name and '"OK"' in name)

    def wait_file(self, text):
        until(60, f"the file is {text}", lambda: (self.top / "out").read_text() == text)

    def test_the_agent_follows_keys_of_v2_with_a_login_of_v2(self):
        root = V2(self.member, "root:pw")
        confd = [*self.confd(self.member), "-basic-auth", "-username", "u", "-password"]
        root.key("PUT", "/app/a", value=1)
        root.key("PUT", "/app/empty", dir=True)
        self.succeeds(*confd, "not needed yet", "-onetime")
        self.wait_file("a=1;")
        root.call("PUT", "/v2/auth/roles/r", role="r", permissions={"kv": {"read": ["/app*"]}})
        root.call("PUT", "/v2/auth/users/u", user="u", password="pw", roles=["r"])
        root.call("PUT", "/v2/auth/users/root", user="root", password="pw")
        root.call("PUT", "/v2/auth/enable")
        for login in [*confd, "wrong"], confd[:-4]:
            done = run(*login, "-onetime")
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stdout, "the store refuses this host.*-basic-auth -username")
            self.assertNotRegex(done.stdout, "does not answer|gave no values")
        self.addCleanup(end_process, subprocess.Popen([*confd, "pw", "-watch"], env=environment()))
        root.key("PUT", "/app/b", value=2, ttl=900)
        self.wait_file("a=1;b=2;")
        before = self.logins()
        root.call("PUT", "/v2/auth/users/u", user="u", password="pw")  # ends the login
        until(60, "the agent logs in again", lambda: self.logins() > before)
        root.key("PUT", "/app/b", refresh=True, ttl=1)
        self.member.kill9()
        self.member.start()
        self.wait_file("a=1;")

    def test_the_agent_names_a_server_without_v3(self):
        old, = self.enterContext(Cluster(
            1, ["--enable-v2", "--enable-grpc-gateway=false"], member=EtcdMember)).members
        old.start()
        until(60, "etcd serves", lambda: run("etcdctl", "-C", old.url, "ls").returncode == 0)
        without_grpc = Proxy(old.client_port)
        self.addCleanup(without_grpc.close)
        done = run(*self.confd(without_grpc), "-onetime")
        self.assertEqual(done.returncode, 1)
        self.assertIn("only the v2 API", done.stdout)
