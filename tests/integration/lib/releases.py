"""The programs of the previous release, built from the history of this clone."""

import fcntl
import os
import subprocess
import sys
from unittest import mock

from cluster import TOP

PREVIOUS, PREVIOUS_NUMBER = "55ceb05e", "0.9.0"


def release(name):
    """Within this context, all programs are of that release."""
    return mock.patch.dict(os.environ, DECREE_BIN=programs_of(name))


def commit_of(release):
    """Empty if this clone lacks the revision."""
    return subprocess.run(["git", "-C", TOP, "rev-parse", "--verify", release + "^{commit}"],
                          capture_output=True, text=True, check=False).stdout.strip()


def programs_of(release):
    """The directory with the programs. A revision is built once, in build/previous, without optimization."""
    if os.path.isfile(os.path.join(release, "decreed")):
        return os.path.abspath(release)
    commit = commit_of(release)
    if not commit:
        sys.exit(f"{release} is neither a revision nor a directory with decreed; "
                 "a shallow clone needs: git fetch --unshallow")
    source = os.path.join(TOP, "build", "previous", commit)
    os.makedirs(source, exist_ok=True)
    with open(source + ".lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run(["tar", "-x", "-C", source], check=True,
                       input=subprocess.check_output(["git", "-C", TOP, "archive", commit]))
        # Releases up to 0.8.0 rely on {0} to clear a whole union, which GCC 16 does only with this option.
        for command in ("cmake -B build/release -G Ninja -DCMAKE_BUILD_TYPE=Quick -DCMAKE_C_FLAGS=-fzero-init-padding-bits=all",
                        "ninja -C build/release -j2 decreed decreed-agent decree"):
            subprocess.run(command.split(), cwd=source, check=True)
    return os.path.join(source, "build", "release", "bin")
