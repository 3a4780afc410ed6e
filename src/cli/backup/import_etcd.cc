// `coterie import etcd-snapshot`: what an etcd held, with its revisions and leases. The file
// becomes a backup first: from there on all is as with any other.
#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "backup/copy.h"
#include "backup/restore.h"
#include "backup/writer.h"
#include "base/release.h"
#include "cli/backup/import_command.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "client/process.h"
#include "import/etcd_snapshot.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

using runtime::BlockOn;

constexpr std::size_t kReadBytes = 1u << 20;
constexpr std::size_t kSumBytes = 32;
constexpr const char* kBlocks = "etcd.1.blocks";

struct EtcdImport {
  ClusterChoice cluster;
  std::string file;
  std::string keyspace = "main";
  std::string scratch = ".";
  std::uint32_t replicas = 0;
};

/// A file that is read, and how long it is.
struct Source {
  runtime::RealWorld& world;
  std::unique_ptr<runtime::File> file;
  std::uint64_t bytes = 0;

  Result<std::string> Read(std::uint64_t offset, std::size_t size) const {
    return BlockOn(world, file->Read(offset, size));
  }
};

Result<Source> OpenSource(runtime::RealWorld& world, const std::string& path) {
  COT_ASSIGN(auto file,
             BlockOn(world, world.disk().Open(path, runtime::Disk::Mode::kOpenExisting)));
  COT_ASSIGN(const std::uint64_t bytes, BlockOn(world, file->Size()));
  return Source{world, std::move(file), bytes};
}

/// `etcdctl snapshot save` ends a file with the SHA-256 of all before; a node's own file has none.
/// False: there is none. Error kMalformed: it is another.
Result<bool> CheckSum(const Source& source) {
  if (source.bytes % 512 != kSumBytes) return false;
  const std::uint64_t end = source.bytes - kSumBytes;
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> sum(EVP_MD_CTX_new(),
                                                                    &EVP_MD_CTX_free);
  EVP_DigestInit_ex(sum.get(), EVP_sha256(), nullptr);
  for (std::uint64_t at = 0; at < end;) {
    COT_ASSIGN(const std::string part, source.Read(at, std::min(end - at, kReadBytes)));
    if (part.empty())
      return Fail(ErrorCode::kIo, "The file was truncated while it was being read.");
    EVP_DigestUpdate(sum.get(), part.data(), part.size());
    at += part.size();
  }
  std::string found(kSumBytes, '\0');
  EVP_DigestFinal_ex(sum.get(), reinterpret_cast<unsigned char*>(found.data()), nullptr);
  COT_ASSIGN(const std::string wanted, source.Read(end, kSumBytes));
  if (found == wanted) return true;
  return Fail(ErrorCode::kMalformed, "The snapshot is damaged: checksum mismatch.");
}

/// All records of the snapshot into the file of `keyspace`'s only part.
Result<EtcdSnapshot> Convert(const Source& source, OpenBackup& backup, BackedUpKeyspace& keyspace) {
  const auto read = [&source](std::uint64_t offset, std::size_t size) {
    return source.Read(offset, size);
  };
  COT_ASSIGN(const BoltReader reader, BoltReader::Open(read, source.bytes));
  PartWriter writer(backup, kBlocks);
  COT_TRY(writer.Begin());
  const auto take = [&writer](std::string_view key, const storage::BackupRecord& record) {
    return writer.Add(key, record);
  };
  COT_ASSIGN(const EtcdSnapshot all, ReadEtcdSnapshot(reader, take));
  COT_ASSIGN(BackupPart part, writer.End());
  part.revision = all.revision;
  part.moment = fmt::format("revision {}", all.revision);
  keyspace.parts.push_back(std::move(part));
  return all;
}

/// Answers what came of it, in lines for people.
Result<std::string> ImportInto(const EtcdImport& options, AdminSession& session,
                               const std::string& dir) {
  runtime::RealWorld& world = session.world();
  BackedUpKeyspace keyspace{.name = "main", .declared = {}, .parts = {}};
  // Where the keyspace has to be made, it is one of the kind that etcd's clients use.
  COT_ASSIGN(keyspace.declared, DeclaredKeyspace(options.cluster, keyspace.name));
  COT_ASSIGN(const Source source, OpenSource(world, options.file));
  COT_ASSIGN(const bool checked, CheckSum(source));
  BackupManifest manifest{.id = world.random().Next() | 1,
                          .cluster = "etcd",
                          .version = std::string(kReleaseVersion),
                          .begun_s = 0,
                          .complete = true,
                          .note = {}};
  BackupPlaces places(world);
  OpenBackup backup(places, dir, {}, std::move(manifest));
  COT_ASSIGN(const EtcdSnapshot all, Convert(source, backup, keyspace));
  if (all.revision < 2) return Fail(ErrorCode::kMalformed, "The snapshot is empty.");
  BackgroundPause background(options.cluster);
  const RestoreSpec spec{
      .cluster = options.cluster, .pause = background, .replicas = options.replicas};
  COT_ASSIGN(std::string text, RestoreKeyspace(spec, session, backup, keyspace, options.keyspace));
  text += fmt::format("{} keys and {} leases, as of revision {}.\n", all.keys, all.leases,
                      all.revision);
  if (!checked)
    text += "The file has no checksum, so it was not written by `etcdctl snapshot save`.\n";
  if (all.users > 0) {
    text += fmt::format(
        "Skipped {} users, because etcd password hashes cannot be imported. Create them with "
        "`coterie user add`.\n",
        all.users);
  }
  return text;
}

int Import(const EtcdImport& options) {
  const auto session = [&]() -> Result<std::unique_ptr<AdminSession>> {
    COT_TRY(NodesOf(options.cluster));  // its certificates
    return AdminSession::Open();
  }();
  if (!session) return Complain(session.error());
  runtime::RealWorld& world = (*session)->world();
  const std::string dir =
      fmt::format("{}/coterie-import-{:016x}", options.scratch, world.random().Next());
  const Result<std::string> done = ImportInto(options, **session, dir);
  (void)BlockOn(world, world.disk().Remove(dir));
  if (!done) return Complain(done.error());
  fmt::print("{}", *done);
  return kExitOk;
}

}  // namespace

void AddImportEtcd(Command& parent, Run& run) {
  Command* command = parent.AddSubcommand(
      "etcd-snapshot",
      "Import a file written by `etcdctl snapshot save`, or an etcd member's member/snap/db.");
  const auto options = std::make_shared<EtcdImport>();
  command->AddOption("file", options->file, "snapshot file")->Required();
  command
      ->AddOption("--keyspace", options->keyspace,
                  "target keyspace; it is created if missing, and must never have been written to")
      ->ShowDefault();
  command->AddOption("--replicas", options->replicas, "replica count, if the keyspace is created")
      ->InRange(1, 7);
  command->AddOption("--scratch", options->scratch, "directory for temporary files")
      ->TypeName("DIRECTORY")
      ->ShowDefault();
  AddClusterChoice(*command, options->cluster);
  command->OnChosen([&run, options] { run = [options] { return Import(*options); }; });
}

}  // namespace coterie::cli
