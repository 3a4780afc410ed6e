// What members ask of their group.
#include <algorithm>

#include "door/kafka/groups/group.h"
#include "door/kafka/groups/mutants.h"

namespace coterie::door::kafka {

// ---- to join

void Group::Join(Instant now, Ticket ticket, JoinRequest request) {
  const GroupMember& member = request.member;
  if (member.session_timeout < limits_.session_min || member.session_timeout > limits_.session_max)
    return Refuse(ticket, KafkaError::kInvalidSessionTimeout, member.name.id);
  if (!Supports(request))
    return Refuse(ticket, KafkaError::kInconsistentGroupProtocol, member.name.id);
  if (member.name.id.empty()) {
    JoinAnew(now, ticket, std::move(request));
  } else {
    JoinAgain(now, ticket, std::move(request));
  }
}

void Group::JoinAnew(Instant now, Ticket ticket, JoinRequest request) {
  const GroupMember& member = request.member;
  const bool is_static = member.name.instance && !COT_KAFKA_MUTANT(kNoFence);
  const auto known = is_static ? instances_.find(*member.name.instance) : instances_.end();
  if (known != instances_.end())
    return Replace(now, ticket, std::string(known->second), std::move(request));
  if (members_.size() + pending_.size() >= limits_.members_max || !HasRoomFor(member))
    return Refuse(ticket, KafkaError::kGroupMaxSizeReached);
  if (request.asks_for_id && !member.name.instance) {
    const Instant until = now + member.session_timeout;
    pending_.emplace(request.new_id, until);
    Note(until);
    return Refuse(ticket, KafkaError::kMemberIdRequired, request.new_id);
  }
  Add(now, ticket, std::move(request));
}

void Group::JoinAgain(Instant now, Ticket ticket, JoinRequest request) {
  const std::string id = request.member.name.id;
  if (!request.member.name.instance && pending_.erase(id) > 0) {
    request.new_id = id;
    return Add(now, ticket, std::move(request));
  }
  const KafkaError error = Check(request.member.name);
  if (error != KafkaError::kNone) return Refuse(ticket, error, id);
  Member& member = members_.find(id)->second;
  const bool same = member.protocols == request.member.protocols;
  // A leader that joins again has seen something that the work depends on.
  const bool leads = state_ == State::kStable && id == leader_;
  if (state_ != State::kPreparingRebalance && same && !leads) {
    Prolong(now, member);
    return AnswerJoin(member, ticket);
  }
  if (!same && !HasRoomFor(request.member))
    return Refuse(ticket, KafkaError::kGroupMaxSizeReached, id);
  SetProtocols(member, std::move(request.member.protocols));
  member.session_timeout = request.member.session_timeout;
  member.rebalance_timeout = request.member.rebalance_timeout;
  AwaitJoin(member, ticket);
  if (state_ != State::kPreparingRebalance) return PrepareRebalance(now);
  MaybeCompleteJoin(now);
}

void Group::Add(Instant now, Ticket ticket, JoinRequest request) {
  Member member{std::move(request.member)};
  member.told = !member.name.id.empty();
  member.name.id = request.new_id;
  std::vector<GroupProtocol> protocols = std::exchange(member.protocols, {});
  if (members_.empty()) protocol_type_ = request.protocol_type;
  if (member.name.instance) instances_[*member.name.instance] = request.new_id;
  if (leader_.empty()) leader_ = request.new_id;
  Member& added = members_.insert_or_assign(request.new_id, std::move(member)).first->second;
  bytes_ += added.name.id.size();
  SetProtocols(added, std::move(protocols));
  added.expires = now + added.session_timeout;
  newcomer_ = true;
  AwaitJoin(added, ticket);
  if (state_ != State::kPreparingRebalance) return PrepareRebalance(now);
  MaybeCompleteJoin(now);
}

/// A static member has started again: it takes its old place over, under a new id.
void Group::Replace(Instant now, Ticket ticket, const std::string& old_id, JoinRequest request) {
  auto node = members_.extract(old_id);
  Member& member = node.mapped();
  if (member.joining != 0) {
    --joining_;
    Refuse(std::exchange(member.joining, 0), KafkaError::kFencedInstanceId, old_id);
  }
  if (member.syncing != 0) {
    output_.synced.emplace_back(std::exchange(member.syncing, 0),
                                Synced{.error = KafkaError::kFencedInstanceId});
  }
  const bool same = member.protocols == request.member.protocols;
  bytes_ += request.new_id.size() - old_id.size();
  node.key() = member.name.id = request.new_id;
  instances_[*member.name.instance] = request.new_id;
  const bool leads = leader_ == old_id;
  if (leads) leader_ = request.new_id;
  members_.insert(std::move(node));
  SetProtocols(member, std::move(request.member.protocols));
  member.client_id = std::move(request.member.client_id);
  member.client_host = std::move(request.member.client_host);
  member.session_timeout = request.member.session_timeout;
  member.rebalance_timeout = request.member.rebalance_timeout;
  member.told = true;
  if (state_ == State::kStable && same) {  // nobody else need notice
    output_.save = true;
    Prolong(now, member);
    AnswerJoin(member, ticket, leads && request.skips_assignment);
    Joined& answer = output_.joined.back().second;
    if (leads && !request.skips_assignment) {
      answer.leader = old_id;  // or it would share the work out anew, and nobody would hear of it
      answer.members.clear();
    }
    return;
  }
  AwaitJoin(member, ticket);
  if (state_ != State::kPreparingRebalance) return PrepareRebalance(now);
  MaybeCompleteJoin(now);
}

void Group::AwaitJoin(Member& member, Ticket ticket) {
  if (member.joining != 0) {
    Refuse(member.joining, KafkaError::kRebalanceInProgress, member.name.id);
  } else {
    ++joining_;
  }
  member.joining = ticket;
}

// ---- for one's part of the work

void Group::Sync(Instant now, Ticket ticket, SyncRequest request) {
  const auto refuse = [&](KafkaError error) {
    output_.synced.emplace_back(ticket, Synced{.error = error});
  };
  const KafkaError error = Check(request.member);
  if (error != KafkaError::kNone) return refuse(error);
  if (request.generation != generation_) return refuse(KafkaError::kIllegalGeneration);
  if (state_ == State::kPreparingRebalance) return refuse(KafkaError::kRebalanceInProgress);
  if (request.protocol_type.value_or(protocol_type_) != protocol_type_ ||
      request.protocol.value_or(protocol_) != protocol_)
    return refuse(KafkaError::kInconsistentGroupProtocol);
  Member& member = members_.find(request.member.id)->second;
  if (member.syncing != 0) {
    output_.synced.emplace_back(member.syncing, Synced{.error = KafkaError::kRebalanceInProgress});
  }
  member.syncing = ticket;
  member.synced = true;
  if (state_ == State::kStable || COT_KAFKA_MUTANT(kSyncAlone)) {
    Prolong(now, member);
    return AnswerSync(member);
  }
  if (member.name.id != leader_) return;
  std::size_t bytes = bytes_;
  for (const auto& [id, assignment] : request.assignments) bytes += assignment.size();
  if (bytes > 2 * limits_.bytes_max) {
    member.syncing = 0;
    return refuse(KafkaError::kUnknownServerError);  // as Kafka says it
  }
  Assign(now, std::move(request.assignments));
}

// ---- to stay, and to go

KafkaError Group::Heartbeat(Instant now, const MemberName& member, std::int32_t generation) {
  const KafkaError error = Check(member);
  if (error != KafkaError::kNone) return error;
  if (generation != generation_) return KafkaError::kIllegalGeneration;
  Prolong(now, members_.find(member.id)->second);
  return state_ == State::kPreparingRebalance ? KafkaError::kRebalanceInProgress
                                              : KafkaError::kNone;
}

KafkaError Group::Leave(Instant now, const MemberName& member) {
  if (pending_.erase(member.id) > 0) {
    MaybeCompleteJoin(now);
    return KafkaError::kNone;
  }
  const auto instance = member.instance ? instances_.find(*member.instance) : instances_.end();
  // Who takes static members out of a group knows no more than their names.
  if (member.id.empty() && instance != instances_.end()) {
    Remove(now, std::string(instance->second));
    return KafkaError::kNone;
  }
  const KafkaError error = Check(member);
  if (error == KafkaError::kNone) Remove(now, member.id);
  return error;
}

KafkaError Group::MayCommit(Instant now, const MemberName& member, std::int32_t generation) {
  if (generation < 0 && members_.empty()) return KafkaError::kNone;
  const KafkaError error = Check(member);
  const bool unused = members_.empty() && generation_ == 0;
  if (error != KafkaError::kNone) return unused ? KafkaError::kIllegalGeneration : error;
  if (generation != generation_ && !COT_KAFKA_MUTANT(kAnyGeneration))
    return KafkaError::kIllegalGeneration;
  Prolong(now, members_.find(member.id)->second);
  return state_ == State::kCompletingRebalance ? KafkaError::kRebalanceInProgress
                                               : KafkaError::kNone;
}

void Group::Abandon(Instant now, Ticket ticket) {
  for (auto& [id, member] : members_) {
    if (member.syncing == ticket) {
      member.syncing = 0;
      return Prolong(now, member);
    }
    if (member.joining != ticket) continue;
    member.joining = 0;
    --joining_;
    if (!member.told) return Remove(now, std::string(id));
    Prolong(now, member);
    return;
  }
}

}  // namespace coterie::door::kafka
