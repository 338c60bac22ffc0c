"""Counts the requests in a row, the connections and the bytes of the daily commands."""

import base64
import contextlib
import os
import pty
import re
import unittest

import apply_bakes_lab
from long_link import FlakyLink
from signed_lab import SignedLab
from site_lab import REFUSED

HANDSHAKE = 2  # TCP and TLS
FILE_BYTES = 100_000
PROGRESS = re.compile(r'"success":\[\{"request_put":\{"key":"' + base64.b64encode(b"_decree/site/versions/reports/").decode())


def names(body, key):
    return base64.b64encode(key).decode()[:len(key) // 3 * 4] in body


def requests_in(debug_output):
    """The first request of each round trip, without those of timers: renewals and reports of progress."""
    firsts, has_reply, is_look = [], True, False
    for url, body in re.findall(r"^> POST (\S+).*\n(?:> (?!POST)(.*))?|^< ", debug_output, re.M):
        is_timed = url.endswith("/keepalive") or (body.startswith('{"compare"') and PROGRESS.search(body))
        if not url:
            has_reply = True
        elif not is_timed:
            firsts += [body] * (has_reply and not is_look)
            has_reply, is_look = False, looks_for_incident(body)
    return firsts


def looks_for_incident(body):
    """The read of the changed values travels with it."""
    return body.startswith('{"success"') and names(body, b"_decree/site/freeze") and not names(body, b"_decree/site/versions/log/")


def reads_odd_host(body):
    """Hosts with equal records share one read. Just after a change, one host may have reported it before the others."""
    return names(body, b"_decree/hosts/") and '"revision"' in body and "range_end" not in body


def round_trips(debug_output):
    """A look for an incident delays only the calls of hosts that follow it. All other looks come from a timer."""
    firsts = requests_in(debug_output)
    odd_reads = [body for body in firsts if reads_odd_host(body)]
    if odd_reads:  # one read fetches all odd hosts, so a second one counts
        firsts.remove(odd_reads[0])
    return HANDSHAKE + sum(not looks_for_incident(body) or names(following, b"_decree/site/groups/web/proposed/host/")
                           for body, following in zip(firsts, [*firsts[1:], ""]))


class RoundTrips(apply_bakes_lab.BakeCase):
    def setUp(self):
        super().setUp()
        self.lab.write({"site.conf": "large_files = yes\n"})
        self.begin(*"abc")
        self.link = self.enterContext(contextlib.closing(FlakyLink(self.lab.store.client_port)))
        self.afar = ["--endpoints", self.link.url, *self.lab.login("deployer", "_deploy")]
        self.lab.apply("--base=1", *self.afar)  # from now on, this user has seen the site

    def expect_at_most(self, n, *words, connections=1):
        before = len(self.link.sockets)
        told = self.lab.run(*words, "--debug", *self.afar, cwd=self.lab.site)
        print(*words[:2], round_trips(told))
        self.assertIn(round_trips(told), range(HANDSHAKE + 1, n + 1), told)
        self.assertEqual(len(self.link.sockets) - before, 2 * connections)

    def write_tree(self, n_files):
        self.lab.write({"web/conf.d/pages.conf": f"[service]\n[tree pages]\nsrc = www\ndest = {self.lab.folder}/{{{{.host}}}}/www\n",
                        **{f"web/files/www/{i}": os.urandom(FILE_BYTES // 2).hex() for i in range(n_files)}})

    def count_pieces(self):
        return self.lab.store.attempt("get", "--prefix", "--keys-only", "_decree/site/groups/web/pieces/").stdout.count("pieces/")

    def test_the_daily_commands_on_an_old_site(self):
        for _ in range(8):
            self.write_tree(1)
            self.lab.apply(*self.afar)
        self.lab.write({"values.yaml": "web/a: three"})
        self.expect_at_most(12, "plan")
        self.expect_at_most(24, "apply", "--yes")
        self.expect_at_most(24, "rollback", "--yes")
        self.expect_at_most(7, "status", connections=2)
        self.expect_at_most(5, "hosts")
        self.expect_at_most(5, "why", "a")

    def test_the_stops_for_unseen_work_need_no_round_trip(self):
        def count(*words):
            return round_trips(self.lab.apply(*words, "--debug", *self.afar))

        self.lab.write({"site.conf": "", "values.d/own.yaml": "web/own: 1"})
        self.lab.apply(*self.afar)
        unchanged = count()
        for number in 1, 2, 3:
            self.lab.write({"values.d/other.yaml": f"web/other: {number}"})
            self.lab.apply("--overwrite")
        self.lab.run("rollback", "--yes")
        self.lab.write({"values.d/other.yaml": "web/other: 2", "values.d/own.yaml": "web/own: 2"})
        self.assertEqual(count("--dry-run", "--no-plan"), count("--dry-run", "--no-plan", "--base", str(self.lab.versions()[0])))
        self.lab.write({"values.d/own.yaml": "web/own: 1"})
        self.assertEqual(count(), unchanged)

    def test_30_permissions_and_30_secrets(self):
        self.lab.write({"site.conf": "secret = /db/password\nsecret = /certs/\n"})
        self.lab.apply()
        service = f"[service]\n[file more]\nsrc = more\ndest = {self.lab.folder}/{{{{.host}}}}/more\n"
        self.lab.write({"web/conf.d/more.conf": service, "values.d/db.yaml": "".join(f"db/k{i}: v\n" for i in range(30)),
                        "web/templates/more": "".join(f'{{{{value "/db/k{i}"}}}}' for i in range(30))})
        self.expect_at_most(17, "plan", "--yes")  # it tests its lock before each change of a role
        self.expect_at_most(28, "apply", "--yes")
        self.assertEqual(self.lab.files("more"), ["v" * 30] * 3)
        self.expect_at_most(28, "rollback", "--yes")

        secrets = self.lab.site.parent / "secrets.yaml"
        self.lab.write({"web/templates/more": '{{range gets "/certs/*"}}{{.Value}}{{end}}'})
        for age in "old", "new":
            secrets.write_text("".join(f"certs/c{i}: {age}\n" for i in range(30)))
            self.expect_at_most(17, "plan", "--yes", "--secrets", secrets)
            self.expect_at_most(28, "apply", "--yes", "--secrets", secrets)
        self.expect_at_most(24, "rollback", "--yes")
        self.assertEqual(self.lab.files("more"), ["old" * 30] * 3)

    def test_files_go_up_once_also_after_a_failure_and_do_not_come_down(self):
        self.write_tree(20)
        self.lab.write({"values.yaml": "web/a: bad"})
        self.lab.apply(*self.afar, code=REFUSED)
        for value in "two", "three":
            self.lab.write({"values.yaml": f"web/a: {value}"})
            self.lab.apply(*self.afar)
        self.lab.run("rollback", "--yes", *self.afar, cwd=self.lab.folder)
        self.assertEqual(self.lab.files("www/7"), [(self.lab.site / "web/files/www/7").read_text()] * 3)
        self.assertLess(self.link.sent, 1.2 * 20 * FILE_BYTES)
        self.assertLess(self.link.received, 5 * FILE_BYTES)

    def test_failed_applies_cannot_fill_the_store(self):
        self.lab.write({"values.yaml": "web/a: bad"})
        counts = []
        for words in ["--dry-run"], [], []:
            self.write_tree(70)
            self.lab.apply(*words, code=REFUSED)
            counts.append(self.count_pieces())
        self.assertGreaterEqual(counts[1], 70)
        self.assertEqual(counts, [0, counts[1], counts[1]])
        self.lab.write({"values.yaml": "web/a: two"})
        self.lab.apply()
        self.assertEqual(self.count_pieces(), counts[1])

    def test_a_terminal_shows_the_upload(self):
        self.write_tree(5)
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        process, shown = self.lab.start_apply("--yes", stdout=theirs, stderr=theirs), b""
        os.close(theirs)
        with contextlib.suppress(OSError):
            while True:
                shown += os.read(ours, 4096)
        self.assertEqual(process.wait(), 0)
        self.assertRegex(shown.decode(), r"upload: [1-3]\d\d\S* \w+ of [45]\d\d")


class SignedRoundTrips(unittest.TestCase):
    def test_the_daily_commands(self):
        lab = self.enterContext(SignedLab()).begin()
        afar = ["--endpoints", lab.store.url, *lab.login("deployer", "_deploy")]
        lab.apply(*afar)
        lab.set_value("two")
        for limit, *words in (24, "apply", "--yes"), (24, "rollback", "--yes"), (8, "status"), (4, "put", "/web/up/x", "b1"):
            told = lab.run(*words, "--debug", *afar, cwd=lab.site)
            self.assertIn(round_trips(told), range(HANDSHAKE + 1, limit + 1), told)
