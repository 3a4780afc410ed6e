// pg_depend and pg_rewrite. pg_dump orders a dump by them, and learns from them which sequences
// belong to serial and identity columns.
#include <vector>

#include "sql/catalog/definitions.h"
#include "sql/catalog/inferred_bindings.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/system/view_definitions.h"
#include "sql/types/enums.h"

namespace coterie::sql {

namespace {

/// An object as pg_depend names it: its system table, its number, and a column or 0.
struct ObjectAddress {
  Oid table;
  Oid oid;
  std::uint32_t column = 0;
};

/// pg_depend.deptype [PG15 §53.18].
enum class Dependency : char { kNormal = 'n', kAuto = 'a', kInternal = 'i', kExtension = 'e' };

class DependencyRows {
 public:
  DependencyRows(const Catalog& catalog, Execution& x, Rows& rows)
      : catalog_(catalog), names_(*x.context()->names), session_(x.session), rows_(rows) {}

  void AddRelation(const Table& table) {
    const catalog::Relation& stored = table.stored;
    const ObjectAddress self{kPgClass, table.oid()};
    Add(self, {kPgNamespace, stored.schema()});
    if (stored.row_type() != 0) Add({kPgType, stored.row_type()}, self, Dependency::kInternal);
    if (stored.sequence().owner_table() != 0) AddOwnedSequence(table);
    if (!stored.query().empty()) AddView(table);
    for (int i = 0; i < stored.columns_size(); ++i) AddColumn(table, i);
    for (const catalog::Index& index : stored.indexes()) AddIndex(table, index);
    for (const catalog::Check& check : stored.checks()) {
      const ObjectAddress constraint{kPgConstraint, check.oid()};
      Add(constraint, self, Dependency::kAuto);
      AddNamed(constraint, ExpressionBindings(check, check.expression(), table, catalog_, names_));
    }
    for (const catalog::ForeignKey& key : stored.foreign_keys()) {
      const ObjectAddress constraint{kPgConstraint, key.oid()};
      for (const std::uint32_t column : key.columns())
        Add(constraint, {kPgClass, table.oid(), column}, Dependency::kAuto);
      for (const std::uint32_t column : key.references())
        Add(constraint, {kPgClass, key.table(), column});
      AddObject(constraint, ReferencedIndexOf(catalog_, key));
    }
  }

  void AddEnum(const catalog::Enum& type) {
    Add({kPgType, type.oid()}, {kPgNamespace, type.schema()});
    Add({kPgType, PartnerOf(type.oid())}, {kPgType, type.oid()}, Dependency::kInternal);
  }

  void AddExtension(const catalog::Extension& extension) {
    Add({kPgExtension, extension.oid()}, {kPgNamespace, extension.schema()});
  }

  void AddFunction(const catalog::Function& function) {
    const ObjectAddress self{kPgProc, function.oid()};
    Add(self, {kPgNamespace, function.schema()});
    if (function.extension() != 0)
      Add(self, {kPgExtension, function.extension()}, Dependency::kExtension);
    AddObject(self, function.result());
    for (const catalog::Argument& column : function.columns()) AddObject(self, column.type());
    for (const catalog::Argument& argument : function.arguments()) {
      AddObject(self, argument.type());
      AddNamed(self, InferBindings(argument.default_text(), function.schema(), catalog_, names_));
    }
  }

 private:
  void Add(ObjectAddress from, ObjectAddress on, Dependency type = Dependency::kNormal) {
    rows_.Add({{"classid", Number(from.table)},
               {"objid", Number(from.oid)},
               {"objsubid", Number(from.column)},
               {"refclassid", Number(on.table)},
               {"refobjid", Number(on.oid)},
               {"refobjsubid", Number(on.column)},
               {"deptype", Letter(static_cast<char>(type))}});
  }

  /// On a relation, an index, a function or a type, unless it is built in.
  void AddObject(ObjectAddress from, Oid oid) {
    if (oid < kFirstUserOid) return;
    const bool relation = catalog_.Find(oid) != nullptr || catalog_.FindIndex(oid).index != nullptr;
    Add(from, {relation ? kPgClass : catalog_.functions().contains(oid) ? kPgProc : kPgType, oid});
  }

