#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/change_stream.h"
#include "sql/replication/output_plugin.h"

namespace coterie::sql {

/// A command of the streaming replication protocol [PG15 §55.4].
struct ReplicationCommand {
  enum class Kind : std::uint8_t { kIdentifySystem, kCreateSlot, kDropSlot, kStart } kind{};
  std::string slot{};
  // Of CREATE_REPLICATION_SLOT.
  std::string plugin{};
  bool temporary = false;
  enum class Snapshot : std::uint8_t { kExport, kUse, kNothing } snapshot = Snapshot::kExport;
  bool waits = false;  ///< of DROP_REPLICATION_SLOT
  // Of START_REPLICATION.
  Lsn start = 0;
  PluginOptions options{};
};

/// Errors: 42601; 0A000, it is about physical replication or prepared transactions.
SqlResult<ReplicationCommand> ParseReplicationCommand(std::string_view text);

}  // namespace coterie::sql
