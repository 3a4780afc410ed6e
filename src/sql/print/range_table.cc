#include "sql/print/range_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/types/names.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// The first of name, name_1, name_2 and so on that is not taken.
template <class IsTaken>
std::string FirstFreeAlias(const std::string& name, const IsTaken& is_taken) {
  std::string out = name;
  for (int number = 1; is_taken(out); ++number) {
    const std::string suffix = fmt::format("_{}", number);
    out = std::string(Clipped(name, kNameMax - suffix.size())) + suffix;
  }
  return out;
}

const PgQuery__Alias* AliasOfFromItem(const Node& node) {
  switch (node.node_case) {
    case COT_NODE(RANGE_VAR):
      return node.range_var->alias;
    case COT_NODE(RANGE_TABLE_SAMPLE):
      return node.range_table_sample->relation->range_var->alias;
    case COT_NODE(RANGE_SUBSELECT):
      return node.range_subselect->alias;
    case COT_NODE(RANGE_FUNCTION):
      return node.range_function->alias;
    default:
      return node.join_expr->alias;
  }
}

/// Fills in what the text knows of a column, which is the item's column number `at`.
void SetTracedColumn(const BindTrace::Item& item, std::size_t at, RangeColumn* column) {
  if (at >= item.columns.size()) return;
  const PgQuery__Alias* const alias = AliasOfFromItem(*column->entry->node);
  column->written = item.columns[at].name;
  column->value = item.columns[at].value;
  column->type = {.type = column->value->type, .modifier = column->value->modifier};
  if (alias != nullptr && at < alias->n_colnames) column->alias = column->written;
}

std::size_t TracedPositionOf(const ExprPtr& value, const BindTrace::Item& item) {
  if (value == nullptr) return item.columns.size();
  const auto found = std::ranges::find_if(
      item.columns, [&](const VisibleColumn& one) { return IsSameFromColumn(*one.value, *value); });
  return static_cast<std::size_t>(found - item.columns.begin());
}

void AddRelationColumns(const BindTrace::Item& item, const CatalogNames& names, RangeEntry* entry) {
  const Table& relation = *item.relation;
  std::size_t next = 0;
  for (int i = 0; i < relation.stored.columns_size(); ++i) {
    const std::size_t at = names.ColumnName(relation, i).empty() ? item.columns.size() : next++;
    if (relation.stored.columns(i).dropped()) continue;
    entry->columns.push_back({.entry = entry, .actual = relation.stored.columns(i).name()});
    SetTracedColumn(item, at, &entry->columns.back());
  }
}

void AddFunctionColumns(const BindTrace::Item& item, RangeEntry* entry) {
  const std::vector<VisibleColumn>& current = item.source.current_columns;
  for (const VisibleColumn& one : current.empty() ? item.columns : current) {
    RangeColumn& column = entry->columns.emplace_back(entry);
    SetTracedColumn(item, TracedPositionOf(one.value, item), &column);
    column.actual = column.written.empty() ? one.name : column.written;
  }
  entry->lists_columns = true;
}

/// Whether a merged column of a join without an alias is neither of its inputs, so that only its
/// bare name can refer to it.
bool HasUnqualifiedColumn(const RangeEntry& entry) {
  return !entry.has_alias && std::ranges::any_of(entry.columns, [](const RangeColumn& column) {
    return column.right != nullptr && !IsSameFromColumn(*column.value, *column.left->value) &&
           !IsSameFromColumn(*column.value, *column.right->value);
  });
}

std::set<std::string> ShownColumnNames(const RangeEntry& entry) {
  std::set<std::string> out;
  for (const RangeColumn& column : entry.columns) out.insert(column.shown);
  return out;
}

}  // namespace

bool IsSameFromColumn(const Expr& a, const Expr& b) {
  if (a.kind != b.kind || a.type != b.type || a.modifier != b.modifier) return false;
  if (a.kind == Expr::Kind::kSlot) return a.place.slot == b.place.slot;
  return std::ranges::equal(a.arguments, b.arguments, [](const ExprPtr& x, const ExprPtr& y) {
    return IsSameFromColumn(*x, *y);
  });
}

