// WHERE CURRENT OF: the keys that a cursor's query keeps, and the row that a statement finds by
// one.
#include "sql/bind/current_of.h"

#include <utility>

#include "sql/bind/hooks.h"
#include "sql/bind/write_binder.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// The node below those that pass on some of its rows, with all of their columns.
const logical::Node& BelowRowFilters(const logical::Node& root, bool sorts) {
  using enum logical::Kind;
  const logical::Node* node = &root;
  while (node->kind == kFilter || node->kind == kCompute || node->kind == kLimit ||
         node->kind == kBarrier || node->kind == kWith || (sorts && node->kind == kSort)) {
    node = node->input().get();
  }
  return *node;
}

/// The same tree, whose scan at the bottom gives its rows' keys.
logical::NodePtr WithScanKeys(const logical::NodePtr& node) {
  if (node->kind != logical::Kind::kScan) {
    std::vector<logical::NodePtr> inputs = node->inputs;
    inputs[0] = WithScanKeys(inputs[0]);
    return WithInputs(node, std::move(inputs));
  }
  auto scan = std::make_shared<logical::Scan>(*node->scan);
  scan->key = scan->first + scan->width();
  return logical::Make({.kind = logical::Kind::kScan, .scan = std::move(scan)});
}

/// A scan that gives keys reads whole rows, so the key is computed from the primary key if
/// possible.
logical::NodePtr WithComputedKey(logical::NodePtr root, const logical::Scan& scan) {
  std::vector<ExprPtr> parts;
  for (const catalog::IndexPart& part : scan.table->primary()->parts()) {
    parts.push_back(Expr::Slot(scan.first + static_cast<int>(part.column()) - 1,
                               scan.table->types[part.column() - 1]));
  }
  ExprPtr key = Expr::Make(Expr::Kind::kSession, type_oid::kBytea,
                           {Expr::Make(Expr::Kind::kRecord, type_oid::kRecord, std::move(parts))});
  key->session = &Hooks<BindHooks>().row_key();
  return MakeCompute(std::move(root), {scan.first + scan.width()}, {std::move(key)});
}

/// Appends the key and the table's OID, which has the next id.
void AppendKeyOutputs(const Table& table, ColumnId key, bool has_tree, Query* query) {
  if (!has_tree) {
    query->root = MakeCompute(query->root, {key + 1},
                              {Expr::Constant(type_oid::kOid, Datum(std::int64_t{table.oid()}))});
  }
  query->outputs.push_back(Expr::Slot(key, type_oid::kBytea));
  query->outputs.push_back(Expr::Slot(key + 1, type_oid::kOid));
}

}  // namespace

std::vector<Oid> AddRowKeys(Query* query) {
  std::vector<Oid> tables;
  const logical::NodePtr root = query->root;
  const logical::Node& bottom = BelowRowFilters(*root, /*sorts=*/true);
  if (bottom.kind == logical::Kind::kLock) {
    for (const RowLockTarget& target : bottom.locks) {
      tables.push_back(target.table->oid());
      AppendKeyOutputs(*target.table, target.key_place, target.tree != nullptr, query);
    }
    return tables;
  }
  if (bottom.kind != logical::Kind::kScan || bottom.scan->table->is_system()) return tables;
  const logical::Scan& scan = *bottom.scan;
  if (scan.tree == nullptr && scan.table->primary() != nullptr) {
    query->root = WithComputedKey(root, scan);
  } else if (&BelowRowFilters(*root, /*sorts=*/false) == &bottom) {
    query->root = WithScanKeys(root);
  } else {
    return tables;
  }
  AppendKeyOutputs(*scan.table, scan.first + scan.width(), scan.tree != nullptr, query);
  return {scan.table->oid()};
}

SqlResult<logical::NodePtr> WriteBinder::CurrentRow(const PgQuery__CurrentOfExpr& current) {
  if (target_.is_view()) return Refuse("0A000", "WHERE CURRENT OF on a view is not implemented");
  ExprPtr cursor = Expr::Constant(type_oid::kText, Datum::Text(current.cursor_name));
  if (binder_.variables_ != nullptr) {
    const std::string_view name = current.cursor_name;
    COT_ASSIGN(Variables::Found found, binder_.variables_->Find({&name, 1}));
    if (found.value != nullptr && found.value->type == type_oid::kRefcursor)
      cursor = binder_.AdoptVariable(std::move(found.value), -1);
  }
  const logical::Scan& scan = *row_.scan;
  const ExprPtr row = Expr::Make(
      Expr::Kind::kSession, type_oid::kRecord,
      {std::move(cursor), Expr::Constant(type_oid::kOid, Datum(std::int64_t{scan.table->oid()})),
       Expr::Constant(type_oid::kBool, Datum(scan.tree != nullptr))});
  row->session = &Hooks<BindHooks>().current_row();
  std::vector<Oid> types = scan.table->types;
  types.insert(types.end(), {type_oid::kBytea, type_oid::kOid});
  if (scan.has_version) types.push_back(type_oid::kXid);
  // The columns of a VALUES list get consecutive places, as those of a scan do.
  logical::Node values{.kind = logical::Kind::kValues, .rows = {Exprs()}};
  for (std::size_t i = 0; i < types.size(); ++i) {
    values.columns.push_back(scan.first + static_cast<int>(i));
    values.rows[0].push_back(Expr::Make(Expr::Kind::kField, types[i], {row}));
    values.rows[0].back()->place.slot = static_cast<int>(i);
  }
  ExprPtr found =
      Expr::Make(Expr::Kind::kIsNotNull, type_oid::kBool, {Expr::Slot(scan.key, type_oid::kBytea)});
  return logical::MakeFilter(logical::Make(std::move(values)), {std::move(found)});
}

}  // namespace coterie::sql
