#include "sql/plan/ordered.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "sql/plan/access.h"

namespace coterie::sql {

namespace {

constexpr double kPassing = 0.3;  ///< of the rows that a condition is about

struct Part {
  int column;  ///< from 0; -1: an expression
  bool descending;
};

/// What an index's entries are sorted by: those that are equal in it by the rows' own keys.
std::vector<Part> PartsOf(const Table& table, const catalog::Index& index) {
  std::vector<Part> out;
  for (const catalog::IndexPart& part : index.parts())
    out.push_back({static_cast<int>(part.column()) - 1, part.descending()});
  const catalog::Index* const primary = index.primary() ? nullptr : table.primary();
  if (primary == nullptr) return out;
  for (const catalog::IndexPart& part : primary->parts())
    out.push_back({static_cast<int>(part.column()) - 1, false});
  return out;
}

/// Whether rows that are the same in the first `equal` parts lie in that order, and whether from
/// their end on. nullopt: they do not. Requires: the index has at least `equal` parts.
std::optional<bool> IsTurned(const TableScan& scan, const catalog::Index& index, std::size_t equal,
                             std::span<const OrderKey> keys) {
  const std::vector<Part> parts = PartsOf(*scan.table, index);
  std::optional<bool> turned;
  std::size_t at = equal;
  for (const OrderKey& key : keys) {
    const Expr& value = *key.value;
    const bool slot = value.kind == Expr::Kind::kSlot && value.place.depth == 0;
    const int column = slot ? value.place.slot - scan.places.first : -1;
    // An index has NULLs behind all else, or before it where all is turned round.
    if (column < 0 || column >= scan.places.count || key.nulls_first != key.descending)
      return std::nullopt;
    const auto known = parts.begin() + static_cast<std::ptrdiff_t>(at);
    if (std::find_if(parts.begin(), known, [&](const Part& one) { return one.column == column; }) !=
        known) {
      continue;  // it decides nothing any more
    }
    if (at == parts.size() && scan.table->primary() != nullptr) break;  // no two rows are the same
    if (at == parts.size() || parts[at].column != column) return std::nullopt;
    const bool back = key.descending != parts[at].descending;
    if (turned.value_or(back) != back) return std::nullopt;
    turned = back;
    ++at;
  }
  return turned.value_or(false);
}

/// What the first columns of another index equal, if those are the scan's.
std::optional<std::vector<ExprPtr>> EqualIn(const catalog::Index& index, const TableScan& scan) {
  const std::vector<ExprPtr>& equal = scan.bounds.equal;
  std::vector<ExprPtr> out;
  for (int i = 0; std::cmp_less(i, equal.size()); ++i) {
    for (int n = 0; i < index.parts_size() && std::cmp_less(n, equal.size()); ++n) {
      const std::uint32_t column = scan.index->parts(n).column();
      if (column == 0 || column != index.parts(i).column()) continue;
      out.push_back(equal[static_cast<std::size_t>(n)]);
      break;
    }
  }
  return out.size() == equal.size() ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace

std::shared_ptr<const TableScan> InOrder(const TableScan& scan, const Source& source,
                                         std::span<const OrderKey> keys, double rows,
                                         double wanted) {
  const Bounds& bounds = scan.bounds;
  const catalog::Index* const own = scan.index != nullptr ? scan.index : scan.table->primary();
  if (own != nullptr && bounds.any == nullptr) {
    if (const auto turned = IsTurned(scan, *own, bounds.equal.size(), keys)) {
      auto out = std::make_shared<TableScan>(scan);
      if (*turned) out->index = own;
      out->reverse = *turned;
      return out;
    }
  }
  if (scan.sequential != nullptr) return InOrder(*scan.sequential, source, keys, rows, wanted);
  const bool ranges = bounds.any != nullptr || bounds.low != nullptr || bounds.high != nullptr;
  const double looks = wanted / (scan.condition.empty() ? 1 : kPassing) * (1 + kLookupCost);
  const bool pays = scan.index != nullptr || looks + 2 * kRequestCost < rows;
  if (ranges || !pays) return nullptr;
  for (const catalog::Index& index : scan.table->stored.indexes()) {
    if (&index == scan.index || !index.predicate().empty()) continue;
    std::optional<std::vector<ExprPtr>> equal = EqualIn(index, scan);
    if (!equal) continue;
    const auto turned = IsTurned(scan, index, equal->size(), keys);
    if (!turned) continue;
    auto out = std::make_shared<TableScan>(scan);
    out->index = &index;
    out->bounds.equal = std::move(*equal);
    out->part_types.clear();
    for (const catalog::IndexPart& part : index.parts())
      out->part_types.push_back(part.column() == 0 ? 0 : scan.table->types[part.column() - 1]);
    out->covered = !index.primary() && IsCovered(index, source);
    out->reverse = *turned;
    return out;
  }
  return nullptr;
}

}  // namespace coterie::sql
