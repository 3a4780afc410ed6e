#include <gtest/gtest.h>

#include "sql/types/testing/evaluate.h"

namespace coterie::sql {
namespace {

using testing::CallCast;
using testing::CallFunction;
using testing::CallOperator;
using testing::Literal;
using namespace type_oid;

Literal Int4(std::string text) { return {kInt4, std::move(text)}; }
Literal Numeric(std::string text) { return {kNumeric, std::move(text)}; }
Literal Unknown(std::string text) { return {kUnknown, std::move(text)}; }

/// A text's value and its text again.
std::string Again(Oid type, std::string_view text, const TextStyle& style = {}) {
  const auto value = FromText(type, -1, text, style);
  return value ? ToText(type, *value, style) : "!" + std::string(value.error().state);
}

TEST(Types, AreFoundByNumberAndName) {
  EXPECT_EQ(FindType(23)->name, "int4");
  EXPECT_EQ(FindType("integer")->oid, kInt4);
  EXPECT_EQ(FindType("timestamp with time zone")->oid, kTimestamptz);
  EXPECT_EQ(FindType("nothing"), nullptr);
  EXPECT_EQ(FormatType(kVarchar, 24), "character varying(20)");
  EXPECT_EQ(FormatType(1231, (10 << 16 | 2) + 4), "numeric(10,2)[]");
  const std::int32_t written[] = {10, 2};
  EXPECT_EQ(TypeModifier(kNumeric, written), (10 << 16 | 2) + 4);
}

// A damaged key can give an array a dimension without elements, at any lower bound.
TEST(Types, ArrayBoundsAreWrittenWithoutOverflow) {
  const Datum array(Array{.element = kInt4, .dimensions = {{.length = 0, .lower = INT32_MIN}}});
  EXPECT_EQ(ToText(kInt4Array, array, {}), "[-2147483648:-2147483649]={}");
}

TEST(Types, KeyWithTheLeastZoneOffsetIsRefused) {
  std::string key;
  AppendKey(kTimetz, *FromText(kTimetz, -1, "00:00+00", {}), false, key);
  key[key.size() - 4] = 0;
  std::string_view rest = key;
  EXPECT_FALSE(TakeKey(kTimetz, false, rest));
}

// Integers stay integers: division cuts off, and what does not fit is refused.
TEST(Types, IntegersAreExact) {
  EXPECT_EQ(CallOperator("/", {Int4("7"), Int4("-2")}), "integer:-3");
  EXPECT_EQ(CallOperator("+", {Int4("2147483647"), Int4("1")}), "!22003");
  EXPECT_EQ(CallOperator("/", {Int4("1"), Int4("0")}), "!22012");
  EXPECT_EQ(CallOperator("+", {Int4("2147483647"), {kInt8, "1"}}), "bigint:2147483648");
  EXPECT_EQ(CallOperator("-", {Int4("-2147483648")}), "!22003");
  EXPECT_EQ(Again(kInt2, " 12 "), "12");
  EXPECT_EQ(Again(kInt2, "40000"), "!22003");
  EXPECT_EQ(Again(kInt4, "1x"), "!22P02");
}

TEST(Types, NumericsKeepTheirScale) {
  EXPECT_EQ(CallOperator("+", {Numeric("1.10"), Numeric("2")}), "numeric:3.10");
  EXPECT_EQ(CallOperator("*", {Numeric("1.10"), Numeric("2.0")}), "numeric:2.200");
  EXPECT_EQ(CallOperator("/", {Numeric("1"), Numeric("3")}), "numeric:0.33333333333333333333");
  EXPECT_EQ(CallOperator("/", {Numeric("10"), Numeric("4")}), "numeric:2.5000000000000000");
  EXPECT_EQ(CallFunction("round", {Numeric("2.5")}), "numeric:3");
  EXPECT_EQ(CallFunction("sqrt", {Numeric("2")}), "numeric:1.414213562373095");
  EXPECT_EQ(CallCast(Unknown("1234.567"), kNumeric, (6 << 16 | 2) + 4), "numeric:1234.57");
  EXPECT_EQ(CallCast(Unknown("12345.6"), kNumeric, (6 << 16 | 2) + 4), "!22003");
}

TEST(Types, RealsAreAsShortAsTheyCanBe) {
  EXPECT_EQ(Again(kFloat8, "0.1"), "0.1");
  EXPECT_EQ(Again(kFloat8, "1e15"), "1e+15");
  EXPECT_EQ(Again(kFloat8, "100000000000000"), "100000000000000");
  EXPECT_EQ(Again(kFloat4, "1e6"), "1e+06");
  EXPECT_EQ(Again(kFloat8, "1e400"), "!22003");
  EXPECT_EQ(CallOperator("=", {{kFloat8, "NaN"}, {kFloat8, "NaN"}}), "boolean:true");
}

// A real has six digits, so none is left for the decimals that the template asks for.
TEST(Types, RealsAreFormattedWithTheDigitsThatTheyHave) {
  EXPECT_EQ(CallFunction("to_char", {{kFloat4, "123456.5"}, Unknown("FM999990.00")}),
            "text:123456");
}

TEST(Types, DatesAreReadInManyForms) {
  for (const char* const text : {"2020-02-29", "29 Feb 2020", "Feb 29, 2020", "20200229",
                                 "2/29/2020", "2020.060", "J2458909", "today"}) {
    EXPECT_EQ(Again(kDate, text, testing::ContextForTests().style), "2020-02-29") << text;
  }
  EXPECT_EQ(Again(kDate, "2019-02-29"), "!22008");
  EXPECT_EQ(Again(kDate, "soon"), "!22007");
  EXPECT_EQ(Again(kTimestamptz, "2020-07-01 12:00 Europe/Berlin"), "2020-07-01 10:00:00+00");
  const TextStyle berlin{.time_zone = "Europe/Berlin", .date_style = "SQL, DMY"};
  EXPECT_EQ(Again(kTimestamptz, "2020-07-01 12:00+00", berlin), "01/07/2020 14:00:00 CEST");
  EXPECT_EQ(Again(kInterval, "1 year -2 days 3:04"), "1 year -2 days +03:04:00");
  EXPECT_EQ(Again(kInterval, "P1Y2M3DT4H5M6.7S"), "1 year 2 mons 3 days 04:05:06.7");
}

// Faults of dates and intervals have the SQLSTATEs that PostgreSQL gives them.
TEST(Types, FaultsOfDatesAreToldApart) {
  EXPECT_EQ(Again(kTimestamptz, "2020-01-01 25:00"), "!22008");
  EXPECT_EQ(Again(kTimestamptz, "2020-01-01 12:00+16"), "!22009");
  EXPECT_EQ(Again(kTimestamptz, "2020-01-01 12:00 Mars/Olympus"), "!22023");
  EXPECT_EQ(Again(kTimestamptz, "2020-01-01 12:00 13:00"), "!22007");
  EXPECT_EQ(Again(kTimestamp, "5874897-12-31 BC"), "!22008");
  EXPECT_EQ(Again(kInterval, "1 day 2 days"), "!22007");
  EXPECT_EQ(Again(kInterval, "2147483648 days"), "!22015");
}

TEST(Types, ArraysAndJsonHaveTheirOwnTexts) {
  EXPECT_EQ(Again(kTextArray, "{ a , \"b c\",NULL, \"null\"}"), "{a,\"b c\",NULL,\"null\"}");
  EXPECT_EQ(Again(kInt4Array, "{{1,2},{3}}"), "!22P02");
  EXPECT_EQ(Again(kJsonb, "{\"bb\":1.50,\"a\":[true,null],\"bb\":2e1}"),
            "{\"a\": [true, null], \"bb\": 20}");
  EXPECT_EQ(Again(kJson, "{\"b\":  1}"), "{\"b\":  1}");
  EXPECT_EQ(Again(kJson, "{b:1}"), "!22P02");
  EXPECT_EQ(Again(kBytea, "a\\\\b\\001"), "\\x615c6201");
  EXPECT_EQ(Again(kRegtype, "character varying(3)"), "character varying");
}

// What is meant follows from the arguments' types, and literals take them from the rest.
TEST(Types, CallsAreResolvedAsPostgresDoes) {
  EXPECT_EQ(CallOperator("+", {Int4("1"), Unknown("2")}), "integer:3");
  EXPECT_EQ(CallOperator("||", {Unknown("a"), Unknown("b")}), "text:ab");
  EXPECT_EQ(CallOperator("||", {{kText, "a"}, Int4("1")}), "text:a1");
  EXPECT_EQ(CallOperator("+", {{kText, "1"}, Int4("1")}), "!42883");
  EXPECT_EQ(CallOperator("+", {Unknown("1"), Unknown("1")}), "!42725");
  EXPECT_EQ(CallFunction("lower", {Unknown("ABC")}), "text:abc");
  EXPECT_EQ(CallFunction("int4", {Unknown("12")}), "integer:12");
  EXPECT_EQ(CallFunction("abs", {Unknown("-1.5")}), "double precision:1.5");
  const Oid mixed[] = {kInt4, kNumeric, kUnknown};
  EXPECT_EQ(CommonType(mixed, "CASE").value_or(0), kNumeric);
  const Oid unlike[] = {kInt4, kText};
  EXPECT_EQ(CommonType(unlike, "UNION").error().state, "42804");
  EXPECT_FALSE(CanCast(kInt8, kInt4, CastContext::kImplicit));
  EXPECT_TRUE(CanCast(kInt8, kInt4, CastContext::kAssignment));
}

std::string Fold(std::string_view name, Oid type, std::vector<const char*> rows) {
  const auto call = ResolveFunction(name, std::span(&type, 1));
  auto whole = call->aggregate->begin(call->arguments, testing::ContextForTests());
  auto later = call->aggregate->begin(call->arguments, testing::ContextForTests());
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const Datum row = rows[i] == nullptr ? Datum() : *FromText(type, -1, rows[i], {});
    // The second half is added up elsewhere.
    if (!(i < rows.size() / 2 ? whole : later)->Add(std::span(&row, 1))) return "!";
  }
  if (!whole->Join(*later)) return "!";
  const auto result = whole->Finish();
  return result->is_null() ? "NULL" : ToText(call->result, *result, {});
}

TEST(Types, AggregatesMayBeFedInParts) {
  EXPECT_EQ(Fold("count", kInt4, {"1", nullptr, "3"}), "2");
  EXPECT_EQ(Fold("sum", kInt4, {"1", nullptr, "3"}), "4");
  EXPECT_EQ(Fold("sum", kInt8, {"9223372036854775807", "1"}), "9223372036854775808");
  EXPECT_EQ(Fold("avg", kInt4, {"1", "2", "4"}), "2.3333333333333333");
  EXPECT_EQ(Fold("max", kText, {"b", "c", "a"}), "c");
  EXPECT_EQ(Fold("min", kNumeric, {}), "NULL");
  EXPECT_EQ(Fold("array_agg", kInt4, {"1", nullptr, "3"}), "{1,NULL,3}");
  EXPECT_EQ(Fold("stddev", kInt4, {"2", "4", "4", "4", "5", "5", "7", "9"}), "2.1380899352993951");
  EXPECT_EQ(Fold("bool_and", kBool, {"t", "f"}), "f");
}

TEST(Money, WordsOfANegativeAmountBelowADollar) {
  EXPECT_EQ(CallFunction("cash_words", {Literal{kMoney, "-0.01"}}),
            "text:Minus zero dollars and one cent");
}

}  // namespace
}  // namespace coterie::sql
