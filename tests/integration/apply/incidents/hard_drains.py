"""The visitors of the real nginx lose no request in the scenes of shop_scenes.py."""

import unittest

from shop_scenes import HardShop


class HardDrains(HardShop):
    def test_three_hosts_lose_no_request(self):
        self.open_hard_shop()
        for name, scene in self.scenes().items():
            answers, said = scene()
            self.assertEqual(answers["lost"], 0, f"{name}: {answers}\n{said}")
            self.assertNotIn("not drained", said.replace("on web3: not drained", ""), name)


if __name__ == "__main__":
    unittest.main()
