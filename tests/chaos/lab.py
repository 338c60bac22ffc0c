"""Shared by the programs of this directory: options, a working directory, and members with hosts of
their own.

The members are those of tests/integration/lib/cluster.py; net.py gives them hosts and disk.py disks.
The programs test the release build, unless DECREE_BIN names another directory.
"""

import argparse
import contextlib
import glob
import os
import random
import shutil
import ssl
import sys
import tempfile

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[1:1] = [*glob.glob(os.path.join(TOP, "tests", "integration", "*")), os.path.join(TOP, "tests", "bench")]
os.environ.setdefault("DECREE_BIN", os.path.join(TOP, "build", "release", "bin"))

import disk  # noqa: E402  pylint: disable=wrong-import-position
import net  # noqa: E402  pylint: disable=wrong-import-position
from certificates import Authority  # noqa: E402  pylint: disable=wrong-import-position
from cluster import Cluster, Member, program  # noqa: E402  pylint: disable=wrong-import-position


def options(doc):
    """The parser of a program's options, with --seed and --dir."""
    p = argparse.ArgumentParser(description=doc,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 32),
                   help="repeats the random choices of a run")
    p.add_argument("--dir", default="/var/tmp", help="where to put data and logs [/var/tmp]")
    return p


@contextlib.contextmanager
def folder(prefix, parent):
    """A working directory. It is removed at the end, unless .keep is true."""
    class Folder:
        path, keep = tempfile.mkdtemp(prefix=prefix, dir=parent), False
    try:
        yield Folder
    finally:
        if Folder.keep:
            print(f"logs and data are kept in {Folder.path}")
        else:
            shutil.rmtree(Folder.path, ignore_errors=True)


class TlsMember(Member):
    """Speaks TLS to clients and to the other members."""

    url = property(lambda self: f"https://{self.host}:{self.client_port}")
    peer_url = property(lambda self: f"https://{self.host}:{self.peer_port}")

    def certify(self, ca):
        own = ca.issue(self.name, f"IP:{self.host}")
        self.client_tls = ssl.create_default_context(cafile=f"{ca.path}.crt")
        self.tls_options = [f"--cert-file={own}.crt", f"--key-file={own}.key", f"--peer-cert-file={own}.crt",
                            f"--peer-key-file={own}.key", f"--peer-trusted-ca-file={ca.path}.crt"]

    def arguments(self):
        return [*super().arguments(), *self.tls_options]


def cluster_on(network, options_, parent, tls=False):
    """A cluster with a member on each host named m1, m2 and so on."""
    hosts = [h for h in network.hosts if h.name.startswith("m")]
    cluster = Cluster(len(hosts), options_, parent, TlsMember if tls else Member)
    for member, host in zip(cluster.members, hosts):
        member.host_of_lab, member.host, member.prefix = host, host.address, host.prefix
        member.client_port, member.peer_port = net.CLIENT_PORT, net.PEER_PORT
    if tls:
        ca = Authority(parent, "ca")
        os.environ["CHAOS_CA"] = f"{ca.path}.crt"  # for load.py
        for member in cluster.members:
            member.certify(ca)
    return cluster


def need_release_build():
    with contextlib.suppress(FileNotFoundError), open(program("decreed"), "rb") as f:
        if b"__asan_init" in f.read():
            raise disk.Skip("the memory of a build with sanitizers says nothing: set DECREE_BIN")
