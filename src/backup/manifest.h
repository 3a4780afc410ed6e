#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "client/json.h"
#include "security/seal.h"
#include "storage/backup_block.h"

// What a backup is: `manifest.json` in its directory.
namespace coterie::cli {

class BackupPlaces;

/// When a keyspace was so: by the revision of one that has revisions, and by the date in
/// milliseconds, for those by the clock of who asked.
struct BackupMoment {
  std::int64_t revision = 0;  ///< 0: it has none
  std::uint64_t at_ms = 0;    ///< 0: not known
  /// What a node is asked for what was written since.
  std::uint64_t since() const {
    return revision != 0 ? static_cast<std::uint64_t>(revision) : at_ms;
  }
};

/// One file of a backup: a keyspace, or some of its shards, at one moment.
struct BackupPart {
  std::string file;    ///< in the backup's directory
  std::string moment;  ///< for people: "revision 1204"
  std::int64_t revision = 0;
  std::uint64_t at_ms = 0;   ///< as BackupMoment
  std::uint64_t bytes = 0;   ///< of its blocks, as nodes gave them
  std::uint64_t stored = 0;  ///< of the file
  storage::BackupDigest digest{};
  std::size_t shard = 0;  ///< of the Redis model, which has a part for each: the shard's position
  /// When its copy ended. 0 if the node was of an earlier release, as is `identity`.
  std::uint64_t ended_ms = 0;
  std::uint64_t identity = 0;  ///< differs for a keyspace that is created again
  std::string token{};         ///< of its cut (service/backup/range_protocol.h), if it has an index
  bool linked = false;         ///< it has references (frame.h), or several files
  bool only_changes = false;   ///< the nodes knew what had changed since the base
  std::uint64_t read = 0;      ///< bytes that nodes sent for it
  std::uint64_t base_read = 0;  ///< bytes of the base's blocks that were compared or patched
};

/// `declared`: a keyspace as GET /keyspaces/NAME describes it.
bool HasRedisModel(const Json& declared);

/// How the writes to a keyspace are archived.
enum class ArchiveModel : std::uint8_t {
  kKeys,  ///< in one order, if at all: key-value and range keyspaces, and all others
  kFiles,
  kStreams,
  kEvents,
  kTables,
};
ArchiveModel ArchiveModelOf(const Json& declared);
/// Whether a keyspace of this kind can be archived, as the cluster map has it.
bool CanBeArchived(const Json& declared);

struct BackedUpKeyspace {
  std::string name;
  Json declared;  ///< as GET /keyspaces/NAME told it
  std::vector<BackupPart> parts;
  std::vector<BackupPart> changes{};  ///< what was written afterwards (archive.h)
  BackupMoment archived{};            ///< up to when
  /// What is missing or in doubt, as sentences for the operator.
  std::vector<std::string> warnings{};
  bool partial = false;  ///< some of its shards or objects could not be saved
  std::string cursor{};  ///< where its archive continues (service/backup/archive_protocol.h)
  /// Its records are writes that the cluster merges, so their digest is not that of the result.
  bool replayed = false;
  /// The first `indexed` of `changes` are listed in the file `index` and its predecessors.
  std::size_t indexed = 0;
  std::string index{};

  /// When it was as its parts are.
  BackupMoment moment() const;
  storage::BackupDigest digest() const;
  std::uint64_t bytes() const;
  std::uint64_t stored() const;
  std::uint64_t read() const;
};

struct BackupManifest {
  /// An earlier backup that it needs: it has only what changed since.
  struct Earlier {
    std::uint64_t id = 0;
    std::string dir;  ///< where it was then
    std::int64_t begun_s = 0;
  };

  /// A keyspace that the nodes could not read, and that the backup therefore lacks.
  struct Unreadable {
    std::string name;
    std::string reason;
  };

  std::uint64_t id = 0;  ///< never 0
  std::string cluster;
  std::string version;  ///< of the program that made it
  std::int64_t begun_s = 0;
  bool complete = false;
  std::string note;              ///< "" or, of what was salvaged, what may be missing
  std::vector<Earlier> since{};  ///< the newest first; none: it is a full one
  std::string salt{};            ///< of what its files are sealed with; "": they are not
  std::vector<BackedUpKeyspace> keyspaces{};  ///< those that are whole
  // Of the whole cluster (cluster.h); null: not in it.
  Json users{};
  Json settings{};
  /// Of a backup that ran to its end. With any, it is not `complete`.
  std::vector<Unreadable> unreadable{};
  /// The pbft keyspaces that a backup of the whole cluster has left out. It is still `complete`.
  std::vector<std::string> skipped{};
  /// Tells clusters of the same name apart; "": not known.
  std::string cluster_id{};
  // Whether the cluster had authentication during the backup, and at any time of its archive.
  bool authentication = false;
  bool archive_authentication = false;
  /// An earlier release wrote it, so only `users` can tell that.
  bool authentication_unknown = false;
  std::vector<Json> user_history{};  ///< see user_history.h
  /// Later backups may rewrite its files of `event-keys`, to which none refers (event_keys.h).
  bool erasable_keys = false;
  /// The highest active format version of the cluster during the backup and its archive; 0: it is
  /// below 12. Each keyspace's declaration and the users store it, where release 12 checks it.
  std::uint32_t source_version = 0;

  const BackedUpKeyspace* Find(std::string_view keyspace) const;
};

Json UnreadableJson(const BackupManifest& manifest);
Json SkippedJson(const BackupManifest& manifest);
/// A line for each skipped keyspace.
std::string SkippedText(const BackupManifest& manifest, std::string_view indent = "");
/// Why it is not complete, as sentences; empty: it is.
std::vector<std::string> OmissionsOf(const BackupManifest& manifest);

/// What `--key-file` names.
struct BackupKey {
  std::string secret{};  ///< "": nothing was named
  /// Tells it from others, and nothing else of it; "": there is none.
  std::string name() const;
  /// Seals the files of the backup with that salt. nullopt: they are not sealed.
  std::optional<security::Seal> SealOf(std::string_view salt) const;
};
/// 32 bytes, or 64 hexadecimal digits. `path` "": no key. Errors: kInvalidArgument.
Result<BackupKey> ReadBackupKey(const std::string& path);

/// Lists the older `changes` of a keyspace of `manifest` in index files, so that the manifest need
/// not. Errors: as BackupPlace.
Status IndexArchive(BackupPlaces& places, const std::string& dir, const BackupManifest& manifest,
                    const BackupKey& key, BackedUpKeyspace& keyspace);
/// Durably. Errors: as BackupPlace.
Status WriteManifest(BackupPlaces& places, const std::string& dir, const BackupManifest& manifest,
                     const BackupKey& key = {});
/// Errors: kNotFound: there is no backup in `dir`; kDamagedBackup; kPermissionDenied: it is sealed
/// with another key; those of reaching a bucket.
Result<BackupManifest> ReadManifest(BackupPlaces& places, const std::string& dir,
                                    const BackupKey& key = {});
/// Of the backup in `dir`, whoever has its key; 0: there is none.
std::uint64_t BackupIdIn(BackupPlaces& places, const std::string& dir);
/// Its `begun_s`, without its key; 0: an earlier release has encrypted it. Errors: as ReadManifest.
Result<std::int64_t> BegunTimeIn(BackupPlaces& places, const std::string& dir);

}  // namespace coterie::cli
