#include "backup/worker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <tuple>
#include <utility>

#include "backup/archive.h"
#include "backup/create.h"
#include "backup/destination.h"
#include "backup/effects.h"
#include "base/coding.h"
#include "base/text.h"
#include "base/utf8.h"
#include "client/listed.h"
#include "client/process_capture.h"
#include "client/process_worker.h"
#include "runtime/real/real_world.h"
#include "service/backup/scheduler.h"

namespace coterie::cli {
namespace {

/// Errors are stored in the control group.
constexpr std::size_t kWorkerErrorBytesMax = 600;

class WorkerProcess final : public node::BackupWorker {
 public:
  explicit WorkerProcess(std::unique_ptr<CapturedProcess> child) : child_(std::move(child)) {}

  bool IsRunning() override { return child_->IsRunning(); }
  schedules::Report LastReport() override {
    const std::string output = child_->Output(16 * kWorkerErrorBytesMax);
    std::string_view line = std::string_view(output).substr(0, output.rfind('\n') + 1);
    if (!line.empty()) line.remove_suffix(1);
    line.remove_prefix(line.rfind('\n') + 1);
    schedules::Report report;
    if (!report.ParseFromString(text::HexDecode(line).value_or(""))) report.Clear();
    return report;
  }
  std::string Errors() override { return child_->Errors(kWorkerErrorBytesMax); }
  void Stop(bool force) override { child_->Terminate(force); }

 private:
  const std::unique_ptr<CapturedProcess> child_;
};

class WorkerProcesses final : public node::BackupWorkers {
 public:
  Result<std::unique_ptr<node::BackupWorker>> Start(const schedules::Task& task) override {
    COT_ASSIGN(auto child, CapturedProcess::Start({std::string(kBackupWorkerArgument)},
                                                  WorkerInput(task.SerializeAsString())));
    return std::make_unique<WorkerProcess>(std::move(child));
  }
};

std::string ShortError(std::string_view text) {
  return std::string(utf8::Prefix(text, kWorkerErrorBytesMax));
}

/// What a full backup may not run into.
bool IsFaultOfBase(ErrorCode code) {
  return code == ErrorCode::kDamagedBackup || code == ErrorCode::kNotFound ||
         code == ErrorCode::kInvalidArgument || code == ErrorCode::kIo;
}

class ScheduledWork {
 public:
  ScheduledWork(const schedules::Task& task, AdminSession& session, const ClusterChoice& cluster)
      : task_(task),
        plan_(task.plan()),
        dir_(task.run().backup()),
        keyspaces_(plan_.keyspaces().begin(), plan_.keyspaces().end()),
        cluster_(cluster),
        session_(session),
        places_(session.world(), plan_.endpoint_url()),
        copy_{.session = session, .cluster = cluster} {}

  void Run(SignalWatch& signals) {
    const bool resumes = task_.kind() == schedules::Task::ARCHIVE;
    const Status done = Begin();
    report_.set_done(true);
    if (!done && resumes) report_.set_needs_backup(true);
    if (!done) SetError(done.error(), resumes);
    Publish();
    if (!done || archive_ == nullptr) return;
    const Status followed = archive_->FollowUntilStopped(signals, [this] { ReportArchive(); });
    if (!followed) SetError(followed.error(), /*of_archive=*/true);
    Publish();
  }

 private:
  Status Begin() {
    COT_ASSIGN(key_, ReadBackupKey(plan_.key_file()));
    if (task_.kind() == schedules::Task::PRUNE) return Prune();
    if (task_.kind() == schedules::Task::BACKUP) return BackUp();
    COT_ASSIGN(BackupManifest manifest, ReadManifest(places_, dir_, key_));
    OpenArchive(std::move(manifest));
    return archive_->Add({});
  }

  void OpenArchive(BackupManifest manifest) {
    archived_ = std::make_unique<OpenBackup>(places_, dir_, key_, std::move(manifest));
    archive_ = std::make_unique<BackupArchive>(
        copy_, *archived_, fmt::format("-{:08x}", session_.world().random().Next() >> 32U));
  }

  /// "": the next backup is a full one.
  Result<std::string> ChooseBase() {
    const std::string parent = ParentOf(dir_);
    COT_ASSIGN(const Destination stored,
               ListDestination(places_, parent, task_.name(), task_.id()));
    const auto newest = std::ranges::find(stored.runs, StoredRun::State::kGood, &StoredRun::state);
    if (newest == stored.runs.end() || newest->bases.size() + 2 > plan_.full_every())
      return std::string();
    const std::string base = fmt::format("{}/{}", parent, newest->name);
    return ReadManifest(places_, base, key_) ? base : std::string();  // the key may be a new one
  }

  Status BackUp() {
    COT_ASSIGN(const std::string base, ChooseBase());
    Result<BackupManifest> manifest = CreateAndVerify(base);
    if (!manifest && !base.empty() && IsFaultOfBase(manifest.error().code)) {
      archive_.reset();
      COT_TRY(RemoveBackup(places_, dir_));
      manifest = CreateAndVerify("");
    }
    COT_TRY(manifest);
    std::vector<std::string> lacking;
    for (const auto& keyspace : manifest->unreadable) lacking.push_back(keyspace.name);
    schedules::Run& run = *report_.mutable_run();
    for (const BackedUpKeyspace& keyspace : manifest->keyspaces) {
      if (keyspace.partial) lacking.push_back(keyspace.name);
      run.set_stored_bytes(run.stored_bytes() + keyspace.stored());
    }
    run.set_incremental(!manifest->since.empty());
    run.set_verified(plan_.verify());
    if (archive_ != nullptr && lacking.empty()) {
      archived_->manifest = *manifest;
      COT_TRY(SettleEffects(*archive_, *archived_));
    }
    COT_TRY(MarkFinished(places_, dir_, *manifest, lacking.empty(), task_.run().extra()));
    if (!lacking.empty()) {
      run.set_error(ShortError(fmt::format(
          "The backup lacks unreadable data of {}. The rest is saved.", Listed(lacking))));
      archive_.reset();
    } else if (plan_.archive() && archive_ == nullptr) {
      OpenArchive(std::move(*manifest));
    }
    return Ok();
  }

