#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/redis/commands/objects.h"
#include "model/redis/commands/stream_id.h"

namespace coterie::redis::ordered {

/// One consumer group of a stream: how far it has read, its consumers, and which of them has which
/// entry that nobody has acknowledged. A delivery and an acknowledgement change the records of that
/// entry, its consumer and (a delivery) the group, not the stream's; all that is read is guarded.
class StreamGroup {
 public:
  static constexpr std::int64_t kNever = -1;

  struct State {
    static constexpr std::int64_t kUnknown = -1;
    StreamId last;                 ///< delivered
    std::int64_t read = kUnknown;  ///< entries that it was given, as far as that can be known
  };
  struct Consumer {
    std::int64_t seen_ms = 0;
    std::uint64_t pending = 0;
    std::int64_t active_ms = kNever;  ///< when it was last given an entry
    /// The encoded IDs of a few of its pending entries, in any order. Each of the others has an
    /// OwnerRecord. nullopt: its entries are not indexed.
    std::optional<std::string> listed = {};
  };
  struct Delivery {
    std::string consumer;
    std::int64_t at_ms = 0;
    std::uint64_t times = 1;
    /// Not 0: XNACK has released the entry, so it has no consumer and no time. This is its place
    /// among such entries.
    std::uint64_t released = 0;
  };

  /// Of the stream at `key`, with that name. What it refers to outlives it.
  StreamGroup(Objects& objects, std::string_view key, std::string_view name)
      : kv_(objects.kv()),
        owner_(objects.IdentityOf(key)),
        name_(name),
        indexes_owners_(objects.HasKeyRecord(key) && objects.Find(key).packed()) {}
  /// Those of a stream, by name.
  static std::vector<std::string> NamesOf(Objects& objects, std::string_view key);

  /// Not guarded, unlike all else.
  bool exists() const { return kv_.Peek(GroupRecord(owner_, name_)).has_value(); }
  /// nullopt: there is no such group.
  std::optional<State> state() const;
  void SetState(const State& state);
  void Destroy();

  std::optional<Consumer> Find(std::string_view consumer) const;
  /// By name.
  std::vector<std::pair<std::string, Consumer>> Consumers() const;
  /// Notes a request of the consumer, and creates the consumer if needed. True: it was created.
  /// `active`: it was given entries that it has to acknowledge.
  bool See(std::string_view consumer, std::int64_t now_ms, bool active = false);
  void Put(std::string_view consumer, const Consumer& state);
  /// What it had is nobody's any more: how many entries that were.
  std::uint64_t Remove(std::string_view consumer);

  std::optional<Delivery> Find(StreamId id) const;
  using Pending = std::vector<std::pair<StreamId, Delivery>>;
  /// Up to `max` (0: all) from `first` to `last` that are not acknowledged.
  Pending Between(StreamId first, StreamId last, std::size_t max) const;
  /// The same of one consumer. Without an index, it passes the entries of other consumers too.
  Pending Of(std::string_view consumer, StreamId first, StreamId last, std::size_t max) const;
  /// The greatest id that is not acknowledged.
  std::optional<StreamId> LastPending() const;
  /// An entry is with that consumer now, whoever had it. Requires: See.
  void Deliver(StreamId id, const Delivery& delivery);
  /// Nobody has it any more. False: nobody had.
  bool Release(StreamId id);

  /// Makes an entry pending without a consumer, behind the others of that kind.
  void Disown(StreamId id, std::uint64_t times);
  /// Up to `max` pending entries that `exists` accepts and that were delivered by `until_ms`, the
  /// disowned ones first and then the oldest. The first call builds an index by time.
  Pending Idle(std::int64_t until_ms, std::size_t max, const std::function<bool(StreamId)>& exists);
  std::uint64_t CountDisowned() const { return claim_state().released; }

 private:
  /// Stored only for groups with which XNACK or XREADGROUP CLAIM was used.
  struct ClaimState {
    bool ordered = false;  ///< each pending entry also has an OrderRecord
    std::uint64_t released = 0, last_release = 0;
  };

  std::vector<KvTransaction::Entry> Scan(
      const KeyRange& range, std::size_t max,
      KvTransaction::From from = KvTransaction::From::kFirst) const;
  /// Adds an entry to those of the delivery's consumer or to the released ones, or removes it.
  void Assign(StreamId id, const Delivery& delivery, bool adds);
  /// Of, for a consumer with an index. Requires: `max` > 0.
  Pending IndexedOf(std::string_view consumer, std::string_view listed, StreamId first,
                    StreamId last, std::size_t max) const;
  ClaimState claim_state() const;
  void SetClaimState(const ClaimState& state);
  /// What the records of this group of one kind begin with.
  std::string Prefix(char kind) const;
  std::string OrderRecord(StreamId id, const Delivery& delivery) const;
  std::string OwnerRecord(std::string_view consumer, StreamId id) const;

  KvTransaction& kv_;
  const Identity owner_;
  const std::string_view name_;
  /// Whether a consumer without pending entries gets an index. Version 11 would not maintain it,
  /// and never gets a packed stream.
  const bool indexes_owners_;
};

/// One more delivery. XNACK FATAL sets the highest count, which stays.
inline std::uint64_t NextDeliveryCount(std::uint64_t times) {
  return times < std::numeric_limits<std::int64_t>::max() ? times + 1 : times;
}

/// How many entries had been added when the one with this id was, itself included; kUnknown where
/// entries that were removed by hand make that unknowable.
std::int64_t EntriesUpTo(const StreamState& stream, std::int64_t size, StreamId id);
/// Whether an entry from `id` on was removed by hand, as far as is known.
bool HasGapFrom(const StreamState& stream, std::int64_t size, StreamId id);

}  // namespace coterie::redis::ordered
