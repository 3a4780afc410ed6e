#include "sql/types/testing/literals.h"

#include <algorithm>

#include "sql/types/extensions/extension.h"

namespace coterie::sql::testing {
namespace {

using Texts = std::span<const std::string_view>;

constexpr std::string_view kBooleans[] = {"t", "f"};
constexpr std::string_view kInt2s[] = {"0", "1", "-1", "2", "7", "13", "-32768", "32767"};
constexpr std::string_view kInt4s[] = {"0", "1",  "-1",   "2",          "3",          "-7",
                                       "5", "60", "2020", "2147483647", "-2147483648"};
constexpr std::string_view kInt8s[] = {
    "0", "1", "-1", "3", "-12", "1000000007", "9223372036854775807", "-9223372036854775808"};
constexpr std::string_view kOids[] = {"0", "1", "23", "25", "1259", "4294967295"};
constexpr std::string_view kReals[] = {"0",     "1",    "-1",       "0.5",       "1.5",
                                       "-2.25", "3.3",  "1e10",     "1e-5",      "123456.789",
                                       "NaN",   "-0.1", "Infinity", "-Infinity", "100"};
constexpr std::string_view kNumerics[] = {
    "0",   "1",     "-1",   "0.5",    "1.50",     "-2.25",   "3",
    "10",  "1e-8",  "1234", "0.0001", "99999.99", "1000000", "12345678901234567890.123",
    "NaN", "-7.000"};
constexpr std::string_view kTexts[] = {
    "",    "abc",   "ABC",    " x ", "hello world", "b",
    "123", "a,b,c", "%b%",    "a_c", "-1.5",        "\xc3\xa9t\xc3\xa9",
    "'q'", "a\\b",  "(b|c)+", "l+",  "hex",         "utf8",
    "day"};
constexpr std::string_view kNames[] = {"abc", "pg_class", "Ab c", "b"};
constexpr std::string_view kPadded[] = {"ab", "ab  ", "", "abc", "b "};
constexpr std::string_view kBytes[] = {"\\x", "\\x00ff", "\\x616263", "abc", "\\x62"};
constexpr std::string_view kDates[] = {"2020-02-29", "1999-12-31",    "2000-01-01", "1970-01-01",
                                       "2021-03-28", "0044-03-15 BC", "infinity",   "-infinity"};
constexpr std::string_view kTimes[] = {"00:00", "12:34:56.789", "23:59:59.999999", "24:00",
                                       "01:02"};
constexpr std::string_view kTimetzs[] = {"12:34:56+00", "12:34:56.5-08", "00:00+05:30",
                                         "23:59:59+00"};
constexpr std::string_view kTimestamps[] = {
    "2020-02-29 12:34:56.789", "2000-01-01",      "1999-12-31 23:59:59",
    "2021-03-28 01:30",        "infinity",        "0044-03-15 10:00 BC",
    "1969-07-20 20:17:40",     "2024-01-31 00:00"};
constexpr std::string_view kIntervals[] = {"0",
                                           "1 day",
                                           "1 month",
                                           "-1 year 2 days",
                                           "03:04:05.6",
                                           "1 year 2 mons 3 days 4:05",
                                           "-12:00",
                                           "30 days",
                                           "1 week -1 hour",
                                           "90 min"};
constexpr std::string_view kUuids[] = {"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
                                       "00000000-0000-0000-0000-000000000000"};
constexpr std::string_view kJsons[] = {"{\"a\": 1, \"b\": [1, 2, {\"c\": null}]}",
                                       "[1, \"b\", null, true, 1.50]",
                                       "\"abc\"",
                                       "1",
                                       "null",
                                       "{}",
                                       "[]",
                                       "{\"abc\": {\"b\": \"x\"}, \"a\": 2}",
                                       "[[1, 2], [3]]"};
constexpr std::string_view kIntegerArrays[] = {
    "{}", "{1,2,3}", "{1,NULL,3}", "{{1,2},{3,4}}", "[0:1]={5,6}", "{2}"};
constexpr std::string_view kTextArrays[] = {"{}",  "{a,b}", "{abc,NULL,\"x y\"}",
                                            "{0}", "{b,c}", "{a,1}"};
constexpr std::string_view kCharacters[] = {"a", "", "Z", "1"};

constexpr std::string_view kInets[] = {"10.1.2.3",
                                       "10.1.2.3/8",
                                       "10.1.0.0/16",
                                       "10.0.0.0/8",
                                       "0.0.0.0/0",
                                       "255.255.255.255",
                                       "172.20.0.9/31",
                                       "::",
                                       "::/0",
                                       "2001:db8::1/64",
                                       "2001:db8::/32",
                                       "::ffff:10.1.2.3",
                                       "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff",
                                       "10.1"};
constexpr std::string_view kCidrs[] = {"10",
                                       "10.1",
                                       "10.1.2.128/25",
                                       "0/0",
                                       "192.168",
                                       "224",
                                       "10.1.2.3",
                                       "::/0",
                                       "2001:db8::/32",
                                       "2001:db8:0:1::/64",
                                       "::ffff:10.1.2.0/120",
                                       "fe80::/10",
                                       "10.1.2.3/8"};
constexpr std::string_view kMacaddrs[] = {"00:00:00:00:00:00",       "3c-22-fb-0a-91-e7",
                                          "3C22.FB0A.91E8",          "ffffffffffff",
                                          "3c:22:fb:ff:fe:0a:91:e7", "3c22fb0a91e70001"};
constexpr std::string_view kBits[] = {"",
                                      "0",
                                      "1",
                                      "00",
                                      "101",
                                      "110",
                                      "10100000",
                                      "101000001",
                                      "x0f",
                                      "xffffffff",
                                      "x80000000000000011",
                                      "102"};
constexpr std::string_view kMoney[] = {"0",
                                       "1",
                                       "-0.01",
                                       "$1,234.567",
                                       "(19.99)",
                                       "1000",
                                       "310015.12",
                                       "92233720368547758.07",
                                       "-92233720368547758.08",
                                       "1e3"};
constexpr std::string_view kLsns[] = {"0/0", "0/1", "1/0", "16/B374D848", "ffffffff/ffffffff",
                                      "1/"};
constexpr std::string_view kTids[] = {"(0,0)",       "(0,1)",  "(1,0)",
                                      "(256,65535)", "(-1,7)", "(1,65536)"};
constexpr std::string_view kJsonpaths[] = {"$",
                                           "$.a",
                                           "strict $.a",
                                           "$[*]",
                                           "$.**",
                                           "$.b[last].c",
                                           "$[0 to 1, 4]",
                                           "$.a > 1",
                                           "$.* ? (@ == $a)",
                                           "-$[*] * 2",
                                           "$.size()",
                                           "$.keyvalue()",
                                           "exists($.abc.b ? (@ like_regex \"X\" flag \"i\"))",
                                           "$.",
                                           "$[*].double()"};
constexpr std::string_view kIntegerRanges[] = {"empty",        "[1,5)", "(1,5]", "[3,3]",
                                               "(,4)",         "[2,)",  "(,)",   "[5,9)",
                                               " [ -7 , 0 ] ", "[5,1)", "[1,2",  "[a,b)"};
constexpr std::string_view kNumericRanges[] = {"empty",      "[1,5)",   "(1,5]",     "[3,3]",
                                               "(,4)",       "[2,)",    "(,)",       "[5,9)",
                                               "[1.0,2.50]", "[1,2.5]", "(0.5,NaN)", "[1,2,3)"};
constexpr std::string_view kTimeRanges[] = {"empty",
                                            "[2020-01-01,2020-02-01)",
                                            "(2020-01-15,2020-03-01]",
                                            "[2020-02-01,)",
                                            "(,2020-01-01]",
                                            "[-infinity,infinity]",
                                            "[\"2020-01-01 10:00+02\",infinity)",
                                            "[2021-01-01,2020-01-01)",
                                            "[2020-13-01,)"};
constexpr std::string_view kNumberMultiranges[] = {
    "{}",           "{empty}", "{[1,5)}", "{(,)}", "{[1,3),[4,9)}", "{[5,9), (1,5], [20,)}",
    "{(,0],[3,3]}", "{[1,2)",  "{,}"};
constexpr std::string_view kTimeMultiranges[] = {
    "{}", "{[2020-01-01,2020-02-01)}", "{(,2020-01-01],[2020-02-01,)}",
    "{(2020-01-15,2020-03-01],[2020-03-01,infinity]}", "{[2020-13-01,)}"};
constexpr std::string_view kTsvectors[] = {"",
                                           "cat",
                                           "cat:1 dog:2",
                                           "cat:1,3A dog:2B,5 rat",
                                           "'a b':4C cats:7",
                                           "dog:16383 é:1",
                                           "abc:1 b:3D hello:4 world:5",
                                           "cat:0",
                                           "'cat"};
constexpr std::string_view kTsqueries[] = {"",
                                           "cat",
                                           "cat & dog",
                                           "cat | !rat",
                                           "cat <-> dog",
                                           "cat:*AB <2> (dog | rat)",
                                           "!!cat",
                                           "hello <-> world",
                                           "ab:* <-> b:AD",
                                           "'a b' & é",
                                           "cat &",
                                           "(cat"};
constexpr std::string_view kConfigurations[] = {"simple", "english", "german", "russian"};
constexpr std::string_view kDictionaries[] = {"simple", "english_stem", "french_stem"};
constexpr std::string_view kSnapshots[] = {
    "20:20:", "20:31:22,27", "20:25:22,22", "1:9223372036854775807:3",
    "31:20:", "20:25:24,21", "1:2"};
constexpr std::string_view kTransactionIds[] = {"0", "3", "22", "0x1b", "4294967301"};
constexpr std::string_view kHstores[] = {
    "",           "a=>1",          "a=>1, b=>NULL", "b=>2, abc=>\"x y\", a=>1",
    "\"\"=>\"\"", "a=>t, é=>1.50", "a=>",           "a"};
constexpr std::string_view kLtrees[] = {"", "a", "a.b", "a.b.c", "a.bc", "B.a_1", "b.c", "a..b"};
constexpr std::string_view kLqueries[] = {"*",     "a.*",  "*.b.*{0,1}", "a|b.!c",
                                          "b*@.*", "*.a%", "a.*{2,1}"};
constexpr std::string_view kLtxtqueries[] = {"a", "a & !c", "b*@ | (a & c)", "a%", "a &"};
constexpr std::string_view kVectors[] = {"[1]",     "[1,2,3]",      "[-0,0.5,-3]", "[0,0.5,-3]",
                                         "[0,0,0]", "[65504,1e-7]", "[]",          "[NaN]"};
constexpr std::string_view kSparsevecs[] = {"{}/3",    "{1:1}/1",    "{1:1,3:-2.5}/3", "{2:-1}/3",
                                            "{2:1}/3", "{3:3e38}/4", "{4:1}/3"};

/// By name, since code knows the OIDs of only some of these types.
constexpr std::pair<std::string_view, Texts> kNamedLiterals[] = {
    {"inet", kInets},
    {"cidr", kCidrs},
    {"macaddr", kMacaddrs},
    {"macaddr8", kMacaddrs},
    {"bit", kBits},
    {"varbit", kBits},
    {"money", kMoney},
    {"pg_lsn", kLsns},
    {"tid", kTids},
    {"jsonpath", kJsonpaths},
    {"int4range", kIntegerRanges},
    {"int8range", kIntegerRanges},
    {"numrange", kNumericRanges},
    {"daterange", kTimeRanges},
    {"tsrange", kTimeRanges},
    {"tstzrange", kTimeRanges},
    {"int4multirange", kNumberMultiranges},
    {"int8multirange", kNumberMultiranges},
    {"nummultirange", kNumberMultiranges},
    {"datemultirange", kTimeMultiranges},
    {"tsmultirange", kTimeMultiranges},
    {"tstzmultirange", kTimeMultiranges},
    {"tsvector", kTsvectors},
    {"tsquery", kTsqueries},
    {"regconfig", kConfigurations},
    {"regdictionary", kDictionaries},
    {"pg_snapshot", kSnapshots},
    {"txid_snapshot", kSnapshots},
    {"xid8", kTransactionIds},
    {"citext", kTexts},
    {"hstore", kHstores},
    {"ltree", kLtrees},
    {"lquery", kLqueries},
    {"ltxtquery", kLtxtqueries},
    {"vector", kVectors},
    {"halfvec", kVectors},
    {"sparsevec", kSparsevecs}};

struct Literals {
  Oid type;
  Texts texts;
};
constexpr Literals kLiterals[] = {{type_oid::kBool, kBooleans},
                                  {type_oid::kBytea, kBytes},
                                  {type_oid::kChar, kCharacters},
                                  {type_oid::kName, kNames},
                                  {type_oid::kInt8, kInt8s},
                                  {type_oid::kInt2, kInt2s},
                                  {type_oid::kInt4, kInt4s},
                                  {type_oid::kText, kTexts},
                                  {type_oid::kOid, kOids},
                                  {type_oid::kJson, kJsons},
                                  {type_oid::kFloat4, kReals},
                                  {type_oid::kFloat8, kReals},
                                  {type_oid::kUnknown, kTexts},
                                  {type_oid::kInt4Array, kIntegerArrays},
                                  {type_oid::kTextArray, kTextArrays},
                                  {type_oid::kInt8Array, kIntegerArrays},
                                  {type_oid::kBpchar, kPadded},
                                  {type_oid::kVarchar, kTexts},
                                  {type_oid::kDate, kDates},
                                  {type_oid::kTime, kTimes},
                                  {type_oid::kTimestamp, kTimestamps},
                                  {type_oid::kTimestamptz, kTimestamps},
                                  {type_oid::kInterval, kIntervals},
                                  {type_oid::kTimetz, kTimetzs},
                                  {type_oid::kNumeric, kNumerics},
                                  {type_oid::kUuid, kUuids},
                                  {type_oid::kJsonb, kJsons}};

constexpr std::string_view kExtremeInt4s[] = {"2147483646", "-2147483647", "65536",  "31",
                                              "64",         "-4714",       "294277", "1114111"};
constexpr std::string_view kExtremeInt8s[] = {"9223372036854775806", "-9223372036854775807",
                                              "4294967296", "2147483648"};
constexpr std::string_view kExtremeFloat4s[] = {"3.4028235e38", "-3.4028235e38", "1e-45",      "-0",
                                                "123456.5",     "2147483648",    "9.223372e18"};
constexpr std::string_view kExtremeFloat8s[] = {
    "1.7976931348623157e308", "-1.7976931348623157e308", "5e-324",       "-5e-324",      "-0",
    "9223372036854775808",    "-9223372036854775808",    "2147483647.5", "9224318016000"};
constexpr std::string_view kExtremeNumerics[] = {"Infinity",
                                                 "-Infinity",
                                                 "9e131071",
                                                 "-9e131071",
                                                 "1e-16383",
                                                 "0e-16383",
                                                 "1.00000000000000000000000000000001",
                                                 "0.99999999",
                                                 "2147483647",
                                                 "-2147483648",
                                                 "9223372036854775807.5",
                                                 "5999.9"};
constexpr std::string_view kExtremeTexts[] = {"\\",
                                              "%\\",
                                              "[\\",
                                              "[[:alpha:]%]",
                                              "(a*)*",
                                              "\\\"a\\\"",
                                              "(?i)é",
                                              "É",
                                              "İıſK",
                                              "ǅß ǆemal",
                                              "😀",
                                              "%é",
                                              "%2$*1$s",
                                              "%9999999999s",
                                              "\\1\\&",
                                              "g",
                                              "base64",
                                              "escape",
                                              "\\xé",
                                              "FM999990.00",
                                              "9.99EEEE",
                                              "RN",
                                              "S9G999D00PR",
                                              "99V99th",
                                              "YYYY-MM-DD HH24:MI:SS.US TZH:TZM",
                                              "IYYY IW ID",
                                              "Y,YYY CC J DDD",
                                              "FXHH12 AM RM",
                                              "2147483647",
                                              "-2147483648",
                                              "1e-9223372036854775808",
                                              "5874897-12-31 BC",
                                              "J2147483647",
                                              "P1e300Y",
                                              "9223372036854775807 weeks",
                                              "epoch",
                                              "julian",
                                              "millennium",
                                              "week",
                                              "microseconds",
                                              "America/New_York",
                                              "+167",
                                              "-167",
                                              "[2147483647:2147483647]={1}",
                                              "{1,{}}",
                                              "\"\\é\""};
constexpr std::string_view kExtremeDates[] = {"4714-11-24 BC", "5874897-12-31", "294276-12-31",
                                              "294277-01-01"};
constexpr std::string_view kExtremeTimetzs[] = {"24:00-15:59:59", "00:00+15:59:59"};
constexpr std::string_view kExtremeTimestamps[] = {"4714-11-24 00:00 BC",
                                                   "294276-12-31 23:59:59.999999", "-infinity"};
constexpr std::string_view kExtremeIntervals[] = {
    "2147483647 mons 2147483647 days 9223372036854775807 us",
    "-2147483648 mons -2147483648 days -9223372036854775808 us",
    "9223372036854775807 us",
    "-9223372036854775808 us",
    "-2147483648 days",
    "1 mon -30 days",
    "1 us",
    "167:59:59",
    "-167:59:59"};
constexpr std::string_view kExtremeJsons[] = {" [ ] ",
                                              "{\"\": {\"\": null}, \"é\": \"\\ud83d\\ude00\"}",
                                              "1e400",
                                              "-0.0",
                                              "[[[[[[[[null]]]]]]]]",
                                              "{\"a\": null, \"a\": [{\"b\": null}, null]}",
                                              "\"\\\\\""};
constexpr std::string_view kExtremeIntegerArrays[] = {"[2147483646:2147483646]={1}",
                                                      "[-2147483648:-2147483647]={1,2}",
                                                      "{2147483647}",
                                                      "{-2147483648,0}",
                                                      "{NULL}",
                                                      "{{{{{{1}}}}}}",
                                                      "{1,1,1,1,1,1,1}"};
constexpr std::string_view kExtremeTextArrays[] = {"{{a,b},{é,NULL}}", "{-2147483648}",
                                                   "{\"\",\"\"}",      "{-9223372036854775808}",
                                                   "{NULL}",           "[0:0]={a}"};
constexpr std::string_view kExtremeCharacters[] = {"\\377", "é"};
constexpr Literals kExtremes[] = {{type_oid::kChar, kExtremeCharacters},
                                  {type_oid::kInt4, kExtremeInt4s},
                                  {type_oid::kInt8, kExtremeInt8s},
                                  {type_oid::kFloat4, kExtremeFloat4s},
                                  {type_oid::kFloat8, kExtremeFloat8s},
                                  {type_oid::kNumeric, kExtremeNumerics},
                                  {type_oid::kText, kExtremeTexts},
                                  {type_oid::kVarchar, kExtremeTexts},
                                  {type_oid::kBpchar, kExtremeTexts},
                                  {type_oid::kName, kExtremeTexts},
                                  {type_oid::kUnknown, kExtremeTexts},
                                  {type_oid::kDate, kExtremeDates},
                                  {type_oid::kTimetz, kExtremeTimetzs},
                                  {type_oid::kTimestamp, kExtremeTimestamps},
                                  {type_oid::kTimestamptz, kExtremeTimestamps},
                                  {type_oid::kInterval, kExtremeIntervals},
                                  {type_oid::kJson, kExtremeJsons},
                                  {type_oid::kJsonb, kExtremeJsons},
                                  {type_oid::kInt4Array, kExtremeIntegerArrays},
                                  {type_oid::kInt8Array, kExtremeIntegerArrays},
                                  {type_oid::kTextArray, kExtremeTextArrays}};

}  // namespace

Texts ExtremesOf(Oid type) {
  const auto at = std::ranges::find(kExtremes, type, &Literals::type);
  return at == std::end(kExtremes) ? Texts() : at->texts;
}

Texts LiteralsOf(Oid type) {
  const auto at = std::ranges::find(kLiterals, type, &Literals::type);
  if (at != std::end(kLiterals)) return at->texts;
  const Type* const known = FindType(type);
  for (const auto& [name, texts] : kNamedLiterals) {
    if (known != nullptr && known->name == name) return texts;
  }
  return {};
}

RangeTypes DrawRangeTypes(Random& random) {
  constexpr std::pair<std::string_view, Oid> kSubtypes[] = {
      {"int4", type_oid::kInt4}, {"int8", type_oid::kInt8},    {"num", type_oid::kNumeric},
      {"date", type_oid::kDate}, {"ts", type_oid::kTimestamp}, {"tstz", type_oid::kTimestamptz}};
  const auto& [prefix, element] = kSubtypes[random.Below(std::size(kSubtypes))];
  return {.element = element,
          .range = FindType(std::string(prefix) + "range")->oid,
          .multirange = FindType(std::string(prefix) + "multirange")->oid};
}

std::vector<Type> AllTypesWithExtensions() {
  std::vector<Type> types(AllTypes().begin(), AllTypes().end());
  for (const ExtensionDefinition& extension : AvailableExtensions())
    types.insert(types.end(), extension.types.begin(), extension.types.end());
  return types;
}

std::vector<const Function*> PureExtensionFunctions() {
  std::vector<const Function*> functions;
  for (const ExtensionDefinition& extension : AvailableExtensions()) {
    for (const ExtensionFunction& function : extension.functions) {
      if (function.call != nullptr) functions.push_back(FindExtensionFunction(function.oid));
    }
  }
  return functions;
}

}  // namespace coterie::sql::testing
