#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/task.h"
#include "sql/types/stored_row.h"

namespace coterie::sql {

/// A larger row is stored in chunks, and its key holds a LargeRow.
inline constexpr std::size_t kInlineRowBytesMax = 1U << 20;
inline constexpr std::size_t kRowBytesMax = 128u << 20;
inline constexpr std::size_t kChunkBytes = 256U << 10;

/// Whether the value of a row's key is a LargeRow. No row begins with this number of columns.
inline bool IsLargeRow(std::string_view stored) {
  return stored.size() > 3 && stored[1] == '\xff' && stored[2] == '\xff' && stored[0] == kLayout;
}

/// Describes a row that is stored in chunks. Chunks never change: each version of a row has a new
/// `id`, and the transaction that replaces the version removes its chunks.
struct LargeRow {
  std::size_t bytes = 0;  ///< of the encoded row
  std::string id;         ///< random
  std::string key;        ///< of the row, whole, since large scans fetch no keys
  std::string head;       ///< a row of the first, small columns, which are read without the chunks

  /// Nullopt: it is damaged. Requires: IsLargeRow(stored).
  static std::optional<LargeRow> Decode(std::string_view stored);
  std::string Encode() const;

  std::size_t chunks() const { return (bytes + kChunkBytes - 1) / kChunkBytes; }
  std::string ChunkKey(std::size_t chunk) const;
};

/// The encoded row; nullopt: `reader` does not see all its chunks. `Answer` is the reader's kind of
/// result of an optional string.
template <class Answer, class Reader>
runtime::Task<Answer> ReadChunks(Reader* reader, const LargeRow* row) {
  constexpr std::size_t kChunksAtOnce = 4;
  std::string out;
  out.reserve(row->bytes);
  for (std::size_t next = 0; next < row->chunks();) {
    std::vector<std::string> keys;
    const std::size_t end = std::min(row->chunks(), next + kChunksAtOnce);
    for (; next < end; ++next) keys.push_back(row->ChunkKey(next));
    auto chunks = co_await reader->GetMany(std::move(keys));
    if (!chunks) co_return std::unexpected(std::move(chunks.error()));
    for (const std::optional<std::string>& chunk : *chunks) {
      if (!chunk) co_return std::optional<std::string>();
      out += *chunk;
    }
  }
  co_return std::optional(std::move(out));
}

}  // namespace coterie::sql
