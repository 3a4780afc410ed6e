"""Programs that use other people's software, in several languages, at work while a node dies. Each prints `ready SECTION` once its first work
is done, and after its standard input has ended `ok SECTION what` or `FAILED SECTION why`."""

import contextlib
import os
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from demo_cluster import claim, skip, wait_for

FINISH_SECONDS = 400  # they end their own hangs before, and say what was missing


class Program:
    """One language's sections, at work until `finish`."""

    def __init__(self, language, program, arguments, directory):
        command, environment, self.sections = program
        self.language, self.lines, self.errors = language, [], open(directory / f"{language}.log", "w+")
        self.process = subprocess.Popen([*map(str, command), *arguments, *self.sections], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=self.errors, text=True, env={**os.environ, **environment})
        self.reader = threading.Thread(target=lambda: self.lines.extend(map(str.strip, self.process.stdout)))
        self.reader.start()

    def told(self, word):
        return {line.split()[1] for line in list(self.lines) if line.startswith(f"{word} ")}

    def at_work(self):
        return self.told("ready") | self.told("FAILED") >= set(self.sections) or self.process.poll() is not None

    def said_in_error(self, characters):
        return os.pread(self.errors.fileno(), 1 << 24, 0).decode(errors="replace")[-characters:]

    def finish(self, until):
        """What is wrong, a line each. Its standard input has ended."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(max(0, until - time.monotonic()))
        self.end()
        missing = set(self.sections) - self.told("ok") - self.told("FAILED")
        wrong = [line for line in self.lines if line.startswith("FAILED")] + [f"FAILED {name} without a word" for name in sorted(missing)]
        return wrong + self.said_in_error(6000).splitlines() if wrong else []

    def end(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        self.reader.join()


def fetched(languages, packages, needed=True):
    """The languages whose packages are there; the others are skipped. If they are needed and there is none, the test ends."""
    there = [language for language in languages if (packages / language / "complete").exists()]
    for language in sorted(set(languages) - set(there)):
        skip(f"the {language} clients, since the test {packages.name}_packages did not fetch them")
    if needed and not there:
        sys.exit(0)
    return there


def work_while_a_node_dies(demo, victim, programs, arguments, serves):
    """Runs them with those arguments, and kills the victim once all are at work; `serves` is true once the cluster does so again."""
    with tempfile.TemporaryDirectory() as logs:
        running = [Program(language, program, arguments, Path(logs)) for language, program in programs.items()]
        try:
            wait_for("all are at work", lambda: all(program.at_work() for program in running),
                     evidence=lambda: "\n".join(f"{program.language}: {program.lines} {program.said_in_error(300)}" for program in running
                                                if not program.at_work()))
            claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
            wait_for("a write after it", serves)
            time.sleep(3)  # at work without it
            for program in running:  # all at once: what each has left to do takes its time
                program.process.stdin.close()
            until = time.monotonic() + FINISH_SECONDS
            wrong = [line for program in running for line in program.finish(until)]
        finally:
            for program in running:
                program.end()
        for program in running:
            for line in program.lines:
                if not line.startswith("ready"):
                    print(f"        {program.language}: {line}", flush=True)
        claim(not wrong, "all is done, once", *wrong)
