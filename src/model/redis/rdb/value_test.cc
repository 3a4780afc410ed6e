#include "model/redis/rdb/value.h"

#include <gtest/gtest.h>

#include <string>

#include "base/random.h"
#include "model/redis/rdb/input.h"

namespace coterie::redis::rdb {
namespace {

using namespace std::string_view_literals;

TEST(Crc64, IsJones) { EXPECT_EQ(Crc64("123456789"), 0xe9c6d914c4b8d9ca); }

TEST(Lzf, CopiesWhatCameBefore) {
  EXPECT_EQ(Decompress("\x00"
                       "a\xe0\x01\x00"sv,
                       11),
            std::string(11, 'a'));
  EXPECT_EQ(Decompress("\x01"
                       "ab\x20\x01"sv,
                       5),
            "ababa");
  EXPECT_EQ(Decompress("\x01"
                       "ab\x20\x02"sv,
                       5),
            std::nullopt)
      << "before the beginning";
  EXPECT_EQ(Decompress({}, 0), "");
  EXPECT_EQ(Decompress({}, 1), std::nullopt);
  EXPECT_EQ(Decompress("\x05", 0), std::nullopt);
  EXPECT_EQ(Decompress("\001ab\xe0", 11), std::nullopt);
  EXPECT_EQ(Decompress("\001ab", SIZE_MAX), std::nullopt);
  std::string longest = "\001aa";
  for (int i = 0; i < 1000; ++i) longest.append("\xe0\xff\0", 3);
  EXPECT_EQ(Decompress(longest, 264'002), std::string(264'002, 'a'));
  EXPECT_EQ(Decompress("\x05"
                       "ab"sv,
                       6),
            std::nullopt)
      << "cut off";
}

// What Redis 7.4.7 dumps after HSET h a 1 b 2, HPEXPIREAT h 4102444800000 FIELDS 1 a.
TEST(RdbValue, FieldsKeepTheirDeadlines) {
  std::string payload(
      "\x19\x00\xd8\xc3,\xbb\x03\x00\x00\x1d\x1d\x00\x00\x00\x06\x00\x81"
      "a\x02\x01\x01\xf4\x00\xd8\xc3,\xbb\x03\x00\x00\t\x81"
      "b\x02\x02\x01\x00\x01\xff\x0c\x00"
      "E\xa4y\\\x93\x9a\x9c\x04"sv);
  for (const char* const whose : {"Redis's", "ours"}) {
    auto bytes = Open(payload);
    const auto value = bytes ? Decode(*bytes) : std::nullopt;
    ASSERT_TRUE(value) << whose;
    EXPECT_EQ(value->elements, (std::vector<std::string>{"a", "1", "b", "2"})) << whose;
    EXPECT_EQ(value->deadlines, (std::vector<std::uint64_t>{4102444800000, 0})) << whose;
    payload = Seal(Encode(*value));
  }
}

// Redis 8.8 writes short strings, doubles and integers in forms of their own.
TEST(RdbValue, ArraysAreRead) {
  std::string_view in =
      "\x1c\x04\x01\x02"
      "\x00\x03\x03"
      "0.1"
      "\x03\x02\x00\x00\x00\x00\x00\x00\xd0\x3f"
      "\x05\x02\x00\x00\x00\x00\x00\x00\x00\x80"
      "\x53\x88\x01\xf9\xff\xff\xff\xff\xff\xff\xff"sv;
  const Array array = Decode(in).value_or(Value()).array;
  const decltype(array.elements) expected = {{0, "0.1"}, {3, "0.25"}, {5, "-0.0"}, {5000, "-7"}};
  EXPECT_EQ(array.elements, expected);
  EXPECT_EQ(array.next, 3u);
}

std::string AnyText(Random& random) {
  if (random.Chance(0.4)) return std::to_string(random.Next() >> random.Below(64));
  if (random.Chance(0.2))
    return "-" + std::to_string(1 + (random.Next() >> (1 + random.Below(62))));
  return std::string(random.Below(random.Chance(0.1) ? 20'000 : 70),
                     static_cast<char>(random.Next()));
}

TEST(Listpack, IsReadAsItWasMade) {
  Random random(1);
  for (int round = 0; round < 300; ++round) {
    Listpack pack;
    std::vector<std::string> expected;
    for (std::uint64_t n = random.Below(20); n > 0; --n) {
      expected.push_back(AnyText(random));
      pack.Add(std::string_view(expected.back()));
    }
    ASSERT_EQ(ReadListpack(pack.Finish()), expected);
  }
}

// A list as Redis 6.2 dumps it.
TEST(Value, ZiplistsAreRead) {
  std::string_view in =
      "\x0e\x01\x10\x10\x00\x00\x00\x0c\x00\x00\x00\x02\x00\x00\xf3\x02\x01"
      "a\xff"sv;
  const auto value = Decode(in);
  ASSERT_TRUE(value.has_value());
  EXPECT_EQ(value->elements, (std::vector<std::string>{"2", "a"}));
}

// Whatever bytes come, decoding ends, and what it accepts can be written and read again.
TEST(Value, AnyBytesAreDecodedOrRefused) {
  Random random(7);
  Value list;
  list.type = Value::Type::kList;
  list.elements = {"one", "2", std::string(100, 'x')};
  Value stream;
  stream.type = Value::Type::kStream;
  stream.stream.entries = {{{1, 1}, {"f", "v"}}, {{1, 2}, {"f", "w"}}, {{3, 0}, {"g", "v"}}};
  stream.stream.last = {3, 0};
  stream.stream.added = 3;
  stream.stream.groups = {{"g", {1, 2}, 2, {{"c", 5, {{{1, 1}, 7, 1}}}}}};
  Value released = stream;
  released.stream.groups[0].released = {{{1, 2}, 0, 3}};
  released.stream.idempotence.producers = {{"p", {{"once", {3, 0}}}}};
  Value array;
  array.type = Value::Type::kArray;
  array.array = {.elements = {{0, "a"}, {5000, "12"}}, .next = 7};
  std::size_t accepted = 0;
  for (const Value& value : {list, stream, released, array}) {
    const std::string good = Encode(value);
    std::string_view whole = good;
    ASSERT_TRUE(Decode(whole).has_value());
    EXPECT_TRUE(whole.empty());
    for (int i = 0; i < 20'000; ++i) {
      std::string bytes = good;
      for (std::uint64_t n = 1 + random.Below(3); n > 0; --n) {
        bytes[random.Below(bytes.size())] = static_cast<char>(random.Next());
      }
      if (random.Chance(0.1)) bytes.resize(random.Below(bytes.size()));
      std::string_view in = bytes;
      const auto read = Decode(in);
      if (!read) continue;
      ++accepted;
      const std::string again = Encode(*read);
      in = again;
      ASSERT_TRUE(Decode(in).has_value());
    }
  }
  EXPECT_GT(accepted, 100u);
}

TEST(Value, DamageIsNoticed) {
  const std::string sealed = Seal(Encode({.string = "hello"}));
  EXPECT_TRUE(Open(sealed).has_value());
  for (std::size_t i = 0; i < sealed.size(); ++i) {
    std::string damaged = sealed;
    damaged[i] = static_cast<char>(damaged[i] ^ 1);
    EXPECT_FALSE(Open(damaged).has_value()) << i;
  }
}

}  // namespace
}  // namespace coterie::redis::rdb
