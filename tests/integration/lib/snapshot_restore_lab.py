"""Fixtures that snapshot_restore.py shares with other tests."""

import subprocess

import cluster


def decree(*words, code=0, member=None):
    """Runs decree, which must end with this code. Returns its output, error output included."""
    done = cluster.decree(*words, endpoints=member.url if member else "", stderr=subprocess.STDOUT)
    if done.returncode != code:
        raise AssertionError(f"{words}: ended with {done.returncode}, not {code}\n{done.stdout}")
    return done.stdout


def listed(c):
    return ",".join(f"{m.name}={m.peer_url}" for m in c.members)


def restore(path, c, *options, code=0):
    return [decree("snapshot", "restore", path, "--data-dir", m.data_dir, "--name", m.name,
                   "--initial-cluster", listed(c), *options, code=code)
            for m in c.members]
