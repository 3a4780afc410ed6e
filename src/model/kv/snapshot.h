#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "model/kv/store.h"

namespace coterie::kv {

struct StoreState;

/// Reads a store at the revision that it had when this was created, while commands go on being
/// applied. It may outlive the store.
class Snapshot {
 public:
  explicit Snapshot(const Store& store);
  Snapshot(const Snapshot&) = delete;
  Snapshot& operator=(const Snapshot&) = delete;
  ~Snapshot();

  Revision revision() const { return revision_; }

  struct Entry {
    std::string key;
    std::string value;
    Revision mod_revision = 0;
  };
  /// The part of a range that is still to be read; `end` as etcd's range_end.
  struct Range {
    std::string begin;
    std::string end;
    bool backwards = false;
    bool done = false;
    std::string next_record;  ///< where a forward read goes on
  };
  /// Reads at most `max` keys, as far as one short turn allows, and takes them off `range`.
  /// Errors: kNotReplica (the store is gone or has loaded another state), kCorruptState.
  Result<std::vector<Entry>> ReadSome(Range& range, std::size_t max) const;
  /// See Store::LastChange. Errors as above.
  Result<Revision> LastChange(std::string_view key) const;

 private:
  Status CheckStore() const;

  StoreState& state_;
  const std::weak_ptr<const int> alive_;
  const std::uint64_t loads_;
  const Revision revision_;
  const std::multiset<Revision>::iterator pin_;
};

}  // namespace coterie::kv
