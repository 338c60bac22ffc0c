"""kube-apiserver moves from etcd to three members, and goes on over their deaths.

Runs as a program, in a network namespace of its own. Exit code 77 tells ctest that it is skipped.
"""

import contextlib
import json
import pathlib
import shutil
import ssl
import subprocess
import sys
import unittest

from auth_lab import ask
from certificates import openssl
from cluster import Cluster, EtcdMember, b64, decree, free_ports, until

ADDRESS = "10.9.0.1"  # the API server advertises no loopback address
MAPS = "/api/v1/namespaces/default/configmaps"
LIMIT_S = 120


@contextlib.contextmanager
def api_server(cluster):
    """Yields a function that makes a call, and returns the reply of a success."""
    home, (port,) = pathlib.Path(cluster.folder), free_ports(1)
    openssl("genrsa", "-out", home / "sa.key", "2048")
    (home / "tokens").write_text("test,admin,1,system:masters\n")
    command = f"""kube-apiserver --etcd-servers={",".join(m.url for m in cluster.members)}
        --advertise-address={ADDRESS} --secure-port={port} --cert-dir=. --token-auth-file=tokens
        --service-cluster-ip-range=10.96.0.0/16 --service-account-issuer=https://x.invalid
        --service-account-key-file=sa.key --service-account-signing-key-file=sa.key
        --etcd-compaction-interval=5s""".split()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    headers = {"Authorization": "Bearer test", "Content-Type": "application/json"}

    def call(line, body=None):
        status, text = ask(port, line, body and json.dumps(body), tls, headers)
        return json.loads(text) if status in {200, 201} else {}

    with open(home / "log", "wb") as log, subprocess.Popen(command, cwd=home, stderr=log) as server:
        try:
            # The API server takes calls before its start has ended, and exits if the store fails meanwhile.
            until(LIMIT_S, "the API server is ready", lambda: ask(port, "GET /readyz", None, tls, headers)[0] == 200, 0.5)
            yield call
        except AssertionError:
            print((home / "log").read_text()[-4000:])
            raise
        finally:
            server.kill()


def create(call, name):
    """Returns the version of a new object, once a watch has brought it into the cache."""

    def is_cached():
        call("POST " + MAPS, {"metadata": {"name": name}, "data": {"a": "x" * 500000}})
        return call(f"GET {MAPS}/{name}?resourceVersion=0")

    return int(until(LIMIT_S, f"{name} is cached", is_cached, 0.5)["metadata"]["resourceVersion"])


def move(etcd, cluster):
    """The API server knows the addresses of the members. etcd has had the first of them."""
    snapshot = cluster.folder + "/etcd.db"
    subprocess.run(["etcdctl", "--endpoints", etcd.url, "snapshot", "save", snapshot], check=True)
    etcd.kill9()
    ports = [m.client_port for m in cluster.members]
    for member in cluster.members:  # the API server must never see the empty store
        member.client_port = free_ports(1)[0]
    done = decree("import", "--from-etcd", snapshot, "--in-parts", endpoints=cluster.start().url)
    assert "raised the revision" in done.stderr and done.returncode == 0, done.stderr
    for member, port in zip(cluster.members, ports, strict=True):
        member.stop()
        member.client_port = port
    cluster.start()


class Kubernetes(unittest.TestCase):
    def test_a_running_api_server_follows_the_move_and_the_deaths(self):
        options = ["--auto-compaction-retention=0", "--watch-progress-notify-interval=5s"]
        with Cluster(1, member=EtcdMember) as old, Cluster(3, options) as cluster:
            old.members[0].client_port = cluster.members[0].client_port
            etcd = old.start()
            with api_server(cluster) as call:
                versions = [create(call, "a")]
                move(etcd, cluster)
                versions.append(create(call, "b"))
                cluster.wait_leader().kill9()
                versions.append(create(call, "c"))
            cluster.start()
            with api_server(cluster) as call:
                versions.append(create(call, "d"))
                for member in cluster.members:
                    member.kill9()
                leader = cluster.start()
                versions.append(create(call, "e"))
                first = call(f"GET {MAPS}?limit=3")
                rest = call(f"GET {MAPS}?limit=3&continue={first['metadata']['continue']}")
                names = [item["metadata"]["name"] for item in first["items"] + rest["items"]]
                past = {"key": b64("/"), "revision": versions[1]}
                until(LIMIT_S, "a compaction", lambda: not leader.ask("/v3/kv/range", past), 0.5)
            self.assertEqual(names, list("abcde"))
            self.assertEqual(versions, sorted(versions))
            cluster.check_equal()

    @unittest.skipUnless(shutil.which("kubeadm"), "kubeadm is not on PATH")
    def test_kubeadm_accepts_the_version(self):
        with Cluster() as cluster:
            version = subprocess.check_output(["kubeadm", "version", "-o", "short"], text=True)
            path = pathlib.Path(cluster.folder, "kubeadm.yaml")
            head = "---\napiVersion: kubeadm.k8s.io/v1beta4\nkind:"
            path.write_text(
                f"{head} InitConfiguration\nlocalAPIEndpoint: {{advertiseAddress: {ADDRESS}}}\n"
                f"nodeRegistration: {{criSocket: 'unix://{cluster.folder}/none'}}\n"
                f"{head} ClusterConfiguration\nkubernetesVersion: {version}"
                f"etcd: {{external: {{endpoints: ['{cluster.start().url}']}}}}\n",
                encoding="utf-8",
            )
            command = f"kubeadm init phase preflight --dry-run -v=1 --config {path}"
            output = subprocess.getoutput(f"KUBEADM_INIT_DRYRUN_DIR={cluster.folder} {command}")
            self.assertIn("validating the external etcd version", output)
            self.assertNotIn("ExternalEtcdVersion", output)


def main():
    if sys.argv[1:2] == ["inside"]:
        result = unittest.main(argv=sys.argv[1:], verbosity=2, exit=False).result
        for _, reason in result.skipped:
            print(f"skipped: {reason}")
        return 0 if result.wasSuccessful() else 1
    if not shutil.which("kube-apiserver"):
        print("SKIPPED: kube-apiserver is not on PATH; conda-forge has it in kubernetes-server")
        return 77
    if subprocess.call(["unshare", "-rn", "true"]) != 0:
        print("SKIPPED: this user cannot make a network namespace")
        return 77
    setup = f'ip link set lo up && ip address add {ADDRESS}/32 dev lo && exec "$@"'
    again = [sys.executable, "-B", __file__, "inside", *sys.argv[1:]]
    return subprocess.call(["unshare", "-rn", "sh", "-c", setup, "sh", *again])


if __name__ == "__main__":
    sys.exit(main())
