#include "storage/backup_block.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/random.h"

namespace coterie::storage {
namespace {

std::string SomeBlock(Random& random, std::uint64_t number, std::vector<std::string>* records) {
  BackupBlockWriter writer;
  for (std::uint64_t i = 0, count = random.Below(20); i < count; ++i) {
    records->push_back(std::string(random.Below(300), static_cast<char>(random.Below(256))));
    writer.Add("key" + std::to_string(i),
               {.kind = BackupKind::kElement, .passing = i % 3 == 0, .bytes = records->back()});
  }
  return writer.Finish(number, number == 7);
}

TEST(BackupBlock, GivesBackWhatWasPutIn) {
  Random random(1);
  for (std::uint64_t number = 0; number < 50; ++number) {
    std::vector<std::string> records;
    const std::string bytes = SomeBlock(random, number, &records) + "what follows";
    const auto block = ReadBackupBlock(bytes);
    ASSERT_TRUE(block) << Describe(block.error());
    EXPECT_EQ(block->number, number);
    EXPECT_EQ(block->last, number == 7);
    EXPECT_EQ(block->bytes + 12, bytes.size());
    EXPECT_EQ(block->first_key, records.empty() ? "" : "key0");
    EXPECT_EQ(block->last_key, records.empty() ? "" : "key" + std::to_string(records.size() - 1));
    std::string_view in = block->records;
    for (std::size_t i = 0; i < records.size(); ++i) {
      const auto record = NextRecord(in);
      ASSERT_TRUE(record.has_value());
      EXPECT_EQ(record->bytes, records[i]);
      EXPECT_EQ(record->passing, i % 3 == 0);
      EXPECT_EQ(record->kind, BackupKind::kElement);
    }
    EXPECT_TRUE(in.empty());
  }
}

// Whichever bit is flipped, the block says so; and the next one is found behind it.
TEST(BackupBlock, NoticesEveryFlippedBit) {
  Random random(2);
  std::vector<std::string> records;
  const std::string sound = SomeBlock(random, 300, &records);
  const std::string next = SomeBlock(random, 301, &records);
  for (std::size_t bit = 0; bit < sound.size() * 8; ++bit) {
    std::string bytes = sound + next;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ 1 << bit % 8);
    const auto block = ReadBackupBlock(bytes);
    ASSERT_FALSE(block) << bit;
    EXPECT_EQ(block.error().code, ErrorCode::kDamagedBackup);
    EXPECT_EQ(FindBackupBlock(bytes), sound.size()) << bit;
  }
  for (std::size_t size = 0; size < sound.size(); ++size) {
    EXPECT_FALSE(ReadBackupBlock(std::string_view(sound).substr(0, size)));
  }
}

TEST(BackupDigest, CountsNeitherOrderNorWhatPasses) {
  const BackupRecord a{BackupKind::kElement, false, "a"};
  const BackupRecord b{BackupKind::kElement, false, "b"};
  const BackupRecord passing{BackupKind::kElement, true, "c"};
  const auto of = [](std::initializer_list<BackupRecord> records) {
    BackupDigest digest;
    for (const BackupRecord& record : records) digest.Add(record);
    return digest;
  };
  EXPECT_TRUE(of({a, b}).SameAs(of({b, passing, a})));
  EXPECT_FALSE(of({a, b}).SameAs(of({a})));
  EXPECT_FALSE(of({a, b}).SameAs(of({a, a})));
  const BackupRecord other{BackupKind::kString, false, "a"};
  EXPECT_FALSE(of({a}).SameAs(of({other})));
  BackupDigest both = of({a});
  both.Add(of({b, passing}));
  EXPECT_EQ(both.ToText(), of({a, b}).ToText());
  EXPECT_EQ(both.passing, 1U);
}

}  // namespace
}  // namespace coterie::storage
