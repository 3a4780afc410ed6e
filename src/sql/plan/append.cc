#include "sql/plan/append.h"

#include <algorithm>
#include <utility>

#include "sql/plan/bound_spans.h"

namespace coterie::sql {

namespace {

bool AreIndexesAlike(const catalog::Index& a, const catalog::Index& b) {
  const auto same_part = [](const catalog::IndexPart& x, const catalog::IndexPart& y) {
    return x.SerializeAsString() == y.SerializeAsString();
  };
  const bool plain =
      a.predicate().empty() && std::ranges::count(a.parts(), 0U, &catalog::IndexPart::column) == 0;
  // The same text may have been bound to other functions, unless both were copied from one index.
  // The migration converts one partition at a time.
  const bool same_meaning =
      plain || (a.parent() != 0 && a.parent() == b.parent() &&
                a.bindings().exact_text_rules() == b.bindings().exact_text_rules());
  return same_meaning && a.method() == b.method() && a.unique() == b.unique() &&
         a.primary() == b.primary() && a.records_values() == b.records_values() &&
         a.predicate() == b.predicate() && std::ranges::equal(a.include(), b.include()) &&
         std::ranges::equal(a.parts(), b.parts(), same_part);
}

/// The same scan of another table. Requires: HaveSameShape.
PlanPtr ScanLike(const PlanPtr& pattern, const TablePtr& table) {
  if (const auto* const several = dynamic_cast<const IndexUnion*>(pattern.get())) {
    auto out = std::make_shared<IndexUnion>(*several);
    for (PlanPtr& scan : out->scans) scan = ScanLike(scan, table);
    return out;
  }
  if (const auto* const extend = dynamic_cast<const Extend*>(pattern.get())) {
    auto out = std::make_shared<Extend>(*extend);
    out->inner = ScanLike(out->inner, table);
    return out;
  }
  const auto* const scan = dynamic_cast<const TableScan*>(pattern.get());
  if (scan == nullptr || scan->table == table) return pattern;
  auto out = std::make_shared<TableScan>(*scan);
  out->table = table;
  for (int i = 0; i < table->stored.indexes_size(); ++i) {
    if (&scan->table->stored.indexes(i) == scan->index) out->index = &table->stored.indexes(i);
  }
  return out;
}

}  // namespace

bool HaveSameShape(const Table& a, const Table& b) {
  const auto same_column = [](const catalog::Column& x, const catalog::Column& y) {
    return x.type() == y.type() && x.dropped() == y.dropped() && x.not_null() == y.not_null() &&
           x.name() == y.name();
  };
  return std::ranges::equal(a.stored.columns(), b.stored.columns(), same_column) &&
         std::ranges::equal(a.stored.indexes(), b.stored.indexes(), AreIndexesAlike);
}

std::vector<int> PruningStep::PartitionsFor(const Row& values, std::string_view zone) const {
  const std::string& prefix = keys.table->prefix;
  const auto behind_prefix = [&prefix](std::string_view key) {
    return key.starts_with(prefix) ? key.substr(prefix.size()) : std::string_view();
  };
  std::vector<int> out;
  for (const KeySpan& span : SpansOfBounds(keys, values, zone)) {
    map->AddOverlapping(behind_prefix(span.begin), behind_prefix(span.end), &out);
    if (out.size() <= 2 * map->partitions().size()) continue;
    std::ranges::sort(out);
    out.erase(std::ranges::unique(out).begin(), out.end());
    if (out.size() == map->partitions().size()) break;
  }
  std::ranges::sort(out);
  out.erase(std::ranges::unique(out).begin(), out.end());
  return out;
}

const Plan& Append::ScanOf(std::size_t member) const {
  scans_.resize(members.size());
  PlanPtr& scan = scans_[member];
  if (scan == nullptr) scan = ScanLike(patterns[members[member].pattern], members[member].table);
  return *scan;
}

std::string Append::Title() const { return merge_keys.empty() ? "Append" : "Merge Append"; }

std::vector<std::string> Append::Details() const {
  if (steps.empty()) return {};
  return {"Partition Pruning: at run time"};
}

std::vector<const Plan*> Append::Inner() const {
  std::vector<const Plan*> out;
  out.reserve(members.size());
  for (std::size_t i = 0; i < members.size(); ++i) out.push_back(&ScanOf(i));
  if (reverse) std::ranges::reverse(out);
  return out;
}

}  // namespace coterie::sql
