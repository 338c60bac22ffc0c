"""Commands and their output in a page of the manual. … stands for any text in a line, and for any lines if it
stands alone."""

import pathlib
import re
import textwrap

from cluster import TOP

COLOUR = r"\x1b\[\d*m"
DURATION = r"(?<=passed in )[\d.]+ m?s"


def transcript(page, prompt):
    """(prompt, command, output) of each command in the indented blocks of a page."""
    for block in re.findall(r"^    .*\n(?:\n*    .*\n)*", pathlib.Path(TOP, page).read_text("utf-8"), re.M):
        parts = re.split(rf"^({prompt}) (.*)\n", textwrap.dedent(block), flags=re.M)
        yield from zip(parts[1::3], parts[2::3], parts[3::3])


def comparable(text):
    text = re.sub(COLOUR, "", text)
    return "".join(re.sub(DURATION, "N", line).rstrip() + "\n" for line in text.strip("\n").splitlines())


def matches(expected, shown):
    pattern = "".join("(?:.*\n)*" if line.strip() == "…" else ".*".join(map(re.escape, line.split("…")))
                      for line in comparable(expected).splitlines(keepends=True))
    return re.fullmatch(pattern, comparable(shown)) is not None
