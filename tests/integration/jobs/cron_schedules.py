"""Random schedules of cron. systemd must find the same times in Decree's timers as a plain matcher of cron's rules."""

import datetime
import itertools
import os
import pathlib
import random
import re
import shutil
import subprocess
import tempfile
import unittest

from cluster import decree

SEED = int(os.environ.get("DECREE_SEED", "1"))
BATCHES, BATCH, TIMES = 20, 100, 30
LIMITS = (0, 59), (0, 23), (1, 31), (1, 12), (0, 7)
NAMES = {3: "- jan feb mar apr may jun jul aug sep oct nov dec".split(), 4: "sun mon tue wed thu fri sat".split()}
WORDS = {"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
         "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *"}
OFFSETS = {"": 0, "UTC": 0, "Asia/Kolkata": 330, "Pacific/Honolulu": -600}  # in minutes, all year
END = datetime.datetime(2100, 1, 1)


def random_item(chance, field):
    def spell(number):
        names = NAMES.get(field, [])
        if number < len(names) and chance.random() < 0.3:
            return chance.choice([str.lower, str.upper, str.title])(names[number])
        return chance.choice(["%d", "%02d"]) % number

    low, high = LIMITS[field]
    a, b = (spell(number) for number in sorted(chance.randint(low, high) for _ in range(2)))
    step = chance.choice([1, 2, 3, 5, 7, chance.randint(1, high + 2)])
    if chance.random() < 0.02:
        return chance.choice([f"{b}-{a}", f"{a}/{step}", "*/0", str(high + 1)])
    return chance.choice([a, b, str(high), f"{a}-{b}", f"{a}-{b}/{step}", f"*/{step}"])


def random_schedule(chance):
    if chance.random() < 0.02:
        return chance.choice(sorted(WORDS))
    return " ".join("*" if chance.random() < stars else ",".join(random_item(chance, field) for _ in range(chance.choice([1, 1, 2, 4])))
                    for field, stars in enumerate([0.1, 0.3, 0.5, 0.5, 0.6]))


def numbers_of(field, text):
    """Raises ValueError with words that Decree's reason must have."""
    low, high = LIMITS[field]
    numbers = set()
    for item in text.lower().split(","):
        span, _, step = item.partition("/")
        ends = [low, high] if span == "*" else [int(end) if end.isdigit() else NAMES[field].index(end) for end in span.split("-")]
        for is_wrong, words in ((max(ends) > high, f"from {low} to {high}"), (ends[0] > ends[-1], "backwards"),
                                (step == "0", "at least 1"), (step and len(ends) == 1, "without a range")):
            if is_wrong:
                raise ValueError(words)
        numbers.update(range(ends[0], ends[-1] + 1, int(step or 1)))
    return sorted(numbers)


def times_of(schedule, zone, base):
    fields = WORDS.get(schedule, schedule).split()
    minutes, hours, days, months, weekdays = (numbers_of(*pair) for pair in enumerate(fields))
    if fields[2][0] != "*" and fields[4][0] != "*":
        raise ValueError("either day field")
    day = base.replace(hour=0, minute=0) - datetime.timedelta(days=1)
    while day <= END:
        if day.month in months and day.day in days and {day.isoweekday(), day.isoweekday() % 7} & set(weekdays):
            for hour, minute in itertools.product(hours, minutes):
                time = day + datetime.timedelta(hours=hour, minutes=minute - OFFSETS[zone])
                if base < time < END:
                    yield str(time)
        day += datetime.timedelta(days=1)


def ask_systemd(calendars, base):
    said = subprocess.check_output(["systemd-analyze", "calendar", f"--iterations={TIMES}", f"--base-time={base} UTC", *calendars],
                                   env={**os.environ, "TZ": "UTC"}, text=True)
    return [[time for time in re.findall(r"(?:elapse|#\d+): \w+ (.{19})", part) if time < str(END)]
            for part in said.split("Normalized form")[1:]]


def translate(lines):
    """Returns the calendars and the reasons, both by the positions of the lines."""
    with tempfile.TemporaryDirectory() as top:
        services = pathlib.Path(top, "site/web/conf.d")
        services.mkdir(parents=True)
        for i, line in enumerate(lines):
            (services / f"s{i}.conf").write_text(f"[job j{i}]\non = {line}\nrun = true\n")
        said = decree("render", f"{top}/site", "--host", "web1", "--group", "web", "--out", f"{top}/out").stderr
        return ({int(timer.stem[1:]): re.search("OnCalendar=(.*)", timer.read_text())[1] for timer in pathlib.Path(top).rglob("*.timer")},
                {int(i): reason for i, reason in re.findall(r"s(\d+).conf:2: (.*)", said)})


@unittest.skipUnless(shutil.which("systemd-analyze") and os.path.exists("/usr/share/zoneinfo/Asia"), "needs systemd and time zones")
class Schedules(unittest.TestCase):
    maxDiff = None

    def compare_batch(self, chance):
        base = datetime.datetime(chance.randint(2027, 2033), chance.randint(1, 12), 1) - datetime.timedelta(minutes=chance.choice([9, 200, 5000]))
        schedules = [(random_schedule(chance), chance.choice(sorted(OFFSETS))) for _ in range(BATCH)]
        calendars, reasons = translate(" ".join(pair) for pair in schedules)
        found = dict(zip(calendars, ask_systemd(calendars.values(), base)))
        for i, (schedule, zone) in enumerate(schedules):
            note = f"seed {SEED}: {schedule} {zone} after {base}: {calendars.get(i)}"
            try:
                wanted, words = list(itertools.islice(times_of(schedule, zone, base), TIMES)), "never comes"
            except ValueError as error:
                wanted, words = [], str(error)
            if wanted:
                self.assertEqual(found.get(i, reasons.get(i)), wanted, note)
            else:
                self.assertIn(words, reasons.get(i, ""), note)
        return len(calendars)

    def test_a_schedule_has_the_times_of_cron_or_a_reason(self):
        chance = random.Random(SEED)
        n_translated = sum(self.compare_batch(chance) for _ in range(BATCHES))
        print(f"{n_translated} of {BATCHES * BATCH} schedules are translated")
        self.assertGreater(n_translated, BATCHES * BATCH / 2)


if __name__ == "__main__":
    unittest.main()
