#pragma once

#include <memory>

namespace rocksdb {
class TablePropertiesCollectorFactory;
}  // namespace rocksdb

namespace coterie::storage {

/// Marks table files with many deletions for compaction, so that scans need not step over them and
/// the deleted data goes. One for each database.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> CompactionOnDeletions();

}  // namespace coterie::storage
