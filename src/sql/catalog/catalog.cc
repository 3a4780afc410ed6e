#include "sql/catalog/catalog.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/knob.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/old_definitions.h"
#include "sql/catalog/row_types.h"
#include "sql/catalog/withdrawn_settings.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Each statement of a transaction writes the list again. Beyond this, nodes read all entries.
constexpr Knob kChangesListedMax("sql.catalog_changes", 512);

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
    types.push_back(PlainType(column.type()));
    std::string_view bytes = column.missing();
    missing.emplace_back();
    if (!bytes.empty()) missing.back() = TakeValue(types.back(), bytes).value_or(Datum());
  }
  shape = ShapeOfColumns(stored);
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
    Enter(std::move(schema));
  };
  add(kPgCatalog, "pg_catalog");
  add(kPublic, "public");
  add(kInformationSchema, "information_schema");
  catalog::Extension plpgsql;
  plpgsql.set_oid(kPlpgsqlExtension);
  plpgsql.set_name("plpgsql");
  plpgsql.set_schema(kPgCatalog);
  plpgsql.set_version("1.0");
  plpgsql.set_comment("PL/pgSQL procedural language");
  Enter(std::move(plpgsql));
}

bool Catalog::Load(const std::string& record) {
  catalog::Entry entry;
  if (!entry.ParseFromString(record)) return false;
  ConvertTexts(&entry);
  if (entry.has_relation()) {
    RepairNames(entry.mutable_relation());
    RepairDefaults(entry.mutable_relation());
    Enter(std::make_shared<const Table>(std::move(*entry.mutable_relation())));
  } else if (entry.has_schema() && entry.schema().name().empty()) {
    Remove(entry.schema().oid());  // `public` was dropped
  } else if (entry.has_schema()) {
    Enter(std::move(*entry.mutable_schema()));
  } else if (entry.has_enumeration()) {
    Enter(std::make_shared<const catalog::Enum>(std::move(*entry.mutable_enumeration())));
  } else if (entry.has_domain()) {
    Enter(std::make_shared<const catalog::Domain>(std::move(*entry.mutable_domain())));
  } else if (entry.has_function()) {
    auto& settings = *entry.mutable_function()->mutable_settings();
    const auto is_withdrawn = [](const auto& one) { return IsWithdrawnSetting(one.name()); };
    settings.erase(std::remove_if(settings.begin(), settings.end(), is_withdrawn), settings.end());
    Enter(std::make_shared<const catalog::Function>(std::move(*entry.mutable_function())));
  } else if (entry.has_extension()) {
    Enter(std::move(*entry.mutable_extension()));
  } else if (entry.has_object()) {
    Enter(std::make_shared<const catalog::Object>(std::move(*entry.mutable_object())));
  }
  return true;
}

SqlResult<CatalogPtr> Catalog::Read(std::string_view version,
                                    const std::vector<txn::Item>& entries) {
  auto out = std::make_shared<Catalog>();
  bool sound = out->version_.ParseFromArray(version.data(), static_cast<int>(version.size()));
  for (const txn::Item& item : entries) sound = sound && out->Load(item.value());
  if (!sound) return Refuse("XX001", "the database's catalog cannot be read");
  return out;
}

SqlResult<CatalogPtr> Catalog::Advance(std::string_view version, std::span<const Oid> changed,
                                       std::span<const std::optional<std::string>> entries) const {
  COT_ASSERT(changed.size() == entries.size());
  auto out = std::make_shared<Catalog>(*this);
  out->changed_ = {};
  out->own_oids_ = nullptr;
  bool sound = out->version_.ParseFromArray(version.data(), static_cast<int>(version.size()));
  // All are removed first, since a name or a part may have moved from one entry to another.
  for (const Oid oid : changed) out->Remove(oid);
  for (const std::optional<std::string>& entry : entries)
    sound = sound && (!entry || out->Load(*entry));
  if (!sound) return Refuse("XX001", "the database's catalog cannot be read");
  return out;
}

