#include "backup/sql_table_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/utf8.h"
#include "sql/catalog/building.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/insert_log.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/old_definitions.h"
#include "sql/types/enums.h"

namespace coterie::cli {
namespace {

constexpr std::size_t kSqlNameBytesMax = 63;

std::unexpected<Error> CannotRestoreTable(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

/// What decides the values and keys that are stored by means of it.
/// One that the migration has begun is a part of its table, and the target's migration goes on.
bool IsUnfinishedIndex(const catalog::Index& index) {
  return sql::IsBuilding(index) && index.migration() == catalog::Index::NOT_MIGRATING;
}

std::string DefinitionOfObject(const catalog::Object& object) {
  catalog::Object out = object;
  out.clear_oid();
  out.clear_schema();
  out.clear_comment();
  out.clear_security();
  out.clear_needs();
  out.clear_part_of();
  if (out.has_range()) out.mutable_range()->clear_difference_function();
  if (out.has_collation()) out.mutable_collation()->clear_version();  // indexes have their own
  return out.SerializeAsString();
}

class SqlTablePlanner {
 public:
  SqlTablePlanner(const SqlTableRequest& request, const sql::Catalog& target,
                  const std::vector<std::uint32_t>& first_storages)
      : request_(request),
        source_(*request.source),
        root_(*request.tables.front()),
        target_(target) {
    for (std::size_t i = 0; i < request.tables.size(); ++i) {
      std::uint32_t next = first_storages[i];
      for (const std::string& prefix : StoragePrefixesOf(source_, *request.tables[i]))
        storages_[prefix] = next++;
    }
  }

  Result<SqlTablePlan> Run() {
    if (!sql::IsSameLocale(sql::LocaleOf(source_), sql::LocaleOf(target_))) {
      return CannotRestoreTable(
          "The table's database had another locale. Restore the whole keyspace with --as.");
    }
    COT_ASSIGN(schema_, FindSchema(request_.schema));
    if (IsTableNameTaken(schema_, request_.name)) {
      return Fail(ErrorCode::kNotEmpty,
                  fmt::format("{} exists. Drop or rename it, or pass --as NAME.",
                              TargetName(schema_, request_.name)));
    }
    if (target_.tables().size() + storages_.size() > sql::kRelationsMax)
      return CannotRestoreTable("The database has too many relations.");
    if (target_.version() == 0) target_.SetPostgresWords(true);
    if (!source_.has_postgres_words()) {
      plan_.notes +=
          "Warning: the table's database had other word boundaries at some rare characters. If the "
          "table has tsvector or tsquery values, recompute them.\n";
    }
    target_.NextVersion();
    // A definition can name any table of the tree, so all get their oids first.
    for (const sql::TablePtr& old : request_.tables) COT_TRY(BeginTable(*old));
    for (const sql::TablePtr& old : request_.tables) StoreSequences(*old);
    for (const sql::TablePtr& old : request_.tables) COT_TRY(MapTable(*old));
    for (const sql::TablePtr& old : request_.tables) {
      catalog::Relation& table = tables_.at(old->oid());
      table.clear_inverted_actions();
      for (const sql::Oid key : old->stored.inverted_actions()) {
        if (NewMemberOid(key) != 0) table.add_inverted_actions(NewMemberOid(key));
      }
      plan_.tables.push_back(table.oid());
      Store(std::move(table));
    }
    plan_.rows.emplace_back(sql::ChangesKey(target_.version()), target_.ChangesRecord());
    plan_.rows.emplace_back(sql::VersionKey(), target_.VersionRecord());
    return std::move(plan_);
  }

 private:
  template <class Object>
  void Store(Object object) {
    const sql::Oid oid = object.oid();
    target_.NoteChange(oid);
    plan_.rows.emplace_back(sql::EntryKey(oid), target_.Put(std::move(object)));
  }

  /// Gives it its name, oids, storage and parent.
  Status BeginTable(const sql::Table& old) {
    catalog::Relation& table = tables_[old.oid()] = old.stored;
    if (old.oid() == root_.oid()) {
      names_.emplace(schema_, request_.name);
      Renumber(old, schema_, request_.name, &table);
      Detach(&table);
    } else {
      const sql::Oid was_in = old.stored.schema();
      COT_ASSIGN(const sql::Oid schema, was_in == root_.stored.schema()
                                            ? Result<sql::Oid>(schema_)
                                            : FindSchema(source_.SchemaName(was_in)));
      Renumber(old, schema, FreeName(schema, old.name(), root_), &table);
      table.set_parents(0, oids_.at(table.parents(0)));
      if (table.name() != old.name()) {
        plan_.notes +=
            fmt::format("The partition {} is called {}.\n", SourceName(was_in, old.name()),
                        TargetName(schema, table.name()));
      }
    }
    table.set_row_type(target_.NewOid());
    table.clear_of_type();
    table.clear_inline_views();
    sql::ClearOutboxMarks(&table);
    return Ok();
  }

  void StoreSequences(const sql::Table& old) {
    const catalog::Relation& table = tables_.at(old.oid());
    for (const sql::TablePtr& own : sql::SequencesOf(source_, old.oid())) {
      catalog::Relation sequence = own->stored;
      Renumber(*own, table.schema(), FreeName(table.schema(), own->name(), old), &sequence);
      sequence.mutable_sequence()->set_owner_table(table.oid());
      Store(std::move(sequence));
    }
  }

  Status MapTable(const sql::Table& old) {
    catalog::Relation& table = tables_.at(old.oid());
    for (catalog::Column& column : *table.mutable_columns()) COT_TRY(MapColumn(old, &column));
    for (catalog::Check& check : *table.mutable_checks()) {
      check.set_oid(target_.NewOid());
      if (check.has_bindings()) COT_TRY(MapBindings(check.mutable_bindings()));
    }
    if (table.has_partition_key()) COT_TRY(MapPartitionKey(table.mutable_partition_key()));
    COT_TRY(MapIndexes(old, &table));
    COT_TRY(MapForeignKeys(old, &table));
    COT_TRY(MapTriggers(old, &table));
    return MapPolicies(&table);
  }

  Status MapPartitionKey(catalog::PartitionKey* key) {
    for (catalog::IndexPart& part : *key->mutable_parts()) COT_TRY(MapIndexPart(&part));
    for (std::uint32_t& type : *key->mutable_types()) {
      COT_ASSIGN(const bool keeps_bounds, KeepsValues(type));
      if (!keeps_bounds) {
        return CannotRestoreTable(
            "The partition key has a type with another oid in this database. Restore the whole "
            "keyspace with --as.");
      }
      COT_ASSIGN(type, MapType(type));
    }
    return key->has_bindings() ? MapBindings(key->mutable_bindings()) : Ok();
  }

  /// Of an index, a foreign key or a trigger; 0: it is not restored.
  sql::Oid NewMemberOid(sql::Oid old) const {
    const auto found = members_.find(old);
    return found == members_.end() ? 0 : found->second;
  }

  /// A table also needs the name for its row type.
  bool IsTableNameTaken(sql::Oid schema, const std::string& name) const {
    return target_.IsTaken(schema, name) || target_.FindEnum(schema, name) != nullptr ||
           target_.FindDomain(schema, name) != nullptr ||
           target_.FindObject(sql::ObjectKind::kType, schema, name) != nullptr;
  }

  std::string TargetName(sql::Oid schema, std::string_view name) const {
    return sql::Quoted(target_.SchemaName(schema)) + "." + sql::Quoted(name);
  }
  std::string SourceName(sql::Oid schema, std::string_view name) const {
    return sql::Quoted(source_.SchemaName(schema)) + "." + sql::Quoted(name);
  }

  Result<sql::Oid> FindSchema(std::string_view name) const {
    const sql::Oid oid = target_.SchemaOf(name);
    if (oid == sql::kPublic || oid >= sql::kFirstUserOid) return oid;
    return CannotRestoreTable(
        fmt::format("The table needs the schema {}. Create it first.", sql::Quoted(name)));
  }

  /// For a partition, index or sequence of `owner`: its name with the owner's new one, and a number
  /// if it is taken.
  std::string FreeName(sql::Oid schema, std::string base, const sql::Table& owner) {
    if (base.starts_with(owner.name() + "_"))
      base.replace(0, owner.name().size(), tables_.at(owner.oid()).name());
    for (int n = 0;; ++n) {
      const std::string suffix = n == 0 ? "" : std::to_string(n);
      std::string name = std::string(utf8::Prefix(base, kSqlNameBytesMax - suffix.size())) + suffix;
      if (!IsTableNameTaken(schema, name) && names_.emplace(schema, name).second) return name;
    }
  }

  void Renumber(const sql::Table& from, sql::Oid schema, const std::string& name,
                catalog::Relation* to) {
    to->set_oid(oids_[from.oid()] = target_.NewOid());
    to->set_name(name);
    to->set_schema(schema);
    to->set_storage(storages_.at(from.prefix));
    // Grants name it, and must not pass from another table to this one.
    to->set_identity(fmt::format("{:016x}", request_.identity));
  }

  /// A partition or a child loses its parents, as after DETACH PARTITION.
  void Detach(catalog::Relation* table) {
    if (table->parents().empty()) return;
    const sql::TablePtr parent = source_.Find(table->parents(0));
    plan_.notes += fmt::format("The table is not attached to {}, which was its parent.\n",
                               SourceName(parent->stored.schema(), parent->name()));
    table->clear_parents();
    table->clear_partition_bound();
    for (catalog::Column& column : *table->mutable_columns()) column.clear_only_inherited();
    for (catalog::Check& check : *table->mutable_checks()) check.clear_only_inherited();
  }

  static std::unexpected<Error> LacksType(const std::string& name) {
    return CannotRestoreTable(fmt::format(
        "The table needs the type {} as it was. Create it first, or restore the whole keyspace.",
        name));
  }

  /// The same constraints are required, because the restored rows are not checked.
  Result<sql::Oid> MapDomain(const catalog::Domain& domain) {
    const sql::DomainPtr there =
        target_.FindDomain(target_.SchemaOf(source_.SchemaName(domain.schema())), domain.name());
    const std::string name = SourceName(domain.schema(), domain.name());
    if (there == nullptr) return LacksType(name);
    COT_ASSIGN(const sql::Oid base, MapType(domain.base()));
    const auto held_before = [&domain](const catalog::Check& check) {
      return check.not_valid() || std::ranges::any_of(domain.checks(), [&check](const auto& old) {
               return old.expression() == check.expression() && !old.not_valid();
             });
    };
    COT_ASSIGN(const sql::Oid collation, MapObject(domain.collation()));
    const bool same = there->base() == base && there->collation() == collation &&
                      there->modifier() == domain.modifier() &&
                      (domain.not_null() || !there->not_null()) &&
                      std::ranges::all_of(there->checks(), held_before);
    if (!same) return LacksType(name);
    return there->oid();
  }

  /// A member has the same OID in every database that has its extension.
  Result<sql::Oid> MapExtensionMember(sql::Oid oid) const {
    if (sql::InstalledExtensionOf(target_, oid) != nullptr) return oid;
    const catalog::Extension* const extension = sql::InstalledExtensionOf(source_, oid);
    if (extension == nullptr)
      return CannotRestoreTable("The table's definition names an extension that is gone.");
    return CannotRestoreTable(fmt::format("The table needs the extension {}. Create it first.",
                                          sql::Quoted(extension->name())));
  }

  /// A collation, range type, text search object or operator class. Restored keys and values rest
  /// on its definition, which must therefore be the same.
  Result<sql::Oid> MapObject(sql::Oid oid) {
    if (sql::IsExtensionMember(oid)) return MapExtensionMember(oid);
    if (oid < sql::kFirstUserOid) return oid;
    const sql::ObjectPtr was = source_.FindObject(oid);
    if (was == nullptr)
      return CannotRestoreTable("The table's definition names an object that is gone.");
    const sql::ObjectKind kind = sql::KindOf(*was);
    const sql::ObjectPtr is =
        target_.FindObject(kind, target_.SchemaOf(source_.SchemaName(was->schema())), was->name());
    catalog::Object wanted = *was;
    if (wanted.has_range()) {
      COT_ASSIGN(const sql::Oid subtype, MapType(was->range().subtype()));
      COT_ASSIGN(const sql::Oid collation, MapObject(was->range().collation()));
      wanted.mutable_range()->set_subtype(subtype);
      wanted.mutable_range()->set_collation(collation);
    }
    if (wanted.has_configuration()) COT_TRY(MapDictionaries(wanted.mutable_configuration()));
    if (is != nullptr && DefinitionOfObject(*is) == DefinitionOfObject(wanted)) return is->oid();
    return CannotRestoreTable(fmt::format(
        "The table needs the {} {} as it was. Create it first, or restore the whole keyspace.",
        sql::WordOfObjectKind(kind), SourceName(was->schema(), was->name())));
  }

  Status MapDictionaries(catalog::SearchConfiguration* configuration) {
    for (catalog::SearchConfiguration::Mapping& mapping : *configuration->mutable_mappings()) {
      for (std::uint32_t& dictionary : *mapping.mutable_dictionaries()) {
        COT_ASSIGN(dictionary, MapObject(dictionary));
      }
    }
    return Ok();
  }

  Result<sql::Oid> MapRowType(const sql::Table& relation) {
    if (tables_.contains(relation.oid())) return tables_.at(relation.oid()).row_type();
    const sql::Oid schema = relation.stored.schema();
    const sql::TablePtr there =
        target_.Find(target_.SchemaOf(source_.SchemaName(schema)), relation.name());
    std::vector<sql::Field> fields = relation.shape->fields();
    for (sql::Field& field : fields) {
      COT_ASSIGN(field.type, MapType(field.type));
    }
    if (there == nullptr || there->stored.row_type() == 0 || there->shape->fields() != fields)
      return LacksType(SourceName(schema, relation.name()));
    return there->stored.row_type();
  }

  /// Whether stored values of a type mean the same in the target. Arrays and records contain the
  /// OIDs of their own type and of their parts'.
  Result<bool> KeepsValues(sql::Oid type, bool is_part = false) {
    if (type < sql::kFirstUserOid) return true;
    COT_ASSIGN(const sql::Oid mapped, MapType(type));
    const bool names_itself = is_part || sql::IsCatalogArray(type) || sql::IsRowType(type);
    if (names_itself && mapped != type) return false;
    if (sql::IsCatalogArray(type)) return KeepsValues(sql::PartnerOf(type), true);
    if (const sql::DomainPtr domain = source_.FindDomain(type))
      return KeepsValues(domain->base(), is_part);
    const sql::TablePtr relation = source_.FindRowType(type);
    if (relation == nullptr) return true;
    for (const sql::Field& field : relation->shape->fields()) {
      COT_ASSIGN(const bool keeps, KeepsValues(field.type, true));
      if (!keeps) return false;
    }
    return true;
  }

  /// Rows hold an enum's value with its sort key, so an existing type must have the same keys. A
  /// missing one is created, if possible with its old oid, which the values of arrays contain.
  Result<sql::Oid> MapType(sql::Oid oid) {
    if (sql::IsExtensionMember(oid) || source_.FindObject(oid) != nullptr) return MapObject(oid);
    if (oid < sql::kFirstUserOid) return oid;
    if (sql::IsCatalogArray(oid)) {
      COT_ASSIGN(const sql::Oid element, MapType(sql::PartnerOf(oid)));
      return sql::PartnerOf(element);
    }
    if (const sql::DomainPtr domain = source_.FindDomain(oid)) return MapDomain(*domain);
    if (const sql::TablePtr relation = source_.FindRowType(oid)) return MapRowType(*relation);
    const sql::EnumPtr type = source_.FindEnum(oid);
    if (type == nullptr)
      return CannotRestoreTable("The table's definition names a type that is gone.");
    const std::string name = SourceName(type->schema(), type->name());
    COT_ASSIGN(const sql::Oid schema, FindSchema(source_.SchemaName(type->schema())));
    if (const sql::EnumPtr there = target_.FindEnum(schema, type->name())) {
      for (const catalog::EnumValue& value : type->values()) {
        const auto same =
            std::ranges::find(there->values(), value.label(), &catalog::EnumValue::label);
        if (same != there->values().end() && same->place() == value.place()) continue;
        return CannotRestoreTable(
            fmt::format("The table uses the type {}, whose values differ in this database. Rename "
                        "that type first.",
                        name));
      }
      return there->oid();
    }
    if (target_.IsTaken(schema, type->name()) ||
        target_.FindDomain(schema, type->name()) != nullptr ||
        target_.FindObject(sql::ObjectKind::kType, schema, type->name()) != nullptr)
      return CannotRestoreTable(
          fmt::format("The table uses the type {}, whose name is taken.", name));
    catalog::Enum created = *type;
    sql::Oid fresh = sql::kFirstEnum + (2 * target_.NewOid());
    if (target_.FindEnum(oid) == nullptr) {
      while (fresh < oid) fresh = sql::kFirstEnum + (2 * target_.NewOid());
      fresh = oid;
    }
    created.set_oid(fresh);
    created.set_schema(schema);
    for (catalog::EnumValue& value : *created.mutable_values()) value.set_oid(target_.NewOid());
    Store(std::move(created));
    plan_.notes += fmt::format("Created the type {}, which the table uses.\n", name);
    return fresh;
  }

  Result<sql::Oid> MapRelation(sql::Oid oid) {
    if (const auto own = oids_.find(oid); own != oids_.end()) return own->second;
    const sql::TablePtr other = source_.Find(oid);
    if (other == nullptr)
      return CannotRestoreTable(
          "The table's definition names an index, or an object that is gone.");
    const std::string name = SourceName(other->stored.schema(), other->name());
    const sql::TablePtr there =
        target_.Find(target_.SchemaOf(source_.SchemaName(other->stored.schema())), other->name());
    if (there == nullptr || there->kind() != other->kind())
      return CannotRestoreTable(
          fmt::format("The table's definition needs {}. Create it first.", name));
    plan_.notes += fmt::format("The table uses {}, which is left as it is.\n", name);
    return oids_[oid] = there->oid();
  }

  /// `same_body`: restored index entries and checks rest on its results.
  Result<sql::Oid> MapFunction(sql::Oid oid, bool same_body = true) {
    if (sql::IsExtensionMember(oid)) return MapExtensionMember(oid);
    if (oid < sql::kFirstUserOid) return oid;
    const auto found = source_.functions().find(oid);
    if (found == source_.functions().end())
      return CannotRestoreTable("The table's definition names a function that is gone.");
    const catalog::Function& function = *found->second;
    std::vector<sql::Oid> types;
    for (const catalog::Argument& argument : function.arguments()) {
      COT_ASSIGN(types.emplace_back(), MapType(argument.type()));
    }
    const sql::Oid schema = target_.SchemaOf(source_.SchemaName(function.schema()));
    for (const sql::FunctionPtr& other : target_.FunctionsNamed(function.name())) {
      const bool same = other->body() == function.body() &&
                        std::ranges::equal(other->statements(), function.statements(), {},
                                           &catalog::Function::Statement::text,
                                           &catalog::Function::Statement::text);
      if (other->schema() == schema && other->kind() == function.kind() && (same || !same_body) &&
          std::ranges::equal(other->arguments(), types, {}, &catalog::Argument::type))
        return other->oid();
    }
    return CannotRestoreTable(
        fmt::format("The table's definition needs the function {} as it was. Create it, or its "
                    "extension, first.",
                    SourceName(function.schema(), function.name())));
  }

  /// Bindings name columns by their numbers, so those that are read must be in the same places.
  Result<sql::Oid> MapNamedRelation(const catalog::Bindings::Name& name) {
    COT_ASSIGN(const sql::Oid oid, MapRelation(name.oid()));
    if (tables_.contains(name.oid())) return oid;
    const sql::TablePtr was = source_.Find(name.oid());
    const sql::TablePtr is = target_.Find(oid);
    for (const std::uint32_t number : name.used()) {
      const int at = static_cast<int>(number) - 1;
      if (is->ColumnOf(was->stored.columns(at).name()) == at) continue;
      return CannotRestoreTable(fmt::format("The table's definition needs the columns that {} had.",
                                            SourceName(was->stored.schema(), was->name())));
    }
    return oid;
  }

  Status MapBindings(catalog::Bindings* bindings, bool same_bodies = true) {
    for (catalog::Bindings::Name& name : *bindings->mutable_names()) {
      const bool is_relation = name.kind() == "r" || name.kind() == "a" || name.kind() == "q";
      const bool is_object = name.kind().starts_with('o') || sql::IsExtensionMember(name.oid());
      COT_ASSIGN(const sql::Oid oid, is_object            ? MapObject(name.oid())
                                     : is_relation        ? MapNamedRelation(name)
                                     : name.kind() == "t" ? MapType(name.oid())
                                                          : MapFunction(name.oid(), same_bodies));
      name.set_oid(oid);
    }
    for (catalog::Bindings::Literal& literal : *bindings->mutable_literals()) {
      const sql::Oid type = literal.type();
      if (type == sql::type_oid::kRegnamespace) {
        literal.set_oid(target_.SchemaOf(source_.SchemaName(literal.oid())));
        continue;
      }
      const bool is_function =
          (type == sql::type_oid::kRegproc || type == sql::type_oid::kRegprocedure) &&
          !sql::IsExtensionMember(literal.oid());
      const bool is_relation =
          type == sql::type_oid::kRegclass && !sql::IsExtensionMember(literal.oid());
      COT_ASSIGN(const sql::Oid oid, is_relation   ? MapRelation(literal.oid())
                                     : is_function ? MapFunction(literal.oid(), false)
                                     : type == sql::type_oid::kRegtype ? MapType(literal.oid())
                                                                       : MapObject(literal.oid()));
      literal.set_oid(oid);
    }
    return Ok();
  }

  Status MapColumn(const sql::Table& old, catalog::Column* column) {
    if (column->dropped()) {
      column->clear_bindings();
      column->clear_sequence();
      return Ok();
    }
    COT_ASSIGN(const sql::Oid type, MapType(column->type()));
    COT_ASSIGN(const bool keeps_values, KeepsValues(column->type()));
    if (!keeps_values) {
      return CannotRestoreTable(fmt::format(
          "Column {} is {} that has another oid in this database. "
          "Restore the whole keyspace with --as.",
          sql::Quoted(column->name()),
          sql::IsEnumArray(type) ? "an array of an enum" : "an array or a row of a type"));
    }
    column->set_type(type);
    COT_ASSIGN(const sql::Oid collation, MapObject(column->collation()));
    column->set_collation(collation);
    const bool serial = sql::IsSerial(source_, *column);
    if (column->sequence() != 0) {
      COT_ASSIGN(const sql::Oid sequence, MapRelation(column->sequence()));
      column->set_sequence(sequence);
    }
    if (serial)
      column->set_default_text(sql::NextOf(target_, target_.Find(column->sequence())->stored));
    if (column->has_bindings()) return MapBindings(column->mutable_bindings());
    // Without bindings, the name of a sequence is looked up at each use.
    for (const sql::TablePtr& own : sql::SequencesOf(source_, old.oid())) {
      if (serial || !column->default_text().contains(own->name())) continue;
      if (target_.Find(oids_.at(own->oid()))->name() == own->name()) continue;
      return CannotRestoreTable(
          fmt::format("The default of column {} predates format version 10, and its sequence would "
                      "get another name.",
                      sql::Quoted(column->name())));
    }
    return Ok();
  }

  Status MapIndexes(const sql::Table& old, catalog::Relation* table) {
    table->clear_indexes();
    for (const catalog::Index& before : old.stored.indexes()) {
      if (IsUnfinishedIndex(before)) {
        plan_.notes += fmt::format("Left out the index {}, which was still being built.\n",
                                   sql::Quoted(before.name()));
        continue;
      }
      catalog::Index& index = *table->add_indexes() = before;
      index.set_oid(members_[before.oid()] = target_.NewOid());
      if (index.constraint_oid() != 0) index.set_constraint_oid(target_.NewOid());
      index.set_parent(NewMemberOid(before.parent()));
      index.set_name(FreeName(table->schema(), before.name(), old));
      index.set_storage(before.primary() ? table->storage()
                                         : storages_.at(sql::StorageKey(before.storage())));
      // The migration then rebuilds it.
      if (!source_.has_postgres_words() && index.has_bindings() && sql::DependsOnWords(index))
        index.mutable_bindings()->set_exact_text_rules(false);
      if (index.has_bindings()) COT_TRY(MapBindings(index.mutable_bindings()));
      for (catalog::IndexPart& part : *index.mutable_parts()) COT_TRY(MapIndexPart(&part));
    }
    return Ok();
  }

  Status MapIndexPart(catalog::IndexPart* part) {
    COT_TRY(MapObject(part->operator_class()));
    COT_ASSIGN(const sql::Oid collation, MapObject(part->collation()));
    COT_ASSIGN(const sql::Oid type, MapType(part->type()));
    part->set_collation(collation);
    part->set_type(type);
    return Ok();
  }

  /// The other table has changed since the backup, so only a new validation can tell whether a key
  /// to it holds.
  Status MapForeignKeys(const sql::Table& old, catalog::Relation* table) {
    table->clear_foreign_keys();
    const sql::CatalogNames qualified(request_.source, {});
    for (const catalog::ForeignKey& before : old.stored.foreign_keys()) {
      if (tables_.contains(before.table())) {
        catalog::ForeignKey& key = *table->add_foreign_keys() = before;
        key.set_oid(members_[before.oid()] = target_.NewOid());
        key.set_table(oids_.at(before.table()));
        key.set_parent(NewMemberOid(before.parent()));
        continue;
      }
      // Adding the key to the partitioned table adds its copies too.
      if (before.parent() != 0 && old.oid() != root_.oid()) continue;
      const sql::TablePtr parent = source_.Find(before.table());
      if (parent == nullptr) return Fail(ErrorCode::kDamagedBackup, "a foreign key has no table");
      if (!request_.skip_foreign_keys) {
        return CannotRestoreTable(fmt::format(
            "The foreign key {} refers to {}, which may have lost rows since the backup. Pass "
            "--skip-foreign-keys "
            "to restore the table without it.",
            sql::Quoted(before.name()), SourceName(parent->stored.schema(), parent->name())));
      }
      plan_.notes += fmt::format(
          "Left out a foreign key. To check and add it: ALTER TABLE {} ADD CONSTRAINT {} {};\n",
          TargetName(table->schema(), table->name()), sql::Quoted(before.name()),
          sql::ConstraintOf(source_, old, before, qualified));
    }
    return Ok();
  }

  Status MapTriggers(const sql::Table& old, catalog::Relation* table) {
    table->clear_triggers();
    for (const catalog::Trigger& before : old.stored.triggers()) {
      const sql::Oid parent = NewMemberOid(before.parent());
      if (before.parent() != 0 && parent == 0) continue;  // ATTACH PARTITION adds it again
      catalog::Trigger& trigger = *table->add_triggers() = before;
      trigger.set_oid(members_[before.oid()] = target_.NewOid());
      trigger.set_parent(parent);
      if (trigger.constraint_oid() != 0) trigger.set_constraint_oid(target_.NewOid());
      COT_ASSIGN(const sql::Oid function, MapFunction(before.function(), /*same_body=*/false));
      trigger.set_function(function);
      if (before.referenced_table() != 0) {
        COT_ASSIGN(const sql::Oid other, MapRelation(before.referenced_table()));
        trigger.set_referenced_table(other);
      }
      if (trigger.has_bindings())
        COT_TRY(MapBindings(trigger.mutable_bindings(), /*same_bodies=*/false));
    }
    return Ok();
  }

  Status MapPolicies(catalog::Relation* table) {
    for (catalog::Policy& policy : *table->mutable_policies()) {
      policy.set_oid(target_.NewOid());
      if (policy.condition().has_bindings())
        COT_TRY(MapBindings(policy.mutable_condition()->mutable_bindings(), /*same_bodies=*/false));
      if (policy.check().has_bindings())
        COT_TRY(MapBindings(policy.mutable_check()->mutable_bindings(), /*same_bodies=*/false));
    }
    return Ok();
  }

  const SqlTableRequest& request_;
  const sql::Catalog& source_;
  const sql::Table& root_;
  sql::Catalog target_;
  sql::Oid schema_ = 0;
  std::map<sql::Oid, catalog::Relation> tables_;      // the new ones, by the old oid
  std::map<sql::Oid, sql::Oid> members_;              // for NewMemberOid
  std::map<std::string, std::uint32_t> storages_;     // the new ones, by the old key prefix
  std::map<sql::Oid, sql::Oid> oids_;                 // of relations
  std::set<std::pair<sql::Oid, std::string>> names_;  // that this plan takes
  SqlTablePlan plan_;
};

}  // namespace

std::vector<std::string> StoragePrefixesOf(const sql::Catalog& source, const sql::Table& table) {
  std::vector<std::string> prefixes{table.prefix};
  for (const catalog::Index& index : table.stored.indexes()) {
    if (!index.primary() && !IsUnfinishedIndex(index))
      prefixes.push_back(sql::StorageKey(index.storage()));
  }
  for (const sql::TablePtr& sequence : sql::SequencesOf(source, table.oid()))
    prefixes.push_back(sequence->prefix);
  return prefixes;
}

Result<SqlTablePlan> PlanSqlTable(const SqlTableRequest& request, const sql::Catalog& target,
                                  const std::vector<std::uint32_t>& first_storages) {
  return SqlTablePlanner(request, target, first_storages).Run();
}

}  // namespace coterie::cli
