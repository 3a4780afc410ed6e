#include "backup/effects.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <iterator>
#include <optional>
#include <utility>

#include "backup/archive.h"
#include "backup/effect_rows.h"
#include "backup/effects_cut.h"
#include "backup/selective_restore.h"
#include "client/listed.h"
#include "clock/wall_interval.h"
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

/// The caches of the cluster's keyspace; nullopt: its relay has had no work. Errors: as CopyOut.
Result<std::optional<std::vector<std::string>>> ProbeRelay(const BackupCopy& copy,
                                                           const Json& declared) {
  if (!MayHaveEffects(declared)) return std::nullopt;
  std::vector<std::string> records;
  const BackupCopy reading{.session = copy.session,
                           .cluster = copy.cluster,
                           .retry_for = copy.retry_for,
                           .filter = {.key_prefixes = {RelayStateKey()}},
                           .records = &records};
  COT_TRY(CopyOut(reading, declared, nullptr));
  if (records.empty()) return std::nullopt;
  COT_ASSIGN(const BackupRow row, ParseBackupRow(records.front()));
  return CachesOfRelay(row.value);
}

void MarkIfCache(const std::set<std::string>& caches, Json& declared) {
  if (caches.contains(declared["name"].Text())) declared.Replace("cache", true);
}

void MoveToEnd(std::vector<Json>& keyspaces, bool (*matches)(const Json&)) {
  std::vector<Json> last;
  std::ranges::copy_if(keyspaces, std::back_inserter(last), matches);
  std::erase_if(keyspaces, matches);
  keyspaces.insert(keyspaces.end(), last.begin(), last.end());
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

// A database can have Redis keys too, but is restored by its own time.
bool IsCache(const Json& declared) { return declared["cache"].Bool() && !HasEffects(declared); }

std::uint64_t EndOfCacheCopy(const BackedUpKeyspace& cache) {
  const std::uint64_t ended_ms = cache.parts.empty() ? 0 : cache.parts.back().ended_ms;
  return ended_ms != 0 ? ended_ms : static_cast<std::uint64_t>(cache.declared["copied_ms"].Int());
}

bool MayReceiveEffects(const Json& declared) {
  const ArchiveModel model = ArchiveModelOf(declared);
  return model == ArchiveModel::kStreams || model == ArchiveModel::kEvents || IsCache(declared);
}

bool TakesPartInEffects(const Json& declared) {
  return HasEffects(declared) || MayReceiveEffects(declared);
}

Result<bool> UsesEffects(const BackupCopy& copy, const Json& declared) {
  COT_ASSIGN(const auto caches, ProbeRelay(copy, declared));
  return caches.has_value();
}

void EffectsWatch::Take(const storage::BackupRecord& record) {
  if (record.kind != storage::BackupKind::kWrite) return;
  const auto write = ParseArchivedWrite(record.bytes);
  if (!write || write->key != RelayStateKey()) return;
  seen_ = true;
  for (std::string& cache : CachesOfRelay(write->value.value_or("")))
    caches_.insert(std::move(cache));
}

void EffectsWatch::CompareClocks(std::uint64_t began_ms, std::uint64_t node_ms,
                                 std::uint64_t ended_ms) {
  clocks_differ_ = clocks_differ_ || node_ms + kEffectsMarginMs < began_ms ||
                   node_ms > ended_ms + kEffectsMarginMs;
}

void EffectsWatch::Store(BackupManifest& manifest, Json& declared) const {
  if (!MayHaveEffects(declared)) return;
  if (seen_) MarkEffects(declared);
  for (BackedUpKeyspace& keyspace : manifest.keyspaces) MarkIfCache(caches_, keyspace.declared);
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
  std::set<std::string> caches;
  for (Json& declared : keyspaces) {
    const auto found = ProbeRelay(probing, declared).value_or(std::nullopt);
    if (!found) continue;
    MarkEffects(declared);
    caches.insert(found->begin(), found->end());
  }
  for (Json& declared : keyspaces) MarkIfCache(caches, declared);
  MoveToEnd(keyspaces, HasEffects);
  MoveToEnd(keyspaces, IsCache);
  if (archived_ || std::ranges::none_of(keyspaces, MayReceiveEffects)) return Ok();
  for (const Json& declared : keyspaces) {
    if (HasEffects(declared)) held_.push_back(declared["name"].Text());
  }
  HoldHistory();
  const auto is_held = [&](const BackedUpKeyspace& copied) {
    return std::ranges::count(held_, copied.name) > 0 || caches.contains(copied.name);
  };
  if (std::erase_if(backup_.manifest.keyspaces, is_held) == 0) return Ok();
  return WriteManifest(backup_.places(), backup_.dir(), backup_.manifest, backup_.key());
}

void EffectsBackup::HoldHistory() {
  for (const std::string& name : held_) holds_.Renew(name, /*from=*/1, /*resumable=*/false);
}

void EffectsBackup::FindNewUsers() {
  auto& keyspaces = backup_.manifest.keyspaces;
  BackupCopy probing = copy_;
  probing.retry_for = kLastProbeRetryFor;
  std::set<std::string> caches;
  for (BackedUpKeyspace& keyspace : keyspaces) {
    if (keyspaces.size() == 1) break;  // it has no destination, whatever it does
    const auto found = ProbeRelay(probing, keyspace.declared);
    if (found && *found) {
      MarkEffects(keyspace.declared);
      caches.insert((*found)->begin(), (*found)->end());
    }
    if (found || HasEffects(keyspace.declared) || found.error().code == ErrorCode::kNoKeyspace)
      continue;
    fmt::print(stderr,
               "Warning: cannot tell whether '{}' has effects on topics, queues or events. If it "
               "has, a restore may lose or repeat them. {}\n",
               keyspace.name, Describe(found.error()));
  }
  const std::uint64_t now_ms = clock::MiddleMs(copy_.session.world().WallNow());
  for (BackedUpKeyspace& keyspace : keyspaces) {
    MarkIfCache(caches, keyspace.declared);
    if (IsCache(keyspace.declared)) keyspace.declared.Replace("copied_ms", now_ms);
  }
  if (std::ranges::any_of(keyspaces, MayReceiveEffects, &BackedUpKeyspace::declared)) return;
  for (const BackedUpKeyspace& keyspace : keyspaces) {
    if (!HasEffects(keyspace.declared)) continue;
    fmt::print(stderr,
               "Note: '{}' has effects on topics, queues, events or a cache, and the backup has no "
               "such keyspace. Back them up in one command, or a restore may lose or repeat "
               "effects.\n",
               keyspace.name);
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
    if (!TakesPartInEffects(keyspace.declared) || IsCache(keyspace.declared)) continue;
    if (!archive.Add({keyspace.name})) left_out.push_back(keyspace.name);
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
