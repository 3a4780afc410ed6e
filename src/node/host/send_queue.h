#pragma once

#include <cstddef>
#include <string>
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

  /// The frame's body is `body` and then `rest`.
  void Push(const net::FrameHead& head, std::string_view body, std::string_view rest = {}) {
    net::EncodeFrame(head, body, frames_, rest);
    Count();
  }
  void PushFront(const net::FrameHead& head, std::string_view body) {
    std::string first;
    net::EncodeFrame(head, body, first);
    frames_.insert(0, first);
    Count();
  }
  /// Takes all frames for one write. They count until Written or Clear.
  std::string Take() {
    writing_ = frames_.size();
    return std::exchange(frames_, {});
  }
  void Written() {
    writing_ = 0;
    Count();
  }
  void Clear() {
    std::string().swap(frames_);
    Written();
  }

 private:
  void Count() { held_.Resize(frames_.size() + writing_); }

  std::string frames_;
  std::size_t writing_ = 0;
  TransitMemory::Held held_;
};

}  // namespace coterie::node
