#include "service/files/writer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/contains.h"
#include "model/files/checksum.h"
#include "model/files/confinement.h"
#include "model/files/redundancy.h"
#include "runtime/at_once.h"
#include "service/files/chunk_index.h"
#include "service/files/rebuild.h"
#include "storage/chunks/erasure.h"
#include "storage/chunks/mutants.h"

#include "base/coding.h"

namespace coterie::files {
namespace {

using chunks::kFrameDataBytes;

/// A whole number of stripes under every redundancy.
constexpr std::uint32_t kChunkBytes = 96u << 20;
/// For each chunk of an upload.
constexpr Duration kUploadLease = std::chrono::hours(6);

/// Fails if the collector has begun with the blob, or an object has it.
Task<FileStatus> CheckLease(Metadata* metadata, std::string blob) {
  COT_CO_ASSIGN(const auto garbage, co_await metadata->Get<Garbage>(RowKey(Table::kGarbage, blob)));
  if (garbage && !garbage->collecting()) co_return FileStatus();
  co_return Refuse({"RequestTimeout"},
                   "The upload took too long, or held up the drain of a node, and was ended.");
}

/// A backup has the lease of an upload that was in progress, but not its chunks.
std::unexpected<FileError> RestoredDuringUpload() {
  return Refuse(kUnavailable, "File storage was restored or dropped during the upload.");
}

/// Without a `lease`, the upload is over.
Status PutLease(Metadata& metadata, std::string_view blob, std::optional<Duration> lease) {
  // Also for an upload that has just filled the disk, whose chunks must go again.
  metadata.rows.AllowWhenFull(RowKey(Table::kGarbage));
  Garbage garbage;
  garbage.set_due_ms(metadata.now_ms + lease.value_or(Duration()) / 1ms);
  garbage.set_collecting(!lease);
  garbage.set_uploading(true);
  return metadata.Put(RowKey(Table::kGarbage, blob), garbage);
}

Task<FileStatus> EndLease(Metadata* metadata, std::string blob) {
  COT_CO_TRY(co_await CheckLease(metadata, blob));
  co_return PutLease(*metadata, blob, std::nullopt);
}

Task<FileStatus> RecordChunk(Metadata* metadata, std::string id, const Chunk* chunk, bool first) {
  const std::string blob = id.substr(0, kIdBytes);
  if (!first) COT_CO_TRY(co_await CheckLease(metadata, blob));
  COT_CO_TRY(PutLease(*metadata, blob, kUploadLease));
  for (const Fragment& fragment : chunk->fragments())
    COT_CO_TRY(IndexFragment(*metadata, id, fragment));
  co_return metadata->Put(RowKey(Table::kChunks, id), *chunk);
}

/// Records the size, and unlists the fragments with these IDs. A drain may have changed the others.
Task<FileResult<Chunk>> CorrectChunk(Metadata* metadata, std::string id, std::uint32_t size,
                                     const std::vector<std::uint64_t>* failed) {
  COT_CO_ASSIGN(const auto row, co_await metadata->Get<Chunk>(RowKey(Table::kChunks, id)));
  if (!row) {
    COT_CO_TRY(co_await CheckLease(metadata, id.substr(0, kIdBytes)));
    co_return RestoredDuringUpload();
  }
  Chunk chunk = *row;
  chunk.set_size(size);
  RemoveFragments(chunk,
                  [failed](const Fragment& one) { return RangeContains(*failed, one.id()); });
  COT_CO_TRY(co_await RecordChunk(metadata, id, &chunk, false));
  co_return chunk;
}

/// Writes one chunk. Nothing is kept for a retry: a fragment that fails is rebuilt from the others.
class ChunkWriter {
 public:
  ChunkWriter(Service& service, std::string id) : service_(service), id_(std::move(id)) {}
  std::uint32_t data_cells() const { return chunk_.redundancy().data(); }
  bool full() const { return size_ == kChunkBytes; }

