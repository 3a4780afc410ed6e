#pragma once

#include <memory>
#include <string>

#include "sql/change_stream.h"
#include "sql/replication/output_plugin.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

struct StreamRequest {
  std::string slot;
  Lsn start = 0;  ///< the slot's confirmed position counts if that is later
  PluginOptions options{};
  /// Run returns once all transactions before it are sent, and fails if a shard is unavailable.
  /// 0: it goes on, and waits for shards.
  Lsn end = 0;
  bool needs_text = false;             ///< the plugin must not be binary
  const Encoding* encoding = nullptr;  ///< of the texts in its messages; null: UTF-8
};

/// Acquires the slot. The session outlives the result. Errors: those of AcquiredSlot::Acquire and
/// NewOutputPlugin; 42704, a publication does not exist.
runtime::Task<SqlResult<std::unique_ptr<ChangeStream>>> OpenSlotStream(SessionState* session,
                                                                       StreamRequest request);

}  // namespace coterie::sql
