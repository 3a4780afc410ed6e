#include "sql/run/constraints/exclusion_layout.h"

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {

namespace {

/// What follows a group: the locks of cells, and the first bytes of AppendKey.
constexpr char kBeforeCell = '\0', kBeforeValue = '\1', kBeforeNull = '\2';

bool IsGroupPart(const catalog::IndexPart& part) { return part.exclusion_operator() == "="; }

std::optional<std::size_t> SortingPartOf(const catalog::Index& index, std::span<const Oid> types) {
  for (int i = 0; i < index.parts_size(); ++i) {
    const auto at = static_cast<std::size_t>(i);
    if (index.parts(i).exclusion_operator() == "&&" && IsRange(RepresentationOf(types[at])))
      return at;
  }
  return std::nullopt;
}

std::string ExclusionGroupOf(const catalog::Index& index, std::span<const Oid> types,
                             std::span<const Datum> values) {
  std::string key = ExclusionEntriesPrefix(index);
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (IsGroupPart(index.parts(static_cast<int>(i)))) AppendKey(types[i], values[i], false, key);
  }
  return key;
}

/// The key after those of all ranges that begin before `set` ends.
std::string EndOfOverlapping(std::string key, Oid type, const RangeSet& set) {
  const RangeBound& upper = set.upper();
  if (upper.infinite()) return key + kBeforeNull;
  // The last, or else the first, of all ranges that begin with the bound's value.
  Range next{.lower = {.value = upper.value, .inclusive = true, .lower = true}};
  if (!upper.inclusive) next.upper = {.value = upper.value, .inclusive = true};
  AppendKey(type, Datum(PackRanges({.kind = set.kind, .ranges = {next}})), false, key);
  return upper.inclusive ? PrefixEnd(key) : key;
}

}  // namespace

ExclusionEntry ExclusionEntryOf(const TableRules::Entry& rule, std::span<const Datum> values,
                                std::string_view row_key) {
  std::vector<Oid> types;
  types.reserve(rule.parts.size());
  for (const ExprPtr& part : rule.parts) types.push_back(part->type);
  ExclusionEntry out{.key = ExclusionGroupOf(*rule.index, types, values),
                     .value = EncodeEntry(row_key, EncodeValues(types, values))};
  if (const std::optional<std::size_t> at = SortingPartOf(*rule.index, types))
    AppendKey(types[*at], values[*at], false, out.key);
  out.key += row_key;
  return out;
}

std::string ExclusionLockKey(const std::string& group, const PositionCell& cell) {
  if (cell.depth == 0) return group;
  std::string key = group + kBeforeCell;
  AppendBigEndian(cell.first, sizeof(cell.first), key);
  return key + static_cast<char>(cell.depth);
}

ExclusionLayout::ExclusionLayout(const Table& table, const catalog::Index& index) : index_(index) {
  for (const catalog::IndexPart& part : index.parts()) {
    const Oid type = RepresentationOf(part.has_sort_key()    ? type_oid::kBytea
                                      : part.key_type() != 0 ? part.key_type()
                                      : part.column() != 0   ? table.types[part.column() - 1]
                                                             : part.type());
    types_.push_back(type);
    tests_.push_back(nullptr);
    if (IsGroupPart(part) || part.exclusion_operator() == "<>") continue;
    const SqlResult<FunctionCall> call = ResolveOperator(part.exclusion_operator(), type, type);
    if (call) tests_.back() = call->function;
  }
  sorted_by_ = SortingPartOf(index, types_);
  disjoint_ =
      sorted_by_ && std::ranges::count_if(index.parts(), IsGroupPart) + 1 == index.parts_size();
  for (const std::uint32_t column : index.include()) types_.push_back(table.types[column - 1]);
}

SqlResult<Row> ExclusionLayout::ValuesOf(std::string_view value) const {
  COT_ASSIGN(const IndexEntry entry, DecodeEntry(value));
  Row values(tests_.size());
  COT_TRY(DecodeValues(types_, entry.values, values));
  return values;
}

SqlResult<std::optional<ExclusionProbe>> ExclusionLayout::ProbeOf(ExclusionEntry entry) const {
  ExclusionProbe out;
  COT_ASSIGN(out.values, ValuesOf(entry.value));
  if (std::ranges::any_of(out.values, &Datum::is_null)) return std::nullopt;
  out.row_key = DecodeEntry(entry.value)->row_key;
  out.group = IsInverted(index_) ? ExclusionGroupOf(index_, types_, out.values)
                                 : entry.key.substr(0, entry.key.size() - out.row_key.size());
  out.floor = out.begin = out.group;
  out.end = PrefixEnd(out.group);
  if (sorted_by_) {
    const Oid type = types_[*sorted_by_];
    const RangeSet set = UnpackRanges(out.values[*sorted_by_].text());
    if (set.empty()) return std::nullopt;
    out.span = PositionsOf(set);
    out.floor = out.group + kBeforeValue;
    out.begin = disjoint_ ? entry.key.substr(0, entry.key.size() - out.row_key.size()) : out.floor;
    out.end = EndOfOverlapping(out.group, type, set);
  }
  out.entry = std::move(entry);
  return out;
}

SqlResult<bool> ExclusionLayout::Conflict(const Row& a, const Row& b,
                                          const CallContext& context) const {
  for (std::size_t i = 0; i < tests_.size(); ++i) {
    const catalog::IndexPart& part = index_.parts(static_cast<int>(i));
    if (IsGroupPart(part)) continue;
    if (a[i].is_null() || b[i].is_null()) return false;
    if (part.exclusion_operator() == "<>") {
      if (Compare(types_[i], a[i], b[i]) == 0) return false;
      continue;
    }
    if (tests_[i] == nullptr)
      return Refuse("XX001", "an exclusion constraint has an unknown operator");
    const Datum operands[] = {a[i], b[i]};
    const Oid types[] = {types_[i], types_[i]};
    COT_ASSIGN(const Datum holds, tests_[i]->call(operands, types, context));
    if (!holds.boolean()) return false;
  }
  return true;
}

}  // namespace coterie::sql
