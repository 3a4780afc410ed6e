#include "sql/catalog/inheritance.h"

#include <algorithm>
#include <map>
#include <utility>

namespace coterie::sql {

ColumnMap::ColumnMap(const Table& ancestor, const Table& descendant)
    : width_(descendant.types.size()), identity_(ancestor.types.size() == width_) {
  const auto& theirs = descendant.stored.columns();
  auto unmatched = std::ranges::count(theirs, false, &catalog::Column::dropped);
  down_.reserve(ancestor.types.size());
  for (int i = 0; i < ancestor.stored.columns_size(); ++i) {
    const catalog::Column& column = ancestor.stored.columns(i);
    // Stored rows keep the values of dropped columns, so their types matter too.
    const bool in_place = i < theirs.size() && theirs[i].dropped() == column.dropped() &&
                          theirs[i].type() == column.type() &&
                          (column.dropped() || theirs[i].name() == column.name());
    identity_ = identity_ && in_place;
    down_.push_back(column.dropped() ? -1 : in_place ? i : descendant.ColumnOf(column.name()));
    if (down_.back() >= 0) --unmatched;
  }
  hides_ = unmatched > 0;
}

Row ColumnMap::ToDescendant(Row row, const Row* own) const {
  if (identity_) return row;
  Row out = own != nullptr ? *own : Row(width_);
  for (std::size_t i = 0; i < down_.size(); ++i) {
    if (down_[i] >= 0) out[static_cast<std::size_t>(down_[i])] = std::move(row[i]);
  }
  return out;
}

Row ColumnMap::ToAncestor(Row row) const {
  if (identity_) return row;
  Row out(down_.size());
  for (std::size_t i = 0; i < down_.size(); ++i) {
    if (down_[i] >= 0) out[i] = std::move(row[static_cast<std::size_t>(down_[i])]);
  }
  return out;
}

std::vector<TablePtr> TableAndDescendants(const Catalog& catalog, const TablePtr& table) {
  std::vector<TablePtr> out = {table};
  if (!catalog.HasChildren(table->oid())) return out;
  std::map<Oid, int> waiting;  // for so many of its parents
  std::vector<Oid> found = {table->oid()};
  for (std::size_t i = 0; i < found.size(); ++i) {
    for (const Oid child : catalog.ChildrenOf(found[i])) {
      if (waiting[child]++ == 0) found.push_back(child);
    }
  }
  for (std::size_t i = 0; i < out.size(); ++i) {
    for (const Oid child : catalog.ChildrenOf(out[i]->oid())) {
      if (--waiting[child] == 0) out.push_back(catalog.Find(child));
    }
  }
  return out;
}

std::vector<TablePtr> PartitionAncestors(const Catalog& catalog, const Table& table) {
  std::vector<TablePtr> out;
  for (const Table* at = &table; at->is_partition(); at = out.back().get()) {
    TablePtr parent = catalog.Find(at->stored.parents(0));
    if (parent == nullptr) break;  // the statement that runs has dropped it
    out.push_back(std::move(parent));
  }
  return out;
}

int InheritedCount(const Catalog& catalog, const catalog::Relation& table,
                   const catalog::Column& column) {
  if (column.dropped()) return 0;
  return static_cast<int>(std::ranges::count_if(table.parents(), [&](Oid oid) {
    const TablePtr parent = catalog.Find(oid);
    return parent != nullptr && parent->ColumnOf(column.name()) >= 0;
  }));
}

int InheritedCount(const Catalog& catalog, const catalog::Relation& table,
                   const catalog::Check& check) {
  const auto passes_it_on = [&](const catalog::Check& other) {
    return other.name() == check.name() && !other.no_inherit();
  };
  return static_cast<int>(std::ranges::count_if(table.parents(), [&](Oid oid) {
    const TablePtr parent = catalog.Find(oid);
    return parent != nullptr && std::ranges::any_of(parent->stored.checks(), passes_it_on);
  }));
}

std::uint32_t MapColumn(const catalog::Relation& from, std::uint32_t number,
                        const catalog::Relation& to) {
  if (number == 0) return 0;
  const std::string& name = from.columns(static_cast<int>(number) - 1).name();
  for (int i = 0; i < to.columns_size(); ++i) {
    if (to.columns(i).name() == name && !to.columns(i).dropped())
      return static_cast<std::uint32_t>(i) + 1;
  }
  return 0;
}

catalog::ForeignKey KeyOntoPartition(catalog::ForeignKey key, const Table& referenced,
                                     const Table& partition) {
  for (std::uint32_t& number : *key.mutable_references())
    number = MapColumn(referenced.stored, number, partition.stored);
  key.set_table(partition.oid());
  return key;
}

}  // namespace coterie::sql
