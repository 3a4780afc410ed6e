// pg_depend and pg_rewrite. pg_dump orders a dump by them, and learns from them which sequences
// belong to serial and identity columns.
#include <set>
#include <vector>

#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/dependencies.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/inferred_bindings.h"
#include "sql/catalog/routines.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/system/view_definitions.h"
#include "sql/types/arrays.h"
#include "sql/types/enums.h"
#include "sql/types/inverted/operator_classes.h"

namespace coterie::sql {

namespace {

/// An object as pg_depend names it: its system table, its number, and a column or 0.
struct ObjectAddress {
  Oid table;
  Oid oid;
  std::uint32_t column = 0;
};

/// pg_depend.deptype [PG15 §53.18].
enum class DependencyType : char {
  kNormal = 'n',
  kAuto = 'a',
  kInternal = 'i',
  kExtension = 'e',
  kPrimaryPartition = 'P',
  kSecondaryPartition = 'S',
};

/// Adds the rows of catalog/dependencies.h, those that say which object owns which, and those of
/// definitions from before format version 10, whose names are resolved now.
class DependencyRows {
 public:
  DependencyRows(const Catalog& catalog, Execution& x, Rows& rows)
      : catalog_(catalog), names_(x.names()), session_(x.session), rows_(rows) {}

  void AddRelation(const Table& table) {
    const catalog::Relation& stored = table.stored;
    const ObjectAddress self{kPgClass, table.oid()};
    const ObjectAddress row_type{kPgType, stored.row_type()};
    if (table.kind() == 'c') {
      AddType(stored.row_type(), stored.schema());
      Add(self, row_type, kInternal);
    } else {
      Add(self, {kPgNamespace, stored.schema()});
    }
    if (stored.row_type() != 0 && table.kind() != 'c') {
      Add(row_type, self, kInternal);
      Add({kPgType, PartnerOf(stored.row_type())}, row_type, kInternal);
    }
    if (table.is_partition()) Add(self, {kPgClass, stored.parents(0)}, kAuto);
    if (stored.sequence().owner_table() != 0) AddOwnedSequence(table);
    if (!stored.query().empty()) AddView(table);
    for (int i = 0; i < stored.columns_size(); ++i) AddDefault(table, i);
    for (const catalog::Index& index : stored.indexes()) AddIndex(table, index);
    AddConstraints(table);
    for (const catalog::Trigger& trigger : stored.triggers()) AddTrigger(table, trigger);
    for (const catalog::Policy& policy : stored.policies())
      Add({kPgPolicy, policy.oid()}, self, kAuto);
    for (const Dependency& one : DependenciesOf(stored)) AddListed(AddressOf(table, one), one);
  }

  void AddType(Oid type, Oid schema) {
    Add({kPgType, type}, {kPgNamespace, schema});
    Add({kPgType, PartnerOf(type)}, {kPgType, type}, kInternal);
  }

  void AddDomain(const catalog::Domain& domain) {
    const ObjectAddress self{kPgType, domain.oid()};
    AddType(domain.oid(), domain.schema());
    for (const catalog::Check& check : domain.checks())
      Add({kPgConstraint, check.oid()}, self, kAuto);
    for (const Dependency& one : DependenciesOf(domain)) {
      const bool is_check = one.kind == PartKind::kCheck;
      AddListed(is_check ? ObjectAddress{kPgConstraint, domain.checks(one.at).oid()} : self, one);
    }
  }

  void AddExtension(const catalog::Extension& extension) {
    if (extension.schema() != kPgCatalog)
      Add({kPgExtension, extension.oid()}, {kPgNamespace, extension.schema()});
    std::set<Oid> families;
    for (const Oid member : MemberOids(extension.name())) {
      Add({SystemTableOfObject(member), member}, {kPgExtension, extension.oid()}, kExtension);
      if (const OperatorClass* const one = FindOperatorClass(member)) families.insert(one->family);
    }
    constexpr Oid kOfOperatorFamilies = 2753, kOfAccessMethods = 2601;
    for (const Oid method : {method_oid::kIvfflat, method_oid::kHnsw}) {
      if (extension.name() == "vector")
        Add({kOfAccessMethods, method}, {kPgExtension, extension.oid()}, kExtension);
    }
    for (const Oid family : families)
      Add({kOfOperatorFamilies, family}, {kPgExtension, extension.oid()}, kExtension);
  }

