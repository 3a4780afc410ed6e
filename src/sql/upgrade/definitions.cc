// The order of the conversions, and those that check or compute rows in one transaction.
#include "sql/upgrade/definitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "sql/catalog/acl.h"
#include "sql/catalog/building.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/old_definitions.h"
#include "sql/catalog/type_nesting.h"
#include "sql/define/tables/table_commands.h"
#include "sql/define/tables/table_drafts.h"
#include "sql/define/tables/writer_locks.h"
#include "sql/define/type_definer.h"
#include "sql/define/violations.h"
#include "sql/state/prepared.h"
#include "sql/state/rights.h"
#include "sql/state/stored_settings.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/texts.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::size_t kEntriesPerMigrationStep = 20;
/// A waiting request for a table lock holds up the table's other sessions.
constexpr Duration kLockedTablePause = 5s;

/// The first entries after `last` that have old marks, in the order of their OIDs.
std::vector<Oid> NextOldEntries(const Catalog& catalog, Oid last) {
  std::vector<Oid> out;
  const auto add = [&](const auto& entries) {
    const std::size_t limit = out.size() + kEntriesPerMigrationStep;
    for (const auto& [oid, entry] : entries) {
      if (out.size() == limit) break;
      if (oid > last && HasOldMarks(catalog, oid)) out.push_back(oid);
    }
  };
  add(catalog.tables());
  add(catalog.domains());
  add(catalog.functions());
  std::ranges::sort(out);
  out.resize(std::min(out.size(), kEntriesPerMigrationStep));
  return out;
}

/// Gives users' functions the settings that they would have in a new session of the role. A timeout
/// or a read-only default must not reach the migration.
void UseResultSettingsOf(RoleId role, SessionState& session) {
  constexpr std::string_view kNames[] = {"search_path",
                                         "timezone",
                                         "datestyle",
                                         "intervalstyle",
                                         "bytea_output",
                                         "extra_float_digits",
                                         "default_text_search_config"};
  for (const std::string_view name : kNames) std::ignore = session.settings.Reset(name);
  const catalog::DatabaseSecurity records[] = {
      DatabaseSecurityIn(VisibleUsers(session), kAllDatabases),
      DatabaseSecurityIn(VisibleUsers(session), session.start.database)};
  for (const RoleId whose : {kAllRoles, role}) {
    for (const catalog::DatabaseSecurity& record : records) {
      for (const catalog::DatabaseSecurity::Setting& one : record.settings()) {
        // A client's session ignores an invalid value too.
        if (one.role() == whose && std::ranges::contains(kNames, ToLower(one.name())))
          std::ignore = session.settings.Set(one.name(), one.value());
      }
    }
  }
}

/// Whose rights the functions in the entry's definitions run with.
RoleId OwnerOfOldEntry(const Catalog& catalog, Oid entry) {
  if (const TablePtr table = catalog.Find(entry)) return OwnerOf(table->stored.security());
  const DomainPtr domain = catalog.FindDomain(entry);
  return domain != nullptr ? OwnerOf(domain->security()) : kAllRoles;
}

/// Null: it is gone, or another node has converted it.
template <class Checks>
catalog::Check* ConvertCheckAmong(Checks* checks, Oid oid, const Table* table, bool is_violated) {
  const auto check = std::ranges::find(*checks, oid, &catalog::Check::oid);
  if (check == checks->end() || !IsOutdated(table, *check)) return nullptr;
  MarkCurrent(&*check);
  if (is_violated && !check->not_valid()) {
    check->set_not_valid(true);
    check->set_failed_migration(true);
  }
  return &*check;
}

/// Reads each value of the types from its text again, which applies the checks of all domains in
/// it.
std::vector<Violation> RereadingQueries(const Definer& definer, const Table& table,
                                        const std::set<Oid>& types) {
  std::vector<Violation> out;
  if (!table.is_table() || table.stored.unpopulated()) return out;
  for (const catalog::Column& column : table.stored.columns()) {
    if (column.dropped() || !types.contains(column.type())) continue;
    // No schema of a user can have this name.
    catalog::Bindings bound;
    catalog::Bindings::Name& type = *bound.add_names();
    type.set_kind("t");
    type.set_oid(column.type());
    type.add_words("pg_column");
    type.add_words("own");
    out.push_back(
        {.query = fmt::format("SELECT 1 FROM ONLY {0} WHERE {1}::text::pg_column.own::text IS NULL "
                              "AND {1}::text IS NOT NULL LIMIT 1",
                              definer.NameOf(table.stored), Quoted(column.name())),
         .error = {.state = "0A000", .message = "a value cannot be read from its text"},
         .bindings = BindingsWithTable(std::move(bound), table.stored, *definer.before())});
  }
  return out;
}

