#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "clock/hybrid.h"
#include "consensus/raft/messages.h"
#include "consensus/raft/output.h"

namespace coterie::node {

/// A Raft message as the body of a kRaft frame (proto/coterie/peer.proto). InstallSnapshot does not
/// travel this way: it ends a snapshot transfer, see snapshot_transfer.h. `clock`: as
/// RaftReplicaOptions; 0: of a group that has none.
std::string EncodeRaft(ShardId shard, const raft::Message& message, clock::HybridTime clock = {});
/// The same of AppendEntries, without its entries: their records of the log follow it
/// (RecordsOf). So what goes to the disk and to every follower is encoded once.
/// `awaited`: somebody waits for its answer.
std::string EncodeAppendHead(ShardId shard, const raft::AppendEntries& message,
                             clock::HybridTime clock = {}, bool awaited = true);
/// The records of `entries`, one after the other, as WalBatch::PutEntry makes them.
/// Large payloads are shared.
BufferChain RecordsOf(ShardId shard, std::span<const raft::EntryPtr> entries);

struct DecodedRaft {
  ShardId shard;
  raft::Message message;
  clock::HybridTime clock{};
  bool awaited = true;
};
/// Of either form; nullopt if `body` is none (a newer version's, or damage past the checksum).
std::optional<DecodedRaft> DecodeRaft(std::string_view body);
/// The same, but an entry may share the memory of `body`, as PayloadFrom decides.
std::optional<DecodedRaft> DecodeRaft(const Buffer& body);

/// What the WAL keeps as a shard's hard state: Raft's own, and the configuration in force where the
/// log was compacted.
struct StoredHardState {
  raft::HardState raft;
  raft::Configuration compacted_configuration;
};
std::string EncodeHardState(const StoredHardState& state);
std::optional<StoredHardState> DecodeHardState(std::string_view bytes);

}  // namespace coterie::node
