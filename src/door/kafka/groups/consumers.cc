#include "door/kafka/groups/consumers.h"

#include <algorithm>
#include <utility>

#include "base/utf8.h"
#include "door/kafka/groups/mutants.h"

namespace coterie::door::kafka {
namespace {

constexpr Duration kLook = 5s;
constexpr Duration kShareOutEvery = 100ms;  // at most: who comes at the same time shares that, too
constexpr Duration kRebalanceTimeout = std::chrono::minutes(5);  // of who says none
constexpr Duration kPatternsKnown = 10s;
constexpr std::size_t kNameMax = 256;
constexpr std::size_t kPatternsMax = 16;  // of one group: each is held against all topics' names

bool Has(const Share& share, const Uuid& topic, std::int32_t partition) {
  const auto found = share.find(topic);
  return found != share.end() && found->second.contains(partition);
}

/// Those of `share` that `other` has (or has not, if that is `wanted`).
Share Split(const Share& share, const Share& other, bool wanted) {
  Share some;
  for (const auto& [topic, partitions] : share) {
    for (const std::int32_t partition : partitions)
      if (Has(other, topic, partition) == wanted) some[topic].insert(partition);
  }
  return some;
}

}  // namespace

std::size_t Consumers::BytesOf(const Member& member) {
  std::size_t bytes = member.pattern.size();
  for (const std::string& topic : member.topics) bytes += topic.size() + 1;
  return bytes;
}

void Consumers::Release(Share& share) {
  for (const auto& [topic, partitions] : share) {
    for (const std::int32_t partition : partitions) taken_.erase({topic, partition});
  }
  if (!share.empty()) ++changes_;
  share.clear();
}

void Consumers::Erase(Members::iterator member) {
  Release(member->second.share);
  Release(member->second.leaving);
  bytes_ -= BytesOf(member->second);
  members_.erase(member);
  stale_ = true;
  ++changes_;
}

Consumers::Members::iterator Consumers::FindInstance(const std::optional<std::string>& instance) {
  if (!instance) return members_.end();
  return std::ranges::find_if(members_,
                              [&](const auto& one) { return one.second.instance == instance; });
}

/// The place of whoever joins; it has nothing.
std::expected<Consumers::Members::iterator, KafkaError> Consumers::Join(const Beat& beat) {
  const bool named = !beat.member.id.empty() && beat.member.id.size() <= kNameMax &&
                     beat.member.instance.value_or("").size() <= kNameMax;
  if (!named || (!beat.topics && !beat.pattern))
    return std::unexpected(KafkaError::kInvalidRequest);
  auto found = members_.find(beat.member.id);
  const auto old = found == members_.end() ? FindInstance(beat.member.instance) : members_.end();
  if (old != members_.end()) {  // whoever comes back has the place, and what goes with it
    if (!old->second.away) return std::unexpected(KafkaError::kUnreleasedInstanceId);
    auto place = members_.extract(old);
    place.key() = beat.member.id;
    found = members_.insert(std::move(place)).position;
  }
  if (found == members_.end()) {
    if (members_.size() >= limits_.members_max)
      return std::unexpected(KafkaError::kGroupMaxSizeReached);
    found = members_.emplace(beat.member.id, Member()).first;
    found->second.instance = beat.member.instance;
    stale_ = true;
  }
  Member& member = found->second;
  Release(member.share);
  Release(member.leaving);
  member.away = false;
  member.client_id = utf8::Prefix(beat.client_id, kNameMax);
  member.client_host = beat.client_host;
  member.rebalance_timeout = kRebalanceTimeout;
  ++changes_;
  return found;
}

Consumers::Answer Consumers::Leave(Instant now, const Beat& beat) {
  const auto found = members_.find(beat.member.id);
  if (found == members_.end()) return {.error = KafkaError::kUnknownMemberId};
  if (beat.epoch == kLeavesForAWhile && found->second.instance) {
    found->second.away = true;
    found->second.heard = now;
    ++changes_;
  } else {
    Erase(found);
  }
  return {.epoch = beat.epoch};
}

KafkaError Consumers::Remove(const MemberName& member) {
  const auto found = member.id.empty() ? FindInstance(member.instance) : members_.find(member.id);
  if (found == members_.end()) return KafkaError::kUnknownMemberId;
  Erase(found);
  return KafkaError::kNone;
}

KafkaError Consumers::AddSharedTopics(const std::map<std::string, Topic>& topics) {
  if (!members_.empty()) return KafkaError::kNonEmptyGroup;
  std::map<std::string, Topic> all = topics;
  if (together_) all.insert(topics_.begin(), topics_.end());
  std::size_t bytes = 0;
  for (const auto& [name, topic] : all) bytes += name.size() + 1;
  if (bytes > limits_.bytes_max) return KafkaError::kGroupMaxSizeReached;
  topics_ = std::move(all);
  together_ = true;
  ++changes_;
  return KafkaError::kNone;
}

bool Consumers::Subscribe(Member& member, const Beat& beat) {
  Member wanted{.topics = beat.topics.value_or(member.topics),
                .pattern = beat.pattern.value_or(member.pattern),
                .assignor = beat.assignor ? beat.assignor : member.assignor};
  std::ranges::sort(wanted.topics);
  const auto twice = std::ranges::unique(wanted.topics);
  wanted.topics.erase(twice.begin(), twice.end());
  if (wanted.topics == member.topics && wanted.pattern == member.pattern &&
      wanted.assignor == member.assignor)
    return true;
  const std::size_t bytes = bytes_ - BytesOf(member) + BytesOf(wanted);
  const bool added = !wanted.pattern.empty() && !patterns_.contains(wanted.pattern);
  if (bytes > limits_.bytes_max || (added && patterns_.size() >= kPatternsMax)) return false;
  bytes_ = bytes;
  member.topics = std::move(wanted.topics);
  member.pattern = std::move(wanted.pattern);
  member.assignor = wanted.assignor;
  if (!member.pattern.empty()) patterns_.try_emplace(member.pattern);
  stale_ = true;
  ++changes_;
  return true;
}

Consumers::Answer Consumers::OnBeat(Instant now, const Beat& beat, const Topics& topics) {
  const bool is_new = members_.empty() && !together_;
  if (beat.together != together_ && !is_new) return {.error = KafkaError::kGroupIdNotFound};
  if (beat.epoch < kJoins) return Leave(now, beat);
  const bool joins = beat.epoch == kJoins;
  auto found = members_.find(beat.member.id);
  if (joins) {
    const auto joined = Join(beat);
    if (!joined) return {.error = joined.error()};
    found = *joined;
    together_ = beat.together;
  }
  if (found == members_.end()) return {.error = KafkaError::kUnknownMemberId};
  Member& member = found->second;
  // The answer that told it a new epoch may not have come.
  const bool behind = !joins && beat.epoch != member.epoch;
  const bool known =
      beat.epoch == member.before &&
      (together_ || (beat.owned && Split(*beat.owned, member.share, /*wanted=*/false).empty()));
  if (behind && !known) return {.error = KafkaError::kFencedMemberEpoch};
  member.heard = now;
  member.timing = beat.timing;
  if (beat.rebalance_timeout) member.rebalance_timeout = *beat.rebalance_timeout;
  if (!Subscribe(member, beat)) {
    if (joins) Erase(found);
    return {.error = KafkaError::kGroupMaxSizeReached};
  }
  LookUpPatterns(now, topics);
  stale_ = stale_ || TopicsChanged(topics);
  if (stale_ && (!shared_out_ || now >= *shared_out_ + kShareOutEvery)) {
    shared_out_ = now;
    ShareOutAnew(topics);
  }
  const Share before = member.share;
  Reconcile(now, member, joins ? std::optional(Share()) : beat.owned);
  Answer answer{.epoch = member.epoch, .next = beat.timing.beat};
  if (stale_ || member.share != member.target) answer.next = std::min(answer.next, kBeatOfWhoWaits);
  const bool asks_for_all = joins || behind || ((beat.topics || beat.pattern) && beat.owned);
  if (asks_for_all || member.share != before) answer.share = member.share;
  return answer;
}

void Consumers::LookUpPatterns(Instant now, const Topics& topics) {
  for (auto& [pattern, matched] : patterns_) {
    const bool looked = matched.looked != Instant();
    if (looked && now < matched.looked + kPatternsKnown) continue;
    std::vector<std::string> names = topics.matching(pattern);
    std::ranges::sort(names);
    // Another coordinator may have looked before: then it has shared them out.
    const bool changed = looked ? names != matched.topics
                                : !std::ranges::all_of(names, [this](const std::string& name) {
                                    return topics_.contains(name);
                                  });
    stale_ = stale_ || changed;
    matched = {std::move(names), now};
  }
}

bool Consumers::TopicsChanged(const Topics& topics) const {
  return std::ranges::any_of(topics_, [&](const auto& one) {
    return topics.find(one.first).value_or(Topic()) != one.second;
  });
}

Assignor Consumers::assignor() const {
  if (together_) return Assignor::kSimple;
  std::ptrdiff_t range = 0, uniform = 0;
  for (const auto& [id, member] : members_) {
    range += member.assignor == Assignor::kRange;
    uniform += member.assignor == Assignor::kUniform;
  }
  return range > uniform ? Assignor::kRange : Assignor::kUniform;
}

std::vector<std::string_view> Consumers::topics() const {
  std::vector<std::string_view> names;
  for (const auto& [name, topic] : topics_) names.push_back(name);
  return names;
}

void Consumers::ShareOutAnew(const Topics& topics) {
  std::map<std::string, Subscriber> subscribers;
  std::map<Uuid, std::int32_t> partitions;
  topics_.clear();
  std::erase_if(patterns_, [this](const auto& one) {
    return std::ranges::none_of(
        members_, [&](const auto& member) { return member.second.pattern == one.first; });
  });
  for (auto& [id, member] : members_) {
    Subscriber& subscriber = subscribers[id];
    subscriber.had = std::move(member.target);
    const auto subscribe = [&](const std::vector<std::string>& names) {
      for (const std::string& name : names) {
        const auto [topic, added] = topics_.try_emplace(name);
        if (added) topic->second = topics.find(name).value_or(Topic());
        if (topic->second.partitions == 0) continue;
        partitions[topic->second.id] = topic->second.partitions;
        subscriber.topics.push_back(topic->second.id);
      }
    };
    subscribe(member.topics);
    if (!member.pattern.empty()) subscribe(patterns_.at(member.pattern).topics);
    std::ranges::sort(subscriber.topics);
    const auto twice = std::ranges::unique(subscriber.topics);
    subscriber.topics.erase(twice.begin(), twice.end());
  }
  std::map<std::string, Share> shares = ShareOut(assignor(), subscribers, partitions);
  for (auto& [id, member] : members_) member.target = std::move(shares[id]);
  stale_ = false;
  ++epoch_;
  ++changes_;
}

// It gives up first what it is not to have; until it says so, nobody else gets that.
void Consumers::Reconcile(Instant now, Member& member, const std::optional<Share>& owned) {
  if (together_) {
    if (member.epoch == epoch_ && member.share == member.target) return;
    if (member.epoch != epoch_) member.before = std::exchange(member.epoch, epoch_);
    member.share = member.target;
    ++changes_;
    return;
  }
  if (!member.leaving.empty()) {
    if (!owned || !Split(*owned, member.leaving, /*wanted=*/true).empty()) return;
    Release(member.leaving);
  }
  member.leaving = Split(member.share, member.target, /*wanted=*/false);
  if (!member.leaving.empty()) {
    member.share = Split(member.share, member.target, /*wanted=*/true);
    member.leaves_until = now + member.rebalance_timeout;
    ++changes_;
    return;
  }
  if (member.epoch != epoch_) {
    member.before = std::exchange(member.epoch, epoch_);
    ++changes_;
  }
  for (const auto& [topic, partitions] : member.target) {
    for (const std::int32_t partition : partitions) {
      if (Has(member.share, topic, partition)) continue;
      const bool free = taken_.emplace(topic, partition).second;
      if (!free && !COT_KAFKA_MUTANT(kGiveWhatIsTaken)) continue;
      member.share[topic].insert(partition);
      ++changes_;
    }
  }
}

KafkaError Consumers::MayCommit(const std::string& member, std::int32_t epoch) const {
  if (together_) return KafkaError::kGroupIdNotFound;  // it has no positions
  const auto found = members_.find(member);
  if (found == members_.end()) return KafkaError::kUnknownMemberId;
  return found->second.epoch == epoch ? KafkaError::kNone : KafkaError::kStaleMemberEpoch;
}

void Consumers::Expire(Instant now) {
  looked_ = now;
  for (auto member = members_.begin(); member != members_.end();) {
    const auto next = std::next(member);
    const Member& one = member->second;
    const bool stays =
        one.heard + one.timing.session > now && (one.leaving.empty() || one.leaves_until > now);
    if (!stays) Erase(member);
    member = next;
  }
}

Instant Consumers::next() const { return members_.empty() ? Instant::max() : looked_ + kLook; }

std::string_view NameOf(Assignor assignor) {
  if (assignor == Assignor::kSimple) return "simple";
  return assignor == Assignor::kRange ? "range" : "uniform";
}

bool Consumers::settled() const {
  return !stale_ && std::ranges::all_of(members_, [this](const auto& one) {
    return one.second.epoch == epoch_ && one.second.share == one.second.target;
  });
}

}  // namespace coterie::door::kafka