/// For a domain within arrays, rows or ranges, which ALTER DOMAIN refuses to validate.
Task<SqlStatus> ValidateNestedDomain(Definer* definer, const catalog::Domain* domain,
                                     const catalog::Check* check) {
  const CatalogPtr before = definer->before();
  const std::set<Oid> types = TypesContaining(*before, domain->oid());
  for (const auto& entry : before->tables()) {
    const TablePtr table = entry.second;
    const std::vector<Violation> queries = RereadingQueries(*definer, *table, types);
    if (queries.empty()) continue;
    COT_CO_TRY(co_await CheckNoPreparedWriter(definer, table->oid()));
    const TableChange change{
        .old = table->stored, .now = table->stored, .rebuilds = false, .verifies = true};
    COT_CO_TRY(co_await KeepWritersOut(&definer->session(), &definer->work(), change));
    SqlStatus verified = co_await definer->Verify(&queries);
    if (verified) continue;
    SqlError& error = verified.error();
    if (error.Is("23514") &&
        (error.constraint != check->name() || error.datatype != domain->name()))
      error.state = "0A000";  // another check hides whether this one holds
    co_return verified;
  }
  co_return SqlStatus();
}

Task<SqlStatus> ConvertDomainCheck(Definer* definer, Oid entry, Oid oid, bool is_violated) {
  catalog::Domain domain = *definer->current().FindDomain(entry);
  const catalog::Check* const check =
      ConvertCheckAmong(domain.mutable_checks(), oid, nullptr, is_violated);
  if (check == nullptr) co_return SqlStatus();
  COT_CO_TRY(definer->Store(domain));
  if (check->not_valid()) co_return SqlStatus();
  definer->Show();
  const UserSwitch owner(definer->session(), domain.security(), /*restricted=*/true);
  TypeDefiner types(definer);
  const SqlStatus validated = co_await types.ValidateDomain(entry, check);
  if (validated || !validated.error().Is("0A000")) co_return validated;
  co_return co_await ValidateNestedDomain(definer, &domain, check);
}

Task<SqlStatus> ConvertCheck(Definer* definer, Oid entry, Oid oid, bool is_violated) {
  if (definer->current().FindDomain(entry) != nullptr)
    co_return co_await ConvertDomainCheck(definer, entry, oid, is_violated);
  const TablePtr table = definer->current().Find(entry);
  if (table == nullptr) co_return SqlStatus();
  COT_CO_TRY(co_await CheckNoPreparedWriter(definer, entry));
  TableDrafts drafts(*definer);
  TableDraft& draft = drafts.Open(entry);
  const catalog::Check* const check =
      ConvertCheckAmong(draft.table.mutable_checks(), oid, table.get(), is_violated);
  if (check == nullptr) co_return SqlStatus();
  if (check->not_valid()) co_return definer->Save(draft.table);
  ValidateCheck(*definer, *check, &draft);
  // The check's functions must not run with the rights of the migration.
  const UserSwitch owner(definer->session(), table->stored.security(), /*restricted=*/true);
  co_return co_await drafts.Finish();
}

/// A check that cannot be evaluated stays valid and outdated, and the next pass tries it again.
Task<SqlStatus> MigrateCheck(MigratedDatabase* database, Oid entry, Oid check,
                             std::uint64_t* converted) {
  bool is_violated = false;
  const auto convert = [&](Definer* definer) {
    return ConvertCheck(definer, entry, check, is_violated);
  };
  SqlStatus done = co_await database->Change(convert);
  is_violated = !done && done.error().Is("23514");
  if (is_violated) done = co_await database->Change(convert);
  if (done) ++*converted;
  if (!done && IsPermanentFailure(done.error())) co_return SqlStatus();
  co_return done;
}

/// A check that holds for the rows whose stored value is what the column gives now.
catalog::Check StoredValueCheck(const Definer& definer, const catalog::Column& column) {
  const bool is_built_in = column.type() < kFirstExtensionMember;
  const std::string cast =
      is_built_in ? "::" + definer.NameOf(column.type(), column.modifier()) : "";
  catalog::Check check;
  check.set_expression(fmt::format("{}::text IS NOT DISTINCT FROM ({}){}::text",
                                   Quoted(column.name()), column.default_text(), cast));
  *check.mutable_bindings() = column.bindings();
  return check;
}

