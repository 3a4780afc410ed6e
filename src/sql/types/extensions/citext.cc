// citext [PG15 §F.10]: text that is compared, ordered and matched by its lower case.
#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/status.h"
#include "sql/types/extensions/builder.h"
#include "sql/types/extensions/methods.h"
#include "sql/types/inverted/operator_classes.h"
#include "sql/types/letter_case.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// The difference of the first bytes that differ in lower case, as citext_cmp gives it.
int CompareIgnoringCase(Oid /*type*/, std::string_view a, std::string_view b) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : int{c}; };
  const auto is_ascii = [](char c) { return static_cast<unsigned char>(c) < 0x80; };
  std::size_t at = 0;
  for (; at < a.size() && at < b.size() && is_ascii(a[at]) && is_ascii(b[at]); ++at) {
    if (lower(a[at]) != lower(b[at])) return lower(a[at]) - lower(b[at]);
  }
  if (at == a.size() || at == b.size()) return int{a.size() > at} - int{b.size() > at};
  const std::string left = UnicodeLower(a.substr(at)), right = UnicodeLower(b.substr(at));
  const auto [x, y] = std::ranges::mismatch(left, right);
  if (x == left.end() || y == right.end()) return int{x != left.end()} - int{y != right.end()};
  return int{static_cast<unsigned char>(*x)} - int{static_cast<unsigned char>(*y)};
}

/// Calls the built-in function of that name whose arguments are as many texts.
SqlResult<Datum> CallWithTexts(std::string_view name, Arguments a, const CallContext& context) {
  const std::span<const Function> named = FunctionsNamed(name);
  const auto found = std::ranges::find_if(named, [&a](const Function& one) {
    return one.arguments.size() == a.size() &&
           std::ranges::count(one.arguments, type_oid::kText) == std::ssize(a);
  });
  COT_ASSERT(found != named.end());
  return found->call(a, found->arguments, context);
}

/// A built-in function that gives the right result for citext as it is.
template <Oid kFunction>
SqlResult<Datum> CallSameBuiltIn(Arguments a, Types /*types*/, const CallContext& context) {
  const Function& function = *FindFunction(kFunction);
  return function.call(a, function.arguments, context);
}

/// `a` may have flags after its `required` arguments. Case is ignored unless they have a "c".
SqlResult<Datum> CallIgnoringCase(std::string_view name, std::size_t required, Arguments a,
                                  const CallContext& context) {
  Row arguments(a.begin(), a.end());
  std::string flags = a.size() > required ? a[required].text() : "";
  if (!flags.contains('c')) flags += 'i';
  arguments.resize(required);
  arguments.emplace_back(std::move(flags));
  return CallWithTexts(name, arguments, context);
}

COT_EXTENSION_FUNCTION(CitextMatch) { return CallIgnoringCase("regexp_match", 2, a, context); }
COT_EXTENSION_FUNCTION(CitextMatches) { return CallIgnoringCase("regexp_matches", 2, a, context); }
COT_EXTENSION_FUNCTION(CitextReplaceMatch) {
  return CallIgnoringCase("regexp_replace", 3, a, context);
}
COT_EXTENSION_FUNCTION(CitextSplit) {
  return CallIgnoringCase("regexp_split_to_array", 2, a, context);
}
COT_EXTENSION_FUNCTION(CitextSplitToRows) {
  return CallIgnoringCase("regexp_split_to_table", 2, a, context);
}

COT_EXTENSION_FUNCTION(CitextPosition) {
  const Row lower = {Datum(UnicodeLower(a[0].text())), Datum(UnicodeLower(a[1].text()))};
  return CallWithTexts("strpos", lower, context);
}

// As in PostgreSQL, the replacement is that of regexp_replace, in which backslashes have a meaning.
COT_EXTENSION_FUNCTION(CitextReplace) {
  return CallWithTexts("regexp_replace", Row{a[0], a[1], a[2], Datum::Text("qgi")}, context);
}

COT_EXTENSION_FUNCTION(CitextSplitPart) {
  COT_ASSIGN(const Datum parts,
             CallWithTexts("regexp_split_to_array", Row{a[0], a[1], Datum::Text("qi")}, context));
  const Row& all = parts.array().elements;
  const std::int64_t number = a[2].integer();
  return number < 1 || number > std::ssize(all) ? Datum()
                                                : all[static_cast<std::size_t>(number) - 1];
}

COT_EXTENSION_FUNCTION(CitextTranslate) {
  COT_ASSIGN(
      const Datum first,
      CallWithTexts("translate", Row{a[0], Datum(UnicodeLower(a[1].text())), a[2]}, context));
  return CallWithTexts("translate", Row{first, Datum(UnicodeUpper(a[1].text())), a[2]}, context);
}

COT_EXTENSION_FUNCTION(CitextOrder) {
  return Integer(CompareIgnoringCase(types[0], a[0].text(), a[1].text()));
}
COT_EXTENSION_FUNCTION(CitextSmaller) { return Compare(types[0], a[0], a[1]) < 0 ? a[0] : a[1]; }
COT_EXTENSION_FUNCTION(CitextLarger) { return Compare(types[0], a[0], a[1]) > 0 ? a[0] : a[1]; }
COT_EXTENSION_FUNCTION(CitextHash) {
  return HashAsText(UnicodeLower(a[0].text()), a.subspan(1), context);
}

