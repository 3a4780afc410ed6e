// The catalog's secondary indexes: objects by name, and entries by what they refer to.
#include <algorithm>
#include <iterator>
#include <string_view>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/catalog/dependencies.h"
#include "sql/types/extensions/extension.h"

namespace coterie::sql {

namespace {

// Measuring each definition would make every schema change slow.
constexpr std::size_t kEntryBytes = 1024;
constexpr std::size_t kEntryPartBytes = 256;
constexpr std::size_t kIndexKeyBytes = 96;

/// The sequence of a default that is exactly a serial column's and needs no quotes; otherwise "".
std::string_view SerialSequenceName(std::string_view text) {
  constexpr std::string_view kBefore = "nextval('";
  constexpr std::string_view kAfter = "'::regclass)";
  if (text.size() < kBefore.size() + kAfter.size()) return {};
  if (!text.starts_with(kBefore) || !text.ends_with(kAfter)) return {};
  text = text.substr(kBefore.size(), text.size() - kBefore.size() - kAfter.size());
  if (text.contains('\'')) return {};
  if (text.size() > 2 && text.ends_with('"')) {
    text.remove_suffix(1);
    const std::size_t quote = text.rfind('"');
    const bool opens = quote == 0 || (quote != std::string_view::npos && text[quote - 1] == '.');
    return opens ? text.substr(quote + 1) : std::string_view();
  }
  text.remove_prefix(text.rfind('.') + 1);
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
  };
  return std::ranges::all_of(text, is_plain) ? text : std::string_view();
}

}  // namespace

Catalog::Keys Catalog::KeysOf(const catalog::Relation& relation) {
  const Oid oid = relation.oid();
  Keys out;
  const auto name = [&](NameKind kind, std::string_view text, Oid object) {
    out.names.emplace_back(kind, text, relation.schema(), object);
  };
  const auto link = [&](LinkKind kind, Oid key) {
    if (key != 0) out.links.emplace_back(kind, key, oid);
  };
  const auto constraint = [&](std::string_view text, Oid part) {
    if (part != 0) name(NameKind::kConstraint, text, oid);
    link(LinkKind::kPart, part);
  };
  name(NameKind::kRelation, relation.name(), oid);
  link(LinkKind::kMember, relation.schema());
  link(LinkKind::kPart, relation.row_type());
  link(LinkKind::kStorage, relation.storage());
  link(LinkKind::kSequence, relation.sequence().owner_table());
  if (relation.source() != 0) out.links.emplace_back(LinkKind::kInlineView, 0, oid);
  for (const Oid parent : relation.parents()) link(LinkKind::kChild, parent);
  for (const catalog::Index& index : relation.indexes()) {
    name(NameKind::kRelation, index.name(), index.oid());
    link(LinkKind::kPart, index.oid());
    link(LinkKind::kStorage, index.storage());
    if (index.constraint()) constraint(index.name(), index.constraint_oid());
  }
  for (const catalog::Check& check : relation.checks()) constraint(check.name(), check.oid());
  for (const catalog::ForeignKey& key : relation.foreign_keys()) {
    constraint(key.name(), key.oid());
    link(LinkKind::kForeignKey, key.table());
  }
  for (const catalog::Trigger& trigger : relation.triggers()) {
    link(LinkKind::kPart, trigger.oid());
    constraint(trigger.name(), trigger.constraint_oid());
  }
  for (const catalog::Policy& policy : relation.policies()) link(LinkKind::kPart, policy.oid());
  for (const Dependency& one : DependenciesOf(relation))
    link(LinkKind::kDependent, DefiningType(one.object));
  if (relation.kind() == "v" && !relation.has_bindings()) name(NameKind::kUnbound, "", oid);
  for (const catalog::Column& column : relation.columns()) {
    if (!column.has_bindings() && column.default_text().contains("nextval("))
      name(NameKind::kUnbound, SerialSequenceName(column.default_text()), oid);
  }
  const int parts = relation.columns_size() + relation.checks_size() + relation.triggers_size() +
                    (2 * relation.indexes_size());
  out.bytes = relation.query().size() + (kEntryPartBytes * static_cast<std::size_t>(parts));
  return out;
}

