#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/txn.pb.h"

namespace coterie::ranges {

/// The keys of writes that are proposed and not applied yet, with their timestamps.
class PendingWrites {
 public:
  void Add(std::uint64_t number, const txn::Write& write);
  /// A number that is not pending is ignored.
  void Remove(std::uint64_t number);
  /// Whether a key in [begin, end) is written at `at` or before. An empty `end` has no limit.
  bool Overlaps(std::string_view begin, std::string_view end, std::uint64_t at) const;
  bool Contains(std::string_view key, std::uint64_t at) const;

 private:
  using Index = std::multimap<std::string, std::uint64_t, std::less<>>;
  /// Few large writes are pending at a time, so each is searched by itself.
  struct Large {
    std::uint64_t at = 0;
    std::vector<std::string> keys;  // ascending
  };
  struct Removal {
    std::uint64_t at = 0;
    txn::Span span;
  };

  /// `within` tells whether a key that is not before `begin` is still wanted.
  template <class Within>
  bool Search(std::string_view begin, Within within, std::uint64_t at) const;

  Index index_;  // the keys of small_
  std::map<std::uint64_t, std::vector<Index::iterator>> small_;
  std::map<std::uint64_t, Large> large_;
  std::map<std::uint64_t, Removal> removals_;
};

}  // namespace coterie::ranges
