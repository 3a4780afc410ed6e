#include "backup/create.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <utility>

#include "backup/cluster.h"
#include "backup/copy.h"
#include "backup/effects.h"
#include "backup/event_keys.h"
#include "backup/files.h"
#include "backup/restore.h"
#include "backup/source_version.h"
#include "backup/user_history.h"
#include "base/feature.h"
#include "base/release.h"
#include "client/byte_size.h"
#include "client/keyspace_view.h"
#include "client/listed.h"
#include "client/process.h"
#include "clock/wall_interval.h"
#include "keyspace/events.h"
#include "keyspace/staging.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

constexpr Duration kReadPatience = 2s;
/// After one keyspace has used up its retries, the fault is known not to be a brief one.
constexpr Duration kRetryAfterUnreadable = 10s;
constexpr std::uint64_t kSegmentBytes = 1U << 30;
/// A manifest lists all of its bases, and a restore opens them.
constexpr std::size_t kBasesMax = 1000;

/// What a backup since that one needs. Errors: kInvalidArgument, those of ReadManifest.
Result<std::vector<BackupManifest::Earlier>> Needed(const BackupSpec& spec, BackupPlaces& places,
                                                    const std::string& cluster) {
  const std::string& since = spec.since;
  std::vector<BackupManifest::Earlier> needed;
  if (since.empty()) return needed;
  COT_ASSIGN(const BackupManifest earlier, ReadManifest(places, since, spec.key));
  const bool interrupted = !earlier.complete && earlier.unreadable.empty();
  if (interrupted || earlier.cluster != cluster) {
    return Fail(
        ErrorCode::kInvalidArgument,
        fmt::format("The base backup {} is {}. Pass another backup to --since, or omit it.", since,
                    interrupted ? "not complete" : "from cluster " + earlier.cluster));
  }
  if (earlier.salt.empty() != spec.key.secret.empty()) {
    return Fail(
        ErrorCode::kInvalidArgument,
        fmt::format("The base backup {} is {}encrypted, and an incremental backup must match it.",
                    since, earlier.salt.empty() ? "not " : ""));
  }
  if (earlier.since.size() >= kBasesMax) {
    fmt::print(stderr, "Note: {} needs {} other backups, so this one is full.\n", since,
               earlier.since.size());
    return needed;
  }
  for (const BackupManifest::Unreadable& keyspace : earlier.unreadable)
    fmt::print(stderr, "Note: {} lacks keyspace '{}', so it is copied in full.\n", since,
               keyspace.name);
  needed.push_back({earlier.id, FullPath(since), earlier.begun_s});
  needed.insert(needed.end(), earlier.since.begin(), earlier.since.end());
  return needed;
}

/// The backup to go on with: a new one, or one that was cut short. Errors: kNotEmpty, those of the
/// earlier one.
Result<std::unique_ptr<OpenBackup>> BeginIn(const BackupSpec& spec, BackupPlaces& places,
                                            Random& random, const std::string& cluster,
                                            std::uint32_t version) {
  const std::string& dir = spec.dir;
  const BackupKey& key = spec.key;
  COT_ASSIGN(auto needed, Needed(spec, places, cluster));
  Result<BackupManifest> there = ReadManifest(places, dir, key);
  if (there && !there->complete && there->cluster == cluster) {
    const bool same = there->salt.empty() == key.secret.empty() &&
                      std::ranges::equal(there->since, needed, {}, &BackupManifest::Earlier::id,
                                         &BackupManifest::Earlier::id);
    if (same) return std::make_unique<OpenBackup>(places, dir, key, std::move(*there));
    return Fail(
        ErrorCode::kInvalidArgument,
        fmt::format("The partial backup in {} was started with a different --since or --key-file.",
                    dir));
  }
  COT_ASSIGN(const std::vector<std::string> files, places.List(dir));
  if (there || !files.empty()) {
    return Fail(ErrorCode::kNotEmpty,
                fmt::format("{} already contains {}. Choose another directory.", dir,
                            BackupIdIn(places, dir) != 0 ? "a backup" : "other files"));
  }
  const std::string salt = fmt::format("{:016x}{:016x}", random.Next(), random.Next());
  BackupManifest fresh{.id = random.Next() | 1,
                       .cluster = cluster,
                       .version = std::string(kReleaseVersion),
                       .begun_s = DateNow(),
                       .note = {},
                       .since = std::move(needed),
                       .salt = key.secret.empty() ? "" : salt,
                       .keyspaces = {},
                       .source_version = version};
  COT_TRY(WriteManifest(places, dir, fresh, key));
  return std::make_unique<OpenBackup>(places, dir, key, std::move(fresh));
}

