#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/redis/commands/kv.h"
#include "model/redis/commands/stream_id.h"

namespace coterie::redis::ordered {

/// One consumer group of a stream: how far it has read, its consumers, and which of them has which
/// entry that nobody has acknowledged. A delivery and an acknowledgement change the records of that
/// entry, its consumer and (a delivery) the group, not the stream's; all that is read is guarded.
class StreamGroup {
 public:
  struct State {
    static constexpr std::int64_t kUnknown = -1;
    StreamId last;                 ///< delivered
    std::int64_t read = kUnknown;  ///< entries that it was given, as far as that can be known
  };
  struct Consumer {
    std::int64_t seen_ms = 0;
    std::uint64_t pending = 0;
  };
  struct Delivery {
    std::string consumer;
    std::int64_t at_ms = 0;
    std::uint64_t times = 1;
  };

  /// Of the stream at `key`, with that name. What it refers to outlives it.
  StreamGroup(KvTransaction& kv, std::string_view key, std::string_view name)
      : kv_(kv), key_(key), name_(name) {}
  /// Those of a stream, by name.
  static std::vector<std::string> NamesOf(KvTransaction& kv, std::string_view key);

  /// Not guarded, unlike all else.
  bool exists() const { return kv_.Peek(GroupRecord(key_, name_)).has_value(); }
  /// nullopt: there is no such group.
  std::optional<State> state() const;
  void SetState(const State& state);
  void Destroy();

  std::optional<Consumer> Find(std::string_view consumer) const;
  /// By name.
  std::vector<std::pair<std::string, Consumer>> Consumers() const;
  /// It was heard of; makes it if there is none. True: it did.
  bool See(std::string_view consumer, std::int64_t now_ms);
  /// What it had is nobody's any more: how many entries that were.
  std::uint64_t Remove(std::string_view consumer);

  std::optional<Delivery> Find(StreamId id) const;
  using Pending = std::vector<std::pair<StreamId, Delivery>>;
  /// Up to `max` (0: all) from `first` to `last` that are not acknowledged.
  Pending Between(StreamId first, StreamId last, std::size_t max) const;
  /// The same of one consumer. It looks at what others have, too, until it has seen all of its own.
  Pending Of(std::string_view consumer, StreamId first, StreamId last, std::size_t max) const;
  /// The greatest id that is not acknowledged.
  std::optional<StreamId> LastPending() const;
  /// An entry is with that consumer now, whoever had it. Requires: See.
  void Deliver(StreamId id, const Delivery& delivery);
  /// Nobody has it any more. False: nobody had.
  bool Release(StreamId id);

 private:
  std::vector<KvTransaction::Entry> Scan(
      const KeyRange& range, std::size_t max,
      KvTransaction::From from = KvTransaction::From::kFirst) const;
  void Put(std::string_view consumer, const Consumer& state);
  /// Adds to how many a consumer has.
  void Count(std::string_view consumer, std::int64_t more);

  KvTransaction& kv_;
  const std::string_view key_, name_;
};

/// How many entries had been added when the one with this id was, itself included; kUnknown where
/// entries that were removed by hand make that unknowable.
std::int64_t EntriesUpTo(const StreamState& stream, std::int64_t size, StreamId id);
/// Whether an entry from `id` on was removed by hand, as far as is known.
bool HasGapFrom(const StreamState& stream, std::int64_t size, StreamId id);

}  // namespace coterie::redis::ordered
