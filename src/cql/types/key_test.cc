#include "cql/types/key.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "cql/types/json.h"
#include "cql/types/text.h"

namespace coterie::cql {
namespace {

// As Cassandra 5.0 computes them. The bytes above 0x7f are where it differs from other Murmur3s.
TEST(CqlKey, TokensAreCassandras) {
  EXPECT_EQ(TokenOf(EncodeInteger(1, 4)), -4069959284402364209);
  EXPECT_EQ(TokenOf("a"), -8839064797231613815);
  EXPECT_EQ(TokenOf("\x80"), -5284281814142962636);
  EXPECT_EQ(TokenOf("é"), 5461403030378599040);
  EXPECT_EQ(TokenOf(JoinPartitionKey({"a", EncodeInteger(1, 4)})), 8247712171917364652);
}

TEST(CqlKey, KeysSortAsValuesAndComeBack) {
  using enum TypeId;
  const Type pair{kTuple, {{kInt}, {kText}}, true};
  const std::vector<std::pair<Type, std::vector<std::string>>> ascending = {
      {{kInt}, {"-2147483648", "-1", "0", "255", "2147483647"}},
      {{kVarint}, {"-70000", "-129", "-128", "-1", "0", "127", "128", "99999999999999999999"}},
      {{kDecimal}, {"-100", "-1.25", "-1.2", "-0.001", "0", "0.001", "1.2", "1.25", "100"}},
      {{kDouble}, {"\"-Infinity\"", "-1.5", "-0.0", "0.0", "1e-300", "\"Infinity\"", "\"NaN\""}},
      {{kBlob}, {"\"0x\"", "\"0x00\"", "\"0x0000\"", "\"0x0001\"", "\"0x01\"", "\"0xff\""}},
      {{kDate}, {"\"-0001-01-01\"", "\"1969-12-31\"", "\"1970-01-01\""}},
      {{kTimeuuid},
       {"\"ffffffff-0000-11ee-8000-000000000001\"", "\"00000001-0001-11ee-8000-0000000000ff\"",
        "\"00000001-0001-11ee-8000-00000000007f\""}},
      {pair, {"[null, \"z\"]", "[0, null]", "[0, \"\"]", "[0, \"a\"]", "[1, \"\"]"}},
      {ListOf(pair), {"[]", "[[0, null]]", "[[0, null], [0, null]]", "[[0, \"a\"]]"}}};
  for (const auto& [type, texts] : ascending) {
    for (const bool descending : {false, true}) {
      std::string previous;
      for (const std::string& text : texts) {
        SCOPED_TRACE(text);
        const std::string value = *FromJson(type, text).value();
        const std::string key = KeyOf(type, value, descending);
        EXPECT_TRUE(previous.empty() || (descending ? key < previous : key > previous));
        EXPECT_TRUE(previous.empty() || (!key.starts_with(previous) && !previous.starts_with(key)));
        const std::string followed = key + "rest";
        std::string_view rest = followed;
        EXPECT_EQ(TakeKey(rest, type, descending), value);
        EXPECT_EQ(rest, "rest");
        previous = key;
      }
    }
  }
}

TEST(CqlValue, MalformedBytesAreRefused) {
  const Type numbers = ListOf({TypeId::kInt});
  EXPECT_FALSE(Normalize(numbers, EncodeInteger(INT32_MAX, 4)));
  EXPECT_FALSE(Normalize(numbers, Join(numbers, {"abc"})));
  EXPECT_FALSE(Normalize(numbers, Join(numbers, {"abcd"}) + "x"));
  EXPECT_FALSE(Normalize({TypeId::kText}, "\xff"));
  EXPECT_FALSE(Normalize({TypeId::kDuration}, EncodeDuration({1, -1, 0})));
  EXPECT_FALSE(ParseScalar({TypeId::kDate}, "2023-02-29"));
}

}  // namespace
}  // namespace coterie::cql