Catalog::Keys Catalog::KeysOf(const catalog::Enum& type) {
  return {.names = {{NameKind::kType, type.name(), type.schema(), type.oid()}},
          .links = {{LinkKind::kMember, type.schema(), type.oid()}}};
}

Catalog::Keys Catalog::KeysOf(const catalog::Domain& type) {
  const Oid oid = type.oid();
  Keys out{.names = {{NameKind::kType, type.name(), type.schema(), oid}},
           .links = {{LinkKind::kMember, type.schema(), oid}}};
  for (const catalog::Check& check : type.checks())
    out.links.emplace_back(LinkKind::kPart, check.oid(), oid);
  for (const Dependency& one : DependenciesOf(type))
    out.links.emplace_back(LinkKind::kDependent, DefiningType(one.object), oid);
  return out;
}

Catalog::Keys Catalog::KeysOf(const catalog::Function& function) {
  const Oid oid = function.oid();
  Keys out{.names = {{NameKind::kFunction, function.name(), function.schema(), oid}},
           .links = {{LinkKind::kMember, function.schema(), oid}},
           .bytes = function.body().size()};
  for (const Dependency& one : DependenciesOf(function))
    out.links.emplace_back(LinkKind::kDependent, DefiningType(one.object), oid);
  return out;
}

Catalog::Keys Catalog::KeysOf(const catalog::Extension& extension) {
  return {.links = {{LinkKind::kMember, extension.schema(), extension.oid()}}};
}

Catalog::Keys Catalog::KeysOf(const catalog::Object& object) {
  const Oid oid = object.oid();
  Keys out{.names = {{NameKind::kObject, object.name(), object.schema(), oid}},
           .links = {{LinkKind::kMember, object.schema(), oid}}};
  for (const Dependency& one : DependenciesOf(object))
    out.links.emplace_back(LinkKind::kDependent, DefiningType(one.object), oid);
  // Each write looks for publications, which are so found without a walk over all objects.
  if (object.has_publication())
    out.links.emplace_back(LinkKind::kDependent, SystemTableOf(ObjectKind::kPublication), oid);
  return out;
}

std::size_t Catalog::BytesOf(const Keys& keys) {
  return kEntryBytes + keys.bytes + (kIndexKeyBytes * (keys.names.size() + keys.links.size()));
}

void Catalog::AddKeys(const Keys& keys) {
  for (const NameKey& name : keys.names) names_.Set(name);
  for (const LinkKey& link : keys.links) links_.Set(link);
  bytes_ += BytesOf(keys);
}

void Catalog::RemoveKeys(const Keys& keys) {
  for (const NameKey& name : keys.names) names_.Erase(name);
  for (const LinkKey& link : keys.links) links_.Erase(link);
  bytes_ -= BytesOf(keys);
}

std::vector<Oid> Catalog::Named(NameKind kind, std::string_view name, Oid schema) const {
  std::vector<Oid> out;
  for (auto at = names_.lower_bound({kind, name, schema, 0}); at != names_.end(); ++at) {
    const auto& [its_kind, its_name, its_schema, object] = at->first;
    if (its_kind != kind || its_name != name || (schema != 0 && its_schema != schema)) break;
    out.push_back(object);
  }
  std::ranges::sort(out);
  return out;
}

Oid Catalog::FirstNamed(NameKind kind, std::string_view name, Oid schema) const {
  const NameKey* const found = names_.Ceiling({kind, name, schema, 0});
  if (found == nullptr) return 0;
  const auto& [its_kind, its_name, its_schema, object] = *found;
  return its_kind == kind && its_schema == schema && its_name == name ? object : 0;
}

std::vector<Oid> Catalog::Linked(LinkKind kind, Oid key) const {
  std::vector<Oid> out;
  for (auto at = links_.lower_bound({kind, key, 0}); at != links_.end(); ++at) {
    const auto& [its_kind, its_key, entry] = at->first;
    if (its_kind != kind || its_key != key) break;
    out.push_back(entry);
  }
  return out;
}

