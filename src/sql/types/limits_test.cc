// No argument makes a function throw, overflow the stack, or use memory or time without a bound.
#include <gtest/gtest.h>

#include <algorithm>

#include "base/random.h"
#include "base/utf8.h"
#include "sql/types/arrays.h"
#include "sql/types/json.h"
#include "sql/types/jsonpath/jsonpath.h"
#include "sql/types/letter_case.h"
#include "sql/types/names.h"
#include "sql/types/testing/evaluate.h"
#include "sql/types/testing/literals.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

/// Small results keep the calls quick that would fill the usual 64 MiB.
CallContext SmallContext() {
  CallContext context = testing::ContextForTests();
  context.result_bytes_max = 20'000;
  return context;
}

class ValueDrawer {
 public:
  explicit ValueDrawer(std::uint64_t seed) : random_(seed) {}

  /// Types for the declared ones; those that stand for any type agree with each other.
  std::vector<Oid> Settle(std::span<const Oid> declared) {
    using namespace type_oid;
    constexpr Oid kElements[] = {kInt4, kInt4,  kText,     kText,        kNumeric, kFloat8,
                                 kName, kJsonb, kInterval, kTimestamptz, kBytea,   kBool};
    const bool of_ranges = std::ranges::any_of(
        declared, [](Oid type) { return type == kAnyrange || type == kAnymultirange; });
    const testing::RangeTypes ranges = testing::DrawRangeTypes(random_);
    const Oid element = of_ranges ? ranges.element : kElements[random_.Below(std::size(kElements))];
    std::vector<Oid> types(declared.begin(), declared.end());
    for (Oid& type : types) {
      if (type == kAnyarray || type == kAnycompatiblearray) {
        type = ArrayTypeOf(element);
      } else if (type == kAnyrange || type == kAnymultirange) {
        type = type == kAnyrange ? ranges.range : ranges.multirange;
      } else if (type == kAny || type == kAnyelement) {
        type = declared.size() == 1 && random_.Chance(0.3) ? ArrayTypeOf(element) : element;
      } else if (type == kAnynonarray || type == kAnycompatible) {
        type = element;
      }
    }
    return types;
  }

  /// NULL now and then, and always for a type without values.
  Datum Draw(Oid type) {
    if (random_.Chance(0.04)) return {};
    if (type == type_oid::kRecord) {
      return Datum(Array{.elements = {Draw(type_oid::kText), Draw(type_oid::kInt4Array)},
                         .fields = {type_oid::kText, type_oid::kInt4Array}});
    }
    auto texts = testing::ExtremesOf(type);
    if (texts.empty() || random_.Chance(0.4)) texts = testing::LiteralsOf(type);
    if (texts.empty() && ArrayTypeOf(ElementOf(type)) == type) {
      std::vector<Datum> elements(random_.Below(4));
      for (Datum& element : elements) element = Draw(ElementOf(type));
      return ArrayOf(ElementOf(type), std::move(elements));
    }
    const std::string_view text = texts.empty() ? "23" : texts[random_.Below(texts.size())];
    return FromText(type, -1, text, {}).value_or(Datum());
  }

  Row Draw(std::span<const Oid> types) {
    Row row;
    for (const Oid type : types) row.push_back(Draw(type));
    return row;
  }

 private:
  Random random_;
};

std::string Described(std::string_view name, std::span<const Oid> types, const Row& values) {
  std::string text(name);
  for (std::size_t i = 0; i < values.size(); ++i) {
    text += fmt::format(" {}:'{:.80}'", FormatType(types[i], -1),
                        values[i].is_null() ? "NULL" : ToText(types[i], values[i], {}));
  }
  return text;
}

/// A result is a value of its type with a valid text; an error has a valid message.
template <class Call>
void ExpectSound(std::string_view name, std::span<const Oid> types, const Row& values, Oid type,
                 bool set, Call call) {
  std::string text;
  try {
    const SqlResult<Datum> result = call();
    if (!result) {
      text = result.error().message + result.error().detail;
    } else if (!result->is_null()) {
      for (const Datum& row : set ? result->array().elements : Row{*result}) {
        if (!row.is_null()) text += ToText(type, row, {});
      }
    }
  } catch (const std::exception& error) {
    ADD_FAILURE() << Described(name, types, values) << " threw " << error.what();
  }
  EXPECT_TRUE(IsText(text)) << Described(name, types, values) << " gave " << text;
}

