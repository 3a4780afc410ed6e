#!/usr/bin/env python3
"""The runner starts long tests first, starts each after its own fixture, and reports what failed and what was slow."""

import contextlib
import io
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import run_tests

TESTS = """
foreach(name build_small build_large quick slow unknown)
  add_test(${name} sh -c "echo ${name} >>order")
endforeach()
set_tests_properties(build_small PROPERTIES FIXTURES_SETUP small)
set_tests_properties(build_large PROPERTIES FIXTURES_SETUP large)
set_tests_properties(quick unknown PROPERTIES FIXTURES_REQUIRED small)
set_tests_properties(slow PROPERTIES FIXTURES_REQUIRED large)
set_tests_properties(build_small build_large quick slow unknown PROPERTIES RESOURCE_LOCK order)
"""


class Runner(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.costs = self.directory / "costs.txt"
        self.costs.write_text("quick 10\nslow 100\n")
        self.enterContext(mock.patch.object(run_tests, "COSTS", self.costs))

    def summary(self, tests):
        (self.directory / "CTestTestfile.cmake").write_text(tests)
        run = run_tests.Run(2, self.directory)
        run.test("sample", self.directory)
        with contextlib.redirect_stdout(io.StringIO()) as output:
            return run.summarize(), output.getvalue()

    def test_stored_costs_order_the_tests_and_their_fixtures(self):
        code, summary = self.summary(TESTS)
        self.assertEqual((self.directory / "order").read_text().split(), ["build_large", "build_small", "slow", "quick", "unknown"])
        self.assertEqual(code, 0)
        self.assertRegex(summary, r"(?s)Slowest tests:.* s  slow\n.*% idle  sample\n.*3 passed, 0 failed")

    def test_a_failed_build_fails_the_run_and_its_tests(self):
        broken = "add_test(build_broken false)\nset_tests_properties(build_broken PROPERTIES FIXTURES_SETUP large)\n"
        code, summary = self.summary(TESTS + broken)
        self.assertEqual(code, 1)
        self.assertIn("Failed:\n  build_broken\n  slow\n2 passed, 2 failed", summary)

    def test_storing_keeps_the_costs_of_tests_that_did_not_run(self):
        run_tests.store_costs(self.costs, {"quick": 1.0, "new": 20.4})
        self.assertEqual(self.costs.read_text(), "new 20\nslow 100\n")


if __name__ == "__main__":
    unittest.main()
