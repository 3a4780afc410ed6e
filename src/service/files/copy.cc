#include "service/files/copy.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/contains.h"
#include "model/files/redundancy.h"
#include "service/files/encryption_header.h"
#include "service/files/references.h"
#include "storage/chunks/mutants.h"

namespace coterie::files {
namespace {

/// Whether a copy is encrypted does not depend on its source.
void KeepHeaders(const Object& source, Object& copy) {
  google::protobuf::RepeatedPtrField<Pair> headers;
  for (const Pair& header : source.headers()) {
    if (header.name() != kEncryptionHeader) *headers.Add() = header;
  }
  for (const Pair& header : copy.headers()) {
    if (header.name() == kEncryptionHeader) *headers.Add() = header;
  }
  *copy.mutable_headers() = std::move(headers);
}

constexpr int kSourceReadsMax = 5;
/// A copy of an object with more blobs or chunks is rewritten as one blob. That keeps the
/// transaction small, and resets the count of blobs that limits appends.
constexpr int kSharedRowsMax = 1000;

/// What a copy has computed from the bytes of its source, outside any transaction.
struct SourceRead {
  Object source;
  Object stored;  ///< as from StoreBody, or without a blob, as from DigestBody
};

/// The outcome of one transaction. Without `copy` it wrote nothing, and the source has to be read.
struct CopyAttempt {
  Object source;
  std::optional<Object> copy{};
  Bucket destination{};
  bool shares = false;  ///< only the digests are missing
};

std::string AlgorithmOf(const CopyRequest& request, const Object& source) {
  return request.checksum_algorithm.empty() ? source.checksum_algorithm()
                                            : request.checksum_algorithm;
}

/// An append keeps the sequence number, and changes the size.
bool HasSameBytes(const Object& a, const Object& b) {
  return (a.sequence() == b.sequence() && a.size() == b.size() && a.etag() == b.etag()) ||
         COT_FILES_MUTANT(kCopyUnchecked);
}

/// The size, ETag and checksum of a copy, which is never a multipart object. nullopt: they have to
/// be computed from the bytes.
std::optional<Object> KnownDigests(const Object& source, const std::string& algorithm) {
  if (source.etag().contains('-') || source.composite() || algorithm != source.checksum_algorithm())
    return std::nullopt;
  Object digests;
  digests.set_size(source.size());
  digests.set_etag(source.etag());
  digests.set_checksum_algorithm(algorithm);
  if (!algorithm.empty()) digests.set_checksum(source.checksum());
  return digests;
}

using ChunkRows = std::vector<std::pair<std::string, Chunk>>;

/// The rows of the chunks that `destination` has to be added to. nullopt: they cannot be shared.
Task<FileResult<std::optional<ChunkRows>>> PlanSharing(Metadata* metadata, const Entry* source,
                                                       const Bucket* destination) {
  const Object& object = *source->object;
  if (object.size() <= kInlineBytesMax || object.blobs_size() > kSharedRowsMax)
    co_return std::nullopt;
  ChunkRows rows;
  if (source->bucket.name() == destination->name()) co_return rows;
  if (!std::ranges::equal(source->bucket.confined_to(), destination->confined_to()))
    co_return std::nullopt;
  std::vector<std::string> keys;
  for (const Blob& blob : object.blobs()) {
    for (const std::string& id : ChunksOf(blob)) keys.push_back(RowKey(Table::kChunks, id));
  }
  if (std::ssize(keys) > kSharedRowsMax) co_return std::nullopt;
  if (keys.empty()) co_return rows;
  COT_CO_ASSIGN(const auto values, co_await metadata->rows.GetMany(keys));
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!values[i]) co_return std::nullopt;
    COT_CO_ASSIGN(Chunk chunk, ParseChunk(*values[i]));
    if (!IsSame(chunk.redundancy(), destination->redundancy())) co_return std::nullopt;
    // A chunk without labels gets all of them later, from the references.
    if (!chunk.buckets().empty() && !RangeContains(chunk.buckets(), destination->name()))
      rows.emplace_back(keys[i], std::move(chunk));
  }
  co_return rows;
}

/// `digests` has no blob.
Task<FileResult<Object>> CommitShared(Metadata* metadata, const Write* write, Entry source,
                                      Object digests, ChunkRows rows) {
  Object copy = write->attributes;
  copy.MergeFrom(digests);
  bool first_copy = false;
  for (Blob& blob : *source.object->mutable_blobs()) {
    Blob& shared = *copy.add_blobs() = blob;
    shared.clear_part();
    shared.clear_checksum();
    if (blob.id().empty()) continue;
    COT_CO_TRY(AddReference(*metadata, write->path.bucket, shared));
    if (!blob.reference().empty()) continue;
    COT_CO_TRY(AddReference(*metadata, source.bucket.name(), blob));
    first_copy = true;
  }
  // Before the destination is read, which may be this row.
  if (first_copy) COT_CO_TRY(metadata->Put(source.row, *source.object));
  for (auto& [key, chunk] : rows) {
    chunk.add_buckets(write->path.bucket);
    std::sort(chunk.mutable_buckets()->begin(), chunk.mutable_buckets()->end());
    COT_CO_TRY(metadata->Put(key, chunk));
  }
  COT_CO_ASSIGN(const Entry entry, co_await CheckWrite(metadata, write, true));
  co_return co_await Install(metadata, &entry, write->path.key, std::move(copy), write->event);
}

