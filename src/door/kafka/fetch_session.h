#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "door/kafka/protocol/errors.h"
#include "door/kafka/protocol/messages.h"

namespace coterie::door::kafka {

/// What a consumer follows and what it has been told [KIP-227], as a pure state machine.
///
/// A partition is pending while a fetch must read it. It stops being so once the consumer has all
/// its records and knows its offsets; from then on its driver watches it, and calls Changed.
class FetchSession {
 public:
  static constexpr std::int32_t kOpens = 0;
  static constexpr std::int32_t kCloses = -1;
  /// Names a partition of this session, and never another.
  using Key = std::uint64_t;
  /// By name before version 13, and by ID from then on.
  struct TopicName {
    std::string name;
    Uuid id{};
    friend auto operator<=>(const TopicName&, const TopicName&) = default;
  };

  /// `full` is the request that opens it. All its partitions are pending.
  FetchSession(const FetchRequest& full, int version);

  /// Takes an incremental request. An error changes nothing.
  KafkaError Continue(const FetchRequest& request, int version);
  /// Of the next request.
  std::int32_t epoch() const { return epoch_; }
  std::size_t size() const { return partitions_.size(); }
  /// An estimate of its memory, with that of its watches.
  std::size_t bytes() const { return bytes_; }

  /// The partitions to read, those first that have waited longest for records. The names are views
  /// of `names`.
  std::vector<FetchRequest::FetchTopic> Pending(std::vector<std::string>& names) const;

  /// A partition's watch has fired, and is gone.
  void Changed(Key key);
  /// Makes the partitions of the topics pending for which `differs` is true. It may keep the ID
  /// of the stream that it has found in `known`, which is zero at first.
  void Recheck(const std::function<bool(const TopicName&, Uuid& known)>& differs);

  struct Verdict {
    bool news = true;          ///< an incremental response includes the partition
    std::optional<Key> watch;  ///< the driver must now watch it, from the offsets in the answer
  };
  /// Takes what a read has found. `sent`: it goes to the consumer; otherwise the fetch waits.
  Verdict Read(const TopicName& topic, const FetchResponse::PartitionData& answer, bool sent);
  /// The watches of partitions that have left the session since the last call.
  std::vector<Key> TakeUnwatched() { return std::exchange(unwatched_, {}); }

 private:
  struct Topic {
    std::map<std::int32_t, Key> keys;
    Uuid known{};
  };
  using Topics = std::map<TopicName, Topic>;
  struct Offsets {
    std::int64_t start = -1;
    std::int64_t stable = -1;
    std::int64_t end = -1;
    friend bool operator==(const Offsets&, const Offsets&) = default;
  };
  struct Partition {
    Topics::iterator topic;
    FetchRequest::FetchPartition wanted;
    std::uint64_t turn = 0;  // its place in the order of reading
    Offsets told{};
    bool watched = false;
  };

  void Add(const FetchRequest& request);
  void Forget(const FetchRequest& request);
  void MakePending(Key key) { pending_.emplace(partitions_.at(key).turn, key); }

  bool by_id_;
  std::int8_t isolation_;
  std::int32_t epoch_ = 1;
  std::uint64_t next_number_ = 0;  // for keys and turns
  std::size_t bytes_;
  Topics topics_;
  std::map<Key, Partition> partitions_;
  std::map<std::uint64_t, Key> pending_;  // by turn
  std::vector<Key> unwatched_;
};

}  // namespace coterie::door::kafka
