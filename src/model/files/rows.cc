#include "model/files/rows.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "base/utf8.h"

#include "base/coding.h"

namespace coterie::files {

std::string RowKey(Table table, std::string_view rest) {
  return std::string{'\1', static_cast<char>(table)}.append(rest);
}

std::string BucketPrefix(Table table, std::string_view bucket) {
  return RowKey(table, bucket) + '/';
}

std::string DirectoryPrefix(std::string_view bucket, std::string_view directory) {
  if (directory.empty()) return BucketPrefix(Table::kObjects, bucket);
  return RowKey(Table::kObjects, bucket).append(":").append(directory);
}

std::string KeyPrefix(Table table, std::string_view bucket, std::string_view key) {
  return BucketPrefix(table, bucket).append(key) + '\0';
}

std::string SequenceId(std::uint64_t sequence) { return fmt::format("{:016x}", ~sequence); }

std::string VersionOf(const Object& object) {
  return object.versioned() ? SequenceId(object.sequence()) : "null";
}

std::string Numbered(std::string_view id, std::uint64_t number) {
  std::string numbered(id);
  PutBigEndian64(numbered, number);
  return numbered;
}

std::vector<std::string> ChunksOf(const Blob& blob) {
  std::vector<std::string> ids;
  while (blob.chunk_bytes() > 0 && ids.size() * blob.chunk_bytes() < blob.size())
    ids.push_back(Numbered(blob.id(), ids.size()));
  return ids;
}

std::string MakeReference(std::string_view bucket, std::uint64_t unique) {
  return Numbered(std::string(bucket) + '/', unique);
}

std::string ReferenceKey(Table table, const Blob& blob) {
  return RowKey(table, blob.id()) + blob.reference();
}

std::string ReferenceGroupOf(std::string_view key) {
  return std::string(key.substr(0, key.size() - sizeof(std::uint64_t)));
}

FileStatus CheckBucketName(std::string_view name) {
  const auto only = [name](std::string_view allowed) {
    return name.find_first_not_of(allowed) == name.npos;
  };
  const std::string bounded = fmt::format(".{}.", name);
  const bool is_address = only("0123456789.") && std::ranges::count(name, '.') == 3;
  if (name.size() >= 3 && name.size() <= 63 && only("abcdefghijklmnopqrstuvwxyz0123456789.-") &&
      !is_address && !bounded.contains("..") && !bounded.contains(".-") &&
      !bounded.contains("-.")) {
    return {};
  }
  return Refuse(
      {"InvalidBucketName"},
      "A bucket's name must be a host name of 3 to 63 lowercase letters, digits, '-' and '.'.");
}

FileStatus CheckKey(std::string_view key) {
  if (key.size() > kKeyBytesMax)
    return Refuse({"KeyTooLongError"}, "A key may have at most 1024 bytes.");
  if (key.contains('\0') || !utf8::IsValid(key))
    return Refuse({"InvalidURI"}, "A key must be UTF-8 without null characters.");
  return {};
}

FileStatus CheckPath(std::string_view key) {
  for (std::size_t depth = 1; !key.empty(); ++depth) {
    const std::string_view name = text::Cut(key, '/');
    if (!name.empty() && name != "." && name != ".." && depth <= kDepthMax) continue;
    return Refuse(kInvalidArgument,
                  "A path in a tree bucket has at most 128 names, and none is empty, '.' or '..'.");
  }
  return {};
}

}  // namespace coterie::files
