#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/index_drift.h"
#include "sql/bind/index_entry.h"
#include "sql/bind/no_parameters.h"
#include "sql/bind/outdated.h"
#include "sql/bind/trace.h"
#include "sql/bind/trigger_binder.h"
#include "sql/catalog/building.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/old_definitions.h"
#include "sql/catalog/session_function.h"
#include "sql/expr/collations.h"
#include "sql/guard.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Binds an expression outside of a query, with the protection that BindStatement gives.
template <class Bind>
SqlResult<ExprPtr> BindContained(SessionState& session, Bind bind) {
  SqlResult<ExprPtr> out;
  const auto names = session.scoped_names;
  const SqlStatus contained = Contain([&] { out = bind(); });
  session.scoped_names = names;
  COT_TRY(contained);
  return out;
}

/// Adds the foreign keys that name `parent`, oldest first, which is the order of their actions.
void AddReferencingKeys(const Catalog& catalog, const TablePtr& parent, TableRules* rules) {
  for (const TablePtr& other : catalog.ReferencingTables(parent->oid())) {
    for (const catalog::ForeignKey& key : other->stored.foreign_keys()) {
      // The key of a partitioned table covers its partitions.
      if (key.table() != parent->oid() || key.parent() != 0) continue;
      const bool inverted =
          std::ranges::count(rules->table->stored.inverted_actions(), key.oid()) > 0;
      rules->children.push_back({.table = other,
                                 .key = &key,
                                 .parent = parent,
                                 .acts = key.action_enabled().empty() != inverted});
    }
  }
  std::ranges::sort(rules->children, {},
                    [](const TableRules::Child& child) { return child.key->oid(); });
}

}  // namespace

SqlResult<ExprPtr> Binder::BindAlone(const Node* expression, Oid type) {
  COT_TRY(CheckQueryFields(*expression));
  QueryLevel level{.clause = "this expression"};
  const ScopedAssign current(level_, &level);
  COT_ASSIGN(ExprPtr value, BindContained(session_, [&] { return Bind(expression); }));
  COT_TRY(RefuseParameters(*this));
  if (type == 0) return Settle(std::move(value));
  return Coerce(std::move(value), type, -1, CastContext::kAssignment);
}

SqlResult<Query> Binder::BindReading(const TablePtr& table, std::vector<int> columns) {
  if (!table->is_table() || table->is_partitioned()) {
    SqlError error{.state = "42809",
                   .message = fmt::format("cannot copy from \"{}\"", table->name())};
    error.hint = "Try the COPY (SELECT ...) TO variant.";
    return std::unexpected(std::move(error));
  }
  const int first = ids_->Take(static_cast<int>(table->types.size()) + logical::kHiddenColumns);
  Query out;
  out.root = logical::Make({.kind = logical::Kind::kScan,
                            .scan = std::make_shared<const logical::Scan>(logical::Scan{
                                .table = table, .alias = table->name(), .first = first})});
  UseColumns(*table, privilege::kSelect, columns);
  COT_ASSIGN(PolicyConditions policies,
             BindPolicies(table, first, privilege::kSelect, PolicyClause::kUsing));
  Exprs visible;
  visible.reserve(policies.size());
  for (PolicyCondition& policy : policies) visible.push_back(std::move(policy.holds));
  out.root = WithPolicies(std::move(out.root), visible);
  for (const int column : columns)
    out.outputs.push_back(
        Expr::Slot(first + column, table->types[static_cast<std::size_t>(column)]));
  return out;
}

SqlResult<ExprPtr> Binder::BindDefault(const Node* expression, const catalog::Column& column) {
  QueryLevel level{.clause = "DEFAULT expressions"};
  const ScopedAssign current(level_, &level);
  COT_ASSIGN(ExprPtr value, BindContained(session_, [&] { return Bind(expression); }));
  COT_TRY(RefuseParameters(*this));
  if (HasSubquery(*value)) return Refuse("0A000", "cannot use subquery in DEFAULT expression");
  return CoerceColumn(std::move(value), column);
}

SqlResult<ExprPtr> Binder::DefaultOf(const Table& table, int column) {
  const catalog::Column& stored = table.stored.columns(column);
  if (stored.dropped() || stored.generated()) return ExprPtr();
  // Whatever its name is, and along whichever search path.
  if ((stored.sequence() != 0 && !stored.identity().empty()) ||
      IsSerial(*session_.catalog, stored)) {
    ExprPtr value =
        Expr::Make(Expr::Kind::kSession, type_oid::kInt8,
                   {Expr::Constant(type_oid::kRegclass, Datum(std::int64_t{stored.sequence()}))});
    value->session = SessionFunctionsNamed("nextval").front();  // the overload for regclass
    // This argument, which no statement can write, exempts an identity column from privileges.
    if (!stored.identity().empty())
      value->arguments.push_back(Expr::Constant(type_oid::kBool, Datum(true)));
    return CoerceColumn(std::move(value), stored);
  }
  if (stored.default_text().empty()) return DefaultOfType(stored.type());
  COT_ASSIGN(const Parsed parsed, ParseExpression(stored.default_text()));
  const BindingScope scope(session_, BindingsOf(stored));
  Binder inner(session_, stored.default_text(), {});
  SqlResult<ExprPtr> out = inner.BindDefault(parsed.statement, stored);
  AddNeeds(inner);
  return out;
}

