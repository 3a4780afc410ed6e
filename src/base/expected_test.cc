#include "base/expected.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <stdexcept>
#include <string>

#include "base/status.h"

namespace coterie {
namespace {

static_assert(sizeof(Status) == sizeof(void*));
static_assert(sizeof(Result<std::string>) == sizeof(std::string) + sizeof(void*));
static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
static_assert(!std::is_constructible_v<Result<bool>, Status>);

Result<int> Doubled(Result<int> number) {
  COT_ASSIGN(const int value, std::move(number));
  return 2 * value;
}

TEST(Expected, ForwardsAValueOrTheWholeError) {
  EXPECT_EQ(Doubled(4), 8);
  const Result<int> failed = Doubled(FailUnknown(ErrorCode::kIo, "segment 3"));
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code, ErrorCode::kIo);
  EXPECT_EQ(failed.error().outcome, Outcome::kUnknown);
  EXPECT_EQ(failed.error().message, "segment 3");
  EXPECT_EQ(failed.value_or(7), 7);
  EXPECT_THROW(failed.value(), std::logic_error);
}

TEST(Expected, ACopyHasItsOwnError) {
  const Status first = Fail(ErrorCode::kIo, "first");
  Status second = first;
  second.error().message = "second";
  EXPECT_EQ(first.error().message, "first");
}

TEST(Expected, AFailureThatWasMovedFromIsStillAFailure) {
  Result<std::string> source = Fail(ErrorCode::kIo);
  const Result<std::string> target = std::move(source);
  EXPECT_EQ(target.error().code, ErrorCode::kIo);
  EXPECT_EQ(source.error().code, ErrorCode::kIo);  // NOLINT(bugprone-use-after-move)
}

TEST(Expected, AssignmentReleasesTheOldValueAndMayReadIt) {
  const auto shared = std::make_shared<int>(1);
  Result<std::shared_ptr<int>> result = shared;
  result = *result;
  EXPECT_EQ(shared.use_count(), 2);
  result = Fail(ErrorCode::kIo);
  EXPECT_EQ(shared.use_count(), 1);
  result = shared;
  EXPECT_EQ(result, shared);
}

TEST(Expected, ConvertsTheValueAndKeepsTheError) {
  EXPECT_EQ(*Result<std::optional<int>>(Result<int>(3)), 3);
  EXPECT_FALSE(Result<bool>(Result<int>(Fail(ErrorCode::kIo))).has_value());
}

TEST(ExpectedDeathTest, ReadingWhatIsNotThereAborts) {
  EXPECT_DEATH(static_cast<void>(*Result<int>(Fail(ErrorCode::kIo))), "a result holds");
  EXPECT_DEATH(static_cast<void>(Ok().error()), "a result holds");
}

}  // namespace
}  // namespace coterie
