#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/experimental.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/slice.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/table.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/write_batch.h>
#include <rocksdb/write_buffer_manager.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <limits>
#include <memory>
#include <optional>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/knob.h"
#include "resilience/backoff.h"
#include "storage/durable_dir.h"
#include "storage/engine.h"
#include "storage/large_values.h"
#include "storage/rocks_block_cache.h"
#include "storage/rocks_deletions.h"
#include "storage/rocks_encryption.h"
#include "storage/rocks_faults.h"
#include "storage/rocks_files.h"
#include "storage/rocks_garbage.h"
#include "storage/rocks_ingest.h"
#include "storage/rocks_memtable.h"
#include "storage/rocks_merge.h"
#include "storage/rocks_read_pool.h"
#include "storage/rocks_reads.h"
#include "storage/rocks_scrub.h"
#include "storage/rocks_stalls.h"
#include "storage/rocks_status.h"
#include "storage/rocks_verify.h"

namespace coterie::storage {
namespace {

using runtime::Task;
using runtime::World;

constexpr int kCompactionNiceness = 5;
constexpr std::size_t kFirstLevelBytes = 256u << 20;
/// Tables whose readers one engine keeps in memory. Their descriptors have a bound of their own.
constexpr int kTableReadersMax = 512;
/// Less garbage is not worth a compaction.
constexpr std::uint64_t kEarlyMergeBytesMin = 4u << 20;
constexpr std::uint64_t kSeeksBeforeMerge = 20'000;
/// A compaction rewrites about this many bytes in the time that a seek spends on one file.
constexpr std::uint64_t kMergedBytesPerSeek = 32;
/// Of a value that is written to a file for such, where the Engine has them.
constexpr std::size_t kLargeValueBytes = 4u << 10;
/// A smaller file costs more in syncs than its records do in the memtable.
constexpr Knob kIngestedFileBytesMin("storage.ingested_file_bytes", 512U << 10, 8192);
constexpr std::size_t kIngestedFileRecordsMin = 8192;

rocksdb::Slice SliceOf(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

/// A flushed file spans nearly all keys, so the first level is merged with all of the next one.
std::uint64_t BytesOfFirstLevelMerge(const std::vector<rocksdb::LiveFileMetaData>& files) {
  int next = std::numeric_limits<int>::max();
  for (const auto& file : files) {
    if (file.level > 0) next = std::min(next, file.level);
  }
  std::uint64_t bytes = 0;
  for (const auto& file : files) {
    if (file.level <= next) bytes += file.size;
  }
  return bytes;
}

/// A record's key without its version: what the filters of FirstVersion are made of.
class WithoutVersion final : public rocksdb::SliceTransform {
 public:
  const char* Name() const override { return "coterie.WithoutVersion"; }
  bool InDomain(const rocksdb::Slice& key) const override {
    return key.size() > Engine::kVersionBytes;
  }
  rocksdb::Slice Transform(const rocksdb::Slice& key) const override {
    return {key.data(), key.size() - Engine::kVersionBytes};
  }
};

rocksdb::BlockBasedTableOptions TableOptions(const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.cache_index_and_filter_blocks = true;  // so that the cache bounds them
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  // A whole filter or index that does not fit the cache is read from disk again at every lookup.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.format_version = 5;  // VerifyTableTail knows only this one
  table.checksum = rocksdb::kXXH3;
  return table;
}

rocksdb::Options DbOptions(const RocksOptions& options,
                           const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::Options db;
  db.create_if_missing = true;
  db.paranoid_checks = true;
  db.table_factory.reset(rocksdb::NewBlockBasedTableFactory(TableOptions(cache)));
  // Without a bound of its own: memtables take from the cache what they need.
  db.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(0, cache);
  db.write_buffer_size = options.memtable_bytes;
  db.max_write_buffer_number = 3;
  db.max_background_jobs = 2;
  // Versions are never overwritten: what is in the first level gains little from being merged
  // early.
  const auto files =
      static_cast<int>(std::clamp<std::size_t>(kFirstLevelBytes / options.memtable_bytes, 8, 16));
  db.level0_file_num_compaction_trigger = files;
  db.level0_slowdown_writes_trigger = 3 * files;
  db.level0_stop_writes_trigger = 4 * files;
  db.max_open_files = kTableReadersMax;
  // Opening takes no threads of its own: RocksDB does not survive it if one cannot be started.
  db.max_file_opening_threads = 1;
  db.level_compaction_dynamic_level_bytes = true;
  // New data is rewritten soon; what stays is worth compressing.
  db.compression_per_level = {rocksdb::kNoCompression, rocksdb::kNoCompression,
                              rocksdb::kLZ4Compression};
  db.merge_operator = LwwMapMerges();
  db.memtable_factory = BlockMemtables();
  db.prefix_extractor = std::make_shared<WithoutVersion>();
  db.memtable_prefix_bloom_size_ratio = 0.05;
  // One reactor writes: the machinery for concurrent writers only costs.
  db.allow_concurrent_memtable_write = false;
  db.enable_write_thread_adaptive_yield = false;
  // Whoever reads last from files that were merged away does not delete them: some take 30 ms.
  db.avoid_unnecessary_blocking_io = true;
  // The write-ahead log has everything since the last Flush; do not make closing wait for a flush.
  db.avoid_flush_during_shutdown = true;
  db.info_log_level = rocksdb::WARN_LEVEL;
  db.max_log_file_size = 1u << 20;
  db.keep_log_file_num = 2;
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  return db;
}

/// Files of large values go with the last one in them; of the oldest ones, what is left is moved
/// once most of it is gone.
void KeepLargeValuesApart(rocksdb::Options& db) {
  db.enable_blob_files = true;
  db.min_blob_size = kLargeValueBytes;
  db.enable_blob_garbage_collection = true;
  db.blob_garbage_collection_age_cutoff = 0.1;
  db.blob_garbage_collection_force_threshold = 0.7;
}

class RocksView final : public ReadView {
 public:
  explicit RocksView(rocksdb::DB& db) : db_(db), snapshot_(db.GetSnapshot()) {}
  ~RocksView() override { db_.ReleaseSnapshot(snapshot_); }
  const rocksdb::Snapshot* snapshot() const { return snapshot_; }

 private:
  rocksdb::DB& db_;
  const rocksdb::Snapshot* snapshot_;
};

const rocksdb::Snapshot* SnapshotOf(const ReadView* view) {
  return view == nullptr ? nullptr : static_cast<const RocksView*>(view)->snapshot();
}

/// What compression saves in the files below the first level.
std::uint64_t BytesSavedByCompression(rocksdb::DB& db, const rocksdb::LevelMetaData& first_level) {
  rocksdb::TablePropertiesCollection tables;
  if (!db.GetPropertiesOfAllTables(&tables).ok()) return 0;
  for (const auto& file : first_level.files) tables.erase(file.db_path + file.name);
  std::uint64_t saved = 0;
  for (const auto& [path, table] : tables) {
    // Keys share their prefixes in any file, so only values count.
    saved += table->raw_value_size - std::min(table->raw_value_size, table->data_size);
  }
  return saved;
}

/// Whether the first level is larger than all others, so that most of the database may be garbage.
/// Merging it then rewrites no more old bytes than new ones. Ingested files are compressed and
/// flushed ones are not, so their sizes on disk would not tell.
bool IsMostlyUnmerged(rocksdb::DB& db) {
  std::uint64_t all = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &all);
  if (all < kEarlyMergeBytesMin || all > 2 * kFirstLevelBytes) return false;
  rocksdb::ColumnFamilyMetaData levels;
  db.GetColumnFamilyMetaData(&levels);
  const rocksdb::LevelMetaData& first = levels.levels.front();
  return first.size >= std::max(kEarlyMergeBytesMin, levels.size / 2) &&
         first.size >= (levels.size + BytesSavedByCompression(db, first)) / 2;
}

/// What RocksDB's own threads report: kept until the reactor asks.
class Events final : public rocksdb::EventListener {
 public:
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& flush) override {
    // The first level stays large until the merge ends, which is no reason for a second one.
    if (IsMostlyUnmerged(*db) && !merge_requested_.exchange(true)) *compact_next_flush = true;
    ++flushes_;
    rocksdb::SequenceNumber before = flushed_;
    while (before < flush.largest_seqno &&
           !flushed_.compare_exchange_weak(before, flush.largest_seqno)) {
    }
  }
  // Where cores are scarce, heartbeats and requests come first. On Linux this affects one thread.
  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    const int main_thread = ::getpriority(PRIO_PROCESS, static_cast<id_t>(::getpid()));
    (void)::setpriority(PRIO_PROCESS, 0, main_thread + kCompactionNiceness);
  }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override {
    ++compactions_;
    merge_requested_ = false;
  }
  void OnBackgroundError(rocksdb::BackgroundErrorReason, rocksdb::Status* error) override {
    error_ = std::make_shared<const rocksdb::Status>(*error);
  }
  rocksdb::SequenceNumber flushed() const { return flushed_; }
  std::uint64_t flushes() const { return flushes_; }
  std::uint64_t compactions() const { return compactions_; }
  rocksdb::Status error() const {
    const std::shared_ptr<const rocksdb::Status> error = error_;
    return error == nullptr ? rocksdb::Status() : *error;
  }

