"""The tarball of packaging/build-tarball, from the release build (DECREE_RELEASE_BIN): in bare roots of two
releases of Debian, and on hosts with systemd.

The roots come from the mirror DEBIAN_MIRROR, and stay in the build directory for the next run.
"""

import os
import pathlib
import shutil
import unittest

import packages_lab
from booted import Host, connect
from cluster import TOP, program, until
from outputs import must, run
from tarball_lab import APPLY, INSTALL, PATH, REMOVE, SITE, build, enter


def bare_root(suite):
    """The archive of the smallest Debian, with its CAs and its configuration of OpenSSL."""
    archive = pathlib.Path(program(f"../root-{suite}.tar"))
    if not archive.exists():
        must("unshare", "--mount", "mmdebstrap", "--variant=minbase", "--include=ca-certificates", "--format=tar",
             suite, f"{archive}.new", *os.environ.get("DEBIAN_MIRROR", "").split())
        os.rename(f"{archive}.new", archive)
    return archive


class FullDisk(unittest.TestCase):
    """The installer alone: scripts stand in for the programs."""

    def test_a_failed_upgrade_leaves_nothing_after_the_removal(self):
        install = "unshare -m sh -ec 'mount -t tmpfs none /run; %s'"  # without systemd, it starts nothing
        with Host() as host:
            host.copy(f"{TOP}/packaging/tarball/install", "/tmp/new/")
            for unit in pathlib.Path(TOP, "packaging/systemd").glob("decree*.*"):
                host.copy(unit, "/tmp/new/lib/systemd/system/")
            host.copy(f"{TOP}/packaging/tarball/setup", "/tmp/new/lib/decree/")
            host.write("/tmp/new/share/decree/decree.conf", "")
            host.run("cd /tmp/new; for f in bin/decree sbin/decreed; do install -D /bin/true $f; done;"
                     "sed -i s/@GLIBC@/2.34/ lib/decree/setup;"
                     "mount -t tmpfs -o size=1M none /usr/local")
            for free_kib in 0, 4, 20:
                host.run(install % "/tmp/new/install")
                host.run(f"! cat /dev/zero >/usr/local/full; truncate -s -{free_kib}K /usr/local/full")
                done = host.run(install % "/tmp/new/install", check=False)
                self.assertEqual((done.returncode, host.run("find /usr/local -name '*.new'").stdout), (1, ""))
                self.assertIn("try again", done.stderr)
                host.run("rm /usr/local/full; touch /usr/local/bin/decree.new")  # as after kill -9
                host.run(install % REMOVE)
                self.assertEqual(host.run("find /usr/local -type f").stdout, "")


