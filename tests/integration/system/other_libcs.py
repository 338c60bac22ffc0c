"""The tarball in bare roots with BusyBox and another C library, and the source against the oldest glibc of the manual.

The two glibcs come from conda-forge, and stay in the build directory for the next run.
"""

import concurrent.futures
import json
import os
import pathlib
import platform
import shlex
import shutil
import unittest

import tarball_lab
from cluster import TOP, program, until
from outputs import must, run
from tarball_lab import APPLY, INSTALL, REMOVE, SITE

# Stands in for sssd. Like its module, it links to the host's libpthread.
DIRECTORY_MODULE = """#include <nss.h>
#include <pwd.h>
#include <string.h>
enum nss_status _nss_directory_getpwnam_r(const char *name, struct passwd *ret, char *b, size_t n, int *error)
{
    *ret = (struct passwd){"ann", "x", 4711, 4711, "", "/", "/bin/sh"};
    return strcmp(name, "ann") == 0 ? NSS_STATUS_SUCCESS : NSS_STATUS_NOTFOUND;
}
"""


def sysroot(version):
    prefix = pathlib.Path(program(f"../sysroot-{version}")).resolve()
    found = prefix / "x86_64-conda-linux-gnu/sysroot"
    if platform.machine() != "x86_64" or not (found.exists() or shutil.which("micromamba")):
        raise unittest.SkipTest("needs amd64, and micromamba for conda-forge's sysroot_linux-64")
    if not found.exists():
        done = run("micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge", f"sysroot_linux-64={version}")
        if done.returncode != 0:
            shutil.rmtree(prefix, ignore_errors=True)
            raise unittest.SkipTest(f"needs conda-forge's sysroot_linux-64 {version}: {done.stderr[-200:]}")
    return found


