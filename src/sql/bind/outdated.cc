#include "sql/bind/outdated.h"

#include <fmt/format.h>

#include <utility>

#include "sql/state/database.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kAwaitsMigrationHint =
    "Retry the transaction. `coterie upgrade status` shows the migration. A prepared transaction "
    "can hold it up, even one that has written another table: see pg_prepared_xacts. If there is "
    "none and the object stays in coterie_outdated_objects, run REINDEX TABLE or drop the object.";

}  // namespace

std::unexpected<SqlError> RefuseOldDefinition(std::string message) {
  return std::unexpected(
      SqlError{.state = "0A000",
               .message = std::move(message),
               .detail = "The definition is from an earlier release, and cannot keep its meaning.",
               .hint = "Create it again. coterie_outdated_objects lists such definitions."});
}

SqlStatus CheckIgnoredSchema(const CatalogNames& names, const QueryLevel* level,
                             const DottedName& name) {
  const std::string& schema = name[name.size() - 2];
  TablePtr meant = names.BoundTable(schema, name.back());
  if (meant == nullptr) meant = names.objects().Find(names.objects().SchemaOf(schema), name.back());
  const SourceName bare{.table = name.back()};
  const Source* nearest = nullptr;
  for (; level != nullptr; level = level->outer) {
    for (const Source& source : level->sources) {
      if (!bare.Matches(source)) continue;
      if (nearest == nullptr) nearest = &source;
      if (meant != nullptr && nearest->named == meant->oid()) return {};
      if (source.named != nearest->named) {
        return RefuseOldDefinition(
            fmt::format("\"{}.{}\" was taken for another table of that name", schema, name.back()));
      }
    }
  }
  return {};
}

SqlStatus AwaitMigration(const SessionState& session, std::string_view kind,
                         std::string_view name) {
  if (session.migrates) return {};
  session.database.host.request_migration();
  return std::unexpected(SqlError{
      .state = "40001",
      .message = fmt::format("{} \"{}\" of an earlier release is not rebuilt yet", kind, name),
      .hint = std::string(kAwaitsMigrationHint)});
}

bool IsAwaitingMigration(const SqlError& error) { return error.hint == kAwaitsMigrationHint; }

SqlStatus RefuseOutdatedKey(const SessionState& session, const Table& table) {
  if (session.migrates) return {};
  session.database.host.request_migration();
  return std::unexpected(SqlError{
      .state = "55000",
      .message = fmt::format("the partition key of \"{}\" is from an earlier release, and its rows "
                             "may be in other partitions than it gives them now",
                             table.name()),
      .hint = "The migration is checking them. If this error lasts, detach the partitions with "
              "such rows, and insert their rows again."});
}

}  // namespace coterie::sql
