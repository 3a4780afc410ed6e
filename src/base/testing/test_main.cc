// The main function of the C++ tests. It adds two things to GoogleTest's own:
//
// - `--source=FILE`, given once or more, runs only the tests that those files define. FILE is
//   relative to src/. Modules that share a binary are run separately in this way.
// - A skipped test fails the run when CI=true. Otherwise it is appended to the file that
//   TEST_SKIP_LOG names, which `make test` prints at its end.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace {

constexpr std::string_view kSourceFlag = "--source=";

std::string Variable(const char* name) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no test is running
  return value == nullptr ? "" : value;
}

std::vector<const testing::TestInfo*> AllTests() {
  const testing::UnitTest& unit = *testing::UnitTest::GetInstance();
  std::vector<const testing::TestInfo*> tests;
  for (int i = 0; i < unit.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *unit.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) tests.push_back(suite.GetTestInfo(j));
  }
  return tests;
}

std::string FullName(const testing::TestInfo& test) {
  return std::string(test.test_suite_name()) + "." + test.name();
}

/// Excludes the tests of all other files. Returns false if a test would be lost by that.
bool SelectSources(const std::vector<std::string>& sources) {
  std::string filter = GTEST_FLAG_GET(filter);
  filter += filter.contains('-') ? ":" : "-";
  std::set<std::string> names;
  bool any_selected = false;
  for (const testing::TestInfo* test : AllTests()) {
    const std::string_view file = test->file();
    const std::string name = FullName(*test);
    if (!names.insert(name).second || !file.ends_with(".cc")) {
      std::fprintf(stderr, "%s: %s needs a unique name and a .cc file.\n", test->file(),
                   name.c_str());
      return false;
    }
    const bool selected = std::ranges::any_of(
        sources, [&](const std::string& source) { return file.ends_with("src/" + source); });
    any_selected = any_selected || selected;
    if (!selected) filter += name + ":";
  }
  if (!any_selected) std::fprintf(stderr, "The selected sources define no test.\n");
  GTEST_FLAG_SET(filter, filter);
  return any_selected;
}

/// Returns whether any test was skipped.
bool ReportSkips() {
  bool any_skipped = false;
  for (const testing::TestInfo* test : AllTests()) {
    const testing::TestResult& result = *test->result();
    if (!result.Skipped()) continue;
    any_skipped = true;
    const std::string line =
        FullName(*test) + ": " + result.GetTestPartResult(result.total_part_count() - 1).message();
    std::printf("SKIPPED %s\n", line.c_str());
    std::ofstream(Variable("TEST_SKIP_LOG"), std::ios::app) << line << '\n';
  }
  return any_skipped;
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  std::vector<std::string> sources;
  for (const std::string_view argument : std::vector<std::string_view>(argv + 1, argv + argc)) {
    if (argument.starts_with(kSourceFlag))
      sources.emplace_back(argument.substr(kSourceFlag.size()));
  }
  if (!sources.empty() && !SelectSources(sources)) return 1;
  const int code = RUN_ALL_TESTS();
  if (ReportSkips() && Variable("CI") == "true") {
    std::printf("A skipped test is a failure when CI=true.\n");
    return 1;
  }
  return code;
}