void AddCitextComparisons(ExtensionBuilder& out) {
  using namespace type_oid;
  const auto add = [&out](std::string_view sign, std::string_view name,
                          ExtensionBuilder::Call call) {
    out.AddOperators({sign}, name, {kCitext, kCitext}, kBool, call);
  };
  add("=", "citext_eq", CompareByTypeOrder<std::equal_to<>>);
  add("<>", "citext_ne", CompareByTypeOrder<std::not_equal_to<>>);
  add("<", "citext_lt", CompareByTypeOrder<std::less<>>);
  add("<=", "citext_le", CompareByTypeOrder<std::less_equal<>>);
  add(">", "citext_gt", CompareByTypeOrder<std::greater<>>);
  add(">=", "citext_ge", CompareByTypeOrder<std::greater_equal<>>);
  add("~<~", "citext_pattern_lt", CompareByTypeOrder<std::less<>>);
  add("~<=~", "citext_pattern_le", CompareByTypeOrder<std::less_equal<>>);
  add("~>~", "citext_pattern_gt", CompareByTypeOrder<std::greater<>>);
  add("~>=~", "citext_pattern_ge", CompareByTypeOrder<std::greater_equal<>>);
  out.AddFunction("citext_cmp", {kCitext, kCitext}, kInt4, CitextOrder);
  out.AddFunction("citext_pattern_cmp", {kCitext, kCitext}, kInt4, CitextOrder);
  out.AddFunction("citext_hash", {kCitext}, kInt4, CitextHash);
  out.AddFunction("citext_hash_extended", {kCitext, kInt8}, kInt8, CitextHash);
  out.AddAggregate(
      "min", out.AddFunction("citext_smaller", {kCitext, kCitext}, kCitext, CitextSmaller).oid);
  out.AddAggregate("max",
                   out.AddFunction("citext_larger", {kCitext, kCitext}, kCitext, CitextLarger).oid);
}

void AddCitextPatterns(ExtensionBuilder& out) {
  using namespace type_oid;
  constexpr Oid kIlike = 1633, kNotIlike = 1634, kMatchesFolded = 1238, kNoMatchFolded = 1239;
  for (const Oid pattern : {kCitext, kText}) {
    const std::vector<Oid> operands = {kCitext, pattern};
    out.AddOperators({"~~", "~~*"}, "texticlike", operands, kBool, CallSameBuiltIn<kIlike>);
    out.AddOperators({"!~~", "!~~*"}, "texticnlike", operands, kBool, CallSameBuiltIn<kNotIlike>);
    out.AddOperators({"~", "~*"}, "texticregexeq", operands, kBool,
                     CallSameBuiltIn<kMatchesFolded>);
    out.AddOperators({"!~", "!~*"}, "texticregexne", operands, kBool,
                     CallSameBuiltIn<kNoMatchFolded>);
  }
  for (std::vector<Oid> arguments : {std::vector{kCitext, kCitext}, {kCitext, kCitext, kText}}) {
    out.AddFunction("regexp_match", arguments, kTextArray, CitextMatch);
    out.AddFunction("regexp_matches", arguments, kTextArray, CitextMatches).set = true;
    out.AddFunction("regexp_split_to_array", arguments, kTextArray, CitextSplit);
    out.AddFunction("regexp_split_to_table", arguments, kText, CitextSplitToRows).set = true;
    arguments.push_back(kText);
    out.AddFunction("regexp_replace", arguments, kText, CitextReplaceMatch);
  }
  out.AddFunction("strpos", {kCitext, kCitext}, kInt4, CitextPosition);
  out.AddFunction("replace", {kCitext, kCitext, kCitext}, kText, CitextReplace);
  out.AddFunction("split_part", {kCitext, kCitext, kInt4}, kText, CitextSplitPart);
  out.AddFunction("translate", {kCitext, kCitext, kText}, kText, CitextTranslate);
}

void AddCitextCasts(ExtensionBuilder& out) {
  using namespace type_oid;
  constexpr Oid kPaddedToText = 401, kBoolToText = 2971, kInetToText = 730;
  out.AddCast(kCitext, kText, 'i');
  out.AddCast(kCitext, kVarchar, 'i');
  out.AddCast(kCitext, kBpchar, 'a');
  out.AddCast(kText, kCitext, 'a');
  out.AddCast(kVarchar, kCitext, 'a');
  const auto add = [&out](Oid source, ExtensionBuilder::Call call) {
    out.AddCast(source, kCitext, 'a', out.AddFunction("citext", {source}, kCitext, call).oid);
  };
  add(kBpchar, CallSameBuiltIn<kPaddedToText>);
  add(kBool, CallSameBuiltIn<kBoolToText>);
  add(kInet, CallSameBuiltIn<kInetToText>);
}

}  // namespace

constinit const TypeMethods kCitextMethods{
    .from_text = [](Oid, std::string_view text, const TextStyle&) -> SqlResult<std::string> {
      return std::string(text);
    },
    .sort_key = [](Oid, std::string_view value) { return UnicodeLower(value); },
    .compare = CompareIgnoringCase,
    .is_exact_in_key = [](Oid) { return false; }};

ExtensionDefinition CitextExtension() {
  constexpr Oid kDefaultCollationOfCitext = 100;
  ExtensionBuilder out(kCitextOids, {.name = "citext",
                                     .version = "1.6",
                                     .comment = "data type for case-insensitive character strings",
                                     .older_versions = {"1.4", "1.5"},
                                     .objects = OperatorClassesOfExtension(kCitextOids)});
  out.AddType({.oid = type_oid::kCitext,
               .name = "citext",
               .category = 'S',
               .collation = kDefaultCollationOfCitext},
              "_citext", "citext[]");
  out.AddIoFunctions<type_oid::kCitext>({"citextin", "citextout", "citextrecv", "citextsend"});
  AddCitextComparisons(out);
  AddCitextPatterns(out);
  AddCitextCasts(out);
  return std::move(out).Finish();
}

}  // namespace coterie::sql