class Tarball(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        build(cls)

    def enter(self, suite):
        """Returns a function that runs shell commands in a new root with the tarball in /tmp."""
        root = self.folder / suite
        root.mkdir()
        must("tar", "-xf", bare_root(suite), "--numeric-owner", "-C", root)
        must("cp", self.tarball, root / "tmp")
        return enter(self, root)

    def check_bare_root(self, suite):
        sh = self.enter(suite)
        self.assertRegex(sh(INSTALL), "was not started")
        self.assertEqual(sh("grep -r /usr/share/ /usr/local/share/man", run).returncode, 1)
        sh("rm -r /tmp/decree-*; printf 'name = web1\\nservices-from-store = yes\\n' >>/etc/decree/decree.conf")
        of_host = sh("ldd /usr/local/bin/* /usr/local/sbin/* | grep '=>' | grep -v /usr/local/ | cut -d. -f1").split()
        self.assertLessEqual(set(of_host), {"libc", "libm", "libresolv"})

        sh("decreed >/log 2>&1 &")
        until(60, "the store serves", lambda: sh("decree status", run).returncode == 0, 0.1)
        sh("decree group add web web1\n" + SITE)
        until(60, "the agent reports", lambda: "web1" in sh("decree hosts", run).stdout, 0.1)
        sh(APPLY % "hello")
        self.assertEqual(sh("cat /etc/app; stat -c %U /etc/app").split(), ["hello", "nobody"])
        self.assertNotRegex(sh("cat /reloaded"), "LD_|lib/decree")
        self.assertEqual(sh(APPLY % "bad", run).returncode, 6)
        self.assertEqual(sh("cat /etc/app; decree get /web/greeting").split(), ["hello", "/web/greeting", "hello"])

        # The bundled libraries trust the CAs of the host.
        stranger = "runuser -u nobody -- decree --endpoints https://10.88.0.2:2379 auth status"
        self.assertIn("certificate", sh(stranger, run).stderr)
        sh("decree ca show >/usr/local/share/ca-certificates/decree.crt; update-ca-certificates")
        self.assertIn("true", sh(stranger))
        sh("rm /etc/ssl/certs/ca-certificates.crt")  # without the bundle, the directory counts
        self.assertIn("true", sh(stranger))
        sh("rm /usr/local/share/ca-certificates/decree.crt /etc/ssl/certs/decree.pem")
        self.assertIn("known CA", sh(stranger, run).stderr)

        sh("ln -s /usr/local/sbin/decreed-agent /tmp/confd; /tmp/confd -version")
        sh(REMOVE)
        self.assertEqual(sh("find /usr/local -iname '*decree*' -o -type f"), "")

    def test_an_apply_in_a_bare_debian_12(self):
        self.check_bare_root("bookworm")

    def test_an_apply_in_a_bare_debian_13(self):
        self.check_bare_root("trixie")

    def test_each_library_has_its_licence_and_its_source(self):
        must("tar", "-xf", self.tarball, "--strip-components=1", f"--one-top-level={self.folder}/unpacked")
        top = self.folder / "unpacked"
        rows = [line.split() for line in (top / "share/doc/decreed/libraries").read_text().splitlines()]
        self.assertCountEqual([row[0] for row in rows],
                              [str(path.relative_to(top / "lib/decree")) for path in top.glob("lib/decree/**/*.so*")])
        for _, package, source in rows:
            self.assertIn("copyright", (top / "share/doc/decreed/licences" / package).read_text("utf-8").lower())
            self.assertRegex(source, r".=\d")

    def test_a_program_that_needs_a_newer_glibc_stops_a_release(self):
        folder, deb = self.folder / "newer", next(pathlib.Path(self.debs).glob("decree-zk_*.deb"))
        shutil.copytree(self.debs, folder, ignore=lambda _, names: [n for n in names if not n.endswith(".deb")])
        must("dpkg-deb", "--raw-extract", deb, folder / "zk")
        must("cc", "-xc", "-", "-o", folder / "zk/usr/sbin/decree-zk",
             input="#include <stdlib.h>\nint main(void) { return arc4random(); }")
        must("dpkg-deb", "--build", folder / "zk", folder / deb.name)
        done = run("env", "DECREE_GLIBC=2.34", f"{TOP}/packaging/build-tarball", folder, folder)
        self.assertIn("but a release promises 2.34", done.stderr)
        self.assertEqual(list(folder.glob("*.tar.gz")), [])

    def test_the_same_packages_give_the_same_tarball(self):
        must(f"{TOP}/packaging/build-tarball", self.debs, self.folder / "again")
        must("cmp", self.tarball, self.folder / "again" / self.tarball.name)

    def test_hosts_with_systemd_join_upgrade_and_remove(self):
        with Host("a") as a, Host("b") as b:
            connect(a, b)
            for host in a, b:
                host.copy(self.tarball, "/tmp/")
                host.run(INSTALL + " decree-dns")
            a.run("test -s /etc/decree/store-started")
            join = a.run(PATH + "decree token create --agent --group web | grep -o 'decreed .*--join .*'").stdout
            self.assertIn("also after a reboot", b.run(PATH + join).stdout)
            until(60, "the agent reports", lambda: "ok" in a.run(PATH + "decree hosts b", check=False).stdout, 0.1)
            a.run(PATH + SITE + APPLY % "hello")
            b.run("grep hello /etc/app")
            self.assertEqual(a.run("stat -c %G:%a /etc/decree/decree-dns.conf").stdout, "decree-dns:640\n")

            # Only the agent's unit has this view of the files.
            in_unit = f"nsenter -t {b.show('decreed-agent', 'MainPID')} -m "
            b.run(in_unit + "touch /usr/local/sbin/mine")
            for path in b.run("cd /usr/local; echo bin/decree sbin/decree* lib/decree").stdout.split():
                self.assertIn("Read-only", b.run(f"{in_unit}touch -c /usr/local/{path}", check=False).stderr, path)

            # An upgrade removes the files that the new release no longer has.
            pid = a.show("decreed", "MainPID")
            a.run("cd /usr/local; touch lib/decree/old; echo lib/decree/old >>lib/decree/installed")
            for host in a, b:
                host.run(INSTALL + "; test ! -e /usr/local/lib/decree/old; systemctl is-active decreed-agent")
            self.assertNotIn(a.show("decreed", "MainPID"), (pid, "0"))
            self.assertEqual(b.show("decreed", "ActiveState"), "inactive")

            a.run(REMOVE)
            self.assertEqual(a.run("systemctl list-units --no-legend --state=active 'decree*';"
                                   "find /etc/systemd -name 'decree*'").stdout, "")
            a.run(PATH + INSTALL + "; decree get /web/greeting | grep hello")

    def test_an_interrupted_installation_is_completed_or_removed(self):
        with Host() as host:
            host.copy(self.tarball, "/tmp/")
            interrupt = "rm -rf /etc/decree; touch /etc/decree; " + INSTALL + " || rm /etc/decree"
            host.run(interrupt + "; rm /usr/local/lib/systemd/system/decreed.service; ./decree-*/install --remove")
            host.run("test ! -e /usr/local/lib/decree; systemctl mask decree-backup.timer")
            host.run(interrupt + "; ./decree-*/install; systemctl is-active decreed; systemctl is-enabled decreed-agent")
            host.run("test -s /etc/decree/store-started")

    def test_a_host_changes_to_the_packages_and_back(self):
        install = f"{packages_lab.APT} install {packages_lab.BOTH}"
        serves = PATH + "decree get /a | grep kept; systemctl is-enabled decreed decreed-agent"
        with Host() as host:
            packages_lab.bring(host, pathlib.Path(self.debs).glob("*.deb"))
            host.copy(self.tarball, "/tmp/")
            host.run(PATH + INSTALL + "; decree put /a kept")
            self.assertIn(REMOVE, host.run(f"! {install} 2>&1").stdout)
            host.run(f"{REMOVE}; {install}\n{serves}; {packages_lab.APT} remove decreed")
            self.assertIn("apt purge", host.run(INSTALL, check=False).stderr)
            host.run(f"cp /etc/decree/decree.conf /root; {packages_lab.APT} purge decreed decree;"
                     f"install -D -m 644 /root/decree.conf /etc/decree/decree.conf; {INSTALL}\n{serves}")

    def test_the_installer_changes_nothing_where_it_cannot_work(self):
        with Host() as host:
            host.copy(self.tarball, "/tmp/")
            host.run("cd /tmp; tar -xf decree-*.tar.gz")
            for command, remedy in (("./install --prefix /opt", "--help"),
                                    ("runuser -u nobody ./install", "sudo"),
                                    ("./install --remove", "installed nothing"),
                                    ("echo junk >lib/decree/libuv.so.1; ./install", "Linux on"),
                                    ("touch /usr/sbin/decreed; ./install", "Upgrade the package")):
                done = host.run("cd /tmp/decree-*/; " + command, check=False)
                self.assertNotEqual(done.returncode, 0, command)
                self.assertIn(remedy, done.stderr)
            host.run("test ! -e /usr/local/lib/decree; test ! -e /etc/decree")
