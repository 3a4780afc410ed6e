#include "runtime/send_queue.h"

#include <string_view>

namespace coterie::runtime {

void SendQueue::Append(SendQueue other) {
  chain_.Append(other.chain_);
  holds_.insert(holds_.end(), other.holds_.begin(), other.holds_.end());
  run_begin_ = own_bytes() - (other.own_bytes() - other.run_begin_);
}

void SendQueue::EndRun(SharedMessages& messages, const MemoryAccount& account) {
  if (own_bytes() < run_begin_ + kSharedMessageBytesMin) return;
  const auto body = messages.ShareWhole(std::string_view(own()).substr(run_begin_));
  own().resize(run_begin_);
  Append(std::make_shared<const MessageHold>(account, body), 0, body->size());
}

}  // namespace coterie::runtime
