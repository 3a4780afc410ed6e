// How replies and messages leave a connection, and what happens to who does not take them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "door/redis/connection.h"
#include "door/redis/door_state.h"
#include "model/redis/reply/reply_limits.h"
#include "resilience/backoff.h"

namespace coterie::door::redis {
namespace {

/// After its last reply a client may go on sending so much for so long, and with such pauses.
constexpr std::size_t kLingerBytesMax = 512u << 20;
constexpr Duration kLingerMax = 60s;
constexpr Duration kLingerPause = 2s;
/// Written at once; then the client is seen to have taken it.
constexpr std::size_t kWriteMax = 1u << 20;
constexpr std::size_t kSmallReplyBytes = 4u << 10;
constexpr std::size_t kUnpacedPushBytes = 16u << 10;

/// Many clients may get the same reply to such a command at once.
bool ReadsStream(const Command* command) {
  return command != nullptr &&
         (command->id == CommandId::kXread || command->id == CommandId::kXreadgroup);
}

struct Discarding {
  explicit Discarding(runtime::Executor& executor) : ended(executor) {}
  std::size_t bytes = 0;
  bool more = true;
  runtime::Notification ended;
};

runtime::Task<void> Discard(runtime::Stream* stream, Discarding* state) {
  std::vector<char> bytes(InputBuffer::kChunk);
  while (state->bytes < kLingerBytesMax) {
    Result<std::size_t> got = co_await stream->Read(bytes);
    if (!got || *got == 0) break;
    state->bytes += *got;
  }
  state->more = false;
  state->ended.NotifyAll();
}

/// Whether the commands of `keyspace` reserve memory for their replies on this node.
bool ReservesReplies(const node::Directory& directory, const placement::Keyspace* keyspace) {
  return keyspace != nullptr && KindOf(keyspace->promise) == kKv &&
         std::ranges::all_of(keyspace->shards, [&](const placement::Shard& shard) {
           return directory.IsOpen(*keyspace, shard);
         });
}

}  // namespace

std::size_t Connection::HeldOutputBytes() const {
  return (sending_bytes_ > 0 ? sending_buffer_bytes_ : 0) + outbox_.own_bytes() + out_.size() +
         following_.own_bytes() + behind_.size();
}

bool Connection::ReserveOutput(std::size_t more) {
  const std::size_t bytes = HeldOutputBytes() + more;
  return bytes <= output_memory_.bytes() || output_memory_.TryGrow(bytes - output_memory_.bytes());
}

void Connection::AccountOutput() {
  const std::size_t held = HeldOutputBytes();
  output_memory_.Resize(held);
  const std::size_t now = held > kUnrefusedBytes ? held : 0;
  door_.output_bytes += now;
  door_.output_bytes -= std::exchange(output_accounted_, now);
  if (traveller_ != nullptr) TellSighting();
}

void Connection::ExpectReading() {
  if (reply_wait_) return;
  reply_wait_.emplace(account_, output_bytes(), [this] {
    ++door_.stats.untaken;
    Close();
  });
}

void Connection::LimitReply(const Command& command, std::string& out, std::size_t begin,
                            std::size_t before) {
  const std::size_t bytes = out.size() - begin;
  if (bytes <= kSmallReplyBytes || before + bytes <= kUnrefusedBytes) return;
  const bool read = (command.flags & kRead) != 0;
  if (!ExceedsReplyLimit(out)) {
    const std::size_t beside = before + bytes - out_.size();
    if (ReserveOutput(beside)) return;
    // A write has taken effect. A read may have waited for its memory, and the next in line may
    // have taken that while the reply came here.
    const bool first = before <= kUnrefusedBytes && !account_.large();
    if (!read || (first && ReservesReplies(door_.directory, context_.keyspace))) {
      return output_memory_.Resize(HeldOutputBytes() + beside);
    }
  }
  const Error error = ExceedsReplyLimit(out)
                          ? ReplyTooLarge(read ? Outcome::kNotApplied : Outcome::kUnknown)
                          : output_memory_.Refuse().error();
  out.resize(begin);
  out.shrink_to_fit();
  Reply(out, context_.protocol).Error(error);
}

void Connection::AppendCrossed(const Command& command, std::string_view reply,
                               std::string& settled) {
  if (settled.size() + reply.size() <= kUnrefusedBytes) {
    settled += reply;
    return;
  }
  std::string limited(reply);
  LimitReply(command, limited, 0, out_.size() + settled.size());
  settled += limited;
}

runtime::Task<void> Connection::Settle() {
  if (!held_.empty()) co_await Acknowledge();
  if (out_.size() >= runtime::kSharedMessageBytesMin && ReadsStream(last_command)) {
    outbox_.Append(door_.world.memory().messages().Share(std::exchange(out_, {})), account_);
  } else if (outbox_.empty() && !out_.empty()) {
    outbox_.own().swap(out_);
  } else {
    outbox_.own() += out_;
    out_.clear();
  }
  if (!following_.empty()) outbox_.Append(std::exchange(following_, {}));
  if (out_.capacity() > kUnrefusedBytes) out_.shrink_to_fit();
  if (outbox_.empty()) {
    if (output_memory_.bytes() > 0) AccountOutput();
    co_return;
  }
  if (writing_) {
    ExpectReading();
  } else {
    writers_.Spawn(Flush());
  }
  AccountOutput();
  while (!closing_ && output_bytes() > door_.options.limits.output_bytes_max) {
    const bool taken = co_await AwaitTaken();
    if (!taken) break;
  }
  if (!HasRoomForReplies()) co_await AwaitRoomForReplies();
}

bool Connection::HasRoomForReplies() {
  const std::size_t batch = door_.options.limits.batch_bytes_max;
  return closing_ || output_bytes() <= batch || runtime::Reservation(account_).TryGrow(batch);
}

// A client that writes its whole pipeline before it reads goes on when others release memory. If
// they do not, reply_wait_ ends the connection.
runtime::Task<void> Connection::AwaitRoomForReplies() {
  resilience::Backoff backoff(resilience::kPeerRetry);
  while (!HasRoomForReplies()) co_await written_.WaitUntil(door_.world.Now() + backoff.Next());
}

runtime::Task<bool> Connection::AwaitTaken() {
  const Duration patience = door_.options.limits.output_patience;
  const bool taken = co_await written_.WaitUntil(door_.world.Now() + patience);
  if (taken) co_return true;
  ++door_.stats.untaken;
  door_.world.log().Warn("redis",
                         "client {} at {} took nothing of {} bytes of replies for {} s: "
                         "disconnected",
                         id, peer, output_bytes(),
                         std::chrono::duration_cast<std::chrono::seconds>(patience).count());
  Close();
  co_return false;
}

runtime::Task<void> Connection::SettleEarlier() {
  const std::size_t first = suspended_at_.front();
  if (first == 0 && held_.empty()) co_return;
  const std::string rest = out_.substr(first);
  out_.resize(first);
  co_await Settle();
  out_.insert(0, rest);
  for (std::size_t& place : suspended_at_) place -= first;
}

runtime::Task<bool> Connection::SendAtOnce(std::string bytes) {
  outbox_.own() += bytes;
  AccountOutput();
  const Instant deadline = door_.world.Now() + door_.options.limits.output_patience;
  writers_.Spawn(Flush());
  while ((writing_ || !outbox_.empty()) && !closing_) {
    const bool taken = co_await written_.WaitUntil(deadline);
    if (!taken) Close();
  }
  co_return !closing_;
}

runtime::Task<void> Connection::Flush() {
  while (writing_) co_await written_.Wait();
  while (!outbox_.empty()) {
    writing_ = true;
    runtime::SendQueue bytes = std::exchange(outbox_, {});
    door_.stats.output_bytes += bytes.size();
    sending_bytes_ = bytes.size();
    sending_buffer_bytes_ = bytes.own_bytes();
    if (sending_bytes_ > InputBuffer::kChunk) ExpectReading();
    while (sending_bytes_ > 0) {
      const std::size_t n = std::min(sending_bytes_, kWriteMax);
      auto write = n == bytes.size()
                       ? bytes.WriteTo(*stream_)
                       : bytes.WritePartTo(*stream_, bytes.size() - sending_bytes_, n);
      Status written = co_await std::move(write);
      sending_bytes_ -= n;
      if (written) {
        AccountOutput();
        if (sending_bytes_ > 0) written_.NotifyAll();
        continue;
      }
      sending_bytes_ = 0;
      outbox_ = {};
      AccountOutput();
      Close();
    }
    reply_wait_.reset();
    writing_ = false;
    written_.NotifyAll();
  }
  if (closing_ && reading_) stream_->Close();
}

runtime::Task<void> Connection::FlushPushes() {
  co_await runtime::Yield(door_.world.executor());  // the turn's other messages come along
  if (outbox_.size() > kUnpacedPushBytes)
    co_await door_.world.memory().messages().Pace(door_.world.executor(), outbox_.size());
  push_scheduled_ = false;
  co_await Flush();
}

bool Connection::HasRoomForPush(const runtime::SharedMessage& message) {
  const std::size_t bytes_max = door_.options.limits.push_bytes_max;
  const std::size_t bytes = output_bytes() + message.size();
  if (bytes > bytes_max) return false;
  if (bytes <= kUnrefusedBytes) return true;
  const runtime::SharedMessages& shared = door_.world.memory().messages();
  const bool borrows = !filtering_ && (!beginning_ || out_.empty()) && shared.IsHeld(message);
  const std::size_t more = message.size() - (borrows ? message.body->size() : 0);
  // A small message must not cost the connection of a client that is reading a shared one.
  const bool adds_body = message.body != nullptr && !borrows;
  if (!adds_body && HeldOutputBytes() + more <= kUnrefusedBytes) return true;
  // A message cannot be refused, and its publisher's request may be what fills the budget. So one
  // subscriber's worth of unread output on this reactor needs no room there. A stalled subscriber
  // can use that up, which must not cost the connection of one that keeps up.
  const bool keeps_up = adds_body && output_bytes() <= kUnrefusedBytes + message.size();
  const std::size_t allowance = keeps_up ? bytes_max + (bytes_max / 2) : bytes_max;
  return door_.output_bytes + shared.held_bytes() + more <= allowance || ReserveOutput(more);
}

void Connection::Push(const runtime::SharedMessage& message) {
  if (closing_) return;
  if (!user_->MayListen()) return Close();
  if (!HasRoomForPush(message)) {
    ++door_.stats.untaken;
    door_.world.log().Warn("redis", "client {} at {} does not take its messages: disconnected", id,
                           peer);
    outbox_ = {};
    return Close();
  }
  if (filtering_) {
    pushed_ += message.ToString();  // not a reply: it is not left out
    return;
  }
  if (beginning_ && !out_.empty()) {
    out_ += message.ToString();  // before the reply to the command that caused it
    return AccountOutput();
  }
  if (!out_.empty() || !following_.empty()) {
    following_.Append(message, account_);  // behind the answer to the SUBSCRIBE that it came by
    return AccountOutput();
  }
  outbox_.Append(message, account_);
  AccountOutput();
  if (writing_) ExpectReading();
  if (push_scheduled_ || writing_) return;  // whoever writes takes this, too
  push_scheduled_ = true;
  writers_.Spawn(FlushPushes());
}

void Connection::EndRunOfPushes() {
  runtime::SharedMessages& shared = door_.world.memory().messages();
  // Without room for another body, the bytes stay its own, which HasRoomForPush limits.
  if (door_.output_bytes + shared.held_bytes() > door_.options.limits.push_bytes_max &&
      !runtime::Reservation(account_).TryGrow(kUnrefusedBytes))
    return;
  (following_.empty() ? outbox_ : following_).EndRun(shared, account_);
  AccountOutput();
}

void Connection::PushBehind(const runtime::SharedMessage& message, bool own_write) {
  const bool waits = running_ || has_suspended() || (own_write && in_blocking_command_);
  if (!waits || behind_.size() + message.size() > door_.options.limits.push_bytes_max)
    return Push(message);
  behind_ += message.ToString();
  AccountOutput();
}

runtime::Task<void> Connection::Linger() {
  stream_->ShutdownWrite();
  reading_ = true;  // it may be ended
  Discarding state(door_.world.executor());
  runtime::Scope scope;  // destroyed before what its task writes to
  scope.Spawn(Discard(stream_.get(), &state));
  const Instant end = door_.world.Now() + kLingerMax;
  for (std::size_t seen = 0; state.more && door_.world.Now() < end; seen = state.bytes) {
    co_await state.ended.WaitUntil(std::min(door_.world.Now() + kLingerPause, end));
    if (state.bytes == seen) break;
  }
}

}  // namespace coterie::door::redis
