#pragma once

// The encodings of segment files, and of the engine's records about them (README.md).

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::storage::segments {

/// The subdirectory of an engine that holds its segments.
inline constexpr std::string_view kDirectoryName = "segments";
/// No value lies where encryption looks for its own header, so users cannot forge that.
inline constexpr std::uint64_t kFileHeaderBytes = 4096;
/// The keys from here on belong to the index.
inline constexpr std::string_view kIndexPrefix = "\xff\xff\xff\xff";

std::string FileHeader();
std::string FilePath(std::string_view dir, std::uint64_t file);
std::optional<std::uint64_t> ParseFileName(std::string_view name);

/// Where the part of a value behind its head lies. With size 0 there is no such part in a file.
struct Extent {
  std::uint64_t file = 0;
  std::uint64_t offset = 0;
  std::uint32_t size = 0;
  std::uint32_t crc = 0;

  std::uint64_t end() const { return offset + size; }
  auto operator<=>(const Extent&) const = default;
};

bool IsPointer(std::string_view record);
/// A value without an extent is stored as it is, unless it could be mistaken for a pointer.
std::string EncodeRecord(std::string_view head, const Extent& extent);
/// Leaves the value's head in `record`. Error: kCorruptState.
Result<Extent> DecodeRecord(std::string_view& record);

/// The index lists what was written to each file, whether or not it is still live.
struct IndexEntry {
  std::string key;
  Extent extent;
};
/// One record of the index: at least one entry, with adjacent extents.
using IndexBlock = std::vector<IndexEntry>;

std::string IndexKey(std::uint64_t file, std::uint64_t offset = 0);
std::string EncodeIndexBlock(const IndexBlock& block);
/// Error: kCorruptState.
Result<IndexBlock> DecodeIndexBlock(std::string_view key, std::string_view value);

}  // namespace coterie::storage::segments