  /// The archive begins with each keyspace's copy, since nodes may not keep its history until the
  /// whole backup has ended.
  Result<BackupManifest> CreateAndVerify(const std::string& base) {
    BackupSpec spec{.cluster = cluster_,
                    .dir = dir_,
                    .since = base,
                    .keyspaces = keyspaces_,
                    .bytes_per_second = plan_.bytes_per_second(),
                    .key = key_};
    if (plan_.archive()) {
      spec.archived = true;
      spec.before_copy = [this](const BackupManifest& manifest, const Json& declared) {
        if (archive_ == nullptr) OpenArchive(manifest);
        archive_->BeforeCopy(declared);
      };
      spec.after_copy = [this](const BackedUpKeyspace& keyspace) { archive_->AfterCopy(keyspace); };
      places_.between_blocks = [this] {
        if (archive_ != nullptr) archive_->FollowIfDue();
      };
    }
    Result<BackupManifest> manifest = CreateBackup(spec, session_, places_);
    const Status verified = manifest && plan_.verify() ? Verify() : Ok();
    places_.between_blocks = nullptr;
    if (!verified) return std::unexpected(verified.error());
    return manifest;
  }

  Status Verify() {
    COT_ASSIGN(const auto backup, OpenBackup::Open(places_, dir_, key_));
    // Unreadable keyspaces are reported as such.
    backup->manifest.unreadable.clear();
    backup->manifest.complete = true;
    COT_ASSIGN(const std::vector<std::string> damage, DamageOf(*backup));
    if (damage.empty()) return Ok();
    return Fail(ErrorCode::kDamagedBackup, damage.front());
  }

  Status Prune() {
    const std::string parent = ParentOf(dir_);
    COT_ASSIGN(const Destination stored,
               ListDestination(places_, parent, task_.name(), task_.id()));
    COT_ASSIGN(auto needed, BasesOf(places_, stored.foreign, key_));
    const Retention retention{.keep = plan_.keep(),
                              .keep_for_ms = plan_.keep_for_ms(),
                              .now_ms = task_.run().started_ms(),
                              .run = task_.run().number()};
    for (const std::string& name : ExpiredBackups(stored.runs, retention, std::move(needed))) {
      COT_TRY(RemoveBackup(places_, fmt::format("{}/{}", parent, name)));
      report_.mutable_run()->set_deleted(report_.run().deleted() + 1);
    }
    return Ok();
  }

  /// Whether the cluster has a keyspace that belongs in the archive, and that the backup lacks.
  bool LacksKeyspace() const {
    if (!keyspaces_.empty()) return false;
    const Json map = NewestMap(cluster_, "/keyspaces", 2s).value_or(Json());
    const std::vector<std::string> dropped = archive_->progress().dropped;
    return std::ranges::any_of(map["keyspaces"].items(), [&](const Json& declared) {
      const std::string& name = declared["name"].Text();
      return BelongsInArchive(declared) &&
             (archived_->manifest.Find(name) == nullptr || std::ranges::count(dropped, name) > 0);
    });
  }

  void ReportArchive() {
    const BackupArchive::Progress progress = archive_->progress();
    report_.mutable_archive()->set_until_ms(
        progress.until_ms.value_or(static_cast<std::uint64_t>(DateNow()) * 1000));
    report_.mutable_archive()->set_error(ShortError(progress.error));
    report_.set_needs_backup(progress.needs_backup || LacksKeyspace());
    Publish();
  }

  void SetError(const Error& error, bool of_archive) {
    if (of_archive) {
      report_.mutable_archive()->set_error(ShortError(Describe(error)));
    } else {
      report_.mutable_run()->set_error(ShortError(Describe(error)));
    }
  }

  void Publish() const {
    fmt::print("{}\n", Hex(report_.SerializeAsString()));
    std::ignore = std::fflush(stdout);
  }

  const schedules::Task& task_;
  const schedules::Plan& plan_;
  const std::string dir_;
  const std::vector<std::string> keyspaces_;
  const ClusterChoice& cluster_;
  AdminSession& session_;
  BackupPlaces places_;
  const BackupCopy copy_;
  BackupKey key_;
  std::unique_ptr<OpenBackup> archived_;
  std::unique_ptr<BackupArchive> archive_;
  schedules::Report report_;
};

Status RunWorkerTask() {
  SignalWatch signals;  // before there are other threads, which would end the process
  COT_ASSIGN(const std::string input, BecomeWorker());
  schedules::Task task;
  if (!task.ParseFromString(input)) return Fail(ErrorCode::kMalformed, "the worker's task");
  const ClusterChoice cluster{.endpoints = {task.endpoint()}, .certs = task.certs()};
  COT_TRY(NodesOf(cluster));  // its certificates
  if (!task.token().empty()) UseToken(task.token());
  COT_ASSIGN(const auto session, AdminSession::Open());
  ScheduledWork(task, *session, cluster).Run(signals);
  return Ok();
}

}  // namespace

std::shared_ptr<node::BackupWorkers> NewBackupWorkers() {
  return std::make_shared<WorkerProcesses>();
}

int RunBackupWorker() {
  const Status done = RunWorkerTask();
  if (!done) fmt::print(stderr, "{}\n", Describe(done.error()));
  return done ? 0 : 1;
}

}  // namespace coterie::cli
