// The part of CatalogNames that records what the names of a definition mean, and replays that.
#include <algorithm>
#include <utility>

#include "sql/catalog/names.h"
#include "sql/types/extensions/extension.h"

namespace coterie::sql {

namespace {

using BoundName = catalog::Bindings::Name;

bool IsWritten(const BoundName& name, std::string_view kind,
               const std::vector<std::string>& words) {
  return name.kind() == kind && std::ranges::equal(name.words(), words);
}

/// Null: the text does not name the relation in that way.
const BoundName* FindBoundColumns(const catalog::Bindings& bound, std::string_view kind,
                                  const Table& table) {
  for (const BoundName& name : bound.names()) {
    if (name.oid() == table.oid() && name.kind() == kind &&
        (kind == "r" || name.columns_size() > 0))
      return &name;
  }
  return nullptr;
}

std::vector<std::string> QualifiedName(std::string_view schema, std::string_view name) {
  if (schema.empty()) return {std::string(name)};
  return {std::string(schema), std::string(name)};
}

}  // namespace

std::shared_ptr<CatalogNames> CatalogNames::Recording(CatalogPtr catalog, std::vector<Oid> path,
                                                      catalog::Bindings* out) {
  auto names = std::make_shared<CatalogNames>(std::move(catalog), std::move(path));
  names->recorded_ = names->recorded_fields_ = out;
  return names;
}

// Built-in objects are not recorded: their columns differ between releases.
std::shared_ptr<CatalogNames> CatalogNames::Replaying(CatalogPtr catalog,
                                                      const catalog::Bindings& bound,
                                                      catalog::Bindings* fields) {
  auto names = std::make_shared<CatalogNames>(std::move(catalog),
                                              std::vector<Oid>{kPgCatalog, kInformationSchema});
  names->bound_ = &bound;
  names->recorded_fields_ = fields;
  return names;
}

Oid CatalogNames::BoundTo(std::string_view kind, const std::vector<std::string>& words) const {
  for (const BoundName& name : bound_->names()) {
    if (IsWritten(name, kind, words)) return name.oid();
  }
  return 0;
}

BoundName* CatalogNames::Record(std::string_view kind, const std::vector<std::string>& words,
                                Oid oid) const {
  if (recorded_ == nullptr || oid < kFirstExtensionMember) return nullptr;
  for (BoundName& name : *recorded_->mutable_names()) {
    if (name.oid() == oid && IsWritten(name, kind, words)) return &name;
  }
  BoundName* const name = recorded_->add_names();
  name->set_kind(std::string(kind));
  name->set_oid(oid);
  for (const std::string& word : words) name->add_words(word);
  return name;
}

TablePtr CatalogNames::BoundTable(std::string_view schema, std::string_view name) const {
  if (const Oid oid = BoundTo("r", QualifiedName(schema, name))) return catalog_->Find(oid);
  for (const Oid builtin : path_) {
    if (!schema.empty() && schema != catalog_->SchemaName(builtin)) continue;
    if (TablePtr table = catalog_->Find(builtin, name)) return table;
  }
  return nullptr;
}

void CatalogNames::NoteTable(std::string_view schema, const Table& table, int offset) const {
  if (recorded_ == nullptr) return;
  BoundName* const name = Record("r", QualifiedName(schema, table.name()), table.oid());
  if (name == nullptr) return;
  if (name->offsets().empty()) {
    for (const catalog::Column& column : table.stored.columns())
      name->add_columns(column.dropped() ? "" : column.name());
  }
  const auto at = static_cast<std::uint32_t>(offset);
  if (std::ranges::count(name->offsets(), at) == 0) name->add_offsets(at);
}

void CatalogNames::NoteColumn(const Table& table, int column) const {
  if (recorded_ == nullptr) return;
  const auto number = static_cast<std::uint32_t>(column) + 1;
  for (BoundName& name : *recorded_->mutable_names()) {
    if (name.oid() == table.oid() && name.kind() == "r" &&
        std::ranges::count(name.used(), number) == 0)
      name.add_used(number);
  }
}

std::string_view CatalogNames::ColumnName(const Table& table, int column) const {
  if (bound_ != nullptr) {
    if (const BoundName* const name = FindBoundColumns(*bound_, "r", table))
      return column < name->columns_size() ? std::string_view(name->columns(column)) : "";
  }
  const catalog::Column& stored = table.stored.columns(column);
  return stored.dropped() ? "" : std::string_view(stored.name());
}

std::vector<CatalogNames::VisibleField> CatalogNames::FieldsOf(const Table& relation) const {
  std::vector<VisibleField> out = OriginalFieldsOf(relation);
  std::erase_if(out, [](const VisibleField& field) { return field.position < 0; });
  return out;
}

std::vector<CatalogNames::VisibleField> CatalogNames::OriginalFieldsOf(
    const Table& relation) const {
  const BoundName* const then =
      bound_ == nullptr ? nullptr : FindBoundColumns(*bound_, "a", relation);
  std::vector<VisibleField> out;
  out.reserve(relation.shape->fields().size());
  int position = 0;
  for (int i = 0; i < relation.stored.columns_size(); ++i) {
    const catalog::Column& column = relation.stored.columns(i);
    if (then != nullptr && i >= then->columns_size()) break;
    if (column.dropped() && (then == nullptr || then->columns(i).empty())) continue;
    out.push_back({.name = then != nullptr ? then->columns(i) : column.name(),
                   .position = column.dropped() ? -1 : position++,
                   .column = i});
  }
  return out;
}

BoundName* CatalogNames::NoteFields(const Table& relation) const {
  if (recorded_fields_ == nullptr || relation.oid() < kFirstExtensionMember) return nullptr;
  auto& all = *recorded_fields_->mutable_names();
  const auto known = std::ranges::find_if(
      all, [&](const BoundName& one) { return one.oid() == relation.oid() && one.kind() == "a"; });
  BoundName* const name = known != all.end() ? &*known : all.Add();
  name->set_kind("a");
  name->set_oid(relation.oid());
  if (name->columns().empty()) {
    for (const catalog::Column& one : relation.stored.columns())
      name->add_columns(one.dropped() ? "" : one.name());
  }
  return name;
}

std::string CatalogNames::CurrentIndexName(const std::string& written) const {
  if (bound_ == nullptr) return written;
  const catalog::Index* const index = catalog_->FindIndex(BoundTo("i", {written})).index;
  return index != nullptr ? index->name() : written;
}

void CatalogNames::NoteField(const Table& relation, int column) const {
  BoundName* const name = NoteFields(relation);
  if (name == nullptr) return;
  const auto number = static_cast<std::uint32_t>(column) + 1;
  if (std::ranges::count(name->used(), number) == 0) name->add_used(number);
}

Oid CatalogNames::FindType(const std::vector<std::string>& name) const {
  if (bound_ != nullptr) return BoundTo("t", name);
  const Oid oid = LookUpType(name);
  Record("t", name, oid);
  return oid;
}

bool CatalogNames::MayMean(const std::vector<std::string>& name,
                           const catalog::Function& function) const {
  if (bound_ != nullptr) {
    return std::ranges::any_of(bound_->names(), [&](const BoundName& one) {
      return one.oid() == function.oid() && IsWritten(one, "f", name);
    });
  }
  if (function.name() != name.back()) return false;
  if (name.size() > 1) return catalog_->SchemaOf(name[name.size() - 2]) == function.schema();
  return function.schema() != kTemporary && std::ranges::count(path_, function.schema()) > 0;
}

void CatalogNames::NoteFunction(const std::vector<std::string>& name, Oid function) const {
  Record("f", name, function);
}

SqlResult<Oid> CatalogNames::Find(Oid reg_type, std::string_view text) const {
  // Roles are not in the catalog, and a renamed label of an enum is replaced in the text.
  const bool binds = reg_type != type_oid::kRegrole && !IsEnum(reg_type);
  const auto is_it = [&](const catalog::Bindings::Literal& literal) {
    return literal.type() == reg_type && literal.text() == text;
  };
  if (binds && bound_ != nullptr) {
    const auto literal = std::ranges::find_if(bound_->literals(), is_it);
    // Such a literal does not keep a schema from being dropped and created again.
    if (literal != bound_->literals().end() &&
        (reg_type != type_oid::kRegnamespace || !catalog_->SchemaName(literal->oid()).empty())) {
      return literal->oid();
    }
  }
  SqlResult<Oid> oid = LookUp(reg_type, text);
  // The OIDs of some built-in functions are high, and differ between releases.
  const bool names_function = reg_type == type_oid::kRegproc || reg_type == type_oid::kRegprocedure;
  if (oid && names_function && catalog_->FindFunction(*oid) == nullptr) return oid;
  if (binds && recorded_ != nullptr && oid && *oid >= kFirstExtensionMember &&
      std::ranges::none_of(recorded_->literals(), is_it)) {
    catalog::Bindings::Literal& literal = *recorded_->add_literals();
    literal.set_type(reg_type);
    literal.set_text(std::string(text));
    literal.set_oid(*oid);
  }
  return oid;
}

}  // namespace coterie::sql
