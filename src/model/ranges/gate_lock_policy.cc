// What keeps key locks from being stricter than PostgreSQL's row locks (txn/README.md, "Lock
// policies" and "Ending a wait").

#include <algorithm>
#include <utility>

#include "model/ranges/gate.h"
#include "txn/routes.h"

namespace coterie::ranges {

Result<Gate::Decision> Gate::DecideKeyLocks(const txn::Lock& lock, HybridTime now) {
  if (locks_.IsCancelled(lock)) {
    Decision refusal;
    refusal.reply.set_result(txn::Reply::LOCKED);
    return refusal;
  }
  Result<Decision> decision = lock.has_only_absent()   ? DecideOnlyAbsent(lock, now)
                              : lock.origins().empty() ? Decide(lock, now)
                                                       : DecideRowLock(lock, now);
  if (!decision) return decision;
  const txn::Id& id = lock.owner().id();
  txn::Reply& reply = decision->reply;
  if (decision->in_line) {
    locks_.ListBlockers(reply.keys(0), id, ModeOf(lock), now, lock.queue(), reply);
    if (lock.queue() != txn::Lock::BEHIND_ALL) ReleaseHalfOfRow(lock, now, *decision);
  }
  if (lock.epoch() <= 1) return decision;  // no Unlock precedes the first epoch
  for (const txn::Item& item : reply.items()) {
    if (!item.unlocked()) locks_.SetEpoch(item.key(), id, lock.epoch());
  }
  return decision;
}

// A transaction that refers to the row may go on to update it, which must not be a deadlock.
void Gate::ReleaseHalfOfRow(const txn::Lock& lock, HybridTime now, Decision& decision) {
  const std::string& blocked = decision.reply.keys(0);
  if (!blocked.ends_with('\0') || decision.reply.holders().empty()) return;
  std::string row = blocked.substr(0, blocked.size() - 1);
  const txn::Id& id = lock.owner().id();
  if (locks_.GrantedAt(row, id) != now) return;
  locks_.GiveBack(row, id, std::nullopt);
  // It may wait for the row next, and a place here would then hold others up.
  locks_.LeaveLine(blocked, id);
  decision.released.push_back(std::move(row));
}

Result<std::optional<txn::Item>> Gate::SettledValueOf(const std::string& key) const {
  if (IsUnsettled(key, UINT64_MAX)) return std::nullopt;
  COT_ASSIGN(const std::optional<txn::Intent> intent, store_.IntentOn(key));
  if (intent && commits_.CommitTimeOf(*intent) == 0) return std::nullopt;
  COT_ASSIGN(txn::Item item, NewestCommitted(key));
  if (item.absent()) return std::nullopt;
  return std::optional(std::move(item));
}

// Later holders do not count, or a row that is updated all the time would never be read.
std::optional<Gate::Decision> Gate::WaitForWriter(const txn::Lock& lock, const std::string& key,
                                                  HybridTime now) const {
  const txn::Owner* const holder = locks_.HolderBut(key, lock.owner().id(), txn::LockMode::kShared);
  if (holder == nullptr) return std::nullopt;
  const std::uint64_t began = lock.only_absent().began();
  if (began != 0 && locks_.GrantedAt(key, holder->id()) > HybridTime(began)) return std::nullopt;
  for (const txn::OnlyAbsent::Unwritten& one : lock.only_absent().unwritten()) {
    if (one.holder() == holder->id().number() && one.key() == key) return std::nullopt;
  }
  Decision decision{.what = began == 0 ? Decision::Do::kAnswer : Decision::Do::kWait};
  decision.reply.set_result(txn::Reply::BLOCKED);
  decision.reply.set_locked(true);
  decision.reply.set_has_value(true);
  decision.reply.set_at(now.value);
  *decision.reply.mutable_blocker() = *holder;
  decision.reply.add_keys(key);
  return decision;
}

// Uncontended keys are locked first and released if they have a value, so that the usual
// insert looks each of them up once.
Result<Gate::Decision> Gate::DecideOnlyAbsent(const txn::Lock& lock, HybridTime now) {
  const txn::Id& id = lock.owner().id();
  txn::Lock rest = lock;
  rest.clear_keys();
  if (rest.at() == 0) rest.set_at(now.value);
  std::vector<std::string> unused, left_lines;
  std::vector<txn::Item> present;
  for (const std::string& key : lock.keys()) {
    std::optional<txn::Item> item;
    if (locks_.IsInUse(key)) {
      COT_ASSIGN(item, SettledValueOf(key));
    } else {
      unused.push_back(key);
    }
    if (!item) {
      rest.add_keys(key);
      continue;
    }
    if (locks_.LeaveLine(key, id)) left_lines.push_back(key);
    if (std::optional<Decision> wait = WaitForWriter(lock, key, now)) {
      wait->released = std::move(left_lines);
      return std::move(*wait);
    }
    rest.set_at(std::max(rest.at(), item->since() + 1));
    item->set_unlocked(true);
    present.push_back(std::move(*item));
  }
  COT_ASSIGN(Decision decision, Decide(rest, now));
  decision.released.insert(decision.released.end(), left_lines.begin(), left_lines.end());
  COT_TRY(ReleasePresent(id, unused, decision));
  txn::Reply& reply = decision.reply;
  if (decision.what != Decision::Do::kAnswer || reply.result() != txn::Reply::DONE) return decision;
  for (txn::Item& item : present) {
    MarkLocked({&item.key()}, HybridTime(reply.at()), id);
    *reply.add_items() = std::move(item);
    reply.add_keys();
  }
  return decision;
}

Status Gate::ReleasePresent(const txn::Id& id, const std::vector<std::string>& keys,
                            Decision& decision) {
  for (txn::Item& item : *decision.reply.mutable_items()) {
    if (item.absent() || item.own() || !std::ranges::binary_search(keys, item.key())) continue;
    item.set_unlocked(true);
    locks_.GiveBack(item.key(), id, std::nullopt);
  }
  if (decision.what != Decision::Do::kWait) return Ok();
  for (const std::string& key : keys) {
    if (!locks_.GrantedAt(key, id)) continue;
    COT_ASSIGN(const std::optional<txn::Item> item, SettledValueOf(key));
    if (item) locks_.GiveBack(key, id, std::nullopt);
  }
  return Ok();
}

}  // namespace coterie::ranges