bool RangeTable::AddFrom(Nodes items, const BindTrace& trace, const CatalogNames& names) {
  for (const Node* node : items) {
    RangeEntry* const entry = AddItem(node, trace, names);
    if (entry == nullptr) return false;
    from_.push_back(entry);
  }
  return true;
}

RangeEntry* RangeTable::AddItem(const Node* node, const BindTrace& trace,
                                const CatalogNames& names) {
  if (!trace.items.contains(node)) return nullptr;
  if (node->node_case == COT_NODE(JOIN_EXPR)) return AddJoin(node, trace, names);
  const BindTrace::Item& item = trace.items.at(node);
  const PgQuery__Alias* const alias = AliasOfFromItem(*node);
  RangeEntry& entry = entries_.emplace_back(node, item.relation, item.source.name);
  entry.has_alias = alias != nullptr;
  entry.places = item.source.places;
  if (node->node_case == COT_NODE(RANGE_FUNCTION)) {
    AddFunctionColumns(item, &entry);
  } else if (item.relation != nullptr && item.relation->oid() >= kFirstUserOid &&
             item.relation->kind() != 'S') {
    AddRelationColumns(item, names, &entry);
  } else {
    for (std::size_t i = 0; i < item.columns.size(); ++i) {
      RangeColumn& column = entry.columns.emplace_back(&entry);
      SetTracedColumn(item, i, &column);
      column.actual = column.alias.empty() ? column.written : column.value->name;
    }
    entry.lists_columns = item.relation == nullptr && alias != nullptr && alias->n_colnames > 0;
  }
  return &entry;
}

RangeEntry* RangeTable::AddJoin(const Node* node, const BindTrace& trace,
                                const CatalogNames& names) {
  const PgQuery__JoinExpr& join = *node->join_expr;
  RangeEntry* const left = AddItem(join.larg, trace, names);
  RangeEntry* const right = AddItem(join.rarg, trace, names);
  if (left == nullptr || right == nullptr) return nullptr;
  const BindTrace::Item& item = trace.items.at(node);
  RangeEntry& entry = entries_.emplace_back(node);
  entry.has_alias = join.alias != nullptr;
  if (entry.has_alias) entry.written = join.alias->aliasname;
  if (join.join_using_alias != nullptr) using_aliases_.insert(join.join_using_alias->aliasname);
  entry.left = left;
  entry.right = right;
  const auto find = [](RangeEntry* side, std::string_view name) {
    const auto found = std::ranges::find(side->columns, name, &RangeColumn::written);
    return name.empty() || found == side->columns.end() ? nullptr : &*found;
  };
  const auto merge = [&](std::string_view name) {
    RangeColumn column{.entry = &entry,
                       .actual = std::string(name),
                       .left = find(left, name),
                       .right = find(right, name)};
    if (column.left == nullptr || column.right == nullptr) return;
    SetTracedColumn(item, entry.merged++, &column);
    RangeColumn& added = entry.columns.emplace_back(std::move(column));
    added.left->output = added.right->output = &added;
  };
  for (const Node* name : COT_NODES(&join, using_clause)) merge(WordOf(name));
  for (const RangeColumn& column : left->columns) {
    if (join.is_natural) merge(column.written);
  }
  for (RangeEntry* const side : {left, right}) {
    for (RangeColumn& input : side->columns) {
      if (input.output != nullptr) continue;
      input.output = &entry.columns.emplace_back(&entry);
      input.output->left = &input;
      // Only an alias changes what the text calls the column.
      input.output->written = input.written;
      input.output->value = input.value;
      input.output->type = input.type;
      if (entry.has_alias) SetTracedColumn(item, TracedPositionOf(input.value, item), input.output);
    }
  }
  return &entry;
}

