#pragma once

// Selects and runs a part of the tests of a binary that several modules share.

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

namespace coterie {

std::vector<const ::testing::TestInfo*> AllTests();

/// "Suite.Test", as in a filter.
std::string FullName(const ::testing::TestInfo& test);

/// Adds to GoogleTest's filter so that it excludes the tests of all other files. `sources` are
/// relative to src/. Returns false if a test would be lost by that.
bool SelectSources(const std::vector<std::string>& sources);

/// The tests that are defined in `sources` and match the GoogleTest pattern `filter`.
struct TestSelection {
  std::vector<std::string> sources;
  std::string filter = "*";
};

/// Calls `prepare` and runs `tests` in a child process, until the first failure. Returns whether a
/// test failed or ended the process.
bool FailsInChild(const TestSelection& tests, const std::function<void()>& prepare);

/// Whether `tests` detect `mutant`. `selector` is the variable that selects it (base/mutant.h).
template <class Mutant>
bool Detects(const TestSelection& tests, Mutant& selector, Mutant mutant) {
  return FailsInChild(tests, [&] { selector = mutant; });
}

}  // namespace coterie
