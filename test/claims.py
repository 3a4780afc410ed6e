"""What tests claim and wait for, and what they say when it does not come. All that failed is told once more at the end, in short: of a long
output only that may be kept."""

import contextlib
import http.client
import os
import signal
import subprocess
import sys
import threading
import time
import traceback
import urllib.error
from pathlib import Path

HERE = Path(__file__).resolve().parent
SECONDS = 1100  # of all tests of a file, below ctest's TIMEOUT, which would neither say where they hang nor stop their nodes
POLL_SECONDS_MAX = 2
TIMEOUT_EXIT_CODE = 124  # tools/run_tests.py runs such a test once more
LINES, COLUMNS = 48, 400  # of all failures, in short
AT_END = contextlib.ExitStack()  # closed after the last test; atexit would not do, because a failed run ends with os._exit

# What says that there is no answer yet, and not that it is wrong: nobody listens, or what came lacks what is looked for.
NO_ANSWER = (OSError, http.client.HTTPException, subprocess.TimeoutExpired, ValueError, LookupError)
with contextlib.suppress(ImportError):
    import redis
    NO_ANSWER += (redis.RedisError,)


class Failure(Exception):
    """A claim of the test that did not hold."""


class Overdue(BaseException):
    """The tests hang. It comes wherever they are, and nobody takes it for an answer."""


def claim(holds, text, *evidence):
    """Fails the test unless `holds`."""
    if not holds:
        raise Failure("\n".join([text, *map(str, evidence)]))


def skip(what):
    """Records that a check cannot run on this machine, for the list at the end of `make test`. With CI=true it fails the test."""
    claim(os.environ.get("CI") != "true", f"nothing is skipped when CI=true: {what}")
    line = f"{Path(sys.argv[0]).name}: {what}"
    print(f"SKIPPED {line}", flush=True)
    if log := os.environ.get("TEST_SKIP_LOG"):
        with open(log, "a") as file:
            print(line, file=file)


def wait_for(what, condition, seconds=300, evidence=lambda: ""):
    """The condition's first true value; who gives no answer is asked again. The limit only ends a hang: no claim is about speed."""
    began = time.monotonic()
    deadline = began + seconds
    while True:
        silence, asked = "", time.monotonic()
        try:
            if value := condition():
                return value
        except NO_ANSWER as error:
            silence = f"no answer at last: {reason(error)}"
        if time.monotonic() >= deadline:  # only now: to look for evidence may take longer than the condition
            try:
                seen = evidence()
            except NO_ANSWER as error:
                seen = f"no evidence: {reason(error)}"
            claim(False, f"in {seconds} s: {what}", *filter(None, (silence, seen)))
        # A long wait polls a costly condition, such as one that starts a process, less often. A cheap one may be watching for a brief state.
        now = time.monotonic()
        time.sleep(max(0.05, min(POLL_SECONDS_MAX, (now - began) / 8, (now - asked) * 10)))


def is_timeout(error):
    """Whether only a time limit ran out. A wait that expires does not count, because its condition may have seen a wrong value."""
    if isinstance(error, urllib.error.URLError):
        error = error.reason
    # The context is an earlier error, after which the cleanup timed out.
    return isinstance(error, (Overdue, TimeoutError, subprocess.TimeoutExpired)) and (not error.__context__ or is_timeout(error.__context__))


def reason(error):
    if isinstance(error, (Failure, Overdue)):
        return str(error)
    output = [text.decode(errors="replace") if isinstance(text, bytes) else text
              for text in (getattr(error, "stdout", None), getattr(error, "stderr", None)) if text]
    return "\n".join([f"{type(error).__name__}: {error}", *map(str, output)])


def places(frames):
    """Where in tests something happened: "test.py:12 < test.py:40", the innermost first."""
    files = [(Path(frame.filename), frame.lineno) for frame in reversed(frames) if frame.filename != __file__]
    return " < ".join(f"{file.name}:{line}" for file, line in [one for one in files if HERE in one[0].parents] or files)


def end_after(seconds):
    """Lets the main thread go on with Overdue then."""
    def overdue(_, interrupted):
        # psycopg2 discards an exception from the codec of a notice, and the statement's notices with it, which looks like a wrong answer.
        if interrupted and interrupted.f_globals.get("__package__") == "encodings":
            signal.setitimer(signal.ITIMER_REAL, 0.01)
            return
        signal.alarm(60)  # what is left to do may hang, too
        names = {thread.ident: thread.name for thread in threading.enumerate()}
        where = [f"{names.get(ident, ident)} at {places(traceback.extract_stack(frame))}" for ident, frame in sys._current_frames().items()]
        raise Overdue("\n".join([f"it has not ended after {seconds} s", *where]))
    signal.signal(signal.SIGALRM, overdue)
    signal.alarm(seconds)


def in_short(text, most):
    """Its first and its last lines, `most` together."""
    lines = text.splitlines()
    if len(lines) > most:
        lines = [*lines[:most // 2], f"[{len(lines) - most} lines more]", *lines[-(most // 2):]]
    return "\n".join(line if len(line) <= COLUMNS else f"{line[:COLUMNS]} [{len(line)} characters]" for line in lines)


def main(*tests, cluster=None, seconds=None):
    """Runs the tests, or those whose names hold a word of the command line; exits with 0 if all pass. `cluster`: one for all of them."""
    chosen = [test for test in tests if not sys.argv[2:] or any(word in test.__name__ for word in sys.argv[2:])]
    failures, dead = [], []

    def died(what):  # whoever waits for a thread would not know why it is gone
        dead.append(f"a thread ended at {places(traceback.extract_tb(what.exc_traceback))}: {reason(what.exc_value)}")
        threading.__excepthook__(what)
    threading.excepthook = died
    end_after(seconds or SECONDS)
    with AT_END, cluster or contextlib.nullcontext():
        for test in chosen:
            dead.clear()
            began = time.monotonic()
            try:
                test(*([cluster] if cluster else []))
                print(f"ok      {test.__name__} ({time.monotonic() - began:.0f} s)", flush=True)
            except (Exception, Overdue) as error:
                after = f"after {time.monotonic() - began:.0f} s, load {os.getloadavg()[0]:.1f} on {os.cpu_count()} processors"
                verdict = "TIMEOUT" if is_timeout(error) and not dead else "FAILED "
                failures.append("\n".join([f"{verdict} {test.__name__}: {reason(error)}", *dead[:3],
                                           f"at {places(traceback.extract_tb(error.__traceback__))}, {after}"]))
                print(failures[-1], flush=True)
                if isinstance(error, Overdue):
                    break
        if cluster and failures:
            cluster.tell_logs()
    if not failures:
        sys.exit(0 if chosen else 1)
    sys.stderr.flush()
    print(f"--- {len(failures)} of {len(chosen)} failed", *(in_short(failure, max(4, LINES // len(failures))) for failure in failures), sep="\n", flush=True)
    only_timeouts = all(failure.startswith("TIMEOUT") for failure in failures)
    os._exit(TIMEOUT_EXIT_CODE if only_timeouts else 1)  # threads that hang would keep it
