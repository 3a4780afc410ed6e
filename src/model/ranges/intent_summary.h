#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::ranges {

/// Where a shard has no intents, for when they are too many to list. A new one knows nothing.
class IntentSummary {
 public:
  using Gaps = std::map<std::string, std::string>;

  /// Starts a Bloom filter. Every key that has an intent, now or later, must be added to it.
  void StartFilter();
  /// Keys get intents that are too many to add.
  void StopFilter() { filter_ = {}; }
  void AddToFilter(std::string_view key);
  bool MayContain(std::string_view key) const;

  /// Spans of records without intents, as begin and end. The engine would otherwise step over each
  /// removed intent in every scan.
  const Gaps& gaps() const { return gaps_; }
  bool IsGap(const std::string& begin, const std::string& end) const;
  void AddGap(std::string begin, const std::string& end);
  /// The records from `first` to `last`, both included, may be intents from now on.
  void RemoveGaps(const std::string& first, const std::string& last);

 private:
  Gaps gaps_;
  std::vector<bool> filter_;  // empty: not started
};

}  // namespace coterie::ranges
