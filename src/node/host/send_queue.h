#pragma once

#include <cstddef>
#include <string_view>
#include <utility>

#include "net/frame.h"
#include "node/host/transit_memory.h"

namespace coterie::node {

/// Encoded frames that wait for a connection to a peer. They count as memory in transit until they
/// are written or dropped.
class SendQueue {
 public:
  explicit SendQueue(TransitMemory& memory) : held_(memory) {}

  bool empty() const { return frames_.empty(); }
  /// Without the frames that are being written.
  std::size_t size() const { return frames_.size(); }

  void Push(const net::FrameHead& head, const net::FrameBody& body) {
    net::EncodeFrame(head, body, frames_);
    Count();
  }
  /// Takes all frames for one write. They count until Written or Clear.
  BufferChain Take() {
    writing_ = frames_.size();
    return std::exchange(frames_, {});
  }
  void Written() {
    writing_ = 0;
    Count();
  }
  void Clear() {
    const BufferChain dropped = Take();
    Written();
  }

 private:
  void Count() { held_.Resize(frames_.size() + writing_); }

  BufferChain frames_;
  std::size_t writing_ = 0;
  TransitMemory::Held held_;
};

}  // namespace coterie::node
