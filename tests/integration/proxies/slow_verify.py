"""The verdict on a live key does not depend on the time that verify takes."""

import os
import pathlib
import random
import unittest

from site_lab import REFUSED, SiteLab

CHANGES = int(os.environ.get("DECREE_CHANGES", "2"))


class SlowVerify(unittest.TestCase):
    def setUp(self):
        lab = self.lab = self.enterContext(SiteLab())
        chance, self.outage = random.Random(1), pathlib.Path(lab.folder, "outage")
        pathlib.Path(lab.folder, "delays").write_text("".join(f"{chance.choice([0.01, chance.uniform(0.01, 3)]):.2f}\n" for _ in range(2000)))
        verify = f"cd {lab.folder} && sleep $(head -1 delays; sed -i 1d delays) && test ! -e outage && ! grep wrong a/app"
        lab.join("a")
        lab.root("put", "/be/a", "first")
        lab.write({"web/conf.d/app.conf": lab.service("app", "/be", f"live = /be\nverify = {verify}\nverify_timeout = 6s"),
                   "web/templates/app": '{{getv "/be/a"}}\n'})
        lab.apply()

    def test_each_bad_key_is_rolled_back(self):
        for number in range(CHANGES):
            self.lab.run("put", "/be/a", f"wrong{number}", "--wait", code=REFUSED)
            self.assertEqual(self.lab.files(), ["first"])

    def test_each_good_key_stays_during_the_outage_of_another_application(self):
        values = [f"good{number}" for number in range(CHANGES)]
        self.outage.touch()
        for value in values:
            self.lab.run("put", "/be/a", value, "--wait")
        self.assertEqual(self.lab.files("app.seen")[0].split(), ["first", *values])


if __name__ == "__main__":
    unittest.main()
