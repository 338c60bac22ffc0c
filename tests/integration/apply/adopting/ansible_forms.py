"""Renders each row of the page "From Ansible" with Ansible and with Decree."""

import json
import os
import re
import shlex
import subprocess
import unittest

import machine
from cluster import TOP, environment
from site_folder import SiteFolder

ABSENT = object()
EDGES = [True, False, 0, "", [], ABSENT]
USUAL = [5, " Two words ", "10.11", "a\n b\n\nc", ["b", "a", "C", "d"], [10, 9, 100], {"B": 1, "a": 2}, [{"user": "u"}, {"user": "v"}]]
FAILED = "(fails)"
# Only Debian's own Python has its Ansible. Each line is the JSON of a call, or of its result.
SERVER = f"""
import json, sys, yaml
from ansible.errors import AnsibleError
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar

def render(form, variables):
    try:
        return Templar(DataLoader(), variables=variables).template("<" + form + ">", convert_data=False)[1:-1]
    except (AnsibleError, TypeError, AttributeError):
        return "{FAILED}"

for line in sys.stdin:
    name, *arguments = json.loads(line)
    print(json.dumps((render if name == "render" else yaml.safe_load)(*arguments)), flush=True)
"""
server = None


def setUpModule():
    global server
    server = unittest.enterModuleContext(subprocess.Popen(
        ["/usr/bin/python3", "-c", SERVER], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))


def ask(*call):
    print(json.dumps(call), file=server.stdin, flush=True)
    return json.loads(server.stdout.readline())


def tables():
    """The pairs of forms in each table for Jinja."""
    with open(f"{TOP}/docs/migrate/ansible.md", encoding="utf-8") as page:
        texts = re.findall(r"^\| Jinja \| Decree \|\n.*\n((?:\|.*\n)+)", page.read(), re.M)
    for text in texts:
        pairs = []
        for row in text.splitlines():
            jinja, decree = (re.findall("`([^`]+)`", cell.replace(r"\|", "|")) for cell in row.split(" | "))
            pairs += zip(jinja, decree, strict=True)
        yield pairs


def by_ansible(form, variables):
    return ask("render", form, variables)


def meaning(form, text):
    """The page names these differences: the case of a boolean, and the white space of JSON and YAML."""
    if text != FAILED and re.search("to_json|to_nice_yaml", form):
        return json.dumps(ask("load", text), sort_keys=True)
    return text.replace("True", "true").replace("False", "false")


class Forms(unittest.TestCase):
    def render(self, site, *before, words=()):
        """Returns the text, and whether Decree has warned of the template."""
        out = site.folder / f"out{len(os.listdir(site.folder))}"
        done = subprocess.run([*before, site.program, "render", site.site, "--host", "h1", "--group", "web", "--out", out,
                               *words], capture_output=True, text=True, env=environment(), check=False)
        self.assertIn(done.returncode, (0, 2), done.stderr)
        return (out / "etc/app").read_text() if done.returncode == 0 else FAILED, bool(re.search(r"web/templates/\S+ warning:", done.stderr))

    def results(self, jinja, decree, value):
        variables = {} if value is ABSENT else {"x": value}
        definition, form = re.fullmatch(r"(\{\{define .*?\{\{end}})?(.*)", decree).groups("")
        template = definition + '{{with value "/app"}}' + re.sub(r"\bX\b", '(value "/app/x")', form) + "{{end}}"
        text, is_warned = self.render(SiteFolder(self, template, json.dumps({"app": {"other": 1, **variables}})))
        wanted = by_ansible(jinja, {**variables, "item": variables, "ansible_managed": "Ansible managed"})
        if "b64encode" in jinja and isinstance(value, bool):
            wanted = by_ansible(jinja, {"x": str(value).lower()})
        return meaning(jinja, wanted), meaning(jinja, text), is_warned

    def test_the_forms_of_the_first_table_give_the_same_result(self):
        for jinja, decree in list(tables())[0]:
            for value in EDGES + USUAL:
                with self.subTest(jinja, value=value):
                    wanted, text, is_warned = self.results(jinja, decree, value)
                    if not (is_warned and value in USUAL[3:]):  # a whole list or map has Go's notation
                        self.assertEqual(text, wanted)

    def test_the_other_forms_give_the_same_result_or_say_so(self):
        for jinja, decree in list(tables())[1]:
            n_same = 0
            for value in EDGES + USUAL:
                with self.subTest(jinja, value=value):
                    wanted, text, is_warned = self.results(jinja, decree, value)
                    n_same += text == wanted != FAILED and text != ""
                    if text != FAILED and not is_warned and (wanted != FAILED or value is ABSENT):
                        self.assertEqual(text, wanted)
            self.assertGreater(n_same, 0, jinja)

    def test_the_facts_of_a_host(self):
        machine.require("user_namespaces")
        pairs = list(tables())[2]
        site = SiteFolder(self, "|".join(decree for _, decree in pairs))
        (site.folder / "hosts").write_text("127.0.0.1 localhost\n# 10.0.0.1 old.example.org box\n127.0.1.1\tbox.example.org box\n")
        (site.folder / "hosts.json").write_text(json.dumps({"hosts": [{"host": name, "groups": ["web"]} for name in ("h1", "h2")]}))
        setup = (f"hostname box && mount --bind {shlex.quote(str(site.folder / 'hosts'))} /etc/hosts && ip link set lo up && "
                 "ip link add v1 type veth peer name v2 && ip addr add 10.0.0.10/24 dev v1 && ip addr add 10.0.0.9/24 dev v2 && "
                 'ip link set v1 up && ip link set v2 up && exec "$@"')
        text, _ = self.render(site, "unshare", "-Urmnu", "sh", "-c", setup, "sh",
                              words=("--address", "10.0.0.9", "--hosts", site.folder / "hosts.json"))
        facts = {"inventory_hostname": "h1", "ansible_fqdn": "box.example.org", "ansible_default_ipv4": {"address": "10.0.0.9"},
                 "ansible_all_ipv4_addresses": ["10.0.0.9", "10.0.0.10"], "ansible_all_ipv6_addresses": [],
                 "ansible_processor_vcpus": os.cpu_count(), "groups": {"web": ["h1", "h2"]}, "group_names": ["web"],
                 "ansible_memtotal_mb": os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20}
        self.assertEqual(text.split("|"), [meaning(jinja, by_ansible(jinja, facts)) for jinja, _ in pairs])
