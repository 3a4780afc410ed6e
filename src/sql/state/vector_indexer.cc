#include "sql/state/vector_indexer.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/prefix_end.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/vector_layout.h"
#include "sql/state/offloader.h"
#include "sql/state/vector_indexes.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kIndexerRecords("sql.vector_step_records", 1000, 16);
/// Of the pending codes of a step. It moves up to three times as much again.
constexpr std::size_t kIndexerBytes = 512U << 10;

/// What a step computes with, off the reactor.
struct IndexerDraft {
  VectorPartitions partitions;
  std::vector<VectorEntry> entries;
  std::set<std::uint32_t> due;
};

// It runs at snapshot isolation, because writers add records to the span that it reads. They never
// write a key that it does.
class VectorIndexer {
 public:
  VectorIndexer(Database& database, std::uint32_t storage)
      : database_(database),
        storage_(storage),
        keys_(storage),
        work_(database, txn::Isolation::kSnapshot) {}

  Task<SqlResult<IndexerStep>> Run() {
    COT_CO_ASSIGN(const bool may_run, co_await Lock());
    if (!may_run) co_return step_;
    COT_CO_ASSIGN(before_, co_await database_.vector_indexes().Load(&work_, nullptr, storage_));
    draft_->partitions = *before_;
    COT_CO_TRY(co_await TakePending());
    COT_CO_TRY(
        co_await Compute([](IndexerDraft& d) { AssignToPartitions(d.entries, d.partitions); }));
    ChooseDue();
    if (step_.records == 0 && draft_->due.empty()) co_return step_;
    if (!draft_->due.empty()) {
      COT_CO_TRY(co_await ReadDue());
      COT_CO_TRY(
          co_await Compute([](IndexerDraft& d) { Repartition(d.due, d.entries, d.partitions); }));
    }
    COT_CO_TRY(co_await WriteEntries());
    COT_CO_TRY(WritePartitions());
    COT_CO_TRY(co_await work_.Commit());
    step_.has_more = step_.has_more || std::ranges::any_of(draft_->partitions.all, IsTooLarge);
    database_.vector_indexes().Keep(
        storage_, std::make_shared<const VectorPartitions>(std::move(draft_->partitions)));
    co_return step_;
  }

 private:
  struct Change {
    int count = 0;  ///< of the records that add the entry, less those that remove it
    std::string code;
  };

  static bool IsTooLarge(const VectorPartition& one) {
    return one.size > kPartitionEntriesMax.value();
  }

  /// A storage that is noted as garbage is dropped, or not committed yet. The lock on that key
  /// keeps a step from writing behind the sweeper.
  Task<SqlResult<bool>> Lock() {
    const Instant deadline = database_.world().Now() + 10s;
    std::vector<std::string> key{keys_.Directory()};
    COT_CO_ASSIGN(const Work::Held directory, co_await work_.Lock(key, txn::LockMode::kExclusive,
                                                                  txn::IfLocked::kSkip, deadline));
    step_.is_taken = directory.empty();
    if (step_.is_taken) co_return false;
    key = {GarbageKey(storage_)};
    COT_CO_ASSIGN(const Work::Held garbage,
                  co_await work_.Lock(key, txn::LockMode::kShared, txn::IfLocked::kSkip, deadline));
    co_return !garbage.empty() && !garbage.begin()->second;
  }

  Task<SqlStatus> Compute(void (*function)(IndexerDraft&)) {
    auto job = [draft = draft_, function] {
      function(*draft);
      return SqlStatus();
    };
    co_return co_await database_.offloader->Run(std::move(job));
  }

