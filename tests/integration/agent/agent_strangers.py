"""What other users of the host, and values of the store, must not be able to do to the agent."""

import contextlib
import os
import signal
import subprocess
import unittest

import machine
from agent_host import Host
from cluster import program, until


def children(pid):
    """Returns the children of a process, with their states: Z for a zombie."""
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as f:
        pids = [int(word) for word in f.read().split()]
    found = {}
    for child in pids:
        with (contextlib.suppress(FileNotFoundError, ProcessLookupError),  # reaped meanwhile
              open(f"/proc/{child}/stat", encoding="ascii") as f):
            found[child] = f.read().rsplit(")", 1)[1].split()[0]
    return found


class Checks(unittest.TestCase):
    @machine.needs("trials")
    def test_a_check_may_use_the_exit_status_of_a_failed_trial(self):
        with Host() as h:
            check = h.script("check", f"grep -q bad {h.dest()} && exit 125\nexit 0\n")
            h.begin(check=check)
            h.put("/app/v", "bad")
            h.wait_status("check-failed")
            self.assertEqual(h.read("out/app"), "one\n")
            self.assertNotIn("wrote", h.log().rpartition("rev=2")[2])


class Keys(unittest.TestCase):
    def test_a_key_of_a_set_cannot_replace_a_file_of_another_service(self):
        with Host() as h:
            h.write("conf/conf.d/set.conf", f"[files all]\neach = /set\nsrc = set.tmpl\n"
                                            f"dest = {h.out}/{{{{.name}}}}\n")
            h.write("conf/templates/set.tmpl", "{{getv .key}}")
            h.put("/set/other", "other")
            h.begin()
            h.wait_file("other", name="other")
            h.put("/set/app", "chosen by the writer of a key")
            s = h.wait_status("render-error", name="set")
            self.assertIn(f"the key /set/app would replace {h.dest()}", s["error"])
            self.assertEqual(h.read("out/app"), "one\n")


class Configuration(unittest.TestCase):
    def test_options_that_others_can_write_are_refused(self):
        with Host() as h:
            path = h.write("options", f"conf-dir = {h.conf}\n", 0o666)
            code, _, text = h.run("--once", "--config-file", path)
            self.assertEqual(code, 2)
            self.assertIn(f"other users can change {path}", text)
            os.chmod(path, 0o644)
            self.assertEqual(h.run("--once", "--config-file", path)[0], 0)
            confd = h.path("confd")
            os.symlink(program("decreed-agent"), confd)
            settings = h.write("confd.toml", "", 0o666)
            done = subprocess.run([confd, "-onetime", "-config-file", "confd.toml"], cwd=h.folder,
                                  stderr=subprocess.PIPE, text=True, check=False, timeout=30)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(f"other users can change {settings}", done.stderr)


class Container(unittest.TestCase):
    def test_the_first_process_leaves_no_zombies(self):
        """The agent is the first process of a container, and a reload starts a service."""
        with Host() as h:
            ended = h.path("ended")
            service = h.script("service", f"(setsid sh -c 'echo $$ >{ended}' &)\n")
            h.service(reload=service)
            h.put("/app/v", "one")
            machine.require("processes")
            h.start(before=["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"])
            until(10, "the service has ended", lambda: h.read(ended))
            (first,) = children(h.agent.pid)
            until(10, "it is no zombie", lambda: "Z" not in children(first).values())
            os.kill(first, signal.SIGTERM)
            self.assertEqual(h.agent.wait(10), 0)


class Files(unittest.TestCase):
    def test_lines_that_somebody_has_added_do_not_keep_new_values_out(self):
        with Host() as h:
            h.begin()
            h.write("out/app", "one\n" + "added\n" * 1000)
            h.wait_status("edited")
            h.put("/app/v", "two")
            h.wait_file("two\n")

    def test_a_file_that_is_too_large_to_read_is_replaced(self):
        with Host() as h:
            h.begin()
            with open(h.dest(), "ab") as f:
                f.truncate(65 * 1024 * 1024)
            h.put("/app/v", "two")
            h.wait_file("two\n")

if __name__ == "__main__":
    unittest.main()
