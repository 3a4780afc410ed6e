#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/finger_map.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/page_locks.h"
#include "model/ranges/range_locks.h"
#include "txn/options.h"

namespace coterie::ranges {

/// Who has locked which keys, and who stands in line for them. Only a leader knows that, and a
/// transaction that has lost a lock cannot commit. So locks may be taken away at any time, and are,
/// the first keys' first, where there are too many. Pure.
class Locks {
 public:
  using HybridTime = clock::HybridTime;

  explicit Locks(std::size_t keys_max = 1u << 18) : keys_max_(keys_max) {}

  /// Who keeps `who` from locking a key: a holder, or somebody who came before it and has asked
  /// lately. Null: nobody.
  const txn::Owner* InTheWay(std::string_view key, const txn::Id& who, txn::LockMode mode,
                             HybridTime now, txn::Lock::Queue queue = txn::Lock::BEHIND_ALL) const;
  /// Adds all of those to Reply.holders and Reply.queued, up to 1,024 and 64.
  void ListBlockers(std::string_view key, const txn::Id& who, txn::LockMode mode, HybridTime now,
                    txn::Lock::Queue queue, txn::Reply& reply) const;
  /// Whether any transaction holds the key or waits for it.
  bool IsInUse(std::string_view key) const;
  /// Who keeps it from doing what needs the key in that mode. Nobody's place in line counts.
  const txn::Owner* HolderBut(std::string_view key, const txn::Id& who, txn::LockMode mode) const;

  /// When `who` was granted the lock that it has held since; nullopt: it holds none on the key.
  std::optional<HybridTime> GrantedAt(std::string_view key, const txn::Id& who) const;
  /// The locks on the keys from `from` on, for another leader to Inherit. Transactions in `ending`
  /// are left out, and so are those whose locks do not fit into one log entry.
  txn::Many Export(std::string_view from, const std::set<std::uint64_t>& ending) const;
  void Inherit(const txn::Many& locks);

  /// Returns when it was granted, which is earlier than `now` if `who` holds it already.
  HybridTime Take(const std::string& key, const txn::Owner& who, txn::LockMode mode,
                  HybridTime now);
  /// It keeps its place if it has one.
  void StandInLine(const std::string& key, const txn::Owner& who, txn::LockMode mode,
                   HybridTime now);
  /// False: it was not in line for the key.
  bool LeaveLine(const std::string& key, const txn::Id& who);
  /// It has the key only in an earlier mode again; nullopt: not at all.
  /// With an `epoch` it leaves the line, and keeps what a request of that epoch or later has taken.
  void GiveBack(const std::string& key, const txn::Id& who, std::optional<txn::LockMode> mode,
                std::uint64_t epoch = 0);
  /// Notes the epoch of the request that has just taken the key, if it has.
  void SetEpoch(const std::string& key, const txn::Id& who, std::uint64_t epoch);
  /// The transaction has cancelled its requests of lower epochs. The last 4,096 are remembered.
  void CancelBefore(const txn::Id& who, std::uint64_t epoch);
  bool IsCancelled(const txn::Lock& lock) const;

  /// Whether another transaction holds a lock on a key within the span.
  bool HasOthersIn(const txn::Span& span, const txn::Id& who) const;

  /// At most so many of the keys in the span that others hold, apart from those of pages.
  std::vector<std::string> KeysOfOthersIn(const txn::Span& span, const txn::Id& who,
                                          std::size_t most) const;
  /// Another transaction whose range lock keeps `who` from removing the key; null: none.
  const txn::Owner* RangeInTheWay(std::string_view key, const txn::Id& who) const;
  RangeLocks& ranges() { return ranges_; }
  PageLocks& pages() { return pages_; }
  const PageLocks& pages() const { return pages_; }

  /// Its locks and its places in lines; answers the keys.
  std::vector<std::string> Release(const txn::Id& who);
  void Clear();

 private:
  struct Place {
    std::shared_ptr<const txn::Owner> who;
    txn::LockMode mode;
    HybridTime asked;  // in line: the last time; of a holder: when it was granted
    std::uint64_t epoch = 0;
  };
  using Places = std::vector<Place>;
  struct Key {
    Places holders;
    Places line;  // in the order in which they came
  };
  static Places::iterator Find(Places& places, const txn::Id& who);
  /// Whether an earlier waiter for the key keeps a request waiting.
  static bool GoesFirst(const Key& key, const Place& waiter, txn::LockMode mode, HybridTime now,
                        txn::Lock::Queue queue);
  /// A copy that the locks of one request have in common.
  std::shared_ptr<const txn::Owner> Share(const txn::Owner& who);
  Key& Note(const std::string& key, const txn::Id& who);

  const std::size_t keys_max_;
  FingerMap<Key> keys_;
  std::map<std::uint64_t, std::set<std::string>> of_;  // by the number of a transaction
  PageLocks pages_;
  RangeLocks ranges_;
  std::map<std::uint64_t, std::uint64_t> epochs_;  // by the number of a transaction
  std::deque<std::uint64_t> epoch_order_;          // its keys, the oldest first
  std::shared_ptr<const txn::Owner> last_owner_;
};

txn::LockMode ModeOf(const txn::Lock& lock);

}  // namespace coterie::ranges
