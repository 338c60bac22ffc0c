"""Fixtures that tarball.py shares with other tests."""

import os
import pathlib
import subprocess
import tempfile

import machine
import packages_lab
from booted import ENVIRONMENT
from cluster import TOP
from outputs import must
from packages_lab import ENTER, NETWORK

PATH = "PATH=/usr/local/sbin:/usr/local/bin:$PATH\n"
INSTALL = "cd /tmp; tar -xzf decree-*.tar.gz; ./decree-*/install"
REMOVE = "/usr/local/lib/decree/install --remove"
SITE = """mkdir -p /site/web/conf.d /site/web/templates
cat >/site/web/conf.d/app.conf <<'END'
[service]
shell  = yes
check  = grep -qv bad /etc/app
reload = env >/reloaded

[file app]
src   = app
dest  = /etc/app
owner = nobody
keys  = /web/
END
echo '{{getv "/web/greeting"}}' >/site/web/templates/app
"""
APPLY = "echo 'web: {greeting: %s}' >/site/values.yaml; decree apply /site --yes"


def build(test_class):
    """Sets the attributes folder, debs and tarball."""
    machine.require("mounts", "networks")
    folder = test_class.folder = pathlib.Path(test_class.enterClassContext(tempfile.TemporaryDirectory()))
    test_class.debs = os.environ.get("DECREE_PACKAGES") or packages_lab.build(folder)[0].parent
    test_class.tarball = pathlib.Path(must(f"{TOP}/packaging/build-tarball", test_class.debs, folder).split("\n")[-1])


def enter(test, root):
    """Returns a function that runs shell commands in this root, with its own processes and network."""
    outer = subprocess.Popen(["unshare", "--net", "sh", "-ec", NETWORK, "sh", "unshare", "--mount", "--pid",
                              "--kill-child", "sh", "-ec", ENTER, root, "sh", "-c", "echo; exec sleep 99999"],
                             env=ENVIRONMENT, stdout=subprocess.PIPE)
    test.enterContext(outer)
    test.addCleanup(outer.kill)
    test.assertTrue(outer.stdout.readline())
    pid = must("pgrep", "-P", str(outer.pid))
    return lambda script, how=must: how("nsenter", "-t", pid, "-m", "-n", "-p", "-r", "-w", "sh", "-ec",
                                        "cd /\n" + PATH + script, env=ENVIRONMENT)
