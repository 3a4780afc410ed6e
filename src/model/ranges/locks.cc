#include "model/ranges/locks.h"

#include <algorithm>
#include <utility>

#include "txn/mutants.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {
/// Who has not asked for so long does not stand in line any more.
constexpr std::uint64_t kInLineMs = 2000;
constexpr std::size_t kExportBytesMax = 1u << 20;
constexpr std::size_t kLockEpochsMax = 4096;
constexpr int kListedHoldersMax = 1024, kListedWaitersMax = 64;
}  // namespace

txn::LockMode ModeOf(const txn::Lock& lock) {
  using enum txn::LockMode;
  if (lock.shared()) return lock.lenient() ? kKeyShare : kShared;
  return lock.lenient() ? kNoKeyUpdate : kExclusive;
}

Locks::Places::iterator Locks::Find(Places& places, const txn::Id& who) {
  return std::ranges::find_if(
      places, [&](const Place& place) { return txn::IsSame(place.who->id(), who); });
}

bool Locks::GoesFirst(const Key& key, const Place& waiter, txn::LockMode mode, HybridTime now,
                      txn::Lock::Queue queue) {
  const bool waits = clock::PhysicalMs(now) <= clock::PhysicalMs(waiter.asked) + kInLineMs;
  if (!waits || !txn::Exclude(mode, waiter.mode) || queue == txn::Lock::BEHIND_NONE) return false;
  const auto blocks = [&](const Place& holder) {
    return txn::Exclude(waiter.mode, holder.mode) &&
           !txn::IsSame(holder.who->id(), waiter.who->id());
  };
  return queue == txn::Lock::BEHIND_ALL || std::ranges::none_of(key.holders, blocks);
}

const txn::Owner* Locks::InTheWay(std::string_view key, const txn::Id& who, txn::LockMode mode,
                                  HybridTime now, txn::Lock::Queue queue) const {
  if (const txn::Owner* const holder = pages_.HolderBut(key, who, mode)) return holder;
  const auto found = keys_.find(key);
  if (found == keys_.end() || COT_TXN_MUTANT(kNoLocks)) return nullptr;
  bool holds = false;
  for (const Place& holder : found->second.holders) {
    if (txn::IsSame(holder.who->id(), who)) {
      holds = true;
    } else if (txn::Exclude(mode, holder.mode)) {
      return holder.who.get();
    }
  }
  // A holder may want more of the key than those who wait.
  if (holds || pages_.Holds(key, who)) return nullptr;
  for (const Place& before : found->second.line) {
    if (txn::IsSame(before.who->id(), who)) break;
    if (GoesFirst(found->second, before, mode, now, queue)) return before.who.get();
  }
  return nullptr;
}

void Locks::ListBlockers(std::string_view key, const txn::Id& who, txn::LockMode mode,
                         HybridTime now, txn::Lock::Queue queue, txn::Reply& reply) const {
  if (const txn::Owner* const holder = pages_.HolderBut(key, who, mode))
    reply.add_holders(holder->id().number());
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  for (const Place& holder : found->second.holders) {
    if (txn::IsSame(holder.who->id(), who)) {
      queue = txn::Lock::BEHIND_NONE;
    } else if (txn::Exclude(mode, holder.mode) && reply.holders_size() < kListedHoldersMax) {
      reply.add_holders(holder.who->id().number());
    }
  }
  if (queue != txn::Lock::BEHIND_ALL && !reply.holders().empty()) return;
  for (const Place& before : found->second.line) {
    if (txn::IsSame(before.who->id(), who) || reply.queued_size() == kListedWaitersMax) break;
    if (GoesFirst(found->second, before, mode, now, queue))
      reply.add_queued(before.who->id().number());
  }
}

bool Locks::IsInUse(std::string_view key) const {
  return keys_.find(key) != keys_.end() ||
         pages_.HolderBut(key, txn::Id::default_instance(), txn::LockMode::kExclusive) != nullptr;
}

const txn::Owner* Locks::HolderBut(std::string_view key, const txn::Id& who,
                                   txn::LockMode mode) const {
  if (const txn::Owner* const holder = pages_.HolderBut(key, who, mode)) return holder;
  const auto found = keys_.find(key);
  if (found == keys_.end() || COT_TXN_MUTANT(kNoLocks)) return nullptr;
  for (const Place& holder : found->second.holders) {
    if (!txn::IsSame(holder.who->id(), who) && txn::Exclude(mode, holder.mode))
      return holder.who.get();
  }
  return nullptr;
}

