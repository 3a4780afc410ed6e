#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "runtime/jobs.h"
#include "storage/segments/engine.h"

namespace coterie::storage::segments {

/// Removes dead segments, and rewrites mostly dead ones. Samples choose the files, so a deletion
/// costs no bookkeeping. Safety does not rest on them: a chosen file is checked value by value.
class Collector {
 public:
  explicit Collector(SegmentEngine& engine);

  /// Runs until it meets damage. `orphans` are files that the index does not name.
  runtime::Task<void> Run(std::set<std::uint64_t> orphans);
  /// Values may have died.
  void Wake();

 private:
  /// A partly dead file whose number of live samples has not fallen since some time.
  struct Candidate {
    int live = 0;
    Instant since;
  };
  struct LiveValues {
    Batch batch;
    std::vector<ValueRest> rests;
    std::uint64_t bytes = 0;
  };

  runtime::Task<Status> Pass();
  /// The entry's value, if its key still points to it.
  Result<std::optional<Value>> FindLive(const IndexEntry& entry) const;
  Result<int> CountLiveSamples(std::uint64_t file) const;
  bool ShouldCollect(std::uint64_t file, int live);
  runtime::Task<Result<IndexBlock>> BlockFrom(std::uint64_t file, std::uint64_t offset) const;
  runtime::Task<Result<bool>> HasSpaceToRewrite(std::uint64_t file) const;
  bool IsDiskFull() const { return world_.conditions().Holds(ConditionKind::kDiskFull); }
  Result<LiveValues> ReadLive(const IndexBlock& block) const;
  /// Writes the live values again and retires the file, if there is space for them.
  runtime::Task<Status> Collect(std::uint64_t file, runtime::Job* job, std::size_t files_left);
  runtime::Task<Status> RemoveRetired();

  SegmentEngine& engine_;
  runtime::World& world_;
  bool pass_wanted_ = true;
  bool spared_garbage_ = false;  // the last pass has left a file that a full disk would not keep
  runtime::Notification woken_;
  std::map<std::uint64_t, Candidate> candidates_;
  /// Files to which only views and the durable state may still point.
  std::map<std::uint64_t, std::weak_ptr<Segment>> retired_;
  std::size_t unflushed_ = 0;  // of them, since the last flush
};

}  // namespace coterie::storage::segments
