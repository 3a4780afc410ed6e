#include <gtest/gtest.h>

#include <array>
#include <tuple>

#include "base/random.h"
#include "sql/types/function.h"
#include "sql/types/testing/literals.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

/// A value of each literal of each type, and NULL.
std::vector<Datum> ValuesOf(Oid type) {
  std::vector<Datum> values{Datum()};
  for (const std::string_view text : testing::LiteralsOf(type)) {
    auto value = FromText(type, -1, text, {});
    if (value) values.push_back(std::move(*value));
  }
  return values;
}
std::string Shown(Oid type, const Datum& value) {
  return FormatType(type, -1) + " " + (value.is_null() ? "NULL" : ToText(type, value, {}));
}
int Order(Oid type, const Datum& a, const Datum& b) {
  if (a.is_null() || b.is_null())
    return static_cast<int>(a.is_null()) - static_cast<int>(b.is_null());
  return Compare(type, a, b);
}
int Sign(int value) { return value < 0 ? -1 : value > 0; }

using MakeKey = void (*)(Oid, const Datum&, bool, std::string&);

/// "", or the first two values whose keys are not as they should be.
std::string JudgeKeys(MakeKey make) {
  for (const Type& type : testing::AllTypesWithExtensions()) {
    if (!IsOrdered(type.oid)) continue;
    const auto values = ValuesOf(type.oid);
    for (const Datum& a : values) {
      for (const Datum& b : values) {
        const int order = Sign(Order(type.oid, a, b));
        for (const bool descending : {false, true}) {
          std::string left, right;
          make(type.oid, a, descending, left);
          make(type.oid, b, descending, right);
          const bool sorted = Sign(left.compare(right)) == (descending ? -order : order);
          if (!sorted || (order != 0 && left.starts_with(right))) {
            return Shown(type.oid, a) + " / " + Shown(type.oid, b);
          }
        }
      }
    }
  }
  return "";
}

// Keys sort as their values do, in either direction; equal values have equal keys, and no key
// begins another.
TEST(TypeProperties, KeysAreInTheOrderOfValues) { EXPECT_EQ(JudgeKeys(AppendKey), ""); }

// Mistakes that such keys are easily made with are noticed.
TEST(TypeProperties, WrongKeysAreNoticed) {
  const MakeKey mistakes[] = {[](Oid type, const Datum& value, bool descending, std::string& out) {
                                AppendKey(type, value, descending, out);
                                out.pop_back();  // Texts end where the next column begins.
                              },
                              [](Oid type, const Datum& value, bool, std::string& out) {
                                AppendKey(type, value, false, out);  // Nothing is turned round.
                              },
                              [](Oid type, const Datum& value, bool descending, std::string& out) {
                                AppendKey(type, value, descending, out);
                                AppendValue(type, value, out);  // 1.0 and 1.00 are not equal.
                              },
                              [](Oid type, const Datum& value, bool descending, std::string& out) {
                                if (value.is_null()) {
                                  out += '\0';  // NULLs come first.
                                } else {
                                  AppendKey(type, value, descending, out);
                                }
                              }};
  for (const MakeKey mistake : mistakes) EXPECT_NE(JudgeKeys(mistake), "");
}

TEST(TypeProperties, EqualValuesHaveEqualHashes) {
  for (const Type& type : testing::AllTypesWithExtensions()) {
    if (!IsOrdered(type.oid)) continue;
    for (const Datum& a : ValuesOf(type.oid)) {
      for (const Datum& b : ValuesOf(type.oid)) {
        if (a.is_null() || b.is_null() || Compare(type.oid, a, b) != 0) continue;
        ASSERT_EQ(Hash(type.oid, a), Hash(type.oid, b)) << Shown(type.oid, a);
      }
    }
  }
}

