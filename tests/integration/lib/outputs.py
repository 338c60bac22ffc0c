"""Runs a program to its end, and keeps its output."""

import subprocess


def run(*words, **more):
    return subprocess.run(words, capture_output=True, text=True, check=False, **more)


def must(*words, **more):
    """Returns the standard output, without the white space around it."""
    done = run(*words, **more)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()
