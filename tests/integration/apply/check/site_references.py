"""Defaults, secrets and values with !template, without a cluster."""

import json
import random
import re
import unittest

from site_folder import LAYERS, MISTAKE, SiteFolder, merged, random_value

N_NAMES = 30


def refer(key):
    return f"!template '{{{{value \"{key}\"}}}}'"


def as_secret(meaning):
    """Numbers stay texts."""
    if isinstance(meaning, dict):
        return {name: as_secret(value) for name, value in meaning.items()}
    if isinstance(meaning, list):
        return [as_secret(value) for value in meaning]
    return meaning if isinstance(meaning, (bool, str)) else str(meaning)


class Reference(str):
    """The model of a value that is another value."""


def random_secret(rng):
    """In secrets, a name with only digits is a position in a list of the site."""
    while True:
        text, meaning = random_value(rng, 3)
        if not re.search(r'"\d+": ', text):
            return text, meaning


def random_layer(rng, names):
    """A value refers only to earlier values, so there is no circle."""
    layer = {f"v{i}": random_value(rng, 3) for i in names}
    for i in names:
        if i > 0 and rng.random() < 0.2:
            other = f"v{rng.randrange(i)}"
            layer[f"v{i}"] = refer(f"/top/{other}"), Reference(other)
    return layer


def as_yaml(layer):
    return "top:\n" + "".join(f"  {name}: {text}\n" for name, (text, _) in layer.items())


class Layers(unittest.TestCase):
    def test_random_layers_with_defaults_secrets_and_references_give_the_value_of_the_model(self):
        for seed in range(20):
            rng = random.Random(seed)
            *upper, shared = [random_layer(rng, [i for i in range(N_NAMES) if rng.random() < 0.4]) for _ in LAYERS]
            defaults = random_layer(rng, range(N_NAMES))
            secrets = {name: random_secret(rng) for name in defaults if not any(name in layer for layer in (*upper, shared)) and rng.random() < 0.5}
            secrets["always"] = "word", "word"
            site = SiteFolder(self, '{{value "/top" | toJson}}').write({
                "site.conf": "secret = /top/\n", "defaults.d/role.yaml": as_yaml(defaults),
                **{path: as_yaml(layer) for path, layer in zip(LAYERS, [*upper, shared])}})
            layers = [{name: meaning for name, (_, meaning) in layer.items()} for layer in (*upper, shared, secrets, defaults)]
            layers[-2] = as_secret(layers[-2])
            wanted = merged(layers)
            for name in sorted(defaults, key=lambda name: int(name[1:])):
                wanted[name] = wanted[wanted[name]] if isinstance(wanted[name], Reference) else wanted[name]
            got = json.loads(site.text("--secrets", "-", groups="web,more", input=as_yaml(secrets)))
            for name, meaning in wanted.items():  # as JSON, since Python takes True for 1
                self.assertEqual(json.dumps(got.get(name), sort_keys=True), json.dumps(meaning, sort_keys=True),
                                 f"seed {seed}: {[layer.get(name, [None])[0] for layer in (*upper, shared, secrets, defaults)]}")

    def test_files_as_people_save_them_give_the_same_file(self):
        defaults = "app:\n  dir: /é\n  log: !template '{{value \"/app/dir\"}}/log'\n  two: !template |\n    {{value \"/app/log\"}}\n    b\n"
        secrets = "app:\n  users:\n    - admin: no\n      pin: 007\n"
        site = SiteFolder(self, '{{value "/app" | toJson}}').write({"site.conf": "secret = /app/users/\n"})
        for save in (str, lambda t: t.replace("\n", "\r\n"), lambda t: "\ufeff" + t, lambda t: t.encode("utf-16"),
                     lambda t: f"---\n{t}...\n", lambda t: f"\n# note\n{t}\n"):
            site.write({"defaults.d/app.yaml": save(defaults), "../secrets": save(secrets)})
            self.assertEqual(json.loads(site.text("--secrets", site.folder / "secrets")),
                             {"dir": "/é", "log": "/é/log", "two": "/é/log\nb\n", "users": [{"admin": False, "pin": "007"}]})

    def test_a_name_with_a_slash_hides_no_longer_name(self):
        site = SiteFolder(self, '{{value "/at" | toJson}}', "at: {/api: own, /a/b: own}\n")
        site.write({"defaults.d/a.yaml": "at: {/api/v1: default, /api: default, /a: default}\n"})
        self.assertEqual(json.loads(site.text()), {"/api": "own", "/api/v1": "default", "/a": "default", "/a/b": "own"})

    def test_misplaced_defaults_are_named(self):
        for path in "web/defaults.d/a.yaml", "defaults.d/a.yml", "defaults.yaml":
            self.assertRegex(SiteFolder(self).write({path: "a: 1\n"}).warnings()[0], f"{path}: this is not part")
        site = SiteFolder(self).write({"defaults.d/a.yaml": "a: 1\n", "defaults.d/b.yaml": "a: 2\n"})
        self.assertIn('defaults.d/a.yaml:1: error: defaults.d/b.yaml:1 has the name "/a" too', site.run("check", code=MISTAKE))