// Operators are functions of the same table.
TEST(Limits, EveryFunctionTakesDrawnValues) {
  ValueDrawer drawer(1);
  CallContext context = SmallContext();
  for (const Function& function : AllFunctions()) {
    for (std::size_t round = 0; round < 4 + 10 * function.arguments.size(); ++round) {
      const std::vector<Oid> given = drawer.Settle(function.arguments);
      const auto call = ResolveFunction(function.name, given, function.variadic);
      if (!call || call->function != &function) continue;
      const Row values = drawer.Draw(call->arguments);
      if (function.strict && std::ranges::any_of(values, &Datum::is_null)) continue;
      context.style.time_zone = round % 3 == 0   ? "America/New_York"
                                : round % 3 == 1 ? "-167"
                                                 : "UTC";
      ExpectSound(function.name, call->arguments, values, call->result, function.set,
                  [&] { return function.call(values, call->arguments, context); });
    }
  }
}

TEST(Limits, EveryFunctionOfAnExtensionTakesDrawnValues) {
  ValueDrawer drawer(4);
  const CallContext context = SmallContext();
  for (const Function* const function : testing::PureExtensionFunctions()) {
    if (FindType(function->result)->category == 'P' && function->result != type_oid::kRecord)
      continue;
    for (std::size_t round = 0; round < 4 + (10 * function->arguments.size()); ++round) {
      const std::vector<Oid> types = drawer.Settle(function->arguments);
      const Row values = drawer.Draw(types);
      if (function->strict && std::ranges::any_of(values, &Datum::is_null)) continue;
      ExpectSound(function->name, types, values, function->result, function->set,
                  [&] { return function->call(values, types, context); });
    }
  }
}

TEST(Limits, EveryAggregateTakesDrawnValues) {
  ValueDrawer drawer(2);
  const CallContext context = SmallContext();
  for (const Aggregate& aggregate : AllAggregates()) {
    for (int round = 0; round < 8; ++round) {
      const auto call = ResolveFunction(aggregate.name, drawer.Settle(aggregate.arguments));
      if (!call || call->aggregate != &aggregate) continue;
      const Row first = drawer.Draw(call->arguments), second = drawer.Draw(call->arguments);
      ExpectSound(aggregate.name, call->arguments, first, call->result, false,
                  [&]() -> SqlResult<Datum> {
                    const auto whole = aggregate.begin(call->arguments, context);
                    const auto part = aggregate.begin(call->arguments, context);
                    SqlStatus fed = whole->Add(first);
                    if (fed) fed = part->Add(second);
                    if (fed) fed = part->Add(first);
                    if (fed) fed = whole->Join(*part);
                    return fed ? whole->Finish() : std::unexpected(fed.error());
                  });
    }
  }
}

TEST(Limits, EveryCastTakesDrawnValues) {
  ValueDrawer drawer(3);
  const CallContext context = SmallContext();
  const std::vector<Type> types = testing::AllTypesWithExtensions();
  for (const Type& from : types) {
    for (const Type& to : types) {
      if (to.category == 'P' || !CanCast(from.oid, to.oid, CastContext::kExplicit)) continue;
      for (int round = 0; round < (from.category == 'A' ? 2 : 10); ++round) {
        const Row value = {drawer.Draw(from.oid)};
        const std::vector<std::int32_t> written =
            to.oid == type_oid::kInterval ? std::vector{0x7fff, 2} : std::vector{2};
        const std::int32_t modifier =
            round % 2 == 0 ? -1 : TypeModifier(to.oid, written).value_or(-1);
        ExpectSound(to.name, std::span(&from.oid, 1), value, to.oid, false, [&] {
          return Cast(value[0], from.oid, to.oid, modifier, CastContext::kExplicit, context);
        });
      }
    }
  }
}

testing::Literal Repeated(Oid type, std::string_view piece, std::size_t times,
                          std::string_view before = {}, std::string_view after = {}) {
  testing::Literal literal{type, std::string(before)};
  for (std::size_t i = 0; i < times; ++i) literal.text += piece;
  literal.text += after;
  return literal;
}

testing::Literal NestedJson(Oid type, std::size_t depth) {
  return {type, std::string(depth, '[') + std::string(depth, ']')};
}

