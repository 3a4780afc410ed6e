#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/task.h"
#include "sql/error.h"
#include "sql/session.h"

// Logical replication as the front end sees it (replication/README.md).
namespace coterie::sql {

/// A position in the order of a database's commits (replication/lsn.h).
using Lsn = std::uint64_t;

/// Takes the messages of an output plugin.
class ChangeSink {
 public:
  virtual ~ChangeSink() = default;
  /// `lsn` 0: the message describes a table or a type, and has no position.
  virtual void Add(Lsn lsn, std::uint32_t xid, std::string_view message) = 0;
  /// Awaited after each batch of messages, and about once a second without any. `whole`: no
  /// transaction has been sent in part. False: the stream is to end.
  virtual runtime::Task<bool> Flush(bool whole) = 0;
};

/// The transactions of a slot that its session has acquired.
class ChangeStream {
 public:
  virtual ~ChangeStream() = default;
  /// Sends them until the sink ends the stream. Errors: 55000 (the slot is lost), 42501, 57P01.
  virtual runtime::Task<SqlStatus> Run(ChangeSink* sink) = 0;
  /// All transactions that commit before it have been sent.
  virtual Lsn sent() const = 0;
  /// The consumer's status. It may be called while Run is suspended.
  virtual void Confirm(Lsn written, Lsn flushed, Lsn applied) = 0;
  /// Stores what was confirmed, and releases the slot. Requires: Run is not under way.
  virtual runtime::Task<SqlStatus> Close() = 0;
};

/// The result of a command of the replication protocol.
struct ReplicationReply {
  std::string tag;
  std::vector<Column> columns{};
  Row row{};                               ///< the only one, if there are columns
  std::unique_ptr<ChangeStream> stream{};  ///< of START_REPLICATION
};

/// Whether the text begins like a command of the replication protocol, and so is not SQL.
bool IsReplicationCommand(std::string_view text);

}  // namespace coterie::sql
