#include "storage/segments/format.h"

#include <fmt/format.h>

#include <charconv>

#include "base/coding.h"

namespace coterie::storage::segments {
namespace {

// Neither a protobuf message nor a batch begins with the byte 255, so no older record does.
constexpr std::string_view kPointerMagic = "\377COTSEG1";

}  // namespace

std::string FileHeader() {
  std::string header = "COTSEGM1";
  header.resize(kFileHeaderBytes);
  return header;
}

std::string FilePath(std::string_view dir, std::uint64_t file) {
  return fmt::format("{}/{:016}.seg", dir, file);
}

std::optional<std::uint64_t> ParseFileName(std::string_view name) {
  std::uint64_t file = 0;
  std::from_chars(name.data(), name.data() + name.size(), file);
  return FilePath({}, file).substr(1) == name ? std::optional(file) : std::nullopt;
}

bool IsPointer(std::string_view record) { return record.starts_with(kPointerMagic); }

std::string EncodeRecord(std::string_view head, const Extent& extent) {
  if (extent.size == 0 && !IsPointer(head)) return std::string(head);
  std::string record;
  record.reserve(kPointerMagic.size() + sizeof extent + head.size());
  record += kPointerMagic;
  PutVarint(record, extent.file);
  PutVarint(record, extent.offset);
  PutFixed32(record, extent.size);
  PutFixed32(record, extent.crc);
  record += head;
  return record;
}

Result<Extent> DecodeRecord(std::string_view& record) {
  if (!IsPointer(record)) return Extent();
  record.remove_prefix(kPointerMagic.size());
  const auto file = GetVarint(record);
  const auto offset = GetVarint(record);
  const auto size = GetFixed32(record);
  const auto crc = GetFixed32(record);
  if (!file || !offset || !size || !crc) return Fail(ErrorCode::kCorruptState, "segment pointer");
  return Extent{*file, *offset, *size, *crc};
}

std::string IndexKey(std::uint64_t file, std::uint64_t offset) {
  std::string key(kIndexPrefix);
  PutBigEndian64(key, file);
  PutBigEndian64(key, offset);
  return key;
}

std::string EncodeIndexBlock(const IndexBlock& block) {
  std::string value;
  for (const IndexEntry& entry : block) {
    PutLengthPrefixed(value, entry.key);
    PutFixed32(value, entry.extent.size);
    PutFixed32(value, entry.extent.crc);
  }
  return value;
}

Result<IndexBlock> DecodeIndexBlock(std::string_view key, std::string_view value) {
  key.remove_prefix(kIndexPrefix.size());
  const auto file = GetBigEndian64(key);
  auto offset = GetBigEndian64(key);
  IndexBlock block;
  do {
    const auto owner = GetLengthPrefixed(value);
    const auto size = GetFixed32(value);
    const auto crc = GetFixed32(value);
    if (!file || !offset || *offset < kFileHeaderBytes || !owner || !size || !crc) {
      return Fail(ErrorCode::kCorruptState, "segment index");
    }
    block.push_back({std::string(*owner), {*file, *offset, *size, *crc}});
    *offset += *size;
  } while (!value.empty());
  return block;
}

}  // namespace coterie::storage::segments
