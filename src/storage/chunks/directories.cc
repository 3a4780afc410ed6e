#include "storage/chunks/directories.h"

#include <fmt/format.h>

#include <optional>
#include <string_view>
#include <utility>

#include "base/contains.h"
#include "base/text.h"
#include "storage/durable_dir.h"

namespace coterie::chunks {
namespace {

using runtime::Task;

/// Its name is no number, so no version takes it for a generation.
constexpr char kMarkerFile[] = "/owner";
/// In the data directory: every chunk directory that was ever configured, one a line.
constexpr char kHistoryFile[] = "/chunk-dirs";
constexpr std::size_t kSmallFileBytesMax = 1u << 20;

/// "": the file does not exist.
Task<Result<std::string>> ReadIfPresent(runtime::Disk* disk, std::string path) {
  Result<std::string> content = co_await runtime::ReadFile(*disk, path, kSmallFileBytesMax);
  if (!content && content.error().code == ErrorCode::kNotFound) co_return std::string();
  co_return content;
}

/// The node that has marked the directory; 0: it has no marker. Errors: as MarkDirectory.
Task<Result<NodeId>> ReadMarker(runtime::Disk* disk, std::string directory,
                                std::uint64_t cluster_id) {
  const std::string path = directory + kMarkerFile;
  COT_CO_ASSIGN(const std::string content, co_await ReadIfPresent(disk, path));
  if (content.empty()) co_return NodeId();
  std::string_view rest = content;
  const auto field = [&rest](std::string_view name, int base) {
    std::string_view line = text::Cut(rest, '\n');
    return text::Cut(line, ' ') == name ? text::ParseUnsigned(line, base) : std::nullopt;
  };
  const std::optional<std::uint64_t> cluster = field("cluster-id", 16);
  const std::optional<std::uint64_t> node = field("node", 10);
  if (!cluster || !node) {
    co_return Fail(
        ErrorCode::kForeignData,
        fmt::format("The marker {} is damaged. Delete it if the directory is this node's.", path));
  }
  if (*cluster == cluster_id) co_return NodeId(*node);
  co_return Fail(ErrorCode::kForeignData,
                 fmt::format("The chunk directory {} belongs to node {} of cluster {:016x}, and "
                             "this is cluster {:016x}. Change chunk_dirs, or delete the directory "
                             "if its files are not needed.",
                             directory, *node, *cluster, cluster_id));
}

Task<Status> WriteMarker(runtime::Disk* disk, std::string directory, Owner owner) {
  COT_CO_TRY(co_await storage::MakeDirDurable(*disk, directory));
  co_return co_await runtime::ReplaceFile(
      *disk, directory + kMarkerFile,
      fmt::format("cluster-id {:016x}\nnode {}\n", owner.cluster_id, owner.node.value));
}

/// Empty if the directory cannot be listed.
Task<std::vector<std::string>> NamesIn(runtime::Disk* disk, std::string directory) {
  auto names = co_await disk->List(std::move(directory));
  co_return std::move(names).value_or(std::vector<std::string>());
}

Task<bool> HasFragments(runtime::Disk* disk, std::string directory) {
  const std::vector<std::string> generations = co_await NamesIn(disk, directory);
  for (const std::string& generation : generations) {
    if (!text::ParseUnsigned(generation)) continue;
    const std::string path = fmt::format("{}/{}", directory, generation);
    const std::vector<std::string> partitions = co_await NamesIn(disk, path);
    for (const std::string& partition : partitions) {
      const auto files = co_await NamesIn(disk, fmt::format("{}/{}", path, partition));
      if (!files.empty()) co_return true;
    }
  }
  co_return false;
}

// Another node's directory is taken over: the cluster's metadata lists its fragments, so they are
// not deleted, and the disks of a replaced node can be used again.
Task<Status> ClaimDirectory(runtime::World* world, std::string directory, Owner owner) {
  COT_CO_ASSIGN(const NodeId marked,
                co_await ReadMarker(&world->disk(), directory, owner.cluster_id));
  if (marked == owner.node) co_return Ok();
  if (marked != NodeId()) {
    world->log().Warn("files", "{} was last used by node {}; nodes must not share a disk",
                      directory, marked.value);
  }
  co_return co_await WriteMarker(&world->disk(), std::move(directory), owner);
}

/// Adds `directories` to the history, and returns what it had before.
Task<Result<std::vector<std::string>>> ExtendHistory(runtime::Disk* disk, std::string path,
                                                     std::vector<std::string> directories) {
  COT_CO_ASSIGN(const std::string before, co_await ReadIfPresent(disk, path));
  std::vector<std::string> known;
  for (std::string_view rest = before; !rest.empty();) known.emplace_back(text::Cut(rest, '\n'));
  std::string added;
  for (const std::string& directory : directories) {
    if (!RangeContains(known, directory)) added += directory + '\n';
  }
  if (!added.empty()) COT_CO_TRY(co_await runtime::ReplaceFile(*disk, path, before + added));
  co_return known;
}

}  // namespace

std::vector<std::string> ConfiguredDirectories(const std::string& data_dir,
                                               std::vector<std::string> chunk_dirs) {
  if (chunk_dirs.empty()) chunk_dirs.push_back(data_dir);
  for (std::string& directory : chunk_dirs) directory += "/chunks";
  return chunk_dirs;
}

Task<Status> MarkDirectory(runtime::Disk* disk, std::string directory, Owner owner) {
  COT_CO_ASSIGN(const NodeId marked, co_await ReadMarker(disk, directory, owner.cluster_id));
  if (marked == NodeId()) co_return co_await WriteMarker(disk, std::move(directory), owner);
  // Unlike kOpenExisting, this mode fails on a read-only file system.
  COT_CO_TRY(co_await disk->Open(directory + kMarkerFile, runtime::Disk::Mode::kOpenOrCreate));
  co_return Ok();
}

Task<Status> CheckNoFragments(runtime::Disk* disk, std::vector<std::string> directories) {
  for (const std::string& directory : directories) {
    const bool used = co_await HasFragments(disk, directory);
    if (!used) continue;
    co_return Fail(ErrorCode::kForeignData,
                   fmt::format("The chunk directory {} holds files of another cluster. Change "
                               "chunk_dirs, or delete the directory if its files are not needed.",
                               directory));
  }
  co_return Ok();
}

Task<Result<std::vector<std::string>>> ClaimDirectories(runtime::World* world, std::string data_dir,
                                                        std::vector<std::string> chunk_dirs,
                                                        Owner owner) {
  runtime::Disk* const disk = &world->disk();
  const std::string inside = ConfiguredDirectories(data_dir, {}).front();
  const std::vector<std::string> configured = ConfiguredDirectories(data_dir, chunk_dirs);
  for (const std::string& directory : configured) {
    // A node without files needs no directory inside its data directory.
    const Result<bool> exists = co_await disk->Exists(directory);
    if (chunk_dirs.empty() && !exists.value_or(true)) continue;
    const Status claimed = co_await ClaimDirectory(world, directory, owner);
    if (claimed) continue;
    if (claimed.error().code == ErrorCode::kForeignData) co_return std::unexpected(claimed.error());
    world->log().Warn("files", "{} cannot be marked: {}", directory, Describe(claimed.error()));
  }
  std::vector<std::string> outside = configured;
  std::erase(outside, inside);
  COT_CO_ASSIGN(std::vector<std::string> earlier,
                co_await ExtendHistory(disk, data_dir + kHistoryFile, std::move(outside)));
  earlier.push_back(inside);
  std::vector<std::string> former;
  for (const std::string& directory : earlier) {
    if (RangeContains(configured, directory)) continue;
    // A directory elsewhere that has lost its marker may have been given to another cluster.
    const Result<NodeId> marked = co_await ReadMarker(disk, directory, owner.cluster_id);
    if (!marked || (*marked == NodeId() && directory != inside)) continue;
    const bool used = co_await HasFragments(disk, directory);
    if (!used) continue;
    world->log().Warn("files", "{} is not in chunk_dirs; its fragments are still read", directory);
    former.push_back(directory);
  }
  co_return former;
}

}  // namespace coterie::chunks
