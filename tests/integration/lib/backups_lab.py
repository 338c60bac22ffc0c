"""Fixtures that backups.py shares with other tests."""

import json
import pathlib
import shutil
import subprocess

from cluster import environment, program, until
from site_lab import LIMIT_S


def run(member, *words, code=0, prefix=(), stdin=subprocess.DEVNULL, **options):
    """Runs decree on the member's host, with these lines in its decree.conf."""
    folder = member.cluster.folder
    conf = pathlib.Path(folder, "decree.conf")
    lines = {"name": member.name, "data_dir": member.data_dir, "backup_dir": f"{folder}/backups", **options}
    conf.write_text("".join(f"{key.replace('_', '-')} = {value}\n" for key, value in lines.items()))
    env = environment(DECREE_CONFIG_FILE=str(conf), TMPDIR=folder)
    done = subprocess.run([*prefix, program("decree"), *words], env=env, stdin=stdin,
                          capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == code, f"{words}: {done.returncode}\n{done.stdout}{done.stderr}"
    assert not list(pathlib.Path(folder).glob("decree-snapshot-*")), "a temporary file is left"
    return done.stdout + ("" if "json" in words else done.stderr)


def save(member, **options):
    return pathlib.Path(json.loads(run(member, "backup", "save", "-o", "json", **options))["file"])


def restore(member, file, *words):
    """The member loses its disk, and comes back from the file."""
    member.kill9()
    shutil.rmtree(member.data_dir)
    said = run(member, "backup", "restore", str(file), *words)
    member.up("--secure")
    return said


def hosts(member):
    return {h["host"]: h for h in json.loads(member.attempt("hosts", "-o", "json").stdout)["hosts"]}


def await_states(member, **states):
    until(2 * LIMIT_S, f"the states {states}", lambda: states.items() <= {
        name: host["state"] for name, host in hosts(member).items()}.items(), 0.2)
