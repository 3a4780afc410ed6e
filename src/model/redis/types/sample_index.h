#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace coterie::redis {

/// Draws from a large ordered collection by rejection sampling. One scan divides the names into
/// blocks. A draw picks a block and one of its slots, reads that block as it is now, and starts
/// again if the slot is empty. So all names are equally likely until a block has doubled.
class SampleIndex {
 public:
  /// Up to `max` of the present names that follow `after` (nullopt: the first ones), in order.
  using NamesAfter = std::function<std::vector<std::string>(std::optional<std::string_view> after,
                                                            std::size_t max)>;

  /// Adds the next name of the scan, and ignores one that the scan has passed.
  void Append(std::string_view name);
  /// Where an unfinished scan continues.
  const std::optional<std::string>& last() const { return last_; }
  /// Whether it suits a collection that has `count` names now.
  bool Covers(std::size_t count) const;
  /// nullopt: the collection has changed too much since the scan.
  std::optional<std::string> Draw(Random& random, const NamesAfter& read) const;
  std::size_t size() const { return size_; }

  bool complete = false;
  std::int64_t scanned_at_ms = 0;

 private:
  std::vector<std::string> ends_;  // the last name of each block but the last
  std::optional<std::string> last_;
  std::size_t size_ = 0;
};

/// The indexes of the collections that were last drawn from.
class SampleIndexes {
 public:
  /// Null: there is none that is complete, recent and, if `count` is known, of about that size.
  std::shared_ptr<const SampleIndex> Find(const std::string& name, std::optional<std::size_t> count,
                                          std::int64_t now_ms) const;
  /// The index to scan into: an unfinished one, or else a new one.
  std::shared_ptr<SampleIndex> Begin(const std::string& name, std::int64_t now_ms);

 private:
  std::map<std::string, std::shared_ptr<SampleIndex>> indexes_;
};

/// Whether drawing `count` of `size` elements one by one costs less than reading all of them.
bool PrefersSingleDraws(std::int64_t size, std::int64_t count);

/// As SRANDMEMBER's count, by calls of `draw`; nullopt: one of them failed. Requires:
/// PrefersSingleDraws.
std::optional<std::vector<std::string>> DrawEach(
    std::int64_t count, const std::function<std::optional<std::string>()>& draw);

/// RANDOMKEY chooses among so many keys by listing them.
std::size_t ListedKeysMax();

}  // namespace coterie::redis
