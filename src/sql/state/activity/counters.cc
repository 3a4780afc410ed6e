#include "sql/state/activity/counters.h"

namespace coterie::sql {

UsageCounters::Relation& UsageCounters::Of(Oid relation) {
  constexpr std::size_t kUnprunedMax = 256;
  if (relation >= kFirstTemporaryOid) return temporary_;
  if (const auto found = relations_.find(relation); found != relations_.end()) return found->second;
  if (relations_.size() >= prune_at_ + kUnprunedMax) {
    std::erase_if(relations_, [this](const auto& one) {
      return one.first < catalog_->next_oid() && catalog_->Find(one.first) == nullptr &&
             catalog_->FindIndex(one.first).index == nullptr;
    });
    prune_at_ = 2 * relations_.size();
  }
  return relations_[relation];
}

void UsageCounters::CountSeqScan(Oid table, std::uint64_t scans, std::uint64_t rows) {
  CounterArray<RelationCounter>& counters = Of(table).counters;
  counters[RelationCounter::kSeqScans] += scans;
  counters[RelationCounter::kSeqRows] += rows;
  Add(DatabaseCounter::kRowsReturned, rows);
}

void UsageCounters::CountIndexScan(Oid index, std::uint64_t scans, std::uint64_t entries,
                                   std::uint64_t rows) {
  CounterArray<RelationCounter>& counters = Of(index).counters;
  counters[RelationCounter::kIndexScans] += scans;
  counters[RelationCounter::kIndexEntries] += entries;
  counters[RelationCounter::kIndexRows] += rows;
  Add(DatabaseCounter::kRowsReturned, entries);
  Add(DatabaseCounter::kRowsFetched, rows);
}

void UsageCounters::CountWrites(Oid table, WriteCounts counts) {
  CounterArray<RelationCounter>& counters = Of(table).counters;
  counters[RelationCounter::kInserted] += counts.inserted;
  counters[RelationCounter::kUpdated] += counts.updated;
  counters[RelationCounter::kDeleted] += counts.deleted;
  Add(DatabaseCounter::kInserted, counts.inserted);
  Add(DatabaseCounter::kUpdated, counts.updated);
  Add(DatabaseCounter::kDeleted, counts.deleted);
}

void UsageCounters::CountAnalysis(Oid table, bool automatic, std::int64_t now) {
  Relation& relation = Of(table);
  ++relation.counters[automatic ? RelationCounter::kAutoAnalyses : RelationCounter::kAnalyses];
  (automatic ? relation.auto_analyzed : relation.analyzed) = now;
}

void UsageCounters::Reset(Oid relation, std::int64_t now) {
  reset_ = now;
  if (relation != 0) {
    relations_.erase(relation);
    return;
  }
  relations_.clear();
  database_ = {};
}

void UsageCounters::ForgetUncommitted() {
  relations_.erase(relations_.lower_bound(catalog_->next_oid()), relations_.end());
}

}  // namespace coterie::sql