class BareRoots(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        tarball_lab.build(cls)

    def make_root(self, name):
        root = self.folder / name
        for directory in "bin dev etc lib lib64 proc root tmp usr/local var/lib".split():
            (root / directory).mkdir(parents=True)
        (root / "tmp").chmod(0o1777)
        must("cp", "/bin/busybox", root / "bin")
        must("chroot", root, "/bin/busybox", "--install", "-s", "/bin")
        for path, text in (("dev/null", ""), ("dev/urandom", ""), ("etc/hosts", "127.0.0.1 localhost\n"),
                           ("etc/passwd", "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n"),
                           ("etc/group", "root:x:0:\nnobody:x:65534:\n")):
            (root / path).write_text(text)
        shutil.copy(self.tarball, root / "tmp")
        return root

    def make_glibc_root(self, version):
        source, root = sysroot(version), self.make_root(version)
        for library in (source / "lib64").glob("*.so.*"):
            shutil.copy(library, root / "lib64")
        must("cc", "-shared", "-fPIC", "-nostdlib", "-xc", "-", "-xnone", "-Wl,--no-as-needed", root / "lib64/libpthread.so.0",
             root / "lib64/libc.so.6", "-o", root / "lib64/libnss_directory.so.2", input=DIRECTORY_MODULE)
        (root / "etc/nsswitch.conf").write_text("passwd: files directory\ngroup: files\nhosts: files\n")
        must("/sbin/ldconfig", "-r", root, "-c", "compat", "-X", "/lib64")
        return root

    def check_cluster(self, root, libc, owner, bundle):
        sh = tarball_lab.enter(self, root)
        # Debian's BusyBox cannot add users.
        self.assertIn("Create the user", sh(INSTALL, run).stderr)
        sh("echo decree:x:99:99::/:/bin/false >>/etc/passwd; echo decree:x:99: >>/etc/group")
        self.assertIn("was not started", sh("/tmp/decree-*/install"))
        sh("rm -r /tmp/decree-*; printf 'name = web1\\nservices-from-store = yes\\n' >>/etc/decree/decree.conf\n"
           "decreed >/log 2>&1 &")
        until(60, "the store serves", lambda: sh("decree status", run).returncode == 0, 0.1)
        token = sh("decree token create --agent --group web").split()[-1]
        sh("mkdir /web1 /web2; touch /etc/empty; decree group add web web1\n"
           f"decreed-agent --config-file /etc/empty --name web2 --state-dir /var/lib/web2 --services-from-store --join {token}"
           " >/log2 2>&1 &\n" + SITE.replace("/etc/app", "/{{.host}}/app").replace("nobody", owner))
        until(60, "both agents report", lambda: "2 hosts" in sh("decree hosts", run).stdout, 0.1)
        self.assertEqual(set(sh("for p in $(pidof decreed decreed-agent); do grep -o '/.*/libc\\.so.*' /proc/$p/maps; done"
                                f" | sed 's|^{root}||'").split()), {libc})

        sh(APPLY % "hello")
        self.assertRegex(sh(APPLY % "again"), r"canary +web\d: passed")
        self.assertEqual(sh(APPLY % "bad", run).returncode, 6)
        uid = "4711" if owner == "ann" else "65534"
        self.assertEqual(sh("cat /web?/app; stat -c %u /web?/app").split(), ["again", "again", uid, uid])

        # A password needs the relinked libcrypt. The name needs the resolver, and the CA is at this host's own path.
        stranger = "DECREE_CONFIG_FILE=/etc/none decree --endpoints https://localhost:2379 --user bob:secret get /web/greeting"
        sh("decree user add bob:secret; decree user grant-role bob root; printf 'data-dir = /none\\n' >/etc/none")
        self.assertIn("known CA", sh(stranger, run).stderr)
        self.assertIn("again", sh(f"mkdir -p {os.path.dirname(bundle)}; decree ca show >{bundle}; {stranger}"))
        sh(REMOVE)
        self.assertEqual(sh("find /usr/local -iname '*decree*' -o -type f"), "")

    def test_glibc_2_34_is_used(self):
        self.check_cluster(self.make_glibc_root("2.34"), "/lib64/libc.so.6", "ann", "/etc/pki/tls/certs/ca-bundle.crt")

    def test_glibc_2_28_gives_way_to_the_bundled_glibc(self):
        self.check_cluster(self.make_glibc_root("2.28"), "/usr/local/lib/decree/glibc/libc.so.6", "ann",
                           "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem")

    def test_beside_musl(self):
        root = self.make_root("musl")
        shutil.copy(next(pathlib.Path("/lib").glob("ld-musl-*.so.1")), root / "lib")
        self.check_cluster(root, "/usr/local/lib/decree/glibc/libc.so.6", "nobody", "/etc/ssl/cert.pem")


class Source(unittest.TestCase):
    def test_it_needs_only_the_headers_of_glibc_2_34(self):
        """The other libraries are Debian's. build-tarball checks the versions of the symbols."""
        root = sysroot("2.34")
        multiarch = must("cc", "-print-multiarch")
        of_debian = set(must("dpkg-query", "-L", "libc6-dev", "linux-libc-dev").split())
        build = os.path.dirname(os.environ["DECREE_RELEASE_BIN"])
        units = json.loads(pathlib.Path(build, "compile_commands.json").read_text())

        def check(unit):
            words = shlex.split(unit["command"])
            words = words[:words.index("-o")] + [unit["file"]]
            done = run(*words, f"--sysroot={root}", "-idirafter", "/usr/include", "-idirafter", f"/usr/include/{multiarch}",
                       "-fsyntax-only", "-H", "-Werror=implicit-function-declaration", cwd=unit["directory"])
            return [(unit["file"], line) for line in done.stderr.splitlines()
                    if "error" in line and line[0] != "." and ": " in line or line.lstrip(". ") in of_debian]

        of_tests = f"{TOP}/tests/", f"{build}/tests/"
        own = [unit for unit in units if unit["file"].startswith(TOP) and not unit["file"].startswith(of_tests)]
        self.assertGreater(len(own), 300)
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            self.assertEqual([problem for problems in pool.map(check, own) for problem in problems], [])
