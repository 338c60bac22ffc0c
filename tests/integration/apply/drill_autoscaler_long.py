"""The drill of the autoscaler with 100 good and 100 bad versions, and a new seed in each run."""

import random

import drill_autoscaler


class LongAutoscaler(drill_autoscaler.Autoscaler):
    seed, rounds = random.randrange(10**6), 100