SqlResult<ExprPtr> Binder::BindOver(const TablePtr& table, const std::string& text, Oid type,
                                    std::int32_t modifier) {
  COT_ASSIGN(const Parsed parsed, ParseExpression(text));
  if (session_.bind_trace != nullptr) session_.bind_trace->KeepTree(parsed);
  Binder inner(session_, text, {});
  QueryLevel level{.clause = "this expression"};
  inner.level_ = &level;
  inner.AddTable(table, table->name());
  Source source = std::move(level.sources.back());
  level.sources.pop_back();
  COT_TRY(inner.Enter(std::move(source)));
  COT_ASSIGN(ExprPtr value, BindContained(session_, [&] { return inner.Bind(parsed.statement); }));
  COT_TRY(RefuseParameters(inner));
  if (HasSubquery(*value)) return Refuse("0A000", "cannot use subquery in this expression");
  may_write_ = may_write_ || inner.may_write_;
  inlined_ += inner.inlined_;
  if (type == 0) return inner.Settle(std::move(value));
  return inner.Coerce(std::move(value), type, modifier, CastContext::kAssignment);
}

SqlResult<TableRules::Entry> EntryOf(Binder& binder, const TablePtr& table,
                                     const catalog::Index& index) {
  COT_TRY(CheckCollatorVersions(*table, index));
  TableRules::Entry entry{.index = &index, .parts = {}, .predicate = {}};
  const std::size_t inlined = binder.inlined_bodies();
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() != 0) {
      const int column = static_cast<int>(part.column()) - 1;
      entry.parts.push_back(Expr::Slot(column, table->types[static_cast<std::size_t>(column)]));
    } else {
      COT_ASSIGN(ExprPtr value, binder.BindOver(table, part.expression(), 0));
      entry.parts.push_back(std::move(value));
    }
    entry.parts.back() = KeyExpressionOf(part, std::move(entry.parts.back()));
  }
  if (!index.predicate().empty()) {
    COT_ASSIGN(ExprPtr predicate, binder.BindOver(table, index.predicate(), type_oid::kBool));
    entry.predicate.push_back(std::move(predicate));
  }
  entry.drift = binder.inlined_bodies() != inlined ? IndexDrift::kAnyTime : DriftOf(entry);
  const bool lacks_records = !index.bindings().exact_text_rules() && !index.records_values() &&
                             IsComputedIndex(index) && entry.drift != IndexDrift::kNever;
  entry.is_outdated = lacks_records || IsOutdated(binder.objects(), *table, index);
  return entry;
}

SqlResult<TableRules::Entry> BindStoredIndex(SessionState& session, const TablePtr& table,
                                             const catalog::Index& index) {
  const BindingScope scope(session, BindingsOf(index));
  Binder binder(session, {}, {});
  return EntryOf(binder, table, index);
}

SqlResult<TableRulesPtr> Binder::RulesOf(const TablePtr& table) {
  auto out = std::make_shared<TableRules>();
  out->table = table;
  if (IsOutdatedInlineView(*session_.catalog, *table))
    COT_TRY(AwaitMigration(session_, "inline view", table->name()));
  for (int i = 0; i < table->stored.columns_size(); ++i) {
    const catalog::Column& column = table->stored.columns(i);
    if (!column.generated() || column.dropped()) continue;
    const BindingScope scope(session_, BindingsOf(column));
    COT_ASSIGN(ExprPtr value,
               BindOver(table, column.default_text(), column.type(), column.modifier()));
    out->generated.emplace_back(i, std::move(value));
  }
  for (const catalog::Check& check : table->stored.checks()) {
    const BindingScope scope(session_, BindingsOf(check));
    COT_ASSIGN(ExprPtr holds, BindOver(table, check.expression(), type_oid::kBool));
    out->checks.push_back({.name = check.name(), .holds = {std::move(holds)}});
  }
  for (const catalog::Index& index : table->stored.indexes()) {
    if (index.primary()) continue;
    const BindingScope scope(session_, BindingsOf(index));
    COT_ASSIGN(TableRules::Entry entry, EntryOf(*this, table, index));
    if (entry.is_outdated) COT_TRY(AwaitMigration(session_, "index", index.name()));
    out->entries.push_back(std::move(entry));
  }
  out->tree = TableTree::Of(session_.catalog, table);
  AddReferencingKeys(*session_.catalog, table, out.get());
  if (table->is_partition()) {
    for (const TablePtr& ancestor : PartitionAncestors(*session_.catalog, *table))
      AddReferencingKeys(*session_.catalog, ancestor, out.get());
  }
  for (const catalog::Trigger& trigger : table->stored.triggers()) {
    COT_ASSIGN(out->triggers.emplace_back(), TriggerBinder::Bind(session_, table, trigger));
  }
  for (const Oid view : table->stored.inline_views()) {
    COT_ASSIGN(TableRulesPtr rules, RulesOf(session_.catalog->Find(view)));
    out->views.push_back({.rules = std::move(rules)});
  }
  return out;
}

}  // namespace coterie::sql
