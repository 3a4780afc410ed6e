#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "runtime/sync.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "storage/engine.h"
#include "storage/engine_home.h"

namespace coterie::storage {

/// One Engine that many owners share, so that each costs a few records and not a database: an owner
/// has regions, which are prefixes of its keys. A home is an owner's; it begins and switches
/// regions as a directory's home does generations, and what it hands out are Engines as any.
///
/// All owners are flushed together: who asks while a flush is under way waits for one that began
/// later, and shares it. After a crash the Engine holds a prefix of all owners' batches in the
/// order in which they were written, so an owner that finds its newest region finds what it put
/// there before it switched.
class EngineSpace {
 public:
  /// Opens, or creates, the Engine in `dir` and removes the regions that crashes left behind.
  /// Errors: kCorruptState, and the Engine's own.
  static runtime::Task<Result<std::unique_ptr<EngineSpace>>> Open(runtime::World& world,
                                                                  EngineFactory factory,
                                                                  std::string dir);
  /// The same with an Engine that is open.
  static Result<std::unique_ptr<EngineSpace>> Over(runtime::World& world,
                                                   std::unique_ptr<Engine> engine);
  /// A key of the shared Engine as its owner knows it.
  static std::string_view WithoutRegion(std::string_view key);
  /// After every home and every Engine that came of it.
  ~EngineSpace();

  /// The owners with a state, ascending.
  std::vector<std::uint64_t> owners() const;
  /// One at a time for each owner.
  std::unique_ptr<EngineHome> HomeOf(std::uint64_t owner);
  /// What the owner has, beside its home; null: nothing.
  std::unique_ptr<Engine> Find(std::uint64_t owner);
  /// An empty Engine in the place of what the owner has, of which nobody may hold any. Errors: the
  /// Engine's.
  Result<std::unique_ptr<Engine>> Replace(std::uint64_t owner);
  /// Forgets all that these owners have, durably. Their Engines must be gone.
  runtime::Task<Status> Remove(std::vector<std::uint64_t> owners);

 private:
  friend class RegionEngine;
  friend class RegionHome;
  using Region = std::uint32_t;

  EngineSpace(runtime::World& world, std::unique_ptr<Engine> engine);
  Status LoadDirectory();
  Status FindRegions();
  Status Write(Batch batch, std::vector<ValueRest> rests = {});
  runtime::Task<Status> Flush();
  Region Begin(std::uint64_t owner);
  std::vector<Region> RegionsOf(std::uint64_t owner) const;
  Status MakeCurrent(std::uint64_t owner, Region region);
  /// Removes the owner's regions but its current one.
  Status RemoveOthers(std::uint64_t owner);
  Status RemoveAll(std::uint64_t owner);

  const std::unique_ptr<Engine> engine_;
  std::map<std::uint64_t, Region> current_;
  std::set<std::pair<std::uint64_t, Region>> regions_;  // all that have been begun, by owner
  Region next_ = 1;                                     // none is given twice by one process
  std::uint64_t written_ = 0;                           // batches
  std::uint64_t durable_ = 0;                           // of them
  bool flushing_ = false;
  runtime::Notification flushed_;
};

}  // namespace coterie::storage
