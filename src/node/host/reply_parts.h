#pragma once

// A reply that is too large for one frame is sent in parts, each after the receipt for the one
// before. A part has its offset and the size of the whole, as fixed 64-bit numbers, before its
// bytes.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/buffer.h"
#include "base/status.h"

namespace coterie::node {

inline constexpr std::size_t kReplyPartBytes = std::size_t{4} << 20;

/// The part of `whole` that begins at `offset`.
BufferChain EncodeReplyPart(const Buffer& whole, std::size_t offset);

class ReplyAssembler {
 public:
  /// Nullopt: more parts follow. A repeated part is ignored. Error kConnectionClosed (unknown): a
  /// part is missing or damaged.
  std::optional<Result<Buffer>> Add(std::string_view part);
  std::size_t memory_bytes() const { return received_.capacity(); }

 private:
  std::string received_;
};

}  // namespace coterie::node
