#include "backup/effects.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>

#include "backup/archive.h"
#include "backup/effect_rows.h"
#include "backup/effects_cut.h"
#include "client/listed.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

/// An unreadable keyspace is reported by its copy, which must not wait for this.
constexpr Duration kFirstProbeRetryFor = 1s;
constexpr Duration kLastProbeRetryFor = 10s;
constexpr Duration kSettleTimeout = 30s;
constexpr Duration kSettlePause = std::chrono::milliseconds(kEffectsMarginMs + 20);

bool MayHaveEffects(const Json& declared) {
  return declared["partition"].Text() == "range" && ArchiveModelOf(declared) == ArchiveModel::kKeys;
}

bool NeedsCommonTime(const BackupManifest& manifest) {
  return std::ranges::any_of(manifest.keyspaces, HasEffects, &BackedUpKeyspace::declared) &&
         std::ranges::any_of(manifest.keyspaces, MayReceiveEffects, &BackedUpKeyspace::declared);
}

/// Reads windows until those of the followed keyspaces have all passed a time.
Status FollowPast(BackupArchive& archive, std::uint64_t at_ms, Instant deadline) {
  for (;;) {
    COT_TRY(archive.FollowNow());
    if (archive.EffectsArchivedUntil() > at_ms) return Ok();
    if (MonotonicNow() >= deadline) return Fail(ErrorCode::kTimedOut, archive.progress().error);
    SleepFor(kSettlePause);
  }
}

}  // namespace

bool HasEffects(const Json& declared) { return declared["effects"].Bool(); }

void MarkEffects(Json& declared) { declared.Replace("effects", true); }

bool MayReceiveEffects(const Json& declared) {
  const ArchiveModel model = ArchiveModelOf(declared);
  return model == ArchiveModel::kStreams || model == ArchiveModel::kEvents;
}

bool TakesPartInEffects(const Json& declared) {
  return HasEffects(declared) || MayReceiveEffects(declared);
}

Result<bool> UsesEffects(const BackupCopy& copy, const Json& declared) {
  if (!MayHaveEffects(declared)) return false;
  std::vector<std::string> records;
  const BackupCopy reading{.session = copy.session,
                           .cluster = copy.cluster,
                           .retry_for = copy.retry_for,
                           .filter = {.key_prefixes = {RelayStateKey()}},
                           .records = &records};
  COT_TRY(CopyOut(reading, declared, nullptr));
  return !records.empty();
}

void EffectsWatch::Take(const storage::BackupRecord& record) {
  if (seen_ || record.kind != storage::BackupKind::kWrite) return;
  const auto write = ParseArchivedWrite(record.bytes);
  seen_ = write && write->key == RelayStateKey();
}

void EffectsWatch::CompareClocks(std::uint64_t began_ms, std::uint64_t node_ms,
                                 std::uint64_t ended_ms) {
  clocks_differ_ = clocks_differ_ || node_ms + kEffectsMarginMs < began_ms ||
                   node_ms > ended_ms + kEffectsMarginMs;
}

void EffectsWatch::Store(Json& declared) const {
  if (!MayHaveEffects(declared)) return;
  if (seen_) MarkEffects(declared);
  if (!clocks_differ_ || !HasEffects(declared) || declared["clocks_differ"].Bool()) return;
  declared.Replace("clocks_differ", true);
  fmt::print(stderr, "Warning: {}\n", ClocksDifferText(declared["name"].Text()));
}

Status SettleEffects(BackupArchive& archive, OpenBackup& backup) {
  if (!NeedsCommonTime(backup.manifest)) return Ok();
  // A restore needs a window of the destinations before the time of the databases and one after
  // it, and the first must begin after the copies of the databases.
  const Instant deadline = MonotonicNow() + kSettleTimeout;
  Status followed = Ok();
  for (int round = 0; round < 3 && followed; ++round) {
    const std::uint64_t ended_ms = archive.NowMs();
    SleepFor(kSettlePause);
    followed = FollowPast(archive, ended_ms + kEffectsMarginMs, deadline);
  }
  if (!followed) {
    fmt::print(stderr,
               "Warning: databases and their topics, queues and events were not archived up to "
               "one time, so a restore may lose or repeat effects of transactions. {}\n",
               Describe(followed.error()));
  }
  return archive.Keep();
}

