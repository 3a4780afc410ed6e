#include "node/host/reply_parts.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/coding.h"

namespace coterie::node {

namespace {
/// Above the limit of every protocol's replies. It bounds what a damaged part can allocate.
constexpr std::uint64_t kAssembledBytesMax = std::uint64_t{512} << 20;
}  // namespace

BufferChain EncodeReplyPart(const Buffer& whole, std::size_t offset) {
  BufferChain part;
  PutFixed64(part.inline_bytes(), offset);
  PutFixed64(part.inline_bytes(), whole.size());
  part.Append(whole.Slice(offset, std::min(kReplyPartBytes, whole.size() - offset)));
  return part;
}

std::optional<Result<Buffer>> ReplyAssembler::Add(std::string_view part) {
  const std::optional<std::uint64_t> offset = GetFixed64(part);
  const std::optional<std::uint64_t> size = GetFixed64(part);
  if (offset && *offset < received_.size()) return std::nullopt;
  if (offset != received_.size() || !size || *size > kAssembledBytesMax ||
      received_.size() + part.size() > *size) {
    return FailUnknown(ErrorCode::kConnectionClosed, "a part of the other node's reply was lost");
  }
  received_.reserve(*size);
  received_.append(part);
  if (received_.size() < *size) return std::nullopt;
  return Buffer(std::exchange(received_, {}));
}

}  // namespace coterie::node
