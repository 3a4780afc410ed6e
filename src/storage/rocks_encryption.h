#pragma once

#include <memory>
#include <string>

#include "encryption/encrypted_disk.h"

namespace rocksdb {
class Env;
struct Options;
}  // namespace rocksdb

namespace coterie::storage {

class DescriptorCache;

/// The files of one database on a node that has an encryption key.
struct RocksEncryption {
  /// BaseRocksEnv, with the files of the directory in the format of encryption/file_cipher.h.
  std::shared_ptr<rocksdb::Env> env;
  /// For EncryptedDisk::Delegate. It lives as long as `env`.
  std::weak_ptr<encryption::DirectoryRewriter> rewriter;
};
RocksEncryption EncryptRocksFiles(std::shared_ptr<encryption::NodeFiles> files, std::string dir,
                                  std::shared_ptr<DescriptorCache> descriptors);

/// For such a database: RocksDB's info log bypasses the environment, and may quote keys.
void DisableInfoLog(rocksdb::Options& options);

}  // namespace coterie::storage
