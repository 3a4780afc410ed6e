// ON CONFLICT: by which index rows are in the way, and what becomes of them.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "sql/bind/write_binder.h"
#include "sql/catalog/exclusion.h"
#include "sql/logical/expressions.h"
#include "sql/parse/fields.h"
#include "sql/plan/implication.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// Gives IN the same form as the = ANY (ARRAY[...]) that a dump writes for it.
ExprPtr WithListsAsConstants(const ExprPtr& e) {
  using namespace type_oid;
  ExprPtr out = MapArguments(e, WithListsAsConstants);
  const auto is_constant = [](const ExprPtr& one) { return one->kind == Expr::Kind::kConstant; };
  if (out->arguments.empty() || !std::ranges::all_of(out->arguments, is_constant)) return out;
  const Expr& first = *out->arguments[0];
  const bool relabels = (out->type == kText && first.type == kVarchar) ||
                        (out->type == kTextArray && first.type == ArrayTypeOf(kVarchar));
  if (out->kind == Expr::Kind::kCast && relabels) return Expr::Constant(out->type, first.value);
  if (out->kind != Expr::Kind::kArray || first.type != ElementOf(out->type)) return out;
  Row values;
  for (const ExprPtr& one : out->arguments) values.push_back(one->value);
  return Expr::Constant(out->type, ArrayOf(first.type, std::move(values)));
}

std::string ArbiterKeyText(const ExprPtr& e) { return TextOf(*WithListsAsConstants(e)); }

/// What an inference clause asks of an index.
struct WantedArbiter {
  using Parts = std::set<std::pair<std::uint32_t, std::string>>;  // columns from 1; 0: expressions
  Parts parts;
  std::vector<ExprPtr> rows;

  /// `form`: null if the index is over plain columns and has all rows.
  bool Matches(const catalog::Index& index, const logical::IndexForm* form) const {
    Parts has;
    for (int i = 0; i < index.parts_size(); ++i) {
      const std::uint32_t column = index.parts(i).column();
      if (column != 0) {
        has.emplace(column, "");
      } else if (form != nullptr) {
        has.emplace(0, ArbiterKeyText(form->parts[static_cast<std::size_t>(i)]));
      }
    }
    const auto is_implied = [this](const ExprPtr& one) { return IsImplied(*one, rows); };
    return has == parts && (index.predicate().empty() ||
                            (form != nullptr && std::ranges::all_of(form->predicate, is_implied)));
  }
};

/// The same about the columns of `scan` under their own names, as in its index forms.
ExprPtr WithTableNames(const ExprPtr& e, const logical::Scan& scan) {
  if (e->kind != Expr::Kind::kSlot)
    return MapArguments(e, [&](const ExprPtr& one) { return WithTableNames(one, scan); });
  const int column = e->place.slot - scan.first;
  if (column < 0 || column >= scan.width()) return e;
  auto out = std::make_shared<Expr>(*e);
  out->name = scan.table->stored.columns(column).name();
  return out;
}

bool NamesExcluded(const PgQuery__OnConflictClause& clause) {
  const auto names = [](const Node* root) {
    return root != nullptr &&
           std::ranges::any_of(NodesBelow(*root), [](const ProtobufCMessage* node) {
             return node->descriptor == &pg_query__column_ref__descriptor &&
                    WordOf(reinterpret_cast<const PgQuery__ColumnRef*>(node)->fields[0]) ==
                        "excluded";
           });
  };
  return names(clause.where_clause) || std::ranges::any_of(COT_NODES(&clause, target_list), names);
}

std::unexpected<SqlError> RefuseDeferrableArbiter() {
  return Refuse("55000",
                "ON CONFLICT does not support deferrable unique constraints/exclusion constraints "
                "as arbiters");
}

}  // namespace

SqlStatus WriteBinder::FindNamedArbiter(std::string_view name, InsertTarget* plan) {
  const catalog::Relation& table = target_.named()->stored;
  const CatalogNames& names = *binder_.context_->names;
  const std::string current = names.CurrentIndexName(std::string(name));
  for (const catalog::Index& index : table.indexes()) {
    if (index.name() != current || (!index.unique() && !index.constraint())) continue;
    names.Record("i", {current}, index.oid());
    plan->arbiters.push_back(&index);
    for (const catalog::IndexPart& part : index.parts()) {
      if (part.column() != 0) level_.sources[0].used.insert(static_cast<int>(part.column()) - 1);
    }
    return {};
  }
  if (std::ranges::count(table.checks(), name, &catalog::Check::name) > 0 ||
      std::ranges::count(table.foreign_keys(), name, &catalog::ForeignKey::name) > 0) {
    return Refuse("42809", "constraint in ON CONFLICT clause has no associated index");
  }
  return Refuse("42704", fmt::format("constraint \"{}\" for table \"{}\" does not exist", name,
                                     table.name()));
}

