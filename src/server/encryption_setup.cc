#include "server/encryption_setup.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/feature.h"
#include "node/host/join.h"
#include "storage/chunks/directories.h"

namespace coterie::server {

using runtime::Task;

namespace {

/// The active format version, as far as a node can know it before it serves.
Task<Result<std::uint32_t>> VersionAtStart(node::Node* node) {
  const node::NodeConfig& config = node->config();
  const placement::ClusterMapPtr map = node->control().map();
  if (map->version != 0) co_return map->active_version;
  COT_CO_ASSIGN(const placement::ClusterMap book,
                co_await node::ReadBook(node->world().disk(), config.data_dir));
  if (book.version != 0 || node->incarnation() > 1) co_return book.active_version;
  // A new cluster takes writes before its version is raised, and has no release to go back to.
  if (config.hold_version == 0) co_return config.version;
  co_return static_cast<std::uint32_t>(
      std::min<std::uint64_t>(config.hold_version, config.version));
}

}  // namespace

Task<Result<std::unique_ptr<encryption::NodeEncryption>>> OpenEncryption(
    runtime::World* world, const node::NodeConfig* config) {
  if (!node::HasEncryptionKey(*config)) co_return nullptr;
  encryption::KeySource source{config->encryption_key_file, config->encryption_key_command};
  COT_CO_ASSIGN(auto opened, co_await encryption::NodeEncryption::Open(world, config->data_dir,
                                                                       std::move(source)));
  for (const auto& directory :
       chunks::ConfiguredDirectories(config->data_dir, config->chunk_dirs)) {
    opened->files()->keys.AddChunkDirectory(directory);
  }
  co_return std::move(opened);
}

Task<Status> StartEncryption(encryption::NodeEncryption* encryption, node::Node* node,
                             std::vector<std::string> former_chunk_directories) {
  for (const std::string& directory : former_chunk_directories) {
    encryption->files()->keys.AddChunkDirectory(directory);
  }
  COT_CO_ASSIGN(const std::uint32_t version, co_await VersionAtStart(node));
  co_return co_await encryption->Start(HasFeature(version, Feature::kEncryptionAtRest),
                                       [node] { return node->config().move_rate; });
}

runtime::NewGround WithEncryption(runtime::NewGround grounds,
                                  const encryption::NodeEncryption& encryption) {
  return [grounds = std::move(grounds), files = encryption.files()](bool own) {
    auto ground = grounds(own);
    if (ground) encryption::EncryptedDisk::Install((*ground)->world(), files);
    return ground;
  };
}

}  // namespace coterie::server