TablePtr Catalog::Find(Oid schema, std::string_view name) const {
  if (schema == kPgCatalog) {
    const auto system = SystemTables().find(name);
    if (system != SystemTables().end()) return system->second;
  }
  if (schema == kInformationSchema) {
    const auto view = InformationViews().find(name);
    return view == InformationViews().end() ? nullptr : view->second;
  }
  return Find(FirstNamed(NameKind::kRelation, name, schema));
}

TablePtr Catalog::Find(Oid table) const {
  if (const TablePtr* const found = tables_.Get(table)) return *found;
  if (table == 0 || table >= kFirstUserOid) return nullptr;
  for (const auto& [name, system] : SystemTables()) {
    if (system->oid() == table) return system;
  }
  return nullptr;
}

Catalog::Index Catalog::FindIndex(Oid oid) const {
  const TablePtr table = TableOfPart(oid);
  if (table == nullptr) return {};
  const auto found = std::ranges::find(table->stored.indexes(), oid, &catalog::Index::oid);
  if (found == table->stored.indexes().end()) return {};
  return {.table = table, .index = &*found};
}

Catalog::Index Catalog::FindIndex(Oid schema, std::string_view name) const {
  return FindIndex(FirstNamed(NameKind::kRelation, name, schema));
}

Oid Catalog::SchemaOf(std::string_view name) const {
  const Oid* const found = schema_names_.Get(name);
  return found == nullptr ? 0 : *found;
}

std::string_view Catalog::SchemaName(Oid oid) const {
  const catalog::Schema* const found = schemas_.Get(oid);
  return found == nullptr ? std::string_view() : found->name();
}

bool Catalog::IsTaken(Oid schema, std::string_view name) const {
  return FirstNamed(NameKind::kRelation, name, schema) != 0 || Find(schema, name) != nullptr;
}

EnumPtr Catalog::FindEnum(Oid oid) const {
  const EnumPtr* const found = enums_.Get(oid);
  return found == nullptr ? nullptr : *found;
}

EnumPtr Catalog::FindEnum(Oid schema, std::string_view name) const {
  return FindEnum(FirstNamed(NameKind::kType, name, schema));
}

DomainPtr Catalog::FindDomain(Oid oid) const {
  const DomainPtr* const found = domains_.Get(oid);
  return found == nullptr ? nullptr : *found;
}

DomainPtr Catalog::FindDomain(Oid schema, std::string_view name) const {
  return FindDomain(FirstNamed(NameKind::kType, name, schema));
}

TablePtr Catalog::FindRowType(Oid type) const {
  TablePtr table = TableOfPart(type);
  return table != nullptr && table->stored.row_type() == type ? table : nullptr;
}

FunctionPtr Catalog::FindFunction(Oid oid) const {
  const FunctionPtr* const found = functions_.Get(oid);
  return found == nullptr ? nullptr : *found;
}

ObjectPtr Catalog::FindObject(Oid oid) const {
  const ObjectPtr* const found = objects_.Get(oid);
  return found == nullptr ? nullptr : *found;
}

const catalog::Extension* Catalog::FindExtension(std::string_view name) const {
  for (const auto& [oid, extension] : extensions_) {
    if (extension.name() == name) return &extension;
  }
  return nullptr;
}

/// Reactors share it. The first that has built the map stores it, and none waits for another.
struct Catalog::PartitionCache {
  std::atomic<bool> claimed = false;
  std::atomic<bool> stored = false;
  std::shared_ptr<const PartitionMap> map;
};

std::shared_ptr<const PartitionMap> Catalog::CachedPartitions(
    Oid table, const std::function<std::shared_ptr<const PartitionMap>()>& build) const {
  const auto* const found = partitions_.Get(table);
  if (found == nullptr) return build();
  PartitionCache& cache = **found;
  if (cache.stored) return cache.map;
  std::shared_ptr<const PartitionMap> built = build();
  if (built != nullptr && !cache.claimed.exchange(true)) {
    cache.map = built;
    cache.stored = true;
  }
  return built;
}

