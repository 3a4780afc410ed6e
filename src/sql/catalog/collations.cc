#include "sql/catalog/collations.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/status.h"
#include "sql/catalog/resolver.h"
#include "sql/types/collation/collatable.h"
#include "sql/types/collation/collated.h"
#include "sql/types/collation/icu.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// Such as "en_US" and "de_DE.utf8".
bool IsLibcLocaleName(std::string_view name) {
  const std::size_t language = name.find('_');
  if ((language != 2 && language != 3) || name.ends_with("-x-icu")) return false;
  const std::string_view country = name.substr(language + 1, 2);
  return country.size() == 2 &&
         std::ranges::all_of(country, [](char c) { return c >= 'A' && c <= 'Z'; });
}

bool HasAsciiCase(std::string_view ctype) { return ctype == "C" || ctype == "POSIX"; }

SqlStatus CheckCollatorVersion(const catalog::Collator& collator, std::string_view kind,
                               std::string_view name, std::string_view remedy) {
  COT_ASSIGN(const std::string own, CollatorVersion(collator.locale()));
  if (own == collator.version()) return {};
  return std::unexpected(SqlError{
      .state = "55000",
      .message = fmt::format("{} \"{}\" was built with another version of ICU", kind, name),
      .detail = fmt::format("It has version {} of the locale \"{}\", and this node has version {}.",
                            collator.version(), collator.locale(), own),
      .hint = fmt::format("Run the same ICU on all nodes, and then {}.", remedy)});
}

}  // namespace

const catalog::Locale& LocaleOf(const Catalog& catalog) {
  const catalog::Schema* const schema = catalog.schemas().Get(kPgCatalog);
  return schema == nullptr ? catalog::Locale::default_instance() : schema->locale();
}

bool IsSameLocale(const catalog::Locale& a, const catalog::Locale& b) {
  return a.icu() == b.icu() && (!a.icu().empty() || a.c_ctype() == b.c_ctype());
}

SqlResult<CollationRules> RulesOfCollation(const Catalog& catalog, Oid collation) {
  if (collation == 0 || collation == kDefaultCollation) {
    const catalog::Locale& locale = LocaleOf(catalog);
    return CollationRules{.oid = collation,
                          .is_icu = !locale.icu().empty(),
                          .ascii_case = locale.icu().empty() && locale.c_ctype(),
                          .locale = locale.icu()};
  }
  if (const BuiltInCollation* const known = FindBuiltInCollation(collation)) {
    return CollationRules{.oid = collation,
                          .is_icu = known->provider == 'i',
                          .ascii_case = HasAsciiCase(known->locale),
                          .locale = std::string(known->locale)};
  }
  const ObjectPtr object = catalog.FindObject(collation);
  if (object == nullptr || !object->has_collation())
    return Refuse("42704", fmt::format("collation with OID {} does not exist", collation));
  const catalog::Collation& stored = object->collation();
  return CollationRules{.oid = collation,
                        .is_icu = stored.provider() == "i",
                        .nondeterministic = stored.nondeterministic(),
                        .ascii_case = HasAsciiCase(stored.ctype()),
                        .locale = stored.locale()};
}

SqlError UnsupportedLibcLocale(std::string_view locale) {
  return {.state = "0A000",
          .message = fmt::format("the operating system's locale \"{}\" is not supported", locale),
          .hint = "Use an ICU collation, such as \"en-US-x-icu\"."};
}

SqlResult<Oid> LookUpCollation(const CatalogNames& names, const std::vector<std::string>& name) {
  const BuiltInCollation* const known = FindBuiltInCollation(name.back());
  COT_ASSIGN(const Oid found,
             ResolveObject(names, ObjectKind::kCollation, name, known == nullptr ? 0 : known->oid));
  if (found != 0) return found;
  // Earlier releases accept these in any schema, and their dumps may have that.
  if (known != nullptr && IsLegacyCollation(known->oid) &&
      (names.rules.is_unbound_definition || names.bound() != nullptr ||
       names.rules.restores_dump)) {
    return known->oid;
  }
  if (IsLibcLocaleName(name.back())) return std::unexpected(UnsupportedLibcLocale(name.back()));
  return Refuse("42704", fmt::format("collation \"{}\" for encoding \"UTF8\" does not exist",
                                     fmt::join(name, ".")));
}