/// Writers go on, since they store today's values. Error: 23514, a row has another value, which
/// only its owner may replace.
Task<SqlStatus> ConvertGeneratedColumns(Definer* definer, Oid oid) {
  const TablePtr table = definer->current().Find(oid);
  if (table == nullptr) co_return SqlStatus();
  COT_CO_TRY(co_await CheckNoPreparedWriter(definer, oid));
  TableDraft draft{.old = table, .table = table->stored};
  for (catalog::Column& column : *draft.table.mutable_columns()) {
    if (!IsOutdated(*table, column)) continue;
    MarkCurrent(&column);
    ValidateCheck(*definer, StoredValueCheck(*definer, column), &draft);
  }
  const UserSwitch owner(definer->session(), table->stored.security(), /*restricted=*/true);
  COT_CO_TRY(co_await definer->Verify(&draft.todo.checks));
  co_return definer->Save(std::move(draft.table));
}

/// Error: 23514, a row is in another partition than today's rules give it.
Task<SqlStatus> ConvertPartitionKey(Definer* definer, Oid oid) {
  const TablePtr table = definer->current().Find(oid);
  if (table == nullptr || !HasOutdatedPartitionKey(*table)) co_return SqlStatus();
  TableDrafts drafts(*definer);
  drafts.Open(oid).table.mutable_partition_key()->mutable_bindings()->set_exact_text_rules(true);
  for (const TablePtr& below : TableAndDescendants(definer->current(), table)) {
    COT_CO_TRY(co_await CheckNoPreparedWriter(definer, below->oid()));
    if (!below->is_partitioned()) drafts.Open(below->oid()).checks_bounds = true;
  }
  const UserSwitch owner(definer->session(), table->stored.security(), /*restricted=*/true);
  co_return co_await drafts.Finish();
}

/// What fails for good stays outdated, and the next pass tries it again.
Task<SqlStatus> TryConversion(MigratedDatabase* database, Task<SqlStatus> (*convert)(Definer*, Oid),
                              Oid table, std::uint64_t* converted) {
  const auto change = [convert, table](Definer* definer) { return convert(definer, table); };
  const SqlStatus done = co_await database->Change(change);
  if (done) ++*converted;
  if (!done && IsPermanentFailure(done.error())) co_return SqlStatus();
  co_return done;
}

/// The first phase of a pass: all that the writers of a table wait for.
Task<SqlStatus> UnblockWriters(MigratedDatabase* database, Oid entry, std::uint64_t* converted) {
  COT_CO_ASSIGN(const bool bound, co_await BindOldNames(database, entry));
  if (bound) ++*converted;
  const TablePtr table = database->catalog()->Find(entry);
  if (table == nullptr) co_return SqlStatus();
  for (const catalog::Index& index : table->stored.indexes()) {
    if (!IsComputedIndex(index) && !HasOldKeys(*table, index)) continue;
    COT_CO_ASSIGN(const bool renewed, co_await RenewOldIndex(database, index.oid()));
    if (renewed) ++*converted;
  }
  if (HasOutdatedPartitionKey(*table))
    COT_CO_TRY(co_await TryConversion(database, ConvertPartitionKey, entry, converted));
  const bool awaits_words = !database->catalog()->has_postgres_words() &&
                            MayGiveOtherResults(table->stored.query(), {.postgres_words = false});
  if (IsOutdatedInlineView(*database->catalog(), *table) && !awaits_words)
    COT_CO_TRY(co_await TryConversion(database, RefillInlineView, entry, converted));
  co_return SqlStatus();
}

/// The second phase, which may take long.
Task<SqlStatus> FillAndValidate(MigratedDatabase* database, Oid entry, std::uint64_t* converted) {
  const TablePtr table = database->catalog()->Find(entry);
  const DomainPtr domain = database->catalog()->FindDomain(entry);
  if (table == nullptr && domain == nullptr) co_return SqlStatus();
  // Without bindings, a definition cannot take the marks.
  if (table != nullptr && HasUnboundDefinitions(table->stored)) co_return SqlStatus();
  for (const catalog::Check& check : table != nullptr ? table->stored.checks() : domain->checks()) {
    if (!IsOutdated(table.get(), check)) continue;
    COT_CO_TRY(co_await MigrateCheck(database, entry, check.oid(), converted));
  }
  if (table == nullptr) co_return SqlStatus();
  for (const catalog::Index& index : table->stored.indexes()) {
    if (!IsBeingRebuilt(index)) continue;
    COT_CO_TRY(co_await FillRenewedIndex(database, index.oid(), index.storage()));
    ++*converted;
  }
  const auto is_outdated = [&table](const catalog::Column& one) { return IsOutdated(*table, one); };
  if (std::ranges::any_of(table->stored.columns(), is_outdated))
    COT_CO_TRY(co_await TryConversion(database, ConvertGeneratedColumns, entry, converted));
  co_return SqlStatus();
}

/// Where a pass is.
struct DefinitionsCursor {
  bool fills = false;       ///< it is in the second phase
  bool was_locked = false;  ///< the phase has skipped a locked table, and is to be repeated
  Oid last = 0;