  void AddNamed(ObjectAddress from, const catalog::Bindings& bound) {
    for (const catalog::Bindings::Name& name : bound.names()) {
      if (name.used().empty()) AddObject(from, name.oid());
      for (const std::uint32_t column : name.used()) Add(from, {kPgClass, name.oid(), column});
    }
    for (const catalog::Bindings::Literal& literal : bound.literals())
      AddObject(from, literal.oid());
  }

  void AddOwnedSequence(const Table& sequence) {
    const catalog::Sequence& rules = sequence.stored.sequence();
    const TablePtr owner = catalog_.Find(rules.owner_table());
    if (owner == nullptr) return;
    const catalog::Column& column =
        owner->stored.columns(static_cast<int>(rules.owner_column()) - 1);
    const bool identity = !column.identity().empty() && column.sequence() == sequence.oid();
    Add({kPgClass, sequence.oid()}, {kPgClass, owner->oid(), rules.owner_column()},
        identity ? Dependency::kInternal : Dependency::kAuto);
  }

  void AddView(const Table& view) {
    const ObjectAddress rule{kPgRewrite, view.oid()};
    Add(rule, {kPgClass, view.oid()}, Dependency::kInternal);
    const catalog::Bindings bound = QueryBindings(view, catalog_, names_);
    AddNamed(rule, bound);
    for (const catalog::Bindings::Name& name : bound.names()) {
      const TablePtr table = catalog_.Find(name.oid());
      if (table != nullptr && NeedsPrimaryKey(view, *table, session_))
        Add(rule, {kPgConstraint, table->primary()->constraint_oid()});
    }
  }

  void AddColumn(const Table& table, int at) {
    const catalog::Column& column = table.stored.columns(at);
    if (column.dropped()) return;
    const ObjectAddress self{kPgClass, table.oid(), static_cast<std::uint32_t>(at) + 1};
    AddObject(self, column.type());
    if (column.default_text().empty()) return;
    const ObjectAddress value{kPgAttrdef, DefaultOid(table.oid(), at)};
    Add(value, self, column.generated() ? Dependency::kInternal : Dependency::kAuto);
    if (IsSerial(catalog_, column)) return AddObject(value, column.sequence());
    AddNamed(value, ExpressionBindings(column, column.default_text(), table, catalog_, names_));
  }

  void AddIndex(const Table& table, const catalog::Index& index) {
    const ObjectAddress self{kPgClass, index.oid()};
    const ObjectAddress owner =
        index.constraint() ? ObjectAddress{kPgConstraint, index.constraint_oid()} : self;
    if (index.constraint()) Add(self, owner, Dependency::kInternal);
    for (const catalog::IndexPart& part : index.parts()) {
      Add(owner, {kPgClass, table.oid(), part.column()}, Dependency::kAuto);
      if (part.column() == 0)
        AddNamed(self, ExpressionBindings(index, part.expression(), table, catalog_, names_));
    }
    if (!index.predicate().empty())
      AddNamed(self, ExpressionBindings(index, index.predicate(), table, catalog_, names_));
  }

  const Catalog& catalog_;
  const CatalogNames& names_;
  SessionState& session_;
  Rows& rows_;
};

}  // namespace

void FillDepend(const Catalog& catalog, Execution& x, Rows& rows) {
  DependencyRows all(catalog, x, rows);
  for (const auto& [oid, table] : catalog.tables()) all.AddRelation(*table);
  for (const auto& [oid, extension] : catalog.extensions()) all.AddExtension(extension);
  for (const auto& [oid, type] : catalog.enums()) all.AddEnum(*type);
  for (const auto& [oid, function] : catalog.functions()) all.AddFunction(*function);
}

// A view's query is its rule, which has the view's number.
void FillRewrite(const Catalog& catalog, Execution&, Rows& rows) {
  for (const auto& [oid, view] : catalog.tables()) {
    if (view->stored.query().empty()) continue;
    rows.Add({{"oid", Number(oid)},
              {"rulename", Text("_RETURN")},
              {"ev_class", Number(oid)},
              {"ev_type", Letter('1')},
              {"ev_enabled", Letter('O')},
              {"is_instead", Datum(true)},
              {"ev_qual", Text("<>")},
              {"ev_action", Text(view->stored.query())}});
  }
}

}  // namespace coterie::sql
