#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "base/status.h"
#include "model/kv/store.h"
#include "model/redis/commands/layout.h"

namespace coterie::redis::ordered {

/// Which elements of long lists equal a value. A command that would have to look at all of them in
/// one turn says what it looks for; it is looked for in steps, and the command begins again. Where
/// the list was changed each time before it could, it looks at all of them after all.
class ListSearches {
 public:
  /// So many elements a command looks at itself.
  static constexpr Knob kWorthIt{"redis.list_searched_inline", 2'000};
  static constexpr std::size_t kKept = 8;  ///< searches, the newest

  struct Match {
    std::uint64_t position = 0;
    std::int64_t index = 0;  ///< from the head
  };
  /// When a search may stop. 0: no limit.
  struct Limits {
    bool from_tail = false;
    std::uint64_t matches = 0;
    std::uint64_t compared = 0;
  };
  /// At least those within `limits`, in order, in the list whose header was last written at
  /// `revision`; nullptr: they have to be looked for. Valid until the next Look.
  const std::vector<Match>* Find(std::string_view key, std::string_view value,
                                 std::int64_t revision, Limits limits);
  /// Whether it was looked for several times of late, and each time the list had changed by then.
  bool IsVain(std::string_view key, std::string_view value) const;
  /// Whether it is in these elements that something is wanted.
  bool IsWantedIn(const KeyRange& elements) const;

  /// One search, step by step.
  struct Search {
    std::string key, value;
    std::int64_t revision = 0;
    std::string head_record;  ///< that has `revision`
    Identity owner;
    Limits limits;
    bool packed = false;
    std::int64_t count = 0;
    ListEnds ends;
    /// A search from the tail reads ever longer ends of the list. This is their span of positions.
    std::uint64_t window = 4 * kWorthIt.value() * ListEnds::kStep;
    bool whole = false;  ///< it has read all elements
    kv::Store::VisitProgress progress = {};
    std::shared_ptr<const void> pin = {};  ///< keeps the revision between windows
    std::int64_t looked_at = 0;
    std::vector<Match> matches = {};
    bool used = false;

    bool Satisfies(Limits wanted) const;
  };
  /// It is to be run next.
  void Want(Search search) { wanted_ = std::move(search); }
  /// The one that was wanted, at the store's present state; nullopt: the list has changed since.
  /// Requires: IsWantedIn. Errors: kCorruptState.
  Result<std::optional<Search>> Begin(const kv::Store& store);
  /// Looks at some elements more, until `search.progress.done`. Errors: as kv::Store::VisitSome.
  static Status Step(const kv::Store& store, Search& search);
  void Keep(Search search);
  void Forget() { found_.clear(); }

 private:
  std::optional<Search> wanted_;
  std::list<Search> found_;  // the newest in front
};

}  // namespace coterie::redis::ordered
