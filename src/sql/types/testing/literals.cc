#include "sql/types/testing/literals.h"

#include <algorithm>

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
  return at == std::end(kLiterals) ? Texts() : at->texts;
}

}  // namespace coterie::sql::testing
