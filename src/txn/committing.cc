// A transaction commits: by one write, or by intents and a record.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "txn/mutants.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {
constexpr int kReadMax = 16;  // spans that the leader of a final write looks at again itself

const keyspace::SharedPlacement& OwnPlacementOf(const Routes& routes, std::string_view key) {
  return std::prev(routes.shards.UpperBound(key))->placement;
}
}  // namespace

void Transaction::Guard(Span span, clock::HybridTime upto) {
  COT_ASSERT(stage_ == Stage::kOpen && upto.value != 0);
  if (!COT_TXN_MUTANT(kIgnoreGuards)) guards_.push_back({std::move(span), upto.value});
}

std::uint64_t Transaction::GuardedUpto() const {
  std::uint64_t upto = UINT64_MAX;
  for (const Guarded& guard : guards_) upto = std::min(upto, guard.upto);
  return upto;
}

bool Transaction::CheckGuards() {
  for (; !guards_.empty() && needed_ < options_.sizes.pieces; guards_.pop_back()) {
    const Guarded& guard = guards_.back();
    if (guard.upto < commit_at_) LookAgain(guard.span, guard.upto, commit_at_);
  }
  return needed_ > 0;
}

void Transaction::Commit(clock::HybridTime now) {
  COT_ASSERT(stage_ == Stage::kOpen);
  if (StreamsAtCommit()) BeginStream(writes_.all().begin()->first, now);
  if (streams()) return BeginFlush({}, Stage::kSealing);
  if (placed_) return Record();  // it was announced
  if (writes_.empty()) return HoldsLocks() ? Check() : End(Fate::kCommitted);
  // Snapshots that were taken while it was open must not include it.
  if (options_.isolation != Isolation::kSerializable && std::max(at_, floor_) != 0 &&
      !COT_TXN_MUTANT(kCommitsIntoSnapshot)) {
    floor_ = std::max(floor_, now.value);
  }
  owner_.set_anchor(writes_.all().begin()->first);
  owner_.set_alive(now.value);
  const ShardId first = routes_.ShardOf(owner_.anchor());
  const bool one_write = routes_.ShardOf(std::prev(writes_.all().end())->first) == first &&
                         writes_.all().size() <= options_.sizes.final_keys &&
                         writes_.bytes() <= kPairBytesMax && now.value < GuardedUpto();
  one_write ? SendFinal() : Place();
}

Mutation Transaction::MutationOf(const Writes::Map::value_type& write) const {
  Mutation mutation;
  mutation.set_key(write.first);
  mutation.set_removed(write.second.removed);
  mutation.set_value(write.second.bytes);
  if (!write.second.departures.empty()) mutation.set_departures(write.second.departures);
  mutation.set_if_absent(write.second.if_absent);
  const Condition condition = ConditionOf(write);
  mutation.set_since(condition.since);
  mutation.set_held(condition.held);
  return mutation;
}

Transaction::Condition Transaction::ConditionOf(const Writes::Map::value_type& write) const {
  if (COT_TXN_MUTANT(kTrustLocks)) return {};
  // The key was locked after it was written, or not at all.
  if (options_.isolation == Isolation::kReadCommitted && write.second.since != 0)
    return {.since = write.second.since};
  const auto known = locked_.find(write.first);
  // A lock on the key's existence may be on a version that the snapshot does not show.
  if (known != locked_.end() && (!KeepsSnapshot() || Keeps(write.first)))
    return {.since = known->second.since, .held = known->second.held};
  return {.since = options_.isolation == Isolation::kSnapshot ? at_ : 0};
}

void Transaction::AddMutation(const Writes::Map::value_type& one, Write& write) const {
  *write.add_mutations() = MutationOf(one);
  const auto locked = locked_.find(one.first);
  if (locked != locked_.end()) *write.add_locked() = ItemOf(one.first, locked->second);
}

