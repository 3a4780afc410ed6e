#include "storage/chunks/frame.h"

#include "base/coding.h"

namespace coterie::chunks {
namespace {

std::string ChecksumsOf(std::string_view data, const FramePosition& position) {
  std::string place(position.chunk);
  PutFixed32(place, position.role);
  PutFixed32(place, position.frame);
  const std::uint32_t seed = Crc32c(place);
  std::string sums;
  for (std::size_t at = 0; at < data.size(); at += kBlockBytes)
    PutFixed32(sums, Crc32c(data.substr(at, kBlockBytes), seed));
  return sums;
}

}  // namespace

void AppendChecksums(std::string& data, const FramePosition& position) {
  data += ChecksumsOf(data, position);
}

std::size_t DataBytesOf(std::string_view frame) {
  return frame.size() - 4 * ((frame.size() + kBlockBytes + 3) / (kBlockBytes + 4));
}

bool IsIntact(std::string_view frame, const FramePosition& position) {
  if (frame.size() <= 4 || frame.size() > kFrameBytes) return false;
  const std::size_t size = DataBytesOf(frame);
  return frame.substr(size) == ChecksumsOf(frame.substr(0, size), position);
}

}  // namespace coterie::chunks