EffectsBackup::EffectsBackup(const BackupCopy& copy, OpenBackup& backup, bool archived)
    : copy_(copy), backup_(backup), archived_(archived), holds_(copy.cluster, backup.manifest.id) {}

EffectsBackup::~EffectsBackup() {
  for (const std::string& name : held_) holds_.Release(name);
}

Status EffectsBackup::Begin(std::vector<Json>& keyspaces) {
  BackupCopy probing = copy_;
  probing.retry_for = kFirstProbeRetryFor;
  std::vector<Json> databases;
  for (Json& declared : keyspaces) {
    if (!UsesEffects(probing, declared).value_or(false)) continue;
    MarkEffects(declared);
    databases.push_back(declared);
  }
  std::erase_if(keyspaces, HasEffects);
  keyspaces.insert(keyspaces.end(), databases.begin(), databases.end());
  if (archived_ || std::ranges::none_of(keyspaces, MayReceiveEffects)) return Ok();
  for (const Json& declared : databases) held_.push_back(declared["name"].Text());
  HoldHistory();
  const auto is_held = [this](const BackedUpKeyspace& copied) {
    return std::ranges::count(held_, copied.name) > 0;
  };
  if (std::erase_if(backup_.manifest.keyspaces, is_held) == 0) return Ok();
  return WriteManifest(backup_.places(), backup_.dir(), backup_.manifest, backup_.key());
}

void EffectsBackup::HoldHistory() {
  for (const std::string& name : held_) holds_.Renew(name, /*from=*/1, /*resumable=*/false);
}

void EffectsBackup::FindNewUsers() {
  auto& keyspaces = backup_.manifest.keyspaces;
  const bool has_destinations =
      std::ranges::any_of(keyspaces, MayReceiveEffects, &BackedUpKeyspace::declared);
  BackupCopy probing = copy_;
  probing.retry_for = kLastProbeRetryFor;
  for (BackedUpKeyspace& keyspace : keyspaces) {
    if (HasEffects(keyspace.declared) && !has_destinations) {
      fmt::print(stderr,
                 "Note: '{}' has effects on topics, queues or events, and the backup has no such "
                 "keyspace. Back them up in one command, or a restore may lose or repeat "
                 "effects.\n",
                 keyspace.name);
    }
    if (HasEffects(keyspace.declared) || !has_destinations) continue;
    const Result<bool> uses = UsesEffects(probing, keyspace.declared);
    if (uses.value_or(false)) MarkEffects(keyspace.declared);
    if (uses || uses.error().code == ErrorCode::kNoKeyspace) continue;
    fmt::print(stderr,
               "Warning: cannot tell whether '{}' has effects on topics, queues or events. If it "
               "has, a restore may lose or repeat them. {}\n",
               keyspace.name, Describe(uses.error()));
  }
}

Status EffectsBackup::Archive() {
  const auto& keyspaces = backup_.manifest.keyspaces;
  if (archived_ || !NeedsCommonTime(backup_.manifest)) return Ok();
  const BackupCopy following{
      .session = copy_.session, .cluster = copy_.cluster, .progress = nullptr};
  BackupArchive archive(following, backup_, "-effects");
  std::vector<std::string> left_out;
  for (const BackedUpKeyspace& keyspace : keyspaces) {
    // The archive's hold has the same name, and would wait for another archiver.
    if (HasEffects(keyspace.declared)) held_.push_back(keyspace.name);
    if (TakesPartInEffects(keyspace.declared) && !archive.Add({keyspace.name}))
      left_out.push_back(keyspace.name);
  }
  if (!left_out.empty()) {
    fmt::print(stderr,
               "Warning: these keyspaces cannot be archived, so a restore may lose or repeat "
               "effects of transactions in them: {}.\n",
               Listed(left_out));
  }
  return SettleEffects(archive, backup_);
}

}  // namespace coterie::cli
