#include "service/files/uploads.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/prefix_end.h"
#include "base/text.h"
#include "model/files/checksum.h"

#include "base/coding.h"
#include "service/files/permissions.h"

namespace coterie::files {
namespace {

constexpr std::uint64_t kPartBytesMin = 5u << 20;

std::string UploadKey(const Path& path, const std::string& upload) {
  return KeyPrefix(Table::kUploads, path.bucket, path.key) + upload;
}
std::string PartKey(std::string_view upload, std::uint64_t number) {
  return RowKey(Table::kParts, Numbered(upload, number));
}

Task<FileResult<Entry>> FindUpload(Metadata* metadata, const Path* path, std::string upload) {
  Entry entry;
  COT_CO_ASSIGN(entry.bucket, co_await LoadBucket(metadata, path));
  const bool checks = PermissionsApply(*path, entry.bucket);
  if (checks) {
    const Path unguarded{path->bucket, path->key, {}, path->caller, path->needs};
    COT_CO_ASSIGN(entry, co_await Locate(metadata, &unguarded, false));
  }
  COT_CO_ASSIGN(entry.object, co_await metadata->Get<Object>(UploadKey(*path, upload)));
  if (!entry.object)
    co_return Refuse(kNoSuchUpload,
                     "The specified upload does not exist. It may have been aborted or completed.");
  if (checks) COT_CO_TRY(CheckUploadPermissions(*path, entry, *entry.object));
  co_return entry;
}

std::unexpected<FileError> InvalidPart(std::uint32_t number) {
  return Refuse({"InvalidPart"},
                fmt::format("Part {} was not uploaded, or has another ETag or checksum.", number));
}

std::unexpected<FileError> InvalidPartOrder() {
  return Refuse({"InvalidPartOrder"}, "The parts must be in ascending order.");
}
std::unexpected<FileError> WrongObjectChecksum() {
  return Refuse({"BadDigest"}, "The checksum of the whole object does not match.");
}

/// Both values that S3 defines for one algorithm and a multipart object.
class UploadChecksum {
 public:
  explicit UploadChecksum(std::string_view algorithm)
      : algorithm_(algorithm), whole_(algorithm), part_(algorithm), composite_(algorithm) {}

  const std::string& algorithm() const { return algorithm_; }
  void Update(std::string_view bytes) {
    whole_.Update(bytes);
    part_.Update(bytes);
  }
  void EndPart() { composite_.Update(std::exchange(part_, Checksum(algorithm_)).Finish()); }
  /// Once.
  bool Matches(std::string_view stated) {
    return stated == whole_.Finish() || stated == composite_.Finish();
  }