  void AddCatalogObject(const catalog::Object& object) {
    const ObjectAddress self{SystemTableOf(KindOf(object)), object.oid()};
    if (object.has_publication()) return;
    if (object.has_publication_member()) {
      const Oid table = object.publication_member().table();
      Add(self, {SystemTableOf(ObjectKind::kPublication), object.part_of()}, kAuto);
      return Add(self, {table != 0 ? kPgClass : kPgNamespace, table != 0 ? table : object.schema()},
                 kAuto);
    }
    Add(self, {kPgNamespace, object.schema()});
    if (KindOf(object) == ObjectKind::kType) {
      Add({kPgType, ArrayTypeOf(object.oid())}, self, kInternal);
    }
    for (const Dependency& one : DependenciesOf(object)) {
      if (object.has_statistics() && one.automatic) {
        Add(self, {kPgClass, one.object, one.column}, kAuto);
      } else {
        AddObject(self, one.object, one.automatic ? kInternal : kNormal);
      }
    }
  }

  void AddFunction(const catalog::Function& function) {
    const ObjectAddress self{SystemTableOf(function), function.oid()};
    if (KindOf(function) != RoutineKind::kCast) Add(self, {kPgNamespace, function.schema()});
    if (function.extension() != 0 && !IsExtensionMember(function.oid()))
      Add(self, {kPgExtension, function.extension()}, kExtension);
    if (IsConstructor(function)) return AddObject(self, function.result(), kInternal);
    for (const Dependency& one : DependenciesOf(function)) AddListed(self, one);
    for (const catalog::Argument& argument : function.arguments()) {
      if (argument.has_bindings()) continue;
      AddNamed(self, InferBindings(argument.default_text(), function.schema(), catalog_, names_));
    }
  }

 private:
  using enum DependencyType;

  void Add(ObjectAddress from, ObjectAddress on, DependencyType type = kNormal) {
    rows_.Add({{"classid", Number(from.table)},
               {"objid", Number(from.oid)},
               {"objsubid", Number(from.column)},
               {"refclassid", Number(on.table)},
               {"refobjid", Number(on.oid)},
               {"refobjsubid", Number(on.column)},
               {"deptype", Letter(static_cast<char>(type))}});
  }

  Oid SystemTableOfObject(Oid oid) const {
    if (catalog_.schemas().contains(oid)) return kPgNamespace;
    if (catalog_.Find(oid) != nullptr || catalog_.FindIndex(oid).index != nullptr) return kPgClass;
    if (const FunctionPtr function = catalog_.FindFunction(oid)) return SystemTableOf(*function);
    const ObjectPtr object = catalog_.FindObject(oid);
    return object != nullptr ? SystemTableOf(KindOf(*object)) : kPgType;
  }

  /// On an object of any kind, unless it is built in.
  void AddObject(ObjectAddress from, Oid oid, DependencyType type = kNormal) {
    if (oid >= kFirstExtensionMember) Add(from, {SystemTableOfObject(oid), oid}, type);
  }

  void AddListed(ObjectAddress from, const Dependency& one) {
    if (one.column != 0) return Add(from, {kPgClass, one.object, one.column});
    AddObject(from, one.object, one.automatic ? kAuto : kNormal);
  }

  void AddNamed(ObjectAddress from, const catalog::Bindings& bound) {
    for (const catalog::Bindings::Name& name : bound.names()) {
      if (name.used().empty()) AddObject(from, name.oid());
      for (const std::uint32_t column : name.used()) Add(from, {kPgClass, name.oid(), column});
    }
    for (const catalog::Bindings::Literal& literal : bound.literals())
      AddObject(from, literal.oid());
  }

  template <class Part>
  void AddUnbound(ObjectAddress from, const Part& part, const std::string& text,
                  const Table& table) {
    if (!part.has_bindings() && !text.empty())
      AddNamed(from, ExpressionBindings(part, text, table, catalog_, names_));
  }

  static ObjectAddress AddressOf(const Table& table, const Dependency& one) {
    const catalog::Relation& stored = table.stored;
    switch (one.kind) {
      case PartKind::kWhole:
        break;
      case PartKind::kColumn:
        if (EntryOfMember(stored.columns(one.at).type()) == one.object ||
            stored.columns(one.at).collation() == one.object) {
          return {kPgClass, table.oid(), static_cast<std::uint32_t>(one.at) + 1};
        }
        [[fallthrough]];  // the expression of a generated column
      case PartKind::kDefault:
        return {kPgAttrdef, DefaultOid(table.oid(), one.at)};
      case PartKind::kCheck:
        return {kPgConstraint, stored.checks(one.at).oid()};
      case PartKind::kIndex:
        return {kPgClass, stored.indexes(one.at).oid()};
      case PartKind::kForeignKey:
        return {kPgConstraint, stored.foreign_keys(one.at).oid()};
      case PartKind::kTrigger:
        return {kPgTrigger, stored.triggers(one.at).oid()};
      case PartKind::kPolicy:
        return {kPgPolicy, stored.policies(one.at).oid()};
    }
    return {stored.query().empty() ? kPgClass : kPgRewrite, table.oid()};
  }

