// Binds new definitions once, when they are created, and checks what they may contain.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/index_entry.h"
#include "sql/catalog/old_definitions.h"
#include "sql/define/tables/table_commands.h"
#include "sql/parse/columns.h"
#include "sql/state/binding_scope.h"
#include "sql/types/type.h"
#include "sql/types/user_types.h"

namespace coterie::sql {

bool IsImmutable(const Expr& e) {
  if (e.kind == Expr::Kind::kSession && !IsImmutableRoutineCall(e)) return false;
  if (e.kind == Expr::Kind::kCast && e.type != e.compared &&
      (e.type == type_oid::kTimestamptz || e.compared == type_oid::kTimestamptz)) {
    return false;
  }
  if (e.kind == Expr::Kind::kCall && e.call.function->volatility != 'i') {
    // PostgreSQL inlines text || value, and then finds only the value's cast to text.
    const std::string_view name = e.call.function->name;
    if (name != "textanycat" && name != "anytextcat") return false;
  }
  return std::ranges::all_of(e.arguments, [](const ExprPtr& one) { return IsImmutable(*one); });
}

bool HasWholeRow(const Expr& e) {
  return (e.kind == Expr::Kind::kRecord && e.names != nullptr) ||
         std::ranges::any_of(e.arguments, [](const ExprPtr& one) { return HasWholeRow(*one); });
}

namespace {

SqlStatus CheckIndexEntry(const Definer& definer, const Table& table,
                          const TableRules::Entry& entry) {
  for (const ExprPtr& part : entry.parts) {
    if (!IsImmutable(*part))
      return Refuse("42P17", "functions in index expression must be marked IMMUTABLE");
    // A value that is computed from the row of a plain table is supported, such as f(t).
    if (HasWholeRow(*part) &&
        (IsRowType(part->type) || table.is_partitioned() || table.is_partition()))
      return Refuse("0A000", "a whole row in an index is not supported");
    if (part->type == type_oid::kRecord)
      return Refuse("42P16", "an index expression has pseudo-type record");
    if (entry.index->method() == 0) COT_TRY(definer.CheckOrdered(part->type));
  }
  if (!entry.predicate.empty() && !IsImmutable(*entry.predicate[0]))
    return Refuse("42P17", "functions in index predicate must be marked IMMUTABLE");
  return {};
}

SqlStatus CheckGenerated(const Table& table, const catalog::Column& column, const Expr& value) {
  for (const std::string& name : ColumnsIn(column.default_text())) {
    const int at = table.ColumnOf(name);
    if (at < 0)
      return Refuse("42P17", "cannot use whole-row variable in column generation expression");
    if (table.stored.columns(at).generated()) {
      return Refuse("42P17", fmt::format("cannot use generated column \"{}\" in column generation "
                                         "expression",
                                         name));
    }
  }
  if (!IsImmutable(value)) return Refuse("42P17", "generation expression is not immutable");
  return {};
}

}  // namespace

SqlResult<catalog::Bindings> Definer::Record(const Relation& owner, std::string_view text,
                                             const std::function<SqlStatus(Binder&)>& bind) {
  COT_TRY(CheckNotConverted(std::string(text)));
  catalog::Bindings out;
  {
    const BindingScope scope = BindingScope::Recording(session_, &out);
    Binder binder(session_, text, {});
    COT_TRY(std::invoke(bind, binder));
  }
  const auto is_temporary = [](const auto& one) { return one.oid() >= kFirstTemporaryOid; };
  if (owner.schema() != kTemporary) {
    // Fields alone come from a permanent function, which has its own copy of them.
    const auto is_field = [&](const auto& one) { return one.kind() == "a" && is_temporary(one); };
    auto& all = *out.mutable_names();
    all.erase(std::remove_if(all.begin(), all.end(), is_field), all.end());
  }
  if (owner.schema() != kTemporary && (std::ranges::any_of(out.names(), is_temporary) ||
                                       std::ranges::any_of(out.literals(), is_temporary))) {
    return Refuse("0A000", owner.kind() == "v"
                               ? "a view that names a temporary object must be created with TEMP"
                               : "a permanent table cannot depend on a temporary relation");
  }
  out.set_exact_text_rules(true);
  out.set_collates(text.contains("COLLATE"));
  if (text.contains('\'')) {
    out.set_time_zone(session_.settings.Get("TimeZone"));
    out.set_date_style(session_.settings.Get("DateStyle"));
    out.set_interval_style(session_.settings.Get("IntervalStyle"));
    out.set_now(session_.transaction_time);
  }
  return out;
}

SqlStatus Definer::BindExpressions(const Table* old, Relation* table) {
  const auto now = std::make_shared<const Table>(*table);
  const auto keep = [&](auto* definition, std::string_view text,
                        const std::function<SqlStatus(Binder&)>& bind) -> SqlStatus {
    COT_ASSIGN(*definition->mutable_bindings(), Record(*table, text, bind));
    return {};
  };
  for (int i = old == nullptr ? 0 : old->stored.columns_size(); i < table->columns_size(); ++i) {
    catalog::Column& column = *table->mutable_columns(i);
    if (!column.generated() || column.has_bindings()) continue;
    COT_TRY(keep(&column, column.default_text(), [&](Binder& binder) -> SqlStatus {
      COT_ASSIGN(const ExprPtr value, binder.BindOver(now, column.default_text(), 0));
      COT_TRY(CheckGenerated(*now, column, *value));
      COT_TRY(binder.BindOver(now, column.default_text(), column.type()));
      return {};
    }));
  }
  for (catalog::Check& check : *table->mutable_checks()) {
    if (check.has_bindings()) continue;  // a copy means what its original means
    if (old != nullptr &&
        std::ranges::count(old->stored.checks(), check.oid(), &catalog::Check::oid) > 0)
      continue;
    COT_TRY(keep(&check, check.expression(), [&](Binder& binder) -> SqlStatus {
      COT_TRY(binder.BindOver(now, check.expression(), type_oid::kBool));
      return {};
    }));
  }
  for (catalog::Index& index : *table->mutable_indexes()) {
    std::string texts = index.predicate();
    for (const catalog::IndexPart& part : index.parts()) texts += part.expression();
    if (texts.empty() || index.has_bindings() || before_->FindIndex(index.oid()).index != nullptr)
      continue;
    COT_TRY(keep(&index, texts, [&](Binder& binder) -> SqlStatus {
      COT_TRY(CheckNotConverted(index.predicate()));
      for (const catalog::IndexPart& part : index.parts())
        COT_TRY(CheckNotConverted(part.expression()));
      COT_ASSIGN(const TableRules::Entry entry, EntryOf(binder, now, index));
      return CheckIndexEntry(*this, *now, entry);
    }));
  }
  return {};
}

}  // namespace coterie::sql
