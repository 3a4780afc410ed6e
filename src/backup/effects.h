#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "backup/archive_holds.h"
#include "backup/copy.h"
#include "base/status.h"

// What a backup and an archive do for SQL databases whose transactions have effects on other
// keyspaces (service/relay/README.md). effects_cut.h has the restore. Everything here
// blocks.
namespace coterie::cli {

class BackupArchive;

/// How far the clocks of the nodes and of the archiver may differ.
inline constexpr std::uint64_t kEffectsMarginMs = 500;

/// Of a keyspace as a backup declares it.
bool HasEffects(const Json& declared);
void MarkEffects(Json& declared);
/// Whether a database of the backup has invalidated keys in it.
bool IsCache(const Json& declared);
std::uint64_t EndOfCacheCopy(const BackedUpKeyspace& cache);
/// Streams, events, and caches.
bool MayReceiveEffects(const Json& declared);
/// Either of the two.
bool TakesPartInEffects(const Json& declared);
/// Whether the relay of the cluster's keyspace has had work. Errors: as CopyOut.
Result<bool> UsesEffects(const BackupCopy& copy, const Json& declared);

/// What an archiver notices of one range keyspace.
class EffectsWatch {
 public:
  void Take(const storage::BackupRecord& record);
  /// A window has ended at `node_ms`. The other times are those of the archiver's clock.
  void CompareClocks(std::uint64_t began_ms, std::uint64_t node_ms, std::uint64_t ended_ms);
  /// Updates the keyspace's entry in the manifest, and those of its caches.
  void Store(BackupManifest& manifest, Json& declared) const;

 private:
  bool seen_ = false;
  std::set<std::string> caches_;
  bool clocks_differ_ = false;
};

/// If a database of `backup` has effects, archives until all that was acknowledged before the call
/// can be restored together, and keeps that. Prints a warning if it cannot. Errors: those of
/// BackupArchive::Keep.
Status SettleEffects(BackupArchive& archive, OpenBackup& backup);

/// The part of one CreateBackup that concerns effects.
class EffectsBackup {
 public:
  /// Both outlive it. `archived`: the caller archives the backup, so this need not.
  EffectsBackup(const BackupCopy& copy, OpenBackup& backup, bool archived);
  EffectsBackup(const EffectsBackup&) = delete;
  ~EffectsBackup();

  /// Marks the databases that have effects and moves them to the end, since their writes are
  /// archived from their copy on. Only their caches follow, so that the archive has each
  /// invalidation that those lack. An interrupted backup forgets its copies of both, since the
  /// history may be gone. Errors: as WriteManifest.
  Status Begin(std::vector<Json>& keyspaces);
  /// To be called between blocks.
  void HoldHistory();
  /// Marks the databases and caches that have had their first effects since Begin.
  void FindNewUsers();
  /// Adds the short archive from which a restore takes the common time. Errors: as SettleEffects.
  Status Archive();

 private:
  const BackupCopy& copy_;
  OpenBackup& backup_;
  const bool archived_;
  ArchiveHolds holds_;
  std::vector<std::string> held_;
};

}  // namespace coterie::cli
