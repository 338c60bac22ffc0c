"""The drill with 100 good and 100 bad versions in its two tests, and a new seed in each run."""

import random

import drill


class LongDrill(drill.Drill):
    seed, rounds = random.randrange(10**6), 50