  /// Nodes that cannot create their fragment, as with full disks, are replaced by others.
  Task<FileStatus> Open(const Bucket* bucket, std::uint64_t expected, bool first) {
    chunk_.set_size(static_cast<std::uint32_t>(std::min<std::uint64_t>(expected, kChunkBytes)));
    chunk_.add_buckets(bucket->name());
    *chunk_.mutable_confined_to() = bucket->confined_to();
    std::vector<NodeId> usable = AllowedNodes();
    std::ranges::partition(usable, [this](NodeId node) { return node == service_.self(); });
    for (;; first = false) {
      spare_ = usable;
      const std::vector<FragmentRequest> requests = PlaceOnSpares(bucket->redundancy());
      COT_CO_TRY(CheckEnough());
      // The row comes before the files, so that no node takes them for garbage.
      COT_CO_TRY(co_await Transact(&service_, RecordChunk, id_, &chunk_, first));
      pipelines_.clear();
      for (const FragmentRequest& request : requests) pipelines_.emplace_back(service_, request);
      const auto open_one = [this](std::size_t i) { return pipelines_[i].Open(); };
      co_await runtime::ForEachAtOnce(&service_.world().executor(), pipelines_.size(),
                                      pipelines_.size(), &open_one);
      if (std::ranges::none_of(pipelines_, &Pipeline::failed)) co_return FileStatus();
      for (std::size_t i = 0; i < requests.size(); ++i) {
        if (!pipelines_[i].failed()) continue;
        for (const Fragment& one : requests[i].fragments()) std::erase(usable, NodeId(one.node()));
      }
    }
  }

  /// `cells`: full frames, but for the chunk's last.
  Task<void> Append(std::vector<std::string> cells) {
    COT_ASSERT(!cells.empty() && cells.size() <= data_cells());
    const std::size_t bytes = (cells.size() - 1) * kFrameDataBytes + cells.back().size();
    size_ += bytes;
    COT_ASSERT(size_ <= kChunkBytes);
    if (data_cells() > 1) {
      if (bytes < data_cells() * kFrameDataBytes) cells = Equalized(cells);
      cells.resize(WidthOf(chunk_.redundancy()));
      chunks::CompleteStripe(cells, data_cells(), pipelines_.size());
    }
    for (std::uint32_t role = 0; role < pipelines_.size(); ++role) {
      chunks::AppendChecksums(cells[role], {id_, role, stripe_});
      co_await pipelines_[role].Append(std::move(cells[role]));
    }
    ++stripe_;
  }

  Task<FileStatus> Seal() {
    COT_ASSERT(size_ > 0 && durable_ == 0);
    const auto seal = [this](std::size_t i) { return SealPipeline(i); };
    co_await runtime::ForEachAtOnce(&service_.world().executor(), pipelines_.size(),
                                    pipelines_.size(), &seal);
    std::vector<std::uint32_t> failed;
    std::vector<std::uint64_t> failed_ids;
    for (int index = chunk_.fragments_size() - 1; index >= 0; --index) {
      if ((durable_ >> index & 1) != 0) continue;
      failed.push_back(index);
      failed_ids.push_back(chunk_.fragments(index).id());
    }
    if (failed.empty() && chunk_.size() == size_) co_return FileStatus();
    COT_CO_ASSIGN(chunk_, co_await Transact(&service_, CorrectChunk, id_, size_, &failed_ids));
    // A node after the one that failed in a pipeline is tried again.
    spare_ = AllowedNodes();
    for (const NodeId holder : HoldersOf(chunk_)) std::erase(spare_, holder);
    while (!failed.empty() && !spare_.empty() &&
           std::cmp_greater_equal(chunk_.fragments_size(), data_cells())) {
      const NodeId target = TakeSpare();
      if (target == NodeId()) break;
      FileResult<Chunk> rebuilt = co_await RebuildFragment(&service_, id_, failed.back(), target);
      if (!rebuilt) continue;
      chunk_ = std::move(*rebuilt);
      failed.pop_back();
    }
    co_return CheckEnough();
  }

 private:
  std::vector<NodeId> AllowedNodes() const {
    return KeepAllowed(*service_.directory().map(), chunk_.confined_to(), service_.OpenNodes());
  }

  /// Returns the request of each pipeline.
  std::vector<FragmentRequest> PlaceOnSpares(Redundancy redundancy) {
    // Without a node for any parity, replicas tolerate as many losses as the code would.
    if (spare_.size() <= redundancy.data()) redundancy.set_data(1);
    *chunk_.mutable_redundancy() = redundancy;
    chunk_.clear_fragments();
    std::vector<FragmentRequest> requests;
    for (std::uint32_t index = 0; index < WidthOf(redundancy) && !spare_.empty(); ++index) {
      const NodeId node = TakeSpare();
      if (node == NodeId()) break;
      Fragment& fragment = *chunk_.add_fragments();
      fragment.set_index(index);
      fragment.set_node(node.value);
      fragment.set_id(service_.world().random().Next());
      if (index == 0 || data_cells() > 1) {
        requests.push_back(RequestFor(service_, id_, chunk_, fragment));
      } else {
        *requests.front().add_fragments() = fragment;
      }
    }
    COT_ASSERT(std::cmp_less_equal(chunk_.fragments_size(), kWidthMax));
    return requests;
  }

