#include "model/redis/commands/stream_id.h"

#include "base/coding.h"
#include "base/text.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::uint64_t kMax = std::numeric_limits<std::uint64_t>::max();

/// As strtoull takes them: leading zeros and a plus are no fault.
std::optional<std::uint64_t> ParseUnsigned(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  return text::ParseUnsigned(text);
}

}  // namespace

std::string ToText(StreamId id) {
  return std::to_string(id.ms).append("-").append(std::to_string(id.sequence));
}

std::optional<StreamId> ParseStreamId(std::string_view text, std::uint64_t sequence) {
  constexpr std::size_t kBytesMax = 127;
  if (text.size() > kBytesMax) return std::nullopt;
  const std::size_t dash = text.find('-');
  const auto ms = ParseUnsigned(text.substr(0, dash));
  if (!ms) return std::nullopt;
  if (dash == text.npos) return StreamId{*ms, sequence};
  const auto given = ParseUnsigned(text.substr(dash + 1));
  if (!given) return std::nullopt;
  return StreamId{*ms, *given};
}

std::optional<StreamId> Next(StreamId id) {
  if (id.sequence < kMax) return StreamId{id.ms, id.sequence + 1};
  if (id.ms < kMax) return StreamId{id.ms + 1, 0};
  return std::nullopt;
}

std::optional<StreamId> Previous(StreamId id) {
  if (id.sequence > 0) return StreamId{id.ms, id.sequence - 1};
  if (id.ms > 0) return StreamId{id.ms - 1, kMax};
  return std::nullopt;
}

std::string EncodeStreamId(StreamId id) {
  std::string out;
  PutBigEndian64(out, id.ms);
  PutBigEndian64(out, id.sequence);
  return out;
}

std::optional<StreamId> DecodeStreamId(std::string_view bytes) {
  const auto ms = GetBigEndian64(bytes);
  if (!ms) return std::nullopt;
  const auto sequence = GetBigEndian64(bytes);
  if (!sequence || !bytes.empty()) return std::nullopt;
  return StreamId{*ms, *sequence};
}

}  // namespace coterie::redis::ordered
