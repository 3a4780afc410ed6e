#include "json/writer.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <limits>
#include <map>
#include <vector>

namespace coterie::json {
namespace {

// Each C++ type becomes the JSON type that it means, and integers keep all 64 bits.
TEST(JsonWriter, Scalars) {
  const Object object{{"yes", true},
                      {"most", std::numeric_limits<std::uint64_t>::max()},
                      {"least", std::numeric_limits<std::int64_t>::min()},
                      {"text", "1"},
                      {"absent", std::optional<int>()},
                      {"empty", OrNull("")},
                      {"fixed", Value::Fixed(0.5, 2)},
                      {"infinite", Value::Fixed(std::numeric_limits<double>::infinity(), 2)}};
  EXPECT_EQ(object.text(), R"({"yes":true,"most":18446744073709551615,)"
                           R"("least":-9223372036854775808,"text":"1","absent":null,)"
                           R"("empty":null,"fixed":0.50,"infinite":null})");
}

// Text that looks like JSON stays text, as a name and as a value.
TEST(JsonWriter, QuotesNamesAndValues) {
  const std::map<std::string, std::string> members{{"a\":1,\"b", "\"}\n\xff"}};
  EXPECT_EQ(ObjectOf(members).text(), R"({"a\":1,\"b":"\"}\n\\xff"})");
}

// Commas appear only between items, also around empty containers.
TEST(JsonWriter, Nesting) {
  Object object;
  object.Merge(Object()).Merge(Object{{"a", Array()}}).Merge(Object()).Add("b", Object());
  object.Add("c", ArrayOf(std::vector{1, 2}, [](int n) { return Object{{"n", n}}; }));
  EXPECT_EQ(object.text(), R"({"a":[],"b":{},"c":[{"n":1},{"n":2}]})");
  EXPECT_EQ(Array().Add(Value::Raw("")).Add(Value::Raw("[1]")).text(), "[null,[1]]");
}

}  // namespace
}  // namespace coterie::json
