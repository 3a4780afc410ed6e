#pragma once

#include <cstdint>
#include <memory>

namespace rocksdb {
class MergeOperator;
}  // namespace rocksdb

namespace coterie::storage {

/// Joins the operands of Batch::Merge.
std::shared_ptr<rocksdb::MergeOperator> LwwMapMerges();

/// How many operands the calling thread has joined so far. RocksDB does not count those of a
/// lookup.
std::uint64_t JoinedOperands();

}  // namespace coterie::storage
