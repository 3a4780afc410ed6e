#pragma once

#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "coterie/feed.pb.h"
#include "model/kv/store.h"
#include "node/route/kv_client.h"
#include "runtime/task.h"

namespace coterie::node {

/// What one revision did to collections of the Redis model, as the headers and elements that a
/// plain Raft keyspace stores. The order is the same on every replica, since positions count them.
///
/// Elements are stored under their collection's identity, and RENAME and DEL write only the key's
/// record. So when a key's identity changes, its old and new elements are read from the history.
class CollectionChanges {
 public:
  explicit CollectionChanges(std::vector<kv::StoredChange> stored);

  bool done() const { return parts_.empty(); }
  /// A bounded step, which may find nothing. Sets only keys and values. After a failure or a
  /// cancellation it can be repeated. Errors: those of KvClient::ScanCollections.
  runtime::Task<Result<std::vector<feed::Change>>> Next(const KvClient* keyspace);

 private:
  /// One change, or all records below `stored_prefix`, for which the change's key is the prefix.
  struct Part {
    feed::Change change;
    std::string stored_prefix = {};
    bool removed = false;
    bool packed = false;  ///< each record is a pack of elements
    kv::Store::VisitProgress progress = {};
  };

  using ByRecord = std::map<std::string_view, kv::StoredChange*>;
  /// For a collection that has kept its identity.
  void AddChangedElements(const std::string& key, const kv::StoredChange& head,
                          const ByRecord& changed);
  void AddAllElements(const std::string& key, const kv::StoredChange& head, bool removed);

  std::deque<Part> parts_;
};

}  // namespace coterie::node
