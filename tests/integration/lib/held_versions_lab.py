"""Fixtures that held_versions.py shares with other tests."""

import pathlib

from apply_bakes_lab import BakeCase
from cluster import until
from site_lab import LIMIT_S

PAGE = '{{getv "/web/a"}} {{getv "/backend"}} {{getv "/cert"}}\n'


class HeldCase(BakeCase):
    def serve(self, *names, more=""):
        """Version 1 runs, with a live key and a key for puts. The site has a version 2."""
        lab = self.lab
        agents = lab.join(*names)
        lab.root("put", "/backend", "b1")
        lab.root("put", "/cert", "c1")
        self.define(more)
        lab.write({"web/templates/app": "v1 " + PAGE})
        lab.apply()
        lab.write({"web/templates/app": "v2 " + PAGE})
        return agents

    def define(self, more):
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app", "/web, /backend, /cert", f"live = /backend\n{more}")})

    def seen(self):
        return [text.splitlines() for text in self.lab.files("app.seen")]

    def path(self, name):
        return pathlib.Path(self.lab.folder, name)

    def hold_everywhere(self):
        """Returns the process when all hosts hold the version. It goes on when the file "hold" is gone."""
        hold = self.path("hold")
        process = self.lab.start_apply("--yes", "--gate", f"test -s $DECREE_UNCHANGED_HOSTS || mkdir {hold}.once 2>&- || exit 0; "
                                       f"test -s $DECREE_UNCHANGED_HOSTS || touch {hold}; "
                                       f"while test -e {hold} && kill -0 $PPID; do sleep 0.05; done")
        until(LIMIT_S, "all hosts hold it", hold.exists)
        return process

    def restart(self, *agents):
        for agent in agents:
            agent.process.terminate()
        for agent in agents:
            self.assertEqual(agent.process.wait(LIMIT_S), 0)
            agent.start("--services-from-store")

    def wait_until_ok(self):
        until(LIMIT_S, "all hosts are ok", lambda: self.lab.store.attempt("hosts").returncode == 0, 0.2)