// A value comes back from its text, its bytes, its key and its row's bytes.
TEST(TypeProperties, ValuesComeBack) {
  int tried = 0;
  for (const Type& type : testing::AllTypesWithExtensions()) {
    for (const Datum& value : ValuesOf(type.oid)) {
      const std::string shown = Shown(type.oid, value);
      std::string stored;
      AppendValue(type.oid, value, stored);
      std::string_view rest = stored;
      const auto taken = TakeValue(type.oid, rest);
      ASSERT_TRUE(taken) << shown;
      ASSERT_EQ(Shown(type.oid, *taken), shown);
      ASSERT_TRUE(rest.empty()) << shown;
      if (!value.is_null()) {
        const auto read = FromText(type.oid, -1, ToText(type.oid, value, {}), {});
        ASSERT_TRUE(read) << shown;
        ASSERT_EQ(Shown(type.oid, *read), shown);
        const auto received = FromBinary(type.oid, -1, ToBinary(type.oid, value));
        ASSERT_TRUE(received) << shown << ": " << received.error().message;
        ASSERT_EQ(Shown(type.oid, *received), shown);
      }
      if (!IsOrdered(type.oid)) continue;
      std::string key;
      AppendKey(type.oid, value, true, key);
      rest = key;
      const auto found = TakeKey(type.oid, true, rest);
      ASSERT_TRUE(found) << shown;
      ASSERT_EQ(Order(type.oid, *found, value), 0) << shown;
      if (IsExactInKey(type.oid)) {
        ASSERT_EQ(Shown(type.oid, *found), shown);
      }
      ++tried;
    }
  }
  EXPECT_GT(tried, 150);
}

// The other tests cover a type only if it has literals.
TEST(TypeProperties, EveryTypeWithMethodsHasLiterals) {
  for (const Type& type : testing::AllTypesWithExtensions()) {
    if (MethodsOf(type.oid) == nullptr) continue;
    EXPECT_GT(ValuesOf(type.oid).size(), 2U) << type.name;
  }
}

// A stored value or a key with one wrong byte is refused, or is a value that can be used.
TEST(TypeProperties, DamagedValuesAreRefusedOrUsable) {
  int refused = 0;
  for (const Type& type : testing::AllTypesWithExtensions()) {
    if (MethodsOf(type.oid) == nullptr) continue;
    for (const Datum& value : ValuesOf(type.oid)) {
      for (const bool as_key : {false, true}) {
        if (value.is_null() || (as_key && !IsOrdered(type.oid))) continue;
        std::string whole;
        as_key ? AppendKey(type.oid, value, false, whole) : AppendValue(type.oid, value, whole);
        for (std::size_t i = 0; i < 3 * whole.size(); ++i) {
          std::string damaged = whole;
          damaged[i / 3] = static_cast<char>(damaged[i / 3] + std::array{1, -1, 128}[i % 3]);
          std::string_view rest = damaged;
          const auto read = as_key ? TakeKey(type.oid, false, rest) : TakeValue(type.oid, rest);
          refused += static_cast<int>(!read);
          if (!read || read->is_null()) continue;
          std::ignore = ToText(type.oid, *read, {}) + ToBinary(type.oid, *read);
          if (!IsOrdered(type.oid)) continue;
          ASSERT_EQ(Sign(Compare(type.oid, *read, value)), -Sign(Compare(type.oid, value, *read)))
              << Shown(type.oid, value);
        }
      }
    }
  }
  EXPECT_GT(refused, 1000);
}

// The same of numbers that nobody chose.
TEST(TypeProperties, RandomNumericsKeepOrderAndValue) {
  Random random(1);
  const auto draw = [&] {
    std::string text = random.Chance(0.5) ? "-" : "";
    for (std::int64_t i = random.Between(1, 20); i > 0; --i) {
      text += static_cast<char>('0' + random.Below(random.Chance(0.5) ? 2 : 10));
    }
    return text + "e" + std::to_string(random.Between(-25, 25));
  };
  for (int i = 0; i < 20'000; ++i) {
    const std::string x = draw(), y = draw();
    const Datum a = *FromText(type_oid::kNumeric, -1, x, {}),
                b = *FromText(type_oid::kNumeric, -1, y, {});
    std::string left, right;
    AppendKey(type_oid::kNumeric, a, false, left);
    AppendKey(type_oid::kNumeric, b, false, right);
    ASSERT_EQ(Sign(left.compare(right)), Sign(Compare(type_oid::kNumeric, a, b))) << x << " " << y;
    ASSERT_EQ(ToText(type_oid::kNumeric,
                     *FromBinary(type_oid::kNumeric, -1, ToBinary(type_oid::kNumeric, a)), {}),
              ToText(type_oid::kNumeric, a, {}));
    std::string_view rest = left;
    ASSERT_EQ(Compare(type_oid::kNumeric, *TakeKey(type_oid::kNumeric, false, rest), a), 0) << x;
  }
}

}  // namespace
}  // namespace coterie::sql