/// Why a keyspace is in no backup; empty: it may be.
std::string WhyLeftOut(const Json& keyspace) {
  if (keyspace["replication"].Text() != "pbft") return "";
  return fmt::format(
      "Nodes cannot read pbft keyspaces on their own. Back it up as a client with `coterie bft "
      "save {0} FILE`, and restore it with `coterie bft load {0} FILE`.",
      keyspace["name"].Text());
}

/// The keyspaces of `map` that were named, or all that may be copied. Errors: kNoKeyspace,
/// kUnimplemented.
Result<std::vector<Json>> Chosen(const std::vector<std::string>& names, const Json& map) {
  std::vector<Json> chosen;
  std::vector<std::string> there;
  for (const Json& keyspace : map["keyspaces"].items()) {
    const std::string& name = keyspace["name"].Text();
    if (keyspace::IsStaged(name)) continue;
    there.push_back(name);
    const bool named = std::ranges::find(names, name) != names.end();
    if (!names.empty() && !named) continue;
    const std::string why = WhyLeftOut(keyspace);
    if (why.empty()) {
      chosen.push_back(keyspace);
    } else if (named) {
      return Fail(ErrorCode::kUnimplemented,
                  fmt::format("Cannot back up keyspace '{}'. {}", name, why));
    } else {
      fmt::print(stderr, "Skipped {}: {}\n", name, why);
    }
  }
  for (const std::string& name : names) {
    if (std::ranges::find(there, name) != there.end()) continue;
    return Fail(ErrorCode::kNoKeyspace,
                fmt::format("Keyspace '{}' does not exist. Keyspaces: {}.", name, Listed(there)));
  }
  // A stream's key is stored before its first event, so a later copy has the keys of all events.
  const auto keys = std::ranges::find_if(
      chosen, [](const Json& one) { return one["name"].Text() == keyspace::kEventKeys; });
  if (keys != chosen.end()) std::rotate(keys, keys + 1, chosen.end());
  return chosen;
}

/// Copies those of `keyspaces` that the backup lacks, and returns the unreadable ones. If no
/// keyspace at all is saved, the error is that of the first.
Result<std::vector<BackupManifest::Unreadable>> CopyKeyspaces(const BackupSpec& spec,
                                                              BackupCopy copy,
                                                              const std::vector<Json>& keyspaces,
                                                              std::int64_t map_version,
                                                              OpenBackup& backup) {
  BackupManifest& manifest = backup.manifest;
  std::vector<BackupManifest::Unreadable> left_out;
  Status first = Ok();
  for (const Json& keyspace : keyspaces) {
    const std::string& name = keyspace["name"].Text();
    if (manifest.Find(name) != nullptr) continue;
    if (spec.before_copy) spec.before_copy(manifest, keyspace);
    bool unreadable = false;
    Result<BackedUpKeyspace> copied = CopyOut(copy, keyspace, &backup, 0, &unreadable);
    if (!copied && !unreadable) return std::unexpected(std::move(copied.error()));
    std::erase_if(manifest.unreadable, [&](const auto& one) { return copied && one.name == name; });
    if (copied) {
      if (spec.after_copy) spec.after_copy(*copied);
      manifest.keyspaces.push_back(std::move(*copied));
      COT_TRY(WriteManifest(backup.places(), spec.dir, manifest, spec.key));
      continue;
    }
    const Result<Json> map = NewestMap(spec.cluster, "/keyspaces", kReadPatience);
    if (!map) return std::unexpected(std::move(copied.error()));  // no node is left
    const bool dropped = (*map)["version"].Int() > map_version &&
                         std::ranges::none_of((*map)["keyspaces"].items(), [&](const Json& one) {
                           return one["name"].Text() == name;
                         });
    if (dropped && spec.keyspaces.empty()) {
      fmt::print(stderr, "Skipped {}: it was dropped during the backup.\n", name);
      continue;
    }
    left_out.push_back({name, Describe(copied.error())});
    if (first) first = std::unexpected(std::move(copied.error()));
    copy.retry_for = kRetryAfterUnreadable;
  }
  if (manifest.keyspaces.empty()) COT_TRY(first);
  return left_out;
}

