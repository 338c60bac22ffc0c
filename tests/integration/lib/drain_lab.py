"""Hosts with a drain. Each command of a service notes which hosts have the drain's file at that moment."""

import pathlib

from secure_lab import read
from site_lab import SiteLab

TEMPLATE = '{{getv "/web/%s"}}\n'


class DrainLab(SiteLab):
    def start(self, *names):
        for name in names:
            self.join(name, allows=("--services-from-store", *self.flags(name)))

    def flags(self, host):
        return "--drain-file", f"{self.folder}/{host}.out"

    def noting(self, name, key="a", more="drain = 300ms", host="{{.host}}"):
        """`verify` fails for the value "wrong"."""
        file = f"{self.folder}/{host}/{name}"
        note = f"echo {name} %s {host} $(cat {file}) $(cd {self.folder}; ls *.out 2>/dev/null) >>{self.folder}/notes"
        return {f"web/templates/{name}": TEMPLATE % key,
                f"web/conf.d/{name}.conf": f"[service]\nshell = yes\nreload = {note % 'reload'}\n"
                                           f"verify = {note % 'verify'}; ! grep wrong {file}\nverify_timeout = 500ms\nverify_interval = none\n"
                                           f"settle = 200ms\n{more}\n[file main]\nsrc = {name}\ndest = {self.folder}/{{{{.host}}}}/{name}\nkeys = /web/{key}\n"}

    def change(self, a, b="one", **more):
        self.forget()
        self.write({"values.yaml": f"web: {{a: {a}, b: {b}}}\n"})
        return self.apply(**more)

    def forget(self):
        pathlib.Path(self.folder, "notes").write_text("", encoding="utf-8")

    def notes(self, step, service="app"):
        """Host, value and the drained hosts."""
        lines = [line.split() for line in read(self.folder, "notes").splitlines()]
        return [(host, value, [file.removesuffix(".out") for file in out]) for name, kind, host, value, *out in
                (line for line in lines if len(line) > 3) if (name, kind) == (service, step)]

    def drained(self):
        return sorted(path.stem for path in pathlib.Path(self.folder).glob("*.out"))

    def healthy(self):
        return sorted(line.split()[1] for line in self.run("catalog").splitlines() if "passing" in line)
