#include "server/encryption_setup.h"

#include <utility>

#include "storage/chunks/directories.h"

namespace coterie::server {

using runtime::Task;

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
  co_return co_await encryption->Start([node] { return node->config().move_rate; });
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