  const std::shared_ptr<std::atomic<bool>> compact_next_flush =
      std::make_shared<std::atomic<bool>>(false);

 private:
  std::atomic<rocksdb::SequenceNumber> flushed_ = 0;
  std::atomic<std::uint64_t> flushes_ = 0;
  std::atomic<std::uint64_t> compactions_ = 0;
  std::atomic<bool> merge_requested_ = false;
  std::atomic<std::shared_ptr<const rocksdb::Status>> error_;
};

/// A database and what it must not outlive.
struct Database {
  ~Database() {
    space->patient = false;  // what waits for space ends, and closing with it
    db.reset();
  }
  rocksdb::Env& base_env() const {
    return encryption.env != nullptr ? *encryption.env : *BaseRocksEnv();
  }

  const std::shared_ptr<RocksSpace> space = std::make_shared<RocksSpace>();
  RocksEncryption encryption;  // empty on a node without a key
  std::unique_ptr<rocksdb::Env> env;
  const std::shared_ptr<Events> events = std::make_shared<Events>();
  std::unique_ptr<rocksdb::DB> db;
  StallLimits stall_limits;
};

/// The changes in an order that the memtable takes in faster: neighbours after each other. Those of
/// one key keep their order, and others do not touch each other unless a range is deleted.
std::vector<const Batch::Change*> InKeyOrder(const Batch& batch) {
  std::vector<const Batch::Change*> order;
  order.reserve(batch.changes().size());
  bool ranges = false;
  for (const Batch::Change& change : batch.changes()) {
    ranges = ranges || change.kind == Batch::Kind::kDeleteRange;
    order.push_back(&change);
  }
  if (ranges) return order;
  const auto comes_before = [](const Batch::Change* a, const Batch::Change* b) {
    const int compared = a->key.compare(b->key);
    return compared != 0 ? compared < 0 : a < b;  // of one vector: the earlier change first
  };
  // A large transaction's are in order but for the last ones.
  const auto rest = std::ranges::is_sorted_until(order, comes_before);
  std::ranges::sort(rest, order.end(), comes_before);
  std::vector<const Batch::Change*> merged(order.size());
  std::merge(order.begin(), rest, rest, order.end(), merged.begin(), comes_before);
  return merged;
}