  /// 0: the spare nodes have left the chunk's data centers meanwhile.
  NodeId TakeSpare() {
    const NodeId node =
        ChooseNodeFor(*service_.directory().map(), chunk_, spare_, HoldersOf(chunk_));
    std::erase(spare_, node);
    return node;
  }

  FileStatus CheckEnough() const {
    const std::uint32_t needed = FragmentsToAcknowledge(chunk_.redundancy());
    if (HoldersOf(chunk_).size() >= needed) return {};
    return Refuse(
        kUnavailable,
        fmt::format("The data needs {} nodes{} that are up and have free disk space, and got {}.",
                    needed, chunk_.confined_to().empty() ? "" : " in the bucket's data centers",
                    HoldersOf(chunk_).size()));
  }

  std::vector<std::string> Equalized(const std::vector<std::string>& cells) const {
    std::string all;
    for (const std::string& cell : cells) all += cell;
    const std::size_t each = (all.size() + data_cells() - 1) / data_cells();
    all.resize(each * data_cells());
    std::vector<std::string> equal(data_cells());
    for (std::size_t i = 0; i < equal.size(); ++i) equal[i] = all.substr(i * each, each);
    return equal;
  }

  Task<void> SealPipeline(std::size_t i) {
    const std::uint32_t durable = co_await pipelines_[i].Seal();
    durable_ |= durable;
  }

  Service& service_;
  const std::string id_;
  Chunk chunk_;
  std::vector<NodeId> spare_;
  std::vector<Pipeline> pipelines_;  // one for all replicas, or one for each fragment of a code
  std::uint32_t size_ = 0;
  std::uint32_t stripe_ = 0;
  std::uint32_t durable_ = 0;
};

/// Cuts a body into frames, and computes its digests.
class Framer {
 public:
  Framer(Service& service, Body& body) : service_(service), body_(body) {
    if (!body.checksum_algorithm.empty()) body.digests[body.checksum_algorithm];
    for (const auto& [algorithm, value] : body.digests) work_->sums.emplace_back(algorithm);
  }
  std::uint64_t size() const { return size_; }

  /// "" at the end.
  Task<FileResult<std::string>> Next() {
    // One byte more than is declared, to reach the end of the body.
    const std::uint64_t room =
        std::min<std::uint64_t>(body_.size.value_or(INT64_MAX) - size_, kFrameDataBytes - 1) + 1;
    std::string& frame = work_->frame = net::UninitializedBuffer(room, chunks::kFrameTrailerBytes);
    std::size_t filled = 0;
    for (std::size_t read = 1; read > 0 && filled < room; filled += read) {
      COT_CO_ASSIGN(read, co_await body_.Read(std::span(frame).subspan(filled)));
    }
    frame.resize(filled);
    size_ += filled;
    if (body_.size && (filled < room ? size_ != *body_.size : size_ > *body_.size)) {
      co_return Refuse(kIncompleteBody, "The body does not have the declared length.");
    }
    const auto update = [work = work_] {
      for (Checksum& sum : work->sums) sum.Update(work->frame);
    };
    if (filled <= kInlineBytesMax) {
      update();
    } else {
      const auto permit = co_await service_.store().pool().Acquire(1);
      co_await service_.world().Offload(update);
    }
    co_return std::move(frame);
  }

  FileStatus Finish() {
    auto sum = work_->sums.begin();
    for (auto& [algorithm, value] : body_.digests) value = sum++->Finish();
    return body_.Verify();
  }

