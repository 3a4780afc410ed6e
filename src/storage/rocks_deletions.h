#pragma once

#include <atomic>
#include <memory>

namespace rocksdb {
class TablePropertiesCollectorFactory;
}  // namespace rocksdb

namespace coterie::storage {

/// Marks table files with many deletions for compaction, so that scans need not step over them and
/// the deleted data goes. One for each database. It also marks the next flushed file when
/// `compact_next_flush` is set, and clears that.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> CompactionOnDeletions(
    std::shared_ptr<std::atomic<bool>> compact_next_flush);

}  // namespace coterie::storage
