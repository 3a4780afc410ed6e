#include "sql/state/catalog_reader.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/catalog/layout.h"
#include "sql/state/database.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kCatalogEntriesPage("sql.catalog_page", 500);

Task<SqlResult<std::vector<txn::Item>>> ReadAllCatalogEntries(Work* work) {
  const auto page_size = static_cast<std::uint32_t>(kCatalogEntriesPage.value());
  std::vector<txn::Item> entries;
  std::string from = EntryKey(0);
  const std::string end = PrefixEnd(from.substr(0, 2));
  for (bool more = true; more;) {
    COT_CO_ASSIGN(auto page, co_await work->Scan(from, end, page_size));
    more = page.size() == page_size;
    if (more) from = page.back().key() + '\0';
    std::ranges::move(page, std::back_inserter(entries));
  }
  co_return entries;
}

/// The entries that the versions after `from` up to `to` changed; nullopt: some did not list them.
Task<SqlResult<std::optional<std::vector<Oid>>>> ReadCatalogChanges(Work* work, std::uint64_t from,
                                                                    std::uint64_t to) {
  if (from == 0 || to <= from || to - from > kChangesKept) co_return std::nullopt;
  std::vector<std::string> keys;
  for (std::uint64_t version = from + 1; version <= to; ++version)
    keys.push_back(ChangesKey(version));
  COT_CO_ASSIGN(const auto records, co_await work->GetMany(std::move(keys)));
  std::vector<Oid> changed;
  std::uint64_t version = from;
  for (const std::optional<std::string>& record : records) {
    catalog::Changes changes;
    const bool listed = record && changes.ParseFromString(*record) && changes.complete();
    if (!listed || changes.version() != ++version) co_return std::nullopt;
    changed.insert(changed.end(), changes.entries().begin(), changes.entries().end());
  }
  std::ranges::sort(changed);
  changed.erase(std::ranges::unique(changed).begin(), changed.end());
  co_return changed;
}

}  // namespace

Task<SqlResult<CatalogPtr>> ReadCatalog(Work* work, CatalogPtr known, std::string version_record) {
  catalog::Version version;
  if (!version.ParseFromString(version_record))
    co_return Refuse("XX001", "the catalog cannot be read");
  COT_CO_ASSIGN(const std::optional<std::vector<Oid>> changed,
                co_await ReadCatalogChanges(work, known->version(), version.number()));
  if (!changed) {
    COT_CO_ASSIGN(const std::vector<txn::Item> entries, co_await ReadAllCatalogEntries(work));
    co_return Catalog::Read(version_record, entries);
  }
  std::vector<std::string> keys;
  keys.reserve(changed->size());
  for (const Oid oid : *changed) keys.push_back(EntryKey(oid));
  COT_CO_ASSIGN(const auto entries, co_await work->GetMany(std::move(keys)));
  co_return known->Advance(version_record, *changed, entries);
}

SqlStatus WriteCatalogVersion(const Catalog& catalog, Work& work) {
  COT_TRY(work.Put(ChangesKey(catalog.version()), catalog.ChangesRecord()));
  return work.Put(VersionKey(), catalog.VersionRecord());
}

}  // namespace coterie::sql
