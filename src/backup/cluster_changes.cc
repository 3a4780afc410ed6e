#include "backup/cluster_changes.h"

#include <algorithm>
#include <utility>

#include "backup/archive.h"
#include "backup/cluster.h"
#include "backup/generations.h"
#include "backup/user_history.h"
#include "client/keyspace_view.h"
#include "keyspace/staging.h"

namespace coterie::cli {
namespace {

constexpr Duration kClusterChangesTimeout = 2s;

/// Shard IDs are never reused. Only a split by hash replaces a keyspace's first shard.
bool IsCreatedAgain(const Json& before, const Json& now) {
  const bool keeps_first = CanBeArchived(before) && ArchiveModelOf(before) != ArchiveModel::kTables;
  if (!keeps_first && before["dropped_ms"].Int() == 0) return false;
  return HaveNoShardInCommon(before, now);
}

void NoteIfDropped(BackedUpKeyspace& keyspace, const std::vector<Json>& current,
                   std::uint64_t now_ms) {
  Json& declared = keyspace.declared;
  const auto found = std::ranges::find_if(
      current, [&](const Json& one) { return one["name"].Text() == keyspace.name; });
  const bool recreated = found != current.end() && IsCreatedAgain(declared, *found);
  const bool dropped = found == current.end() || recreated;
  if (dropped != (declared["dropped_ms"].Int() != 0))
    declared.Replace("dropped_ms", dropped ? now_ms : 0);
  if (recreated != declared["recreated"].Bool()) declared.Replace("recreated", recreated);
}

/// A restore of the whole cluster names the keyspaces that it lacks.
void NoteLaterKeyspaces(BackupManifest& manifest, const std::vector<Json>& current) {
  if (manifest.settings.IsNull() || !manifest.complete) return;
  Json later = Json::Array();
  for (const Json& declared : current) {
    const std::string& name = declared["name"].Text();
    if (manifest.Find(name) == nullptr && !keyspace::IsStaged(name) &&
        std::ranges::count(manifest.skipped, name) == 0)
      later.Push(name);
  }
  manifest.settings.Replace("later_keyspaces", std::move(later));
}

/// The backup's own copy stays, and the newest one is its member `archived`.
void StoreIfChanged(Json& saved, Json now, std::uint64_t now_ms) {
  if (now.IsNull()) return;
  const Json& archived = saved["archived"];
  const Json& last = archived.IsNull() ? saved : archived;
  Json annotated = now;
  for (const char* note : {"at_ms", "later_keyspaces"}) {
    if (!last[note].IsNull()) annotated.Set(note, last[note]);
  }
  if (annotated.ToText() == last.ToText()) return;
  now.Replace("at_ms", now_ms);
  saved.Replace("archived", std::move(now));
}

}  // namespace

bool BelongsInArchive(const Json& declared) {
  return CanBeArchived(declared) && !keyspace::IsStaged(declared["name"].Text());
}

Status ClusterChanges::RecordUsers(BackupManifest& manifest, bool copies,
                                   const std::function<std::uint64_t()>& now_ms) {
  if (manifest.users.IsNull()) return Ok();
  const std::uint64_t sent_ms = now_ms();
  // The node first catches up with the control keyspace.
  COT_ASSIGN(const Json newest, AskCluster(cluster_, {.method = "GET", .path = "/restore-progress"},
                                           kClusterChangesTimeout));
  const auto version = static_cast<std::uint64_t>(newest["users_version"].Int());
  if (version == 0 && !copies) return Ok();
  if (version != 0 && version == users_version_) {
    ExtendUserState(manifest, sent_ms);
    return Ok();
  }
  COT_ASSIGN(const Json copy, CopyUsersFor(cluster_, manifest));
  COT_ASSIGN(const access::Users users, SavedUsers(copy));
  if (users.revision < version) return Ok();  // another node has responded, and it lags
  COT_TRY(AppendUserState(manifest, copy, {.sent_ms = sent_ms, .received_ms = now_ms()}));
  users_version_ = users.revision;
  return Ok();
}

Result<std::vector<Json>> ClusterChanges::Record(BackupManifest& manifest, bool whole,
                                                 std::uint64_t now_ms) {
  COT_ASSIGN(const Json map, NewestMap(cluster_, "/keyspaces", kClusterChangesTimeout));
  if (map["version"].Int() < seen_version_) return std::vector<Json>();
  seen_version_ = map["version"].Int();
  for (BackedUpKeyspace& keyspace : manifest.keyspaces) {
    if (manifest.Find(keyspace.name) == &keyspace)
      NoteIfDropped(keyspace, map["keyspaces"].items(), now_ms);
  }
  NoteLaterKeyspaces(manifest, map["keyspaces"].items());
  if (copied_version_ == seen_version_) return map["keyspaces"].items();
  if (!manifest.authentication && !manifest.archive_authentication) {
    COT_ASSIGN(manifest.archive_authentication, HasAuthentication(cluster_));
  }
  if (whole && !manifest.users.IsNull()) {
    BackupManifest current;
    current.salt = manifest.salt;
    COT_TRY(CopyCluster(cluster_, current));
    StoreIfChanged(manifest.users, std::move(current.users), now_ms);
    StoreIfChanged(manifest.settings, std::move(current.settings), now_ms);
  }
  copied_version_ = seen_version_;
  return map["keyspaces"].items();
}

}  // namespace coterie::cli
