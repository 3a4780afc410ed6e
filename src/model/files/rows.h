#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "files/files.pb.h"
#include "model/files/error.h"

// The keys of the metadata keyspace, and the rules for names. README.md has the layout.
namespace coterie::files {

inline constexpr std::size_t kKeyBytesMax = 1024;
inline constexpr std::size_t kDepthMax = 128;
inline constexpr int kPartsMax = 10'000;
/// Of a blob, a directory or an upload.
inline constexpr std::size_t kIdBytes = 16;
/// Up to this size an object's bytes are in its own row, and up to the next in a second one.
inline constexpr std::size_t kEmbeddedBytesMax = 4u << 10;
inline constexpr std::size_t kInlineBytesMax = 64u << 10;

/// The second byte of a key. The first is 1, which no grant on a bucket's name covers.
enum class Table : char {
  kBuckets = 'b',
  kChunks = 'c',
  kEvents = 'e',
  kGarbage = 'g',
  kInline = 'i',
  kIndexedNodes = 'l',
  kChunksByNode = 'n',
  kObjects = 'o',
  kParts = 'p',
  kRestored = 'r',
  kReferences = 's',
  kTrash = 't',
  kUploads = 'u',
  kVersions = 'v',
  kReleased = 'x',  ///< after kReferences, so that a restore brings those back first
};
std::string RowKey(Table table, std::string_view rest = "");
/// The `rest` of RowKey.
inline std::string_view RestOf(std::string_view row) { return row.substr(2); }
/// Of the objects, versions or uploads of a bucket.
std::string BucketPrefix(Table table, std::string_view bucket);
/// Of the entries of a directory; `directory` "": of a flat bucket.
std::string DirectoryPrefix(std::string_view bucket, std::string_view directory);
/// Of the versions or uploads of a key. A version's row ends with its ID, so the newest is first.
std::string KeyPrefix(Table table, std::string_view bucket, std::string_view key);
std::string SequenceId(std::uint64_t sequence);
/// As S3 shows it.
std::string VersionOf(const Object& object);
/// `id` followed by a number, in their order: a blob's chunk, a chunk's frame, or an upload's part.
std::string Numbered(std::string_view id, std::uint64_t number);
/// The IDs of a blob's chunks.
std::vector<std::string> ChunksOf(const Blob& blob);
/// A value for Blob::reference. Those of one bucket are next to each other.
std::string MakeReference(std::string_view bucket, std::uint64_t unique);
/// The row of a shared blob's reference, in kReferences or kReleased.
std::string ReferenceKey(Table table, const Blob& blob);
/// What the keys of the references of the same blob and bucket begin with.
std::string ReferenceGroupOf(std::string_view key);

/// Errors: InvalidBucketName.
FileStatus CheckBucketName(std::string_view name);
/// Errors: KeyTooLongError, InvalidURI.
FileStatus CheckKey(std::string_view key);
/// The further rules of a tree bucket. Error InvalidArgument.
FileStatus CheckPath(std::string_view key);

/// Error kCorruptState.
template <class Message>
Result<Message> ParseRow(const std::string& bytes) {
  Message message;
  if (!message.ParseFromString(bytes))
    return Fail(ErrorCode::kCorruptState, "a row of file metadata");
  return message;
}
template <class Message>
Result<std::optional<Message>> ParseRow(const std::optional<std::string>& bytes) {
  if (!bytes) return std::nullopt;
  return ParseRow<Message>(*bytes);
}

}  // namespace coterie::files