TEST(Limits, DeepNestingIsRefused) {
  using namespace type_oid;
  EXPECT_EQ(testing::CallCast(NestedJson(kText, 100'000), kJson), "!54001");
  EXPECT_EQ(testing::CallCast(NestedJson(kText, 100'000), kJsonb), "!54001");
  EXPECT_EQ(testing::CallCast(Repeated(kText, "{", 100'000), kInt4Array), "!54000");
  EXPECT_EQ(testing::CallOperator("~", {{kText, "a"}, Repeated(kText, "(", 20'000)}), "!2201B");
  const testing::Literal deepest = NestedJson(kJsonb, kJsonDepthMax);
  EXPECT_EQ(testing::CallOperator("@>", {deepest, deepest}), "boolean:true");
  // A value that could not be read again is not built either.
  EXPECT_EQ(testing::CallFunction("jsonb_set", {deepest, {kTextArray, "{0,0,0}"}, deepest}),
            "!54001");
}

TEST(Limits, DeepAndHugeJsonpathsAreRefused) {
  using namespace type_oid;
  for (const std::string_view level : {"(", "-", "$[", "$ ? (", "!(", "exists(", "$ + ", "-("})
    EXPECT_EQ(testing::CallCast(Repeated(kText, level, 100'000, "", "$"), kJsonpath), "!54001")
        << level;
  EXPECT_EQ(testing::CallCast(Repeated(kText, ".a", 300'000, "$"), kJsonpath), "!54000");
  EXPECT_EQ(testing::CallCast(Repeated(kText, "0e-16383,", 2000, "$[", "0]"), kJsonpath), "!54000");
  EXPECT_EQ(testing::CallOperator("@?", {{kJsonb, "1"}, Repeated(kJsonpath, ".**", 5000, "$")}),
            "!54001");
  // Long paths and long lists of conditions are not deep.
  EXPECT_EQ(testing::CallOperator("@?", {{kJsonb, "1"}, Repeated(kJsonpath, "[0]", 5000, "$")}),
            "boolean:true");
  EXPECT_EQ(testing::CallOperator(
                "@@", {{kJsonb, "1"}, Repeated(kJsonpath, "$ == 2 || ", 5000, "", "$ == 1")}),
            "boolean:true");
  const SqlResult<std::string> chain =
      ParseJsonpath(Repeated(kText, "$ == 2 || ", 300, "", "$ == 1").text);
  EXPECT_EQ(ParseJsonpath(PrintJsonpath(*chain)).value_or(""), *chain);
  const testing::Literal deepest = NestedJson(kJsonb, kJsonDepthMax);
  EXPECT_EQ(testing::CallOperator("@?", {deepest, {kJsonpath, "strict $.**{1999}"}}),
            "boolean:true");
}

// Each subscript repeats all items that follow from it.
TEST(Limits, JsonpathsThatMultiplyTheirItemsAreStopped) {
  using namespace type_oid;
  EXPECT_EQ(testing::CallFunction("jsonb_path_exists",
                                  {Repeated(kJsonb, "null,", 5000, "[[", "0]]"),
                                   Repeated(kJsonpath, "0,", 1000, "strict $[", "0][*]")}),
            "!54000");
  EXPECT_TRUE(IsCostlyJsonpath(*ParseJsonpath(Repeated(kText, "[0,0,0,0]", 20, "$").text), 20));
  EXPECT_FALSE(IsCostlyJsonpath(*ParseJsonpath("$.a[*].b ? (@.c == 1 && @.d > $x)"), 20'000));
}

TEST(Limits, SmallArgumentsGiveNoHugeResult) {
  using namespace type_oid;
  const testing::Literal megabyte = Repeated(kText, "x", 1 << 20);
  const testing::Literal ones = Repeated(kInt4Array, "1,", 1000, "{", "1}");
  EXPECT_EQ(testing::CallFunction("array_fill", {megabyte, {kInt4Array, "{100000}"}}), "!54000");
  EXPECT_EQ(testing::CallFunction("array_to_string", {ones, megabyte}), "!54000");
  EXPECT_EQ(
      testing::CallFunction("array_replace",
                            {Repeated(kTextArray, "a,", 1000, "{", "a}"), {kText, "a"}, megabyte}),
      "!54000");
  EXPECT_EQ(testing::CallFunction("regexp_replace",
                                  {megabyte, {kText, ".*"}, Repeated(kText, "\\&", 10'000)}),
            "!54000");
  EXPECT_EQ(testing::CallFunction("to_char", {{kInt4, "1"}, megabyte}), "!54000");
  EXPECT_EQ(testing::CallOperator("^", {{kNumeric, "10"}, {kNumeric, "2147483647"}}), "!22003");
}

// Each of these would take minutes if it compared everything with everything.
TEST(Limits, SearchesAreNotQuadratic) {
  using namespace type_oid;
  constexpr int kCount = 20'000;
  std::string low, high;
  for (int i = 0; i < kCount; ++i) {
    low += fmt::format("{},", i);
    high += fmt::format("{},", 2 * kCount - i);
  }
  const testing::Literal first{kInt4Array, "{" + low + "NULL}"},
      second{kInt4Array, "{" + high + "NULL}"};
  EXPECT_EQ(testing::CallOperator("&&", {first, second}), "boolean:false");
  EXPECT_EQ(testing::CallOperator("<@", {{kInt4Array, "{" + low + "0}"}, first}), "boolean:true");
  EXPECT_EQ(testing::CallOperator("@>", {first, first}), "boolean:false");  // NULL is in no array
  EXPECT_EQ(
      testing::CallOperator("@>", {{kJsonb, "[" + low + "-1.50]"}, {kJsonb, "[" + low + "-1.5]"}}),
      "boolean:true");
  const testing::Literal text = Repeated(kText, "a", 200'000);
  EXPECT_EQ(testing::CallOperator("~~", {text, Repeated(kText, "a", 100'000, "%", "b%")}),
            "boolean:false");
  EXPECT_EQ(testing::CallOperator("~~", {text, Repeated(kText, "%a", 50'000, "", "b")}),
            "boolean:false");
  EXPECT_EQ(testing::CallFunction("strpos", {text, Repeated(kText, "a", 100'000, "", "b")}),
            "integer:0");
}

// RE2 cannot be interrupted, so a call must limit itself.
TEST(Limits, RegularExpressionsTakeBoundedTime) {
  using namespace type_oid;
  const testing::Literal text = Repeated(kText, "a", 1 << 20);
  EXPECT_EQ(testing::CallOperator("~", {text, Repeated(kText, "[ab]{250}", 8, "a.*", "c")}),
            "!54000");
  EXPECT_EQ(testing::CallOperator("~", {text, {kText, R"(\w+@\w+\.(com|org|net))"}}),
            "boolean:false");
  EXPECT_EQ(testing::CallOperator("~", {{kText, "漢"}, Repeated(kText, "\\w", 100'000)}), "!2201B");

  // Each of the million searches reads to the end of the text. A second passes between two looks at
  // the clock.
  CallContext context;
  context.clock = [now = std::int64_t{0}]() mutable { return now += 1'000'000; };
  const Oid types[] = {kText, kText};
  const Datum arguments[] = {Datum(text.text), Datum::Text("a|a.*b")};
  const auto count =
      ResolveFunction("regexp_count", types)->function->call(arguments, types, context);
  ASSERT_FALSE(count);
  EXPECT_EQ(count.error().state, "54000");
}

// Whatever row the Unicode function maps to a value, its key in an ASCII index is in that value's
// ranges.
TEST(LetterCase, AsciiKeyRangesHoldEveryMatchingKey) {
  const Oid type[] = {type_oid::kText};
  for (const std::string_view name : {"lower", "upper"}) {
    const Function& function = *ResolveFunction(name, type)->function;
    const auto apply = [&](const Function* f, const Datum& text) {
      return *f->call(std::span(&text, 1), type, {});
    };
    std::vector<std::string> texts = {
        "", "Kiss", "kİss", "Kiſs", "kıSS", "École", std::string(300, 'i') + "İ"};
    for (std::uint32_t character = 0x80; character < 0x2200; ++character) {
      utf8::Append(character, texts.emplace_back("x"));
    }
    for (const std::string& text : texts) {
      const std::string key = apply(AsciiVariant(&function), Datum(text)).text();
      const Datum ranges = apply(AsciiKeyRanges(function), apply(&function, Datum(text)));
      const Row& bounds = ranges.array().elements;
      ASSERT_TRUE(std::ranges::is_sorted(bounds, {}, &Datum::text)) << text;
      const auto after = std::ranges::upper_bound(bounds, key, {}, &Datum::text);
      ASSERT_EQ((after - bounds.begin()) % 2, 1) << name << " of " << text;
    }
  }
}

}  // namespace
}  // namespace coterie::sql
