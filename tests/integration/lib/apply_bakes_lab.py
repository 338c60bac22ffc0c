"""Fixtures that apply_bakes.py shares with other tests."""

import subprocess

from apply_canaries_lab import CanaryCase
from site_lab import LIMIT_S

SAID_NO, USAGE = 1, 2
FOR_EVER = "--bake=1h"


class BakeCase(CanaryCase):
    def begin(self, *names, **zones):
        """Version 1 runs, and the site has a version 2. A host with a file "dead" fails its verify."""
        lab = self.lab
        lab.join(*names)
        for zone, hosts in zones.items():
            lab.join(*hosts, allows=("--services-from-store", "--labels", f"rack=1,zone={zone}"))
        lab.write({"web/conf.d/app.conf": lab.service(
            "app", more=f"verify = test ! -e {lab.folder}/{{{{.host}}}}/dead\nverify_timeout = 1s\nsettle = 0")})
        lab.apply()
        lab.write({"values.yaml": "web/a: two"})

    def start_baking(self, *words, **more):
        """Returns the process when its first bake has begun."""
        process = self.lab.start_apply("--yes", *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **more)
        told = ""
        for line in process.stdout:
            if line.startswith("bake "):
                return process
            told += line
        self.fail(f"no bake has begun:\n{told}")

    def end_of(self, process):
        return process.stdout.read(), process.wait(LIMIT_S)
