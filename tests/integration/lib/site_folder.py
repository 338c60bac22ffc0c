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
        """The site's directory becomes the first argument of the command, or the second of adopt."""
        line = [verb, *words[:1], self.site, *words[1:]] if verb == "adopt" else [*verb.split(), self.site, *words]
        done = subprocess.run([self.program, *line], capture_output=True, text=True,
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


KEY = "-----BEGIN PRIVATE KEY-----\nbm90IGEga2V5\n-----END PRIVATE KEY-----\n"


SCALARS = [("yes", True), ("no", False), ("true", True), ("Off", False), ('"no"', "no"), ("7", 7), ("-1.5", -1.5),
           ('"7"', "7"), ("0644", "0644"), ("word", "word"), ('""', ""), ('"a: b\\n"', "a: b\n"), ("grün", "grün")]
NAMES = ["a", "b", "c", "0", "1", "10", "2", "a.b", "a b", "é"]
LAYERS = ["hosts/h1.yaml", "web/values.yaml", "more/values.yaml", "values.yaml"]


def random_value(rng, depth):
    """Returns the text in YAML's flow style, and its meaning."""
    kind = rng.choice("sslmmm" if depth > 0 else "s")
    if kind == "l":
        items = [random_value(rng, rng.randrange(depth)) for _ in range(rng.choice([0, 1, 2, 3, 12]))]
        return f"[{', '.join(text for text, _ in items)}]", [meaning for _, meaning in items]
    if kind == "m":
        names = rng.sample(NAMES + ["10.0.0.0/8"], rng.randrange(5))
        items = {name: random_value(rng, depth - 1) for name in names}
        return ("{" + ", ".join(f'"{name}": {text}' for name, (text, _) in items.items()) + "}",
                {name: meaning for name, (_, meaning) in items.items()})
    return rng.choice(SCALARS)


def merged(layers):
    """The model. Maps merge; anything else ends the search."""
    if not isinstance(layers[0], dict):
        return layers[0]
    maps = layers[:next((i for i, layer in enumerate(layers) if not isinstance(layer, dict)), len(layers))]
    return {name: merged([m[name] for m in maps if name in m]) for m in maps for name in m}
