#include "sql/catalog/large_row.h"

#include "base/coding.h"
#include "sql/catalog/layout.h"

namespace coterie::sql {

std::optional<LargeRow> LargeRow::Decode(std::string_view stored) {
  stored.remove_prefix(3);
  const auto bytes = GetVarint(stored);
  const auto id = GetLengthPrefixed(stored);
  const auto key = GetLengthPrefixed(stored);
  if (!bytes || !id || !key || *bytes > kRowBytesMax) return std::nullopt;
  return LargeRow{.bytes = *bytes,
                  .id = std::string(*id),
                  .key = std::string(*key),
                  .head = std::string(stored)};
}

std::string LargeRow::Encode() const {
  std::string out{kLayout, '\xff', '\xff'};
  PutVarint(out, bytes);
  PutLengthPrefixed(out, id);
  PutLengthPrefixed(out, key);
  return out + head;
}

std::string LargeRow::ChunkKey(std::size_t chunk) const {
  std::string out = ChunksKey(StorageOf(key)) + id;
  out += static_cast<char>(chunk >> 8);
  out += static_cast<char>(chunk);
  return out;
}

}  // namespace coterie::sql
