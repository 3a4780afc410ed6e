#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/scope.h"
#include "runtime/sync.h"
#include "storage/engine.h"
#include "storage/segments/pending.h"
#include "storage/segments/reader.h"
#include "storage/segments/writer.h"
#include "storage/write_stall.h"

namespace coterie::storage::segments {

class Collector;

struct Options {
  /// Whether a large value of this key goes to a segment now. Until it has returned true, the
  /// directory is that of the inner engine alone.
  std::function<bool(std::string_view key)> separates;
  /// With so much waiting for the disk, clients' writes are delayed; with twice that, all stop.
  std::size_t pending_bytes_max = 32u << 20;
};

/// An Engine that appends large values to segment files, and keeps pointers to them and all other
/// records in an inner Engine (README.md). Keys must sort before kIndexPrefix. It refuses merges.
/// Deleted values are reclaimed without a request, and overwritten ones after Reclaim.
class SegmentEngine final : public Engine {
 public:
  /// Errors: kCorruptState (a segment is missing), and those of the inner engine.
  static runtime::Task<Result<std::unique_ptr<SegmentEngine>>> Open(runtime::World* world,
                                                                    EngineFactory inner,
                                                                    std::string dir,
                                                                    Options options);
  ~SegmentEngine() override;

  Status Write(Batch batch) override { return WriteShared(std::move(batch), {}); }
  Status WriteShared(Batch batch, std::vector<ValueRest> rests) override;
  Result<std::optional<std::string>> Get(std::string_view key, const ReadView* view) const override;
  std::unique_ptr<ReadView> View() const override;
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const ReadView* view) const override;
  std::unique_ptr<Iterator> IterateHeads(std::string lower, std::string upper,
                                         const ReadView* view) const override;
  runtime::Task<Status> Flush() override;
  void Reclaim(std::string_view lower, std::string_view upper) override;
  /// Segments count only for the whole engine.
  std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const override;

  /// The ScrubPass of the segments. The engine must outlive it.
  runtime::Task<Status> Scrub(ScrubPace pace);
  /// The directory of the segments.
  const std::string& dir() const { return dir_; }

 private:
  friend class Collector;
  SegmentEngine(runtime::World& world, std::unique_ptr<Engine> inner, std::string dir,
                Options options, SegmentSet segments, std::uint64_t last_file);

  bool IsSeparated(std::string_view key, std::size_t value_bytes) const;
  void PutPending(std::string key, std::string head, Buffer rest);
  Overlay CurrentOverlay() const { return {{open_, syncing_}, segments_}; }
  /// Reads no segment.
  Result<std::optional<Value>> Find(std::string_view key, const ReadView* view) const;
  enum class Search { kAtOrAfter, kAtOrBefore };
  /// The block of a file's index that begins nearest to `offset`; empty if there is none.
  Result<IndexBlock> FindBlock(std::uint64_t file, std::uint64_t offset, Search search) const;
  std::vector<std::uint64_t> FileNumbers() const;
  SegmentSet& MutableSegments();
  std::uint64_t SegmentBytes() const;
  std::size_t PendingBytes() const;

  // commit.cc
  bool IsCommitDue() const;
  runtime::Task<void> CommitLoop();
  Status StorePointers(const std::vector<IndexBlock>& blocks);
  /// Waits until the inner engine has all batches that were written before the call.
  runtime::Task<Status> Commit();
  void UpdateStall();

  runtime::World& world_;
  const std::unique_ptr<Engine> inner_;
  const std::string dir_;
  const Options options_;
  // Readers share these three, so a writer first copies the one that it changes if it is shared.
  std::shared_ptr<SegmentSet> segments_;
  std::shared_ptr<PendingChanges> open_;  // takes new batches; null: there are none
  std::shared_ptr<const PendingChanges> syncing_;
  // Counts of the batches that have been pending.
  std::uint64_t written_ = 0;
  std::uint64_t awaited_ = 0;
  std::uint64_t committed_ = 0;
  Status health_ = Ok();
  runtime::Notification work_;
  runtime::Notification progress_;
  EnginePressure pressure_;
  std::uint64_t stalls_ = 0;
  mutable Reader reader_;
  Writer writer_;
  const std::unique_ptr<Collector> collector_;
  const std::shared_ptr<const Metrics::Source> metrics_;
  runtime::Scope scope_;
};

}  // namespace coterie::storage::segments
