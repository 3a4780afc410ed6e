#!/usr/bin/env python3
"""The test runner: its scheduler on a simulated clock, its choice of tests, and whole runs of small shell scripts."""

import contextlib
import io
import math
import os
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import run_tests
from test_runner import processes, selection
from test_runner.catalog import ROOT, Test
from test_runner.costs import Cost, Costs, read_costs, write_costs
from test_runner.results import Result, Status
from test_runner.scheduler import NO_TIME, Scheduler


def declare(name, **fields):
    return Test(name, [f"{ROOT}/test/{name}.py"], **fields)


def names(tests):
    return [test.name for test in tests]


class Simulation:
    """A run of the scheduler. A test takes 10 seconds and passes, unless `seconds` or `outcomes` say otherwise."""

    def __init__(self, *tests, slots=2, deadline=math.inf, seconds=None, recorded=None, outcomes=None):
        self.clock, self.running, self.starts = 0, {}, []
        self.seconds = {test.name: 10 for test in tests} | (seconds or {})
        self.outcomes = outcomes or {}
        costs = Costs({name: Cost(1, seconds) for name, seconds in (self.seconds | (recorded or {})).items()})
        scheduler = Scheduler({test.name: test for test in tests}, costs, self, slots, deadline)
        self.results = {result.name: result for result in scheduler.run(test for test in tests if not test.is_fixture)}

    def now(self):
        return self.clock

    def start(self, test):
        self.starts.append(f"{test.name}@{self.clock}")
        self.running[test.name] = self.clock + self.seconds[test.name], self.outcomes.get(test.name, [Status.PASSED]).pop(0)

    def stop_all(self):
        self.running = {name: (0, status if end <= self.clock else Status.NOT_REACHED) for name, (end, status) in self.running.items()}

    def poll(self):
        for name, (end, status) in self.running.items():
            if end <= self.clock:
                del self.running[name]
                return Result(name, status)
        self.clock += 1
        return None


class Scheduling(unittest.TestCase):
    A, B, C = map(declare, "abc")
    BUILD, USER = declare("build", labels={"build"}), declare("user", fixtures=["build"])

    def test_tests_start_in_order_as_slots_become_free(self):
        self.assertEqual(Simulation(self.A, self.B, self.C, seconds={"b": 3}).starts, ["a@0", "b@0", "c@3"])

    def test_a_fixture_runs_once_and_only_if_a_test_needs_it(self):
        run = Simulation(self.BUILD, declare("unused", labels={"packages"}), self.USER, declare("other", fixtures=["build"]), self.A)
        self.assertEqual(run.starts, ["build@0", "a@0", "user@10", "other@10"])

    def test_a_failed_fixture_keeps_its_tests_from_starting(self):
        run = Simulation(self.BUILD, self.USER, self.A, outcomes={"build": [Status.FAILED]})
        self.assertEqual((run.starts, run.results["user"].reason), (["build@0", "a@0"], "build failed"))

    def test_tests_with_a_common_lock_take_turns(self):
        self.assertEqual(Simulation(declare("a", locks={"x"}), declare("b", locks={"x"}), self.C).starts, ["a@0", "c@0", "b@10"])

    def test_a_test_that_needs_all_slots_is_not_overtaken(self):
        for wide in (declare("b", alone=True), declare("b", slots=4)):
            self.assertEqual(Simulation(self.A, wide, self.C).starts, ["a@0", "b@10", "c@20"])

    def test_a_test_that_cannot_end_in_time_gives_way_to_a_shorter_one(self):
        run = Simulation(self.A, self.B, self.C, slots=1, deadline=25, seconds={"b": 20})
        self.assertEqual((run.starts, run.results["b"].reason), (["a@0", "c@10"], NO_TIME))

    def test_fixtures_count_towards_the_deadline(self):
        self.assertEqual(Simulation(self.BUILD, self.USER, deadline=15).starts, [])
        self.assertEqual(Simulation(self.BUILD, self.USER, self.A, deadline=21, seconds={"a": 5}).starts, ["build@0", "a@0", "user@10"])

    def test_the_deadline_stops_a_test_that_is_slower_than_recorded(self):
        run = Simulation(self.A, self.B, slots=1, deadline=30, seconds={"a": 100}, recorded={"a": 10})
        self.assertEqual((run.clock, [result.status for result in run.results.values()]), (30, [Status.NOT_REACHED] * 2))

    def test_a_timeout_gets_one_more_run_alone(self):
        for second, final in {Status.PASSED: Status.FLAKY, Status.TIMED_OUT: Status.TIMED_OUT, Status.FAILED: Status.FAILED}.items():
            run = Simulation(self.A, self.B, self.C, seconds={"b": 50}, outcomes={"a": [Status.TIMED_OUT, second]})
            self.assertEqual((run.starts, run.results["a"].status), (["a@0", "b@0", "c@10", "a@50"], final))

    def test_a_failure_gets_no_second_run(self):
        run = Simulation(self.A, outcomes={"a": [Status.FAILED, Status.PASSED]})
        self.assertEqual((run.starts, run.results["a"].status), (["a@0"], Status.FAILED))

    def test_a_timeout_without_time_for_a_second_run_is_a_failure(self):
        self.assertTrue(Simulation(self.A, deadline=15, outcomes={"a": [Status.TIMED_OUT]}).results["a"].failed)