/// Names the keyspaces of which an incremental backup had to read more than the changes.
void NoteFullReads(const BackupManifest& manifest) {
  if (manifest.since.empty()) return;
  std::vector<std::string> untracked;
  for (const BackedUpKeyspace& keyspace : manifest.keyspaces) {
    if (std::ranges::all_of(keyspace.parts, &BackupPart::only_changes)) continue;
    if (keyspace.parts.front().token.empty()) {
      untracked.push_back(keyspace.name);
      continue;
    }
    fmt::print(stderr,
               "Note: the changes to '{}' since the base are not known for all shards, so those "
               "were read in full ({} of {}).\n",
               keyspace.name, ByteSizeText(keyspace.read()), ByteSizeText(keyspace.bytes()));
  }
  if (untracked.empty()) return;
  fmt::print(stderr, "Note: read in full, because nodes do not track their changes: {}.\n",
             Listed(untracked));
}

Status RecordAuthentication(const ClusterChoice& cluster, BackupManifest& manifest) {
  manifest.authentication_unknown = false;
  if (manifest.authentication) return Ok();
  COT_ASSIGN(manifest.authentication, HasAuthentication(cluster));
  return Ok();
}

/// A restore to a moment during the copy must not get the rights that were granted after it, so the
/// history of the users begins before the copy.
Status BeginUserHistory(const BackupSpec& spec, AdminSession& session, BackupManifest& manifest) {
  if (!spec.keyspaces.empty() || !manifest.user_history.empty()) return Ok();
  const std::uint64_t sent_ms = clock::MiddleMs(session.world().WallNow());
  const Result<Json> users = CopyUsersFor(spec.cluster, manifest);
  if (!users) return Ok();  // CopyCluster reports it
  return AppendUserState(manifest, *users, {.sent_ms = sent_ms, .received_ms = 0});
}

Status CopyClusterAtEnd(const BackupSpec& spec, AdminSession& session, BackupManifest& manifest) {
  const std::uint64_t sent_ms = clock::MiddleMs(session.world().WallNow());
  COT_TRY(CopyCluster(spec.cluster, manifest));
  if (manifest.users.IsNull()) return Ok();
  const std::uint64_t received_ms = clock::MiddleMs(session.world().WallNow());
  return AppendUserState(manifest, manifest.users, {sent_ms, received_ms});
}

/// Tells every node that responds, for its metric of backup age. The backup is complete whether or
/// not this succeeds.
void ReportCompleted(const std::vector<NodeView>& nodes, const BackupManifest& manifest) {
  const std::int64_t age_s = std::max<std::int64_t>(DateNow() - manifest.begun_s, 0);
  for (const BackedUpKeyspace& keyspace : manifest.keyspaces) {
    if (keyspace.partial) continue;
    std::vector<AdminRequest> requests;
    for (const NodeView& node : nodes) {
      if (!node.report) continue;
      requests.push_back({.node = node.admin,
                          .method = "POST",
                          .path = fmt::format("/keyspaces/{}/backup", keyspace.name),
                          .query = fmt::format("cut=0&end=1&completed_age_s={}", age_s)});
    }
    (void)CallAdmin(std::move(requests), kReadPatience);
  }
}

}  // namespace

