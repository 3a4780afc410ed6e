#include "sql/types/regex/variants.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "sql/types/extensions/extension.h"
#include "sql/types/jsonpath/jsonpath.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kRegexBodiesMax = 40;
constexpr std::size_t kVariantDialects = std::to_underlying(RegexDialect::kIcuClasses);

struct PatternVariants {
  std::vector<decltype(Function::call)> bodies;  ///< of the original functions
  std::map<Oid, Function> by_oid;
};
const PatternVariants& AllPatternVariants();

SqlResult<Datum> CallInDialect(std::size_t slot, Arguments a, Types types, CallContext context) {
  std::optional<PatternCache> for_call;
  context.patterns =
      &PatternsOf(static_cast<RegexDialect>(1 + (slot % kVariantDialects)),
                  context.patterns != nullptr ? *context.patterns : for_call.emplace());
  return AllPatternVariants().bodies[slot / kVariantDialects](a, types, context);
}

/// A body is a plain function pointer, so each pair of a body and a dialect needs its own.
template <std::size_t kSlot>
SqlResult<Datum> CallPatternSlot(Arguments a, Types types, const CallContext& context) {
  return CallInDialect(kSlot, a, types, context);
}
template <std::size_t... kSlots>
constexpr auto PatternSlots(std::index_sequence<kSlots...> /*slots*/) {
  return std::array{CallPatternSlot<kSlots>...};
}

bool TakesJsonpath(const Function& function) {
  return function.arguments.size() > 1 && function.arguments[1] == type_oid::kJsonpath;
}

void AddPatternVariants(const Function& original, PatternVariants* out) {
  static constexpr auto kSlots =
      PatternSlots(std::make_index_sequence<kRegexBodiesMax * kVariantDialects>());
  const auto body =
      static_cast<std::size_t>(std::ranges::find(out->bodies, original.call) - out->bodies.begin());
  if (body == out->bodies.size()) out->bodies.push_back(original.call);
  for (std::size_t i = 0; i < kVariantDialects; ++i) {
    Function variant = original;
    variant.oid += static_cast<Oid>(i + 1) * kVariantOidStep;
    variant.call = kSlots.at((body * kVariantDialects) + i);
    out->by_oid.emplace(variant.oid, variant);
  }
}

const PatternVariants& AllPatternVariants() {
  static const PatternVariants all = [] {
    PatternVariants out;
    for (const Function& one : AllFunctions()) {
      const bool is_substring = one.name == "substring" && one.arguments[1] == type_oid::kText;
      if (is_substring || one.name.contains("regex") || TakesJsonpath(one))
        AddPatternVariants(one, &out);
    }
    for (const Oid member : MembersOf(*FindAvailableExtension("citext"))) {
      const Function* const one = FindExtensionFunction(member);
      if (one != nullptr &&
          (one->name.contains("regex") || one->name == "replace" || one->name == "split_part")) {
        AddPatternVariants(*one, &out);
      }
    }
    return out;
  }();
  return all;
}

bool HasLikeRegex(JsonpathNode node) {
  for (; node; node = node.next()) {
    if (node.kind() == JsonpathKind::kLikeRegex || HasLikeRegex(node.first())) return true;
  }
  return false;
}

/// Whether it may have flags other than "g". Its other optional arguments are numbers.
bool MayHaveRegexFlags(const Function& function, std::span<const Datum* const> constants) {
  if (function.name.contains("icregex") || IsExtensionMember(function.oid % kVariantOidStep))
    return true;
  const std::size_t count = std::min(constants.size(), function.arguments.size());
  for (std::size_t i = function.name == "regexp_replace" ? 3 : 2; i < count; ++i) {
    const Datum* const flags = constants[i];
    if (function.arguments[i] == type_oid::kText &&
        (flags == nullptr || !flags->is_text() || flags->text() != "g")) {
      return true;
    }
  }
  return false;
}

}  // namespace

const Function* PatternVariant(const Function* function, RegexDialect dialect) {
  const std::map<Oid, Function>& all = AllPatternVariants().by_oid;
  const Oid original = function->oid % kVariantOidStep;
  if (!all.contains(original + kVariantOidStep)) return function;
  if (dialect == RegexDialect::kUnicode) return FindFunction(original);
  return &all.at(original + (std::to_underlying(dialect) * kVariantOidStep));
}

bool MayDifferByDialect(const Function& function, std::span<const Datum* const> constants) {
  if (function.name == "substring" && constants.size() == 3) return true;
  if (constants.size() < 2 || constants[1] == nullptr || !constants[1]->is_text()) return true;
  const std::string_view pattern = constants[1]->text();
  if (TakesJsonpath(function))
    return !IsJsonpath(pattern) || HasLikeRegex(JsonpathNode::RootOf(pattern));
  const bool has_options = pattern.starts_with("(?") && !pattern.starts_with("(?:");
  if (has_options || pattern.starts_with("***") || MayHaveRegexFlags(function, constants))
    return true;
  return pattern.contains('\\') || pattern.contains("[:");
}

}  // namespace coterie::sql
