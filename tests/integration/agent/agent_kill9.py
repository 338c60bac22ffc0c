"""kill -9 of the agent at random moments. Each file must be complete, old or new. The service must
get its reload after the next start, and no staged file may remain. DECREE_KILL_ROUNDS sets the
number of kills, DECREE_SEED repeats a run."""

import os
import random
import time
import unittest

from agent_host import Host
from cluster import until

ROUNDS = int(os.environ.get("DECREE_KILL_ROUNDS", "25"))
LINES = 2000


def body(n):
    return f"begin {n}\n" + f"line {n}\n" * LINES + f"end {n}\n"


TEMPLATE = ('begin {{getv "/app/v"}}\n{{range seq 1 ' + str(LINES) + '}}line {{getv "/app/v"}}\n'
            '{{end}}end {{getv "/app/v"}}\n')


class Kill9(unittest.TestCase):
    def test_files_stay_complete_and_no_reload_is_lost(self):
        seed = int(os.environ.get("DECREE_SEED") or time.time_ns() % 1_000_000)
        print(f"DECREE_SEED={seed}", flush=True)
        rng = random.Random(seed)
        with Host() as h:
            # The reload copies the file: the copy is the configuration used by the service.
            h.service(template=TEMPLATE, check=f"grep -q ^end {{{{.src}}}}",
                       reload=f"cp {h.dest()} {h.path('service')}")
            h.put("/app/v", "0")
            h.start()
            h.wait_file(body(0))
            h.wait_status("ok")  # until then, a restart undoes the change and removes the file
            last = 0
            for _ in range(ROUNDS):
                for _ in range(3):
                    last += 1
                    revision = h.put("/app/v", str(last))
                time.sleep(rng.uniform(0, 0.03))  # kills at a random moment
                h.kill9()
                text = h.read("out/app")
                n = int(text.split("\n", 1)[0].split()[1])
                self.assertEqual(text, body(n), f"the file is torn after a kill, seed {seed}")
                h.start()
            h.wait_file(body(last), limit_s=20)
            until(10, "the service has the last value",
                  lambda: h.read("service") == body(last))
            h.wait_applied(revision)
            self.assertEqual(os.listdir(h.out), ["app"], "a staged file is left behind")


if __name__ == "__main__":
    unittest.main()