  /// A partition's copy of a part of its parent goes with either of the two.
  void AddCopy(ObjectAddress copy, Oid original, const Table& partition) {
    if (original == 0) return;
    Add(copy, {copy.table, original}, kPrimaryPartition);
    Add(copy, {kPgClass, partition.oid()}, kSecondaryPartition);
  }

  void AddConstraints(const Table& table) {
    for (const catalog::Check& check : table.stored.checks()) {
      const ObjectAddress constraint{kPgConstraint, check.oid()};
      Add(constraint, {kPgClass, table.oid()}, kAuto);
      AddUnbound(constraint, check, check.expression(), table);
    }
    for (const catalog::ForeignKey& key : table.stored.foreign_keys()) {
      const ObjectAddress constraint{kPgConstraint, key.oid()};
      for (const std::uint32_t column : key.columns())
        Add(constraint, {kPgClass, table.oid(), column}, kAuto);
      AddObject(constraint, ReferencedIndexOf(catalog_, key));
      AddCopy(constraint, key.parent(), table);
    }
  }

  void AddTrigger(const Table& table, const catalog::Trigger& trigger) {
    const ObjectAddress self{kPgTrigger, trigger.oid()};
    Add(self, {kPgClass, table.oid()}, kAuto);
    if (trigger.constraint_oid() != 0)
      Add({kPgConstraint, trigger.constraint_oid()}, self, kInternal);
    AddCopy(self, trigger.parent(), table);
  }

  void AddOwnedSequence(const Table& sequence) {
    const catalog::Sequence& rules = sequence.stored.sequence();
    const TablePtr owner = catalog_.Find(rules.owner_table());
    if (owner == nullptr) return;
    const catalog::Column& column =
        owner->stored.columns(static_cast<int>(rules.owner_column()) - 1);
    const bool identity = !column.identity().empty() && column.sequence() == sequence.oid();
    Add({kPgClass, sequence.oid()}, {kPgClass, owner->oid(), rules.owner_column()},
        identity ? kInternal : kAuto);
  }

  void AddView(const Table& view) {
    const ObjectAddress rule{kPgRewrite, view.oid()};
    Add(rule, {kPgClass, view.oid()}, kInternal);
    const catalog::Bindings bound = QueryBindings(view, catalog_, names_);
    if (!view.stored.has_bindings()) AddNamed(rule, bound);
    for (const catalog::Bindings::Name& name : bound.names()) {
      const TablePtr table = catalog_.Find(name.oid());
      if (table != nullptr && NeedsPrimaryKey(view, *table, session_))
        Add(rule, {kPgConstraint, ImmediatePrimaryKey(*table)->constraint_oid()});
    }
  }

  void AddDefault(const Table& table, int at) {
    const catalog::Column& column = table.stored.columns(at);
    if (column.dropped() || !HasListedDefault(table, column)) return;
    const ObjectAddress value{kPgAttrdef, DefaultOid(table.oid(), at)};
    Add(value, {kPgClass, table.oid(), static_cast<std::uint32_t>(at) + 1},
        column.generated() ? kInternal : kAuto);
    if (IsSerial(catalog_, column)) return AddObject(value, column.sequence());
    AddUnbound(value, column, column.default_text(), table);
  }

  void AddIndex(const Table& table, const catalog::Index& index) {
    const ObjectAddress self{kPgClass, index.oid()};
    const ObjectAddress owner =
        index.constraint() ? ObjectAddress{kPgConstraint, index.constraint_oid()} : self;
    if (index.constraint()) Add(self, owner, kInternal);
    for (const catalog::IndexPart& part : index.parts()) {
      Add(owner, {kPgClass, table.oid(), part.column()}, kAuto);
      AddUnbound(self, index, part.expression(), table);
    }
    AddUnbound(self, index, index.predicate(), table);
    AddCopy(self, index.parent(), table);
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
  for (const auto& [oid, type] : catalog.enums()) all.AddType(oid, type->schema());
  for (const auto& [oid, type] : catalog.domains()) all.AddDomain(*type);
  for (const auto& [oid, object] : catalog.objects()) all.AddCatalogObject(*object);
  for (const auto& [oid, function] : catalog.functions()) all.AddFunction(*function);
}

// A view's query is its rule, which has the view's number.
void FillRewrite(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const TablePtr& view : rows.Relations(catalog)) {
    if (view->stored.query().empty()) continue;
    const Oid oid = view->oid();
    rows.Add({{"oid", Number(oid)},
              {"rulename", Text("_RETURN")},
              {"ev_class", Number(oid)},
              {"ev_type", Letter('1')},
              {"ev_enabled", Letter('O')},
              {"is_instead", Datum(true)},
              {"ev_qual", Text("<>")},
              {"ev_action", Text(ViewRuleAction(*view, x.session))}});
  }
}

}  // namespace coterie::sql
