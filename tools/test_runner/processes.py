"""Starts tests under supervise.py, stops them, and decides how each one ended."""

import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from test_runner.catalog import BINARY_BUILD, ROOT, Test
from test_runner.results import Result, Status

GRACE_SECONDS = 20.0
POLL_SECONDS = 0.1
TIMEOUT_EXIT_CODE = 124  # of test/claims.py, as of timeout(1)
# How test/claims.py, GoogleTest and ninja report a failure before they end.
FAILURE = re.compile(r"^(FAILED[ :] |\[  FAILED  \])|:\d+: Failure$", re.M)
SANITIZER_REPORT = re.compile(r"ERROR: \w+Sanitizer|ThreadSanitizer|runtime error:")


class Process:
    """One run of a test."""

    def __init__(self, test: Test, log: Path) -> None:
        self.test, self.log, self.began = test, log, time.monotonic()
        self.stopped_as: Status | None = None
        self.scratch = tempfile.TemporaryDirectory(prefix="coterie-test-")
        self.folder = Path(self.scratch.name)
        (self.folder / "skipped").touch()
        command = [sys.executable, "-IS", str(Path(__file__).with_name("supervise.py")), f"{self.folder}/report", str(GRACE_SECONDS)]
        with log.open("w") as output:
            # Linux divides the processors between sessions first (autogroups in sched(7)), and each node leads one. In a session
            # that all tests shared, a command that lowers its priority, as `coterie backup` does, would get almost no time.
            # The build of the binary takes long, so its progress goes to the terminal.
            self.supervisor = subprocess.Popen([*command, *test.command], cwd=test.directory, env=self.environment(),
                                               start_new_session=True, stdin=subprocess.DEVNULL,
                                               stdout=None if test.name == BINARY_BUILD else output, stderr=subprocess.STDOUT)

    def environment(self) -> dict[str, str]:
        variables = {**os.environ, "PATH": f"{ROOT}/build/tools/bin:{os.environ['PATH']}", "PYTHONDONTWRITEBYTECODE": "1",
                     "TEST_SKIP_LOG": f"{self.folder}/skipped", **self.test.environment}
        if "sanitized" in self.test.labels:  # a report counts even if the test does not miss the node that wrote it
            for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"):
                variables[name] = f"{variables.get(name, '')}:log_path={self.folder}/sanitizer"
        return variables

    def sanitizer_reports(self) -> str:
        return "".join(filter(SANITIZER_REPORT.search, (path.read_text(errors="replace") for path in self.folder.glob("sanitizer.*"))))

    def has_reported_failure(self) -> bool:
        return bool(FAILURE.search(self.log.read_text(errors="replace")) or self.sanitizer_reports())

    def stop(self, status: Status) -> None:
        """A failure that the test has reported until now stays a failure. One that the interruption causes does not count."""
        if self.stopped_as is None and self.supervisor.poll() is None:
            self.stopped_as = Status.FAILED if self.has_reported_failure() else status
            self.supervisor.terminate()

    def verdict(self, code: int, crashes: int) -> tuple[Status, str]:
        if self.stopped_as == Status.NOT_REACHED:
            return Status.NOT_REACHED, "stopped at the end of the run"
        if reports := self.sanitizer_reports():
            with self.log.open("a") as output:
                output.write(reports)
            return Status.FAILED, "a sanitizer reported an error"
        if self.stopped_as == Status.FAILED:
            return Status.FAILED, "reported a failure before it was stopped"
        if self.stopped_as == Status.TIMED_OUT or code == TIMEOUT_EXIT_CODE and not self.has_reported_failure():
            return (Status.FAILED, "a process crashed") if crashes else (Status.TIMED_OUT, "timed out")
        return (Status.PASSED, "") if code == 0 else (Status.FAILED, f"exit code {code}" if code > 0 else f"signal {-code}")

    def poll(self) -> Result | None:
        seconds = time.monotonic() - self.began
        if self.supervisor.poll() is None:
            if seconds > self.test.timeout:
                self.stop(Status.TIMED_OUT)
            return None
        with self.scratch:
            report = self.folder / "report"  # missing if the command could not be started
            code, cpu_seconds, crashes = report.read_text().split() if report.exists() else ("127", "0", "0")
            status, reason = self.verdict(int(code), int(crashes))
            return Result(self.test.name, status, seconds, float(cpu_seconds), reason, (self.folder / "skipped").read_text())


class Processes:
    """The scheduler's executor of real processes. A test's output goes to NAME.log, and that of its previous run to NAME.previous.log."""

    def __init__(self, logs: Path) -> None:
        self.logs = logs
        self.running: list[Process] = []
        logs.mkdir(parents=True, exist_ok=True)

    def now(self) -> float:
        return time.monotonic()

    def start(self, test: Test) -> None:
        log = self.logs / f"{test.name}.log"
        if log.exists():
            log.replace(log.with_suffix(".previous.log"))
        self.running.append(Process(test, log))

    def stop_all(self) -> None:
        for process in self.running:
            process.stop(Status.NOT_REACHED)

    def poll(self) -> Result | None:
        for process in self.running:
            if result := process.poll():
                self.running.remove(process)
                return result
        time.sleep(POLL_SECONDS)
        return None
