#include "backup/sql_table_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/utf8.h"
#include "sql/catalog/building.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/layout.h"
#include "sql/types/enums.h"

namespace coterie::cli {
namespace {

constexpr std::size_t kSqlNameBytesMax = 63;

std::unexpected<Error> CannotRestoreTable(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

class SqlTablePlanner {
 public:
  SqlTablePlanner(const SqlTableRequest& request, const sql::Catalog& target,
                  std::uint32_t first_storage)
      : request_(request), source_(*request.source), old_(*request.table), target_(target) {
    for (const std::string& prefix : StoragePrefixesOf(request))
      storages_[prefix] = first_storage++;
  }

  Result<SqlTablePlan> Run() {
    COT_ASSIGN(schema_, FindSchema(request_.schema));
    if (target_.IsTaken(schema_, request_.name) ||
        target_.FindEnum(schema_, request_.name) != nullptr) {
      return Fail(ErrorCode::kNotEmpty,
                  fmt::format("{} exists. Drop or rename it, or pass --as NAME.", NewName()));
    }
    if (target_.tables().size() + storages_.size() > sql::kRelationsMax)
      return CannotRestoreTable("The database has too many relations.");
    target_.NextVersion();
    names_.insert(request_.name);
    catalog::Relation table = old_.stored;
    Renumber(old_, request_.name, &table);
    plan_.table = table.oid();
    table.set_row_type(target_.NewOid());
    table.clear_inline_views();
    for (const sql::TablePtr& own : sql::SequencesOf(source_, old_.oid())) {
      catalog::Relation sequence = own->stored;
      Renumber(*own, FreeName(own->name()), &sequence);
      sequence.mutable_sequence()->set_owner_table(table.oid());
      Store(std::move(sequence));
    }
    for (catalog::Column& column : *table.mutable_columns()) COT_TRY(MapColumn(&column));
    for (catalog::Check& check : *table.mutable_checks()) {
      check.set_oid(target_.NewOid());
      if (check.has_bindings()) COT_TRY(MapBindings(check.mutable_bindings()));
    }
    COT_TRY(MapIndexes(&table));
    COT_TRY(MapForeignKeys(&table));
    Store(std::move(table));
    plan_.rows.emplace_back(sql::VersionKey(), target_.VersionRecord());
    return std::move(plan_);
  }

 private:
  template <class Object>
  void Store(Object object) {
    const sql::Oid oid = object.oid();
    plan_.rows.emplace_back(sql::EntryKey(oid), target_.Put(std::move(object)));
  }

  std::string NewName() const {
    return sql::Quoted(request_.schema) + "." + sql::Quoted(request_.name);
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

  /// For an index or sequence: its name with that of the new table, and a number if it is taken.
  std::string FreeName(std::string base) {
    if (base.starts_with(old_.name() + "_")) base.replace(0, old_.name().size(), request_.name);
    for (int n = 0;; ++n) {
      const std::string suffix = n == 0 ? "" : std::to_string(n);
      std::string name = std::string(utf8::Prefix(base, kSqlNameBytesMax - suffix.size())) + suffix;
      if (!target_.IsTaken(schema_, name) && names_.insert(name).second) return name;
    }
  }

  void Renumber(const sql::Table& from, const std::string& name, catalog::Relation* to) {
    to->set_oid(oids_[from.oid()] = target_.NewOid());
    to->set_name(name);
    to->set_schema(schema_);
    to->set_storage(storages_.at(from.prefix));
    // Grants name it, and must not pass from another table to this one.
    to->set_identity(fmt::format("{:016x}", request_.identity));
  }

  /// Rows hold an enum's value with its sort key, so an existing type must have the same keys. A
  /// missing one is created, if possible with its old oid, which the values of arrays contain.
  Result<sql::Oid> MapType(sql::Oid oid) {
    if (oid < sql::kFirstUserOid) return oid;
    if (sql::IsEnumArray(oid)) {
      COT_ASSIGN(const sql::Oid element, MapType(sql::PartnerOf(oid)));
      return sql::PartnerOf(element);
    }
    const sql::EnumPtr type = source_.FindEnum(oid);
    if (type == nullptr)
      return CannotRestoreTable("The table's definition names a type that is not an enum.");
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
    if (target_.IsTaken(schema, type->name()))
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

  /// The same body is required, because restored index entries and checks rest on its results.
  Result<sql::Oid> MapFunction(sql::Oid oid) {
    const auto found = source_.functions().find(oid);
    if (found == source_.functions().end())
      return CannotRestoreTable("The table's definition names a function that is gone.");
    const catalog::Function& function = *found->second;
    std::vector<sql::Oid> types;
    for (const catalog::Argument& argument : function.arguments()) {
      COT_ASSIGN(types.emplace_back(), MapType(argument.type()));
    }
    const sql::Oid schema = target_.SchemaOf(source_.SchemaName(function.schema()));
    for (const auto& [other_oid, other] : target_.functions()) {
      if (other->schema() == schema && other->name() == function.name() &&
          other->body() == function.body() &&
          std::ranges::equal(other->arguments(), types, {}, &catalog::Argument::type))
        return other_oid;
    }
    return CannotRestoreTable(
        fmt::format("The table's definition needs the function {} as it was. Create it, or its "
                    "extension, first.",
                    SourceName(function.schema(), function.name())));
  }

  Status MapBindings(catalog::Bindings* bindings) {
    for (catalog::Bindings::Name& name : *bindings->mutable_names()) {
      COT_ASSIGN(const sql::Oid oid, name.kind() == "r"   ? MapRelation(name.oid())
                                     : name.kind() == "t" ? MapType(name.oid())
                                                          : MapFunction(name.oid()));
      name.set_oid(oid);
    }
    for (catalog::Bindings::Literal& literal : *bindings->mutable_literals()) {
      COT_ASSIGN(const sql::Oid oid, literal.type() == sql::type_oid::kRegtype
                                         ? MapType(literal.oid())
                                         : MapRelation(literal.oid()));
      literal.set_oid(oid);
    }
    return Ok();
  }

  Status MapColumn(catalog::Column* column) {
    if (column->dropped()) {
      column->clear_bindings();
      column->clear_sequence();
      return Ok();
    }
    COT_ASSIGN(const sql::Oid type, MapType(column->type()));
    if (sql::IsEnumArray(type) && type != column->type()) {
      return CannotRestoreTable(
          fmt::format("Column {} is an array of an enum that has another oid in this database. "
                      "Restore the whole keyspace with --as.",
                      sql::Quoted(column->name())));
    }
    column->set_type(type);
    const bool serial = sql::IsSerial(source_, *column);
    if (column->sequence() != 0) {
      COT_ASSIGN(const sql::Oid sequence, MapRelation(column->sequence()));
      column->set_sequence(sequence);
    }
    if (serial)
      column->set_default_text(sql::NextOf(target_, target_.Find(column->sequence())->stored));
    if (column->has_bindings()) return MapBindings(column->mutable_bindings());
    // Without bindings, the name of a sequence is looked up at each use.
    for (const sql::TablePtr& own : sql::SequencesOf(source_, old_.oid())) {
      if (serial || !column->default_text().contains(own->name())) continue;
      if (target_.Find(oids_.at(own->oid()))->name() == own->name()) continue;
      return CannotRestoreTable(
          fmt::format("The default of column {} predates format version 10, and its sequence would "
                      "get another name.",
                      sql::Quoted(column->name())));
    }
    return Ok();
  }

  Status MapIndexes(catalog::Relation* table) {
    table->clear_indexes();
    for (const catalog::Index& before : old_.stored.indexes()) {
      if (sql::IsBuilding(before)) {
        plan_.notes += fmt::format("Left out the index {}, which was still being built.\n",
                                   sql::Quoted(before.name()));
        continue;
      }
      catalog::Index& index = *table->add_indexes() = before;
      index.set_oid(target_.NewOid());
      if (index.constraint_oid() != 0) index.set_constraint_oid(target_.NewOid());
      index.set_name(FreeName(before.name()));
      index.set_storage(before.primary() ? table->storage()
                                         : storages_.at(sql::StorageKey(before.storage())));
      if (index.has_bindings()) COT_TRY(MapBindings(index.mutable_bindings()));
    }
    return Ok();
  }

  /// The other table has changed since the backup, so only a new validation can tell whether a key
  /// to it holds.
  Status MapForeignKeys(catalog::Relation* table) {
    table->clear_foreign_keys();
    const sql::CatalogNames qualified(request_.source, {});
    for (const catalog::ForeignKey& before : old_.stored.foreign_keys()) {
      if (before.table() == old_.oid()) {
        catalog::ForeignKey& key = *table->add_foreign_keys() = before;
        key.set_oid(target_.NewOid());
        key.set_table(table->oid());
        continue;
      }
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
          NewName(), sql::Quoted(before.name()),
          sql::ConstraintOf(source_, old_, before, qualified));
    }
    return Ok();
  }

  const SqlTableRequest& request_;
  const sql::Catalog& source_;
  const sql::Table& old_;
  sql::Catalog target_;
  sql::Oid schema_ = 0;
  std::map<std::string, std::uint32_t> storages_;  // the new ones, by the old key prefix
  std::map<sql::Oid, sql::Oid> oids_;              // of relations
  std::set<std::string> names_;                    // that this plan takes
  SqlTablePlan plan_;
};

}  // namespace

std::vector<std::string> StoragePrefixesOf(const SqlTableRequest& request) {
  std::vector<std::string> prefixes{request.table->prefix};
  for (const catalog::Index& index : request.table->stored.indexes()) {
    if (!index.primary() && !sql::IsBuilding(index))
      prefixes.push_back(sql::StorageKey(index.storage()));
  }
  for (const sql::TablePtr& sequence : sql::SequencesOf(*request.source, request.table->oid()))
    prefixes.push_back(sequence->prefix);
  return prefixes;
}

Result<SqlTablePlan> PlanSqlTable(const SqlTableRequest& request, const sql::Catalog& target,
                                  std::uint32_t first_storage) {
  return SqlTablePlanner(request, target, first_storage).Run();
}

}  // namespace coterie::cli