void Catalog::ResetPartitionCaches(const Table& changed) {
  if (changed.is_partitioned()) partitions_.Set(changed.oid(), std::make_shared<PartitionCache>());
  for (const Oid parent : changed.stored.parents()) {
    if (partitions_.contains(parent)) partitions_.Set(parent, std::make_shared<PartitionCache>());
  }
}

std::vector<TableChanged> Catalog::TablesChangedSince(const Catalog& before) const {
  std::vector<TableChanged> out;
  for (const Oid oid : tables_.DifferingKeys(before.tables_))
    out.push_back({.was = before.Find(oid), .is = Find(oid)});
  return out;
}

std::vector<Oid> Catalog::EntriesChangedSince(const Catalog& before) const {
  const auto same = [](const auto& a, const auto& b) {
    return a.SerializeAsString() == b.SerializeAsString();
  };
  std::vector<Oid> out = tables_.DifferingKeys(before.tables_);
  for (const std::vector<Oid>& more :
       {schemas_.DifferingKeys(before.schemas_, same), enums_.DifferingKeys(before.enums_),
        domains_.DifferingKeys(before.domains_), functions_.DifferingKeys(before.functions_),
        extensions_.DifferingKeys(before.extensions_, same),
        objects_.DifferingKeys(before.objects_)}) {
    out.insert(out.end(), more.begin(), more.end());
  }
  std::ranges::sort(out);
  return out;
}

std::shared_ptr<Catalog> Catalog::With(const std::vector<TablePtr>& temporary,
                                       const std::vector<FunctionPtr>& functions) const {
  auto out = std::make_shared<Catalog>(*this);
  for (const Oid oid : MembersOf(kTemporary)) out->Remove(oid);
  out->Remove(kTemporary);
  if (temporary.empty() && functions.empty()) return out;
  catalog::Schema schema;
  schema.set_oid(kTemporary);
  schema.set_name("pg_temp");
  schema.set_owner(kPostgresRole);
  out->Enter(std::move(schema));
  for (const TablePtr& table : temporary) out->Enter(table);
  for (const FunctionPtr& function : functions) out->Enter(function);
  return out;
}

std::shared_ptr<Catalog> Catalog::Rebased(const Catalog& newer,
                                          std::span<const Oid> changed) const {
  auto out = std::make_shared<Catalog>(*this);
  out->version_.set_number(newer.version() + 1);
  out->version_.set_postgres_words(has_postgres_words() || newer.has_postgres_words());
  for (const Oid oid : changed) out->Remove(oid);
  for (const Oid oid : changed) {
    const auto copy = [&](const auto& entries) {
      if (const auto* const entry = entries.Get(oid)) out->Enter(*entry);
    };
    copy(newer.tables_);
    copy(newer.schemas_);
    copy(newer.enums_);
    copy(newer.domains_);
    copy(newer.functions_);
    copy(newer.extensions_);
    copy(newer.objects_);
  }
  return out;
}

std::string Catalog::Put(catalog::Enum type) {
  catalog::Entry entry;
  *entry.mutable_enumeration() = type;
  Enter(std::make_shared<const catalog::Enum>(std::move(type)));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Domain type) {
  catalog::Entry entry;
  *entry.mutable_domain() = type;
  Enter(std::make_shared<const catalog::Domain>(std::move(type)));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Function function) {
  catalog::Entry entry;
  *entry.mutable_function() = function;
  Enter(std::make_shared<const catalog::Function>(std::move(function)));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Extension extension) {
  catalog::Entry entry;
  *entry.mutable_extension() = extension;
  Enter(std::move(extension));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Object object) {
  catalog::Entry entry;
  *entry.mutable_object() = object;
  Enter(std::make_shared<const catalog::Object>(std::move(object)));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Relation relation) {
  catalog::Entry entry;
  *entry.mutable_relation() = relation;
  Enter(std::make_shared<const Table>(std::move(relation)));
  return entry.SerializeAsString();
}

std::string Catalog::Put(catalog::Schema schema) {
  catalog::Entry entry;
  *entry.mutable_schema() = schema;
  Enter(std::move(schema));
  return entry.SerializeAsString();
}

