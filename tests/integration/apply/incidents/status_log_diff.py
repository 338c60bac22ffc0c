"""The everyday questions, typed as a newcomer guesses them, at a terminal of 80 columns."""

import pathlib
import re
import unittest

from cluster import decree, until
from local_page import LocalPage
from site_lab import LIMIT_S, SiteLab
from terminal import COLUMNS, at_80_columns


class Questions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """web2 has an edit, web3 is broken, web4 is offline, and a job has failed."""
        cls.lab = lab = cls.enterClassContext(SiteLab())
        hosts = lab.join("web1", "web2", "web3", "web4")
        cls.socket, cls.file = f"unix://{lab.store.data_dir}/agent.sock", f"{lab.folder}/web2/app"
        more = f"verify = test ! -e {lab.folder}/{{{{.host}}}}/dead\nverify_interval = 1s"
        lab.write({"site.conf": "", "web/values.yaml": "web:\n  a: two\n", "db/conf.d/db.conf": lab.service("db"), "db/templates/db": "db\n",
                   "web/conf.d/app.conf": lab.service("app", more=more) +
                   f"[files set]\nsrc = app\neach = /web/sites\ndest = {lab.folder}/{{{{.host}}}}/site-{{{{.name}}}}\n",
                   "values.yaml": "web:\n  a: one\n  sites: {shop: 1}\n"})
        lab.apply()
        for value in "three", "four":
            lab.write({"web/values.yaml": f"web:\n  a: {value}\n"})
            lab.apply()
        lab.run("rollback", "--yes")
        lab.store.attempt("once", "web.invoices", "--every", "24h", "--", "sh", "-c", "exit 2")
        pathlib.Path(cls.file).write_text("by hand\n", "ascii")
        pathlib.Path(hosts[2].dir, "dead").touch()
        hosts[3].stop()
        until(2 * LIMIT_S, "all troubles show", lambda: "1 ok, 1 edited, 1 down, 1 silent" in lab.store.attempt("hosts").stdout, 0.5)

    def ask(self, line, pattern, fits=True):
        screen = at_80_columns(*line.split(), cwd=self.lab.site / "web", DECREE_ENDPOINTS=self.socket)[1]
        with self.subTest(line):
            self.assertRegex(screen, re.compile(pattern, re.S))
            self.assertLessEqual(max(map(len, screen.splitlines())) if fits else 0, COLUMNS, screen)

    def test_the_first_guess_answers(self):
        self.ask("status", r"web3 +[\d.]+ \w+ +app: verify fails.*web4 .* offline.*web2 .*changed on\s+this\s+host\n"
                           r"web.invoices .* exit code 2.*apply --repair.*The store is ok")
        self.ask("why web3", "web3, app: unhealthy", fits=False)
        self.ask("site log 2", '"two" -> "three"', fits=False)
        self.ask("hosts", r"GROUPS.*web2 +edited +4 +web ")
        self.ask("rollback --dry-run", "Rolling back to version", fits=False)
        self.ask("jobs", "web.invoices .* failed with 2")
        self.ask("hosts show web2", "web2/app,\\s+/\\S+/web2/site-shop")
        self.ask("log /web/a", r'"four" +"three".*"one"')
        self.ask("plan", r"On web1, web3:.*\n    -v1 three\n    \+v1 four\n", fits=False)
        self.ask("services", r"app +web +1 of 4 ok")
        self.ask("status app", r"edited on web2; unhealthy on web3.*web3, app: unhealthy", fits=False)
        self.ask(f"render --host web2 {self.file}", "v1 four")
        self.ask("log --since yesterday", r"4 +today .* live .*back to version 2.*3 +today .* rolled back .*/web/a of web")
        self.ask("diff", '"three" -> "four"')
        self.ask("why invoices", "job web.invoices: failed: .* exited with 2", fits=False)
        self.ask(f"show web2 {self.file}", "^v1 three\nnote: app is edited on web2", fits=False)
        self.ask("get /web/a --host web2", "/_group/web/web/a\\s+three")
        self.ask(f"why {self.file}", "It comes from web/templates/app", fits=False)
        self.ask("jobs run invoices", r"\n    ssh -t \S+ sudo decree jobs web.invoices --run\n", fits=False)
        with LocalPage("--endpoints", self.socket) as page:
            page.log_in()

    def test_the_other_guesses_name_the_way(self):
        self.ask("why web2", "decree apply --repair.*decree plan --diff web2", fits=False)
        self.lab.write({"web/values.yaml": "web:\n  a: three\n"})
        self.addCleanup(self.lab.write, {"web/values.yaml": "web:\n  a: four\n"})
        self.ask("apply", "web2.*decree apply --repair", fits=False)
        for flag in "--only app", "--host web1":
            self.ask(f"apply {flag}", "hosts/NAME.yaml.*decree pause", fits=False)

    def test_a_pipe_gets_the_tables_of_a_terminal(self):
        for words, titles in ((["hosts"], "HOST STATE VERSION GROUPS RELEASE SERVICES REASON"),
                              (["status"], "ENDPOINT NAME ID API SIZE LEADER TERM INDEX STATE"),
                              (["site", "log"], "VERSION TIME USER OUTCOME COMMIT CHANGES"),
                              (["plan", self.lab.site], "On web1, web3:")):
            self.assertIn(titles.split(), [line.split() for line in self.lab.store.attempt(*words).stdout.splitlines()], words)
        self.assertNotIn("_group", self.lab.root("log", "/web/a"))
        self.assertEqual(len(self.lab.root("log", "--since", "2999-01-01").splitlines()), 1)
        self.assertIn("write today", self.lab.run("log", "--since", "noon", code=2))

    def test_completion_knows_services_jobs_groups_and_versions(self):
        for words, offer in ("restart", "app"), ("jobs", "web.invoices"), ("group show", "web"), ("rollback", "3"), ("why", "app"), ("why", "web1"):
            until(LIMIT_S, f"{words} offers {offer}", lambda words=words, offer=offer: offer in self.lab.store.attempt(
                "--complete", *words.split(), "").stdout.split())

    def test_all_help_fits_and_keeps_its_words(self):
        names = re.findall(r"^  ([a-z][a-z -]*?)  ", decree("help").stdout.partition("Flags of every command:")[0], re.M)
        for name in *names, "all", "deploy", "site.conf":
            screen = at_80_columns("help", *name.split())[1]
            self.assertLessEqual(max(map(len, screen.splitlines())), COLUMNS, screen)
            self.assertEqual(screen.split(), decree("help", *name.split()).stdout.split())


if __name__ == "__main__":
    unittest.main()