bool IsCollationVisible(const CatalogNames& names, std::string_view name, Oid collation) {
  const BuiltInCollation* const known = FindBuiltInCollation(name);
  return LookUpObjectOid(names, ObjectKind::kCollation, {std::string(name)},
                         known == nullptr ? 0 : known->oid) == collation;
}

std::string CollationName(const CatalogNames& names, Oid collation) {
  if (collation == 0) collation = kDefaultCollation;
  const BuiltInCollation* const known = FindBuiltInCollation(collation);
  const ObjectPtr own = names.objects().FindObject(collation);
  if (known == nullptr && (own == nullptr || !own->has_collation())) return "";
  const std::string_view name = known != nullptr ? std::string_view(known->name) : own->name();
  if (IsCollationVisible(names, name, collation)) return Quoted(name);
  return QualifiedCollationName(names.objects(), collation);
}

std::string QualifiedCollationName(const Catalog& catalog, Oid collation) {
  if (const ObjectPtr own = collation >= kFirstUserOid ? catalog.FindObject(collation) : nullptr)
    return Quoted(catalog.SchemaName(own->schema())) + "." + Quoted(own->name());
  const BuiltInCollation* const known = FindBuiltInCollation(collation);
  return "pg_catalog." + Quoted(known == nullptr ? "default" : known->name);
}

Oid CollationOfType(const Catalog& catalog, Oid type) {
  if (!IsDomain(DefiningType(type))) return 0;
  const DomainPtr domain = catalog.FindDomain(DefiningType(type));
  return domain == nullptr ? 0 : domain->collation();
}

Oid ShownCollation(Oid type, Oid collation) {
  if (collation != 0 || !IsCollatable(type) || type == type_oid::kUnknown) return collation;
  const Oid held = RepresentationOf(type);
  return held == type_oid::kName || held == type_oid::kNameArray ? kCCollation : kDefaultCollation;
}

SqlStatus CheckSameCollation(const catalog::Column& a, const catalog::Column& b) {
  if (!AreInConflict(a.collation(), b.collation())) return {};
  return Refuse("42P21", fmt::format("column \"{}\" has a collation conflict", a.name()));
}

std::string ReferenceCollateClause(const Catalog& catalog, const catalog::Column& column,
                                   const catalog::Column& referenced) {
  if (!AreInConflict(column.collation(), referenced.collation()) || !IsCollatable(column.type()))
    return "";
  return " COLLATE " + QualifiedCollationName(catalog, referenced.collation());
}

std::string PartCollateClause(const CatalogNames& names, const Table& table,
                              const catalog::IndexPart& part) {
  const bool of_column =
      part.column() != 0 &&
      table.stored.columns(static_cast<int>(part.column()) - 1).collation() == part.collation();
  if (!part.names_collation() || of_column) return "";
  return " COLLATE " + CollationName(names, part.collation());
}

Oid KeyTypeOf(const catalog::IndexPart& part, Oid type) {
  return part.has_sort_key() ? SortKeyType(type) : type;
}

SqlResult<Datum> KeyValueOf(const catalog::IndexPart& part, Oid type, const Datum& value) {
  if (!part.has_sort_key()) return value;
  return SortKeyOf(type, value, part.sort_key().locale(), part.sort_key().nondeterministic());
}

SqlStatus CheckCollatorVersions(const Table& table, const catalog::Index& index) {
  for (const catalog::Collator& collator : index.collators()) {
    COT_TRY(CheckCollatorVersion(collator, "index", index.name(),
                                 fmt::format("REINDEX TABLE {}", Quoted(table.name()))));
  }
  return {};
}

SqlStatus CheckCollatorVersions(const Table& table) {
  for (const catalog::IndexPart& part : table.stored.partition_key().parts()) {
    if (!part.has_sort_key()) continue;
    COT_TRY(CheckCollatorVersion(part.sort_key(), "partition key of", table.name(),
                                 "copy the rows of its partitions into a new partitioned table"));
  }
  return {};
}

SqlStatus SetCollatorVersions(catalog::Index* index) {
  for (catalog::Collator& collator : *index->mutable_collators()) {
    COT_ASSIGN(*collator.mutable_version(), CollatorVersion(collator.locale()));
  }
  return {};
}

const catalog::Index* ImmediatePrimaryKey(const Table& table) {
  for (const catalog::Index& index : table.stored.indexes()) {
    if (index.primary() || (index.deferrable_primary() && !index.deferrable())) return &index;
  }
  return nullptr;
}

}  // namespace coterie::sql
