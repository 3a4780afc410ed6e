#include "sql/catalog/catalog.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Puts '?' for each byte that is no part of a character.
void RepairText(std::string* text) {
  if (IsText(*text)) return;
  for (std::size_t at = 0; at < text->size();) {
    std::size_t size = 1;
    while (size <= 4 && !IsText(std::string_view(*text).substr(at, size))) ++size;
    if (size > 4) (*text)[at] = '?';
    at += size > 4 ? 1 : size;
  }
}

/// Versions up to 9 cut generated names inside a character. No client could read or write such a
/// name. A serial column's default has its sequence's name, and must stay equal to it.
void RepairNames(catalog::Relation* relation) {
  RepairText(relation->mutable_name());
  for (auto& one : *relation->mutable_indexes()) RepairText(one.mutable_name());
  for (auto& one : *relation->mutable_checks()) RepairText(one.mutable_name());
  for (auto& one : *relation->mutable_foreign_keys()) RepairText(one.mutable_name());
  for (auto& one : *relation->mutable_columns()) RepairText(one.mutable_default_text());
}

/// Versions up to 9 stored the default of a char(n) column with a cast that cuts it to char(1). The
/// deparser never writes that type name, so no user's cast is mistaken for it.
void RepairDefaults(catalog::Relation* relation) {
  constexpr std::string_view kCast = "'::character";
  for (catalog::Column& column : *relation->mutable_columns()) {
    std::string& text = *column.mutable_default_text();
    const std::size_t end = text.size() - (text.ends_with("[]") ? 2 : 0);
    if (std::string_view(text).substr(0, end).ends_with(kCast))
      text.replace(end - kCast.size(), kCast.size(), "'::bpchar");
  }
}

}  // namespace

Table::Table(catalog::Relation relation) : stored(std::move(relation)) {
  const bool shared_sequence = stored.kind() == "S" && stored.storage() == 0;
  prefix = shared_sequence ? SequenceKey(stored.oid()) : StorageKey(stored.storage());
  for (const catalog::Column& column : stored.columns()) {
    types.push_back(column.type());
    std::string_view bytes = column.missing();
    missing.emplace_back();
    if (!bytes.empty()) missing.back() = TakeValue(column.type(), bytes).value_or(Datum());
  }
}

std::set<std::uint32_t> Table::Storages() const {
  std::set<std::uint32_t> out = {stored.storage()};
  for (const catalog::Index& index : stored.indexes()) out.insert(index.storage());
  out.erase(0);  // a view has none
  return out;
}

const catalog::Index* Table::primary() const {
  for (const catalog::Index& index : stored.indexes()) {
    if (index.primary()) return &index;
  }
  return nullptr;
}

int Table::ColumnOf(std::string_view column) const {
  for (int i = 0; i < stored.columns_size(); ++i) {
    if (stored.columns(i).name() == column && !stored.columns(i).dropped()) return i;
  }
  return -1;
}

Catalog::Catalog() {
  const auto add = [this](Oid oid, std::string name) {
    catalog::Schema schema;
    schema.set_oid(oid);
    schema.set_name(std::move(name));
    schema.set_owner(kPostgresRole);
    schemas_[oid] = std::move(schema);
  };
  add(kPgCatalog, "pg_catalog");
  add(kPublic, "public");
  add(kInformationSchema, "information_schema");
}

SqlResult<std::shared_ptr<const Catalog>> Catalog::Read(std::string_view version,
                                                        const std::vector<txn::Item>& entries) {
  auto out = std::make_shared<Catalog>();
  bool sound = out->version_.ParseFromArray(version.data(), static_cast<int>(version.size()));
  for (const txn::Item& item : entries) {
    catalog::Entry entry;
    sound = sound && entry.ParseFromString(item.value());
    if (entry.has_relation()) {
      RepairNames(entry.mutable_relation());
      RepairDefaults(entry.mutable_relation());
      out->Enter(std::make_shared<Table>(std::move(*entry.mutable_relation())));
    } else if (entry.has_schema()) {
      const Oid oid = entry.schema().oid();
      out->schemas_[oid] = std::move(*entry.mutable_schema());
      if (out->schemas_[oid].name().empty()) out->schemas_.erase(oid);  // `public` was dropped
    } else if (entry.has_enumeration()) {
      out->Put(std::move(*entry.mutable_enumeration()));
    } else if (entry.has_function()) {
      out->Put(std::move(*entry.mutable_function()));
    } else if (entry.has_extension()) {
      out->Put(std::move(*entry.mutable_extension()));
    }
  }
  if (!sound) return Refuse("XX001", "the database's catalog cannot be read");
  return out;
}

TablePtr Catalog::Find(Oid schema, std::string_view name) const {
  if (schema == kPgCatalog) {
    const auto system = SystemTables().find(name);
    return system == SystemTables().end() ? nullptr : system->second;
  }
  if (schema == kInformationSchema) {
    const auto view = InformationViews().find(name);
    return view == InformationViews().end() ? nullptr : view->second;
  }
  const auto found = names_.find(std::pair(schema, std::string(name)));
  return found == names_.end() ? nullptr : Find(found->second);
}

