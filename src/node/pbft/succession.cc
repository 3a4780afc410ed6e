// Another roster takes over: a replica moves to another machine, or comes back with another key; or
// there are more of them, so that more may lie.
//
// The present roster orders its own end, as a request that names the next one. Who orders is part
// of the state that its quorum signs, so the same signatures prove the next roster to clients and
// to who is new in it. From that state on a new core begins, with another group: what the old one
// had ordered after it counts for nothing, and clients' requests are ordered again.
#include <algorithm>
#include <iterator>
#include <utility>

#include "base/coding.h"
#include "consensus/pbft/codec.h"
#include "node/pbft/replica.h"
#include "node/pbft/wire.h"

namespace coterie::node::bft {

using runtime::Task;

namespace {
constexpr Duration kPatience = 1s;
constexpr Duration kLook = 500ms;
constexpr Duration kFresh = 3s;  // a machine that said its key so long ago is taken to be there
constexpr Duration kKeeps = 5s;  // until a primary has had time to order its successor
constexpr std::uint64_t kOtherKeyAfterMs =
    60'000;  // of one roster: nobody may end them all the time
}  // namespace

std::vector<NodeId> Replica::Others() const {
  std::set<NodeId> all(place_.before.begin(), place_.before.end());
  all.insert(place_.planned.begin(), place_.planned.end());
  if (found_.lineage) {
    for (const auto& [replica, key] : found_.lineage->current().keys) all.insert(replica);
  }
  all.erase(host_.self);
  return {all.begin(), all.end()};
}

/// The roster that is to come next, as the cluster map and the machines' own words have it;
/// nullopt: none, or somebody's word is missing.
std::optional<proven::Roster> Replica::Next() const {
  if (!core_ || place_.planned.empty()) return std::nullopt;
  const Instant now = host_.world.Now();
  const auto key_of = [&](NodeId replica) -> const std::string* {
    const auto heard = heard_.find(replica);
    return heard == heard_.end() || now - heard->second.at > kFresh ? nullptr : &heard->second.key;
  };
  proven::Roster next = found_.lineage->current();
  next.founding = next.KeyspaceId();
  ++next.number;
  const auto newcomer =
      std::ranges::find_if_not(place_.planned, [&](NodeId replica) { return next.Has(replica); });
  const auto leaver = std::ranges::find_if(next.keys, [&](const auto& entry) {
    return std::ranges::find(place_.planned, entry.first) == place_.planned.end();
  });
  if (newcomer != place_.planned.end() && leaver != next.keys.end()) {
    const std::string* const key = key_of(*newcomer);
    if (key == nullptr) return std::nullopt;
    *leaver = {*newcomer, *key};
    std::ranges::sort(next.keys);
    return next;
  }
  // Three more for each one more that may lie: all of them together.
  if (leaver == next.keys.end() && place_.planned.size() > next.keys.size() &&
      place_.planned.size() % 3 == 1) {
    proven::Roster larger = next;
    for (const NodeId replica : place_.planned) {
      const std::string* const key = next.Has(replica) ? nullptr : key_of(replica);
      if (key != nullptr) larger.keys.emplace_back(replica, *key);
    }
    std::ranges::sort(larger.keys);
    // One that is to join may be down for long: who is there may need another key meanwhile.
    if (larger.keys.size() == place_.planned.size()) return larger;
  }
  const std::uint64_t since_ms = found_.lineage->since_ms();
  if (since_ms != 0 && DateMs() < since_ms + kOtherKeyAfterMs) return std::nullopt;
  for (auto& [replica, known] : next.keys) {
    const std::string* const key = key_of(replica);
    if (key == nullptr || *key == known) continue;
    known = *key;
    return next;
  }
  return std::nullopt;
}

std::vector<std::string> Replica::Errands() {
  const Instant now = host_.world.Now();
  // Until then the others have heard the newcomer, too.
  if (now < errand_at_ || !wanted_since_ || now - *wanted_since_ < kPatience) return {};
  const auto next = Next();
  if (!next) return {};
  errand_at_ = now + kPatience;
  return {proven::RequestFor(*next)};
}

bool Replica::IsKeptWaiting() const {
  // Each primary has its own time.
  return wanted_since_ && wanted_in_ == core_->view() &&
         host_.world.Now() - *wanted_since_ > kKeeps;
}

void Replica::OnOtherKey(NodeId from) {
  if (found_.lineage && found_.lineage->current().Has(from)) other_key_[from] = host_.world.Now();
}

/// Asks who is to join, or says that it has another key, for that key; tells the others if this
/// replica has one.
Task<void> Replica::AskForKeys() {
  const proven::Roster roster = found_.lineage->current();
  std::vector<NodeId> asked;
  for (const NodeId replica : place_.planned) {
    if (!roster.Has(replica)) asked.push_back(replica);
  }
  for (const auto& [replica, at] : other_key_) {
    if (host_.world.Now() - at < kFresh) asked.push_back(replica);
  }
  const auto own =
      std::ranges::find(roster.keys, host_.self, &std::pair<NodeId, std::string>::first);
  const bool other = own != roster.keys.end() && own->second != key_.public_key();
  std::string question(1, static_cast<char>(Asked::kKey));
  PutVarint(question, shard_.value);
  if (other) {
    heard_[host_.self] = {key_.public_key(), host_.world.Now()};
    question.front() = static_cast<char>(Asked::kOtherKey);
    asked = Others();
  }
  for (const NodeId replica : asked) {
    if (replica == host_.self) continue;
    const Instant deadline = host_.world.Now() + kPatience;
    const auto answer = co_await host_.transport.Call(replica, Method::kPbft, question, deadline);
    if (!answer || other) continue;
    std::string_view in = *answer;
    const auto key = GetLengthPrefixed(in);
    if (!key || key->size() != security::kPublicKeyBytes) continue;
    heard_[replica] = {std::string(*key), host_.world.Now()};
  }
}

Task<void> Replica::KeepRoster() {
  for (;;) {
    co_await runtime::Sleep(host_.world.executor(), kLook);
    if (!found_.lineage || stopped_) continue;
    // Before it follows anybody: it may have signed for later rosters, too.
    if (std::exchange(found_.forgotten, false)) {
      host_.lost.Begin(keyspace_);
      MakeOwnKey();
    }
    const bool outside = !core_ && !place_.planned.empty() &&
                         std::ranges::find(place_.planned, host_.self) != place_.planned.end();
    if ((late_ || outside) && !fetching_) co_await CatchUp();
    if (core_) co_await AskForKeys();
    if (!core_ || !Next()) {
      wanted_since_.reset();
    } else {
      if (!wanted_since_ || wanted_in_ != core_->view()) wanted_since_ = host_.world.Now();
      wanted_in_ = core_->view();
      work_.NotifyAll();  // the primary may order it now
    }
  }
}

/// The last state is proven, and so is who comes next.
Task<void> Replica::HandOver() {
  co_await runtime::Yield(host_.world.executor());  // the core is at work
  Proven last = *proven_;
  const Status saved = co_await SaveState(last);
  proven::Lineage lineage = *found_.lineage;
  const Status added = saved ? lineage.Add(proven::SuccessionFrom(last.state, last.proof)) : saved;
  fetching_ = false;
  if (added) {
    Enter(std::move(lineage), std::move(last));
  } else {
    host_.world.log().Error("pbft", "{}: cannot hand over: {}", keyspace_,
                            ::coterie::Describe(added.error()));
  }
}

/// A core for the present roster, from a state on that is durable; or none, where this machine is
/// not in it.
void Replica::Enter(proven::Lineage lineage, Proven state) {
  core_.reset();
  waiting_.clear();
  states_.clear();
  wanted_since_.reset();
  other_key_.clear();
  late_ = false;
  const proven::Roster& roster = lineage.current();
  found_.executed = state.proof.statement.sequence;
  found_.memory = MemoryAt(lineage.origin());
  host_.shelf.Keep(shard_, lineage);
  const std::vector<pbft::Record> records = {state.proof, pbft::Covered{found_.executed}};
  for (const pbft::Record& record : records) {
    found_.memory.Apply(record);
    host_.shelf.Keep(shard_, record);
  }
  // What it signed before its log lost its end may have been for this roster.
  if (std::exchange(found_.forgotten, false)) MakeOwnKey();
  found_.lineage = lineage;
  ledger_ = proven::Ledger(roster, state.state);
  proven_ = std::move(state);
  host_.world.log().Info("pbft", "{}: roster {} orders after batch {}{}", keyspace_, roster.number,
                         found_.executed.value,
                         roster.Has(host_.self) ? "" : "; this node is not in it any more");
  if (roster.Has(host_.self)) Begin();
  host_.lost.Recovered(keyspace_);
  progress_.NotifyAll();
  work_.NotifyAll();
}

Result<std::string> Replica::OnLineageAsked() const {
  if (!found_.lineage) return Fail(ErrorCode::kTooFewReplicas, "it has not begun");
  return proven::Encode(*found_.lineage);
}

/// Who joins believes what one more says than may lie, of those whom the cluster map has had in it
/// before. They may differ in who came last.
Task<bool> Replica::LearnLineage() {
  std::map<std::string, std::pair<std::size_t, proven::Roster>> told;
  const std::vector<NodeId> members = place_.before;
  for (const NodeId replica : members) {
    std::string question(1, static_cast<char>(Asked::kLineage));
    PutVarint(question, shard_.value);
    const Instant deadline = host_.world.Now() + kPatience;
    const auto answer =
        co_await host_.transport.Call(replica, Method::kPbft, std::move(question), deadline);
    const auto lineage = answer ? proven::DecodeLineage(*answer) : std::nullopt;
    if (!lineage) continue;
    const std::vector<proven::Roster>& rosters = lineage->rosters();
    for (std::size_t i = rosters.size() - std::min<std::size_t>(rosters.size(), 2);
         i < rosters.size(); ++i) {
      if (i > 0 && rosters[i] == rosters[i - 1]) continue;  // nobody counts twice
      ++told.try_emplace(rosters[i].Id(), 0, rosters[i]).first->second.first;
    }
  }
  const proven::Roster* oldest = nullptr;
  for (const auto& [id, vote] : told) {
    const auto& [count, roster] = vote;
    if (count <= (members.size() - 1) / 3 || roster.keyspace != keyspace_) continue;
    if (oldest == nullptr || roster.number < oldest->number) oldest = &roster;
  }
  if (oldest == nullptr) co_return false;
  found_.lineage.emplace(*oldest);
  ledger_ = proven::Ledger(*oldest);
  co_return true;
}

/// Others know a later roster than this replica: it takes their word for nothing but what is
/// proven.
Task<void> Replica::CatchUp() {
  fetching_ = true;
  late_ = false;  // who is ahead says so again
  for (const NodeId replica : Others()) {
    const bool followed = co_await FollowOne(replica);
    if (followed) break;
  }
  fetching_ = false;
}

Task<bool> Replica::FollowOne(NodeId from) {
  std::string question(1, static_cast<char>(Asked::kLineage));
  PutVarint(question, shard_.value);
  const Instant deadline = host_.world.Now() + kPatience;
  const auto answer =
      co_await host_.transport.Call(from, Method::kPbft, std::move(question), deadline);
  const auto told = answer ? proven::DecodeLineage(*answer) : std::nullopt;
  if (!told) co_return false;
  proven::Lineage lineage = *found_.lineage;
  const std::uint64_t before = lineage.current().number;
  const Status followed = lineage.Follow(*told);
  if (!followed || lineage.current().number == before) co_return false;
  auto state = co_await FetchStateFrom(from, lineage, lineage.origin().sequence);
  if (!state) {
    host_.world.log().Warn("pbft", "{}: no state from node {}: {}", keyspace_, from.value,
                           ::coterie::Describe(state.error()));
    co_return false;
  }
  const Status saved = co_await SaveState(*state);
  // Meanwhile it may have come there by itself.
  if (!saved || found_.lineage->current().number != before) co_return false;
  Enter(std::move(lineage), std::move(*state));
  co_return true;
}

/// What it signed with the one before may be forgotten: the others are asked to know it by another
/// one. Whoever has the node's key can make it, and nobody else.
void Replica::MakeOwnKey() {
  std::string secret = host_.key.seed();
  PutVarint(secret, shard_.value);
  PutVarint(secret, DateMs());
  key_ = *security::SigningKey::Read(security::HashOf(secret));
  host_.shelf.Keep(shard_, key_);  // nothing is signed with it before a later record
}

bool Replica::HasMoved(bool leaves, const std::vector<NodeId>& gone) const {
  if (!found_.lineage || fetching_) return false;
  const proven::Roster& roster = found_.lineage->current();
  if (leaves) return !roster.Has(host_.self);
  return core_ && roster.Has(host_.self) &&
         std::ranges::none_of(gone, [&](NodeId node) { return roster.Has(node); });
}

}  // namespace coterie::node::bft
