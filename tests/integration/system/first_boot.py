"""A new host waits for its files, with the commands of the guide and of the example for cloud-init."""

import json
import pathlib
import re
import subprocess
import unittest

from booted import Host, connect
from cluster import TOP
from shipped_units import install, wait

SERVICE = """[service]
shell  = yes
check  = test ! -e /check-fails
reload = test ! -e /reload-fails && cat /etc/app >>/reloads
verify = test ! -e /verify-fails
verify_timeout = 1s
[file app]
src  = app
dest = /etc/app
"""
READY = "has written the files"
NO_HOST_RUNS = 7


class FirstBoot(unittest.TestCase):
    def setUp(self):
        self.member, self.new = self.enterContext(Host("a")), self.enterContext(Host("b"))
        connect(self.member, self.new)
        install(self.member)
        install(self.new, "role = agent\nservices-from-store = yes\n")
        for host in self.member, self.new:
            host.run("systemctl start decreed decreed-agent")
        self.token = self.member.run("decree token create --agent --group web").stdout.split()[-1]
        self.member.write("/site/web/conf.d/app.conf", SERVICE)
        guide = pathlib.Path(TOP, "docs/guides/hosts.md").read_text().replace("decree-agent-…", self.token)
        self.stop, self.once, self.start = re.search(r"(.*)\n(    decreed-agent --once .*)\n(.*)", guide).groups()

    def apply(self, text, code=0):
        self.member.write("/site/web/templates/app", text + "\n")
        done = self.member.run("decree apply /site --yes", check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)

    def expect(self, code, script):
        done = self.new.run(script, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def test_the_unit_takes_over_without_a_reload(self):
        self.apply("one")
        self.expect(2, self.once)
        self.new.run(self.stop)
        self.expect(0, self.once)
        self.assertEqual(self.expect(0, "cat /reloads"), "one\n")
        self.new.run(self.start)
        wait(self.member, "decree hosts | grep '^b .* ok'")
        self.apply("two")
        self.assertEqual(self.expect(0, "cat /reloads"), "one\ntwo\n")

    def test_a_failure_lasts_until_its_cause_is_gone(self):
        self.new.run(self.stop)
        self.expect(0, self.once)  # no services yet
        self.new.run("touch /check-fails")
        for template in '{{if eq hostname "b"}}{{div 1 0}}{{end}}', "one":
            self.apply(template, NO_HOST_RUNS)
            self.expect(1, self.once)
            self.expect(1, self.once)
        self.new.run("test ! -e /etc/app && rm /check-fails")
        self.expect(0, self.once)
        self.expect(0, "grep one /etc/app")

    def test_a_failed_reload_or_verify_is_left_to_the_unit(self):
        self.apply("one")
        self.new.run(self.stop)
        for step in "reload", "verify":
            self.new.run(f"touch /{step}-fails")
            self.expect(0, self.once)
            self.new.run(f"rm -f /{step}-fails /reloads")
        self.new.run(self.start)
        wait(self.new, "grep one /reloads")

    def test_it_fails_without_the_store(self):
        self.apply("one")
        self.new.run(self.stop)
        for code in 2, 1:
            self.member.run("systemctl stop decreed")
            self.expect(code, self.once)
            self.member.run("systemctl start decreed")
            self.expect(0, self.once)

    def test_the_example_admits_traffic_only_with_its_files(self):
        """portable.py tests the steps that install the package."""
        example = json.loads(subprocess.check_output(
            ["/usr/bin/python3", "-c", "import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout)"],
            input=pathlib.Path(TOP, "packaging/cloud-init.yaml").read_bytes()))
        for file in example["write_files"]:
            self.new.write(file["path"], file["content"].replace("decree-agent-TOKEN", self.token))
        script = "\n".join(line for line in example["runcmd"] if "decree.deb" not in line)
        self.new.write("/tmp/runcmd", script.replace("+ 3600", "+ 0"))
        self.apply("one")
        self.assertNotIn(READY, self.expect(1, "touch /check-fails; sh /tmp/runcmd"))
        wait(self.member, "decree hosts show b | grep check")
        self.assertIn(READY, self.expect(0, "rm /check-fails; sh /tmp/runcmd"))
        self.expect(0, "grep one /etc/app && systemctl is-active decreed-agent")


if __name__ == "__main__":
    unittest.main()
