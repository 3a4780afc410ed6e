// The commands of a replication connection, and its messages while it streams [PG15 §55.4].
#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "door/postgres/connection.h"
#include "door/postgres/door_state.h"
#include "door/postgres/replication_sender.h"
#include "sql/state/settings.h"

namespace coterie::door::postgres {

using runtime::Task;

Task<void> Connection::Replicate(std::string command) {
  auto reply = co_await session_->RunReplicationCommand(std::move(command));
  if (!reply) {
    Failed(reply.error());
    co_return co_await EndImplicit();
  }
  held_tag_ = std::move(reply->tag);
  if (reply->stream != nullptr) {
    const std::chrono::milliseconds timeout(
        sql::Milliseconds(session_->Setting("wal_sender_timeout")).value_or(0));
    sender_ =
        std::make_unique<ReplicationSender>(door_.world, wire_, std::move(reply->stream), timeout);
    tasks_.Spawn(SendChanges());
    co_return;
  }
  if (!reply->columns.empty()) {
    style_->BeginStatement();
    AppendDescription(wire_.out().bytes(), reply->columns, {}, *style_);
    const sql::SqlStatus written =
        RowWriter(reply->columns, {}).Append(wire_.out().bytes(), reply->row, *style_);
    if (!written) {
      held_tag_.reset();
      Failed(written.error());
    }
  }
  co_await EndImplicit();
}

Task<void> Connection::SendChanges() {
  const sql::SqlStatus sent = co_await sender_->Run();
  if (!sent && sent.error().state.starts_with("57P") && !ended_) SayGoodbye(sent.error());
  if (!sent) held_tag_.reset();
  if (!sent && !ended_) Failed(sent.error());
  if (sent && !ended_) {
    AppendMessage(wire_.out().bytes(), 'c');
    AppendTag("COPY 0");
  }
  if (!ended_) co_await EndImplicit();
  sender_.reset();
  sender_ended_.NotifyAll();
}

Task<void> Connection::StopSending() {
  if (sender_ != nullptr) sender_->Stop();
  while (sender_ != nullptr) co_await sender_ended_.Wait();
}

Task<void> Connection::ObeyWhileSending(Message message) {
  sql::SqlStatus taken;
  if (message.type == 'd') {
    taken = sender_->TakeFeedback(message.body);
  } else if (message.type == 'c') {
    co_await StopSending();
  } else if (message.type != 'H') {
    taken = sql::Refuse("08P01", fmt::format("invalid standby message type 0x{:02X}",
                                             static_cast<unsigned char>(message.type)));
  }
  if (!taken) End(taken.error());
}

}  // namespace coterie::door::postgres