TablePtr Catalog::Find(Oid table) const {
  const auto found = tables_.find(table);
  if (found != tables_.end()) return found->second;
  if (table >= kFirstUserOid) return nullptr;
  for (const auto& [name, system] : SystemTables()) {
    if (system->oid() == table) return system;
  }
  return nullptr;
}

Catalog::Index Catalog::FindIndex(Oid oid) const {
  const auto owner = index_tables_.find(oid);
  if (owner == index_tables_.end()) return {};
  const TablePtr table = Find(owner->second);
  const auto found = std::ranges::find(table->stored.indexes(), oid, &catalog::Index::oid);
  return {.table = table, .index = &*found};
}

Catalog::Index Catalog::FindIndex(Oid schema, std::string_view name) const {
  const auto found = names_.find(std::pair(schema, std::string(name)));
  return found == names_.end() ? Index{} : FindIndex(found->second);
}

Oid Catalog::SchemaOf(std::string_view name) const {
  const auto found = std::ranges::find(
      schemas_, name, [](const auto& s) -> std::string_view { return s.second.name(); });
  return found == schemas_.end() ? 0 : found->first;
}

std::string_view Catalog::SchemaName(Oid oid) const {
  const auto found = schemas_.find(oid);
  return found == schemas_.end() ? std::string_view() : found->second.name();
}

bool Catalog::IsTaken(Oid schema, std::string_view name) const {
  return names_.contains(std::pair(schema, std::string(name))) || Find(schema, name) != nullptr;
}

EnumPtr Catalog::FindEnum(Oid oid) const {
  const auto found = enums_.find(oid);
  return found == enums_.end() ? nullptr : found->second;
}

EnumPtr Catalog::FindEnum(Oid schema, std::string_view name) const {
  const auto found = std::ranges::find_if(enums_, [&](const auto& one) {
    return one.second->schema() == schema && one.second->name() == name;
  });
  return found == enums_.end() ? nullptr : found->second;
}

std::shared_ptr<Catalog> Catalog::With(const std::vector<TablePtr>& temporary) const {
  auto out = std::make_shared<Catalog>(*this);
  for (const auto& [oid, table] : tables_) {
    if (table->is_temporary()) out->Leave(oid);
  }
  out->schemas_.erase(kTemporary);
  if (temporary.empty()) return out;
  catalog::Schema& schema = out->schemas_[kTemporary];
  schema.set_oid(kTemporary);
  schema.set_name("pg_temp");
  schema.set_owner(kPostgresRole);
  for (const TablePtr& table : temporary) out->Enter(table);
  return out;
}

std::string Catalog::Put(catalog::Enum type) {
  catalog::Entry entry;
  *entry.mutable_enumeration() = type;
  const Oid oid = type.oid();
  enums_[oid] = std::make_shared<const catalog::Enum>(std::move(type));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Function function) {
  catalog::Entry entry;
  *entry.mutable_function() = function;
  const Oid oid = function.oid();
  functions_[oid] = std::make_shared<const catalog::Function>(std::move(function));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Extension extension) {
  catalog::Entry entry;
  *entry.mutable_extension() = extension;
  const Oid oid = extension.oid();
  extensions_[oid] = std::move(extension);
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Relation relation) {
  catalog::Entry entry;
  *entry.mutable_relation() = relation;
  Leave(relation.oid());
  Enter(std::make_shared<Table>(std::move(relation)));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Schema schema) {
  catalog::Entry entry;
  *entry.mutable_schema() = schema;
  const Oid oid = schema.oid();
  schemas_[oid] = std::move(schema);
  return entry.SerializeAsString();
}

void Catalog::Remove(Oid oid) {
  Leave(oid);
  schemas_.erase(oid);
  enums_.erase(oid);
  functions_.erase(oid);
  extensions_.erase(oid);
}

Oid Catalog::NewOid() {
  if (own_oids_ != nullptr) return (*own_oids_)++;
  const Oid oid = std::max<Oid>(version_.next_oid(), kFirstUserOid);
  version_.set_next_oid(oid + 1);
  return oid;
}

void Catalog::Enter(TablePtr table) {
  const catalog::Relation& stored = table->stored;
  names_[{stored.schema(), stored.name()}] = stored.oid();
  for (const catalog::Index& index : stored.indexes()) {
    names_[{stored.schema(), index.name()}] = index.oid();
    index_tables_[index.oid()] = stored.oid();
  }
  tables_[stored.oid()] = std::move(table);
}

void Catalog::Leave(Oid oid) {
  const auto found = tables_.find(oid);
  if (found == tables_.end()) return;
  const catalog::Relation& stored = found->second->stored;
  names_.erase({stored.schema(), stored.name()});
  for (const catalog::Index& index : stored.indexes()) {
    names_.erase({stored.schema(), index.name()});
    index_tables_.erase(index.oid());
  }
  tables_.erase(found);
}

}  // namespace coterie::sql