RangeEntry& RangeTable::AddTarget(const TablePtr& relation, std::string written, bool is_alias,
                                  const CatalogNames& names) {
  RangeEntry& entry = entries_.emplace_back(nullptr, relation, std::move(written));
  entry.has_alias = is_alias;
  for (int i = 0; i < relation->stored.columns_size(); ++i) {
    const catalog::Column& column = relation->stored.columns(i);
    if (column.dropped()) continue;
    entry.columns.push_back({.entry = &entry,
                             .written = std::string(names.ColumnName(*relation, i)),
                             .actual = column.name(),
                             .shown = column.name(),
                             .type = {.type = column.type(), .modifier = column.modifier()}});
  }
  return entry;
}

void RangeTable::ChooseNames() {
  const auto is_taken = [this](const std::string& name) {
    for (const RangeTable* table = this; table != nullptr; table = table->outer_) {
      if (table->taken_.contains(name)) return true;
    }
    return false;
  };
  const bool unique_in_query = std::ranges::any_of(entries_, HasUnqualifiedColumn);
  for (RangeEntry& entry : entries_) {
    if (entry.written.empty()) continue;
    const bool follows_relation = entry.relation != nullptr && !entry.has_alias;
    // The alias of a USING clause stays as it is, so a new name must avoid it.
    entry.shown = FirstFreeAlias(
        follows_relation ? entry.relation->name() : entry.written, [&](const std::string& name) {
          return is_taken(name) || (name != entry.written && using_aliases_.contains(name));
        });
    taken_.insert(entry.shown);
    // The target of a write cannot have column aliases.
    if (entry.node == nullptr && unique_in_query) unqualified_.merge(ShownColumnNames(entry));
  }
  for (RangeEntry* const entry : from_) NameMergedColumns(*entry, unique_in_query);
  for (RangeEntry& entry : entries_) NameColumns(entry);
}

// USING needs one name on both sides, so the names go from each join down to its inputs.
void RangeTable::NameMergedColumns(RangeEntry& join, bool unique_in_query) {
  if (join.left == nullptr) return;
  std::set<std::string> used = ShownColumnNames(join), reserved = join.reserved;
  for (RangeColumn& column : join.columns) {
    if (column.right == nullptr) {
      if (!join.has_alias) column.left->shown = column.shown;
      continue;
    }
    if (column.shown.empty()) NameColumn(column, &used);
    if (unique_in_query) unqualified_.insert(column.shown);
    reserved.insert(column.shown);
    column.left->shown = column.right->shown = column.shown;
  }
  for (RangeEntry* const side : {join.left, join.right}) {
    side->reserved = reserved;
    NameMergedColumns(*side, unique_in_query);
  }
}

void RangeTable::NameColumns(RangeEntry& entry) const {
  for (RangeColumn& column : entry.columns) {
    if (column.left == nullptr) continue;
    column.actual = column.left->shown;
    if (!entry.has_alias) column.shown = column.actual;
  }
  std::set<std::string> used = ShownColumnNames(entry);
  // The columns that the text knows have the first choice.
  for (const bool is_later : {false, true}) {
    for (RangeColumn& column : entry.columns) {
      if (column.written.empty() != is_later) continue;
      if (column.shown.empty()) NameColumn(column, &used);
      entry.lists_columns = entry.lists_columns || column.shown != column.actual;
    }
  }
}

void RangeTable::NameColumn(RangeColumn& column, std::set<std::string>* used) const {
  const auto is_taken = [&](const std::string& name) {
    // A new name must not capture a reference to a merged column of an outer query.
    for (const RangeTable* table = outer_; table != nullptr; table = table->outer_) {
      if (name != column.written && table->unqualified_.contains(name)) return true;
    }
    return used->contains(name) || unqualified_.contains(name) ||
           column.entry->reserved.contains(name);
  };
  column.shown = FirstFreeAlias(column.alias.empty() ? column.actual : column.alias, is_taken);
  used->insert(column.shown);
}

}  // namespace coterie::sql
