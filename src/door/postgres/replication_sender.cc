#include "door/postgres/replication_sender.h"

#include <utility>

#include "runtime/scope.h"
#include "sql/state/session_state.h"

namespace coterie::door::postgres {

using runtime::Task;

namespace {

constexpr std::size_t kUnsentChangesMax = 1U << 20;
constexpr Duration kKeepaliveGap = 100ms;

}  // namespace

ReplicationSender::ReplicationSender(runtime::World& world, Wire& wire,
                                     std::unique_ptr<sql::ChangeStream> stream, Duration timeout)
    : world_(world), wire_(wire), stream_(std::move(stream)), timeout_(timeout) {
  MessageWriter(wire_.out().bytes(), 'W').Byte('\0').Int16(0);
  SendKeepalive(/*wants_reply=*/false);
}

Task<sql::SqlStatus> ReplicationSender::Run() {
  const sql::SqlStatus ran = co_await stream_->Run(this);
  stopped_ = true;
  // If the position is not stored, the consumer only gets some transactions again.
  std::ignore = co_await stream_->Close();
  if (timed_out_)
    co_return sql::Refuse("57P05", "terminating connection due to replication timeout");
  co_return ran;
}

void ReplicationSender::AppendTime() {
  AppendBigEndian(wire_.out().bytes(), static_cast<std::uint64_t>(sql::TimestampNow(world_)));
}

void ReplicationSender::SendKeepalive(bool wants_reply) {
  announced_ = stream_->sent();
  keepalive_at_ = world_.Now();
  {
    MessageWriter message(wire_.out().bytes(), 'd');
    message.Byte('k');
    AppendBigEndian(wire_.out().bytes(), announced_);
    AppendTime();
    message.Byte(wants_reply ? '\1' : '\0');
  }
  wire_.out().Release();
}

void ReplicationSender::Add(sql::Lsn lsn, std::uint32_t /*xid*/, std::string_view message) {
  if (stopped_) return;
  MessageWriter data(wire_.out().bytes(), 'd');
  data.Byte('w');
  AppendBigEndian(wire_.out().bytes(), lsn);
  AppendBigEndian(wire_.out().bytes(), lsn);
  AppendTime();
  data.Bytes(message);
}

Task<bool> ReplicationSender::Flush(bool whole) {
  if (!whole) co_await runtime::Yield(world_.executor());
  wire_.out().Release();
  while (!stopped_ && !wire_.out().broken()) {
    const Instant now = world_.Now();
    timed_out_ = timeout_ != Duration() && now - heard_at_ >= timeout_;
    if (timed_out_) break;
    if (timeout_ != Duration() && now - heard_at_ >= timeout_ / 2 && !awaits_reply_) {
      awaits_reply_ = true;
      SendKeepalive(/*wants_reply=*/true);
    } else if (stream_->sent() != announced_ && now - keepalive_at_ >= kKeepaliveGap) {
      SendKeepalive(/*wants_reply=*/false);
    }
    if (wire_.out().unsent() <= kUnsentChangesMax) co_return true;
    std::ignore = co_await runtime::WithDeadline(world_.executor(),
                                                 wire_.out().Drained(kUnsentChangesMax), now + 1s);
  }
  co_return false;
}

sql::SqlStatus ReplicationSender::TakeFeedback(std::string_view body) {
  constexpr std::size_t kStatusBytes = 34;
  heard_at_ = world_.Now();
  awaits_reply_ = false;
  if (body.starts_with('h')) return {};  // hot standby feedback is about physical replication
  if (!body.starts_with('r') || body.size() < kStatusBytes)
    return sql::Refuse("08P01", "invalid standby message");
  const auto position = [body](std::size_t i) {
    return LoadBigEndian<sql::Lsn>(&body[1 + (i * sizeof(sql::Lsn))]);
  };
  stream_->Confirm(position(0), position(1), position(2));
  const bool wants_reply = body[kStatusBytes - 1] != '\0';
  if (wants_reply && !stopped_) SendKeepalive(/*wants_reply=*/false);
  return {};
}

}  // namespace coterie::door::postgres
