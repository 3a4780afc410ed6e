#include "storage/rocks_merge.h"

#include <rocksdb/merge_operator.h>

#include <string>

#include "crdt/lww_map.h"

namespace coterie::storage {
namespace {

thread_local std::uint64_t joined_operands = 0;

class JoinLwwMaps final : public rocksdb::AssociativeMergeOperator {
 public:
  const char* Name() const override { return "coterie.JoinLwwMaps"; }
  bool Merge(const rocksdb::Slice&, const rocksdb::Slice* stored, const rocksdb::Slice& map,
             std::string* joined, rocksdb::Logger*) const override {
    if (stored != nullptr) {
      ++joined_operands;
      return crdt::JoinLwwMaps(stored->ToStringView(), map.ToStringView(), *joined);
    }
    joined->assign(map.data(), map.size());
    return true;
  }
};

}  // namespace

std::shared_ptr<rocksdb::MergeOperator> LwwMapMerges() { return std::make_shared<JoinLwwMaps>(); }

std::uint64_t JoinedOperands() { return joined_operands; }

}  // namespace coterie::storage