class RocksEngine final : public Engine {
 public:
  RocksEngine(World& world, std::string dir, std::shared_ptr<Database> database, ScrubOptions scrub)
      : world_(world),
        dir_(std::move(dir)),
        database_(std::move(database)),
        db_(database_->db.get()),
        pool_(ReadPool::Of(world)),
        garbage_(world, *db_, database_->events->compact_next_flush),
        written_bytes_(world.metrics().counter(Metric::kEngineWritten)),
        written_records_(world.metrics().counter(Metric::kEngineWrittenRecords)),
        ingested_records_(world.metrics().counter(Metric::kEngineIngestedRecords)),
        reads_(world, *db_, *pool_, garbage_,
               [this](const rocksdb::Status& status) { return Checked(status); }),
        stalls_(world, *db_, database_->stall_limits,
                [this] { return !database_->events->error().ok(); }),
        told_(world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })),
        ingester_(
            world, *this, std::shared_ptr<rocksdb::DB>(database_, db_), database_->base_env(),
            [this](const rocksdb::Status& status) { return Checked(status); },
            [this](std::uint64_t records, std::size_t bytes) { OnIngested(records, bytes); }) {
    database_->space->Attach(pool_.get());
    scrubber_.Spawn(ScrubRepeatedly(
        &world, std::move(scrub), dir_,
        std::bind_front(ScrubRocksFiles, &world, std::shared_ptr<rocksdb::DB>(database_, db_))));
  }
  ~RocksEngine() override {
    database_->space->Attach(nullptr);
    database_->space->patient = false;
    world_.Clear(ConditionKind::kDiskFull, dir_);
  }

  Status Write(Batch batch) override {
    rocksdb::WriteBatch out(batch.bytes() + 16 * batch.changes().size() + 16);
    for (const Batch::Change* next : InKeyOrder(batch)) {
      const Batch::Change& change = *next;
      rocksdb::Status added;
      switch (change.kind) {
        case Batch::Kind::kPut:
          added = out.Put(change.key, change.value);
          break;
        case Batch::Kind::kDelete:
          added = out.Delete(change.key);
          break;
        case Batch::Kind::kDeleteRange:
          if (change.key >= change.value) break;
          added = out.DeleteRange(change.key, change.value);
          garbage_.OnRangeDeletion(database_->events->flushes());
          break;
        case Batch::Kind::kMerge:
          added = out.Merge(change.key, change.value);
          break;
      }
      COT_TRY(ToStatus(added));
    }
    reads_.Forget();
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    COT_TRY(Checked(db_->Write(options, &out)));
    written_bytes_.Add(batch.bytes());
    written_records_.Add(batch.changes().size());
    stalls_.OnWritten(out.GetDataSize());
    return Ok();
  }

  std::unique_ptr<Ingestion> Ingest(SortedRecords records) override {
    if (records.bytes < kIngestedFileBytesMin.value() && records.count < kIngestedFileRecordsMin)
      return Engine::Ingest(std::move(records));
    return ingester_.Start(std::move(records));
  }

  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadView* view) const override {
    std::string value;
    rocksdb::ReadOptions options;
    options.snapshot = SnapshotOf(view);
    rocksdb::Status got;
    const std::uint64_t joined_before = JoinedOperands();
    const bool cached = pool_->Try(
        [&] { got = db_->Get(options, db_->DefaultColumnFamily(), SliceOf(key), &value); });
    const std::uint64_t joined = JoinedOperands() - joined_before;
    garbage_.OnRead(joined);
    if (joined > RocksGarbage::kLongRun) garbage_.OnLongRun(joined, key, key);
    if (!cached) return CacheMiss();
    if (const ReadError dropped = TakeReadError()) COT_TRY(Checked(*dropped));
    if (got.IsNotFound()) return std::optional<std::string>();
    COT_TRY(Checked(got));
    return std::optional<std::string>(std::move(value));
  }
  std::unique_ptr<ReadView> View() const override { return std::make_unique<RocksView>(*db_); }
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const ReadView* view) const override {
    CountSeek();
    return reads_.Iterate(std::move(lower), std::move(upper), SnapshotOf(view));
  }

  Result<std::optional<Record>> FirstVersion(std::string_view prefix) const override {
    CountSeek();
    return reads_.FirstVersion(prefix);
  }

  Task<Status> Flush() override {
    // Shared with the work, which may outlive this frame and the Engine.
    auto result = std::make_shared<rocksdb::Status>();
    const std::shared_ptr<Database> database = database_;
    const rocksdb::SequenceNumber upto = database->db->GetLatestSequenceNumber();
    std::function<void()> work = [database, result] {
      rocksdb::FlushOptions options;
      options.wait = false;  // for space it may last: a thread of the pool is not to be held by it
      options.allow_write_stall = true;
      *result = database->db->Flush(options);
    };
    co_await world_.Offload(std::move(work));
    if (!result->ok()) co_return Checked(*result);
    resilience::Backoff backoff(resilience::kConflictRetry);
    for (;;) {
      std::uint64_t left = 0;
      database->db->GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &left);
      if (left == 0 || database->events->flushed() >= upto) break;
      if (const rocksdb::Status error = database->events->error(); !error.ok())
        co_return Checked(error);
      if (database->space->waiting > 0)
        world_.Raise(ConditionKind::kDiskFull, dir_, "a flush or compaction waits for space");
      co_await runtime::Sleep(world_.executor(), backoff.Next());
    }
    world_.Clear(ConditionKind::kDiskFull, dir_);
    co_return Checked(database->events->error());
  }

  void Reclaim(std::string_view lower, std::string_view upper) override {
    const rocksdb::Slice begin = SliceOf(lower);
    const rocksdb::Slice end = SliceOf(upper);
    const rocksdb::Slice* to = upper.empty() ? nullptr : &end;
    const auto marked = rocksdb::experimental::SuggestCompactRange(db_, &begin, to);
    if (!marked.ok()) world_.log().Warn("storage", "reclaiming space: {}", marked.ToString());
  }

  std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const override {
    if (!lower.empty() || !upper.empty()) return BytesBetween(lower, upper);
    std::uint64_t files = 0;
    std::uint64_t values = 0;
    std::uint64_t memtables = 0;
    db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &files);
    db_->GetIntProperty(rocksdb::DB::Properties::kLiveBlobFileSize, &values);
    db_->GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &memtables);
    return files + values + memtables;
  }

 private:
  void OnIngested(std::uint64_t records, std::size_t bytes) {
    reads_.Forget();
    written_bytes_.Add(bytes);
    ingested_records_.Add(records);
    stalls_.OnWritten(bytes);  // the file may have gone to the first level
  }
  std::uint64_t BytesBetween(std::string_view lower, std::string_view upper) const {
    const std::string end = upper.empty() ? std::string(256, '\xff') : std::string(upper);
    const rocksdb::Range range(SliceOf(lower), end);
    rocksdb::SizeApproximationOptions options;
    options.include_memtables = true;
    std::uint64_t bytes = 0;
    const auto counted =
        db_->GetApproximateSizes(options, db_->DefaultColumnFamily(), &range, 1, &bytes);
    return counted.ok() ? bytes : 0;
  }
  /// Each seek looks into every file of the first level, where the last ones of a bulk load would
  /// stay until more is written. Once reads have paid about as much as merging them costs, that is
  /// asked for. Marking one key of a file is enough: RocksDB adds the files that overlap it.
  void CountSeek() const {
    if (++seeks_ % kSeeksBeforeMerge != 0) return;
    const std::uint64_t flushes = database_->events->flushes();
    if (std::exchange(flushes_seen_, flushes) != flushes) return;
    std::vector<rocksdb::LiveFileMetaData> files;
    db_->GetLiveFilesMetaData(&files);
    const std::uint64_t bytes = BytesOfFirstLevelMerge(files);
    std::erase_if(files, [](const auto& file) { return file.level != 0 || file.being_compacted; });
    files_sought_ = files.size() < 2 ? 0 : files_sought_ + (kSeeksBeforeMerge * files.size());
    if (files_sought_ * kMergedBytesPerSeek <= bytes) return;
    const rocksdb::Slice key(files.front().largestkey);
    std::ignore = rocksdb::experimental::SuggestCompactRange(db_, &key, &key);
  }
  Status Checked(const rocksdb::Status& status) const {
    return RaiseIfDamaged(world_, dir_, status);
  }
  void Tell(MetricSamples& out) const {
    out.Add(Metric::kEngineBytes, ApproximateBytes({}, {}));
    out.Add(Metric::kEngineFlushes, database_->events->flushes());
    out.Add(Metric::kEngineCompactions, database_->events->compactions());
    out.Add(Metric::kEngineStalls, stalls_.count());
  }

  World& world_;
  const std::string dir_;
  const std::shared_ptr<Database> database_;
  rocksdb::DB* const db_;
  const std::shared_ptr<ReadPool> pool_;
  mutable RocksGarbage garbage_;
  Counter& written_bytes_;
  Counter& written_records_;
  Counter& ingested_records_;
  mutable RocksReads reads_;
  mutable std::uint64_t seeks_ = 0;
  mutable std::uint64_t files_sought_ = 0;  // in the first level, since it was last merged
  mutable std::uint64_t flushes_seen_ = 0;  // when seeks_ was last looked at
  RocksStalls stalls_;
  const std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scrubber_;
  RocksIngester ingester_;  // last, since its tasks use the rest
};