std::optional<clock::HybridTime> Locks::GrantedAt(std::string_view key, const txn::Id& who) const {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return std::nullopt;
  for (const Place& holder : found->second.holders) {
    if (txn::IsSame(holder.who->id(), who)) return holder.asked;
  }
  return std::nullopt;
}

txn::Many Locks::Export(std::string_view from, const std::set<std::uint64_t>& ending) const {
  using Grant = std::pair<HybridTime, txn::LockMode>;
  std::map<std::uint64_t, std::map<Grant, txn::Lock>> by_holder;
  for (auto key = keys_.lower_bound(from); key != keys_.end(); ++key) {
    for (const Place& holder : key->second.holders) {
      if (ending.contains(holder.who->id().number())) continue;
      txn::Lock& lock = by_holder[holder.who->id().number()][{holder.asked, holder.mode}];
      lock.add_keys(key->first);
      if (lock.has_owner()) continue;
      using enum txn::LockMode;
      *lock.mutable_owner() = *holder.who;
      lock.set_at(holder.asked.value);
      lock.set_shared(holder.mode <= kShared);
      lock.set_lenient(holder.mode == kKeyShare || holder.mode == kNoKeyUpdate);
    }
  }
  txn::Many all;
  std::size_t bytes = 0;
  for (auto& [number, locks] : by_holder) {
    std::size_t more = 0;
    for (const auto& [grant, lock] : locks) more += lock.ByteSizeLong();
    if (bytes + more > kExportBytesMax) continue;
    bytes += more;
    for (auto& [grant, lock] : locks) *all.add_requests()->mutable_lock() = std::move(lock);
  }
  pages_.Export(from, kExportBytesMax, all);
  ranges_.Export(kExportBytesMax / 4, all);
  return all;
}

void Locks::Inherit(const txn::Many& locks) {
  for (const txn::Request& one : locks.requests()) {
    const txn::Lock& lock = one.lock();
    if (lock.as_ranges()) {
      ranges_.Inherit(lock);
      continue;
    }
    if (!lock.end().empty()) continue;  // a span lock in an old log, which no commit checks
    for (const std::string& key : lock.keys())
      Take(key, lock.owner(), ModeOf(lock), HybridTime(lock.at()));
  }
}

std::shared_ptr<const txn::Owner> Locks::Share(const txn::Owner& who) {
  const bool same =
      last_owner_ != nullptr && txn::IsSame(last_owner_->id(), who.id()) &&
      last_owner_->alive() == who.alive() && last_owner_->settled() == who.settled() &&
      last_owner_->streams() == who.streams() && last_owner_->anchor() == who.anchor();
  if (!same) last_owner_ = std::make_shared<const txn::Owner>(who);
  return last_owner_;
}

Locks::Key& Locks::Note(const std::string& key, const txn::Id& who) {
  if (keys_.size() >= keys_max_ && !keys_.contains(key)) keys_.erase(keys_.begin());
  Key& noted = keys_[key];
  if (Find(noted.holders, who) != noted.holders.end()) return noted;
  std::set<std::string>& own = of_[who.number()];
  own.insert(own.end(), key);
  return noted;
}

clock::HybridTime Locks::Take(const std::string& key, const txn::Owner& who, txn::LockMode mode,
                              HybridTime now) {
  Key& noted = Note(key, who.id());
  const auto waited = Find(noted.line, who.id());
  if (waited != noted.line.end()) noted.line.erase(waited);
  const auto held = Find(noted.holders, who.id());
  if (held == noted.holders.end()) return noted.holders.emplace_back(Share(who), mode, now).asked;
  held->mode = std::max(held->mode, mode);
  return held->asked;
}

void Locks::StandInLine(const std::string& key, const txn::Owner& who, txn::LockMode mode,
                        HybridTime now) {
  Key& noted = Note(key, who.id());
  const auto place = Find(noted.line, who.id());
  if (place == noted.line.end()) {
    noted.line.push_back({Share(who), mode, now});
  } else {
    place->asked = now;
    place->mode = mode;
  }
}