class References(unittest.TestCase):
    def test_a_reference_follows_the_layers_and_keeps_its_type(self):
        values = (f"app:\n  on: no\n  ports: [80, 443]\n  opts: {{a: 1.10}}\n  flag: {refer('/app/on')}\n  all: {refer('/app/ports')}\n"
                  f"  more: {refer('/app/opts')}\n  name: !template '{{{{.host}}}}:{{{{hostLabel \"zone\"}}}}'\n  half: !template '{{{{0.5}}}}'\n"
                  "  peers: !template '{{range groupHosts \"web\"}}{{.Name}}{{end}}'\n")
        site = SiteFolder(self, '{{if value "/app/flag"}}on{{end}} {{join (value "/app/all") ","}} {{value "/app/more/a" 0}} '
                                '{{value "/app/all/0"}} {{value "/app/name"}} {{value "/app/half"}} {{value "/app/peers"}}', values)
        site.write({"hosts/h2.yaml": "app: {on: yes, ports: [22]}\n", "../hosts": '{"hosts": [{"host": "p", "groups": ["web"]}]}'})
        flags = "--labels", "zone=a", "--hosts", site.folder / "hosts"
        self.assertEqual(site.text(*flags), " 80,443 1.10 80 h1:a 0.5 p")
        self.assertEqual(site.text(*flags, host="h2"), "on 22 1.10 22 h2:a 0.5 p")
        site.run("check", "--strict")

    def test_a_set_goes_over_a_reference(self):
        site = SiteFolder(self, "{{.value}}", f"app: {{a: [x, y], b: {refer('/app/a')}}}\n")
        site.write({"web/conf.d/app.conf": "[files s]\neach = /app/b\nkeys = /app\nsrc = t\ndest = /s/{{.name}}\n"}).render()
        self.assertEqual({path.name: path.read_text() for path in (site.out / "s").iterdir()}, {"x": "x", "y": "y"})

    def test_mistakes_have_their_places(self):
        def chain(n):
            return "".join(f"  {'a' * i}: {refer('/app/' + 'a' * (i + 1))}\n" for i in range(1, n + 1)) + f"  {'a' * (n + 1)}: end\n"

        rows = [(f"  a: {refer('/app/b')}\n  b: {refer('/app/a')}\n", "values.yaml:3: /app/b.*circle: /app/a -> /app/b -> /app/a"),
                (f"  a: {refer('/app')}\n", "values.yaml:2: /app/a.*circle"),
                (chain(33), "values.yaml:33: .*more than 32 values"),
                ("  a: !template '{{value \"/other/x\" 1}}'\n", "t:1.*values.yaml:2: /app/a.*/other/x.*outside the keys"),
                ("  a: 1\n  b: !template '{{value'\n", "values.yaml:3: error: /app/b"),
                ("  a: !template '{{getenv \"HOME\"}}'\n", "values.yaml:2: .*cannot call getenv"),
                ("  a: !template '{{.dir}}'\n", "values.yaml:2: .*has no .dir"),
                ("  a: !template {{value \"/x\"}}\n", "values.yaml:2: .*in quotes")]
        for values, wanted in rows:
            with self.subTest(wanted):
                self.assertRegex(SiteFolder(self, '{{value "/app/a"}}', f"app:\n{values}").run("check", code=MISTAKE), wanted)
        self.assertEqual(SiteFolder(self, '{{value "/app/a"}}', f"app:\n{chain(32)}").text(), "end")

    def test_a_value_is_rendered_once_however_many_refer_to_it(self):
        values = "".join(f"v{i}: !template '{{{{add" + f' (value "/v{i + 1}")' * 2 + "}}'\n" for i in range(30)) + "v30: 1\n"
        site = SiteFolder(self, '{{value "/v0"}}', values, "keys = " + ", ".join(f"/v{i}" for i in range(31)))
        self.assertEqual(site.text(), str(2 ** 30))

    def test_a_secret_is_never_rendered(self):
        site = SiteFolder(self).write({"site.conf": "secret = /db/\n"})
        self.assertIn("never rendered", site.run("check", "--secrets", "-", input=f"db: {{a: {refer('/b')}}}", code=MISTAKE))
