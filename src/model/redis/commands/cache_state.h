#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "model/redis/commands/access_table.h"
#include "model/redis/commands/cache_settings.h"
#include "model/redis/words/words.h"

namespace coterie::redis::ordered {

class Objects;

inline constexpr std::string_view kOutOfMemory =
    "OOM command not allowed when used memory > 'maxmemory'.";
/// Whether a full database refuses the command.
bool AddsData(const Command& command, Words words);

/// What each record counts toward maxmemory beside its name and value.
inline constexpr std::int64_t kStoredRecordBytes = 48;
/// The name of a setting record with the number of keys that were ever evicted, in decimal.
inline constexpr std::string_view kEvictedKeysSetting = "evicted-keys";

/// How one command or EXEC uses keys. It lasts through all attempts of the job.
struct JobAccesses {
  bool no_touch = false;    ///< CLIENT NO-TOUCH
  std::size_t attempt = 0;  ///< the accesses of this attempt so far
  std::size_t counted = 0;  ///< the most of any attempt; these raise no frequency again
};

/// What commands on one replica of the Redis model know of its memory and of the use of its keys.
/// None of it is stored or logged. Accesses are also encoded as events, which the owner sends to
/// the other replicas.
class CacheState {
 public:
  explicit CacheState(Instant now) : accesses(now) {}

  /// `table_bytes_max` bounds the table while the policy needs it. Otherwise it is small.
  void Configure(const CacheSettings& settings, std::size_t table_bytes_max);
  const CacheSettings& settings() const { return settings_; }

  /// Records the keys that a command has just used. Reads nothing.
  void NoteCommand(Objects& objects, const Command& command, Words words);
  /// For a key that the running command has read, but does not name.
  void NoteRead(Objects& objects, std::string_view key);
  /// For an existing string that GET or MGET has read without a view. `expires`: it has a TTL.
  void NoteStringRead(std::string_view key, bool expires);
  /// Whether NoteCommand needs Objects::modified_keys.
  bool counts_only_changes() const {
    return settings_.policy.order == EvictionOrder::kLeastRecentlyModified;
  }
  void NoteRemoval(std::string_view key);

  struct Events {
    std::string encoded;
    bool complete = true;  ///< false: later ones were dropped
  };
  bool has_events() const { return !events_.encoded.empty(); }
  Events TakeEvents();
  /// Applies another replica's. False: they are malformed from some point on.
  bool ApplyEvents(std::string_view encoded);

  AccessTable accesses;
  /// Called when has_events() becomes true. It must not change this object.
  std::function<void()> on_events;
  std::uint64_t used_bytes = 0;
  /// used_bytes is over the limit, and eviction cannot change that.
  bool out_of_memory = false;

 private:
  enum class Event : std::uint8_t {
    kUsed,
    kUsedVolatile,
    kRemoved,
    kFlushed,
    kIdleTime,
    kFrequency,
  };
  void Apply(Event event, AccessTable::Hash hash, std::uint64_t value);
  void Record(Event event, AccessTable::Hash hash, std::uint64_t value = 0);
  void NoteKey(Objects& objects, const Command& command, std::string_view key);
  void NoteRestore(Words words);

  CacheSettings settings_;
  Events events_;
  std::size_t events_bytes_max_ = 0;
};

}  // namespace coterie::redis::ordered
