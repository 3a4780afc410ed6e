// How requests enter a connection within the node's memory budget.
#include <algorithm>
#include <span>
#include <utility>

#include "door/redis/connection.h"
#include "door/redis/door_state.h"

namespace coterie::door::redis {
namespace {

/// Beside its bytes, an argument has a range and a view in the parser, and a string in its job.
constexpr std::size_t kArgumentOverheadBytes = 96;
/// A transaction is queued, and then encoded for the leader or the log.
constexpr std::size_t kQueuedCopies = 2;

}  // namespace

void Connection::ExpectRequest(std::size_t bytes) {
  request_wait_.emplace(account_, bytes, [this] { Close(); });
}

std::size_t Connection::QueuedBytes() const {
  const std::size_t locals = locals_bytes_ + (kArgumentOverheadBytes * locals_.size());
  return kQueuedCopies * (transaction_.bytes() + locals);
}

bool Connection::SettleInput() {
  const std::size_t queued = QueuedBytes();
  queue_memory_.Resize(queued > InputBuffer::kChunk ? queued : 0);
  if (admitted_bytes_ != 0) return false;
  input_.Shrink();
  if (parser_.in_array() && parser_.wanted() > runtime::kSmallAccountBytes) return false;
  input_memory_.Resize(input_.unread().size());
  const bool incomplete = !input_.unread().empty() || queue_memory_.bytes() > 0;
  if (incomplete && !request_wait_) ExpectRequest(0);
  return true;
}

// These bytes have arrived already. Under pressure the next read is smaller.
void Connection::CountInput() {
  const std::size_t bytes = kRequestCopies * input_.unread().size();
  if (admitted_bytes_ != 0 || bytes <= input_memory_.bytes()) return;
  if (input_memory_.TryGrowOptional(bytes - input_memory_.bytes())) return;
  input_memory_.Resize(bytes);
  input_.ReadLess();
}

// Only the first reservation waits. A request that holds memory and waits for more could deadlock.
runtime::Task<bool> Connection::AdmitLargeRequest() {
  const std::size_t wanted = parser_.wanted();
  const std::size_t bytes =
      (kRequestCopies * wanted) + (kArgumentOverheadBytes * parser_.words_found());
  if (admitted_bytes_ == 0) {
    request_wait_.reset();
    input_memory_.Resize(0);
  }
  const Status admitted =
      co_await input_memory_.Grow(bytes - std::min(bytes, input_memory_.bytes()),
                                  door_.world.Now() + door_.options.RequestTimeout());
  if (!admitted) {
    co_await SkipRequest(admitted.error());
    co_return false;
  }
  if (wanted > 2 * admitted_bytes_) {
    admitted_bytes_ = wanted;
    ExpectRequest(2 * wanted);
  }
  co_return true;
}

// Clients write a whole request before they read, so the error follows its last byte.
runtime::Task<void> Connection::SkipRequest(Error why) {
  admitted_bytes_ = 0;
  request_wait_.reset();
  input_memory_.Resize(0);
  for (;;) {
    std::size_t skipped = 0;
    const RequestParser::State state = parser_.Skip(input_.unread(), skipped);
    input_.Consume(skipped);
    input_.Shrink();
    if (state == RequestParser::State::kError) co_return;  // the next batch reports it
    if (state == RequestParser::State::kRequest) break;
    if (closing_) co_return;
    reading_ = true;
    const Result<std::size_t> got = co_await stream_->Read(input_.Room(0));
    reading_ = false;
    closing_ = closing_ || !got || *got == 0;
    if (closing_) co_return;
    input_.Commit(*got);
    door_.stats.input_bytes += *got;
  }
  const std::size_t begin = out_.size();
  Reply(out_, context_.protocol).Error(why);
  transaction_.OnRefused();
  begun_ = nullptr;
  FilterReply(begin);
}

bool Connection::ReserveQueued(const Command& row, Words words, Reply& reply) {
  if (row.group == "transactions" || row.id == CommandId::kQuit || row.id == CommandId::kReset) {
    return true;
  }
  const std::size_t bytes = QueuedBytes() + (kQueuedCopies * Transaction::BytesOf(words));
  const std::size_t held = queue_memory_.bytes();
  if (bytes <= std::max(kUnrefusedBytes, held) || queue_memory_.TryGrow(bytes - held)) return true;
  reply.Error(queue_memory_.Refuse().error());
  return false;
}

void Connection::ReleaseInputWhileBlocked() {
  std::size_t bytes = 0;
  for (const std::string& word : blocking_words_) bytes += kRequestCopies * word.size();
  input_.Shrink();
  input_memory_.Resize(input_.unread().size() + (bytes > InputBuffer::kChunk ? bytes : 0));
}

}  // namespace coterie::door::redis