 private:
  std::string algorithm_;
  Checksum whole_;
  Checksum part_;
  Checksum composite_;
};

Task<FileStatus> DigestPart(Service* service, const Bucket* bucket, const Object* part,
                            std::vector<UploadChecksum>* checksums,
                            const net::RequestMemory* memory) {
  COT_CO_ASSIGN(const Transfer transfer,
                co_await service->AdmitTransfer(memory, bucket->redundancy(), part->size()));
  for (ObjectReader reader(*service, *part, 0, part->size());;) {
    COT_CO_ASSIGN(const std::string piece, co_await reader.Next());
    if (piece.empty()) break;
    for (UploadChecksum& checksum : *checksums) checksum.Update(piece);
    co_await runtime::Yield(service->world().executor());
  }
  for (UploadChecksum& checksum : *checksums) checksum.EndPart();
  co_return FileStatus();
}

Task<FileResult<Object>> CommitPart(Metadata* metadata, const Path* path, std::string upload,
                                    Object part) {
  COT_CO_TRY(co_await FindUpload(metadata, path, upload));
  const std::string key = PartKey(upload, part.blobs(0).part());
  COT_CO_ASSIGN(const auto replaced, co_await metadata->Get<Object>(key));
  if (replaced) COT_CO_TRY(metadata->Discard(key, *replaced));
  COT_CO_TRY(co_await CommitBlob(metadata, part.mutable_blobs(0), false));
  part.set_modified_ms(metadata->now_ms);
  COT_CO_TRY(metadata->Put(key, part));
  co_return part;
}

/// Moves the blobs of the chosen parts into `object`, and gives it its size, ETag and checksum.
FileStatus Assemble(const Completion& completion, std::map<std::uint32_t, Object>& uploaded,
                    Object& object) {
  const std::string& algorithm = object.checksum_algorithm();
  std::string digests;
  std::string checksum;
  for (const Completion::Part& wanted : completion.parts) {
    const Blob* const last = object.blobs().empty() ? nullptr : &*object.blobs().rbegin();
    if (last != nullptr && wanted.number <= last->part()) return InvalidPartOrder();
    Object& part = uploaded[wanted.number];
    if (part.blobs().empty() || part.etag() != wanted.etag ||
        (!wanted.checksum.empty() && wanted.checksum != part.checksum()))
      return InvalidPart(wanted.number);
    if (last != nullptr && last->size() < kPartBytesMin)
      return Refuse({"EntityTooSmall"}, "Every part but the last must have at least 5 MiB.");
    digests += text::HexDecode(part.etag()).value_or("");
    Blob& blob = *object.add_blobs() = part.blobs(0);
    part.clear_blobs();
    object.set_size(object.size() + blob.size());
    if (algorithm.empty()) continue;
    blob.set_checksum(part.checksum());
    if (object.composite()) checksum += part.checksum();
    if (!object.composite())
      checksum = CombineCrcs(algorithm, checksum, part.checksum(), blob.size());
  }
  if (completion.size && *completion.size != object.size())
    return Refuse(kInvalidRequest, "The parts do not add up to the stated size of the object.");
  object.set_etag(fmt::format("{}-{}", Hex(ChecksumOf("md5", digests)), object.blobs_size()));
  object.set_checksum(object.composite() ? ChecksumOf(algorithm, checksum) : checksum);
  if (completion.checksum.empty() || completion.checksum == object.checksum()) return {};
  return WrongObjectChecksum();
}

}  // namespace

Task<FileResult<Object>> CreateUpload(Metadata* metadata, const Write* write) {
  COT_CO_TRY(co_await CheckWrite(metadata, write, false));
  Object upload = write->attributes;
  // The uploads of a key are listed in the order in which they began.
  upload.set_upload(fmt::format("{:012x}{}", metadata->now_ms, Hex(metadata->service.NewId())));
  upload.set_modified_ms(metadata->now_ms);
  COT_CO_TRY(metadata->Put(UploadKey(write->path, upload.upload()), upload));
  co_return upload;
}

Task<FileResult<Object>> UploadPart(Service* service, const Path* path, std::string upload,
                                    std::uint32_t number, Body* body) {
  COT_CO_ASSIGN(const Entry open, co_await Transact<kReadOnly>(service, FindUpload, path, upload));
  if (open.bucket.full()) co_return Refuse(kQuotaExceeded, "The bucket has reached its quota.");
  if (!open.object->checksum_algorithm().empty())
    body->checksum_algorithm = open.object->checksum_algorithm();
  COT_CO_ASSIGN(Object part, co_await StoreBody(service, &open.bucket, body));
  part.mutable_blobs(0)->set_part(number);
  FileResult<Object> committed = co_await Transact(service, CommitPart, path, upload, part);
  if (!committed) co_await AbandonBlob(service, part.blobs(0));
  co_return committed;
}

Task<FileResult<Parts>> ListParts(Metadata* metadata, const Path* path, std::string upload,
                                  std::uint32_t after, std::uint32_t limit) {
  COT_CO_ASSIGN(Entry open, co_await FindUpload(metadata, path, upload));
  Parts listed{.upload = std::move(*open.object), .bucket = std::move(open.bucket)};
  COT_CO_ASSIGN(const auto rows,
                co_await metadata->rows.Scan(PartKey(upload, after + 1ull),
                                             PrefixEnd(RowKey(Table::kParts, upload)), limit));
  for (const txn::Item& row : rows) {
    COT_CO_ASSIGN(Object part, ParseRow<Object>(row.value()));
    if (part.blobs_size() == 1) listed.parts.push_back(std::move(part));
  }
  co_return listed;
}

Task<FileResult<Object>> CompleteUpload(Metadata* metadata, const Completion* completion) {
  const Path& path = completion->write.path;
  COT_CO_ASSIGN(const Entry before, co_await Locate(metadata, &path, false));
  if (before.object && !completion->upload.empty() && before.object->upload() == completion->upload)
    co_return *before.object;
  COT_CO_ASSIGN(Parts open, co_await ListParts(metadata, &path, completion->upload, 0, kPartsMax));
  COT_CO_ASSIGN(const Entry entry, co_await CheckWrite(metadata, &completion->write, true));
  std::map<std::uint32_t, Object> uploaded;
  for (Object& part : open.parts) uploaded[part.blobs(0).part()].Swap(&part);
  COT_CO_TRY(Assemble(*completion, uploaded, open.upload));
  for (const auto& [number, part] : uploaded)
    COT_CO_TRY(metadata->Discard(PartKey(completion->upload, number), part));
  COT_CO_TRY(metadata->rows.Remove(UploadKey(path, completion->upload)));
  co_return co_await Install(metadata, &entry, path.key, std::move(open.upload),
                             "s3:ObjectCreated:CompleteMultipartUpload");
}

// CompleteUpload compares the same ETags, so it fails if a part is replaced after this has read it.
Task<FileStatus> VerifyUpload(Service* service, const Completion* completion,
                              std::map<std::string, std::string> stated,
                              const net::RequestMemory* memory) {
  if (stated.empty()) co_return FileStatus();
  const FileResult<Parts> open = co_await Transact<kReadOnly>(
      service, ListParts, &completion->write.path, completion->upload, 0, kPartsMax);
  // CompleteUpload tells a repeated request from one for an unknown upload.
  if (!open && open.error().code == kNoSuchUpload) co_return FileStatus();
  if (!open) co_return std::unexpected(open.error());
  std::vector<UploadChecksum> checksums;
  checksums.reserve(stated.size());
  for (const auto& [algorithm, value] : stated) checksums.emplace_back(algorithm);
  const auto number_of = [](const Object& part) { return part.blobs(0).part(); };
  std::uint32_t last = 0;
  for (const Completion::Part& wanted : completion->parts) {
    if (wanted.number <= std::exchange(last, wanted.number)) co_return InvalidPartOrder();
    const auto part = std::ranges::lower_bound(open->parts, wanted.number, {}, number_of);
    if (part == open->parts.end() || number_of(*part) != wanted.number ||
        part->etag() != wanted.etag)
      co_return InvalidPart(wanted.number);
    COT_CO_TRY(co_await DigestPart(service, &open->bucket, &*part, &checksums, memory));
  }
  for (UploadChecksum& checksum : checksums) {
    if (!checksum.Matches(stated[checksum.algorithm()])) co_return WrongObjectChecksum();
  }
  co_return FileStatus();
}

Task<FileStatus> AbortUpload(Metadata* metadata, const Path* path, std::string upload) {
  metadata->rows.AllowWhenFull("");
  COT_CO_ASSIGN(const Parts open, co_await ListParts(metadata, path, upload, 0, kPartsMax));
  for (const Object& part : open.parts)
    COT_CO_TRY(metadata->Discard(PartKey(upload, part.blobs(0).part()), part));
  co_return metadata->rows.Remove(UploadKey(*path, upload));
}

}  // namespace coterie::files
