#!/usr/bin/env python3
"""Sources share a batch unless one of them could mean something else there."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path


def local(code):
    return f"namespace coterie {{\nnamespace {{\n{code}\n}}  // namespace\n}}\n"


def batch(a, b, **headers):
    """In which order the two are compiled together; None: they are not."""
    with tempfile.TemporaryDirectory() as name:
        src, out, listed = Path(name, "src"), Path(name, "out"), Path(name, "list")
        src.mkdir()
        for file, text in {"a.cc": a, "b.cc": b, **{f"{header}.h": text for header, text in headers.items()}}.items():
            (src / file).write_text(text)
        listed.write_text(f"room\t{src}/a.cc\t{src}/b.cc\n")
        subprocess.run([sys.executable, Path(__file__).with_name("batches.py"), src, listed, out], check=True)
        made = list(out.glob("room/*.cc"))
        return "".join(line.split('"')[1][0] for line in made[0].read_text().splitlines() if ".cc" in line) if len(made) == 1 else None


class Batches(unittest.TestCase):
    def test_strangers_go_together(self):
        self.assertEqual(batch(local("int One() { return 1; }"), local('// One\nint Two() { return x.One("One"); }')), "ab")
        self.assertEqual(batch("using runtime::Task;\nTask F();\n", "using runtime::Task;\nTask G();\n"), "ab")

    def test_the_analysis_is_repeated_only_after_a_change(self):
        with tempfile.TemporaryDirectory() as name:
            source, rules, listed = Path(name, "a.cc"), Path(name, "targets.cmake"), Path(name, "list")
            listed.write_text("")
            for code, repeated in (("int a;", True), ("int a;", False), ("int b;", True)):
                source.write_text(code)
                rules.write_text("earlier")
                subprocess.run([sys.executable, Path(__file__).with_name("batches.py"), name, listed, name], check=True)
                self.assertEqual(rules.read_text() != "earlier", repeated)

    def test_the_same_local_name_keeps_apart(self):
        for code in ("constexpr Duration kPatience = 2s;", "struct Wish : Base {};", "std::map<int, Row> Read(\n    int n) {}",
                     "template <class T>\nT Read() {}", "enum { kFirst, kSecond };", "constexpr char kName[] = {};", "using Row = int;"):
            self.assertIsNone(batch(local(code), local(code)), code)
        self.assertIsNone(batch(local("const NodeId kA(1), kC(3);"), local("const NodeId kB(2), kC(3);")))

    def test_who_means_another_function_of_that_name_comes_first(self):
        self.assertEqual(batch(local("int Read(long n) {}"), "int x = Read(1L);\n"), "ba")

    def test_a_local_name_meets_no_header_that_it_did_not_meet_alone(self):
        self.assertIsNone(batch(local("struct Kind {};"), '#include "outer.h"\n', outer='#include "inner.h"\n', inner="class Kind {};\n"))
        self.assertIsNone(batch('#include "cells.h"\nusing cells::Kind;\n', '#include "node.h"\n', cells="enum class Kind {};\n", node="class Kind {};\n"))

    def test_a_qualifier_meets_no_namespace_that_it_did_not_meet_alone(self):
        self.assertEqual(batch('#include "script.h"\n', local("testing::Test* test;"), script="namespace coterie::testing {\n}\n"), "ba")

    def test_local_names_of_sibling_namespaces_go_together(self):
        a, b = (local("struct Row {};").replace("coterie", name) for name in ("coterie::sql", "coterie::cql"))
        self.assertEqual(batch(a, b), "ab")

    def test_no_header_hides_a_name_of_an_outer_namespace(self):
        outer, inner = (f"namespace {name} {{\nconstexpr int kMax = 1;\n}}\n" for name in ("coterie", "coterie::sql"))
        user = '#include "outer.h"\nnamespace coterie::sql {\nint most = kMax;\n}\n'
        self.assertIsNone(batch(user, '#include "inner.h"\n', outer=outer, inner=inner))

    def test_a_source_that_conflicts_with_the_precompiled_header_does_not_get_it(self):
        with tempfile.TemporaryDirectory() as name:
            src, out, listed = Path(name), Path(name, "out"), Path(name, "list")
            files = {"kind.h": "class Kind {};\n", "rare.h": "", "odd.cc": '#include "rare.h"\n' + local("struct Kind {};"),
                     **{f"user{number:02}.cc": '#include "kind.h"\n' for number in range(30)}}
            for file, text in files.items():
                (src / file).write_text(text)
            listed.write_text("\t".join(["layer", *map(str, sorted(src.glob("*.cc")))]))
            subprocess.run([sys.executable, Path(__file__).with_name("batches.py"), src, listed, out], check=True)
            self.assertEqual((out / "layer/precompiled.h").read_text(), '#include "kind.h"\n')
            self.assertEqual((out / "targets.cmake").read_text(),
                             f'coterie_set_batches(layer PRECOMPILED "{out}/layer/user00.cc" OTHERS "{out}/layer/odd.cc")\n')

    def test_two_classes_of_one_name_are_refused(self):
        with self.assertRaises(subprocess.CalledProcessError):
            batch('#include "one.h"\n', '#include "other.h"\n', one="class Fake {};\n", other="struct Fake : Base {};\n")

    def test_what_reaches_beyond_a_source_leaves_it_alone(self):
        for code in ("#define EXCEPTIONS 1\n", "using namespace std;\n", "#pragma pack(1)\n"):
            self.assertIsNone(batch(code, ""), code)
        self.assertEqual(batch("#define ROW(x) x\n#undef ROW\n", ""), "ab")


if __name__ == "__main__":
    unittest.main()
