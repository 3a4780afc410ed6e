#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/types/function.h"

namespace coterie::sql {

enum class PartitionStrategy : std::uint8_t { kRange, kList, kHash };
PartitionStrategy StrategyOf(const catalog::PartitionKey& key);

/// Finds the partitions of one partitioned table by the values of its key. Ranges and lists are
/// kept as intervals of the bytes that AppendKey makes of those values.
class PartitionMap {
 public:
  /// Made once for each catalog. Requires: the table is partitioned.
  static std::shared_ptr<const PartitionMap> Of(const Catalog& catalog, const Table& table);
  PartitionMap(const Catalog& catalog, const Table& table);

  PartitionStrategy strategy() const { return strategy_; }
  /// Of the key. A part that an ICU collation decides is a sort key, here and in Find.
  const std::vector<Oid>& types() const { return types_; }
  /// In the order of their bounds, with the default partition last. The numbers that the other
  /// functions return are positions in this list.
  const std::vector<TablePtr>& partitions() const { return partitions_; }
  /// -1: there is no default partition.
  int default_partition() const { return default_; }

  /// The partition that accepts these values of the key; -1: there is none.
  int Find(std::span<const Datum> key) const;
  /// Adds all partitions that may accept a key from `begin` to before `end`, some perhaps twice.
  /// An empty `end` is behind all keys.
  void AddOverlapping(std::string_view begin, std::string_view end, std::vector<int>* out) const;

  /// The first partition that accepts a key which `bound` accepts too; -1: there is none.
  /// Requires: `bound` is no default.
  int FindOverlap(const catalog::PartitionBound& bound) const;
  /// The bytes at which a range begins or ends.
  std::string EdgeOf(
      const google::protobuf::RepeatedPtrField<catalog::PartitionBound::Value>& edge) const;

 private:
  struct Interval {
    std::string begin;
    std::string end;
    int partition = 0;
  };
  std::vector<Interval> IntervalsOf(const catalog::PartitionBound& bound) const;
  void AppendBound(int part, const catalog::PartitionBound::Value& value, std::string& out) const;
  /// The first interval that ends after `key`.
  std::vector<Interval>::const_iterator FirstAfter(std::string_view key) const;
  /// The only key in the span; empty: there may be several.
  Row OnlyKeyIn(std::string_view begin, std::string_view end) const;

  const PartitionStrategy strategy_;
  const catalog::PartitionKey key_;
  std::vector<Oid> types_;
  std::vector<TablePtr> partitions_;
  int default_ = -1;
  std::vector<Interval> intervals_;                                   // sorted and disjoint
  std::map<std::uint32_t, std::map<std::uint32_t, int>> remainders_;  // by modulus
};

/// NULL if it is NULL or infinite.
Datum BoundValue(Oid type, const catalog::PartitionBound::Value& value);

/// The table without partitions that holds the row which a foreign key's `values`, of `types`,
/// reference; null: there can be no such row. Requires: `key` references a partitioned table.
TablePtr ReferencedPartition(const Catalog& catalog, const catalog::ForeignKey& key,
                             std::span<const Oid> types, const Row& values,
                             const CallContext& call);

}  // namespace coterie::sql
