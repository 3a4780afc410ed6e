#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/cache_state.h"
#include "service/redis/cache/access_reports.h"
#include "service/redis/cache/victim_picker.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {

/// Keeps one shard of the Redis model within its bounds: the leader removes keys whose deadline has
/// passed, and evicts keys while the shard is over its part of maxmemory. Both go through the queue
/// of the clients' writes. See README.md.
class Cache {
 public:
  /// `jobs` owns it.
  explicit Cache(RaftJobs& jobs);

  /// Brings the state that commands use up to date. Null: the replica has the etcd model, or is
  /// gone.
  CacheState* Refresh();
  /// The keyspace was dropped and created again.
  void Reset();
  AccessReports& reports() { return reports_; }
  /// Whether the job reports idle times or frequencies, and so should Collect the reports first.
  bool AsksForAccesses(const Job& job) const;

  /// Whether replies to writes must wait for AwaitRoom. That keeps writers from outrunning
  /// eviction.
  bool IsBehind();
  runtime::Task<void> AwaitRoom();
  /// One step of the eviction job. Its progress counts only evicted keys.
  runtime::Task<Result<runtime::JobStep>> EvictSome();

  /// One step of the expiry job, on the deadline index. Requires: this node leads.
  runtime::Task<Result<runtime::JobStep>> ExpireSome();
  /// Adds the keys of the deadline index that have a TTL.
  runtime::Task<Status> CountDeadlines(ExpiringKeys* found, Instant deadline);
  /// Whether all keys have key records, as of the last Refresh.
  bool converted() const { return converted_; }

 private:
  /// A position in a range of records, which stays valid while they change.
  struct RecordCursor {
    KeyRange range;
    std::string next = {};
    bool done = false;
    std::size_t bytes = 0;  ///< of the names that it has returned
  };
  struct ListedRecord {
    std::string name;
    std::uint64_t expires_at_ms = 0;  ///< only of a record of the deadline index
  };
  /// Appends up to about `max` records.
  runtime::Task<Status> ReadPage(RecordCursor* cursor, std::size_t max,
                                 std::vector<ListedRecord>* records);
  bool SettingsChanged(const kv::Store& store) const;
  void ReadSettings(const kv::Store& store);
  void Measure(const kv::Store& store);
  bool CanFreeMemory() const;

  // eviction.cc
  struct Victim {
    std::string key;
    AccessTable::Coldness coldness = 0;  ///< when it was picked
  };
  struct Eviction;
  /// Keys that the policy may evict, in the order of a scan that goes round.
  struct Sweep {
    std::optional<RecordCursor> cursor;  ///< nullopt: between two laps
    std::size_t ranges_begun = 0;
    kv::Revision began_at = 0;
    std::deque<std::string> keys;  ///< read, and not yet considered
    VictimPicker picker;
    /// For volatile-ttl, by their own deadlines: hashes that the index lists under the earlier
    /// deadline of a field.
    std::multimap<std::uint64_t, std::string> postponed;

    void Postpone(std::uint64_t expires_at_ms, std::string key);
    /// Moves the postponed keys that expire by then to `keys`.
    void Reach(std::uint64_t deadline_ms);
  };
  /// False: the lap is over.
  runtime::Task<Result<bool>> ReadCandidates(std::shared_ptr<Sweep> sweep, std::size_t max);
  runtime::Task<Result<std::vector<Victim>>> PickVictims(std::size_t wanted);
  runtime::Task<Result<std::size_t>> Evict(std::vector<Victim> victims);
  runtime::Task<Result<runtime::JobStep>> FreeMemory();

  // deadline_expiry.cc
  /// Removes what is due of the keys of these index records. Returns how many it has changed.
  runtime::Task<Result<std::size_t>> RemoveDue(std::vector<ListedRecord> records);

  RaftJobs& jobs_;
  runtime::World& world_;
  CacheState state_;
  runtime::MemoryCharge table_memory_;
  Instant settings_until_ = Instant::min();  // then they are read again
  kv::Revision settings_revision_ = 0;
  bool converted_ = false;

  // As of the last Refresh.
  kv::Revision revision_ = 0;
  std::uint64_t keys_ = 0;
  std::int64_t deadlines_ = 0;
  bool has_garbage_ = false;
  std::uint64_t limit_ = 0;      // of this shard; 0: none
  std::uint64_t excess_ = 0;     // bytes over it
  std::uint64_t tolerated_ = 0;  // writers wait while the excess is greater
  Term tolerated_in_;

  kv::Revision exhausted_at_ = 0;  // the policy found no key then; 0: it has found one since
  std::shared_ptr<Sweep> sweep_;
  std::uint64_t uncounted_evictions_ = 0;
  bool eviction_failed_ = false;
  bool more_fields_ = false;         // the present step of expiry has left fields of a hash
  std::int64_t deadlines_left_ = 0;  // by the last step of expiry, if none had been added
  runtime::Notification over_limit_;
  runtime::Notification freed_;
  AccessReports reports_;
};

}  // namespace coterie::redis::ordered
