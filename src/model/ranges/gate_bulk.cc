// What the gate decides for large UPDATEs and DELETEs: span intents, and the locks of a page that
// is read (txn/README.md, "Deleting spans" and "Locking a page").

#include <algorithm>
#include <iterator>
#include <utility>

#include "model/ranges/gate.h"
#include "txn/mutants.h"
#include "txn/range_removal.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {
/// With more locks of others in a span, it is not worth finding out whether all are on new keys.
constexpr std::size_t kLocksBesideDeletionMax = 1000;
}  // namespace

Result<bool> Gate::HasLockOnCoveredKey(const txn::DeleteSpan& deletion) const {
  const txn::Id& id = deletion.owner().id();
  if (locks_.pages().HasOthersIn(deletion.span(), id)) return true;
  const std::vector<std::string> keys =
      locks_.KeysOfOthersIn(deletion.span(), id, kLocksBesideDeletionMax);
  if (keys.size() == kLocksBesideDeletionMax) return true;
  for (const std::string& key : keys) {
    COT_ASSIGN(const txn::Item newest, NewestCommitted(key));
    if (!newest.absent() && newest.since() <= deletion.upto()) return true;
  }
  return false;
}

// A span deletion never waits. It would take away other transactions' locks in the span, so the
// caller then deletes row by row. Lock requests wait while it is pending, and then find the intent.
Result<Gate::Decision> Gate::DecideSpanDeletion(const txn::Request& request, HybridTime now) {
  const txn::DeleteSpan& deletion = request.delete_span();
  const txn::Span& span = deletion.span();
  if (span.begin().empty() || span.begin() >= span.end() || !deletion.owner().streams())
    return Fail(ErrorCode::kMalformed, "the deletion of a span");
  Decision decision{.what = Decision::Do::kPropose, .command = request};
  // No read of this shard has a timestamp later than `now`.
  const std::uint64_t at = std::max(now.value, deletion.upto() + 1);
  decision.command.set_clock(now.value);
  decision.command.mutable_delete_span()->set_at(at);
  if (deletion.undone()) return decision;
  COT_ASSIGN(const bool locked, HasLockOnCoveredKey(deletion));
  if (locked || locks_.ranges().HasOthersIn(span, deletion.owner().id())) {
    Decision refusal;
    refusal.reply.set_result(txn::Reply::LOCKED);
    return refusal;
  }
  txn::Write pending = txn::RemovalOf(span);
  pending.set_at(at);
  decision.write = next_write_++;
  pending_.Add(decision.write, pending);
  return decision;
}

Result<bool> Gate::IsFreeForPage(const std::string& key, const txn::PageLock& lock,
                                 HybridTime now) const {
  const txn::Id& id = lock.owner().id();
  const bool removes = static_cast<txn::LockMode>(lock.mode()) == txn::LockMode::kExclusive;
  if (removes && locks_.RangeInTheWay(key, id) != nullptr) return false;
  if (IsUnsettled(key, UINT64_MAX) ||
      locks_.InTheWay(key, id, static_cast<txn::LockMode>(lock.mode()), now) != nullptr) {
    return false;
  }
  COT_ASSIGN(const auto intent, store_.IntentOn(key));
  return !intent || txn::IsSame(intent->owner().id(), id);
}

// Locking ends at the first key that another transaction has, so that all take their keys in order.
Status Gate::LockPage(const txn::Read& read, HybridTime now, txn::Reply& reply) {
  const txn::PageLock& lock = read.lock();
  txn::Request all;
  all.mutable_lock()->mutable_keys()->Swap(reply.mutable_keys());
  const auto& keys = all.lock().keys();
  const bool writes = lock.mode() == static_cast<std::uint32_t>(txn::LockMode::kNoKeyUpdate) ||
                      lock.mode() == static_cast<std::uint32_t>(txn::LockMode::kExclusive);
  locks_.pages().Release(lock.owner().id(), lock.unlock_before());
  if (!writes || read.reverse() || keys.empty() ||
      !locks_.pages().HasRoom(static_cast<std::size_t>(keys.size()))) {
    return Ok();
  }
  txn::Span span;
  span.set_begin(*keys.begin());
  span.set_end(*keys.rbegin() + '\0');
  COT_ASSIGN(const std::string first_intent, store_.FirstIntentIn(span));
  reply.set_page_locked(true);
  // Without newer versions, intents or conflicting locks, no key needs a lookup.
  if (store_.newest().value <= reply.at() && first_intent.empty() &&
      store_.span_intents().empty() && !IsUnsettled(span, UINT64_MAX) &&
      !locks_.HasOthersIn(span, lock.owner().id())) {
    auto& owned = *all.mutable_lock()->mutable_keys();
    locks_.pages().Take(
        lock, {std::make_move_iterator(owned.begin()), std::make_move_iterator(owned.end())});
    return Ok();
  }
  // The writes that follow find the versions in the cache.
  const Lookups::Batched batched = store_.Batched(all);
  std::vector<std::string> taken;
  taken.reserve(static_cast<std::size_t>(keys.size()));
  bool is_free = true;
  for (const std::string& key : keys) {
    if (is_free) {
      COT_ASSIGN(is_free, IsFreeForPage(key, lock, now));
    }
    if (!is_free) {
      reply.add_keys(key);
      continue;
    }
    COT_ASSIGN(const std::uint64_t written, store_.LastWritten(key));
    if (written > reply.at() && !COT_TXN_MUTANT(kPageLockIgnoresChanges)) reply.add_keys(key);
    taken.push_back(key);
  }
  locks_.pages().Take(lock, std::move(taken));
  return Ok();
}

}  // namespace coterie::ranges