class InDirectory(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))


class Selection(InDirectory):
    def test_a_misspelled_main_test_is_an_error(self):
        with self.assertRaisesRegex(SystemExit, "e2e_sqk"):
            selection.main_tests({"e2e_sql": declare("e2e_sql")}, "e2e_s* e2e_sqk  # a comment")

    def test_the_rotation_brings_every_test_to_the_front(self):
        tests = [declare(f"t{number}") for number in range(100)]
        costs = Costs({test.name: Cost(1, 10 + number) for number, test in enumerate(tests)})
        # Consecutive commits cover the ring quickly. Runs at irregular distances are samples of it, so they need longer.
        for turns in (range(10), [run * run for run in range(40)]):
            orders = [names(selection.rotation(tests, costs, turn)) for turn in turns]
            self.assertCountEqual(orders[1], costs)
            self.assertEqual({name for order in orders for name in order[:20]}, set(costs))

    def test_changed_scripts_and_areas_come_first(self):
        tests = [declare("redis", labels={"redis"}), declare("soak", labels={"cql", "long"}), declare("cql", labels={"cql"}),
                 declare("own")]
        files = ["src/door/cql/frame.cc", "src/door/redis/README.md", "test/own.py"]
        self.assertEqual(names(selection.changed_first(tests, files)), ["own", "cql", "redis", "soak"])

    def test_every_front_end_and_service_has_an_area(self):
        folders = [path.relative_to(ROOT) for parent in ("src/door", "src/service", "src/model", "test/protocols")
                   for path in (ROOT / parent).iterdir() if path.is_dir()]
        self.assertEqual([folder for folder in folders if not selection.areas_of([f"{folder}/file"])], [])

    def test_changes_count_from_the_base_or_origin_or_recent_commits(self):
        def git(*words):
            subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words], cwd=self.directory, check=True,
                           capture_output=True)

        git("init")
        for name, date in {"a": "01T10", "b": "02T10", "c": "02T11"}.items():
            (self.directory / name).touch()
            git("add", name)
            with mock.patch.dict(os.environ, GIT_COMMITTER_DATE=f"2020-01-{date}:00:00"):
                git("commit", "-m", name)
        for origin, base, changed in (("HEAD", "", ["b", "c"]), ("HEAD~", "", ["c"]), ("HEAD~", "HEAD", [])):
            git("update-ref", "refs/remotes/origin/main", origin)
            self.assertEqual(selection.changed_files(base, self.directory), changed)

    def test_costs_keep_a_cold_build_and_list_the_tests_over_the_budget(self):
        costs = Costs(build=Cost(500, 300), test=Cost(50, 60), estimated=Cost(None, 9))
        for name in ("build", "test"):
            costs.record(Result(name, Status.PASSED, 2, 1), is_fixture=name == "build", replace=True)
        write_costs(path := self.directory / "costs.txt", costs)
        self.assertIn("20 CPU-seconds\nbuild 500.0 300\n\n# Within the budget\ntest 1.0 2\n", path.read_text())
        self.assertEqual(read_costs(path), costs)


