#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/buffer.h"
#include "runtime/network.h"
#include "runtime/shared_message.h"

namespace coterie::runtime {

/// The output of one connection: its own bytes, which its owner counts in the budget, and the
/// bodies of shared messages, which count until the queue is destroyed. Without those it costs what
/// a string does.
class SendQueue {
 public:
  /// What is appended to this string is appended to the queue.
  std::string& own() { return chain_.inline_bytes(); }
  std::size_t own_bytes() const { return chain_.inline_bytes().size(); }
  std::size_t size() const { return chain_.size(); }
  bool empty() const { return chain_.empty(); }
  const BufferChain& chain() const { return chain_; }

  void Append(const SharedMessage& message, const MemoryAccount& account) {
    own() += message.head;
    if (message.body == nullptr) return;
    Append(std::make_shared<const MessageHold>(account, message.body), 0, message.body->size());
    own() += message.tail;
  }
  /// Appends a part of a body.
  void Append(const std::shared_ptr<const MessageHold>& hold, std::size_t offset,
              std::size_t size) {
    chain_.AppendReference(hold->body().Slice(offset, size));
    if (holds_.empty() || holds_.back() != hold) holds_.push_back(hold);
    run_begin_ = own_bytes();
  }
  void Append(SendQueue other);
  /// Shares the own bytes after the last body, if there are enough. Queues that get the
  /// same small messages, and end their runs after the same ones, then hold them once.
  void EndRun(SharedMessages& messages, const MemoryAccount& account);

  /// Moves all bytes to `stream`. Keep the queue until the write has ended.
  Task<Status> WriteTo(Stream& stream) {
    return holds_.empty() ? stream.Write(std::move(own())) : stream.WriteChain(std::move(chain_));
  }
  /// Writes a part, and leaves the queue as it is.
  Task<Status> WritePartTo(Stream& stream, std::size_t offset, std::size_t size) const {
    BufferChain part;
    part.Append(chain_, offset, size);
    return stream.WriteChain(std::move(part));
  }

 private:
  BufferChain chain_;
  std::vector<std::shared_ptr<const MessageHold>> holds_;
  std::size_t run_begin_ = 0;  // in own()
};

}  // namespace coterie::runtime
