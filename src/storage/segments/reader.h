#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/buffer.h"
#include "runtime/scope.h"
#include "runtime/semaphore.h"
#include "runtime/world.h"
#include "storage/nonblocking_read.h"
#include "storage/read_ahead.h"
#include "storage/segments/format.h"

namespace coterie::storage::segments {

/// Reads extents into pooled buffers and verifies them. It keeps no file open between reads.
class Reader {
 public:
  /// The newest `cache_bytes` of what was read stay in memory, and as much may be read ahead.
  Reader(runtime::World& world, std::string dir, std::size_t cache_bytes);

  /// Follows nonblocking_read.h and read_ahead.h. The misses of one attempt are fetched together.
  /// The file must exist during the call. Errors: kCorruptState and kIo, which raise kStateDamaged;
  /// kNoDescriptors, if it blocks.
  Result<Buffer> Read(const Extent& extent);
  /// Reads from the files, off the reactor, with one result for each extent. It waits for
  /// descriptors, and raises nothing.
  runtime::Task<std::vector<Result<Buffer>>> Load(std::vector<Extent> extents);

 private:
  struct Fetch;
  using FetchPtr = std::shared_ptr<Fetch>;
  struct Place {
    std::weak_ptr<Fetch> fetch;
    std::size_t index = 0;
  };

  void Add(const FetchPtr& fetch, const Extent& extent);
  FetchPtr Enqueue(const ReadAttempts& attempts, const Extent& extent);
  runtime::Task<void> Run(FetchPtr fetch);
  void OnLoaded(FetchPtr fetch);
  void Cache(FetchPtr fetch);
  /// Returns false at the read-ahead limit.
  bool ReadAhead(ReadAheadCall& call, const Extent& extent);
  void EndReadAhead(FetchPtr fetch);

  runtime::World& world_;
  const std::string dir_;
  const std::size_t cache_bytes_;
  // A fetch lives while it runs, is in cached_ or ahead_, or is held by a request.
  std::map<Extent, Place> places_;
  std::size_t sweep_at_ = 0;
  std::deque<FetchPtr> cached_;
  std::size_t cached_bytes_ = 0;
  std::deque<FetchPtr> ahead_;  // not yet used to their end; the oldest is first
  std::size_t ahead_bytes_ = 0;
  FetchPtr gathering_;  // it starts once the running attempt has ended
  runtime::Semaphore threads_;
  runtime::Scope scope_;
};

}  // namespace coterie::storage::segments
