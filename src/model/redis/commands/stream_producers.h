#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/commands/objects.h"
#include "model/redis/rdb/value.h"

namespace coterie::redis::ordered {

/// What XADD IDMP remembers of a stream's producers to detect their retries: for each, a queue of
/// its latest idempotent IDs. Every change writes the summary record and every use reads it, so one
/// guard covers the rest. Expired IDs are ignored at once and erased by later additions.
class StreamProducers {
 public:
  using Summary = rdb::Stream::Idempotence::Summary;

  /// Requires: the key holds a stream.
  StreamProducers(Objects& objects, std::string_view key);

  const Summary& summary() const { return summary_; }
  /// Other limits make it forget all IDs.
  void SetSummary(const Summary& summary);

  /// The entry that the producer has added under that idempotent ID.
  std::optional<StreamId> Find(std::string_view producer, std::string_view name) const;
  /// Requires: Find returns nothing.
  void Remember(std::string_view producer, std::string_view name, StreamId id);
  void CountDuplicate();

  struct Tracked {
    std::int64_t producers = 0, ids = 0;
  };
  Tracked CountTracked() const;

  rdb::Stream::Idempotence Dump() const;
  void Restore(const rdb::Stream::Idempotence& dumped);

 private:
  /// A producer's IDs have the numbers from `first` to before `end`, and expire in that order.
  struct Queue {
    std::uint64_t first = 0, end = 0;
    std::int64_t until_ms = 0;  ///< when the last one expires
  };
  struct Item {
    std::int64_t until_ms = 0;
    StreamId id;
    std::string name;
  };

  std::string RecordOf(char kind, std::string_view producer, std::string_view rest) const;
  static Queue DecodeQueue(std::string_view bytes);
  static Item DecodeItem(std::string_view bytes);
  Item ItemAt(std::string_view producer, std::uint64_t number) const;
  /// Erases the IDs beyond the size limit and a few expired ones, and stores the queue.
  void Trim(std::string_view producer, Queue queue);
  /// Trims the next producers in rotation, so that those which have stopped go too.
  void Sweep();
  void WriteSummary();

  KvTransaction& kv_;
  const std::string prefix_;
  const std::int64_t now_ms_;
  Summary summary_;
  std::string swept_;  ///< the producer that Sweep visited last
};

/// The idempotent ID of IDMPAUTO: Redis's hash of the pairs of fields and values, in any order.
std::string IdempotentIdOf(Words fields);
/// The ID that the same entry has if it was stored in format version 11.
std::string LegacyIdempotentIdOf(Words fields);

}  // namespace coterie::redis::ordered
