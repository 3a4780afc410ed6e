// The commands of a replication connection [PG15 §55.4].
#include <fmt/format.h>

#include "node/route/directory.h"
#include "sql/replication/commands.h"
#include "sql/replication/slot_stream.h"
#include "sql/replication/slots.h"
#include "sql/serve/sql_session.h"
#include "sql/state/cluster_services.h"
#include "sql/state/snapshot_id.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using ReplyTask = Task<SqlResult<ReplicationReply>>;

void AddReplyField(ReplicationReply& reply, std::string name, Datum value,
                   Oid type = type_oid::kText) {
  reply.columns.push_back({.name = std::move(name), .type = type});
  reply.row.push_back(std::move(value));
}

Datum LsnAsText(Lsn lsn) { return Datum(ToText(type_oid::kPgLsn, LsnDatum(lsn), {})); }

ReplyTask IdentifySystem(SessionState* session) {
  COT_CO_ASSIGN(const Lsn lsn, co_await CurrentLsn(session));
  ReplicationReply reply{.tag = "IDENTIFY_SYSTEM"};
  AddReplyField(reply, "systemid",
                Datum(std::to_string(session->database.host.services->cluster_id >> 1U)));
  AddReplyField(reply, "timeline", Datum(std::int64_t{1}), type_oid::kInt4);
  AddReplyField(reply, "xlogpos", LsnAsText(lsn));
  AddReplyField(reply, "dbname", Datum(session->database.keyspace()));
  co_return reply;
}

SqlStatus CheckSlotSnapshot(SqlSession& session, ReplicationCommand::Snapshot snapshot) {
  using Snapshot = ReplicationCommand::Snapshot;
  const bool in_block = session.transaction() != Session::Transaction::kIdle;
  if (snapshot == Snapshot::kExport && in_block)
    return Refuse("25001", "a slot that exports a snapshot cannot be created in a transaction");
  const bool fits = in_block && session.is_untouched() && !session.has_savepoints() &&
                    session.Setting("transaction_isolation") == "repeatable read";
  if (snapshot != Snapshot::kUse || fits) return {};
  return Refuse("25001",
                "a slot whose snapshot is used must be created before any query of a REPEATABLE "
                "READ transaction");
}

ReplyTask CreateSlotWithSnapshot(SqlSession* session, const ReplicationCommand* command) {
  using Snapshot = ReplicationCommand::Snapshot;
  COT_CO_TRY(CheckSlotSnapshot(*session, command->snapshot));
  COT_CO_ASSIGN(const Lsn start, co_await CreateSlot(&session->state(), command->slot,
                                                     command->plugin, command->temporary));
  const std::string snapshot =
      FormatSnapshotId({.snapshot = {.at = TimeBeforeLsn(start)}, .serializable = true});
  if (command->snapshot == Snapshot::kUse) COT_CO_TRY(co_await session->ImportSnapshot(snapshot));
  ReplicationReply reply{.tag = "CREATE_REPLICATION_SLOT"};
  AddReplyField(reply, "slot_name", Datum(command->slot));
  AddReplyField(reply, "consistent_point", LsnAsText(start));
  AddReplyField(reply, "snapshot_name",
                command->snapshot == Snapshot::kExport ? Datum(snapshot) : Datum());
  AddReplyField(reply, "output_plugin", Datum(command->plugin));
  co_return reply;
}

}  // namespace

SqlStatus SqlSession::CheckMayReplicate() const { return sql::CheckMayReplicate(state_); }

ReplyTask SqlSession::RunReplicationCommand(std::string text) {
  using Kind = ReplicationCommand::Kind;
  state_.activity.BeginQuery(text, /*is_whole=*/true);
  COT_CO_TRY(CheckFailed(nullptr));
  COT_CO_TRY(CheckMayReplicate());
  COT_CO_ASSIGN(ReplicationCommand command, ParseReplicationCommand(text));
  if (command.kind == Kind::kIdentifySystem) co_return co_await IdentifySystem(&state_);
  if (command.kind == Kind::kCreateSlot) co_return co_await CreateSlotWithSnapshot(this, &command);
  if (command.kind == Kind::kDropSlot) {
    COT_CO_TRY(co_await DropSlot(&state_, command.slot, command.waits));
    co_return ReplicationReply{.tag = "DROP_REPLICATION_SLOT"};
  }
  if (transaction_ != Transaction::kIdle)
    co_return Refuse("25001", "START_REPLICATION cannot run inside a transaction block");
  StreamRequest request{.slot = std::move(command.slot),
                        .start = command.start,
                        .options = std::move(command.options),
                        .encoding = ClientEncoding()};
  ReplicationReply reply{.tag = "START_REPLICATION"};
  COT_CO_ASSIGN(reply.stream, co_await OpenSlotStream(&state_, std::move(request)));
  co_return reply;
}

}  // namespace coterie::sql