class RealProcesses(InDirectory):
    DETACH = "(setsid sh -c 'echo $$ >pid; exec sleep 600' &); until [ -s pid ]; do sleep 0.05; done"

    def result_of(self, script, stop=None, **fields):
        """Stops the script with the status `stop` once it has created the file `ready`."""
        (ready := self.directory / "ready").unlink(missing_ok=True)
        executor = processes.Processes(self.directory)
        executor.start(Test("test", ["sh", "-c", script], self.directory, **fields))
        while not (result := executor.poll()):
            if stop and ready.exists():
                executor.running[0].stop(stop)
        return result

    def assert_node_is_gone(self):
        self.assertFalse(Path("/proc", (self.directory / "pid").read_text().strip()).exists())

    def test_a_detached_process_is_counted_and_ended(self):
        (self.directory / "node.py").write_text(
            "import os, time\nwhile time.process_time() < 0.5: pass\nopen('pid', 'w').write(str(os.getpid()))\ntime.sleep(600)")
        result = self.result_of(f"(setsid {sys.executable} node.py &); until [ -s pid ]; do sleep 0.2; done")
        self.assertEqual(result.status, Status.PASSED)
        self.assertGreater(result.cpu_seconds, 0.45)
        self.assert_node_is_gone()

    def test_a_test_has_a_session_of_its_own(self):
        script = f"exec {sys.executable} -c 'import os, sys; sys.exit(os.getsid(0) == {os.getsid(0)})'"
        self.assertEqual(self.result_of(script).status, Status.PASSED)

    def test_a_stopped_test_cleans_up_and_is_not_a_failure(self):
        script = f"trap 'touch cleaned; echo FAILED; exit 1' INT; {self.DETACH}; touch ready; while :; do sleep 0.1; done"
        self.assertEqual(self.result_of(script, Status.NOT_REACHED).status, Status.NOT_REACHED)
        self.assertTrue((self.directory / "cleaned").exists())
        self.assert_node_is_gone()

    def test_a_test_that_ignores_the_stop_is_killed(self):
        with mock.patch.object(processes, "GRACE_SECONDS", 0.1):
            self.result_of(f"trap '' INT; {self.DETACH}; touch ready; sleep 600; touch ended", Status.NOT_REACHED)
        self.assertFalse((self.directory / "ended").exists())
        self.assert_node_is_gone()

    def test_a_failure_before_the_stop_counts(self):
        for stop in (Status.NOT_REACHED, Status.TIMED_OUT):
            self.assertEqual(self.result_of("echo 'a_test.cc:7: Failure'; : >ready; exec sleep 600", stop).status, Status.FAILED)

    def test_a_timeout_after_a_crash_or_a_wrong_value_is_a_failure(self):
        crash = f"ulimit -c 0; {self.DETACH}; kill -ABRT $(cat pid); while [ -e /proc/$(cat pid) ]; do sleep 0.05; done"
        for before, status in {"true": Status.TIMED_OUT, "echo 'FAILED  a case'": Status.FAILED, crash: Status.FAILED}.items():
            self.assertEqual(self.result_of(f"{before}; exit 124").status, status, before)
        self.assertEqual(self.result_of("exec sleep 600", timeout=0.2).status, Status.TIMED_OUT)

    def test_a_sanitizers_report_fails_a_test_that_passes(self):
        script = "echo 'ERROR: AddressSanitizer: heap-use-after-free' >${ASAN_OPTIONS##*log_path=}.1"
        self.assertEqual(self.result_of(script, labels={"sanitized"}).status, Status.FAILED)
        self.assertIn("heap-use-after-free", (self.directory / "test.log").read_text())


