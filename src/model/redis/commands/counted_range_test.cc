#include "model/redis/commands/counted_range.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "base/knob.h"
#include "base/random.h"

namespace coterie::redis::ordered {
namespace {

using Names = std::set<std::string>;

void ExpectSameRanks(const CountedRange& counted, const Names& names, const std::string& probe) {
  const auto rank = [&names](const std::string& name) {
    return static_cast<std::size_t>(std::distance(names.begin(), names.lower_bound(name)));
  };
  constexpr std::size_t kBlockMax = 128;
  ASSERT_EQ(counted.size(), names.size());
  const CountedRange::Mark before = counted.Before(probe);
  ASSERT_LE(before.record, probe);
  ASSERT_EQ(before.before, rank(before.record));
  ASSERT_LE(rank(probe) - before.before, kBlockMax);
  const CountedRange::Mark at = counted.At(rank(probe));
  ASSERT_EQ(at.before, rank(at.record));
  ASSERT_LE(rank(probe) - at.before, kBlockMax);
}

TEST(CountedRanges, CountAsASetDoes) {
  for (knob_seed = 0; knob_seed < 12 && !HasFailure(); ++knob_seed) {
    SCOPED_TRACE(knob_seed);
    Random random(knob_seed);
    const auto draw = [&random] { return "p/" + std::to_string(random.Below(3000)); };
    Names names;
    for (std::uint64_t i = (knob_seed % 3) * 900; i > 0; --i) names.insert(draw());
    CountedRange counted(WithPrefix("p/"));
    counted.keeps_names = knob_seed % 2 == 0;
    for (const std::string& name : names) counted.Append(name);
    counted.Finish();
    const auto scan = [&names](const std::string& begin, const CountedRange::Visitor& visit) {
      static_cast<void>(std::all_of(names.lower_bound(begin), names.end(), visit));
      return Ok();
    };
    std::optional<std::pair<CountedRange, Names>> copy;  // which later changes must not reach
    for (int step = 0; step < 9000 && !HasFailure(); ++step) {
      if (step % 2000 == 1999) counted.keeps_names = !counted.keeps_names;
      const std::string name = draw();
      const bool grows = step < 3000 || step > 7500;  // in between it becomes empty
      if (grows && names.insert(name).second) counted.Insert(name);
      if (!grows && !names.empty()) {
        const auto at = names.lower_bound(name);
        counted.Erase(names.extract(at == names.end() ? names.begin() : at).value());
      }
      if (step % 50 != 0) continue;
      ASSERT_TRUE(counted.Settle(scan));
      ExpectSameRanks(counted, names, draw());
      if (copy) ExpectSameRanks(copy->first, copy->second, draw());
      if (step % 700 == 0) copy.emplace(counted, names);
      if (step == 2500) counted.DropNames();
    }
  }
  knob_seed = 0;
}

TEST(CountedRanges, KnowExactRanksWithNames) {
  CountedRange counted(WithPrefix("p/"));
  counted.keeps_names = true;
  counted.Finish();
  for (int i = 100'000; i < 120'000; ++i) counted.Insert("p/" + std::to_string(i));
  EXPECT_EQ(counted.Before("p/112345").before, 12'345U);
  EXPECT_EQ(counted.At(12'345).record, "p/112345");
  EXPECT_EQ(counted.Before("p0").before, 20'000U);
  EXPECT_LT(counted.bytes(), 20'000U * 20);
}

TEST(KeyRecordCodec, ReadsWhatItWritesAndNoPrefixOfIt) {
  const Identity owner = Identity::Generate(77, 5);
  EXPECT_TRUE(owner.generated());
  EXPECT_LT(owner.bytes(), Identity::Generate(78, 0).bytes());
  EXPECT_FALSE(Identity::OfName(owner.bytes()).generated());
  EXPECT_EQ(ParseDroppedRecord(DroppedRecord(owner)), owner);
  const std::string encoded = EncodeKeyRecord({.expires_at_ms = 1'700'000'000'000,
                                               .identity = owner.bytes(),
                                               .chunk_shift = 13,
                                               .chunked_bytes = 99'999});
  const KeyRecord record = DecodeKeyRecord(encoded).value_or(KeyRecord());
  EXPECT_EQ(record.due_ms(), 1'700'000'000'000U);
  EXPECT_EQ(record.identity, owner.bytes());
  EXPECT_EQ(record.chunked_bytes, 99'999U);
  for (std::size_t size = 0; size < encoded.size(); ++size) {
    EXPECT_FALSE(DecodeKeyRecord(std::string_view(encoded).substr(0, size))) << size;
  }
  EXPECT_EQ(EncodeKeyRecord({.body = "value"}), "\x10value");
}

}  // namespace
}  // namespace coterie::redis::ordered
