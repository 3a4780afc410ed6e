#pragma once

#include <cstddef>
#include <memory>

#include "runtime/cache_policy.h"

namespace rocksdb {
class Cache;
}

namespace coterie::storage {

/// The blocks that the engines of a process have read. Their memtables count in it as pinned.
/// Thread-safe.
class BlockCache {
 public:
  explicit BlockCache(std::size_t capacity);

  runtime::CacheUse use() const;
  void Resize(std::size_t capacity);
  std::shared_ptr<rocksdb::Cache> rocks() const;

 private:
  class Counting;
  std::shared_ptr<Counting> cache_;
};

}  // namespace coterie::storage