class WholeRuns(InDirectory):
    TESTS = """
    foreach(name build_coterie clients unit listed other soak)
      add_test(${name} sh -c "echo ${name} >>ran; if [ -e ${name}.sh ]; then . ./${name}.sh; fi")
    endforeach()
    set_tests_properties(build_coterie PROPERTIES LABELS build FIXTURES_SETUP build_coterie)
    set_tests_properties(clients PROPERTIES LABELS packages FIXTURES_SETUP folder)
    set_tests_properties(listed other PROPERTIES LABELS e2e)
    set_tests_properties(soak PROPERTIES LABELS long FIXTURES_REQUIRED folder)
    """

    def setUp(self):
        super().setUp()
        self.write({"CTestTestfile.cmake": self.TESTS, "costs.txt": "other 3 5\nsoak - 9\n", "main.txt": "listed\n"})
        self.enterContext(mock.patch.multiple(run_tests, COSTS=self.directory / "costs.txt", MAIN_TESTS=self.directory / "main.txt"))
        self.enterContext(mock.patch.object(selection, "git", return_value=""))
        for number in (signal.SIGINT, signal.SIGTERM):
            self.addCleanup(signal.signal, number, signal.getsignal(number))

    def write(self, files):
        for name, text in files.items():
            (self.directory / name).write_text(text)

    def check(self, arguments, code, ran):
        self.write({"ran": ""})
        with contextlib.redirect_stdout(io.StringIO()) as output:
            self.assertEqual(run_tests.main([*arguments.split(), "--build", str(self.directory)]), code, output.getvalue())
        self.assertCountEqual((self.directory / "ran").read_text().split(), ran.split())
        return output.getvalue()

    def test_ci_runs_the_main_set_and_then_the_tests_with_a_recorded_cost(self):
        self.write({"costs.txt": "soak - 9\n"})  # a short test needs none
        self.assertIn("2 passed, 0 failed, 0 not reached", self.check("main", 0, "build_coterie unit listed"))
        self.assertRegex(self.check("rest --seconds 600", 0, "build_coterie other"), r"Not reached \(no passing run .*\n  soak\n")
        self.assertIn(f"Not reached ({NO_TIME}):\n  other\n", self.check("rest --seconds=-5", 0, ""))

    def test_a_failed_build_fails_the_run(self):
        self.write({"build_coterie.sh": "exit 1"})
        self.assertIn("Failed:\n  build_coterie: exit code 1", self.check("main", 1, "build_coterie"))

    def test_a_run_of_all_tests_resumes_and_records_missing_costs(self):
        self.write({"unit.sh": "exit 1", "listed.sh": "echo a check >>$TEST_SKIP_LOG"})
        self.assertIn("Skipped:\n  a check", self.check("all --resume", 1, "build_coterie clients unit listed other soak"))
        costs = read_costs(run_tests.COSTS)
        self.assertEqual((costs["other"], costs["unit"], costs["listed"]), (Cost(3, 5), Cost(), Cost()))
        self.assertIsNotNone(costs["soak"].cpu_seconds)
        self.assertIn("Failed:\n  unit", self.check("all --resume --seconds 0", 1, ""))
        self.write({"unit.sh": "", "listed.sh": ""})
        self.assertIn("4 passed, 0 failed", self.check("all --resume", 0, "build_coterie unit listed"))
        self.check("all --resume --pattern oth", 0, "build_coterie other")
        self.check("all --resume --pattern oth --fresh", 0, "build_coterie other")

    def test_a_flaky_test_is_listed(self):
        self.write({"unit.sh": "rm unit.sh; exit 124"})
        self.assertRegex(self.check("only --pattern unit", 0, "build_coterie unit unit"), r"Flaky .*\n  unit\n")

    def test_an_interrupted_run_does_not_succeed(self):
        self.write({"unit.sh": f"kill -TERM {os.getpid()}; exec sleep 600"})
        self.assertIn("1 not reached", self.check("only --pattern unit", 128 + signal.SIGTERM, "build_coterie unit"))


if __name__ == "__main__":
    unittest.main()
