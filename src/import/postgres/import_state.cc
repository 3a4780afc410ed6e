#include "import/postgres/import_state.h"

#include <fmt/format.h>

#include <tuple>

#include "base/text.h"

namespace coterie::cli::postgres {

std::string LsnToText(std::uint64_t lsn) {
  return fmt::format("{:X}/{:X}", lsn >> 32U, lsn & UINT32_MAX);
}

std::uint64_t LsnFromText(std::string_view text) {
  const std::uint64_t high = text::ParseUnsigned(text::Cut(text, '/'), 16).value_or(0);
  return (high << 32U) | text::ParseUnsigned(text, 16).value_or(0);
}

PgResult<bool> ImportState::LoadSource() {
  COT_ASSIGN(const auto exists, target_.Query("SELECT to_regclass('coterie_import.progress')"));
  if (exists[0][0].empty()) return false;
  COT_ASSIGN(const auto progress,
             target_.Query("SELECT source, slot FROM coterie_import.progress"));
  if (progress.empty()) return Stop("the table coterie_import.progress is empty");
  source = progress[0][0];
  slot = progress[0][1];
  return true;
}

PgStatus ImportState::Load(bool takes_over) {
  // The update waits for the last commit of a connection that was lost.
  COT_ASSIGN(const auto progress, target_.Query(fmt::format(
                                      "UPDATE coterie_import.progress SET owner = {0} WHERE {1} OR "
                                      "owner = {0} RETURNING applied, defined, compared",
                                      QuoteText(owner_), takes_over)));
  was_taken_over_ = progress.empty();
  if (was_taken_over_) return Stop("another run has taken over the import");
  applied = LsnFromText(progress[0][0]);
  defined_ = text::ParseUnsigned(progress[0][1]).value_or(0);
  is_compared = progress[0][2] == "t";
  COT_ASSIGN(const auto tables,
             target_.Query("SELECT source_oid, name, lsn FROM coterie_import.copied"));
  for (const std::vector<std::string>& row : tables) {
    const auto oid = static_cast<std::uint32_t>(text::ParseUnsigned(row[0]).value_or(0));
    copied[oid] = {.name = row[1], .lsn = LsnFromText(row[2])};
  }
  COT_ASSIGN(const auto rows, target_.Query("SELECT name, statements, stage FROM "
                                            "coterie_import.definition ORDER BY number"));
  for (const std::vector<std::string>& row : rows) {
    const auto stage = static_cast<Definition::Stage>(text::ParseUnsigned(row[2]).value_or(0));
    definitions.push_back({.name = row[0], .sql = row[1], .stage = stage});
  }
  return {};
}

PgStatus ImportState::Create(const std::string& source_database, const std::string& its_slot,
                             const std::vector<Definition>& all) {
  COT_TRY(target_.Execute(fmt::format(
      "BEGIN; {}; CREATE SCHEMA coterie_import;"
      "CREATE TABLE coterie_import.progress (source text PRIMARY KEY, slot text, owner text, "
      "applied pg_lsn, defined int, compared bool);"
      "CREATE TABLE coterie_import.copied (source_oid oid PRIMARY KEY, name text, lsn pg_lsn);"
      "CREATE TABLE coterie_import.definition (number int PRIMARY KEY, name text, statements text, "
      "stage int)",
      kDefinitionSettings)));
  for (std::size_t number = 0; const Definition& one : all) {
    COT_TRY(target_.Execute(
        fmt::format("INSERT INTO coterie_import.definition VALUES ({}, {}, {}, {})", number++,
                    QuoteText(one.name), QuoteText(one.sql), static_cast<int>(one.stage))));
    if (one.stage != Definition::Stage::kBeforeRows) continue;
    COT_TRY(target_.Execute(one.sql));
    ++defined_;
  }
  COT_TRY(target_.Execute(fmt::format(
      "INSERT INTO coterie_import.progress VALUES ({}, {}, {}, '0/0', {}, false); COMMIT",
      QuoteText(source_database), QuoteText(its_slot), QuoteText(owner_), defined_)));
  source = source_database;
  slot = its_slot;
  definitions = all;
  return {};
}

PgStatus ImportState::Drop() {
  COT_TRY(target_.Execute("DROP SCHEMA coterie_import CASCADE"));
  return {};
}

PgStatus ImportState::Begin() {
  const auto owned = target_.Execute(
      fmt::format("BEGIN; UPDATE coterie_import.progress SET owner = {0} WHERE owner = {0}",
                  QuoteText(owner_)));
  if (!owned && owned.error().state != "42P01" && owned.error().state != "3F000") COT_TRY(owned);
  was_taken_over_ = owned.value_or(0) == 0;
  return was_taken_over_ ? Stop("another run has taken over the import") : PgStatus();
}

void ImportState::CheckOwner() {
  if (target_.Execute("ROLLBACK") && Begin()) std::ignore = target_.Execute("ROLLBACK");
}

PgStatus ImportState::CommitCopy(const SourceTable& table, std::uint64_t snapshot_lsn) {
  COT_TRY(target_.Execute(
      fmt::format("DELETE FROM coterie_import.copied WHERE source_oid = {0}; "
                  "INSERT INTO coterie_import.copied VALUES ({0}, {1}, '{2}'); COMMIT",
                  table.oid, QuoteText(table.name), LsnToText(snapshot_lsn))));
  copied[table.oid] = {.name = table.name, .lsn = snapshot_lsn};
  return {};
}

PgStatus ImportState::CommitChanges(std::uint64_t lsn) {
  COT_TRY(target_.Execute(
      fmt::format("UPDATE coterie_import.progress SET applied = '{}'; COMMIT", LsnToText(lsn))));
  applied = lsn;
  return {};
}

PgStatus ImportState::RunDefinitions(Definition::Stage stage, void (*report)(const std::string&)) {
  for (; defined_ < definitions.size() && definitions[defined_].stage <= stage; ++defined_) {
    const Definition& one = definitions[defined_];
    report(one.name);
    COT_TRY(Begin());
    auto ran = target_.Execute(
        fmt::format("{}; {}\n; UPDATE coterie_import.progress SET defined = {}; COMMIT",
                    kDefinitionSettings, one.sql, defined_ + 1));
    if (!ran) ran.error().message = one.name + ": " + ran.error().message;
    COT_TRY(ran);
  }
  return {};
}

PgStatus ImportState::MarkCompared() {
  COT_TRY(Begin());
  COT_TRY(target_.Execute("UPDATE coterie_import.progress SET compared = true; COMMIT"));
  is_compared = true;
  return {};
}

}  // namespace coterie::cli::postgres
