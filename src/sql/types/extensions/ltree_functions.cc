// The functions and operators of ltree.
#include <algorithm>
#include <cstring>
#include <functional>
#include <utility>

#include "base/status.h"
#include "sql/types/extensions/builder.h"
#include "sql/types/extensions/ltree.h"
#include "sql/types/inverted/operator_classes.h"

namespace coterie::sql {

namespace {

constexpr Oid kLtreeArray = type_oid::kLtree + 1, kLqueryArray = type_oid::kLquery + 1;

/// All patterns of an array are parsed at once, and then take some tens of times their text.
constexpr std::size_t kPatternArrayBytesMax = 2U << 20U;

/// The elements of an array, or else the value alone. Errors: 2202E, 22004.
SqlResult<Arguments> OneOrElements(const Datum& value) {
  if (!value.is_array()) return Arguments(&value, 1);
  const Array& array = value.array();
  if (array.dimensions.size() > 1)
    return Refuse(state::kSubscript, "array must be one-dimensional");
  if (std::ranges::any_of(array.elements, &Datum::is_null))
    return Refuse(state::kNullNotAllowed, "array must not contain nulls");
  return Arguments(array.elements);
}

std::int64_t LevelsOfPath(std::string_view path) {
  return path.empty() ? 0 : std::ranges::count(path, '.') + 1;
}

bool IsAncestorPath(std::string_view above, std::string_view below) {
  return above.empty() ||
         (below.starts_with(above) && (below.size() == above.size() || below[above.size()] == '.'));
}

// Each of these returns the first of `paths` that passes the test; NULL: none does.

template <bool kAbove>
SqlResult<Datum> FirstRelative(Arguments paths, const Datum& other) {
  const auto found = std::ranges::find_if(paths, [&other](const Datum& path) {
    return kAbove ? IsAncestorPath(path.text(), other.text())
                  : IsAncestorPath(other.text(), path.text());
  });
  return found == paths.end() ? Datum() : *found;
}

/// `patterns`: one, or an array of which any may match.
template <class Pattern>
SqlResult<Datum> FirstMatchingPath(Arguments paths, const Datum& patterns) {
  COT_ASSIGN(const Arguments texts, OneOrElements(patterns));
  std::vector<Pattern> parsed;
  std::size_t bytes = 0;
  for (const Datum& text : texts) {
    bytes += text.text().size();
    if (texts.size() > 1 && bytes > kPatternArrayBytesMax)
      return Refuse(state::kTooLarge, "the array of patterns is too large");
    COT_ASSIGN(parsed.emplace_back(), Pattern::Parse(text.text()));
  }
  MatchBudget budget;
  for (const Datum& path : paths) {
    MatchedPath labels(path.text(), budget);
    for (const Pattern& pattern : parsed) {
      COT_ASSIGN(const bool matches, pattern.Matches(labels));
      if (matches) return path;
    }
  }
  return Datum();
}

using PathSearch = SqlResult<Datum> (*)(Arguments paths, const Datum& operand);

/// `kPaths`: the argument that is a path or an array of paths.
template <PathSearch kSearch, std::size_t kPaths = 0>
COT_EXTENSION_FUNCTION(FirstPathFound) {
  COT_ASSIGN(const Arguments paths, OneOrElements(a[kPaths]));
  return kSearch(paths, a[1 - kPaths]);
}

template <PathSearch kSearch, std::size_t kPaths>
COT_EXTENSION_FUNCTION(IsPathFound) {
  COT_ASSIGN(const Datum found, (FirstPathFound<kSearch, kPaths>(a, types, context)));
  return Datum(!found.is_null());
}

/// The labels from `begin` to before `end`. Error: 22023.
SqlResult<Datum> PartOfPath(const Labels& labels, std::int64_t begin, std::int64_t end) {
  if (begin < 0 || end < begin || begin >= std::ssize(labels) || end > INT32_MAX)
    return Refuse(state::kBadParameter, "invalid positions");
  const auto first = labels.begin() + begin;
  return Datum(
      fmt::format("{}", fmt::join(first, labels.begin() + std::min(end, std::ssize(labels)), ".")));
}

COT_EXTENSION_FUNCTION(PathBetween) {
  return PartOfPath(LabelsOfPath(a[0].text()), a[1].integer(), a[2].integer());
}

COT_EXTENSION_FUNCTION(PathFromOffset) {
  const Labels labels = LabelsOfPath(a[0].text());
  std::int64_t begin = a[1].integer();
  // PostgreSQL counts from the end a second time if the offset is still negative.
  for (int i = 0; i < 2 && begin < 0; ++i) begin += std::ssize(labels);
  if (a.size() == 2) return PartOfPath(labels, begin, std::ssize(labels));
  const std::int64_t length = a[2].integer();
  return PartOfPath(labels, begin, length + (length < 0 ? std::ssize(labels) : begin));
}

COT_EXTENSION_FUNCTION(PositionInPath) {
  const Labels labels = LabelsOfPath(a[0].text());
  std::int64_t from = a.size() > 2 ? a[2].integer() : 0;
  if (from < 0) from = std::max<std::int64_t>(from + std::ssize(labels), 0);
  if (from >= std::ssize(labels) || a[1].text().empty()) return Integer(-1);
  // With a dot at each end, only whole labels match.
  const std::string whole = "." + a[0].text() + ".", wanted = "." + a[1].text() + ".";
  const auto begin =
      whole.begin() + (labels[static_cast<std::size_t>(from)].data() - a[0].text().data());
  const void* const found =
      memmem(&*begin, static_cast<std::size_t>(whole.end() - begin), wanted.data(), wanted.size());
  if (found == nullptr) return Integer(-1);
  return Integer(std::count(whole.data(), static_cast<const char*>(found), '.'));
}

COT_EXTENSION_FUNCTION(PathLevels) { return Integer(LevelsOfPath(a[0].text())); }
COT_EXTENSION_FUNCTION(PathAsText) { return a[0]; }

COT_EXTENSION_FUNCTION(TextAsPath) {
  COT_TRY(CheckPath(a[0].text()));
  return a[0];
}

COT_EXTENSION_FUNCTION(ConcatenatePaths) {
  for (std::size_t i = 0; i < a.size(); ++i) {
    if (types[i] != type_oid::kLtree) COT_TRY(CheckPath(a[i].text()));
  }
  if (a[0].text().empty() || a[1].text().empty()) return a[0].text().empty() ? a[1] : a[0];
  const std::int64_t levels = LevelsOfPath(a[0].text()) + LevelsOfPath(a[1].text());
  if (std::cmp_less_equal(levels, kLabelsMax)) return Datum(a[0].text() + "." + a[1].text());
  return Refuse(state::kTooLarge,
                fmt::format("number of ltree levels ({}) exceeds the maximum allowed ({})", levels,
                            kLabelsMax));
}

/// The longest path that is a proper ancestor of all.
COT_EXTENSION_FUNCTION(CommonAncestorPath) {
  COT_ASSIGN(const Arguments paths, a.size() == 1 ? OneOrElements(a[0]) : a);
  const auto is_root = [](const Datum& path) { return path.text().empty(); };
  if (paths.empty() || std::ranges::any_of(paths, is_root)) return Datum();
  std::string_view common = paths[0].text();
  for (const Datum& path : paths)
    common = {common.begin(), std::ranges::mismatch(common, path.text()).in1};
  const std::size_t dot = common.rfind('.');
  return Datum::Text(common.substr(0, dot == std::string_view::npos ? 0 : dot));
}

/// PostgreSQL's result also tells how early the paths differ.
COT_EXTENSION_FUNCTION(PathOrder) {
  constexpr std::int64_t kWeight = 10;
  const Labels left = LabelsOfPath(a[0].text()), right = LabelsOfPath(a[1].text());
  const auto [x, y] = std::ranges::mismatch(left, right);
  std::int64_t difference = std::ssize(left) - std::ssize(right);
  if (x != left.end() && y != right.end()) {
    const bool is_prefix = x->starts_with(*y) || y->starts_with(*x);
    difference = is_prefix ? std::ssize(*x) - std::ssize(*y) : *x < *y ? -1 : 1;
  }
  return Integer(difference * kWeight * (left.end() - x + 1));
}

struct PathTestNames {
  std::string_view function;
  std::string_view sign;
  std::string_view plain_sign;  ///< the same operator, which PostgreSQL never serves by an index
};

/// The operators that test a path, or any path of an array, against an operand of type `other`.
/// `reversed` has the operands the other way round.
template <PathSearch kSearch>
void AddPathTest(ExtensionBuilder& out, Oid paths, Oid other, const PathTestNames& forward,
                 const PathTestNames& reversed) {
  out.AddOperators({forward.sign, forward.plain_sign}, forward.function, {paths, other},
                   type_oid::kBool, IsPathFound<kSearch, 0>);
  out.AddOperators({reversed.sign, reversed.plain_sign}, reversed.function, {other, paths},
                   type_oid::kBool, IsPathFound<kSearch, 1>);
}

void AddPathTests(ExtensionBuilder& out) {
  using namespace type_oid;
  constexpr PathSearch kAbove = FirstRelative<true>, kBelow = FirstRelative<false>,
                       kByPattern = FirstMatchingPath<PathPattern>,
                       kByCondition = FirstMatchingPath<LabelCondition>;
  AddPathTest<kAbove>(out, kLtree, kLtree, {"ltree_isparent", "@>", "^@>"},
                      {"ltree_risparent", "<@", "^<@"});
  AddPathTest<kByPattern>(out, kLtree, kLquery, {"ltq_regex", "~", "^~"},
                          {"ltq_rregex", "~", "^~"});
  AddPathTest<kByPattern>(out, kLtree, kLqueryArray, {"lt_q_regex", "?", "^?"},
                          {"lt_q_rregex", "?", "^?"});
  AddPathTest<kByCondition>(out, kLtree, kLtxtquery, {"ltxtq_exec", "@", "^@"},
                            {"ltxtq_rexec", "@", "^@"});
  AddPathTest<kAbove>(out, kLtreeArray, kLtree, {"_ltree_isparent", "@>", "^@>"},
                      {"_ltree_r_isparent", "<@", "^<@"});
  AddPathTest<kBelow>(out, kLtreeArray, kLtree, {"_ltree_risparent", "<@", "^<@"},
                      {"_ltree_r_risparent", "@>", "^@>"});
  AddPathTest<kByPattern>(out, kLtreeArray, kLquery, {"_ltq_regex", "~", "^~"},
                          {"_ltq_rregex", "~", "^~"});
  AddPathTest<kByPattern>(out, kLtreeArray, kLqueryArray, {"_lt_q_regex", "?", "^?"},
                          {"_lt_q_rregex", "?", "^?"});
  AddPathTest<kByCondition>(out, kLtreeArray, kLtxtquery, {"_ltxtq_exec", "@", "^@"},
                            {"_ltxtq_rexec", "@", "^@"});
  out.AddOperators({"?@>"}, "_ltree_extract_isparent", {kLtreeArray, kLtree}, kLtree,
                   FirstPathFound<kAbove>);
  out.AddOperators({"?<@"}, "_ltree_extract_risparent", {kLtreeArray, kLtree}, kLtree,
                   FirstPathFound<kBelow>);
  out.AddOperators({"?~"}, "_ltq_extract_regex", {kLtreeArray, kLquery}, kLtree,
                   FirstPathFound<kByPattern>);
  out.AddOperators({"?@"}, "_ltxtq_extract_exec", {kLtreeArray, kLtxtquery}, kLtree,
                   FirstPathFound<kByCondition>);
}

void AddPathFunctions(ExtensionBuilder& out) {
  using namespace type_oid;
  const std::vector<Oid> both = {kLtree, kLtree};
  out.AddOperators({"="}, "ltree_eq", both, kBool, CompareByTypeOrder<std::equal_to<>>);
  out.AddOperators({"<>"}, "ltree_ne", both, kBool, CompareByTypeOrder<std::not_equal_to<>>);
  out.AddOperators({"<"}, "ltree_lt", both, kBool, CompareByTypeOrder<std::less<>>);
  out.AddOperators({"<="}, "ltree_le", both, kBool, CompareByTypeOrder<std::less_equal<>>);
  out.AddOperators({">"}, "ltree_gt", both, kBool, CompareByTypeOrder<std::greater<>>);
  out.AddOperators({">="}, "ltree_ge", both, kBool, CompareByTypeOrder<std::greater_equal<>>);
  out.AddFunction("ltree_cmp", both, kInt4, PathOrder);
  out.AddOperators({"||"}, "ltree_addltree", both, kLtree, ConcatenatePaths);
  out.AddOperators({"||"}, "ltree_addtext", {kLtree, kText}, kLtree, ConcatenatePaths);
  out.AddOperators({"||"}, "ltree_textadd", {kText, kLtree}, kLtree, ConcatenatePaths);
  out.AddFunction("subltree", {kLtree, kInt4, kInt4}, kLtree, PathBetween);
  out.AddFunction("subpath", {kLtree, kInt4}, kLtree, PathFromOffset);
  out.AddFunction("subpath", {kLtree, kInt4, kInt4}, kLtree, PathFromOffset);
  out.AddFunction("index", both, kInt4, PositionInPath);
  out.AddFunction("index", {kLtree, kLtree, kInt4}, kInt4, PositionInPath);
  out.AddFunction("nlevel", {kLtree}, kInt4, PathLevels);
  out.AddFunction("ltree2text", {kLtree}, kText, PathAsText);
  out.AddFunction("text2ltree", {kText}, kLtree, TextAsPath);
  out.AddFunction("lca", {kLtreeArray}, kLtree, CommonAncestorPath);
  constexpr std::size_t kAncestorArgumentsMax = 8;
  for (std::size_t count = 2; count <= kAncestorArgumentsMax; ++count)
    out.AddFunction("lca", std::vector<Oid>(count, kLtree), kLtree, CommonAncestorPath);
}

}  // namespace

ExtensionDefinition LtreeExtension() {
  using namespace type_oid;
  ExtensionBuilder out(kLtreeOids, {.name = "ltree",
                                    .version = "1.2",
                                    .comment = "data type for hierarchical tree-like structures",
                                    .older_versions = {"1.1"},
                                    .objects = OperatorClassesOfExtension(kLtreeOids)});
  out.AddType({.oid = kLtree, .name = "ltree", .category = 'U'}, "_ltree", "ltree[]");
  out.AddType({.oid = kLquery, .name = "lquery", .category = 'U'}, "_lquery", "lquery[]");
  out.AddType({.oid = kLtxtquery, .name = "ltxtquery", .category = 'U'}, "_ltxtquery",
              "ltxtquery[]");
  out.AddIoFunctions<kLtree>({"ltree_in", "ltree_out", "ltree_recv", "ltree_send"});
  out.AddIoFunctions<kLquery>({"lquery_in", "lquery_out", "lquery_recv", "lquery_send"});
  out.AddIoFunctions<kLtxtquery>({"ltxtq_in", "ltxtq_out", "ltxtq_recv", "ltxtq_send"});
  AddPathFunctions(out);
  AddPathTests(out);
  return std::move(out).Finish();
}

}  // namespace coterie::sql
