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
import sys
import tempfile

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[1:1] = [*glob.glob(os.path.join(TOP, "tests", "integration", "*")), os.path.join(TOP, "tests", "bench")]
os.environ.setdefault("DECREE_BIN", os.path.join(TOP, "build", "release", "bin"))

import disk  # noqa: E402  pylint: disable=wrong-import-position
import net  # noqa: E402  pylint: disable=wrong-import-position
from cluster import Cluster, program  # noqa: E402  pylint: disable=wrong-import-position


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


def cluster_on(network, options_, parent):
    """A cluster with a member on each host named m1, m2 and so on."""
    hosts = [h for h in network.hosts if h.name.startswith("m")]
    cluster = Cluster(len(hosts), options_, parent)
    for member, host in zip(cluster.members, hosts):
        member.host_of_lab, member.host, member.prefix = host, host.address, host.prefix
        member.client_port, member.peer_port = net.CLIENT_PORT, net.PEER_PORT
    return cluster


def need_release_build():
    with contextlib.suppress(FileNotFoundError), open(program("decreed"), "rb") as f:
        if b"__asan_init" in f.read():
            raise disk.Skip("the memory of a build with sanitizers says nothing: set DECREE_BIN")
