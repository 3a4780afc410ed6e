#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "model/kv/layout.h"

// The Redis model of a Store: it keeps changed records in memory, writes them at checkpoints, and
// keeps history only for feeds. See redis_model.md.
namespace coterie::kv {

class Store;

/// The command that gives a store the Redis model. An empty store also gets a complete
/// LayoutRecord, and stays at revision 1. It is refused while the store has leases or is being
/// restored.
std::string EncodeSwitchToRedisModel();
bool HasRedisModel(const Store& store);

/// The letter X of a record whose name begins with "\0redis/X/"; '\0' for any other.
char SectionOf(std::string_view record);

/// The live records of a store, by section.
class RecordTotals {
 public:
  struct Sum {
    std::int64_t records = 0;
    std::int64_t bytes = 0;  ///< of their names and values
    friend bool operator==(const Sum&, const Sum&) = default;
  };
  Sum Of(char section) const;
  Sum all() const;
  /// Redis keys: key records, and the strings and headers of the shared layout.
  std::int64_t keys() const;

  void Add(std::string_view record, Sum change);
  void Add(const RecordTotals& other);
  void AppendTo(std::string& out) const;
  static std::optional<RecordTotals> Take(std::string_view& in);
  friend bool operator==(const RecordTotals&, const RecordTotals&) = default;

 private:
  static constexpr std::size_t kPlain = 26;  // after the sections 'a' to 'z'
  static constexpr std::size_t kOther = 27;
  std::array<Sum, kOther + 1> sums_{};
};
/// Null: the store has the etcd model, or is still counting what it held when it was switched.
const RecordTotals* TotalsOf(const Store& store);
/// Puts that this replica has applied since it was opened, in either model.
std::uint64_t AppliedPuts(const Store& store);
/// No setting of Redis has changed after this revision, in either model.
Revision SettingsRevision(const Store& store);

/// Whether old revisions and their events are stored, as they always are in the etcd model.
bool KeepsHistory(const Store& store);
/// The command that makes a store keep its history from now on, until a compaction has passed all
/// that its proposer can have read.
std::string EncodeKeepHistory();
/// Whether a reader of the history should propose that command before it reads on.
bool NeedsKeepHistory(const Store& store);

/// Keeps the current revision readable by Store::VisitSome until the result is destroyed or the
/// store loads a snapshot. It may outlive the store. Null in the etcd model.
std::shared_ptr<const void> PinRevision(const Store& store);

/// The writes of a batch of Redis commands, without comparisons. They are applied only if the store
/// is in the state that they were computed on, and then create a revision unless there are none.
/// The answer is a TxnResponse.
struct Effects {
  std::uint64_t id = 0;  ///< random, and not 0
  Revision after_revision = 0;
  /// The effects that must have been applied last; 0: `after_revision` was committed when it was
  /// read. A revision that is only expected may turn out to be that of another write.
  std::uint64_t after_id = 0;
  /// See AppendItem; each record once. In order while there is history.
  std::string_view items;
};
std::string EncodeEffects(const Effects& effects);
/// nullopt: the command is another. Views are into `command`.
std::optional<Effects> DecodeEffects(std::string_view command);

/// Begins a checkpoint unless one is in progress, and writes about `records_max` of its records.
/// True: it is not complete yet. Errors: as StateMachine::Checkpoint.
Result<bool> CheckpointSome(Store& store, std::size_t records_max);
struct CheckpointStats {
  std::size_t dirty_records = 0;  ///< changed, and only in memory
  std::size_t dirty_bytes = 0;
  std::uint64_t written_records = 0;  ///< from memory to the engine, since the store was opened
  bool complete = false;              ///< all records are resident
};
CheckpointStats CheckpointStatsOf(const Store& store);

}  // namespace coterie::kv