/// What it read may be anywhere. If that is in the shard of the write, its leader can tell whether
/// it is still so at the time of the write; otherwise it is looked at again. False: what it has
/// locked, and does not write, is elsewhere.
bool Transaction::AddRead(Write& write) const {
  const std::string& first = writes_.all().begin()->first;
  const std::string end = routes_.EndOf(first);
  const std::string& begin = routes_.BeginBefore(first + '\0');
  if (locked_.size() > writes_.all().size() + kReadMax || !range_locks_.empty()) return false;
  const int most = write.locked_size() + kReadMax;
  for (const auto& [key, found] : locked_) {
    if (writes_.all().contains(key)) continue;
    const bool here = key >= begin && (end.empty() || key < end);
    if (!here || write.locked_size() == most) return false;
    *write.add_locked() = ItemOf(key, found);
  }
  if (write.may_move() || read_.size() > kReadMax) return true;
  const bool here = std::ranges::all_of(read_, [&](const Span& span) {
    return span.begin() >= begin && FirstEnd(span.end(), end) == span.end();
  });
  if (!here) return true;
  write.set_read_at(at_);
  write.mutable_read()->Assign(read_.begin(), read_.end());
  return true;
}

void Transaction::SendFinal() {
  const bool looked = looked_at_ != 0;
  stage_ = Stage::kFinal;
  Job job{.shard = routes_.ShardOf(owner_.anchor())};
  Write& write = *job.request.mutable_write();
  *write.mutable_owner()->mutable_id() = id_;
  write.mutable_owner()->set_coordinator(options_.coordinator);
  for (const auto& one : writes_.all()) AddMutation(one, write);
  write.set_at(looked ? looked_at_ : std::max(at_, floor_));
  write.set_may_move(looked ? COT_TXN_MUTANT(kWriteLater)
                            : MayMove() || COT_TXN_MUTANT(kNoRefresh));
  write.set_final(true);
  if (!guards_.empty()) write.set_latest(GuardedUpto());
  if (!looked && !AddRead(write)) return LookElsewhere();
  Need(std::move(job));
}

/// Other shards say of what it has locked there that it stays the same until now: then all is
/// written, at that time and no other.
void Transaction::LookElsewhere() {
  if (!MayMove()) return Place();
  looked_at_ = commit_at_ = std::max({at_, floor_, owner_.alive()});
  Check();
}

/// Whether the record can name all that it promises.
bool Transaction::MayStage() const {
  if (writes_.all().size() > options_.sizes.staged_keys) return false;
  std::size_t bytes = 0;
  const keyspace::SharedPlacement& of_record = OwnPlacementOf(routes_, owner_.anchor());
  for (const auto& [key, value] : writes_.all()) {
    bytes += key.size();
    // The record would take a confined key to other data centers.
    const keyspace::SharedPlacement& own = OwnPlacementOf(routes_, key);
    if (own && !own->confined_to.empty() && own != of_record) return false;
  }
  return bytes <= options_.sizes.staged_bytes;
}

void Transaction::Place() {
  looked_at_ = 0;
  commit_at_ = std::max(at_, floor_);
  const auto locked = [this](const auto& write) { return Keeps(write.first); };
  owner_.set_settled(!locked_.empty() && writes_.all().size() <= options_.sizes.final_keys &&
                     MayMove() && std::ranges::all_of(writes_.all(), locked));
  if (!MayStage()) return PlaceAll();
  // As late as may be: then nobody has read there later. What it has read it would have to look at
  // again for that.
  if (MayMove() || commit_at_ == 0) commit_at_ = std::max(commit_at_, owner_.alive());
  // A staged record could commit before the guarded spans are checked.
  if (commit_at_ > GuardedUpto()) return PlaceAll();
  staged_at_ = commit_at_;
  Check();  // once all intents are there, nobody asks any more
}

void Transaction::PlaceAll() {
  stage_ = Stage::kPlacing;
  placed_ = true;
  place_from_.clear();
  PlaceSome();
}

