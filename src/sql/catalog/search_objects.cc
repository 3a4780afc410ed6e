#include "sql/catalog/search_objects.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/status.h"
#include "sql/catalog/resolver.h"

namespace coterie::sql {

namespace {

/// What a name without a schema means, without recording it.
Oid VisibleSearchObject(const CatalogNames& names, ObjectKind kind, std::string_view name) {
  return LookUpObjectOid(names, kind, {std::string(name)}, FindBuiltInSearchObject(kind, name));
}

/// Its schema and name; the schema is 0 if there is no such object of that kind.
std::pair<Oid, std::string> NameOfSearchObject(const Catalog& catalog, ObjectKind kind, Oid oid) {
  const auto all = BuiltInSearchObjects(kind);
  if (const auto found = std::ranges::find(all, oid, &BuiltInSearchObject::oid); found != all.end())
    return {kPgCatalog, found->name};
  const ObjectPtr own = catalog.FindObject(oid);
  if (own == nullptr || KindOf(*own) != kind) return {};
  return {own->schema(), own->name()};
}

}  // namespace

std::span<const BuiltInSearchObject> BuiltInSearchObjects(ObjectKind kind) {
  if (kind == ObjectKind::kConfiguration) return BuiltInSearchConfigurations();
  if (kind == ObjectKind::kDictionary) return BuiltInSearchDictionaries();
  if (kind == ObjectKind::kTemplate) return BuiltInSearchTemplates();
  return {};
}

Oid FindBuiltInSearchObject(ObjectKind kind, std::string_view name) {
  const auto all = BuiltInSearchObjects(kind);
  const auto found = std::ranges::find(all, name, &BuiltInSearchObject::name);
  return found == all.end() ? 0 : found->oid;
}

SqlResult<Oid> FindSearchObject(const CatalogNames& names, ObjectKind kind,
                                const std::vector<std::string>& name) {
  COT_ASSIGN(const Oid found,
             ResolveObject(names, kind, name, FindBuiltInSearchObject(kind, name.back())));
  if (found != 0) return found;
  return Refuse("42704", fmt::format("{} \"{}\" does not exist", WordOfObjectKind(kind),
                                     fmt::join(name, ".")));
}

std::optional<bool> IsSearchObjectVisible(const CatalogNames& names, ObjectKind kind, Oid object) {
  const auto [schema, name] = NameOfSearchObject(names.objects(), kind, object);
  if (schema == 0) return std::nullopt;
  return VisibleSearchObject(names, kind, name) == object;
}

std::string ShownSearchObjectName(const CatalogNames& names, Oid reg_type, Oid object) {
  const ObjectKind kind = SearchKindOf(reg_type);
  const auto [schema, name] = NameOfSearchObject(names.objects(), kind, object);
  if (schema == 0) return {};
  if (VisibleSearchObject(names, kind, name) == object) return Quoted(name);
  return Quoted(names.objects().SchemaName(schema)) + "." + Quoted(name);
}

SqlResult<SearchDictionary> DictionaryOfEntry(const catalog::Object& entry) {
  std::vector<DictionaryOption> options;
  for (const catalog::SearchDictionary::Option& option : entry.dictionary().options())
    options.emplace_back(option.name(), option.value());
  return MakeSearchDictionary(entry.oid(), entry.dictionary().template_oid(), options);
}

catalog::SearchConfiguration MappingsOf(const Catalog& catalog, Oid configuration) {
  if (const ObjectPtr own = catalog.FindObject(configuration)) return own->configuration();
  catalog::SearchConfiguration out;
  const SqlResult<SearchConfigurationPtr> built_in =
      FindSearchConfiguration(configuration, nullptr);
  for (std::uint32_t type = 1; built_in && type <= fts::kTokenTypeCount; ++type) {
    if ((*built_in)->mappings[type].empty()) continue;
    catalog::SearchConfiguration::Mapping& mapping = *out.add_mappings();
    mapping.set_token_type(type);
    for (const SearchDictionary& one : (*built_in)->mappings[type])
      mapping.add_dictionaries(one.oid);
  }
  return out;
}

std::shared_ptr<const SearchDictionary> CatalogNames::SearchDictionaryOf(Oid oid) const {
  const ObjectPtr entry = catalog_->FindObject(oid);
  if (entry == nullptr || !entry->has_dictionary()) return nullptr;
  const SqlResult<SearchDictionary> dictionary = DictionaryOfEntry(*entry);
  return dictionary ? std::make_shared<const SearchDictionary>(*dictionary) : nullptr;
}

std::shared_ptr<SearchConfiguration> CatalogNames::SearchConfigurationOf(Oid oid) const {
  const ObjectPtr entry = catalog_->FindObject(oid);
  if (entry == nullptr || !entry->has_configuration()) return nullptr;
  auto out = std::make_shared<SearchConfiguration>();
  std::vector<SearchDictionary> known;  // this runs for each call, and most mappings are alike
  for (const catalog::SearchConfiguration::Mapping& mapping : entry->configuration().mappings()) {
    if (mapping.token_type() > fts::kTokenTypeCount) return nullptr;
    for (const Oid wanted : mapping.dictionaries()) {
      auto found = std::ranges::find(known, wanted, &SearchDictionary::oid);
      if (found == known.end()) {
        const SqlResult<SearchDictionary> dictionary = FindSearchDictionary(wanted, this);
        if (!dictionary) return nullptr;
        found = known.insert(found, *dictionary);
      }
      out->mappings[mapping.token_type()].push_back(*found);
    }
  }
  return out;
}

}  // namespace coterie::sql
