"""A site's directory for the commands that need no cluster."""

import json
import pathlib
import re
import shutil
import subprocess
import tempfile

from cluster import environment, program

MISTAKE = 2


def write_files(top, files):
    """None removes a file."""
    for path, text in files.items():
        file = top / path
        file.parent.mkdir(parents=True, exist_ok=True)
        if text is None:
            file.unlink()
        else:
            file.write_bytes(text.encode() if isinstance(text, str) else text)


class SiteFolder:
    """The group web has the service app, whose template t makes /etc/app."""

    def __init__(self, case, template="", values="", section=None):
        self.folder = pathlib.Path(case.enterContext(tempfile.TemporaryDirectory()))
        self.program = program("decree")
        self.site, self.out = self.folder / "site", self.folder / "out"
        section = section or "keys = " + ", ".join(sorted({"/db", *re.findall(r'"(/\w+)', template)}))
        self.write({"values.yaml": values, "web/templates/t": template,
                    "web/conf.d/app.conf": f"[file main]\nsrc = t\ndest = /etc/app\n{section}\n"})

    def write(self, files):
        write_files(self.site, files)
        return self

    def run(self, verb, *words, code=0, **more):
        done = subprocess.run([self.program, "site", verb, self.site, *words], capture_output=True, text=True,
                              env=environment(DECREE_ENDPOINTS="unix:///nowhere"), check=False, **more)
        assert done.returncode == code, f"{verb} {words}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout + ("" if "json" in words else done.stderr)

    def warnings(self):
        return json.loads(self.run("check", "-o", "json"))["warnings"]

    def render(self, *words, host="h1", groups="web", **more):
        shutil.rmtree(self.out, ignore_errors=True)
        return self.run("render", "--host", host, "--group", groups, "--out", self.out, *words, **more)

    def text(self, *words, **more):
        self.render(*words, **more)
        return (self.out / "etc/app").read_text()