/// In pieces, of which some are on their way together.
void Transaction::PlaceSome() {
  const Writes::Map& all = writes_.all();
  auto at = all.lower_bound(place_from_);
  while (needed_ < options_.sizes.pieces && !placed_all_) {
    const std::string end = routes_.EndOf(at->first);
    Job job{.shard = routes_.ShardOf(at->first)};
    Write& write = *job.request.mutable_write();
    *write.mutable_owner() = owner_;
    write.set_at(staged_at_ != 0 ? staged_at_ : std::max(at_, floor_));
    write.set_may_move(true);
    if (staged_at_ != 0 && at == all.begin()) {
      write.set_staged_at(staged_at_);
      for (const auto& [key, value] : all) write.add_promised(key);
    }
    std::size_t keys = 0, bytes = 0;
    for (; at != all.end() && (end.empty() || at->first < end); ++at) {
      if (keys++ == options_.sizes.piece_keys || bytes >= options_.sizes.piece_bytes) break;
      bytes += at->first.size() + at->second.size();
      AddMutation(*at, write);
    }
    placed_all_ = at == all.end();
    if (!placed_all_) place_from_ = at->first;
    Need(std::move(job));
  }
  if (COT_TXN_MUTANT(kLosePieces)) placed_all_ = true;
}

void Transaction::OnWritten(Job job, const Reply& reply) {
  if (stage_ == Stage::kDeciding) return OnDecided(std::move(job), reply);
  if (reply.result() == Reply::EXISTS) {
    if (!reply.keys().empty()) existing_key_ = reply.keys(0);
    return End(Fate::kRestart);
  }
  if (job.request.write().final()) {
    --needed_;
    // Its keys are in several shards by now, and nothing is written.
    if (reply.result() == Reply::MOVED) return Place();
    if (reply.result() == Reply::CHANGED) return End(Fate::kRestart);
    if (reply.result() == Reply::LATER && looked_at_ != 0) {
      floor_ = std::max(floor_, reply.at());
      return Place();
    }
    if (reply.result() == Reply::LATER && reply.at() > GuardedUpto()) return Place();
    if (reply.result() == Reply::LATER) return MoveTo(reply.at(), Stage::kFinal);
    at_ = reply.at();
    // Its leader has unlocked what was locked there. Locks that the write did not name may have
    // moved on with a split.
    if (looked_at_ == 0) lock_shards_.erase(job.shard);
    return End(Fate::kCommitted);
  }
  if (reply.result() == Reply::CHANGED) return End(Fate::kRestart);
  if (reply.result() == Reply::LATER) {
    job.request.mutable_write()->set_at(reply.at());
    return Send(std::move(job));
  }
  if (streams()) return OnFlushed(job, reply);
  commit_at_ = std::max(commit_at_, reply.at());
  wanted_ = wanted_ || reply.wanted();
  --needed_;
  PlaceSome();
  if (needed_ > 0) return;
  if (staged_at_ == 0 || (commit_at_ != staged_at_ && !COT_TXN_MUTANT(kIgnorePushes))) {
    return MoveTo(commit_at_, Stage::kChecking);
  }
  at_ = commit_at_ = staged_at_;
  End(Fate::kCommitted);
}

void Transaction::Record() {
  if (std::exchange(stays_, false)) {
    stage_ = Stage::kOpen;
    return;
  }
  stage_ = Stage::kRecording;
  Need(CommitJob(/*proven=*/false));
  if (COT_TXN_MUTANT(kAnswerFirst)) fate_ = Fate::kCommitted;
}

/// The record says that it is committed, and the intents in its shard become values with that.
Transaction::Job Transaction::CommitJob(bool proven) const {
  Job job{.shard = routes_.ShardOf(owner_.anchor())};
  txn::Commit& commit = *job.request.mutable_commit();
  *commit.mutable_owner() = owner_;
  commit.set_at(commit_at_);
  commit.set_proven(proven);
  if (COT_TXN_MUTANT(kLoseIntents)) return job;
  // A prepared transaction's first keys may precede its anchor, and so lie in another shard.
  if (!writes_.empty() && writes_.all().begin()->first < owner_.anchor()) return job;
  const std::string end = routes_.EndOf(owner_.anchor());
  std::size_t bytes = 0;
  for (const auto& [key, value] : writes_.all()) {
    const bool outside = !end.empty() && key >= end;
    const bool full = commit.keys_size() == static_cast<int>(options_.sizes.piece_keys) ||
                      bytes >= options_.sizes.piece_bytes;
    if (outside || full) break;
    bytes += key.size();
    commit.add_keys(key);
  }
  return job;
}

