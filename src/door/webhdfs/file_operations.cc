#include "door/webhdfs/file_operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <set>

#include "base/coding.h"
#include "base/text.h"
#include "model/files/checksum.h"
#include "service/files/file_edits.h"
#include "service/files/reader.h"

namespace coterie::door::webhdfs {
namespace {

constexpr std::size_t kOwnerBytesMax = 256;

FileResult<std::uint32_t> ParsePermission(std::string_view octal) {
  const auto bits = text::ParseUnsigned(octal, 8);
  if (bits && *bits <= 01777) return static_cast<std::uint32_t>(*bits);
  return Refuse(kInvalidArgument, "The permission must be an octal number from 0 to 1777.");
}

AsyncReply ChangeAttributes(Request* request, const FileAttributes* changes, PathAccess needs) {
  if (request->bucket.empty()) co_return Refuse(kInvalidRequest, "The root has no attributes.");
  const Path path = PathOf(*request, kPutObject, needs);
  COT_CO_TRY(co_await Transact(request->service, SetAttributes, &path, changes));
  co_return Reply();
}

/// HDFS's default file checksum: the MD5 of each block's MD5 of the CRCs of its pieces.
class BlockChecksums {
 public:
  void Update(std::string_view bytes) {
    while (!bytes.empty()) {
      const std::string_view piece = bytes.substr(0, kBytesPerCrc - size_ % kBytesPerCrc);
      bytes.remove_prefix(piece.size());
      piece_.Update(piece);
      size_ += piece.size();
      if (size_ % kBytesPerCrc == 0) EndPiece();
      if (size_ % kBlockBytes == 0) EndBlock();
    }
  }

  json::Object Finish() {
    if (size_ % kBytesPerCrc != 0) EndPiece();
    if (size_ % kBlockBytes != 0) EndBlock();
    // Hadoop digests its whole buffer, which starts with 32 bytes and doubles.
    blocks_.resize(std::bit_ceil(std::max<std::size_t>(blocks_.size(), 32)));
    const std::uint64_t piece_bytes = size_ == 0 ? 0 : kBytesPerCrc;
    const std::uint64_t crcs = size_ > kBlockBytes ? kBlockBytes / kBytesPerCrc : 0;
    const std::string bytes =
        fmt::format("{:08x}{:016x}{}", piece_bytes, crcs, Hex(ChecksumOf("md5", blocks_)));
    return {{"algorithm",
             fmt::format("MD5-of-{}MD5-of-{}CRC32{}", crcs, piece_bytes, size_ == 0 ? "" : "C")},
            {"bytes", bytes},
            {"length", bytes.size() / 2}};
  }

 private:
  static constexpr std::uint64_t kBytesPerCrc = 512;

  void EndPiece() { block_.Update(std::exchange(piece_, Checksum("crc32c")).Finish()); }
  void EndBlock() { blocks_ += std::exchange(block_, Checksum("md5")).Finish(); }

  std::uint64_t size_ = 0;
  Checksum piece_{"crc32c"};
  Checksum block_{"md5"};
  std::string blocks_;
};

}  // namespace

FileStatus SetInitialPermission(Request& request, std::uint32_t fallback, Object& object) {
  const std::string& octal = request.query["permission"];
  COT_ASSIGN(const std::uint32_t bits, octal.empty() ? fallback : ParsePermission(octal));
  object.mutable_attributes()->set_permission(bits);
  return {};
}

AsyncReply SetOwner(Request* request) {
  FileAttributes changes;
  changes.set_owner(request->query["owner"]);
  changes.set_group(request->query["group"]);
  const std::size_t longest = std::max(changes.owner().size(), changes.group().size());
  if (longest == 0 || longest > kOwnerBytesMax)
    co_return Refuse(kInvalidArgument, "The request needs an owner or a group of up to 256 bytes.");
  const Caller& caller = request->caller;
  const PathAccess needs{
      .owner_only = true,
      .superuser_only = (!changes.owner().empty() && changes.owner() != caller.user()) ||
                        (!changes.group().empty() && !caller.IsInGroup(changes.group()))};
  co_return co_await ChangeAttributes(request, &changes, needs);
}

AsyncReply SetPermission(Request* request) {
  const std::string& octal = request->query["permission"];
  COT_CO_ASSIGN(const std::uint32_t bits, ParsePermission(octal.empty() ? "755" : octal));
  FileAttributes changes;
  changes.set_permission(bits);
  co_return co_await ChangeAttributes(request, &changes, {.owner_only = true});
}

AsyncReply SetTimes(Request* request) {
  FileAttributes changes;
  for (const auto& [name, set] : {std::pair{"modificationtime", &FileAttributes::set_modified_ms},
                                  {"accesstime", &FileAttributes::set_accessed_ms}}) {
    const std::string& given = request->query[name];
    if (given.empty() || given == "-1") continue;
    const auto ms = text::ParseUnsigned(given);
    if (!ms || *ms > INT64_MAX)
      co_return Refuse(kInvalidArgument, "A time must be -1, or milliseconds since 1970.");
    (changes.*set)(*ms);
  }
  co_return co_await ChangeAttributes(
      request, &changes, {.file = PathAccess::kWrite, .directory = PathAccess::kWrite});
}

AsyncReply ConcatFiles(Request* request) {
  std::vector<Path> sources;
  std::set<std::string> keys;
  std::string_view rest = request->query["sources"];
  do {
    const bool absolute = rest.starts_with('/');
    const auto [bucket, key] = SplitPath(text::Cut(rest, ','));
    if (!absolute || !keys.insert(key).second)
      co_return Refuse(kInvalidArgument, "The sources must be distinct absolute paths.");
    sources.push_back(request->caller.MovedFrom(bucket, key));
    sources.back().needs.file = PathAccess::kRead;
  } while (!rest.empty());
  const Path path = PathOf(*request, kPutObject, {.file = PathAccess::kWrite});
  COT_CO_TRY(co_await Transact(request->service, Concatenate, &path, &sources));
  co_return Reply();
}

AsyncReply TruncateFile(Request* request) {
  const auto size = text::ParseUnsigned(request->query["newlength"]);
  if (!size) co_return Refuse(kInvalidArgument, "The new length must be a number of bytes.");
  const Path path = PathOf(*request, kPutObject, {.file = PathAccess::kWrite});
  COT_CO_TRY(co_await Truncate(request->service, &path, *size, request->http.memory()));
  co_return Field("boolean", true);
}

AsyncReply GetFileChecksum(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindFile(request));
  if (!IsSet(*request, "data")) co_return Redirect(*request);
  Service& service = *request->service;
  const Object& file = *entry.object;
  COT_CO_ASSIGN(const Transfer transfer,
                co_await service.AdmitTransfer(request->http.memory(), entry.bucket.redundancy(),
                                               file.size(), file.ByteSizeLong()));
  BlockChecksums checksums;
  for (ObjectReader reader(service, file, 0, file.size());;) {
    COT_CO_ASSIGN(const std::string piece, co_await reader.Next());
    if (piece.empty()) co_return Field("FileChecksum", checksums.Finish());
    checksums.Update(piece);
    co_await runtime::Yield(service.world().executor());
  }
}

}  // namespace coterie::door::webhdfs
