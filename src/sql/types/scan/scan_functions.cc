#include "sql/types/scan/scan_functions.h"

#include <algorithm>
#include <utility>

#include "sql/types/coercion.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"
#include "sql/types/times.h"

namespace coterie::sql {

namespace {

bool IsScanInteger(Oid type) {
  return type == type_oid::kInt2 || type == type_oid::kInt4 || type == type_oid::kInt8;
}
bool IsScanString(Oid type) {
  return type == type_oid::kText || type == type_oid::kVarchar || type == type_oid::kBpchar;
}
bool IsScanJson(Oid type) { return type == type_oid::kJson || type == type_oid::kJsonb; }

/// Its text is the same in every session.
bool HasFixedText(Oid type) {
  return IsScanInteger(type) || IsScanString(type) || type == type_oid::kBool ||
         type == type_oid::kNumeric;
}

/// Without timestamptz, whose functions read time zones.
bool IsScanScalar(Oid type) {
  return HasFixedText(type) || type == type_oid::kFloat4 || type == type_oid::kFloat8 ||
         type == type_oid::kBytea || type == type_oid::kDate || type == type_oid::kTime ||
         type == type_oid::kTimestamp || type == type_oid::kInterval;
}

/// Whether short arguments can make it slow.
bool MayBeSlow(const Function& function) {
  constexpr std::string_view kOfTexts[] = {"regex", "similar", "repeat", "pad"};
  constexpr std::string_view kOfNumerics[] = {"factorial", "pow", "exp", "log", "ln", "sqrt"};
  const auto is_named = [&](std::string_view part) { return function.name.contains(part); };
  const bool takes_regex = function.name == "substring" && function.arguments[1] == type_oid::kText;
  return takes_regex || std::ranges::any_of(kOfTexts, is_named) ||
         (function.result == type_oid::kNumeric && std::ranges::any_of(kOfNumerics, is_named));
}

bool IsValidScanInteger(Oid type, std::int64_t value) {
  switch (type) {
    case type_oid::kInt2:
      return std::in_range<std::int16_t>(value);
    case type_oid::kInt4:
      return std::in_range<std::int32_t>(value);
    case type_oid::kDate:
      return !IsFiniteDate(value) || CheckedDate(value).has_value();
    case type_oid::kTime:
      return value >= 0 && value <= kMicrosecondsADay;
    case type_oid::kTimestamp:
      return !IsFiniteTimestamp(value) || CheckedTimestamp(value).has_value();
    default:
      return true;
  }
}

}  // namespace

bool IsCalledInScans(const Function& function) {
  // These only read their documents, which need not be canonical.
  constexpr std::string_view kOfJson[] = {"_object_field",  "_object_field_text",
                                          "_array_element", "_array_element_text",
                                          "jsonb_exists",   "jsonb_contains"};
  if (function.volatility != 'i' || function.set || function.variadic || !function.strict ||
      function.arguments.size() > kScanArgumentsMax || IsExtensionMember(function.oid)) {
    return false;
  }
  const auto is_named = [&](std::string_view end) { return function.name.ends_with(end); };
  if (std::ranges::any_of(kOfJson, is_named)) return true;
  return IsScanScalar(function.result) && std::ranges::all_of(function.arguments, IsScanScalar) &&
         !MayBeSlow(function);
}

bool IsCastInScans(Oid from, Oid to, std::int32_t modifier, CastContext context) {
  if (!IsScanScalar(from) || !IsScanScalar(to)) return false;
  // A numeric's modifier has its precision above its scale, which is below 2^11 here.
  constexpr std::int32_t kNumericModifierMax = (1000 << 16) + 4;
  constexpr std::int32_t kLengthMax = 4096;
  const bool fits = to == type_oid::kNumeric
                        ? modifier >= (1 << 16) + 4 && modifier < kNumericModifierMax &&
                              ((modifier - 4) & 0xffff) <= 100
                        : IsScanString(to) && modifier > 4 && modifier <= kLengthMax;
  if (modifier != -1 && !fits) return false;
  const Pathway way = FindPathway(from, to, context);
  if (way.kind == Pathway::Kind::kText) return HasFixedText(from) && HasFixedText(to);
  if (way.kind == Pathway::Kind::kFunction) return way.function->volatility == 'i';
  return way.kind == Pathway::Kind::kSame;
}

std::optional<Datum> ScanArgumentOf(Oid type, ScanValue value) {
  if (!IsValidScanInteger(type, value.integer())) return std::nullopt;
  if ((IsScanString(type) || IsScanJson(type)) && !IsText(value.bytes())) return std::nullopt;
  if (!IsScanJson(type)) return DatumOfScanValue(type, value);
  SqlResult<Datum> checked = FromText(type_oid::kJson, -1, value.bytes(), {});
  if (!checked) return std::nullopt;
  return std::move(*checked);
}

Arithmetic IntegerArithmeticOf(const Function& function) {
  constexpr std::pair<std::string_view, Arithmetic> kEndings[] = {{"pl", Arithmetic::kAdd},
                                                                  {"mi", Arithmetic::kSubtract},
                                                                  {"mul", Arithmetic::kMultiply},
                                                                  {"div", Arithmetic::kDivide},
                                                                  {"mod", Arithmetic::kModulo}};
  if (function.arguments.size() != 2 || !std::ranges::all_of(function.arguments, IsScanInteger))
    return Arithmetic::kNone;
  for (const auto& [ending, arithmetic] : kEndings) {
    if (function.name.ends_with(ending)) return arithmetic;
  }
  return Arithmetic::kNone;
}

std::uint32_t DateComparisonOf(const Function& function) {
  constexpr std::string_view kNames[] = {"date_lt_timestamp", "date_eq_timestamp",
                                         "date_le_timestamp", "date_gt_timestamp",
                                         "date_ne_timestamp", "date_ge_timestamp"};
  const auto* const found = std::ranges::find(kNames, function.name);
  return found == std::end(kNames) ? 0 : static_cast<std::uint32_t>(found - kNames + 1);
}

std::optional<PlainLikePattern> PlainLikePattern::Of(std::string_view pattern) {
  constexpr std::size_t kPatternBytesMax = 256;
  if (pattern.size() > kPatternBytesMax || pattern.contains('_') || pattern.contains('\\'))
    return std::nullopt;
  PlainLikePattern out;
  for (std::size_t end = 0; end != std::string_view::npos;) {
    end = pattern.find('%');
    out.sections_.push_back(pattern.substr(0, end));
    pattern = pattern.substr(end + 1);
  }
  return out;
}

bool PlainLikePattern::Matches(std::string_view text) const {
  if (sections_.size() == 1) return text == sections_.front();
  if (!text.starts_with(sections_.front())) return false;
  text.remove_prefix(sections_.front().size());
  if (!text.ends_with(sections_.back())) return false;
  text.remove_suffix(sections_.back().size());
  for (std::size_t i = 1; i + 1 < sections_.size(); ++i) {
    // Preparing a search in linear time costs more than searching a short text.
    constexpr std::size_t kShortTextBytes = 128;
    const std::size_t at =
        text.size() <= kShortTextBytes ? text.find(sections_[i]) : FindText(text, sections_[i]);
    if (at == std::string_view::npos) return false;
    text.remove_prefix(at + sections_[i].size());
  }
  return true;
}

}  // namespace coterie::sql
