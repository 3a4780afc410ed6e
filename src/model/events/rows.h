#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "storage/engine.h"

namespace coterie::events {

/// Rows over an Engine's, while a batch of commands is applied: each command sees what those before
/// it have done, and the Engine gets all of it at once.
class Rows {
 public:
  /// `engine` outlives it.
  explicit Rows(const storage::Engine& engine) : engine_(engine) {}

  Result<std::optional<std::string>> Get(const std::string& key) const {
    const auto changed = changed_.find(key);
    if (changed != changed_.end()) return changed->second;
    return engine_.Get(key);
  }
  /// The same as a message. Errors besides: kCorruptState.
  template <class Record>
  Result<std::optional<Record>> Read(const std::string& key) const {
    COT_ASSIGN(const auto bytes, Get(key));
    std::optional<Record> record;
    if (bytes && !record.emplace().ParseFromString(*bytes)) {
      return Fail(ErrorCode::kCorruptState, "events: record");
    }
    return record;
  }
  void Put(std::string key, std::string value) { changed_[std::move(key)] = std::move(value); }
  void Delete(std::string key) { changed_[std::move(key)] = std::nullopt; }

  void MoveTo(storage::Batch& batch) {
    while (!changed_.empty()) {
      auto row = changed_.extract(changed_.begin());
      if (row.mapped()) {
        batch.Put(std::move(row.key()), std::move(*row.mapped()));
      } else {
        batch.Delete(std::move(row.key()));
      }
    }
  }

 private:
  const storage::Engine& engine_;
  std::map<std::string, std::optional<std::string>> changed_;
};

}  // namespace coterie::events
