#include "base/testing/test_selection.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <set>
#include <string_view>

namespace coterie {

std::vector<const ::testing::TestInfo*> AllTests() {
  const ::testing::UnitTest& unit = *::testing::UnitTest::GetInstance();
  std::vector<const ::testing::TestInfo*> tests;
  for (int i = 0; i < unit.total_test_suite_count(); ++i) {
    const ::testing::TestSuite& suite = *unit.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) tests.push_back(suite.GetTestInfo(j));
  }
  return tests;
}

std::string FullName(const ::testing::TestInfo& test) {
  return std::string(test.test_suite_name()) + "." + test.name();
}

bool SelectSources(const std::vector<std::string>& sources) {
  std::string filter = GTEST_FLAG_GET(filter);
  filter += filter.contains('-') ? ":" : "-";
  std::set<std::string> names;
  bool any_selected = false;
  for (const ::testing::TestInfo* test : AllTests()) {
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

bool FailsInChild(const TestSelection& tests, const std::function<void()>& prepare) {
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child == 0) {
    // The failures are expected, and would hide a real one in the output of the caller.
    dup2(open("/dev/null", O_WRONLY), STDOUT_FILENO);
    GTEST_FLAG_SET(filter, tests.filter);
    GTEST_FLAG_SET(fail_fast, true);
    // A selection without tests must not count as a failure of a test.
    if (!SelectSources(tests.sources)) _exit(0);
    prepare();
    _exit(RUN_ALL_TESTS());
  }
  int status = 0;
  return child > 0 && waitpid(child, &status, 0) == child && status != 0;
}

}  // namespace coterie
