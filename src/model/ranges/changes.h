#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "coterie/feed.pb.h"
#include "model/ranges/old_intents.h"
#include "model/ranges/store.h"

namespace coterie::ranges {

/// Which keys in [begin, end) were written at `from` or later, and before `to`: all of them.
struct ChangeWindow {
  HybridTime from;
  HybridTime to{UINT64_MAX};
  std::string begin{};
  std::string end{};            ///< "": there is none
  std::set<Written> written{};  ///< in the order in which they are told
  std::size_t bytes = 0;

  void Add(HybridTime at, std::string key);
  /// Makes it end, or begin, so late, or so early, that it has no more than kBytesMax. Only what
  /// was written at `from` stays when it ends earlier; Changes::Find then limits it by its keys.
  void EndEarlier();
  void BeginLater();
  static constexpr std::size_t kBytesMax = 4u << 20;
};

/// What was written in a range shard, in the order of time. Where it is among all versions a
/// replica knows of what it has applied since it was first asked; what came before is looked for
/// once. Nothing of it is stored. At most 16 MiB of keys.
class Changes final : private Store::Follower {
 public:
  /// `store` outlives it, and has no other follower.
  explicit Changes(Store& store);
  ~Changes() override;

  /// Where a walk over keys, in several turns, goes on.
  struct Walk {
    std::string next{};
    std::optional<ChangeWindow> found{};
    /// The first transaction that streams among those that are in the way.
    std::optional<txn::Owner> streaming{};
    std::uint64_t state = 0;  ///< of the store, which may have become another
  };

  /// What is written later than this is known without a walk.
  HybridTime known_from() const { return recent_.from; }

  /// Looks for writes that are not settled yet and may be before `before`. True: it has seen all;
  /// `blocked` has those that it found, 100 at most.
  Result<bool> LookForIntents(const feed::Wanted& wanted, Walk& walk, feed::Found& blocked);
  /// The intents of `owner` are in nobody's way any more. Requires: the verdict on it was ABORTED,
  /// and the store has applied all that was committed before that verdict. A replica that lags
  /// could still have intents of a transaction that has committed and is forgotten.
  void PassAborted(const txn::Owner& owner);
  /// The same for windows that end by `earliest`, before which `owner` cannot commit. It has the
  /// same requirement, since a forgotten transaction can be pushed too. False: there are too many.
  bool PassPushed(const txn::Owner& owner, std::uint64_t earliest);
  /// Those to push again for a window that ends at `before`. Otherwise LookForIntents forgets them,
  /// and steps over their intents once more.
  std::vector<txn::Owner> PushedBefore(std::uint64_t before) const;
  /// Up to 1000 of them, or about 256 KiB. nullopt: it is not known where they are; call Find until
  /// that is true, and this again. Requires: nothing more is written before wanted.before().
  /// Errors: ErrorCode::kFeedBehind, kCorruptState, kIo.
  Result<std::optional<feed::Found>> Read(const feed::Wanted& wanted);
  Result<bool> Find(const feed::Wanted& wanted, Walk& walk);

 private:
  void OnWritten(const Written& written) override { recent_.Add(written.at, written.key); }
  void OnRunCommitted(const txn::Run& run) override;
  void OnIntent(std::string_view record, std::string_view value) override;
  void OnReplaced() override;
  bool IsAborted(const txn::Owner& owner) const;
  /// Aborted or pushed. Requires: ForgetOutdated for this window.
  bool IsPassed(const txn::Owner& owner) const;
  /// Of a stored intent. False also if its run is not known yet.
  bool HasPassedOwner(std::string_view record, std::string_view value) const;
  void ForgetOutdated(std::uint64_t before);
  void AddPassed(std::string begin, std::string end);
  const ChangeWindow* WindowOf(const feed::Wanted& wanted);
  Result<bool> AddValues(storage::Iterator& versions, feed::Change& change) const;

  // deleted_changes.cc
  /// As LookForIntents, of span intents. True: one is in the way.
  bool FindSpanIntent(const feed::Wanted& wanted, Walk& walk, feed::Found& blocked) const;
  /// The page, if a span was deleted at wanted.at(). Otherwise lowers `end` to the next such time.
  Result<std::optional<feed::Found>> ReadDeleted(const feed::Wanted& wanted,
                                                 const ChangeWindow& window,
                                                 std::uint64_t& end) const;
  /// `last`: the key up to which `deleted` is complete; nullopt: it has all.
  Result<std::optional<feed::Found>> MergeDeleted(const feed::Wanted& wanted,
                                                  const ChangeWindow& window,
                                                  std::vector<feed::Change> deleted,
                                                  const std::optional<std::string>& last) const;

  Store& store_;
  ChangeWindow recent_;
  std::vector<txn::Run> runs_;      // committed within recent_, which does not list their keys
  std::deque<ChangeWindow> found_;  // the last that was read first
  std::uint64_t state_ = 0;
  std::deque<OwnerKey> aborted_;  // the latest last
  struct Pushed {
    txn::Owner owner;
    std::uint64_t earliest = 0;
  };
  std::map<std::pair<std::uint64_t, std::uint64_t>, Pushed> pushed_;  // by transaction ID
  // Spans of keys, by their begin, in which all intents are passed. Without them each window would
  // step over all those intents.
  std::map<std::string, std::string, std::less<>> passed_;
};

}  // namespace coterie::ranges
