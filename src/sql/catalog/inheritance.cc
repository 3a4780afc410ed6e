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

std::vector<Oid> PartitionPathOf(const Catalog& catalog, Oid relation) {
  std::vector<Oid> out;
  if (const TablePtr table = catalog.Find(relation)) {
    if (table->is_partitioned() || table->is_partition()) out.push_back(relation);
    for (const TablePtr& above : PartitionAncestors(catalog, *table)) out.push_back(above->oid());
    return out;
  }
  Catalog::Index at = catalog.FindIndex(relation);
  if (at.index == nullptr || (at.index->parent() == 0 && !at.table->is_partitioned())) return out;
  for (; at.index != nullptr; at = catalog.FindIndex(at.index->parent()))
    out.push_back(at.index->oid());
  return out;
}

std::vector<Row> PartitionTreeRows(const Catalog& catalog, Oid relation) {
  const std::vector<Oid> path = PartitionPathOf(catalog, relation);
  if (path.empty()) return {};
  struct Found {
    TablePtr table;
    Oid oid;
    Oid parent;
    std::int64_t level;
  };
  const TablePtr indexed = catalog.FindIndex(relation).table;
  std::vector<Found> all = {{.table = indexed != nullptr ? indexed : catalog.Find(relation),
                             .oid = relation,
                             .parent = path.size() > 1 ? path[1] : 0,
                             .level = 0}};
  std::vector<Row> out;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const Found one = all[i];
    out.push_back({Datum(std::int64_t{one.oid}),
                   one.parent == 0 ? Datum() : Datum(std::int64_t{one.parent}),
                   Datum(!one.table->is_partitioned()), Datum(one.level)});
    for (const Oid oid : catalog.ChildrenOf(one.table->oid())) {
      const TablePtr child = catalog.Find(oid);
      if (indexed == nullptr) all.push_back({child, oid, one.oid, one.level + 1});
      for (const catalog::Index& index : child->stored.indexes()) {
        if (index.parent() == one.oid) all.push_back({child, index.oid(), one.oid, one.level + 1});
      }
    }
  }
  return out;
}

bool TreeIsReferenced(const Catalog& catalog, const TablePtr& table) {
  const auto is_referenced = [&](const TablePtr& one) { return catalog.IsReferenced(one->oid()); };
  if (is_referenced(table) ||
      std::ranges::any_of(PartitionAncestors(catalog, *table), is_referenced))
    return true;
  return catalog.HasChildren(table->oid()) &&
         std::ranges::any_of(TableAndDescendants(catalog, table), is_referenced);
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
