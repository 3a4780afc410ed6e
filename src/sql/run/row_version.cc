#include "sql/run/row_version.h"

#include <span>

#include "base/coding.h"
#include "sql/catalog/layout.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/hashing/value_hash.h"

namespace coterie::sql {

namespace {

/// It fits into an `integer`, to which programs cast it. It is above the first billion transaction
/// IDs, so a program that asks for the rows since such an ID gets all of them and misses none.
std::uint32_t HashToRowVersion(std::string_view bytes) {
  constexpr std::uint32_t kFirst = 1U << 30;
  return kFirst + static_cast<std::uint32_t>(PostgresHashOfBytes(bytes, 1) % kFirst);
}

}  // namespace

std::uint32_t OwnRowVersion(Execution& x) {
  std::uint32_t& version = x.work.row_version;
  if (version != 0) return version;
  std::string origin;
  PutFixed64(origin, static_cast<std::uint64_t>(x.world.WallNow().earliest_ns));
  PutFixed32(origin, static_cast<std::uint32_t>(x.session.start.process));
  PutFixed32(origin, ++x.session.database.row_versions_drawn);
  return version = HashToRowVersion(origin);
}

void AppendStoredRow(Execution& x, const Table& table, const Row& row, std::string& out) {
  AppendValues(table.types, std::span(row).first(table.types.size()), out);
  if (const std::uint32_t version = OwnRowVersion(x); version != 0) PutFixed32(out, version);
}

std::string EncodeStoredRow(Execution& x, const Table& table, const Row& row) {
  std::string out;
  AppendStoredRow(x, table, row, out);
  return out;
}

SqlResult<Datum> VersionOfRow(const Table& table, std::string_view stored) {
  COT_ASSIGN(StoredValues values, OpenValues(table.types.size(), stored));
  for (std::size_t i = 0; i < values.count; ++i) {
    if (!values.IsNull(i) && !PassOverStored(table.types[i], FormOf(table.types[i]), values.bytes))
      return Refuse("XX001", "a record of the database cannot be read");
  }
  const bool has_version = values.bytes.size() >= sizeof(std::uint32_t);
  return Datum(
      std::int64_t{has_version ? LoadFixed32(&values.bytes.front()) : HashToRowVersion(stored)});
}

}  // namespace coterie::sql
