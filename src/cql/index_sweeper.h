#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "cql/schema/schema.h"
#include "model/tables/requests.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"

namespace coterie::cql {

class Engine;

/// Where the sweep of an index continues.
struct IndexPosition {
  std::string shard;  ///< a partition ID within it
  std::string from;
  std::optional<std::string> resume;
};

/// Deletes the stale index entries that no lookup finds. Each entry that this reactor writes pays
/// for checking a few others, so stale entries stay in proportion to live ones, and an index that
/// is not written costs nothing.
class IndexSweeper {
 public:
  /// `engine` outlives it.
  explicit IndexSweeper(Engine& engine);

  /// `records` are of a write to `table`.
  void NoteWrite(const Keyspace& keyspace, const Table& table,
                 std::span<const tables::RecordUpdate> records);

 private:
  struct Sweep {
    std::string table;
    std::uint64_t credit = 0;  ///< entries to check
    IndexPosition position;
  };
  using Key = std::pair<tables::TableId, std::string>;  ///< the index and its keyspace

  runtime::Task<Result<runtime::JobStep>> Step();

  Engine& engine_;
  std::map<Key, Sweep> sweeps_;
  Key last_;
  runtime::Notification due_;
  runtime::Scope scope_;  // last: its task uses the rest
};

}  // namespace coterie::cql
