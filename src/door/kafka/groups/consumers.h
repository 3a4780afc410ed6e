#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time.h"
#include "door/kafka/groups/group.h"
#include "door/kafka/groups/share_out.h"
#include "door/kafka/protocol/errors.h"

namespace coterie::door::kafka {

/// A group whose coordinator shares the work out itself (KIP-848). Members say what they want and
/// what they have; each is told what it may work on, gives up what others are to have, and is given
/// more once nobody else has that. Those that keep their partitions are not disturbed. Where
/// members share partitions (KIP-932) nothing needs to be given up first. Pure.
class Consumers {
 public:
  struct Topic {
    Uuid id{};
    std::int32_t partitions = 0;
    friend bool operator==(const Topic&, const Topic&) = default;
  };
  /// Topics as they are now.
  struct Topics {
    /// nullopt: there is none of that name.
    std::function<std::optional<Topic>(std::string_view name)> find;
    /// The names that a pattern matches as a whole.
    std::function<std::vector<std::string>(const std::string& pattern)> matching;
  };

  static constexpr Duration kBeat = 3s;
  static constexpr Duration kBeatOfWhoWaits = 500ms;  ///< for what others give up

  struct Timing {
    Duration session = 45s;  ///< a member that is silent for so long is removed
    Duration beat = kBeat;
  };

  static constexpr std::int32_t kJoins = 0;
  static constexpr std::int32_t kLeaves = -1;
  static constexpr std::int32_t kLeavesForAWhile = -2;  ///< a static member: it keeps its place

  /// What a member says. What it leaves out is as before.
  struct Beat {
    MemberName member;
    std::int32_t epoch = kJoins;
    std::optional<Duration> rebalance_timeout;
    std::optional<std::vector<std::string>> topics;
    std::optional<std::string> pattern;  ///< of names of more topics; "": of none
    std::optional<Assignor> assignor;    ///< that it would like
    std::optional<Share> owned;
    bool together = false;  ///< it shares partitions with others
    std::string client_id;
    std::string client_host;
    Timing timing{};  ///< by the group's settings
  };
  struct Answer {
    KafkaError error = KafkaError::kNone;
    std::int32_t epoch = 0;
    std::optional<Share> share{};  ///< if it changed, or the member asks for all
    Duration next = kBeat;         ///< then it is to be heard of again
  };

  explicit Consumers(GroupLimits limits = {}) : limits_(limits) {}

  /// The answer may be told once what the group is by then is stored.
  Answer OnBeat(Instant now, const Beat& beat, const Topics& topics);
  /// Whether the member may commit positions in that epoch.
  KafkaError MayCommit(const std::string& member, std::int32_t epoch) const;
  /// Has a member leave that may not be there to say so.
  KafkaError Remove(const MemberName& member);
  /// Makes it a share group that has offsets in these topics. Errors: kNonEmptyGroup; and
  /// kGroupMaxSizeReached if their names would exceed the group's size limit.
  KafkaError AddSharedTopics(const std::map<std::string, Topic>& topics);
  /// Removes who was silent for too long, or does not give up what it should. To be called at
  /// next(), or later.
  void Expire(Instant now);
  Instant next() const;

  /// Grows with every change of what Encode has.
  std::uint64_t changes() const { return changes_; }
  std::string Encode() const;
  /// nullopt: the row is of another kind of group, or damaged. Every session begins anew.
  static std::optional<Consumers> Decode(std::string_view bytes, GroupLimits limits, Instant now);

  bool empty() const { return members_.empty(); }
  /// Its members share partitions. It stays that kind of a group when they are gone, until somebody
  /// deletes it.
  bool together() const { return together_; }
  void Forget() { together_ = false; }
  std::int32_t epoch() const { return epoch_; }
  Assignor assignor() const;
  /// Those that members have subscribed to, whether they exist or not.
  std::vector<std::string_view> topics() const;
  /// All have what they are to have.
  bool settled() const;

  struct Member {
    std::optional<std::string> instance;
    std::string client_id;
    std::string client_host;
    Duration rebalance_timeout{};
    std::vector<std::string> topics;  ///< by their names, in order
    std::string pattern;
    std::optional<Assignor> assignor;
    std::int32_t epoch = 0;
    std::int32_t before = 0;  ///< its last epoch: the answer with the new one may be lost
    Share share;              ///< it may work on these
    Share leaving;            ///< it was told to give these up
    Share target;             ///< it is to have these
    bool away = false;
    Instant heard{};
    Timing timing{};  ///< as of its last heartbeat; not stored
    Instant leaves_until{};
  };
  using Members = std::map<std::string, Member, std::less<>>;  ///< by their ids
  const Members& members() const { return members_; }

 private:
  static std::size_t BytesOf(const Member& member);
  struct Matched {
    std::vector<std::string> topics;
    Instant looked{};
  };

  std::expected<Members::iterator, KafkaError> Join(const Beat& beat);
  Answer Leave(Instant now, const Beat& beat);
  Members::iterator FindInstance(const std::optional<std::string>& instance);
  void Erase(Members::iterator member);
  void Release(Share& share);
  /// False: there is no room for what it says.
  bool Subscribe(Member& member, const Beat& beat);
  void LookUpPatterns(Instant now, const Topics& topics);
  bool TopicsChanged(const Topics& topics) const;
  void ShareOutAnew(const Topics& topics);
  void Reconcile(Instant now, Member& member, const std::optional<Share>& owned);

  GroupLimits limits_;
  bool together_ = false;
  std::int32_t epoch_ = 0;                   // grows with every change of who wants what
  bool stale_ = false;                       // the work is to be shared out anew
  std::optional<Instant> shared_out_;        // last
  std::map<std::string, Topic> topics_;      // as they were shared out
  std::map<std::string, Matched> patterns_;  // that members have
  Members members_;
  std::size_t bytes_ = 0;                          // of what members say
  std::set<std::pair<Uuid, std::int32_t>> taken_;  // partitions that somebody has, or has still
  Instant looked_{};
  std::uint64_t changes_ = 0;
};

std::string_view NameOf(Assignor assignor);  ///< "uniform"

}  // namespace coterie::door::kafka
