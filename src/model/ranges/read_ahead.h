#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/txn.pb.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// The intents and newest versions of a request's keys, read by one scan each. When the keys are
/// neighbours, a step of a scan costs about a tenth of a lookup. The scan ends early where they are
/// far apart, so a key may not have been read.
class ReadAhead {
 public:
  using Record = std::optional<storage::Engine::Record>;

  /// Reads nothing unless the request has many keys, in ascending order. `request` outlives it.
  explicit ReadAhead(const txn::Request& request);

  bool empty() const { return keys_.empty(); }
  /// From the first key to the last. Requires: not empty.
  txn::Span span() const;
  const std::vector<std::string_view>& keys() const { return keys_; }
  /// Both stop at an error of the engine, which the lookup of the single key then reports.
  void ReadIntents(const storage::Engine& engine);
  void ReadVersions(const storage::Engine& engine);
  /// Instead of ReadIntents, if the span is known to have none.
  void AssumeNoIntents() { intents_.resize(keys_.size()); }

  /// Null: the key was not read.
  const Record* Intent(std::string_view key) const { return Find(intents_, key); }
  const Record* NewestVersion(std::string_view key) const { return Find(versions_, key); }

 private:
  const Record* Find(const std::vector<Record>& records, std::string_view key) const;

  std::vector<std::string_view> keys_;
  mutable std::size_t cursor_ = 0;  // the key that was found last; they are asked for in order
  // Of the first keys, as far as each scan came.
  std::vector<Record> intents_;
  std::vector<Record> versions_;
};

}  // namespace coterie::ranges