bool Locks::LeaveLine(const std::string& key, const txn::Id& who) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return false;
  Key& noted = found->second;
  const auto place = Find(noted.line, who);
  if (place == noted.line.end()) return false;
  noted.line.erase(place);
  if (Find(noted.holders, who) == noted.holders.end()) of_[who.number()].erase(key);
  if (noted.holders.empty() && noted.line.empty()) keys_.erase(found);
  return true;
}

void Locks::SetEpoch(const std::string& key, const txn::Id& who, std::uint64_t epoch) {
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  const auto held = Find(found->second.holders, who);
  if (held != found->second.holders.end()) held->epoch = std::max(held->epoch, epoch);
}

void Locks::CancelBefore(const txn::Id& who, std::uint64_t epoch) {
  const auto [known, is_new] = epochs_.try_emplace(who.number(), epoch);
  known->second = std::max(known->second, epoch);
  if (is_new) epoch_order_.push_back(who.number());
  if (epoch_order_.size() <= kLockEpochsMax) return;
  epochs_.erase(epoch_order_.front());
  epoch_order_.pop_front();
}

bool Locks::IsCancelled(const txn::Lock& lock) const {
  // The second step of a prepared transaction has the ID of the first, and no epochs.
  if (lock.epoch() == 0) return false;
  const auto known = epochs_.find(lock.owner().id().number());
  return known != epochs_.end() && lock.epoch() < known->second &&
         !COT_TXN_MUTANT(kGrantsCancelledLock);
}

void Locks::GiveBack(const std::string& key, const txn::Id& who, std::optional<txn::LockMode> mode,
                     std::uint64_t epoch) {
  if (epoch != 0) LeaveLine(key, who);
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  Key& noted = found->second;
  const auto held = Find(noted.holders, who);
  if (held == noted.holders.end()) return;
  if (epoch != 0 && held->epoch >= epoch && !COT_TXN_MUTANT(kLateUnlockReleases)) return;
  if (mode) {
    held->mode = std::min(held->mode, *mode);
    return;
  }
  noted.holders.erase(held);
  std::set<std::string>& own = of_[who.number()];
  if (!own.empty() && *own.begin() == key) {  // a flush gives them back in order
    own.erase(own.begin());
  } else {
    own.erase(key);
  }
  if (noted.holders.empty() && noted.line.empty()) keys_.erase(found);
}

const txn::Owner* Locks::RangeInTheWay(std::string_view key, const txn::Id& who) const {
  const txn::Owner* const holder = ranges_.HolderBut(key, who);
  if (holder == nullptr) return nullptr;
  // A key that it has held all along is not among those that the range stands for.
  const auto is_exclusive = [&](const Place& place) {
    return place.mode == txn::LockMode::kExclusive && txn::IsSame(place.who->id(), who);
  };
  const auto found = keys_.find(key);
  return found != keys_.end() && std::ranges::any_of(found->second.holders, is_exclusive) ? nullptr
                                                                                          : holder;
}

bool Locks::HasOthersIn(const txn::Span& span, const txn::Id& who) const {
  return pages_.HasOthersIn(span, who) || ranges_.HasOthersIn(span, who) ||
         !KeysOfOthersIn(span, who, 1).empty();
}

std::vector<std::string> Locks::KeysOfOthersIn(const txn::Span& span, const txn::Id& who,
                                               std::size_t most) const {
  const auto is_other = [&](const Place& holder) { return !txn::IsSame(holder.who->id(), who); };
  std::vector<std::string> keys;
  for (auto key = keys_.lower_bound(span.begin());
       key != keys_.end() && key->first < span.end() && keys.size() < most; ++key) {
    if (std::ranges::any_of(key->second.holders, is_other)) keys.push_back(key->first);
  }
  return keys;
}

std::vector<std::string> Locks::Release(const txn::Id& who) {
  pages_.Release(who);
  ranges_.Release(who);
  const auto keys = of_.extract(who.number());
  if (keys.empty()) return {};
  for (const std::string& key : keys.mapped()) {
    const auto found = keys_.find(key);
    if (found == keys_.end()) continue;
    for (Places* places : {&found->second.holders, &found->second.line}) {
      const auto place = Find(*places, who);
      if (place != places->end()) places->erase(place);
    }
    if (found->second.holders.empty() && found->second.line.empty()) keys_.erase(found);
  }
  return {keys.mapped().begin(), keys.mapped().end()};
}

void Locks::Clear() {
  keys_.clear();
  of_.clear();
  pages_.Clear();
  ranges_.Clear();
}

}  // namespace coterie::ranges
