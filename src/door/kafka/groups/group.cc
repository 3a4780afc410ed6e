#include "door/kafka/groups/group.h"

#include <algorithm>
#include <set>

#include "base/assert.h"
#include "door/kafka/groups/mutants.h"

namespace coterie::door::kafka {
namespace {

constexpr std::size_t kProtocolsMax = 64;
constexpr Duration kRebalanceMin = 1s;

std::size_t BytesOf(const GroupMember& member) {
  std::size_t bytes = member.name.id.size() + member.assignment.size();
  for (const GroupProtocol& protocol : member.protocols)
    bytes += protocol.name.size() + protocol.metadata.size();
  return bytes;
}

}  // namespace

std::string_view NameOf(Group::State state) {
  switch (state) {
    case Group::State::kEmpty:
      return "Empty";
    case Group::State::kPreparingRebalance:
      return "PreparingRebalance";
    case Group::State::kCompletingRebalance:
      return "CompletingRebalance";
    case Group::State::kStable:
      return "Stable";
  }
  return "Dead";
}

// ---- what is known of members

KafkaError Group::Check(const MemberName& member) const {
  if (member.instance) {
    const auto instance = instances_.find(*member.instance);
    if (instance == instances_.end()) return KafkaError::kUnknownMemberId;
    if (instance->second != member.id && !COT_KAFKA_MUTANT(kNoFence))
      return KafkaError::kFencedInstanceId;
  }
  return members_.contains(member.id) ? KafkaError::kNone : KafkaError::kUnknownMemberId;
}

bool Group::Supports(const JoinRequest& request) const {
  const std::vector<GroupProtocol>& protocols = request.member.protocols;
  if (request.protocol_type.empty() || protocols.empty() || protocols.size() > kProtocolsMax)
    return false;
  std::set<std::string_view> names;
  for (const GroupProtocol& protocol : protocols) names.insert(protocol.name);
  if (names.size() < protocols.size()) return false;
  if (members_.empty()) return true;
  if (request.protocol_type != protocol_type_) return false;
  return std::ranges::any_of(protocols, [this](const GroupProtocol& protocol) {
    const auto supported = supported_.find(protocol.name);
    return supported != supported_.end() && supported->second == members_.size();
  });
}

bool Group::HasRoomFor(const GroupMember& member) const {
  return bytes_ + BytesOf(member) <= limits_.bytes_max;
}

std::string Group::ChosenProtocol() const {
  std::map<std::string_view, std::size_t> votes;
  for (const auto& [id, member] : members_) {
    const auto vote = std::ranges::find_if(member.protocols, [this](const GroupProtocol& protocol) {
      return supported_.at(protocol.name) == members_.size();
    });
    if (vote != member.protocols.end()) ++votes[vote->name];
  }
  const auto most =
      std::ranges::max_element(votes, {}, [](const auto& vote) { return vote.second; });
  return most == votes.end() ? "" : std::string(most->first);
}

Duration Group::RebalanceTimeout() const {
  Duration timeout = kRebalanceMin;
  for (const auto& [id, member] : members_) timeout = std::max(timeout, member.rebalance_timeout);
  return timeout;
}

void Group::SetProtocols(Member& member, std::vector<GroupProtocol> protocols) {
  bytes_ -= BytesOf(member);
  for (const GroupProtocol& protocol : member.protocols) --supported_[protocol.name];
  member.protocols = std::move(protocols);
  for (const GroupProtocol& protocol : member.protocols) ++supported_[protocol.name];
  bytes_ += BytesOf(member);
  std::erase_if(supported_, [](const auto& one) { return one.second == 0; });
}

void Group::Prolong(Instant now, Member& member) {
  member.expires = now + member.session_timeout;
  Note(member.expires);
}

std::vector<const GroupMember*> Group::members() const {
  std::vector<const GroupMember*> all;
  for (const auto& [id, member] : members_) all.push_back(&member);
  return all;
}

std::string_view Group::MetadataOf(const GroupMember& member) const {
  const auto chosen = std::ranges::find(member.protocols, protocol_, &GroupProtocol::name);
  return chosen == member.protocols.end() ? std::string_view() : chosen->metadata;
}

// ---- answers

void Group::Refuse(Ticket ticket, KafkaError error, std::string member) {
  output_.joined.emplace_back(ticket, Joined{.error = error, .member = std::move(member)});
}

void Group::AnswerJoin(const Member& member, Ticket ticket, bool skips_assignment) {
  Joined joined{.member = member.name.id,
                .generation = generation_,
                .protocol_type = protocol_type_,
                .protocol = protocol_,
                .leader = leader_,
                .skip_assignment = skips_assignment};
  if (member.name.id == leader_) {
    for (const auto& [id, other] : members_)
      joined.members.push_back({other.name, std::string(MetadataOf(other))});
  }
  output_.joined.emplace_back(ticket, std::move(joined));
}

void Group::AnswerSync(Member& member) {
  output_.synced.emplace_back(
      std::exchange(member.syncing, 0),
      Synced{
          .protocol_type = protocol_type_, .protocol = protocol_, .assignment = member.assignment});
}

void Group::FailSyncs(KafkaError error) {
  for (auto& [id, member] : members_) {
    if (member.syncing == 0) continue;
    output_.synced.emplace_back(std::exchange(member.syncing, 0), Synced{.error = error});
  }
}

// ---- a rebalance

void Group::PrepareRebalance(Instant now) {
  FailSyncs(KafkaError::kRebalanceInProgress);
  first_ = state_ == State::kEmpty;
  first_until_ = now + RebalanceTimeout();
  join_until_ = first_ ? std::min(now + limits_.first_delay, first_until_) : first_until_;
  newcomer_ = false;
  state_ = State::kPreparingRebalance;
  Note(join_until_);
  MaybeCompleteJoin(now);
}

void Group::MaybeCompleteJoin(Instant now) {
  const bool all = joining_ == members_.size() && pending_.empty();
  if (state_ == State::kPreparingRebalance && !first_ && all) CompleteJoin(now);
}

void Group::CompleteJoin(Instant now) {
  first_ = false;
  for (auto member = members_.begin(); member != members_.end();) {
    const bool stays = member->second.joining != 0 || member->second.name.instance;
    member = stays ? std::next(member) : Erase(member);
  }
  if (!members_.empty() && joining_ == 0) {  // static ones: they come, or their sessions end
    join_until_ = now + RebalanceTimeout();
    Note(join_until_);
    return;
  }
  if (!COT_KAFKA_MUTANT(kKeepGeneration)) ++generation_;
  protocol_ = ChosenProtocol();
  if (members_.empty()) {
    state_ = State::kEmpty;
    leader_.clear();
    output_.save = true;
    return;
  }
  const auto joined = [](const auto& member) { return member.second.joining != 0; };
  const auto leader = members_.find(leader_);
  if (leader == members_.end() || !joined(*leader))
    leader_ = std::ranges::find_if(members_, joined)->first;
  state_ = State::kCompletingRebalance;
  output_.save = true;  // or the next coordinator would know neither the generation nor who is new
  sync_until_ = now + RebalanceTimeout();
  Note(sync_until_);
  joining_ = 0;
  for (auto& [id, member] : members_) {
    member.synced = member.joining == 0;
    if (member.joining == 0) continue;
    AnswerJoin(member, std::exchange(member.joining, 0));
    member.told = true;
    Prolong(now, member);
  }
}

void Group::Assign(Instant now, std::vector<std::pair<std::string, std::string>> assignments) {
  for (auto& [id, member] : members_) {
    bytes_ -= member.assignment.size();
    member.assignment.clear();
  }
  for (auto& [id, assignment] : assignments) {
    const auto member = members_.find(id);
    if (member == members_.end()) continue;
    bytes_ += assignment.size() - member->second.assignment.size();
    member->second.assignment = std::move(assignment);
  }
  state_ = State::kStable;
  output_.save = output_.save || !COT_KAFKA_MUTANT(kAnswerUnsaved);
  for (auto& [id, member] : members_) {
    if (member.syncing == 0) continue;
    AnswerSync(member);
    Prolong(now, member);
  }
}

Group::Members::iterator Group::Erase(Members::iterator at) {
  Member& member = at->second;
  if (member.joining != 0) {
    --joining_;
    Refuse(member.joining, KafkaError::kUnknownMemberId, member.name.id);
  }
  if (member.syncing != 0)
    output_.synced.emplace_back(member.syncing, Synced{.error = KafkaError::kUnknownMemberId});
  SetProtocols(member, {});
  bytes_ -= BytesOf(member);
  if (member.name.instance) instances_.erase(*member.name.instance);
  return members_.erase(at);
}

void Group::Remove(Instant now, const std::string& id) {
  const auto member = members_.find(id);
  COT_ASSERT(member != members_.end());
  Erase(member);
  if (state_ == State::kPreparingRebalance) {
    MaybeCompleteJoin(now);
  } else {
    PrepareRebalance(now);
  }
}

void Group::Tick(Instant now) {
  next_ = Instant::max();
  for (const std::string& id : Silent(now)) {
    if (members_.contains(id)) Remove(now, id);
  }
  MaybeCompleteJoin(now);
  if (state_ != State::kPreparingRebalance) return;
  if (join_until_ > now) return Note(join_until_);
  if (first_ && newcomer_ && first_until_ > now) {
    newcomer_ = false;
    join_until_ = std::min(now + limits_.first_delay, first_until_);
    return Note(join_until_);
  }
  CompleteJoin(now);
}

std::vector<std::string> Group::Silent(Instant now) {
  std::vector<std::string> gone;
  std::erase_if(pending_, [now](const auto& one) { return one.second <= now; });
  for (const auto& [id, until] : pending_) Note(until);
  const bool in_generation = state_ == State::kStable || state_ == State::kCompletingRebalance;
  if (in_generation && sync_until_ > now) Note(sync_until_);
  for (const auto& [id, member] : members_) {
    if (member.joining != 0 || member.syncing != 0) continue;  // it waits for others
    const bool silent = member.expires <= now && !COT_KAFKA_MUTANT(kImmortal);
    const bool never_synced = !member.synced && sync_until_ <= now && in_generation;
    if (silent || never_synced) {
      gone.push_back(id);
    } else {
      Note(std::max(member.expires, now + 1ms));
    }
  }
  return gone;
}

}  // namespace coterie::door::kafka
