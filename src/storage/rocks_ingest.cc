#include "storage/rocks_ingest.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/sst_partitioner.h>

#include <atomic>
#include <cerrno>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "storage/space.h"
#include "storage/write_stall.h"

namespace coterie::storage {

using runtime::Task;

namespace {

/// RocksDB ignores files whose names it does not know.
constexpr std::string_view kIngestFileName = "/ingest.part";
constexpr int kIngestFlushesMax = 2;
/// RocksDB blocks all writers during the last of the syncs that add a file. If the earlier ones
/// take this long, the disk is too slow for a reactor to wait for that.
constexpr Duration kSlowIngestion = 50ms;

bool IsIngestOutOfSpace(const rocksdb::Status& status) {
  if (status.IsNoSpace()) return true;
  const std::string text = status.ToString();
  return status.IsIOError() && (text.contains(std::generic_category().message(EDQUOT)) ||
                                text.contains(std::generic_category().message(ENOSPC)));
}

/// Ends a compaction's output file behind one key.
class CutBehindKey final : public rocksdb::SstPartitioner {
 public:
  explicit CutBehindKey(std::shared_ptr<const std::string> key) : key_(std::move(key)) {}
  const char* Name() const override { return "CutBehindKey"; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    if (key_ == nullptr || request.current_user_key->compare(*key_) <= 0) {
      return rocksdb::kNotRequired;
    }
    const bool crosses = request.prev_user_key->compare(*key_) <= 0;
    key_.reset();
    return crosses ? rocksdb::kRequired : rocksdb::kNotRequired;
  }
  bool CanDoTrivialMove(const rocksdb::Slice& /*smallest*/,
                        const rocksdb::Slice& /*largest*/) override {
    return true;
  }

 private:
  std::shared_ptr<const std::string> key_;  // null: it is passed
};

/// A file goes to the last level only if no file there spans its keys. A load ascends, so a gap
/// behind its newest key lets all its further files in.
class GapBehindIngested final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "GapBehindIngested"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& /*context*/) const override {
    std::shared_ptr<const std::string> key = last_key_.load();
    return key == nullptr ? nullptr : std::make_unique<CutBehindKey>(std::move(key));
  }
  void OnFileWritten(std::string last_key) {
    last_key_.store(std::make_shared<const std::string>(std::move(last_key)));
  }

 private:
  std::atomic<std::shared_ptr<const std::string>> last_key_;
};

}  // namespace

void RocksIngester::Configure(rocksdb::Options& options) {
  options.sst_partitioner_factory = std::make_shared<GapBehindIngested>();
}

/// The other thread uses `records`, `path`, `count` and `step`, and only while the reactor waits.
struct RocksIngester::Job {
  SortedRecords records;
  std::string path;
  rocksdb::Env* env = nullptr;
  std::uint64_t count = 0;
  rocksdb::Status step{};
  std::optional<Status> result{};
  bool abandoned = false;
};

class RocksIngester::Handle final : public Ingestion {
 public:
  explicit Handle(std::shared_ptr<Job> job) : job_(std::move(job)) {}
  ~Handle() override { job_->abandoned = true; }
  Result<bool> Poll() override {
    if (!job_->result) return false;
    if (!*job_->result) return std::unexpected(job_->result->error());
    return true;
  }
  bool flushed_earlier_batches() const override { return job_->records.after_earlier_batches; }

 private:
  const std::shared_ptr<Job> job_;
};

RocksIngester::RocksIngester(runtime::World& world, Engine& engine, std::shared_ptr<rocksdb::DB> db,
                             rocksdb::Env& env, Check check, Added added)
    : world_(world),
      engine_(engine),
      db_(std::move(db)),
      env_(env),
      check_(std::move(check)),
      added_(std::move(added)),
      path_(db_->GetName() + std::string(kIngestFileName)),
      next_(world.executor()) {}

RocksIngester::~RocksIngester() { world_.Clear(ConditionKind::kDiskFull, path_); }

void RocksIngester::RemoveLeftovers(rocksdb::DB& db) {
  db.GetEnv()->DeleteFile(db.GetName() + std::string(kIngestFileName)).PermitUncheckedError();
}

std::unique_ptr<Ingestion> RocksIngester::Start(SortedRecords records) {
  auto job = std::make_shared<Job>(Job{.records = std::move(records), .path = path_, .env = &env_});
  scope_.Spawn(Run(job));
  return std::make_unique<Handle>(std::move(job));
}

