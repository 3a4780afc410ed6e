// How replies and messages leave a connection, and what happens to who does not take them.
#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "door/redis/connection.h"
#include "door/redis/door_state.h"
#include "model/redis/reply/reply_limits.h"

namespace coterie::door::redis {
namespace {

/// After its last reply a client may go on sending so much for so long, and with such pauses.
constexpr std::size_t kLingerBytesMax = 512u << 20;
constexpr Duration kLingerMax = 60s;
constexpr Duration kLingerPause = 2s;
/// Written at once; then the client is seen to have taken it.
constexpr std::size_t kWriteMax = 1u << 20;
/// While the node's clients have not taken too much, a batch may have this much in large replies.
constexpr std::size_t kOverloadedBatchBytes = 4u << 20;
constexpr std::size_t kSmallReplyBytes = 64u << 10;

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

}  // namespace

std::size_t Connection::OutputBound() const {
  const RedisDoorLimits& limits = door_.options.limits;
  return door_.output_bytes > limits.all_output_bytes_max ? limits.batch_bytes_max
                                                          : limits.output_bytes_max;
}

void Connection::AccountOutput() {
  const std::size_t now = output_bytes() > kWriteMax ? output_bytes() : 0;
  door_.output_bytes += now;
  door_.output_bytes -= std::exchange(output_accounted_, now);
  if (traveller_ != nullptr) TellSighting();
}

void Connection::LimitReply(const Command& command, std::string& out, std::size_t begin,
                            std::size_t before) {
  const std::size_t bytes = out.size() - begin;
  if (bytes <= kSmallReplyBytes) return;
  const std::size_t untaken_max = door_.options.limits.all_output_bytes_max;
  const bool of_keys = MayChange(command) || (command.flags & kRead) != 0;
  const bool overloaded =
      of_keys && before + bytes > kOverloadedBatchBytes && door_.output_bytes > untaken_max;
  if (!overloaded && !ExceedsReplyLimit(out)) return;
  const Outcome outcome = (command.flags & kRead) != 0 ? Outcome::kNotApplied : Outcome::kUnknown;
  const Error error =
      ExceedsReplyLimit(out)
          ? ReplyTooLarge(outcome)
          : Error{ErrorCode::kOverloaded, outcome,
                  fmt::format("clients have not read more than {} bytes of replies", untaken_max)};
  out.resize(begin);
  out.shrink_to_fit();
  Reply(out, context_.protocol).Error(error);
}

runtime::Task<void> Connection::Settle() {
  if (!held_.empty()) co_await Acknowledge();
  if (outbox_.empty()) {
    outbox_.swap(out_);
  } else {
    outbox_ += out_;
    out_.clear();
  }
  if (outbox_.empty()) co_return;
  if (!writing_) writers_.Spawn(Flush());
  AccountOutput();
  while (!closing_ && output_bytes() > OutputBound()) {
    const bool taken = co_await AwaitTaken();
    if (!taken) break;
  }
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

runtime::Task<void> Connection::Flush() {
  while (writing_) co_await written_.Wait();
  while (!outbox_.empty()) {
    writing_ = true;
    std::string bytes = std::exchange(outbox_, {});
    door_.stats.output_bytes += bytes.size();
    for (sending_bytes_ = bytes.size(); sending_bytes_ > 0;) {
      const std::size_t n = std::min(sending_bytes_, kWriteMax);
      std::string part =
          n == bytes.size() ? std::move(bytes) : bytes.substr(bytes.size() - sending_bytes_, n);
      Status written = co_await stream_->Write(std::move(part));
      sending_bytes_ -= n;
      if (written) {
        AccountOutput();
        if (sending_bytes_ > 0) written_.NotifyAll();
        continue;
      }
      sending_bytes_ = 0;
      outbox_.clear();
      Close();
    }
    writing_ = false;
    written_.NotifyAll();
  }
  if (closing_ && reading_) stream_->Close();
}

runtime::Task<void> Connection::FlushPushes() {
  co_await runtime::Yield(door_.world.executor());  // the turn's other messages come along
  push_scheduled_ = false;
  co_await Flush();
}

void Connection::Push(std::string_view message) {
  if (closing_) return;
  if (!user_->MayListen()) return Close();
  if (output_bytes() + message.size() > door_.options.limits.push_bytes_max) {
    ++door_.stats.untaken;
    door_.world.log().Warn("redis", "client {} at {} does not take its messages: disconnected", id,
                           peer);
    outbox_.clear();
    return Close();
  }
  if (filtering_) {
    pushed_ += message;  // not a reply: it is not left out
    return;
  }
  if (!out_.empty()) {
    out_ += message;  // behind the answer to the SUBSCRIBE that it came by
    return;
  }
  outbox_ += message;
  if (push_scheduled_ || writing_) return;  // whoever writes takes this, too
  push_scheduled_ = true;
  writers_.Spawn(FlushPushes());
}

void Connection::PushBehind(std::string_view message, bool own_write) {
  const bool waits = running_ || !suspended_.empty() || (own_write && in_blocking_command_);
  if (!waits || behind_.size() + message.size() > door_.options.limits.push_bytes_max)
    return Push(message);
  behind_ += message;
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
