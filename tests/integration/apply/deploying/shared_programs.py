"""Two services write files for the same nginx. The check of each sees what the host installs together with it."""

import unittest

import machine
from cluster import until
from history_host import COMMANDS, Host
from history_site import line_of
from site_lab import LIMIT_S, REFUSED, SiteLab


@machine.needs("trials")
class Steps(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.lab.write({"web/conf.d/app.conf": None, "web/templates/app": None, "values.yaml": None})
        self.hosts = [Host(self.lab, name, ["web"]) for name in ("h1", "h2")]
        self.lab.await_reports(["h1", "h2"])
        self.write(common="set $a one;\n", shop=line_of("$a"))
        self.lab.apply()

    def write(self, more="", **texts):
        top = self.lab.folder + "/{{.host}}"
        for name, text in texts.items():
            self.lab.write({f"web/conf.d/{name}.conf": COMMANDS.replace("TOP", top) + f"[file f]\ncopy = {name}\ndest = {top}/etc/conf/{name}\n{more}",
                            f"web/files/{name}": text})

    def await_page(self, text):
        until(LIMIT_S, f"visitors get {text}", lambda: all(text in (host.served() or ()) for host in self.hosts))

    def test_a_variable_is_renamed_in_both_and_rolled_back_also_on_a_late_host(self):
        late = self.hosts[1]
        self.await_page("one")
        late.agent.stop()
        self.write(common="set $b two;\n", shop=line_of("$b"))
        self.assertNotIn("no check", self.lab.apply("--dry-run"))
        self.lab.apply("--base", "1", user=self.lab.login("ci", "_deploy"))
        late.start()
        self.await_page("two")
        self.lab.run("rollback", "--yes")
        self.await_page("one")

    def test_a_removed_service_is_gone_for_the_check_of_the_other(self):
        self.write(common="set $b two;\n" + line_of("$b"))
        self.lab.write({"web/conf.d/shop.conf": None, "web/files/shop": None})
        self.lab.apply("--prune", "--remove-files")
        self.await_page("two")

    def test_a_removal_that_breaks_the_other_service_fails_the_plan(self):
        self.write(shop=line_of("$a again"))
        self.lab.write({"web/conf.d/common.conf": None, "web/files/common": None})
        self.assertRegex(self.lab.apply("--prune", "--remove-files", code=REFUSED), '(?s)unknown "a" variable.*The plan has failed')
        self.await_page("one")

    def test_a_new_check_of_unchanged_files_sees_the_step(self):
        path = self.lab.site / "web/conf.d/shop.conf"
        path.write_text(path.read_text().replace("-tq", f"-tq && grep -q two {self.lab.folder}/{{{{.host}}}}/etc/conf/common"))
        self.write(common="set $a two;\n")
        self.lab.apply()
        self.await_page("two")

    def test_a_failure_in_the_file_of_another_service_names_that_service(self):
        self.write(common="no directive;\n", shop=line_of("$a again"))
        said = self.lab.apply(code=REFUSED)
        self.assertRegex(said, r"h1: shop: the check exited with status 1, and names \S+/etc/conf/common of the service common")
        self.assertIn("h1: common: the check exited with status 1", said)


if __name__ == "__main__":
    unittest.main()