void Transaction::OnRecorded(const Job& job, const Reply& reply) {
  const bool over = stage_ == Stage::kOver;
  if (reply.state() != COMMITTED) {
    if (over) return;
    staged_at_ = 0;
    return End(Fate::kRestart);
  }
  at_ = commit_at_ = reply.at();
  recorded_ = true;
  if (!over) End(Fate::kCommitted);
  const auto& keys = job.request.commit().keys();
  const auto done =
      reply.next().empty() ? keys.end() : std::ranges::lower_bound(keys, reply.next());
  writes_.DropFirst(static_cast<std::size_t>(done - keys.begin()));
  if (over) ResolveAll();
}

// Others may find it committed by what its record has promised, until that says otherwise.
void Transaction::Retract() {
  stage_ = Stage::kRetracting;
  jobs_.clear();
  calls_.clear();
  needed_ = 0;
  Job end{.shard = routes_.ShardOf(owner_.anchor())};
  txn::Push& push = *end.request.mutable_push();
  *push.mutable_owner() = owner_;
  push.set_abort(true);
  push.set_own(true);
  Send(std::move(end));
}

void Transaction::OnRetracted(Job job, const Reply& reply) {
  if (reply.state() == COMMITTED) {
    existing_key_.clear();  // a repeated write has found its own value
    at_ = commit_at_ = reply.at();
    recorded_ = true;
    return End(Fate::kCommitted);
  }
  if (reply.state() != ABORTED) return Send(std::move(job));
  staged_at_ = 0;
  End(Fate::kRestart);
}

void Transaction::Settle() {
  if (!std::exchange(unsettled_, false)) return;
  // Who finds some intents gone must not take them for such that never came.
  if (recorded_ || COT_TXN_MUTANT(kResolveFirst)) return ResolveAll();
  Send(CommitJob(/*proven=*/true));
}

void Transaction::ResolveAll() {
  ResolveSome();
  if (needed_ == 0) Forget();
}

/// Has its intents become what was decided. What a leader is told is forgotten here.
void Transaction::ResolveSome() {
  if (streams()) return SweepSome();
  while (needed_ < options_.sizes.pieces && !writes_.empty()) {
    const std::string& first = writes_.all().begin()->first;
    const std::string end = routes_.EndOf(first);
    Job job{.shard = routes_.ShardOf(first)};
    Resolve& resolve = *job.request.mutable_resolve();
    *resolve.mutable_id() = id_;
    resolve.set_committed(fate_ == Fate::kCommitted && !COT_TXN_MUTANT(kLoseIntents));
    resolve.set_at(commit_at_);
    std::size_t keys = 0, bytes = 0;
    for (const auto& [key, value] : writes_.all()) {
      const bool outside = !end.empty() && key >= end;
      if (outside || keys == options_.sizes.piece_keys || bytes >= options_.sizes.piece_bytes)
        break;
      resolve.add_keys(key);
      bytes += key.size();
      ++keys;
    }
    writes_.DropFirst(keys);
    Need(std::move(job));
  }
}

void Transaction::OnResolved(Job job, const Reply& reply) {
  if (stage_ == Stage::kUndoing && reply.result() == Reply::CHANGED) return End(Fate::kRestart);
  if (job.then) return Send(std::move(*job.then));
  --needed_;
  ResolveSome();
  if (needed_ == 0 && stage_ == Stage::kUndoing) stage_ = Stage::kOpen;
  if (needed_ == 0 && fate_ == Fate::kCommitted) Forget();
}

// Nothing points to its record any more. That of an aborted one stays until it would count for dead
// anyway: a commit may still be on its way.
void Transaction::Forget() {
  Job forget{.shard = routes_.ShardOf(owner_.anchor())};
  *forget.request.mutable_forget()->mutable_owner() = owner_;
  Send(std::move(forget));
}

}  // namespace coterie::txn