struct Opening {
  rocksdb::Status status;
  std::optional<Error> thrown;
  std::shared_ptr<Database> database = std::make_shared<Database>();
};

Task<void> SetUpRocksFiles(World* world, std::string dir, Database* database) {
  encryption::EncryptedDisk* const disk = encryption::EncryptedDisk::Of(*world);
  if (disk != nullptr && disk->files()->keys.Covers(encryption::NormalPath(dir))) {
    database->space->keys = {disk->files(), &disk->files()->keys};
    database->encryption = EncryptRocksFiles(disk->files(), dir, database->space->descriptors);
    co_await disk->Delegate(std::move(dir), database->encryption.rewriter);
  }
  database->env = FilesThatWaitForSpace(database->base_env(), database->space);
}

Task<Result<std::unique_ptr<Engine>>> OpenRocksEngine(
    World& world, std::string dir, RocksOptions options, std::shared_ptr<rocksdb::Cache> cache,
    std::shared_ptr<DescriptorCache> descriptors) {
  COT_CO_TRY(co_await MakeDirDurable(world.disk(), dir));
  // Otherwise it counts, for each thread, every comparison.
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);
  auto opening = std::make_shared<Opening>();
  opening->database->space->descriptors = std::move(descriptors);
  co_await SetUpRocksFiles(&world, dir, opening->database.get());
  std::function<void()> work = [opening, dir, options, cache] {
    Database& database = *opening->database;
    rocksdb::Options db_options = DbOptions(options, cache);
    if (dir.ends_with(kForLargeValues)) KeepLargeValuesApart(db_options);
    database.stall_limits = TakeOverStalls(db_options);
    RocksIngester::Configure(db_options);
    db_options.env = database.env.get();
    if (database.encryption.env != nullptr) DisableInfoLog(db_options);
    db_options.listeners.push_back(database.events);
    db_options.table_properties_collector_factories.push_back(
        CompactionOnDeletions(database.events->compact_next_flush));
    rocksdb::DB* db = nullptr;
    try {
      // The pools are the process's. Each engine uses at most one thread of each at a time.
      database.env->IncBackgroundThreadsIfNeeded(options.compaction_threads, rocksdb::Env::LOW);
      database.env->IncBackgroundThreadsIfNeeded(options.flush_threads, rocksdb::Env::HIGH);
      opening->status = VerifyManifest(*database.env, dir, /*after_crash=*/true);
      if (opening->status.ok()) opening->status = rocksdb::DB::Open(db_options, dir, &db);
    } catch (const std::system_error& error) {  // a thread could not be started
      const ErrorCode code = error.code() == std::errc::resource_unavailable_try_again
                                 ? ErrorCode::kNoThreads
                                 : ErrorCode::kIo;
      opening->thrown = Error{code, Outcome::kNotApplied, dir + ": " + error.what()};
    }
    database.db.reset(db);
    if (db != nullptr) RocksIngester::RemoveLeftovers(*db);
    if (db != nullptr) OpenTables(*db, kTableReadersMax / 2);
    database.space->patient = true;
  };
  co_await world.Offload(std::move(work));
  if (opening->thrown) co_return std::unexpected(*opening->thrown);
  if (!opening->status.ok()) {
    co_return Fail(OpenCodeOf(opening->status), dir + ": " + opening->status.ToString());
  }
  COT_ASSERT(opening->database->db != nullptr);
  co_return std::make_unique<RocksEngine>(world, std::move(dir), opening->database, options.scrub);
}

}  // namespace

EngineFactory RocksEngineFactory(RocksOptions options) {
  if (options.cache == nullptr) options.cache = std::make_shared<BlockCache>(options.memory_bytes);
  const auto cache = options.cache->rocks();
  const auto descriptors = std::make_shared<DescriptorCache>(options.files_max);
  return [options, cache, descriptors](World& world, std::string dir) {
    return OpenRocksEngine(world, std::move(dir), options, cache, descriptors);
  };
}

}  // namespace coterie::storage