 private:
  struct Work {
    std::vector<Checksum> sums;
    std::string frame;
  };
  Service& service_;
  Body& body_;
  const std::shared_ptr<Work> work_ = std::make_shared<Work>();
  std::uint64_t size_ = 0;
};

Task<FileStatus> WriteBlob(Service* service, const Bucket* bucket, Body* body, Blob* blob) {
  const std::uint64_t generation = service->generation();
  Framer framer(*service, *body);
  COT_CO_ASSIGN(std::string frame, co_await framer.Next());
  // Rows are not confined with their bucket.
  if (frame.size() <= kInlineBytesMax && bucket->confined_to().empty())
    blob->set_data(std::exchange(frame, {}));
  for (std::uint64_t number = 0; !frame.empty(); ++number) {
    if (number == 0) blob->set_id(service->NewId());
    blob->set_chunk_bytes(kChunkBytes);
    ChunkWriter chunk(*service, Numbered(blob->id(), number));
    COT_CO_TRY(co_await chunk.Open(bucket, body->size.value_or(INT64_MAX) - number * kChunkBytes,
                                   number == 0));
    std::vector<std::string> cells;
    while (!frame.empty() && !chunk.full()) {
      cells.push_back(std::move(frame));
      if (cells.size() == chunk.data_cells()) co_await chunk.Append(std::exchange(cells, {}));
      COT_CO_ASSIGN(frame, co_await framer.Next());
    }
    if (!cells.empty()) co_await chunk.Append(std::move(cells));
    COT_CO_TRY(co_await chunk.Seal());
  }
  if (blob->chunk_bytes() != 0 && service->generation() != generation)
    co_return RestoredDuringUpload();
  blob->set_size(framer.size());
  // The bytes are either in chunks, which the ID names, or all in the blob itself.
  COT_ASSERT(blob->data().size() == (blob->id().empty() ? blob->size() : 0));
  co_return framer.Finish();
}

void SetDigests(Body& body, std::uint64_t size, Object& object) {
  object.set_size(size);
  object.set_etag(Hex(body.digests["md5"]));
  object.set_checksum_algorithm(body.checksum_algorithm);
  if (!body.checksum_algorithm.empty()) object.set_checksum(body.digests[body.checksum_algorithm]);
}

}  // namespace

// The chunks of the source may have the widest code.
std::size_t CopiedBody::buffered() const {
  return std::min<std::uint64_t>(2 * source_bytes_, kWidthMax * chunks::kFrameBytes);
}

Task<FileResult<std::size_t>> CopiedBody::Read(std::span<char> into) {
  if (taken_ == piece_.size()) {
    COT_CO_ASSIGN(piece_, co_await reader_.Next());
    taken_ = 0;
  }
  const std::size_t copied = piece_.copy(into.data(), into.size(), taken_);
  taken_ += copied;
  co_return copied;
}

Task<FileResult<Object>> StoreBody(Service* service, const Bucket* bucket, Body* body) {
  const std::uint64_t bytes = body->size.value_or(UINT64_MAX);
  Transfer transfer{.buffers = net::ReserveIn(body->memory)};
  if (bytes > kInlineBytesMax || !bucket->confined_to().empty()) {
    COT_CO_ASSIGN(transfer, co_await service->AdmitTransfer(body->memory, bucket->redundancy(),
                                                            bytes, body->buffered()));
  } else if (const std::size_t held = bytes + body->buffered(); !transfer.buffers.TryAdmit(held)) {
    COT_CO_TRY(co_await service->Reserve(&transfer.buffers, held));
  }
  Object object;
  Blob& blob = *object.add_blobs();
  if (const FileStatus written = co_await WriteBlob(service, bucket, body, &blob); !written) {
    co_await AbandonBlob(service, blob);
    co_return std::unexpected(written.error());
  }
  SetDigests(*body, blob.size(), object);
  co_return object;
}

Task<FileResult<Object>> DigestBody(Service* service, const Bucket* bucket, Body* body) {
  COT_CO_ASSIGN(const Transfer transfer,
                co_await service->AdmitTransfer(body->memory, bucket->redundancy(),
                                                body->size.value_or(UINT64_MAX), body->buffered()));
  Framer framer(*service, *body);
  for (;;) {
    COT_CO_ASSIGN(const std::string frame, co_await framer.Next());
    if (frame.empty()) break;
  }
  COT_CO_TRY(framer.Finish());
  Object object;
  SetDigests(*body, framer.size(), object);
  co_return object;
}

Task<FileStatus> CommitBlob(Metadata* metadata, Blob* blob, bool embed) {
  if (blob->chunk_bytes() != 0) {
    COT_CO_TRY(co_await CheckLease(metadata, blob->id()));
    if (COT_FILES_MUTANT(kKeepGarbageRow)) co_return metadata->ScheduleCollection(blob->id(), 10s);
    co_return metadata->rows.Remove(RowKey(Table::kGarbage, blob->id()));
  }
  if (blob->size() <= (embed ? kEmbeddedBytesMax : 0)) co_return FileStatus();
  blob->set_id(metadata->service.NewId());
  co_return metadata->rows.Put(RowKey(Table::kInline, blob->id()),
                               std::exchange(*blob->mutable_data(), {}));
}

Task<void> AbandonBlob(Service* service, Blob blob) {
  if (blob.chunk_bytes() != 0) std::ignore = co_await Transact(service, EndLease, blob.id());
}

}  // namespace coterie::files
