#include "base/testing/test_selection.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace coterie {
namespace {

enum class SampleMutant { kNone, kWrongResult, kCrash, kHarmless };
SampleMutant active_sample_mutant = SampleMutant::kNone;

TEST(TestSelection, Sample) {
  if (active_sample_mutant == SampleMutant::kCrash) std::abort();
  EXPECT_NE(active_sample_mutant, SampleMutant::kWrongResult);
}

TEST(TestSelection, DetectsOnlyWhatASelectedTestDetects) {
  const TestSelection sample{{"base/testing/test_selection_test.cc"}, "*.Sample"};
  EXPECT_TRUE(Detects(sample, active_sample_mutant, SampleMutant::kWrongResult));
  EXPECT_TRUE(Detects(sample, active_sample_mutant, SampleMutant::kCrash));
  EXPECT_FALSE(Detects(sample, active_sample_mutant, SampleMutant::kHarmless));
  EXPECT_FALSE(Detects({sample.sources, "*.Absent"}, active_sample_mutant, SampleMutant::kCrash));
  EXPECT_FALSE(Detects({{"base/absent.cc"}}, active_sample_mutant, SampleMutant::kCrash));
  EXPECT_EQ(active_sample_mutant, SampleMutant::kNone);
}

}  // namespace
}  // namespace coterie
