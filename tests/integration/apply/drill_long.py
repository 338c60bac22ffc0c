"""The drill with many versions, and a new seed in each run."""

import random

import drill


class LongDrill(drill.Drill):
    seed, rounds = random.randrange(10**6), 8