Status CheckBackupKey(const std::vector<NodeView>& nodes, const BackupKey& key) {
  const auto encrypting = std::ranges::find_if(nodes, [](const NodeView& node) {
    return node.report && !node.report->raw["encryption"].IsNull();
  });
  if (!key.secret.empty() || encrypting == nodes.end()) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("Node {} encrypts its data, so a backup must be encrypted too. Create it "
                          "with --key-file.",
                          encrypting->name));
}

Result<BackupManifest> CreateBackup(const BackupSpec& spec, AdminSession& session,
                                    BackupPlaces& places) {
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodesWithRetry(spec.cluster, kReadPatience));
  COT_ASSIGN(const Json map, NewestMap(spec.cluster, "/keyspaces", kReadPatience));
  COT_ASSIGN(const std::uint32_t version, SupportedVersionOf(spec.cluster));
  COT_ASSIGN(std::vector<Json> keyspaces, Chosen(spec.keyspaces, map));
  COT_TRY(CheckBackupKey(nodes, spec.key));
  std::string cluster;
  for (const NodeView& node : nodes) {
    if (node.report) cluster = node.report->cluster;
  }
  COT_ASSIGN(const auto backup, BeginIn(spec, places, session.world().random(), cluster, version));
  backup->segment_bytes = kSegmentBytes;
  BackupManifest& manifest = backup->manifest;
  manifest.source_version = std::max(manifest.source_version, version);
  if (manifest.keyspaces.empty())
    manifest.erasable_keys = HasFeature(version, Feature::kErasableEventKeys);
  COT_TRY(RecordAuthentication(spec.cluster, manifest));  // also for a backup that is interrupted
  COT_TRY(BeginUserHistory(spec, session, manifest));
  if (spec.keyspaces.empty()) {
    manifest.skipped.clear();
    for (const Json& keyspace : map["keyspaces"].items()) {
      if (!WhyLeftOut(keyspace).empty()) manifest.skipped.push_back(keyspace["name"].Text());
    }
  }
  BackupCopy copy{
      .session = session, .cluster = spec.cluster, .bytes_per_second = spec.bytes_per_second};
  EffectsBackup effects(copy, *backup, spec.archived);
  copy.progress = [&effects, tell = TellProgress("Copying")](const BackedUpKeyspace& keyspace) {
    effects.HoldHistory();
    if (tell) tell(keyspace);
  };
  COT_TRY(effects.Begin(keyspaces));
  COT_ASSIGN(const auto unreadable,
             CopyKeyspaces(spec, copy, keyspaces, map["version"].Int(), *backup));
  effects.FindNewUsers();
  COT_TRY(effects.Archive());
  COT_TRY(RecordSourceVersion(spec.cluster, manifest));  // it may have risen during the copy
  COT_TRY(spec.keyspaces.empty() ? CopyClusterAtEnd(spec, session, manifest)
                                 : RecordAuthentication(spec.cluster, manifest));
  for (const BackupManifest::Unreadable& keyspace : unreadable) {
    std::erase_if(manifest.unreadable, [&](const auto& one) { return one.name == keyspace.name; });
    manifest.unreadable.push_back(keyspace);
  }
  for (const NodeView& node : nodes) {
    if (node.report && node.standing != Standing::kOutside)
      manifest.cluster_id = node.report->raw["cluster_id"].Text();
  }
  manifest.complete = manifest.unreadable.empty();
  COT_TRY(WriteManifest(places, spec.dir, manifest, spec.key));
  ReportCompleted(nodes, manifest);
  NoteFullReads(manifest);
  EraseShreddedKeys(*backup);
  return std::move(manifest);
}

}  // namespace coterie::cli