Task<void> RocksIngester::Run(std::shared_ptr<Job> job) {
  const std::uint64_t turn = started_++;
  while (ended_ != turn) co_await next_.Wait();
  Status result = co_await WriteAndAdd(job);
  job->result = std::move(result);
  ++ended_;
  next_.NotifyAll();
}

Task<Status> RocksIngester::WriteAndAdd(std::shared_ptr<Job> job) {
  // The file is durable at once, and the memtable is not.
  if (job->records.after_earlier_batches) COT_CO_TRY(co_await engine_.Flush());
  co_await RunWithSpace(job, WriteFile);
  if (job->step.ok()) co_await RunWithSpace(job, AddFile);
  // RocksDB refuses a file that overlaps a memtable. Its own flush would block the reactor's
  // writes.
  for (int n = 0; n < kIngestFlushesMax && job->step.IsInvalidArgument() && job->count > 0; ++n) {
    COT_CO_TRY(co_await engine_.Flush());
    co_await RunWithSpace(job, AddFile);
  }
  const rocksdb::Status status = job->step;
  if (status.ok()) {
    added_(job->count, job->records.bytes);
    co_return Ok();
  }
  std::function<void()> remove = [db = db_, job] { RemoveFile(*db, *job); };
  co_await world_.Offload(std::move(remove));
  if (job->abandoned) co_return Ok();
  if (status.IsCorruption()) co_return check_(status);
  // Nothing was added. The memtable needs no descriptor and tolerates overlaps, and if the disk has
  // failed, its write or its flush says so.
  world_.log().Warn("storage", "{}: written as a batch instead: {}", path_, status.ToString());
  co_return engine_.Write(BatchOf(job->records));
}

Task<void> RocksIngester::RunWithSpace(std::shared_ptr<Job> job, void (*step)(rocksdb::DB&, Job&)) {
  for (;;) {
    job->step = rocksdb::Status::Aborted();
    if (job->abandoned) break;
    std::function<void()> work = [db = db_, job, step] { step(*db, *job); };
    {
      EnginePressure pressure(world_);
      if (step == AddFile) pressure.ExpectBlockedWrites(world_.Now() + kSlowIngestion);
      co_await world_.Offload(std::move(work));
    }
    if (!IsIngestOutOfSpace(job->step)) break;
    co_await AwaitSpace(world_, path_,
                        Error{ErrorCode::kDiskFull, Outcome::kNotApplied, job->step.ToString()});
  }
  world_.Clear(ConditionKind::kDiskFull, path_);
}

void RocksIngester::WriteFile(rocksdb::DB& db, Job& job) {
  // If RocksDB has failed to unlink the last file, the name still leads to one of its tables.
  rocksdb::Env* const env = job.env;
  job.count = 0;
  job.step = env->FileExists(job.path).IsNotFound() ? rocksdb::Status() : env->DeleteFile(job.path);
  if (!job.step.ok()) return;
  rocksdb::Options options = db.GetOptions();
  options.env = env;  // the database's own would keep this thread until there is space
  options.table_properties_collector_factories.clear();
  {
    // The buffer keeps its first size. Growing it for each file costs more than the extra writes.
    rocksdb::EnvOptions file_options;
    file_options.writable_file_max_buffer_size = 64U << 10;
    rocksdb::SstFileWriter writer(file_options, options, nullptr,
                                  /*invalidate_page_cache=*/false);
    std::uint64_t count = 0;
    rocksdb::Status status = writer.Open(job.path);
    job.records.for_each([&](std::string_view key, std::optional<std::string_view> value) {
      if (!status.ok()) return;
      const rocksdb::Slice slice(key.data(), key.size());
      status = value ? writer.Put(slice, {value->data(), value->size()}) : writer.Delete(slice);
      ++count;
    });
    rocksdb::ExternalSstFileInfo file;
    job.step = status.ok() ? writer.Finish(&file) : status;
    if (job.step.ok()) {
      job.count = count;
      static_cast<GapBehindIngested&>(*options.sst_partitioner_factory)
          .OnFileWritten(std::move(file.largest_key));
    }
  }
  if (!job.step.ok()) RemoveFile(db, job);
}

void RocksIngester::AddFile(rocksdb::DB& db, Job& job) {
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.allow_blocking_flush = false;
  options.write_global_seqno = false;
  job.step = db.IngestExternalFile({job.path}, options);
}

void RocksIngester::RemoveFile(rocksdb::DB& db, Job& job) {
  db.GetEnv()->DeleteFile(job.path).PermitUncheckedError();
}

}  // namespace coterie::storage
