#!/usr/bin/env python3
"""Each linter reports a violation that is planted in a new file, and none looks at an older file.

usage: lint_test.py BUILD_DIRECTORY
"""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

LINT = Path(__file__).resolve().parent / "lint.py"
BUILD = sys.argv.pop(1)

# file: (its text, what the finding says)
PLANTED = {
    "src/layout.cc": ("int   Sum(int a,int b) { return a+b; }\n", "clang-format-violations"),
    "src/naming_test.cc": ("class lower_case {};\n", "readability-identifier-naming"),
    "src/null.h": ("#pragma once\n\ninline int* Null() { return 0; }\n", "modernize-use-nullptr"),
    "test/unused.py": ("import os\n", "F401"),
    "tools/untyped.py": ("def double(number):\n    return 2 * number\n", "no-untyped-def"),
    "tools/script": ("#!/usr/bin/env python3\nprint(undefined)\n", "F821"),
    "go/main.go": ('package main\n\nimport "fmt"\n\nfunc main() { fmt.Printf("%d", "text") }\n', "wrong type string"),
    "console/count.ts": ('export const count: number = "text";\n', "TS2322"),
}
UNTYPED_TEST = {"test/helper.py": "def double(number):\n    return 2 * number\n"}


class Lint(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init")
        self.write({"go/go.mod": "module planted\n\ngo 1.21\n"})
        self.commit()
        self.write({name: text for name, (text, _) in PLANTED.items()})

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *arguments], cwd=self.root, check=True,
                       capture_output=True)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--message=files")

    def write(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(exist_ok=True)
            (self.root / name).write_text(text)

    def lint(self, base, *options):
        return subprocess.run([LINT, "--build", BUILD, "--root", self.root, "--base", base, *options], capture_output=True, text=True)

    def test_every_violation_in_a_new_file_is_found(self):
        self.commit()
        self.write({"test/uncommitted.py": "x = 1; y = 2\n"})
        done = self.lint("HEAD~1")
        self.assertEqual(done.returncode, 1, done)
        for finding in ["E702", *(finding for _, finding in PLANTED.values())]:
            self.assertIn(finding, done.stdout)

    def test_older_files_and_the_types_of_tests_are_not_checked(self):
        self.commit()
        self.write(UNTYPED_TEST)
        done = self.lint("HEAD")
        self.assertEqual(done.returncode, 0, done)

    def test_slow_linters_check_the_files_whose_inputs_changed_since_the_recorded_commit(self):
        self.write({"src/naming_test.cc": '#include "outer.h"\n\nclass lower_case {};\n',
                    "src/outer.h": '#include "inner.h"\n', "src/inner.h": ""})
        self.commit()
        self.write({"tools/linted-commit.txt": subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=self.root, text=True)})

        def found(*options):
            output = self.lint("HEAD~1", *options).stdout
            return [name for name in ("src/naming_test.cc", "src/null.h", "go/main.go") if PLANTED[name][1] in output]

        self.assertEqual(found(), [])
        self.assertEqual(len(found("--all")), 3)
        self.write({"src/inner.h": "// Changed.\n", "go/go.mod": "module changed\n\ngo 1.21\n"})
        self.assertEqual(found(), ["src/naming_test.cc", "go/main.go"])
        self.assertEqual(found("--dependents-max=0"), ["go/main.go"])
        self.write({"src/naming_test.cc": '#include "inner.h"\n#include "outer.h"\n\nclass lower_case {};\n', "src/inner.h": ""})
        self.assertEqual(found(), ["src/naming_test.cc", "go/main.go"])
        self.assertEqual(found("--dependents-max=0"), ["go/main.go"])  # a new include counts like a changed header
        self.write({"src/outer.h": '#include "inner.h"\n// Changed.\n'})
        self.assertEqual(found("--dependents-max=0"), ["src/naming_test.cc", "go/main.go"])  # it is needed to check that header
        self.write({"tools/linted-commit.txt": "0" * 40})
        self.assertEqual(len(found()), 3)

    def test_a_commit_with_findings_is_not_recorded(self):
        self.commit()
        self.assertEqual(self.lint("HEAD~1", "--record").returncode, 1)
        self.assertFalse((self.root / "tools/linted-commit.txt").exists())
        self.assertEqual(self.lint("HEAD", "--record").returncode, 0)
        self.assertEqual(len((self.root / "tools/linted-commit.txt").read_text().strip()), 40)

    def test_a_run_that_leaves_out_includers_is_not_recorded(self):
        self.commit()
        self.write({"src/one.cc": '#include "shared.h"\n', "src/two.cc": '#include "shared.h"\n', "src/shared.h": ""})
        self.commit()
        recorded = subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=self.root, text=True)
        self.write({"tools/linted-commit.txt": recorded, "src/shared.h": "// Changed.\n"})
        self.commit()
        done = self.lint("HEAD~2", "--record", "--dependents-max=1")
        self.assertEqual(done.returncode, 1, done)
        self.assertIn("leaves out 1 unchanged sources", done.stderr)
        self.assertEqual((self.root / "tools/linted-commit.txt").read_text(), recorded)


if __name__ == "__main__":
    unittest.main()
