"""The base of the tests of the command line: a running store, and decree run against it.

DECREE_TEST_STORE chooses the store: decreed (default) or etcd.
"""

import os
import signal
import subprocess
import tempfile
import unittest

from cluster import Cluster, EtcdMember, Member, environment, program, until


class Result:
    """What decree did. The output may be any bytes."""

    def __init__(self, done):
        self.code, self.out, self.err = done.returncode, done.stdout, done.stderr.decode()

    @property
    def text(self):
        return self.out.decode()


class CliTest(unittest.TestCase):
    """All tests of a class use the same store, each with keys of its own."""
    members = 1

    @classmethod
    def setUpClass(cls):
        member = EtcdMember if os.environ.get("DECREE_TEST_STORE") == "etcd" else Member
        cls.store = cls.enterClassContext(Cluster(cls.members, member=member))
        cls.start_store()

    @classmethod
    def start_store(cls):
        """Starts the members that do not run."""
        cls.store.start()
        for m in cls.store.members:
            until(30, f"{m.name} serves", m.serves)
        cls.store.wait_published()

    def decree(self, *words, stdin=b"", endpoints=None, **env):
        env = environment(LC_ALL="C.UTF-8", DECREE_ENDPOINTS=endpoints or self.store.endpoints(),
                          **env)
        return Result(subprocess.run([program("decree"), *words], input=stdin, capture_output=True,
                                     timeout=60, check=False, env=env))

    def ok(self, *words, **more):
        result = self.decree(*words, **more)
        self.assertEqual((result.code, result.err), (0, ""), result.text)
        return result.text

    def start_decree(self, *words):
        """Starts a command that does not end by itself."""
        running = Running([program("decree"), *words],
                          environment(LC_ALL="C.UTF-8", DECREE_ENDPOINTS=self.store.endpoints()))
        self.addCleanup(running.end)
        return running


class Running:
    """A running command, with its output so far in the files out and err."""

    def __init__(self, words, env):
        self.folder = tempfile.TemporaryDirectory()
        self.out, self.err = (os.path.join(self.folder.name, n) for n in ("out", "err"))
        with open(self.out, "wb") as out, open(self.err, "wb") as err:
            self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=out, stderr=err,
                                            env=env)

    @staticmethod
    def read(path):
        with open(path, encoding="utf-8", errors="replace") as f:
            return f.read()

    def await_output(self, wanted, path=None):
        """Waits until the output contains `wanted`. Returns the output."""
        path = path or self.out
        try:
            return until(15, f"{wanted!r} in the output",
                         lambda: wanted in self.read(path) and self.read(path))
        except AssertionError as e:
            raise AssertionError(f"{e}; out {self.read(self.out)!r}, "
                                 f"err {self.read(self.err)!r}") from e

    def interrupt(self):
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(15)

    def end(self):
        self.process.kill()
        self.process.wait()
        self.folder.cleanup()
