#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "backup/files.h"
#include "cli/common/output_format.h"
#include "client/admin_session.h"
#include "client/cluster_nodes.h"

// What the subcommands of `coterie backup` share.
namespace coterie::cli {

struct BackupOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string dir;
  std::vector<std::string> keyspaces;
  std::string rate = "24MiB";
  std::string since;
  std::string key_file;
  std::string endpoint_url;
  std::string as;
  std::string bucket;
  std::string table;
  bool skip_foreign_keys = false;
  std::string restore_rate;  ///< "": no limit
  std::string at;            ///< "": as the backup has it
  std::string scratch = ".";
  bool latest = false;
  bool replace = false;
  bool stage_anywhere = false;
  bool ignore_placement = false;
  std::uint32_t replicas = 0;  ///< of keyspaces that are made; 0: as many as they had
  // What comes back beside the keyspaces that are named, or instead.
  bool users = false;
  bool settings = false;
  bool everything = false;
  bool no_archive = false;
  bool keep_revisions = false;
  bool dry_run = false;
  bool source_had_no_auth = false;
};

/// What a command on backups works with.
struct Backups {
  std::unique_ptr<AdminSession> session;
  std::unique_ptr<BackupPlaces> places;
  BackupKey key;
};

/// For a command that also speaks to a cluster. It lowers the priority of this process, so that
/// nodes on the same machine come first.
Result<Backups> BeginAt(const BackupOptions& options);
/// The backup in `options.dir`. Errors: as ReadManifest; kInvalidArgument: it is not encrypted,
/// but a key was given.
Result<std::unique_ptr<OpenBackup>> Opened(const Backups& backups, const BackupOptions& options);

}  // namespace coterie::cli
