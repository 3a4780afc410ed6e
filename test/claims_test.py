#!/usr/bin/env python3
"""The end of the output tells why a test failed: what was claimed, with the values, where, and who had died before; a hang is ended, and
told with the places where everybody was."""

import codecs
import contextlib
import signal
import subprocess
import sys
import threading

import claims


def passes():
    pass


def fails():
    claims.claim(2 + 2 == 5, "two and two are five", 2 + 2, *range(100))


def misses_a_thread():
    thread = threading.Thread(target=lambda: {}["key"])
    thread.start()
    thread.join()
    claims.wait_for("somebody comes", lambda: False, seconds=0.1, evidence=lambda: "nobody is there")


def asks_again():
    answers = iter([OSError("refused"), ValueError("no JSON"), "here"])

    def ask():
        answer = next(answers)
        if isinstance(answer, Exception):
            raise answer
        return answer
    claims.claim(claims.wait_for("an answer", ask) == "here", "it comes")


def hangs():
    threading.Thread(target=threading.Event().wait).start()
    threading.Event().wait()


def the_end_tells_what_failed():
    done = subprocess.run([sys.executable, __file__, "", "inner"], capture_output=True, text=True, timeout=300)
    claims.claim(done.returncode == 1, "it fails", done)
    before, _, end = done.stdout.partition("--- 3 of 5 failed\n")
    for text in ("two and two are five\n4\n", "lines more]", "nobody is there", "a thread ended at claims_test.py:24: ", "KeyError: 'key'",
                 "it has not ended after 3 s", "MainThread at claims_test.py:43 < ", "hangs: "):
        claims.claim(text in end, f"the end has '{text}'", done.stdout, done.stderr)
    claims.claim(len(end.splitlines()) < 55, "and is short", end)
    claims.claim("ok      passes" in before and "ok      asks_again" in before and "\n99\n" in before, "the rest is before it", before)


def times_out():
    subprocess.run(["sleep", "60"], timeout=0.01)


def fails_before_a_timeout():
    try:
        fails()
    finally:
        times_out()


def waits_in_vain():
    claims.wait_for("the right value", lambda: False, seconds=0)


def expires_in_a_codec():
    """Decodes a notice as psycopg2 does, while the alarm is pending."""
    decode, notices = codecs.getdecoder("utf-8"), []

    def deliver_alarm(frame, *_):
        sys.setprofile(None)
        signal.getsignal(signal.SIGALRM)(signal.SIGALRM, frame)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])  # on a stalled machine, the next alarm would be suppressed too
    with contextlib.suppress(BaseException):
        sys.setprofile(deliver_alarm)
        notices.append(decode(b"notice"))
    claims.claim(notices, "the notice is kept")
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
    threading.Event().wait()


def only_timeouts_get_their_own_exit_code():
    for cases, code in {"passes times_out": 124, "fails times_out": 1, "fails_before_a_timeout": 1, "waits_in_vain": 1,
                        "expires_in_a_codec": 124}.items():
        done = subprocess.run([sys.executable, __file__, "named", *cases.split()], capture_output=True, text=True, timeout=300)
        claims.claim(done.returncode == code and ("FAILED" in done.stdout) == (code == 1), f"{cases} exits with {code}", done)


if __name__ == "__main__":
    if "named" in sys.argv:
        claims.main(*(globals()[name] for name in sys.argv[2:]))
    if "inner" in sys.argv:
        claims.SECONDS = 3
        sys.argv = sys.argv[:2]
        claims.main(passes, fails, misses_a_thread, asks_again, hangs)
    claims.main(the_end_tells_what_failed, only_timeouts_get_their_own_exit_code)
