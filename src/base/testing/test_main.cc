// The main function of the C++ tests. It adds two things to GoogleTest's own:
//
// - `--source=FILE`, given once or more, runs only the tests that those files define. FILE is
//   relative to src/. Modules that share a binary are run separately in this way.
// - A skipped test fails the run when CI=true. Otherwise it is appended to the file that
//   TEST_SKIP_LOG names, which `make test` prints at its end.

#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "base/testing/test_selection.h"

namespace {

constexpr std::string_view kSourceFlag = "--source=";

std::string Variable(const char* name) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no test is running
  return value == nullptr ? "" : value;
}

/// Returns whether any test was skipped.
bool ReportSkips() {
  bool any_skipped = false;
  for (const testing::TestInfo* test : coterie::AllTests()) {
    const testing::TestResult& result = *test->result();
    if (!result.Skipped()) continue;
    any_skipped = true;
    const std::string line = coterie::FullName(*test) + ": " +
                             result.GetTestPartResult(result.total_part_count() - 1).message();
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
  if (!sources.empty() && !coterie::SelectSources(sources)) return 1;
  const int code = RUN_ALL_TESTS();
  if (ReportSkips() && Variable("CI") == "true") {
    std::printf("A skipped test is a failure when CI=true.\n");
    return 1;
  }
  return code;
}
