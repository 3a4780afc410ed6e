"""Runs a command as the subreaper of all its descendants, to count the CPU time of detached nodes and to leave none of them behind.

usage: supervise.py REPORT GRACE_SECONDS COMMAND...

SIGTERM, SIGINT or the end of the parent interrupts the command, which then has GRACE_SECONDS to undo its mounts and temporary files.
REPORT receives the command's exit code, the CPU seconds, and the number of crashes of the command and of detached processes.
"""

import contextlib
import ctypes
import os
import signal
import sys

PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
CRASH_SIGNALS = {signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGTRAP}
NODE_CRASH_EXIT_CODE = 70  # kCrashExitCode in src/runtime
STOP_SIGNALS = {signal.SIGHUP, signal.SIGINT, signal.SIGTERM}


def kill_children() -> None:
    """A child keeps its process ID until this process waits for it, so no other process can be hit."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/stat", "rb") as stat:
            if int(stat.read().rpartition(b")")[2].split()[1]) == os.getpid():
                os.kill(int(pid), signal.SIGKILL)


def supervise(command: list[str], grace: float) -> tuple[int, int]:
    """Returns the exit code and the number of crashes when no descendant is left."""
    awaited = {*STOP_SIGNALS, signal.SIGALRM, signal.SIGCHLD}
    signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
    libc = ctypes.CDLL(None, use_errno=True)
    for option, value in ((PR_SET_CHILD_SUBREAPER, 1), (PR_SET_PDEATHSIG, signal.SIGTERM)):
        if libc.prctl(option, ctypes.c_ulong(value), 0, 0, 0) != 0:
            raise OSError(ctypes.get_errno(), "prctl failed")
    child = os.posix_spawnp(command[0], command, os.environ, setpgroup=0, setsigmask=(),
                            setsigdef=(*STOP_SIGNALS, signal.SIGQUIT, signal.SIGPIPE, signal.SIGXFSZ))
    code, crashes, ended, interrupted = 1, 0, False, False
    while True:
        received = signal.sigwait(awaited)
        try:
            while (reaped := os.waitpid(-1, os.WNOHANG))[0]:
                status = os.waitstatus_to_exitcode(reaped[1])
                crashes += -status in CRASH_SIGNALS or status == NODE_CRASH_EXIT_CODE
                if reaped[0] == child:
                    code, ended = status, True
        except ChildProcessError:
            return code, crashes
        if ended or received == signal.SIGALRM:
            kill_children()
            signal.setitimer(signal.ITIMER_REAL, 0.1)  # their children become ours
        elif received in STOP_SIGNALS and not interrupted:
            interrupted = True
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child, signal.SIGINT)
            signal.setitimer(signal.ITIMER_REAL, grace)


def main() -> None:
    code, crashes = supervise(sys.argv[3:], float(sys.argv[2]))
    times = os.times()
    with open(sys.argv[1], "w") as report:
        print(code, times.children_user + times.children_system, crashes, file=report)


if __name__ == "__main__":
    main()
