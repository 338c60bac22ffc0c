"""The function `value`, from the files of a site to a rendered file."""

import json
import random
import unittest

from site_folder import LAYERS, MISTAKE, SiteFolder, merged, random_value


class Values(unittest.TestCase):
    def test_random_layers_give_the_value_of_the_model(self):
        for seed in range(12):
            rng = random.Random(seed)
            layers = [{f"v{i}": random_value(rng, 3) for i in range(40) if rng.random() < 0.7} for _ in LAYERS]
            site = SiteFolder(self, '{{value "/top" | toJson}}').write({
                path: "top:\n" + "".join(f"  {name}: {text}\n" for name, (text, _) in layer.items())
                for path, layer in zip(LAYERS, layers)})
            wanted = merged([{name: meaning for name, (_, meaning) in layer.items()} for layer in layers])
            got = json.loads(site.text(groups="web,more"))
            for name, meaning in wanted.items():  # as JSON, since Python takes True for 1
                self.assertEqual(json.dumps(got.get(name), sort_keys=True), json.dumps(meaning, sort_keys=True),
                                 f"seed {seed}: {[layer.get(name, [None])[0] for layer in layers]}")

    def test_files_as_people_save_them_give_the_same_file(self):
        clean = "# ports\nweb:\n  on: no\n  ports:\n    - 80\n    - 443\n  text: |\n    é\n    b\n"
        site = SiteFolder(self, '{{value "/web" | toJson}}', clean)
        wanted = site.text()
        self.assertEqual(json.loads(wanted), {"on": False, "ports": [80, 443], "text": "é\nb\n"})
        for saved in (clean.replace("\n", "\r\n"), "\ufeff" + clean, clean.encode("utf-16"), f"---\n{clean}...\n",
                      clean.replace("80\n", "80  \n"), "\n\n" + clean + "\n\n"):
            self.assertEqual(site.write({"values.yaml": saved}).text(), wanted, saved)
        for saved in (clean.replace("  on", "\ton"), clean + "  on: yes\n", clean.encode("latin-1")):
            self.assertRegex(site.write({"values.yaml": saved}).run("check", code=MISTAKE), r"values.yaml:\d")

    def test_a_word_in_the_place_of_a_boolean_is_false_and_prints_as_written(self):
        words = {"false": "off", "No": "off", "oFF": "off", "0": "off", "false\n": "off", "0\r\n": "off",
                 "true": "on", "1": "on", "nope": "on", "00": "on"}
        template = ('{{define "if"}}{{if .}}on{{else}}off{{end}}{{end}}'
                    '{{template "if" value "/web/free" false}}|{{template "if" value "/web/flag"}}|'
                    '{{template "if" (value "/web").flag}}|{{template "if" value "/web/free"}}|'
                    '{{template "if" value "/web/free" "text"}}|{{value "/web/free" false | default "x" | toJson}}')
        for word, meaning in words.items():
            text = json.dumps(word)
            site = SiteFolder(self, template, f"web: {{flag: true, free: {text}}}\n")
            site.write({"web/values.yaml": f"web: {{flag: {text}}}\n"})
            self.assertEqual(site.text().split("|"), [meaning, meaning, meaning, "on", "on", text], text)

    def test_values_work_in_the_language(self):
        values = ("web:\n  tls: no\n  port: 80\n  mode: 0644\n  version: 1.10\n  none: ~\n  empty: []\n"
                  "  base: &base {a: 1, b: 2}\n  more: {b: 3, <<: *base}\n  nets: {10.0.0.0/8: allow}\n"
                  f"  list: {list(range(12))}\n")
        rows = {'{{if value "/web/tls"}}on{{else}}off{{end}}': "off",
                '{{eq (value "/web/port") 80}} {{add (value "/web/port") 1}}': "true 81",
                '{{value "/web/mode"}} {{value "/web/version"}}': "0644 1.10",
                '{{value "/web/none" "x"}} {{value "/web/absent" 5}} {{len (value "/web/empty" "x")}}': "x 5 0",
                '{{(value "/web/more").a}} {{value "/web/more/b"}}': "1 3",
                '{{range $net, $what := value "/web/nets"}}{{$net}} {{$what}}{{end}}': "10.0.0.0/8 allow",
                '{{join (slice (value "/web/list") 9) ","}}': "9,10,11",
                '{{value "/web/base" | toYaml}}': "a: 1\nb: 2",
                '{{getv "/web/tls"}} {{value "/extra/a"}}': "no 1"}
        site = SiteFolder(self, "|".join(rows), values).write({"values.d/more.yaml": "extra: {a: 1}\n"})
        self.assertEqual(site.text().split("|"), list(rows.values()))

    def test_two_files_of_one_layer_may_not_set_one_value(self):
        site = SiteFolder(self, "", "a: 1\n").write({"values.d/b.yaml": "\na: 2\n"})
        self.assertRegex(site.run("check", code=MISTAKE), r"values.d/b.yaml:2.*values.yaml|values.yaml.*values.d/b.yaml")

    def test_a_set_goes_over_a_list(self):
        site = SiteFolder(self, "{{.name}} {{.value.port}}", "sites:\n- {host: b, port: 1}\n- {host: a, port: 2}\n")
        site.write({"web/conf.d/app.conf": "[files s]\neach = /sites\nname = host\nsrc = t\ndest = /s/{{.name}}/c\n"})
        site.render()
        self.assertEqual([(site.out / "s" / name / "c").read_text() for name in "ab"], ["a 2", "b 1"])
        for bad in ("[{host: a}, {host: a}]", "[{host: ../a}]", "[{port: 1}]", "~"):
            site.write({"values.yaml": f"sites: {bad}\n"}).run("check", code=MISTAKE)
        self.assertIn("0 files", site.write({"values.yaml": "sites: []\n"}).render())
