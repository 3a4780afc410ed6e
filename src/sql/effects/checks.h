#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "coterie/effects.pb.h"
#include "service/relay/effect_buffer.h"
#include "sql/external/topic_records.h"
#include "sql/run/execution.h"
#include "sql/state/cluster_services.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// Errors: 0A000, on a node without a relay.
SqlStatus CheckHasRelay(const SessionState& session, std::string_view function);
/// To be awaited first by each function that writes. `required`: the names of its first parameters,
/// which must not be NULL. Errors: as CheckHasRelay; 25006, 22004, and as CheckMayChange.
runtime::Task<SqlStatus> BeginEffects(Execution* x, std::string_view function, const Row* arguments,
                                      std::span<const std::string_view> required);

/// Errors: 54000, it is too large; 53400, the backlog is at its limit.
runtime::Task<SqlStatus> AddBoundedEffect(Execution* x, effects::Effect effect);

/// Error: 22023.
SqlResult<std::uint32_t> CheckPartitionOf(const node::StreamInfo& topic, std::int64_t partition);

/// A page of a partition, with the errors of a statement.
runtime::Task<SqlResult<TopicPage>> ReadPageInStatement(Execution* x,
                                                        node::StreamPartition partition,
                                                        std::int64_t from, std::size_t bytes);
SqlError NoSuchOffset(const node::StreamPartition& partition, std::int64_t offset);
/// The page from `offset` on, if the partition has or had that offset. Error: 22023.
runtime::Task<SqlResult<TopicPage>> ReadExistingOffset(Execution* x,
                                                       node::StreamPartition partition,
                                                       std::int64_t offset);
/// How many of the first records are sure to have their transactions in the statement's snapshot.
/// Only this database's own records can be newer.
runtime::Task<SqlResult<std::size_t>> CountWithinSnapshot(Execution* x,
                                                          std::span<const TopicRecord> records);
/// Error 40001: at repeatable read, the transaction could not see the rows of the page's first
/// record.
runtime::Task<SqlStatus> CheckWithinSnapshot(Execution* x, const TopicPage* page);
/// Not 0. A backup and a restore leave it as it is.
std::uint64_t HashOfTopicRecord(const TopicRecord& record);

/// Locks one key. Nullopt: another transaction has it, and `if_locked` is kSkip. "": it is absent.
runtime::Task<SqlResult<std::optional<std::string>>> LockRelayRow(Execution* x, std::string key,
                                                                  txn::IfLocked if_locked);
/// Error: XX001.
SqlStatus ParseRelayRow(const std::string& value, google::protobuf::MessageLite& out);

inline const ClusterServices& ServicesOfEffects(const Execution& x) {
  return *x.session.database.host.services;
}
/// For a request to another keyspace.
Instant EffectDeadline(const Execution& x);

}  // namespace coterie::sql