Oid Catalog::FirstLinked(LinkKind kind, Oid key) const {
  const LinkKey* const found = links_.Ceiling({kind, key, 0});
  if (found == nullptr) return 0;
  const auto& [its_kind, its_key, entry] = *found;
  return its_kind == kind && its_key == key ? entry : 0;
}

std::vector<TablePtr> Catalog::TablesOf(const std::vector<Oid>& oids) const {
  std::vector<TablePtr> out;
  for (const Oid oid : oids) {
    TablePtr table = Find(oid);
    if (table == nullptr) table = TableOfPart(oid);
    if (table != nullptr) out.push_back(std::move(table));
  }
  return out;
}

std::vector<FunctionPtr> Catalog::FunctionsNamed(std::string_view name) const {
  std::vector<FunctionPtr> out;
  if (functions_.empty()) return out;
  for (const Oid oid : Named(NameKind::kFunction, name, 0)) out.push_back(functions_.at(oid));
  return out;
}

ObjectPtr Catalog::FindObject(ObjectKind kind, Oid schema, std::string_view name) const {
  if (objects_.empty() || schema == 0) return nullptr;
  for (const Oid oid : Named(NameKind::kObject, name, schema)) {
    if (KindOf(*objects_.at(oid)) == kind) return objects_.at(oid);
  }
  return nullptr;
}

bool Catalog::HasFunctionNamed(std::string_view name) const {
  const NameKey* const found = names_.Ceiling({NameKind::kFunction, name, 0, 0});
  return found != nullptr && std::get<NameKind>(*found) == NameKind::kFunction &&
         std::get<std::string_view>(*found) == name;
}

std::vector<TablePtr> Catalog::TablesNamed(std::string_view name) const {
  return TablesOf(Named(NameKind::kRelation, name, 0));
}

std::vector<TablePtr> Catalog::TablesWithConstraint(Oid schema, std::string_view name) const {
  return TablesOf(Named(NameKind::kConstraint, name, schema));
}

Oid Catalog::EntryOfPart(Oid part) const { return FirstLinked(LinkKind::kPart, part); }

TablePtr Catalog::TableOfStorage(std::uint32_t storage) const {
  return Find(FirstLinked(LinkKind::kStorage, storage));
}

std::vector<TablePtr> Catalog::ReferencingTables(Oid table) const {
  return TablesOf(Linked(LinkKind::kForeignKey, table));
}

bool Catalog::IsReferenced(Oid table) const {
  return FirstLinked(LinkKind::kForeignKey, table) != 0;
}

std::vector<Oid> Catalog::ChildrenOf(Oid table) const { return Linked(LinkKind::kChild, table); }

bool Catalog::HasChildren(Oid table) const { return FirstLinked(LinkKind::kChild, table) != 0; }

std::vector<TablePtr> Catalog::OwnedSequences(Oid table) const {
  return TablesOf(Linked(LinkKind::kSequence, table));
}

std::vector<Oid> Catalog::MembersOf(Oid schema) const {
  std::vector<Oid> out = Linked(LinkKind::kMember, schema);
  std::erase_if(out, IsExtensionMember);
  return out;
}

std::vector<Oid> Catalog::DependentsOf(Oid object) const {
  return Linked(LinkKind::kDependent, object);
}

std::vector<TablePtr> Catalog::InlineViews() const {
  return TablesOf(Linked(LinkKind::kInlineView, 0));
}

std::vector<TablePtr> Catalog::UnboundDefinitions(const std::vector<std::string>& sequences) const {
  std::vector<Oid> all = Named(NameKind::kUnbound, "", 0);
  for (const std::string& sequence : sequences)
    std::ranges::copy(Named(NameKind::kUnbound, sequence, 0), std::back_inserter(all));
  std::ranges::sort(all);
  all.erase(std::ranges::unique(all).begin(), all.end());
  return TablesOf(all);
}

}  // namespace coterie::sql
