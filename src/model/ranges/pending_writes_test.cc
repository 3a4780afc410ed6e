#include "model/ranges/pending_writes.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/random.h"

namespace coterie::ranges {
namespace {

TEST(PendingWrites, AnswerAsAListOfAllKeysDoes) {
  Random random(1);
  const auto drawn_key = [&] { return std::to_string(random.Below(400)); };
  PendingWrites pending;
  std::map<std::uint64_t, txn::Write> writes;
  for (int step = 0; step < 5000; ++step) {
    const std::uint64_t number = random.Below(4);
    pending.Remove(number);
    if (writes.erase(number) == 0) {
      txn::Write& write = writes[number];
      write.set_at(random.Below(4));
      for (auto left = random.Below(128); left > 0; --left)
        write.add_mutations()->set_key(drawn_key());
      pending.Add(number, write);
    }
    const std::uint64_t at = random.Below(4);
    const auto listed = [&](const std::string& begin, const std::string& end) {
      const auto within = [&](const txn::Mutation& one) {
        return one.key() >= begin && (end.empty() || one.key() < end);
      };
      return std::ranges::any_of(writes, [&](const auto& entry) {
        return entry.second.at() <= at && std::ranges::any_of(entry.second.mutations(), within);
      });
    };
    const std::string key = drawn_key();
    ASSERT_EQ(pending.Contains(key, at), listed(key, key + '\0')) << step;
    for (const std::string& end : {key + "5", std::string()}) {
      ASSERT_EQ(pending.Overlaps(key, end, at), listed(key, end)) << step;
    }
  }
}

}  // namespace
}  // namespace coterie::ranges
