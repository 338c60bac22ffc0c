"""Files of a template with `service`, while the catalog has a bad day."""

import json
import unittest

import machine
from cluster import until
from site_lab import LIMIT_S, SiteLab

KEYS = "_decree/catalog/services/"
TEMPLATE = '{{range service "app"}}{{.AddressPort}} {{end}}| {{range service "shop"}}{{.AddressPort}} {{end}}'


class LastGoodList(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.agent, = self.lab.join("proxy")

    def announce(self, service, *addresses):
        """The record promises a farewell, so its bare deletion is a silence."""
        for address in addresses:
            self.lab.root("put", f"{KEYS}{service}/n/{address}", json.dumps(
                {"service": service, "address": address, "port": 80, "leased": True, "farewell": True}))

    def silence(self, service, *addresses):
        for address in addresses:
            self.lab.root("del", f"{KEYS}{service}/n/{address}")

    def apply(self, more="", template=TEMPLATE):
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app", more=more), "web/templates/app": template})
        self.lab.apply()

    def wait_for(self, text, state):
        def line():
            return json.loads(self.lab.store.attempt("hosts", "-o", "json").stdout)["hosts"][0]["services"][0]

        until(LIMIT_S, f"the file is {text}, and {state}", lambda: self.lab.files()[0].replace(":80", "") == text and
              line().get("detail", line()["state"]) == state, 0.1)
        return json.dumps(line())

    def test_a_fallen_service_keeps_its_list_and_stops_no_other(self):
        self.announce("app", "a", "b", "c", "d")
        self.announce("shop", "::1")
        self.apply("min_instances = 50%")
        self.wait_for("a b c d | [::1]", "ok")
        self.silence("app", "a")
        self.wait_for("b c d | [::1]", "ok")
        self.silence("app", "b", "c")
        self.assertIn("healthy instances of app: 1", self.wait_for("a b c d | [::1]", "partial"))
        self.agent.stop()
        self.agent.start("--services-from-store", "--endpoints", self.lab.store.url)
        self.announce("shop", "s")
        self.wait_for("a b c d | [::1] s", "partial")
        self.apply("min_instances = 50%", "v2 " + TEMPLATE)
        self.wait_for("v2 a b c d | [::1] s", "partial")
        self.announce("app", "e")
        self.wait_for("v2 d e | [::1] s", "ok")

    @machine.needs("trials")
    def test_instances_that_fail_the_check_are_left_out(self):
        self.announce("app", "a")
        self.announce("shop", "s")
        self.apply()
        self.agent.stop()
        self.announce("app", "b", "bad1", "c", "d", "e-bad2")
        self.agent.start("--services-from-store", "--endpoints", self.lab.store.url)
        self.assertIn("app/n/bad1, app/n/e-bad2", self.wait_for("a b c d | s", "partial"))
        self.silence("app", "a")
        self.wait_for("b c d | s", "partial")
        self.silence("app", "bad1", "e-bad2")
        self.wait_for("b c d | s", "ok")
        self.assertNotIn("bad", self.lab.files("app.seen")[0])

    @machine.needs("trials")
    def test_refused_instances_empty_no_list_and_come_back_with_a_correction(self):
        self.announce("app", "a")
        self.announce("shop", "s")
        self.apply()
        self.announce("app", "bad")
        self.wait_for("a | s", "partial")
        self.lab.root("put", f"{KEYS}app/n/a", json.dumps({"service": "app", "address": "bad2", "port": 80, "leased": True}))
        self.wait_for("a | s", "too-few")
        self.apply(template=TEMPLATE.replace(".AddressPort", "toUpper .AddressPort", 1))
        self.wait_for("BAD2 BAD | s", "ok")

    def test_a_secret_stays_masked_behind_a_remembered_list(self):
        self.announce("app", "a")
        self.lab.write({"site.conf": "secret = /web/a\n", "values.yaml": "web: {a: hunter2}\n"})
        self.apply(template='{{range service "app"}}{{value "/web/a" | toUpper}}{{end}}')
        self.silence("app", "a")
        self.wait_for("HUNTER2", "partial")
        self.lab.write({"values.yaml": "web: {a: hunter3}\n"})
        self.assertRegex(self.lab.apply("--dry-run", "--diff", "proxy"), r"(?s)-\(secret\).*\+\(secret\)")