  /// The records of one entry are taken together, since only their sum says whether it exists.
  Task<SqlResult<std::map<std::string, Change>>> ReadPending() {
    const std::string prefix = keys_.Pending();
    std::map<std::string, Change> changes;
    std::size_t bytes = 0;
    std::vector<txn::ScanPart> parts{{.begin = prefix, .end = PrefixEnd(prefix)}};
    while (!parts[0].begin.empty()) {
      parts[0].limit = static_cast<std::uint32_t>(
          std::max<std::size_t>(kIndexerRecords.value() - changes.size(), 16));
      COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await work_.ScanMany(parts));
      for (const txn::Item& item : pages[0].items) {
        COT_CO_ASSIGN(
            const PendingRecord record,
            DecodePending(std::string_view(item.key()).substr(prefix.size()), item.value()));
        const bool is_full = changes.size() >= kIndexerRecords.value() || bytes >= kIndexerBytes;
        step_.has_more = is_full && !changes.contains(std::string(record.id));
        if (step_.has_more) co_return changes;
        Change& change = changes[std::string(record.id)];
        change.count += record.adds ? 1 : -1;
        if (record.adds) change.code = record.code;
        bytes += record.code.size();
        ++step_.records;
        COT_CO_TRY(work_.Remove(item.key()));
      }
      parts[0].begin = std::move(pages[0].next);
    }
    co_return changes;
  }

  Task<SqlStatus> TakePending() {
    using Changes = std::map<std::string, Change>;
    COT_CO_ASSIGN(Changes changes, co_await ReadPending());
    std::vector<std::string> wanted;
    for (const auto& [id, change] : changes) wanted.push_back(keys_.Location(id));
    COT_CO_ASSIGN(const auto locations, co_await work_.GetMany(std::move(wanted)));
    for (std::size_t i = 0; auto& [id, change] : changes) {
      const std::optional<std::string>& location = locations[i++];
      if (change.count > 0 && !location)
        draft_->entries.push_back({.id = id, .code = std::move(change.code)});
      if (change.count >= 0 || !location) continue;
      COT_CO_ASSIGN(const std::uint32_t partition, DecodeVectorNumber(*location));
      COT_CO_TRY(work_.Remove(keys_.Entries(partition) + id));
      COT_CO_TRY(work_.Remove(keys_.Location(id)));
      if (VectorPartition* const its = draft_->partitions.Find(partition)) {
        --its->size;
        shrunk_.insert(partition);
      }
    }
    co_return SqlStatus();
  }

  void ChooseDue() {
    std::size_t bytes = 0;
    for (const VectorPartition& one : draft_->partitions.all) {
      // A small result of a split stays, or it would be merged and split for ever.
      const bool is_small =
          shrunk_.contains(one.id) && one.size <= kPartitionEntriesMax.value() / 8;
      if (!is_small && (!IsTooLarge(one) || bytes >= 3 * kIndexerBytes)) continue;
      draft_->due.insert(one.id);
      constexpr std::size_t kKeysBytes = 128;
      bytes += one.size * (one.centroid->size() + kKeysBytes);
    }
  }

  Task<SqlStatus> ReadDue() {
    std::vector<std::uint32_t> ids(draft_->due.begin(), draft_->due.end());
    std::vector<txn::ScanPart> parts;
    parts.reserve(ids.size());
    for (const std::uint32_t id : ids)
      parts.push_back({.begin = keys_.Entries(id), .end = keys_.Entries(id + 1)});
    const std::size_t prefix = keys_.Entries(0).size();
    while (!parts.empty()) {
      COT_CO_ASSIGN(std::vector<txn::ScanPage> pages, co_await work_.ScanMany(parts));
      for (std::size_t i = pages.size(); i-- > 0;) {
        for (const txn::Item& item : pages[i].items) {
          if (item.value().empty()) continue;
          draft_->entries.push_back({.id = item.key().substr(prefix),
                                     .code = item.value().substr(1),
                                     .stored_in = ids[i],
                                     .partition = ids[i]});
        }
        parts[i].begin = std::move(pages[i].next);
        if (!parts[i].begin.empty()) continue;
        parts.erase(parts.begin() + static_cast<std::ptrdiff_t>(i));
        ids.erase(ids.begin() + static_cast<std::ptrdiff_t>(i));
      }
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> WriteEntries() {
    constexpr std::size_t kEntriesInTurn = 256;
    for (std::size_t written = 0; const VectorEntry& entry : draft_->entries) {
      if (entry.stored_in != 0) COT_CO_TRY(work_.Remove(keys_.Entries(entry.stored_in) + entry.id));
      COT_CO_TRY(work_.Put(keys_.Entries(entry.partition) + entry.id, kLayout + entry.code));
      COT_CO_TRY(work_.Put(keys_.Location(entry.id), EncodeVectorNumber(entry.partition)));
      if (++written % kEntriesInTurn == 0) co_await runtime::Yield(database_.world().executor());
    }
    co_return SqlStatus();
  }

  SqlStatus WritePartitions() {
    const VectorPartitions& now = draft_->partitions;
    for (const std::uint32_t id : draft_->due) COT_TRY(work_.Remove(keys_.Centroid(id)));
    for (const VectorPartition& one : now.all) {
      if (one.id < before_->next_id) continue;
      const std::span<const float> centroid(*one.centroid);
      COT_TRY(work_.Put(
          keys_.Centroid(one.id),
          std::string(1, kLayout).append(Floats(centroid).bytes(), centroid.size_bytes())));
    }
    if (now.next_id != before_->next_id)
      COT_TRY(work_.Put(keys_.Stamp(), EncodeVectorNumber(now.next_id)));
    return work_.Put(keys_.Directory(), EncodeDirectory(now));
  }

  Database& database_;
  const std::uint32_t storage_;
  const VectorKeys keys_;
  Work work_;
  VectorIndexes::PartitionsPtr before_;
  const std::shared_ptr<IndexerDraft> draft_ = std::make_shared<IndexerDraft>();
  std::set<std::uint32_t> shrunk_;
  IndexerStep step_;
};

}  // namespace

Task<SqlResult<IndexerStep>> RunIndexerStep(Database* database, std::uint32_t storage) {
  VectorIndexer indexer(*database, storage);
  co_return co_await indexer.Run();
}

}  // namespace coterie::sql