SqlStatus WriteBinder::FindArbiters(const PgQuery__InferClause& infer, InsertTarget* plan) {
  if (*infer.conname != '\0') return FindNamedArbiter(infer.conname, plan);
  const logical::Scan& scan = *row_.scan;
  const ScopedAssign clause(level_.clause, "index expressions");
  WantedArbiter wanted;
  for (const Node* node : COT_NODES(&infer, index_elems)) {
    const PgQuery__IndexElem& element = *node->index_elem;
    COT_ASSIGN(ExprPtr value, element.expr != nullptr ? binder_.Bind(element.expr)
                                                      : binder_.FindVisible({}, element.name, -1));
    if (value == nullptr)
      return Refuse("42703", fmt::format("column \"{}\" does not exist", element.name));
    COT_ASSIGN(value, binder_.Settle(WithTableNames(value, scan)));
    const bool is_column = value->kind == Expr::Kind::kSlot;
    const auto column =
        is_column ? static_cast<std::uint32_t>(value->place.slot - scan.first) + 1 : 0;
    wanted.parts.emplace(column, is_column ? "" : ArbiterKeyText(value));
  }
  if (infer.where_clause != nullptr) {
    COT_ASSIGN(ExprPtr which, binder_.BindBool(infer.where_clause, "WHERE"));
    wanted.rows = Conjuncts({&which, 1});
  }
  for (const catalog::Index& index : scan.table->stored.indexes()) {
    if ((!index.unique() && !index.deferrable()) || index.invalid() || IsExclusion(index)) continue;
    const auto form = scan.forms.find(index.oid());
    if (wanted.Matches(index, form == scan.forms.end() ? nullptr : &form->second))
      plan->arbiters.push_back(&index);
  }
  if (!plan->arbiters.empty()) return {};
  COT_TRY(binder_.RulesOf(scan.table));  // the index may only be waiting for the migration
  return Refuse(
      "42P10", "there is no unique or exclusion constraint matching the ON CONFLICT specification");
}

SqlStatus WriteBinder::BindConflict(const PgQuery__OnConflictClause& clause, InsertTarget* plan) {
  const bool updates = clause.action == PG_QUERY__ON_CONFLICT_ACTION__ONCONFLICT_UPDATE;
  if (clause.infer != nullptr) {
    COT_TRY(FindArbiters(*clause.infer, plan));
    if (updates && IsExclusion(*plan->arbiters.front()))
      return Refuse("42809", "ON CONFLICT DO UPDATE not supported with exclusion constraints");
    if (std::ranges::any_of(plan->arbiters, &catalog::Index::deferrable))
      return RefuseDeferrableArbiter();
  } else if (updates) {
    return Refuse("42601",
                  "ON CONFLICT DO UPDATE requires inference specification or constraint name");
  } else if (std::ranges::any_of(target_.base()->stored.indexes(), &catalog::Index::deferrable)) {
    return RefuseDeferrableArbiter();
  }
  // A view's triggers take every row, so the rest is bound only to be printed.
  if (!target_.base()->is_table() && binder_.session_.bind_trace == nullptr) return {};
  plan->conflict = updates ? Insert::Conflict::kUpdate : Insert::Conflict::kNothing;
  if (!updates) return {};
  plan->events |= trigger_type::kUpdate;
  const std::size_t visible = level_.visible.size();
  COT_ASSIGN(WriteTarget::Instance excluded, target_.Instantiate());
  node_.excluded = excluded.scan->first;
  excluded.source.name = "excluded";
  excluded.source.written = nullptr;
  excluded.source.tree = nullptr;  // its tableoid is that of the table that the statement names
  // A target that is itself called so is an error only if the statement uses the name.
  if (level_.sources[0].name == "excluded") {
    if (NamesExcluded(clause)) return Refuse("42P09", "table reference \"excluded\" is ambiguous");
    excluded.source.name.clear();
  }
  COT_TRY(binder_.Enter(std::move(excluded.source)));
  COT_TRY(BindAssignments(COT_NODES(&clause, target_list), &node_.assigned, &node_.values));
  plan->updated = node_.assigned;
  if (clause.where_clause != nullptr) {
    COT_ASSIGN(ExprPtr condition, binder_.BindBool(clause.where_clause, "WHERE"));
    node_.conditions = Conjuncts({&condition, 1});
  }
  NoteReads(level_.sources.back());
  level_.sources.back().hidden = true;
  level_.visible.resize(visible);
  return {};
}

SqlStatus WriteBinder::AddConflictChecks() {
  COT_TRY(
      AddPolicyChecks(RowCheck::Kind::kConflictPolicy, privilege::kUpdate, PolicyClause::kUsing));
  if (reads_target_) {
    COT_TRY(
        AddPolicyChecks(RowCheck::Kind::kConflictPolicy, privilege::kSelect, PolicyClause::kUsing));
  }
  return AddNewRowChecks(RowCheck::Kind::kUpdatePolicy, privilege::kUpdate);
}

}  // namespace coterie::sql
