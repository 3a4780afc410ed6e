#pragma once

#include "sql/change_stream.h"
#include "sql/replication/output_plugin.h"
#include "sql/replication/transaction_buffer.h"

namespace coterie::sql {

/// All outlive the task that they are given to.
struct SendingParts {
  SessionState* session = nullptr;
  TransactionBuffer* transaction = nullptr;
  TableSelection* selection = nullptr;  ///< of the catalog after the transaction
  OutputPlugin* plugin = nullptr;
  ChangeSink* sink = nullptr;
};

enum class Sent : std::uint8_t {
  kNothing,  ///< the consumer takes none of its changes
  kWhole,
  kStopped,  ///< the sink has ended the stream
};

/// Sends truncations, deletes, updates and then inserts, so that no unique index of a subscriber
/// sees a duplicate on the way. Error: 72000, the history of its rows is gone.
runtime::Task<SqlResult<Sent>> SendTransaction(SendingParts parts, TransactionLsns lsns);

}  // namespace coterie::sql
