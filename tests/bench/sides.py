"""Shared by the measurements of Debian's etcd beside Decree: the two sides, and the load generator.

Absolute figures drift by a factor of two from hour to hour on shared machines. The ratios of a
single run do not, so each program measures both sides in turn, on the same disk. The measured
programs are those of build/release, or of the directory DECREE_BIN.
"""

import contextlib
import glob
import json
import os
import shutil
import subprocess
import sys

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[1:1] = glob.glob(os.path.join(TOP, "tests", "integration", "*"))
os.environ.setdefault("DECREE_BIN", os.path.join(TOP, "build", "release", "bin"))

from cluster import (  # noqa: E402  pylint: disable=wrong-import-position
    NO_ANSWER, Cluster, EtcdMember, Member, killed_at_end, program)

SIDES = {"etcd": EtcdMember, "decree": Member}
# A measurement without a result.
FAILURES = (AssertionError, subprocess.SubprocessError, *NO_ANSWER)


def say(text):
    print(text, file=sys.stderr, flush=True)


def installed(wanted="etcd,decree"):
    """The names of the sides to measure, without those missing on this machine."""
    found = [side for side in wanted.split(",")
             if shutil.which("etcd" if side == "etcd" else program("decreed"))]
    for side in set(wanted.split(",")) - set(found):
        say(f"no figures of {side}: " + ("apt-get install etcd-server" if side == "etcd" else
                                         f"{program('decreed')} is missing"))
    if "etcd" in found:
        say(subprocess.check_output(["etcd", "--version"], text=True).splitlines()[0])
    return found


@contextlib.contextmanager
def running(side, n, folder):
    """A fresh cluster of n members, ready to serve."""
    with killed_at_end(Cluster(n, parent=folder, member=SIDES[side])) as cluster:
        cluster.start()
        yield cluster


class Bench:
    """decree-bench in the background. Use it as a context, or call result()."""

    def __init__(self, mode, *words):
        self.process = subprocess.Popen([program("decree-bench"), mode, "--json", *map(str, words)],
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def result(self):
        """Waits for the end. Returns the printed figures."""
        out, err = self.process.communicate()
        assert out, f"decree-bench: {err.strip()}"
        return json.loads(out)
