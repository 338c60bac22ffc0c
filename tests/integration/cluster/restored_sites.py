"""What a restore does to hosts with a site: newer versions, old values, and hosts that it lacks."""

import json
import unittest

from backups_lab import await_states, hosts, restore, save
from cluster import until
from history_store import Members
from relays_lab import metrics
from secure_lab import read
from site_lab import LIMIT_S, SiteLab


class RestoredSites(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        lab.write({"web/conf.d/app.conf": lab.service("app", more="live = /web/live\nmin_keys = /web/live 0"),
                   "web/templates/app": 'v1 {{getv "/web/a"}} {{getv "/web/live" "-"}}\n'})
        lab.join("web1", "web2", "web3")
        lab.apply()

    def await_files(self, text):
        until(LIMIT_S, text, lambda: set(self.lab.files()) == {text}, 0.1)

    def lose_a_version(self):
        lab, file = self.lab, save(self.lab.store)
        lab.write({"values.yaml": "web:\n  a: two\n", "web/templates/app": 'v2 {{getv "/web/a"}} {{getv "/web/live" "-"}}\n'})
        lab.apply()
        seen = lab.files("app.seen")
        restore(lab.store, file)
        await_states(lab.store, web1="held", web2="held", web3="held")
        self.assertEqual(lab.files("app.seen"), seen)

    def test_newer_hosts_keep_their_files_and_get_live_keys_until_an_apply(self):
        lab = self.lab
        self.lose_a_version()
        self.assertIn("decree backup accept", hosts(lab.store)["web1"]["reason"])
        lab.agents[0].stop()
        lab.agents[0].start("--services-from-store")
        lab.root("put", "/web/live", "fresh")
        self.await_files("v2 two fresh")
        lab.write({"values.yaml": "web:\n  a: three\n"})
        lab.apply()
        self.assertEqual(set(lab.files()), {"v2 three fresh"})
        await_states(lab.store, web1="ok", web2="ok", web3="ok")
        for seen in lab.files("app.seen"):
            self.assertNotRegex(seen, r"(?s)v2.* one ")

    def test_the_same_site_again_ends_the_hold_without_a_change(self):
        self.lose_a_version()
        self.lab.apply()
        await_states(self.lab.store, web1="ok", web2="ok", web3="ok")
        self.assertEqual(set(self.lab.files()), {"v2 two -"})

    def test_a_restore_keeps_the_name_and_an_apply_warns_of_old_secrets(self):
        lab = self.lab
        lab.root("site", "cluster", "production")
        lab.write({"site.conf": "clusters = production\nsecret = /web/pw\n"})
        self.lose_a_version()
        self.assertNotIn("of the backup", lab.apply("--dry-run", "--secrets", "-", stdin=None, input="web: {pw: new}"))
        self.assertIn("secrets of the backup", lab.apply("--to", "production"))
        self.assertNotIn("of the backup", lab.apply())

    def test_consent_takes_the_hosts_back(self):
        self.lose_a_version()
        self.assertIn("go back", self.lab.root("backup", "accept"))
        self.await_files("v1 one -")
        await_states(self.lab.store, web1="ok", web2="ok", web3="ok")
        self.assertIn("No host waits", self.lab.root("backup", "accept"))

    def test_an_old_value_gets_a_canary(self):
        lab = self.lab
        service = lab.service("app").replace("! grep deadly", f"! grep -sf {lab.folder}/words")
        lab.write({"web/conf.d/app.conf": service})
        lab.apply()
        lab.root("put", "/web/a", "old", "--wait")
        file = save(lab.store)
        lab.root("put", "/web/a", "new", "--wait")
        lab.write({"../words": "old\n"})
        restore(lab.store, file)
        until(2 * LIMIT_S, "a hold", lambda: sorted(h["state"] for h in hosts(lab.store).values())
              == ["held", "held", "refused"], 0.2)
        self.assertEqual(sum("old" in seen.split("new", 1)[1] for seen in lab.files("app.seen")), 1)

    def test_a_value_on_an_old_disk_gets_a_canary(self):
        lab, members = self.lab, Members(self.lab)
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("! grep deadly", f"! grep -sf {lab.folder}/words")})
        lab.apply()
        lab.root("put", "/web/a", "old", "--wait")
        members.save("disk")
        lab.root("put", "/web/a", "new", "--wait")
        lab.write({"../words": "old\n"})
        members.go_back()
        until(2 * LIMIT_S, "a hold", lambda: sorted(h["state"] for h in hosts(lab.store).values())
              == ["held", "held", "refused"], 0.2)
        self.assertEqual(sum("old" in seen.split("new", 1)[1] for seen in lab.files("app.seen")), 1)

    def test_absent_hosts_are_silent_and_unknown_hosts_are_listed(self):
        lab, file = self.lab, save(self.lab.store)
        late, = lab.join("late")
        lab.agents[0].process.kill()
        restore(lab.store, file)
        self.assertEqual(hosts(lab.store)["web1"]["state"], "silent")
        await_states(lab.store, late="refused", web2="ok")
        self.assertIn("knocks from 127.0.0.1", hosts(lab.store)["late"]["reason"])
        self.assertEqual(metrics(lab.store)["decree_hosts_denied"], 1)
        late.stop()
        late.start("--services-from-store", "--join", lab.store.token("--agent", "--group", "web"))
        await_states(lab.store, late="ok")
        until(LIMIT_S, "the entry ends", lambda: metrics(lab.store)["decree_hosts_denied"] == 0, 0.2)
        self.assertEqual(read(late.dir, "app"), "v1 one -\n")

    def test_a_put_names_the_key_that_hides_it(self):
        lab = self.lab
        lab.root("put", "/_host/web1/web/a", "own", "--wait")
        said = lab.root("put", "/web/a", "shared", "--wait")
        self.assertIn("hidden   web1: /_host/web1/web/a", said)
        self.assertIn("2 of 2 hosts", said)
        lab.root("put", "/_group/web/web/a", "group", "--wait")
        arrival = json.loads(lab.root("put", "/web/a", "unseen", "--wait", "-o", "json"))["arrival"]
        self.assertEqual((arrival["hosts"], arrival["hidden"]["/_group/web/web/a"][-2:]), ([], ["web2", "web3"]))
        self.assertEqual(lab.files(), ["v1 own -", "v1 group -", "v1 group -"])


if __name__ == "__main__":
    unittest.main()
