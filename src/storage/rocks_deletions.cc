#include "storage/rocks_deletions.h"

#include <rocksdb/system_clock.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/utilities/table_properties_collectors.h>

#include <atomic>
#include <cstdint>
#include <utility>

namespace coterie::storage {
namespace {

constexpr std::uint64_t kEagerFlushEveryNs = 30'000'000'000;

class AlwaysCompact final : public rocksdb::TablePropertiesCollector {
 public:
  const char* Name() const override { return "coterie.AlwaysCompact"; }
  rocksdb::Status AddUserKey(const rocksdb::Slice&, const rocksdb::Slice&, rocksdb::EntryType,
                             rocksdb::SequenceNumber, std::uint64_t) override {
    return rocksdb::Status::OK();
  }
  rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  bool NeedCompact() const override { return true; }
};

/// A flushed file overlaps the whole next level, which its compaction rewrites. A large transaction
/// has a run of deleted intents in every one, so while flushes are frequent only those that consist
/// mostly of deletions are marked. Their number triggers a compaction soon anyway.
class DeletionCollectors final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  explicit DeletionCollectors(std::shared_ptr<std::atomic<bool>> compact_next_flush)
      : compact_next_flush_(std::move(compact_next_flush)) {}
  const char* Name() const override { return "coterie.DeletionCollectors"; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context context) override {
    if (context.level_at_creation == 0 && compact_next_flush_->exchange(false))
      return new AlwaysCompact();
    const bool eager = context.level_at_creation != 0 || TakeEagerFlush();
    return (eager ? any_run_ : mostly_)->CreateTablePropertiesCollector(context);
  }

 private:
  bool TakeEagerFlush() {
    const std::uint64_t now = rocksdb::SystemClock::Default()->NowNanos();
    if (now < next_eager_ns_) return false;
    next_eager_ns_ = now + kEagerFlushEveryNs;
    return true;
  }

  const std::shared_ptr<std::atomic<bool>> compact_next_flush_;
  const std::shared_ptr<TablePropertiesCollectorFactory> any_run_ =
      rocksdb::NewCompactOnDeletionCollectorFactory(8192, 4096, 0.5);
  const std::shared_ptr<TablePropertiesCollectorFactory> mostly_ =
      rocksdb::NewCompactOnDeletionCollectorFactory(0, 0, 0.75);
  std::atomic<std::uint64_t> next_eager_ns_ = 0;
};

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> CompactionOnDeletions(
    std::shared_ptr<std::atomic<bool>> compact_next_flush) {
  return std::make_shared<DeletionCollectors>(std::move(compact_next_flush));
}

}  // namespace coterie::storage