  static DefinitionsCursor FromText(std::string_view text) {
    DefinitionsCursor out;
    if (text.empty()) return out;
    out.fills = text[0] == '1';
    out.was_locked = text[1] == '1';
    std::from_chars(text.data() + 2, text.data() + text.size(), out.last);
    return out;
  }
  std::string ToText() const { return fmt::format("{:d}{:d}{}", fills, was_locked, last); }

  /// One table must not hold up the others. A prepared transaction may stay for days, so its
  /// tables are left to a later pass.
  SqlStatus SkipIfHeld(SqlStatus done) {
    if (done || done.error().Is("55006")) return {};
    if (!done.error().Is("55P03")) return done;
    was_locked = true;
    return {};
  }
};

Task<SqlResult<node::MigrationStep>> EndDefinitionsPhase(MigratedDatabase* database,
                                                         DefinitionsCursor at) {
  if (at.was_locked) {
    co_await runtime::Sleep(database->database().world().executor(), kLockedTablePause);
    co_return node::MigrationStep{.next = DefinitionsCursor{.fills = at.fills}.ToText()};
  }
  if (!at.fills) co_return node::MigrationStep{.next = DefinitionsCursor{.fills = true}.ToText()};
  constexpr char kCount[] = "SELECT pg_catalog.count(*) FROM pg_catalog.coterie_outdated_objects";
  COT_CO_ASSIGN(const std::vector<Row> rows, co_await database->Query(kCount));
  COT_ASSERT(rows.size() == 1);
  co_return node::MigrationStep{.unconverted = static_cast<std::uint64_t>(rows[0][0].integer())};
}

}  // namespace

bool IsPermanentFailure(const SqlError& error) {
  constexpr std::string_view kTransient[] = {"08", "40", "53",    "55006", "55P03",
                                             "57", "58", "72000", "XX001"};
  return std::ranges::none_of(kTransient, [&error](std::string_view prefix) {
    return std::string_view(error.state).starts_with(prefix);
  });
}

Task<SqlStatus> CheckNoPreparedWriter(Definer* definer, Oid table) {
  COT_CO_ASSIGN(const auto prepared, co_await ListPrepared(&definer->work(), nullptr));
  co_return CheckNotPrepared(*definer->current().Find(table), prepared);
}

Task<SqlStatus> RefillInlineView(Definer* definer, Oid oid) {
  const TablePtr view = definer->current().Find(oid);
  if (view == nullptr || !IsOutdatedInlineView(definer->current(), *view)) co_return SqlStatus();
  const TablePtr source = definer->current().Find(view->stored.source());
  COT_CO_TRY(co_await CheckNoPreparedWriter(definer, source->oid()));
  COT_CO_TRY(definer->CheckMayReadAll(source->stored));
  const TableChange change{
      .old = source->stored, .now = source->stored, .rebuilds = false, .verifies = true};
  COT_CO_TRY(co_await KeepWritersOut(&definer->session(), &definer->work(), change));
  catalog::Relation copy = view->stored;
  COT_CO_TRY(co_await definer->PlaceAnew(&copy));
  COT_CO_TRY(definer->Save(std::move(copy)));
  definer->Show();
  const UserSwitch owner(definer->session(), view->stored.security(), /*restricted=*/true);
  co_return co_await definer->FillInlineView(oid);
}

Task<SqlResult<node::MigrationStep>> MigrateDefinitions(MigratedDatabase* database,
                                                        std::string from) {
  const CatalogPtr catalog = database->catalog();
  DefinitionsCursor at = DefinitionsCursor::FromText(from);
  if (!catalog->has_postgres_words() && !at.fills && at.last == 0) {
    const SqlStatus adopted = co_await database->Change(AdoptPostgresWords);
    COT_CO_TRY(at.SkipIfHeld(adopted));
    if (adopted) co_return node::MigrationStep{.converted = 1, .next = at.ToText()};
  }
  const std::vector<Oid> entries = NextOldEntries(*catalog, at.last);
  if (entries.empty() && at.last == 0 && catalog->has_postgres_words())
    co_return node::MigrationStep();
  if (entries.empty()) co_return co_await EndDefinitionsPhase(database, at);
  const auto convert = at.fills ? FillAndValidate : UnblockWriters;
  std::uint64_t converted = 0;
  for (const Oid entry : entries) {
    UseResultSettingsOf(OwnerOfOldEntry(*catalog, entry), database->session().state());
    SqlStatus done = co_await convert(database, entry, &converted);
    COT_CO_TRY(at.SkipIfHeld(std::move(done)));
  }
  at.last = entries.back();
  co_return node::MigrationStep{.converted = converted, .next = at.ToText()};
}

}  // namespace coterie::sql