/// Gives `digests` the bytes of a blob that has no chunks.
Task<FileResult<Object>> WithSmallBlob(Metadata* metadata, Object digests, const Blob* source) {
  Blob& blob = *digests.add_blobs();
  blob.set_size(source->size());
  blob.set_data(source->data());
  if (source->id().empty()) co_return digests;
  COT_CO_ASSIGN(auto bytes, co_await metadata->rows.Get(RowKey(Table::kInline, source->id())));
  if (!bytes) co_return Refuse(kUnavailable, "The bytes of the source are missing.");
  blob.set_data(std::move(*bytes));
  co_return digests;
}

/// `read` null: the source has not been read yet.
Task<FileResult<CopyAttempt>> TryCopy(Metadata* metadata, const CopyRequest* request,
                                      const SourceRead* read) {
  COT_CO_ASSIGN(const Entry entry, co_await FindSource(metadata, &request->source));
  const Object& source = *entry.object;
  CopyAttempt attempt{.source = source, .destination = entry.bucket};
  Write write = request->write;
  write.event = "s3:ObjectCreated:Copy";
  if (request->keep_headers) KeepHeaders(source, write.attributes);
  if (request->keep_tags) *write.attributes.mutable_tags() = source.tags();
  std::optional<Object> stored = KnownDigests(source, AlgorithmOf(*request, source));
  if (read != nullptr && HasSameBytes(read->source, source)) stored = read->stored;
  if (write.path.bucket != entry.bucket.name()) {
    const Path unguarded{write.path.bucket};
    COT_CO_ASSIGN(attempt.destination, co_await LoadBucket(metadata, &unguarded));
  }
  if (stored && stored->blobs().empty() && source.blobs_size() == 1 &&
      source.blobs(0).chunk_bytes() == 0 && attempt.destination.confined_to().empty()) {
    COT_CO_ASSIGN(stored, co_await WithSmallBlob(metadata, *stored, &source.blobs(0)));
  }
  if (stored && !stored->blobs().empty()) {
    COT_CO_ASSIGN(attempt.copy, co_await CommitWrite(metadata, &write, &*stored));
    co_return attempt;
  }
  COT_CO_ASSIGN(std::optional<ChunkRows> rows,
                co_await PlanSharing(metadata, &entry, &attempt.destination));
  attempt.shares = rows && !write.append;
  if (attempt.shares && stored) {
    COT_CO_ASSIGN(attempt.copy,
                  co_await CommitShared(metadata, &write, entry, *stored, std::move(*rows)));
  } else {
    COT_CO_TRY(co_await CheckWrite(metadata, &write, false));
  }
  co_return attempt;
}

}  // namespace

Task<FileResult<Entry>> FindSource(Metadata* metadata, const CopySource* source) {
  COT_CO_ASSIGN(Entry entry, co_await FindVersion(metadata, &source->path, source->version));
  if (entry.object->delete_marker()) co_return NoSuchKey();
  if (source->condition) COT_CO_TRY(source->condition(&*entry.object));
  co_return entry;
}

Task<FileResult<CopyResult>> CopyObject(Service* service, const CopyRequest* request) {
  std::optional<SourceRead> read;
  for (int reads = 0;; ++reads) {
    const SourceRead* const known = read ? &*read : nullptr;
    FileResult<CopyAttempt> attempt = co_await Transact(service, TryCopy, request, known);
    const bool used =
        read && attempt && attempt->copy && HasSameBytes(read->source, attempt->source);
    if (read && !used && !read->stored.blobs().empty())
      co_await AbandonBlob(service, read->stored.blobs(0));
    if (!attempt) co_return std::unexpected(attempt.error());
    if (attempt->copy) co_return CopyResult{std::move(attempt->source), std::move(*attempt->copy)};
    if (reads == kSourceReadsMax)
      co_return Refuse(kSlowDown, "The source was replaced each time that it was being copied.");
    CopiedBody body(*service, request->memory, attempt->source, 0, attempt->source.size());
    body.checksum_algorithm = AlgorithmOf(*request, attempt->source);
    Task<FileResult<Object>> reading = attempt->shares
                                           ? DigestBody(service, &attempt->destination, &body)
                                           : StoreBody(service, &attempt->destination, &body);
    COT_CO_ASSIGN(Object stored, co_await std::move(reading));
    read = SourceRead{attempt->source, std::move(stored)};
  }
}

}  // namespace coterie::files
