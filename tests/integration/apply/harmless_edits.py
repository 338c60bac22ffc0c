"""An edit of a test or of a template causes no needless reload, and no false alarm."""

import unittest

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
            lab.write({"web/templates/app": "#\n" * n_comments + '{{range value "/web/list"}}{{.}}\n{{end}}',
                       "values.yaml": f"web/list: {list(range(n_values))}\n"})

        lab = self.lab
        for n_comments, flags in (300, ()), (60, ("--write-first", "--no-plan")), (1, ()):
            write(n_comments, 20)
            lab.apply(*flags)
            self.assertEqual([text.count("#") for text in lab.files()], [n_comments] * 2)
        write(0, 2)
        self.assertIn("against shrink_max", lab.apply(code=REFUSED))


if __name__ == "__main__":
    unittest.main()
