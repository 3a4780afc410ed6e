// Every function, operator and cast of the tables with drawn literals, here and by Debian's
// PostgreSQL: the same type and text, or the same SQLSTATE.
#include <gtest/gtest.h>
#include <re2/re2.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include "base/random.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"
#include "sql/types/testing/evaluate.h"
#include "sql/types/testing/literals.h"
#include "sql/types/texts.h"
#include "sql/types/time_template.h"

namespace coterie::sql {
namespace {

using testing::Literal;

struct Question {
  std::string expression;
  std::string ours;
  std::string_view about;  ///< the function's or operator's name
  TextStyle style{};
  bool styled = false;  ///< a date, time or interval literal
  std::string input{};  ///< the literal, or the last argument, if it was drawn from a grammar
};

/// Types that stand for any, as some draw them.
Oid Settle(Oid declared, Random& random) {
  constexpr Oid kAnything[] = {type_oid::kInt4, type_oid::kText, type_oid::kNumeric};
  switch (declared) {
    case type_oid::kAny:
    case type_oid::kAnyelement:
    case type_oid::kAnynonarray:
    case type_oid::kAnycompatible:
    case type_oid::kAnycompatiblenonarray:
      return kAnything[random.Below(2)];
    case type_oid::kAnyarray:
    case type_oid::kAnycompatiblearray:
      return random.Chance(0.5) ? type_oid::kInt4Array : type_oid::kTextArray;
    default:
      return declared;
  }
}

/// Debian's PostgreSQL has no pgvector. test/protocols/postgres/pgvector_peer.py compares that.
std::span<const std::string_view> PeerLiteralsOf(Oid type) {
  const bool is_vector =
      type == type_oid::kVector || type == type_oid::kHalfvec || type == type_oid::kSparsevec;
  return is_vector ? std::span<const std::string_view>() : testing::LiteralsOf(type);
}

/// Now and then of another type than is declared: something must be found out then.
std::optional<Literal> Draw(Oid declared, Random& random) {
  Literal literal{.type = Settle(declared, random)};
  const auto texts = PeerLiteralsOf(literal.type);
  if (texts.empty()) return std::nullopt;
  literal.text = texts[random.Below(texts.size())];
  if (random.Chance(0.02)) literal.null = true;
  if (random.Chance(0.1)) literal.type = type_oid::kUnknown;
  if (random.Chance(0.05) && literal.type == type_oid::kInt4) literal.type = type_oid::kInt8;
  return literal;
}

std::string Shown(const Literal& literal) {
  std::string text = literal.null ? "NULL" : QuoteLiteral(literal.text);
  if (literal.type == type_oid::kUnknown) return text;
  return fmt::format("({})::\"{}\"", text, FindType(literal.type)->name);
}

std::string Shown(const std::vector<Literal>& literals) {
  std::string shown;
  for (const Literal& literal : literals) shown += (shown.empty() ? "" : ", ") + Shown(literal);
  return shown;
}

std::optional<std::vector<Literal>> DrawAll(std::span<const Oid> declared, Random& random) {
  std::vector<Literal> literals;
  const auto is_range = [](Oid type) {
    return type == type_oid::kAnyrange || type == type_oid::kAnymultirange;
  };
  std::vector<Oid> types(declared.begin(), declared.end());
  if (std::ranges::any_of(declared, is_range)) {
    const testing::RangeTypes ranges = testing::DrawRangeTypes(random);
    std::ranges::replace(types, type_oid::kAnyelement, ranges.element);
    std::ranges::replace(types, type_oid::kAnyrange, ranges.range);
    std::ranges::replace(types, type_oid::kAnymultirange, ranges.multirange);
  }
  for (const Oid type : types) {
    auto literal = Draw(type, random);
    if (!literal) return std::nullopt;
    literals.push_back(std::move(*literal));
  }
  return literals;
}

/// What was thrown is a difference like any other.
template <class F>
std::string Answer(F ask) {
  try {
    return ask();
  } catch (const std::exception& error) {
    return std::string("threw ") + error.what();
  }
}

/// Their answers are the machine's or the session's.
bool IsOfTheMoment(const Function& function) {
  constexpr std::string_view kNames[] = {"now", "transaction_timestamp", "statement_timestamp"};
  const bool since_today = function.name == "age" && function.arguments.size() == 1;
  return since_today || function.volatility == 'v' || std::ranges::count(kNames, function.name) > 0;
}

void AskFunctions(Random& random, int rounds, std::vector<Question>& out) {
  for (const Function& function : AllFunctions()) {
    if (function.set || IsOfTheMoment(function)) continue;
    for (int i = 0; i < rounds; ++i) {
      const auto literals = DrawAll(function.arguments, random);
      if (!literals) break;
      out.push_back(
          {fmt::format("pg_catalog.{}({})", QuoteIdentifier(function.name), Shown(*literals)),
           Answer([&] { return testing::CallFunction(function.name, *literals); }), function.name});
    }
  }
}

/// With arguments of the declared types, since only a catalog can resolve these names.
void AskExtensionFunctions(Random& random, int rounds, std::vector<Question>& out) {
  for (const Function* const function : testing::PureExtensionFunctions()) {
    if (function->set || function->variadic || IsOfTheMoment(*function) ||
        FindType(function->result)->category == 'P' || function->oid >= kVectorOids) {
      continue;
    }
    for (int i = 0; i < rounds; ++i) {
      auto literals = DrawAll(function->arguments, random);
      if (!literals || !std::ranges::equal(*literals, function->arguments, {}, &Literal::type))
        continue;
      out.push_back(
          {fmt::format("public.{}({})", QuoteIdentifier(function->name), Shown(*literals)),
           Answer([&] { return testing::CallFunction(*function, *literals); }), function->name});
    }
  }
}

void AskOperators(Random& random, int rounds, std::vector<Question>& out) {
  for (const Operator& row : AllOperators()) {
    std::vector<Oid> declared{row.left, row.right};
    if (row.left == 0) declared.erase(declared.begin());
    for (int i = 0; i < rounds; ++i) {
      const auto literals = DrawAll(declared, random);
      if (!literals) break;
      const std::string left = row.left == 0 ? "" : Shown((*literals)[0]) + " ";
      out.push_back({fmt::format("{}{} {}", left, row.name, Shown(literals->back())),
                     Answer([&] { return testing::CallOperator(row.name, *literals); }), row.name});
    }
  }
}

void AskCasts(Random& random, int rounds, std::vector<Question>& out) {
  const std::vector<Type> types = testing::AllTypesWithExtensions();
  for (const Type& from : types) {
    for (const Type& to : types) {
      if (PeerLiteralsOf(from.oid).empty() || PeerLiteralsOf(to.oid).empty()) continue;
      if (to.oid == type_oid::kUnknown) continue;
      const int count = CanCast(from.oid, to.oid, CastContext::kExplicit) ? rounds : 1;
      for (int i = 0; i < count; ++i) {
        const auto literal = Draw(from.oid, random);
        out.push_back({fmt::format("({})::\"{}\"", Shown(*literal), to.name),
                       Answer([&] { return testing::CallCast(*literal, to.oid); }), "::"});
      }
    }
  }
}

using Choices = std::initializer_list<std::string_view>;

std::string OneOf(Choices choices, Random& random) {
  return std::string(choices.begin()[random.Below(choices.size())]);
}

std::string DrawDate(Random& random) {
  const std::string year = OneOf({"1999", "99", "02", "2024", "0097", "12345", "0"}, random),
                    month = OneOf({"01", "2", "12", "13"}, random),
                    name = OneOf({"Jan", "february", "SEPT", "dec"}, random),
                    day = OneOf({"08", "1", "29", "31", "32"}, random);
  return fmt::format(
      fmt::runtime(OneOf({"{0}-{1}-{3}", "{1}/{3}/{0}", "{3}.{1}.{0}", "{2} {3}, {0}",
                          "{3}-{2}-{0}", "{0}-{2}-{3}", "{2}-{3}-{0}", "Tue {3} {2} {0}",
                          "{0} {1} {3}", "{0}-{1}", "19990108", "990108", "2024.060", "J2451187"},
                         random)),
      year, month, name, day);
}

std::string DrawTime(Random& random) {
  return OneOf({"04:05", "4:05:06", "16:05:06.789", "040506", "12:00 am", "04:05 PM", "13:00 pm",
                "24:00", "23:59:60", "25:00", "10:61", "23:59:59.9999999", "040506.5"},
               random) +
         OneOf({"", "", "Z", "+02", " -0530", " -8:00:10", " PST", " MET DST", "+16", " UTC+3",
                " us/eastern", " Europe/Berlin", " Mars/Olympus"},
               random);
}

std::string DrawInterval(Random& random) {
  if (random.Chance(0.3)) {
    return "P" +
           OneOf({"", "1Y2M", "-1.5W", "0.5M3D", "0002-10-15", "00021015", "2", "1S"}, random) +
           OneOf({"", "T", "T4H5M6.7S", "T-0.1H", "T10:30", "T103020", "T1D"}, random);
  }
  std::string text = OneOf({"", "", "@ "}, random);
  for (std::uint64_t terms = 1 + random.Below(3); terms > 0; --terms) {
    text += OneOf({"", "", "-", "+"}, random);
    text +=
        OneOf({"1 year", "1.5 mons", "2 weeks", "0.7 days", "3d", "36 hours", "90 min", "1.25 s",
               "7 ms", "2 decades", "4:05", "4:05:06.5", "1:60", "1-2", "1-12", "5", "3 eons"},
              random);
    text += ' ';
  }
  return text + OneOf({"", "", "", "ago"}, random);
}

/// Literals of dates, times and intervals in many notations, read and written in each style.
void AskTimeLiterals(Random& random, int rounds, std::vector<Question>& out) {
  const auto pick = [&](Choices choices) { return choices.begin()[random.Below(choices.size())]; };
  const auto ask = [&](Oid type, const std::string& text) {
    TextStyle style = testing::ContextForTests().style;
    style.date_style = pick({"ISO, MDY", "ISO, YMD", "SQL, DMY", "Postgres, MDY", "German, DMY"});
    style.interval_style = pick({"postgres", "postgres_verbose", "sql_standard", "iso_8601"});
    if (type != type_oid::kTimetz)
      style.time_zone = pick({"UTC", "America/Los_Angeles", "<+02>-02", "+03:30"});
    const auto value = FromText(type, -1, text, style);
    out.push_back({Shown({type, text}),
                   value ? FormatType(type, -1) + ":" + ToText(type, *value, style)
                         : "!" + std::string(value.error().state),
                   FindType(type)->name, style, true, text});
  };
  for (int i = 0; i < rounds; ++i) {
    ask(type_oid::kDate, DrawDate(random) + OneOf({"", "", " BC"}, random));
    const std::string date = DrawDate(random);
    ask(type_oid::kTimestamptz, date + " " + DrawTime(random));
    ask(type_oid::kTimestamp, "2021-03-28T" + DrawTime(random));
    ask(type_oid::kTimetz, DrawTime(random));
    ask(type_oid::kInterval, DrawInterval(random));
  }
}

/// Calls whose arguments have a grammar, or whose every digit is computed.
void AskStructuredCalls(Random& random, int rounds, std::vector<Question>& out) {
  const auto ask = [&](std::string_view name, const std::vector<Literal>& literals) {
    out.push_back({fmt::format("pg_catalog.{}({})", QuoteIdentifier(name), Shown(literals)),
                   Answer([&] { return testing::CallFunction(name, literals); }), name});
    out.back().input = literals.back().text;
  };
  const auto text_of = [&](Choices pieces) {
    Literal literal{type_oid::kText};
    for (std::uint64_t left = random.Below(6); left > 0; --left)
      literal.text += OneOf(pieces, random);
    return literal;
  };
  const auto decimal = [&](Oid type) {
    const std::uint64_t digits = random.Below(2000), scale = random.Below(5);
    return Literal{type, fmt::format("{}e-{}", digits, scale)};
  };
  constexpr std::pair<std::string_view, std::string_view> kFields[] = {
      {"YYYY", "2024"}, {"YY", "71"},   {"YYY", "519"},   {"Y,YYY", "1,999"}, {"CC", "21"},
      {"MM", "02"},     {"Mon", "sep"}, {"MONTH", "May"}, {"RM", "viii"},     {"DD", "30"},
      {"DDth", "3rd"},  {"Dy", "Thu"},  {"HH24", "23"},   {"HH", "12"},       {"MI", "07"},
      {"SS", "59"},     {"MS", "25"},   {"FF2", "129"},   {"P.M.", "p.m."},   {"BC", "bc"},
      {"TZH", "-05"},   {"TZM", "30"}};
  for (int i = 0; i < rounds; ++i) {
    Literal text{type_oid::kText}, format{type_oid::kText, OneOf({"", "", "", "FX"}, random)};
    for (std::uint64_t left = 1 + random.Below(4); left > 0; --left) {
      const auto& [pattern, value] = kFields[random.Below(std::size(kFields))];
      const std::string gap = OneOf({" ", "-", "/", "  ", " - ", "x"}, random);
      format.text += std::string(pattern) + gap;
      text.text += std::string(value) + (random.Chance(0.8) ? gap : " ");
    }
    ask("to_timestamp", {text, format});
    ask(random.Chance(0.5) ? "textlike" : "texticlike",
        {text_of({"a", "b", "é", "É", "%"}), text_of({"a", "é", "%", "%", "_", "\\%"})});
    ask("similar_to_escape",
        {text_of({"a", "%", "_", "(", ".", "\\\"", "\\a", "[^%]", "[[:alpha:]_]"})});
    const Literal words = text_of({"é", "Ж", "ß", "ǆ", "İ", "a", "B", " ", "1", "-", "Σ", "中"});
    for (const std::string_view name : {"lower", "upper", "initcap"}) ask(name, {words});
    ask("power", {decimal(type_oid::kNumeric),
                  {type_oid::kNumeric, OneOf({"2", "17", "-3", "0.5", "-2.75", "100"}, random)}});
    ask("log", {decimal(type_oid::kNumeric), decimal(type_oid::kNumeric)});
    ask(random.Chance(0.5) ? "exp" : "ln", {decimal(type_oid::kNumeric)});
    ask(random.Chance(0.5) ? "interval_mul" : "interval_div",
        {{type_oid::kInterval,
          OneOf({"1 mon", "41 mons 12 days 360:00", "-7 mons 5 days -0:00:01"}, random)},
         decimal(type_oid::kFloat8)});
  }
}

/// Addresses and amounts in many notations.
void AskScalarLiterals(Random& random, int rounds, std::vector<Question>& out) {
  const auto ask = [&](Oid type, const std::string& text) {
    out.push_back({Shown({type, text}), testing::CallCast({type_oid::kUnknown, text}, type),
                   FindType(type)->name});
    out.back().input = text;
  };
  const auto joined = [&](std::uint64_t count, Choices parts, std::string_view separator) {
    std::string text = OneOf(parts, random);
    while (--count > 0) text.append(separator).append(OneOf(parts, random));
    return text;
  };
  for (int i = 0; i < rounds; ++i) {
    const Oid type = random.Chance(0.5) ? type_oid::kInet : type_oid::kCidr;
    ask(type,
        joined(1 + random.Below(5), {"0", "0", "10", "128", "224", "007", "255", "256"}, ".") +
            OneOf({"", "", "/0", "/8", "/17", "/32", "/33", "/"}, random));
    std::string ipv6 = joined(1 + random.Below(4), {"0", "0", "1", "ffff", "aB", "12345"}, ":");
    ipv6 += OneOf({":", "::", "::"}, random);
    ipv6 += joined(1 + random.Below(4), {"0", "0", "0", "1", "ffff"}, ":");
    ask(type, ipv6 + OneOf({"", "", ":1.2.3.4", "/64", "/128", "/129"}, random));
    const std::string separator = OneOf({":", "-", ".", ""}, random);
    ask(random.Chance(0.5) ? type_oid::kMacaddr : type_oid::kMacaddr8,
        random.Chance(0.5) ? joined(6 + random.Below(3), {"00", "1f", "A0", "ff"}, separator)
                           : joined(2 + random.Below(3), {"001f", "A0ff", "123456"}, separator));
    ask(type_oid::kMoney, OneOf({"", "$", " -$", "$-", "(", "+"}, random) +
                              joined(1 + random.Below(4), {"0", "19", "995", ",", "."}, "") +
                              OneOf({"", "", ")", " $", "-", "x"}, random));
  }
}

std::string DrawJsonPredicate(Random& random, int depth);

std::string DrawJsonExpression(Random& random, int depth, bool in_filter) {
  if (random.Chance(0.2))
    return OneOf({"1", "2.5", "0", "\"x\"", "null", "true", "$v", "\"2021-05-06\".datetime()"},
                 random);
  if (depth < 2 && random.Chance(0.15)) {
    const std::string left =
        random.Chance(0.3) ? "" : DrawJsonExpression(random, depth + 1, in_filter);
    const std::string sign =
        left.empty() ? OneOf({"+", "-"}, random) : OneOf({"+", "-", "*", "/", "%"}, random);
    return fmt::format("{} {} {}", left, sign, DrawJsonExpression(random, depth + 1, in_filter));
  }
  std::string path = in_filter && random.Chance(0.8) ? "@" : "$";
  for (std::uint64_t steps = random.Below(3); steps > 0; --steps) {
    path += depth < 2 && random.Chance(0.25)
                ? fmt::format(" ? ({})", DrawJsonPredicate(random, depth + 1))
                : OneOf({".a", ".a", ".b", ".*", "[*]", "[*]", "[0]", "[last]", "[1 to 2, 0]",
                         ".**", ".**{1 to 2}", ".**{last}"},
                        random);
  }
  if (random.Chance(0.75)) return path;
  return path + OneOf({".type()", ".size()", ".double()", ".abs()", ".floor()", ".ceiling()",
                       ".keyvalue()", ".datetime()"},
                      random);
}

/// Within a filter unless `depth` is 0.
std::string DrawJsonPredicate(Random& random, int depth) {
  if (random.Chance(0.25)) {
    const std::string left = DrawJsonPredicate(random, depth),
                      right = DrawJsonPredicate(random, depth);
    return fmt::format(
        fmt::runtime(OneOf({"{} && {}", "{} || {}", "!({})", "({}) is unknown"}, random)), left,
        right);
  }
  const std::string left = DrawJsonExpression(random, depth + 1, depth > 0);
  const std::string right = DrawJsonExpression(random, depth + 1, depth > 0);
  return fmt::format(
      fmt::runtime(OneOf({"{} == {}", "{} != {}", "{} < {}", "{} >= {}", "exists({})",
                          "{} starts with \"x\"", "{} like_regex \"^Y$\" flag \"im\""},
                         random)),
      left, right);
}

void AskJsonpaths(Random& random, int rounds, std::vector<Question>& out) {
  using namespace type_oid;
  for (int i = 0; i < rounds; ++i) {
    const std::string mode = OneOf({"", "", "strict "}, random);
    const Literal path{kJsonpath,
                       mode + (random.Chance(0.3) ? DrawJsonPredicate(random, 0)
                                                  : DrawJsonExpression(random, 0, false))};
    const std::vector<Literal> call = {
        {kJsonb, OneOf({R"({"a": [1, 2.50, -3.5], "b": {"a": "x", "b": [{"a": 0}, null]}})",
                        R"([{"a": 1, "b": 1.0}, {"a": [2, "2.5"]}, [3, [0]], "x\ny", true])",
                        R"({"a": "2021-05-06", "b": ["2021-05-06 00:00:00+02", )"
                        R"("10:11:12.5", "2021-05-05T23:00:00"]})",
                        R"({"a": {"b": {}}, "b": []})", "[-1, 10, 0.5]", "2"},
                       random)},
        path,
        {kJsonb,
         OneOf({R"({"v": 1})", R"({"v": [1, {"a": "x"}]})", R"({"v": null})", "{}"}, random)},
        {kBool, OneOf({"t", "f"}, random)}};
    const std::string_view name =
        std::array{"jsonb_path_query_array", "jsonb_path_query_array_tz", "jsonb_path_query_first",
                   "jsonb_path_exists", "jsonb_path_match"}[random.Below(5)];
    out.push_back({fmt::format("{}({})", name, Shown(call)),
                   Answer([&] { return testing::CallFunction(name, call); }), name});
    if (i % 4 == 0) out.push_back({Shown(path), testing::CallCast(path, kJsonpath), "jsonpath"});
  }
}

/// What PostgreSQL says to each, in order.
std::vector<std::string> AskPostgres(const std::vector<Question>& questions) {
  const std::filesystem::path folder = ::testing::TempDir();
  const std::string in = folder / "sql_types_questions.sql", out = folder / "sql_types_answers";
  std::ofstream script(in);
  script << R"(set extra_float_digits = 1; set client_min_messages = error;
create extension citext; create extension hstore; create extension ltree; create extension pgcrypto;
create extension pg_trgm; create extension unaccent; create extension btree_gist;
create extension btree_gin;
create table asked (n serial, question text, dates text, spans text, zone text);
create function answer(question text, dates text, spans text, zone text)
returns text language plpgsql as $$
declare type text; result text;
begin
  perform set_config('datestyle', dates, true), set_config('intervalstyle', spans, true),
    set_config('timezone', zone, true);
  execute 'select pg_typeof(x), x::text from (select ' || question || ' as x) q' into type, result;
  return type || ':' || coalesce(result, 'NULL');
exception when others then return '!' || sqlstate;
end $$;
copy asked (question, dates, spans, zone) from stdin;
)";
  for (const Question& question : questions) {
    for (const char c : question.expression) script << (c == '\\' ? "\\\\" : std::string(1, c));
    const TextStyle& style = question.style;
    script << fmt::format("\t{}\t{}\t{}\n", style.date_style, style.interval_style,
                          style.time_zone);
  }
  script << "\\.\nselect encode(textsend(answer(question, dates, spans, zone)), 'hex')"
            " from asked order by n;\n";
  script.close();
  const std::string command =
      "src/sql/types/testing/postgres.sh <" + in + " >" + out;  // Tests run at the project's root.
  EXPECT_EQ(std::system(command.c_str()), 0);
  std::vector<std::string> answers;
  std::ifstream lines(out);
  for (std::string line; std::getline(lines, line);) {
    const auto bytes = FromText(type_oid::kBytea, -1, "\\x" + line, {});
    answers.push_back(bytes ? bytes->text() : line);
  }
  return answers;
}

/// Outside the documented notations of a macaddr, PostgreSQL takes a hyphen for an octet's sign.
bool HasMisplacedHyphen(const std::string& address) {
  return address.contains('-') &&
         !RE2::FullMatch(address, R"(\w+(-\w+){5}|\w{4}(-\w{4}){2}|\w{6}-\w{6})");
}

/// PostgreSQL converts a year, a fraction of a second or a day's name when it reads it, and
/// compares a repetition of the field with the converted value.
bool RepeatsConvertedField(std::string_view format) {
  using enum TimePattern::Kind;
  const auto patterns = ReadTimeTemplate(format);
  const auto repeats = [&](auto... kinds) {
    return (std::ranges::count(*patterns, kinds, &TimePattern::kind) + ...) > 1;
  };
  return patterns && (repeats(kYear, kYearComma) || repeats(kMillisecond) ||
                      repeats(kFraction, kMicrosecond) || repeats(kDayName, kDayShort));
}

/// Differences that follow from the form of an input, whatever its values are.
bool IsQuirkOfTheirParser(const Question& question, const std::string& theirs) {
  if (question.about == "macaddr")
    return question.ours == "!22P02" && HasMisplacedHyphen(question.input);
  // Without a year it does not check the length of February, and goes on into March of 1 BC.
  if (question.about == "to_timestamp" && question.ours == "!22008")
    return !question.input.contains('Y') && RE2::PartialMatch(theirs, ":0001-03-.* BC");
  if (question.ours.starts_with('!')) return false;
  // It loses the fraction of a day that follows a time with colons.
  if (question.about == "interval")
    return !theirs.starts_with('!') && RE2::PartialMatch(question.input, R"(:.*\.\d+ days?)");
  if (theirs != "!22007") return false;
  if (question.about == "to_timestamp") return RepeatsConvertedField(question.input);
  // It rejects some zones after a time that has a fraction and no colons.
  return question.about == "timetz" && RE2::FullMatch(question.input, R"(\d+\.\d+ .+)");
}

bool IsMeantInSpecialCases(const Question& question, const std::string& theirs) {
  const auto about = [&](std::string_view text) { return question.expression.contains(text); };
  // A literal there is a bytea, as it was before there were bit strings.
  if (question.about == "get_bit" && !about("::\"bit\"") && !about("::\"bytea\"")) return true;
  // Only the sign of a three-way comparison is defined.
  const auto sign = [](std::string_view answer) {
    return answer.starts_with("integer:-")  ? "-"
           : answer == "integer:0"          ? "0"
           : answer.starts_with("integer:") ? "+"
                                            : answer;
  };
  if (question.about.ends_with("cmp") && sign(question.ours) == sign(theirs)) return true;
  // Its division traps.
  if (question.ours == "!22003" && theirs == "!22P01") return true;
  // It has pg_trgm's operators on texts too.
  if ((question.about == "%" || question.about == "<->") && !about("::")) return true;
  // It cannot negate the least bigint to subtract it from an address.
  if ((question.about == "-" || question.about == "inetmi_int8") &&
      about(std::to_string(INT64_MIN)) &&
      (question.ours.starts_with("inet:") || theirs.starts_with("inet:")))
    return true;
  // The catalog parses qualified names, and there is none here.
  if (question.ours == "!42704" &&
      (theirs == "!42602" || theirs == "!3F000" || theirs == "!42601" || theirs == "!0A000"))
    return true;
  // The literal of another type may have several faults.
  if (question.about == "::" && question.ours.starts_with("!220") && theirs.starts_with("!22") &&
      (about("::\"oid\"") || about("::\"time")))
    return true;
  if (question.about == "pg_column_size") return true;  // Values are stored in another way.
  return false;
}

/// Differences that are meant: README.md says why. Each is a rule, and none names a drawn value.
bool IsMeant(const Question& question, const std::string& theirs) {
  const auto about = [&](std::string_view text) { return question.expression.contains(text); };
  if (question.ours == "!0A000") return true;  // Refused by name.
  // It has more types, and so more that a literal may be.
  if (theirs == "!42725") return true;
  // Its answers are what is left after an overflow.
  if (question.ours == "!22008" && (question.about == "age" || question.about == "make_interval")) {
    return true;
  }
  if (question.ours == "!22003" && (about("int2_sum(") || about("int4_sum("))) return true;
  if (IsMeantInSpecialCases(question, theirs) || IsQuirkOfTheirParser(question, theirs))
    return true;
  // Its negation of the least integer overflows.
  if ((question.about == "right" || question.about == "index") && about(std::to_string(INT32_MIN)))
    return true;
  // What is no date may be no time zone either, and what is no zone's name may be one by POSIX.
  if (question.ours == "!22007" && theirs == "!22023") return true;
  if (question.about == "timezone" && question.ours == "!22023") return true;
  // A drawn literal may have several faults, and the two find them in another order.
  if (question.styled && question.ours.starts_with("!220") && theirs.starts_with("!220")) {
    return true;
  }
  // Its estimate of the weight of a power of ten may be off by one, which adds or drops a last
  // zero.
  if ((question.about == "^" || question.about == "power" || question.about == "pow" ||
       question.about == "numeric_power") &&
      theirs.contains('.') && (question.ours == theirs + "0" || question.ours + "0" == theirs))
    return true;
  // There, three literals may also be a text, a pattern and its escape character.
  if (question.about == "substring" && theirs == "text:NULL") return true;
  // A "char" of 0 in a text ends it.
  return theirs == "!XX000" || theirs.ends_with('\0');
}

TEST(PostgresPeer, AnswersAreTheSame) {
  const char* const more = std::getenv("COTERIE_PEER_ROUNDS");
  const int rounds = more != nullptr ? std::atoi(more) : 1;
  const std::pair<void (*)(Random&, int, std::vector<Question>&), int> askers[] = {
      {AskFunctions, 6},        {AskOperators, 8},         {AskCasts, 2},
      {AskTimeLiterals, 300},   {AskStructuredCalls, 150}, {AskExtensionFunctions, 6},
      {AskScalarLiterals, 150}, {AskJsonpaths, 1200}};
  std::vector<Question> questions;
  for (const auto& [ask, count] : askers) {
    // More rounds ask other questions. A new function does not change those of the other kinds.
    Random random(static_cast<std::uint64_t>(rounds));
    ask(random, count * rounds, questions);
  }
  const auto answers = AskPostgres(questions);
  ASSERT_EQ(answers.size(), questions.size());
  std::map<std::string_view, int> shown;
  int different = 0;
  for (std::size_t i = 0; i < questions.size(); ++i) {
    const Question& question = questions[i];
    if (question.ours == answers[i] || IsMeant(question, answers[i])) continue;
    ++different;
    if (++shown[question.about] <= 12) {
      ADD_FAILURE() << question.expression << " in " << question.style.date_style
                    << "\n  here:       " << question.ours << "\n  PostgreSQL: " << answers[i];
    }
  }
  EXPECT_EQ(different, 0) << "of " << questions.size();
}

}  // namespace
}  // namespace coterie::sql