// The keys are views of the entry, so they are removed before it.
void Catalog::Remove(Oid oid) {
  if (const TablePtr* const table = tables_.Get(oid)) {
    RemoveKeys(KeysOf((*table)->stored));
    ResetPartitionCaches(**table);
    partitions_.Erase(oid);
    tables_.Erase(oid);
  } else if (const EnumPtr type = FindEnum(oid)) {
    RemoveKeys(KeysOf(*type));
    enums_.Erase(oid);
  } else if (const DomainPtr domain = FindDomain(oid)) {
    RemoveKeys(KeysOf(*domain));
    domains_.Erase(oid);
  } else if (const FunctionPtr function = FindFunction(oid)) {
    RemoveKeys(KeysOf(*function));
    functions_.Erase(oid);
  } else if (const catalog::Extension* const extension = extensions_.Get(oid)) {
    for (const Oid member : MemberOids(extension->name())) Remove(member);
    RemoveKeys(KeysOf(*extension));
    extensions_.Erase(oid);
  } else if (const ObjectPtr object = FindObject(oid)) {
    RemoveKeys(KeysOf(*object));
    objects_.Erase(oid);
  } else if (const catalog::Schema* const schema = schemas_.Get(oid)) {
    // While a catalog is read, a later schema may have taken the name of `public`.
    if (SchemaOf(schema->name()) == oid) schema_names_.Erase(schema->name());
    schemas_.Erase(oid);
  }
}

Oid Catalog::NewOid() {
  if (own_oids_ != nullptr) return (*own_oids_)++;
  const Oid oid = std::max<Oid>(version_.next_oid(), kFirstUserOid);
  version_.set_next_oid(oid + 1);
  return oid;
}

void Catalog::NextVersion() {
  version_.set_number(version_.number() + 1);
  changed_ = {};
}

void Catalog::NoteChange(Oid oid) {
  if (changed_.size() <= kChangesListedMax.value()) changed_.Set(oid);
}

std::string Catalog::ChangesRecord() const {
  catalog::Changes changes;
  changes.set_version(version());
  changes.set_complete(changed_.size() <= kChangesListedMax.value());
  if (changes.complete()) {
    for (const auto& [oid, unused] : changed_) changes.add_entries(oid);
  }
  return changes.SerializeAsString();
}

void Catalog::Enter(TablePtr table) {
  const Oid oid = table->oid();
  Remove(oid);
  AddKeys(KeysOf(table->stored));
  ResetPartitionCaches(*table);
  tables_.Set(oid, std::move(table));
}

void Catalog::Enter(catalog::Schema schema) {
  const Oid oid = schema.oid();
  Remove(oid);
  schema_names_.Set(schema.name(), oid);
  schemas_.Set(oid, std::move(schema));
}

void Catalog::Enter(EnumPtr type) {
  const Oid oid = type->oid();
  Remove(oid);
  AddKeys(KeysOf(*type));
  enums_.Set(oid, std::move(type));
}

void Catalog::Enter(DomainPtr type) {
  const Oid oid = type->oid();
  Remove(oid);
  AddKeys(KeysOf(*type));
  domains_.Set(oid, std::move(type));
}

void Catalog::Enter(FunctionPtr function) {
  const Oid oid = function->oid();
  Remove(oid);
  AddKeys(KeysOf(*function));
  functions_.Set(oid, std::move(function));
}

void Catalog::Enter(catalog::Extension extension) {
  const Oid oid = extension.oid();
  Remove(oid);
  AddKeys(KeysOf(extension));
  MemberEntries members = MemberEntriesOf(extension);
  for (FunctionPtr& function : members.functions) Enter(std::move(function));
  for (ObjectPtr& object : members.objects) Enter(std::move(object));
  for (TablePtr& view : members.views) Enter(std::move(view));
  extensions_.Set(oid, std::move(extension));
}

void Catalog::Enter(ObjectPtr object) {
  const Oid oid = object->oid();
  Remove(oid);
  AddKeys(KeysOf(*object));
  objects_.Set(oid, std::move(object));
}

}  // namespace coterie::sql
