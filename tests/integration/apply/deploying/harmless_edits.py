"""An edit of a test or of a template causes no needless reload, and no false alarm."""

import unittest

from signed_lab import SignedLab
from site_lab import REFUSED, SiteLab


class HarmlessEdits(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.lab.join("a", "b")

    def test_a_new_verify_runs_without_a_reload(self):
        lab = self.lab
        lab.apply()
        lab.write({"web/conf.d/app.conf": lab.service("app", more="verify = false\nverify_timeout = 1s")})
        self.assertIn("verify-failed: exited with status 1", lab.apply(code=REFUSED))
        lab.write({"web/conf.d/app.conf": lab.service("app", more=f"verify = echo ran >{lab.folder}/{{{{.host}}}}/test")})
        lab.apply("--strict")
        self.assertEqual((lab.files("test"), lab.files("app.seen")), (["ran"] * 2, ["v1 one"] * 2))

    def test_a_new_check_runs_without_a_reload(self):
        lab = self.lab
        lab.apply()
        for check, code in ("false", REFUSED), ("grep two {{.src}}", REFUSED), ("grep one {{.src}}", 0):
            lab.write({"web/conf.d/app.conf": lab.service("app").replace("check = ", f"check = {check} && ")})
            lab.apply(code=code)
            lab.apply("--no-plan", code=code)
        self.assertEqual((lab.versions(), lab.files("app.seen")), ([2, 1], ["v1 one"] * 2))

    def test_shrink_max_counts_only_the_lines_of_lost_values(self):
        def write(n_comments, n_values):
            lab.write({"web/templates/app": "#\n" * n_comments + '{{value "/web/a"}}{{getv "/web/optional" ""}}{{range value "/web/list"}}{{.}}\n{{end}}',
                       "values.yaml": f"web/a: one\nweb/list: {list(range(n_values))}\n"})

        lab = self.lab
        for n_comments, flags in (300, ()), (60, ("--write-first", "--no-plan")), (1, ()):
            write(n_comments, 20)
            lab.apply(*flags)
            self.assertEqual([text.count("#") for text in lab.files()], [n_comments] * 2)
        write(0, 2)
        self.assertIn("against shrink_max", lab.apply(code=REFUSED))

    def test_a_mistyped_key_is_no_harmless_edit(self):
        lab = self.lab
        for opening in 'range gets "/web/list/*"', 'if exists "/web/list/x"':
            text = '{{getv "/web/a"}}\n{{' + opening + "}}" + "line\n" * 20 + "{{end}}"
            lab.write({"web/templates/app": text, "values.yaml": "web/a: one\nweb/list/x: two\n"})
            lab.apply()
            lab.write({"web/templates/app": text.replace("list", "lsit")})
            self.assertIn("against shrink_max", lab.apply(code=REFUSED))


class Overrides(unittest.TestCase):
    def test_a_short_override_is_no_edit(self):
        lab = self.enterContext(SignedLab())
        text, long_value = '{{getv "/web/text"}}\n', "web/text: |\n" + "  line\n" * 20
        lab.write({"web/templates/app": text, "values.yaml": "web/a: one\n" + long_value})
        lab.begin("ann")
        lab.write({"hosts/h1.yaml": "web/text: short\n", "values.yaml": "web/a: two\n" + long_value})
        for edit in "", "# a comment\n":
            lab.write({"web/templates/app": edit + text})
            self.assertIn("against shrink_max", lab.apply(code=REFUSED))


if __name__ == "__main__":
    unittest.main()
