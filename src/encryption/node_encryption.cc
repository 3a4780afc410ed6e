#include "encryption/node_encryption.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/contains.h"
#include "clock/wall_interval.h"
#include "encryption/file_rewrite.h"
#include "encryption/mutants.h"
#include "runtime/jobs.h"

namespace coterie::encryption {

using runtime::Task;

namespace {
constexpr Duration kKeyFileCheckInterval = 10s;
}  // namespace

std::string_view NameOf(EncryptionReport::State state) {
  constexpr std::array<std::string_view, 2> kNames = {"rewriting", "encrypted"};
  return kNames.at(static_cast<std::size_t>(state));
}

NodeEncryption::NodeEncryption(EncryptedDisk& disk, std::string data_dir, KeySource source,
                               MasterKeys masters)
    : world_(disk.world()),
      disk_(disk),
      data_dir_(std::move(data_dir)),
      source_(std::move(source)),
      first_masters_(std::move(masters)),
      master_key_(first_masters_.front()),
      ring_lock_(world_.executor(), 1),
      work_(world_.executor()),
      metrics_(world_.metrics().AddSource([this](MetricSamples& out) { CollectMetrics(out); })) {}

Task<Result<std::unique_ptr<NodeEncryption>>> NodeEncryption::Open(runtime::World* world,
                                                                   std::string data_dir,
                                                                   KeySource source) {
  COT_CO_ASSIGN(MasterKeys masters, co_await LoadMasterKeys(world, source));
  COT_CO_ASSIGN(auto ring, co_await ReadKeyRing(&world->disk(), data_dir, masters));
  auto files = std::make_shared<NodeFiles>(data_dir);
  if (ring) {
    // The last process may have died before the ring's newest key was durable.
    COT_CO_TRY(co_await world->disk().SyncDir(data_dir));
    files->keys.SetRing(std::move(*ring));
    files->keys.StartEncrypting();
  }
  EncryptedDisk& disk = EncryptedDisk::Install(*world, std::move(files));
  co_return std::unique_ptr<NodeEncryption>(
      new NodeEncryption(disk, NormalPath(data_dir), std::move(source), std::move(masters)));
}

Task<Status> NodeEncryption::Start(std::function<std::uint64_t()> bytes_per_second) {
  bytes_per_second_ = std::move(bytes_per_second);
  // Until the directory was locked, the previous process could change the ring.
  COT_CO_ASSIGN(auto ring, co_await ReadKeyRing(&disk_, data_dir_, first_masters_));
  if (ring) {
    const bool new_master = ring->master_fingerprint != FingerprintOf(master_key_);
    keys().SetRing(std::move(*ring));
    if (new_master) COT_CO_TRY(co_await AddDataKey(master_key_));
  }
  if (!keys().encrypting()) COT_CO_TRY(co_await BeginEncrypting());
  scope_.Spawn(RunJob());
  if (!source_.file.empty()) scope_.Spawn(WatchKeyFile());
  co_return Ok();
}

std::uint64_t NodeEncryption::NowSeconds() const {
  return clock::MiddleMs(world_.DateNow()) / 1000;
}

std::uint32_t NodeEncryption::ChecksumOfRoots() const {
  std::vector<std::string> roots = keys().roots();
  std::ranges::sort(roots);
  std::uint32_t checksum = 0;
  for (const std::string& root : roots) checksum = Crc32c(root + '\n', checksum);
  return checksum | 1U;
}

bool NodeEncryption::IsComplete() const {
  return keys().encrypting() && keys().ring()->complete_for == ChecksumOfRoots();
}

Task<Status> NodeEncryption::Store(KeyRing ring, std::string master_key) {
  ring.master_fingerprint = FingerprintOf(master_key);
  if (COT_ENCRYPTION_MUTANT(kUsesKeyBeforeStoringIt)) keys().SetRing(ring);
  COT_CO_TRY(
      co_await runtime::ReplaceFile(disk_, KeyRingPath(data_dir_), WrapKeyRing(ring, master_key)));
  keys().SetRing(std::move(ring));
  master_key_ = std::move(master_key);
  co_return Ok();
}

Task<Status> NodeEncryption::AddDataKey(std::string master_key) {
  KeyRing ring = keys().ring() == nullptr ? KeyRing() : *keys().ring();
  if (ring.keys.size() >= KeyRing::kKeysMax) {
    co_return Fail(ErrorCode::kTooLarge, "A node can have at most 10,000 data keys. Replace it.");
  }
  ring.AddKey(NowSeconds());
  const std::uint64_t id = ring.keys.back().id;
  COT_CO_TRY(co_await Store(std::move(ring), std::move(master_key)));
  world_.log().Info("encryption", "data key {:016x} is in use, under master key {}", id,
                    keys().ring()->master_fingerprint);
  progress_ = {};
  work_.NotifyAll();
  co_return Ok();
}

// The identity comes first, so that a start without the key fails before it reads the log, which
// it would take for an empty one.
Task<Status> NodeEncryption::BeginEncrypting() {
  const auto permit = co_await ring_lock_.Acquire(1);
  if (keys().ring() == nullptr) COT_CO_TRY(co_await AddDataKey(master_key_));
  for (;;) {
    COT_CO_ASSIGN(const RewriteResult result,
                  co_await RewriteFile(&disk_, NormalPath(data_dir_ + "/identity")));
    if (result != RewriteResult::kBusy) break;
    co_await runtime::Sleep(world_.executor(), kLockPollInterval);
  }
  keys().StartEncrypting();
  co_return Ok();
}

Task<Status> NodeEncryption::RotateLocked() {
  COT_CO_ASSIGN(const MasterKeys masters, co_await LoadMasterKeys(&world_, source_));
  // A source without the key in use is more likely a mistake than a new key.
  COT_CO_TRY(co_await ReadKeyRing(&disk_, data_dir_, masters));
  COT_CO_TRY(co_await AddDataKey(masters.front()));
  world_.Clear(ConditionKind::kEncryptionKey);
  co_return Ok();
}

Task<void> NodeEncryption::RotateInto(std::shared_ptr<runtime::Slot<Status>> result) {
  const auto permit = co_await ring_lock_.Acquire(1);
  Status rotated = co_await RotateLocked();
  result->Set(std::move(rotated));
}

// The work does not end with a cancelled request, which would leave two versions of the ring.
Task<Status> NodeEncryption::Rotate() {
  const auto result = std::make_shared<runtime::Slot<Status>>(world_.executor());
  scope_.Spawn(RotateInto(result));
  co_return co_await result->Wait();
}

// A file that is renamed during a walk may be missed, so one clean count is never enough.
Task<Status> NodeEncryption::RewriteAll(runtime::Job* job) {
  RewritePass pass({disk_, *job, progress_, bytes_per_second_});
  std::ignore = co_await pass.Count();  // the next walk meets the same errors
  do {
    COT_CO_TRY(co_await pass.Rewrite());
    COT_CO_TRY(co_await pass.Count());
  } while (progress_.pending_files > 0 && !pass.superseded());
  const auto permit = co_await ring_lock_.Acquire(1);
  if (pass.superseded()) co_return Ok();
  KeyRing ring = *keys().ring();
  const std::uint64_t key = ring.keys.back().id;
  ring.complete_for = ChecksumOfRoots();
  COT_CO_TRY(co_await Store(std::move(ring), master_key_));
  world_.log().Info("encryption", "all files are encrypted with data key {:016x}", key);
  co_return Ok();
}

Task<void> NodeEncryption::RunJob() {
  for (;;) {
    while (IsComplete()) co_await work_.Wait();
    runtime::Job job(world_,
                     {.kind = runtime::JobKind::kBackfill, .subject = "encryption at rest"});
    while (!IsComplete()) {
      const Status done = co_await RewriteAll(&job);
      error_ = done ? "" : Describe(done.error());
      if (!done) co_await job.Retry(done.error());
    }
  }
}

// A key command is not repeated in this way, since each run may be a billed or audited request.
Task<void> NodeEncryption::WatchKeyFile() {
  for (;;) {
    co_await runtime::Sleep(world_.executor(), kKeyFileCheckInterval);
    const auto permit = co_await ring_lock_.Acquire(1);
    const Result<MasterKeys> masters = co_await LoadMasterKeys(&world_, source_);
    if (masters && RangeContains(*masters, master_key_)) {
      world_.Clear(ConditionKind::kEncryptionKey);
      continue;
    }
    world_.Raise(ConditionKind::kEncryptionKey, {},
                 masters ? fmt::format("{} lacks the key with fingerprint {}.", source_.file,
                                       FingerprintOf(master_key_))
                         : masters.error().message);
  }
}

EncryptionReport NodeEncryption::report() const {
  EncryptionReport out{.master_key = FingerprintOf(master_key_), .error = error_};
  if (!keys().encrypting()) return out;
  const std::shared_ptr<const KeyRing> ring = keys().ring();
  const DataKey& key = ring->keys.back();
  out.data_key = fmt::format("{:016x}", key.id);
  out.data_key_age_s = std::max(NowSeconds(), key.created_s) - key.created_s;
  out.progress = progress_;
  const std::uint64_t total = progress_.rewritten_bytes + progress_.pending_bytes;
  const std::uint64_t percent = 100 * progress_.rewritten_bytes / std::max<std::uint64_t>(total, 1);
  const bool complete = IsComplete();
  out.percent = complete ? 100 : static_cast<unsigned>(std::min<std::uint64_t>(percent, 99));
  out.state = complete ? EncryptionReport::State::kEncrypted : EncryptionReport::State::kRewriting;
  return out;
}

void NodeEncryption::CollectMetrics(MetricSamples& out) const {
  const EncryptionReport now = report();
  out.Add(Metric::kEncryptionComplete, now.state == EncryptionReport::State::kEncrypted ? 1 : 0);
  out.Add(Metric::kEncryptionPendingBytes, static_cast<double>(now.progress.pending_bytes));
  out.Add(Metric::kEncryptionKeyAge, static_cast<double>(now.data_key_age_s));
}

Task<Error> BlameMissingKey(runtime::Disk* disk, std::string data_dir, Error error) {
  const auto ring = co_await ReadKeyRing(disk, std::move(data_dir), {});
  co_return !ring && ring.error().code == ErrorCode::kEncryptionKey ? ring.error() : error;
}

}  // namespace coterie::encryption
