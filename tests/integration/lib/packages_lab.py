"""Fixtures that packages.py shares with other tests."""

import os
import pathlib
import re
import subprocess
import textwrap
import unittest

from cluster import TOP, until

LIMIT_S = 60
# Without lists of packages apt is fast, and cannot ask the network.
APT = "DEBIAN_FRONTEND=noninteractive apt-get -qq " \
    "-o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts=/dev/null"
BOTH = "/tmp/decreed_*.deb /tmp/decree_*.deb"
UNITS = "decreed decreed-agent"


def build(folder, *words):
    if "DECREE_RELEASE_BIN" not in os.environ:
        raise unittest.SkipTest("needs a release build in DECREE_RELEASE_BIN")
    release = os.environ["DECREE_RELEASE_BIN"] + "/.."
    # build-deb writes the man pages into the release build, which parallel tests share.
    done = subprocess.run(
        ["flock", release, f"{TOP}/packaging/build-deb", "--from", release, *words, folder],
        capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return sorted(pathlib.Path(folder).glob("*.deb"))


def bring(host, debs):
    host.run("rm -f /tmp/*.deb /var/lib/man-db/auto-update")  # the index of man takes seconds
    for deb in debs:
        host.copy(deb, "/tmp/")


def nginx_commands():
    """A local service whose nginx says the value of a single key."""
    return """umask 022
cat >/etc/decree/conf.d/nginx.conf <<'END'
[service]
shell  = yes
check  = nginx -t -q
reload = systemd:reload-or-restart nginx.service
verify = curl -fsSI http://127.0.0.1:8080/ | grep -q {{stamp}}
[file hello]
src  = hello.tmpl
dest = /etc/nginx/conf.d/hello.conf
keys = /web/
END
cat >/etc/decree/templates/hello.tmpl <<'END'
server { listen 8080; add_header Stamp {{stamp}}; return 200 "{{value "/web/greeting"}}\\n"; }
END
decree put /web/greeting hello; systemctl reload decreed-agent
"""


def commands(page, first_words):
    """A block of commands in a document."""
    text = pathlib.Path(TOP, "docs", page).read_text(encoding="utf-8")
    return textwrap.dedent(re.search(rf"^    {first_words}.*\n(    .*\n|\n)*", text, re.M).group(0))


def await_greeting(host, text):
    until(LIMIT_S, f"the nginx of {host.name} says {text}",
          lambda: host.run("curl -s 127.0.0.1:8080", check=False).stdout == text + "\n", 0.1)


def join_command(host, flags=""):
    return re.search(r"decreed .*--join \S+", host.run(f"decree token create {flags}").stdout).group(0)


def await_app(host, text):
    until(LIMIT_S, f"{host.name} has {text}", lambda: host.run("cat /etc/app", check=False).stdout == text + "\n", 0.1)


# An address and a default route, as a runtime gives them. The route leads nowhere.
NETWORK = """ip link add eth0 type veth peer end
for link in lo eth0 end; do ip link set $link up; done
ip address add 10.88.0.2/24 dev eth0
ip route add default via 10.88.0.1
exec "$@"
"""
ENTER = """
for name in null urandom; do mount --bind /dev/$name "$0/dev/$name"; done
mount -t proc proc "$0/proc"
exec chroot "$0" "$@"
"""
