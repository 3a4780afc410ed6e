#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>

#include "import/postgres/import_state.h"
#include "import/postgres/table_changes.h"

namespace coterie::cli::postgres {

class MessageReader;

/// Applies the source's transactions from its slot, each once. Many share one transaction of the
/// target, which also stores their position.
class Follower {
 public:
  /// All outlive it. `stream` is a replication connection, and `source` an ordinary one.
  /// `failed_commit` tells the next try which transaction could not be applied.
  Follower(PgConnection& stream, PgConnection& source, PgConnection& target, ImportState& state,
           std::uint64_t& failed_commit)
      : stream_(stream),
        source_(source),
        target_(target),
        state_(state),
        failed_commit_(failed_commit) {}

  PgStatus Start();
  /// Applies what arrives within about a second, or until position() has reached `until`. No
  /// transaction is open afterwards.
  PgStatus Advance(std::uint64_t until = UINT64_MAX);

  /// All that the source has committed before it has been applied.
  std::uint64_t position() const { return position_; }
  std::uint64_t changes() const { return changes_; }
  /// By the source's clock, between the last commit that was applied and its arrival.
  double lag_seconds() const { return lag_seconds_; }

 private:
  PgStatus TakeOrIsolate(std::string_view data);
  PgStatus Take(std::string_view data);
  PgStatus TakeRelation(MessageReader& message);
  PgStatus TakeChange(char kind, MessageReader& message);
  PgStatus TakeTruncate(MessageReader& message);
  /// Null: the table's copy has the current transaction already.
  PgResult<TableChanges*> ChangesOf(std::uint32_t table);
  /// Names the table and the position in an error.
  PgStatus Located(PgStatus status, const TableChanges& table) const;
  PgStatus Flush();
  PgStatus Commit();
  PgStatus SendStatus(bool wants_reply);

  PgConnection& stream_;
  PgConnection& source_;
  PgConnection& target_;
  ImportState& state_;
  std::uint64_t& failed_commit_;
  std::map<std::uint32_t, SourceTable> tables_;  // as the source had them last
  std::map<std::uint32_t, std::unique_ptr<TableChanges>> changes_of_;
  std::map<std::uint32_t, std::string> problems_;  // of tables whose changes cannot be applied
  std::uint64_t position_ = 0;
  std::uint64_t received_ = 0;  // as position_, but some of that is not committed here
  std::uint64_t commit_ = 0;    // of the source's transaction that is arriving; 0: none is
  std::uint64_t changes_ = 0;
  std::size_t buffered_ = 0;  // bytes
  double lag_seconds_ = 0;
  bool is_open_ = false;  // the target's transaction
};

}  // namespace coterie::cli::postgres
