// A stored value has the fields and labels that its type has now, and a stored definition has its
// literals as text. So a change of a type rewrites both, or is refused.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/bind/trace.h"
#include "sql/bind/type_binders.h"
#include "sql/catalog/object_descriptions.h"
#include "sql/catalog/type_nesting.h"
#include "sql/define/tables/writer_locks.h"
#include "sql/define/type_definer.h"
#include "sql/parse/parser.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/types/arrays.h"
#include "sql/types/enums.h"
#include "sql/types/texts.h"
#include "sql/types/value_parts.h"

namespace coterie::sql {

namespace {

/// Calls `change` with each value of the type `wanted` within a value of `type`.
template <class Change>
void ChangeValuesWithin(Oid type, Oid wanted, const ObjectNames* names, Datum& value,
                        const Change& change) {
  if (value.is_null() || !IsOfCatalog(type)) return;
  if (BaseType(type, names) == wanted) return change(value);
  if (!value.is_array()) return;
  Array& parts = value.OwnArray();
  for (std::size_t i = 0; i < parts.elements.size(); ++i) {
    const Oid part = parts.fields.empty() ? parts.element : parts.fields[i];
    ChangeValuesWithin(part, wanted, names, parts.elements[i], change);
  }
}

/// (value, row type, the old position of each field or NULL)
SqlResult<Datum> CallMoveFields(Arguments a, Types types, const CallContext& context) {
  const auto type = static_cast<Oid>(a[1].integer());
  COT_ASSIGN(const RowShapePtr shape, RequireShape(type, context.style));
  Datum out = a[0];
  ChangeValuesWithin(types[0], type, context.style.names, out, [&](Datum& record) {
    const Row& old = record.array().elements;
    Row values;
    for (const Datum& from : a[2].array().elements) {
      const bool kept = !from.is_null() && from.integer() < std::ssize(old);
      values.push_back(kept ? old[static_cast<std::size_t>(from.integer())] : Datum());
    }
    record = shape->Record(std::move(values));
  });
  return out;
}

/// (value, enum, the old value, the new value)
SqlResult<Datum> CallChangeLabel(Arguments a, Types types, const CallContext& context) {
  Datum out = a[0];
  ChangeValuesWithin(types[0], static_cast<Oid>(a[1].integer()), context.style.names, out,
                     [&](Datum& value) {
                       if (value.text() == a[2].text()) value = a[3];
                     });
  return out;
}

constexpr Function kMoveFields = InternalFunction("move_fields", 's', true, CallMoveFields);
constexpr Function kChangeLabel = InternalFunction("change_label", 's', true, CallChangeLabel);

/// How the fields of a row type differ between two versions of its relation.
struct FieldChanges {
  Row sources;  ///< for each new field, its old position or NULL
  bool added = false;
  bool dropped = false;
  bool retyped = false;
  bool filled = false;  ///< an added column has a value in the relation's old rows
};

FieldChanges CompareFieldsOf(const catalog::Relation& was, const catalog::Relation& is) {
  FieldChanges out;
  std::int64_t position = 0;
  for (int i = 0; i < is.columns_size(); ++i) {
    const catalog::Column& now = is.columns(i);
    const bool existed = i < was.columns_size() && !was.columns(i).dropped();
    if (!now.dropped()) out.sources.push_back(existed ? Datum(position) : Datum());
    position += existed ? 1 : 0;
    if (now.dropped()) {
      out.dropped = out.dropped || existed;
    } else if (existed) {
      out.retyped = out.retyped || now.type() != was.columns(i).type() ||
                    now.modifier() != was.columns(i).modifier();
    } else {
      out.added = true;
      out.filled = out.filled || now.sequence() != 0 ||
                   (!now.default_text().empty() && !now.default_text().starts_with("NULL"));
    }
  }
  return out;
}

std::set<Oid> DependentsOfTypes(const Catalog& catalog, const std::set<Oid>& types) {
  std::set<Oid> out;
  for (const Oid type : types) {
    if (IsCatalogArray(type)) continue;
    const TablePtr relation = catalog.FindRowType(type);
    std::ranges::copy(catalog.DependentsOf(type), std::inserter(out, out.end()));
    if (relation != nullptr && relation->kind() == 'c')
      std::ranges::copy(catalog.DependentsOf(relation->oid()), std::inserter(out, out.end()));
  }
  return out;
}

/// The entries and all that depend on them, at any distance.
std::set<Oid> WithAllDependents(const Catalog& catalog, std::set<Oid> entries) {
  for (std::vector<Oid> left(entries.begin(), entries.end()); !left.empty();) {
    const Oid next = left.back();
    left.pop_back();
    for (const Oid entry : catalog.DependentsOf(next)) {
      if (entries.insert(entry).second) left.push_back(entry);
    }
  }
  return entries;
}

/// Whether the label is in a text of the entry that TypeDefiner::TextsOf does not list.
bool HasLabelElsewhere(const Catalog& catalog, Oid entry, const std::string& literal) {
  const auto has = [&](const std::string& text) { return text.contains(literal); };
  const TablePtr table = catalog.Find(entry);
  return table != nullptr && std::ranges::any_of(table->stored.partition_key().parts(), has,
                                                 &catalog::IndexPart::expression);
}

SqlStatus BindStoredDefault(Binder& binder, const std::string& text,
                            const catalog::Column& column) {
  COT_ASSIGN(const Parsed parsed, ParseExpression(text));
  COT_TRY(binder.BindDefault(parsed.statement, column));
  return {};
}

SqlStatus BindStoredQuery(Binder& binder, const std::string& text) {
  COT_ASSIGN(const Parsed parsed, Parse(text));
  COT_TRY(binder.BindStatement(parsed.statement));
  return {};
}

template <class Definition>
catalog::Bindings* MutableBindingsOf(Definition& definition) {
  return definition.has_bindings() ? definition.mutable_bindings() : nullptr;
}

}  // namespace

std::vector<TypeDefiner::Holder> TypeDefiner::HoldersOf(const std::set<Oid>& types) const {
  const Catalog& catalog = definer_.current();
  std::set<Oid> entries;
  for (const Oid type : types) {
    for (const Oid entry : catalog.DependentsOf(DefiningType(type))) entries.insert(entry);
  }
  std::vector<Holder> out;
  for (const Oid entry : entries) {
    Holder holder{.table = catalog.Find(entry), .columns = {}};
    if (holder.table == nullptr || !holder.table->is_table()) continue;
    for (int i = 0; i < holder.table->stored.columns_size(); ++i) {
      const catalog::Column& column = holder.table->stored.columns(i);
      if (!column.dropped() && types.contains(column.type())) holder.columns.push_back(i);
    }
    if (!holder.columns.empty()) out.push_back(std::move(holder));
  }
  return out;
}

std::unexpected<SqlError> TypeDefiner::RefuseHeld(Oid type, const Holder& holder) const {
  const TablePtr relation = definer_.current().FindRowType(type);
  const bool of_table = relation != nullptr && relation->kind() != 'c';
  return Refuse(
      "0A000", fmt::format("cannot alter {} \"{}\" because column \"{}.{}\" uses {}",
                           of_table ? "table" : "type", definer_.NameOf(type), holder.table->name(),
                           holder.table->stored.columns(holder.columns[0]).name(),
                           of_table ? "its row type" : "it"));
}

bool TypeDefiner::HasIndexOfType(const TablePtr& table, const std::set<Oid>& types) const {
  for (const catalog::Index& index : table->stored.indexes()) {
    const BindingScope scope(session_, BindingsOf(index));
    for (const catalog::IndexPart& part : index.parts()) {
      if (part.column() != 0) continue;
      const SqlResult<ExprPtr> value = definer_.NewBinder().BindOver(table, part.expression(), 0);
      if (value && types.contains((*value)->type)) return true;
    }
  }
  return false;
}

SqlResult<std::vector<TypeDefiner::Holder>> TypeDefiner::TablesToRewrite(
    Oid type, const std::set<Oid>& types) const {
  const Catalog& catalog = definer_.current();
  std::vector<Holder> holders = HoldersOf(types);
  // The conversions do not look into ranges.
  for (const Oid range : types) {
    if (!IsUserRange(range)) continue;
    const std::vector<Holder> held = HoldersOf(TypesContaining(catalog, range));
    if (!held.empty()) return RefuseHeld(type, held[0]);
  }
  std::set<Oid> tables;
  for (const Holder& holder : holders) tables.insert(holder.table->oid());
  const auto is_changed = [&](Oid one) { return types.contains(one); };
  for (const Oid entry : WithAllDependents(catalog, DependentsOfTypes(catalog, types))) {
    const TablePtr table = catalog.Find(entry);
    if (table == nullptr || !table->is_table()) continue;
    if (std::ranges::any_of(table->stored.partition_key().types(), is_changed)) {
      return Refuse("0A000", fmt::format("cannot alter type \"{}\" because the partition key of "
                                         "\"{}\" uses it",
                                         definer_.NameOf(type), table->name()));
    }
    if (tables.contains(entry) || !HasIndexOfType(table, types)) continue;
    tables.insert(entry);
    holders.push_back({.table = table, .columns = {}});
  }
  // The rewrite of its source fills an inline view again.
  for (const Holder& holder : holders) {
    const Oid source = holder.table->stored.source();
    if (source == 0 || tables.contains(source)) continue;
    return Refuse("0A000", fmt::format("cannot alter type \"{}\" because the view \"{}\" stores it",
                                       definer_.NameOf(type), holder.table->name()));
  }
  return holders;
}

TypeDefiner::Done TypeDefiner::RewriteValues(Oid type, std::set<Oid> types, Conversion conversion) {
  definer_.guard().AllowAll();
  COT_CO_ASSIGN(const std::vector<Holder> holders, TablesToRewrite(type, types));
  for (const Holder& holder : holders) {
    if (holder.table->is_inline_view()) continue;
    const TablePtr table = definer_.current().Find(holder.table->oid());
    catalog::Relation changed = table->stored;
    Definer::Todo todo{.rebuild = true};
    for (const int at : holder.columns) {
      const Oid held = changed.columns(at).type();
      if (DepthOfType(definer_.current(), held) >= kTypeDepthMax)
        co_return Refuse("54000", fmt::format("type {} is nested too deep", definer_.NameOf(held)));
      ExprPtr value = Expr::Make(Expr::Kind::kCall, held, conversion.arguments);
      value->arguments.insert(value->arguments.begin(), Expr::Slot(at, held));
      value->call = {.function = conversion.function, .arguments = {}, .result = held};
      for (const ExprPtr& one : value->arguments) value->call.arguments.push_back(one->type);
      todo.values.emplace_back(at, std::move(value));
      changed.mutable_columns(at)->clear_missing();
    }
    const TableChange change{table->stored, changed, true, false};
    COT_CO_TRY(co_await KeepWritersOut(&session_, &definer_.work(), change));
    COT_CO_TRY(co_await definer_.Finish(table, std::move(changed), std::move(todo)));
  }
  co_return SqlStatus();
}

SqlResult<bool> TypeDefiner::RecordFormerFields(const Table& was, const Table& is) {
  const Oid type = was.stored.row_type();
  if (type == 0 || (was.shape->fields() == is.shape->fields() && was.types == is.types))
    return false;
  const Catalog& catalog = definer_.current();
  bool recorded = false;
  for (const Oid entry :
       WithAllDependents(catalog, DependentsOfTypes(catalog, TypesContaining(catalog, type)))) {
    COT_ASSIGN(const bool changed,
               ChangeTexts(entry, [this](const StoredText& one) { return RecordFieldsIn(one); }));
    recorded = recorded || changed;
  }
  for (int i = 0; recorded && i < was.stored.columns_size(); ++i) {
    const catalog::Column& now = is.stored.columns(i);
    if (!now.dropped() && now.type() != was.stored.columns(i).type())
      COT_TRY(definer_.RefuseUsedColumn(is.stored, i));
  }
  return recorded;
}

TypeDefiner::Done TypeDefiner::FollowRowType(TablePtr was) {
  const Catalog& catalog = definer_.current();
  const TablePtr is = catalog.Find(was->oid());
  const Oid type = was->stored.row_type();
  if (is == nullptr || type == 0) co_return SqlStatus();
  FieldChanges changes = CompareFieldsOf(was->stored, is->stored);
  if (!changes.added && !changes.dropped && !changes.retyped) co_return SqlStatus();
  std::set<Oid> types = TypesContaining(catalog, type);
  if (const std::vector<Holder> holders = HoldersOf(types);
      !holders.empty() && (changes.retyped || changes.filled)) {
    co_return RefuseHeld(type, holders[0]);
  }
  definer_.Show();
  for (const Oid entry : DependentsOfTypes(catalog, types)) {
    SqlStatus bound = RebindEntry(entry);
    if (!bound && changes.retyped) co_return bound;
    // A row that is written out has as many fields as before, but not the same ones.
    const auto may_shift = [&](const Dependency& one) {
      const bool in_text = one.kind != PartKind::kColumn && catalog.FindFunction(entry) == nullptr;
      const bool is_base = IsDomain(entry) && one.kind == PartKind::kWhole &&
                           catalog.FindDomain(entry)->default_text().empty();
      return in_text && !is_base && types.contains(one.object);
    };
    if (bound && !(changes.added && changes.dropped &&
                   std::ranges::any_of(DependenciesOfEntry(catalog, entry), may_shift))) {
      continue;
    }
    co_return Refuse(
        "0A000",
        fmt::format("changing the fields of type {} is not supported while {} "
                    "lists them",
                    definer_.NameOf(type), DescribeObject(entry, catalog, definer_.names())));
  }
  Conversion conversion{
      .function = &kMoveFields,
      .arguments = {Expr::Constant(type_oid::kOid, Integer(type)),
                    Expr::Constant(type_oid::kInt4Array,
                                   ArrayOf(type_oid::kInt4, std::move(changes.sources)))}};
  co_return co_await RewriteValues(type, std::move(types), std::move(conversion));
}

TypeDefiner::Done TypeDefiner::FollowLabel(Oid type, catalog::EnumValue was, std::string label) {
  definer_.guard().AllowAll();
  definer_.Show();
  const Catalog& catalog = definer_.current();
  const auto refuse = [&](const std::string& user) {
    return Refuse("0A000",
                  fmt::format("renaming an enum's value that {} names is not supported", user));
  };
  std::set<Oid> types = TypesContaining(catalog, type);
  const std::set<Oid> entries = WithAllDependents(catalog, DependentsOfTypes(catalog, types));
  std::vector<Oid> left(entries.begin(), entries.end());
  // A view can be bound only after those that it reads.
  while (!left.empty()) {
    std::vector<Oid> failed;
    for (const Oid entry : left) {
      COT_CO_ASSIGN(const bool done, RelabelEntry(entry, was.label(), label));
      if (!done) failed.push_back(entry);
    }
    if (failed.size() == left.size())
      co_return refuse(DescribeObject(failed[0], catalog, definer_.names()));
    left = std::move(failed);
  }
  if (const auto unbound = definer_.FindUnboundDependent()) co_return refuse(unbound->name);
  Conversion conversion{
      .function = &kChangeLabel,
      .arguments = {Expr::Constant(type_oid::kOid, Integer(type)),
                    Expr::Constant(type, Datum(HeldEnum(was.place(), was.label()))),
                    Expr::Constant(type, Datum(HeldEnum(was.place(), label)))}};
  co_return co_await RewriteValues(type, std::move(types), std::move(conversion));
}

std::vector<TypeDefiner::StoredText> TypeDefiner::TextsOf(const TablePtr& table,
                                                          catalog::Relation* copy) {
  const auto over_table = [&table](Oid type) {
    return [table, type](Binder& binder, const std::string& text) -> SqlStatus {
      COT_TRY(binder.BindOver(table, text, type));
      return {};
    };
  };
  std::vector<StoredText> out = {
      {copy->mutable_query(), MutableBindingsOf(*copy), BindStoredQuery}};
  for (catalog::Column& column : *copy->mutable_columns()) {
    if (column.dropped() || column.sequence() != 0) continue;
    StoredText& stored =
        out.emplace_back(column.mutable_default_text(), MutableBindingsOf(column), nullptr);
    if (column.generated()) {
      stored.bind = over_table(column.type());
    } else {
      stored.bind = [&column](Binder& binder, const std::string& text) {
        return BindStoredDefault(binder, text, column);
      };
    }
  }
  for (catalog::Check& check : *copy->mutable_checks())
    out.push_back({check.mutable_expression(), MutableBindingsOf(check), over_table(0)});
  for (catalog::Index& index : *copy->mutable_indexes()) {
    out.push_back({index.mutable_predicate(), MutableBindingsOf(index), over_table(0)});
    for (catalog::IndexPart& part : *index.mutable_parts())
      out.push_back({part.mutable_expression(), MutableBindingsOf(index), over_table(0)});
  }
  AddConditions(table, copy, &out);
  std::erase_if(out, [](const StoredText& one) { return one.text->empty(); });
  return out;
}

std::vector<TypeDefiner::StoredText> TypeDefiner::TextsOf(catalog::Domain* copy) {
  const TypeRef base{.type = copy->base(), .modifier = copy->modifier()};
  const auto bind_default = [base](Binder& binder, const std::string& text) {
    catalog::Column column;
    column.set_type(base.type);
    column.set_modifier(base.modifier);
    return BindStoredDefault(binder, text, column);
  };
  const auto bind_check = [base](Binder& binder, const std::string& text) -> SqlStatus {
    COT_TRY(DomainBinder(binder).BindCondition(text, base));
    return {};
  };
  std::vector<StoredText> out;
  if (!copy->default_text().empty())
    out.push_back({copy->mutable_default_text(), copy->mutable_bindings(), bind_default});
  for (catalog::Check& check : *copy->mutable_checks())
    out.push_back({check.mutable_expression(), check.mutable_bindings(), bind_check});
  return out;
}

SqlStatus TypeDefiner::Rebind(const StoredText& stored, const std::string& text) const {
  const BindingScope scope(session_, stored.bindings);
  // With a trace, the privileges of the user who alters the type do not matter.
  BindTrace unused;
  const ScopedAssign tracing(session_.bind_trace, &unused);
  Binder binder(session_, text, {});
  SqlStatus bound = stored.bind(binder, text);
  if (!bound) bound.error().position = 0;
  return bound;
}

SqlStatus TypeDefiner::RebindEntry(Oid entry) const {
  const TablePtr table = definer_.current().Find(entry);
  const DomainPtr domain = definer_.current().FindDomain(entry);
  catalog::Relation relation = table != nullptr ? table->stored : catalog::Relation();
  catalog::Domain type = domain != nullptr ? *domain : catalog::Domain();
  for (const StoredText& one : table != nullptr ? TextsOf(table, &relation) : TextsOf(&type))
    COT_TRY(Rebind(one, *one.text));
  return {};
}

// The binder tells which literals are of the enum: those that it cannot read with the old label.
bool TypeDefiner::RelabelText(const StoredText& stored, const std::string& from,
                              const std::string& to) const {
  const std::string was = QuoteLiteral(from), is = QuoteLiteral(to);
  if (!stored.text->contains(from) && !stored.text->contains(was)) return true;
  std::vector<std::size_t> offsets;
  for (std::size_t at = 0; (at = stored.text->find(was, at)) != std::string::npos; at += was.size())
    offsets.push_back(at);
  const auto replaced_at = [&](const std::vector<std::size_t>& chosen) {
    std::string text = *stored.text;
    for (auto at = chosen.rbegin(); at != chosen.rend(); ++at) text.replace(*at, was.size(), is);
    return text;
  };
  if (Rebind(stored, *stored.text)) return true;
  if (!Rebind(stored, replaced_at(offsets))) return false;
  for (std::size_t i = offsets.size(); i-- > 0;) {
    std::vector<std::size_t> others = offsets;
    others.erase(others.begin() + static_cast<std::ptrdiff_t>(i));
    if (Rebind(stored, replaced_at(others))) offsets = std::move(others);
  }
  *stored.text = replaced_at(offsets);
  if (stored.bindings == nullptr) return true;
  const auto shift = [&](std::uint32_t& offset) {
    const auto before = std::ranges::lower_bound(offsets, offset) - offsets.begin();
    offset = static_cast<std::uint32_t>(offset + (before * (std::ssize(is) - std::ssize(was))));
  };
  for (catalog::Bindings::Name& name : *stored.bindings->mutable_names())
    std::ranges::for_each(*name.mutable_offsets(), shift);
  if (stored.offsets != nullptr) std::ranges::for_each(*stored.offsets, shift);
  return true;
}

SqlResult<bool> TypeDefiner::RelabelEntry(Oid entry, const std::string& from,
                                          const std::string& to) {
  if (HasLabelElsewhere(definer_.current(), entry, QuoteLiteral(from))) return false;
  bool done = true;
  COT_TRY(ChangeTexts(entry, [&](const StoredText& one) {
    const std::string before = *one.text;
    done = RelabelText(one, from, to) && done;
    return *one.text != before;
  }));
  return done;
}

}  // namespace coterie::sql
