#pragma once

namespace rocksdb {
class Env;
}  // namespace rocksdb

namespace coterie::storage {

/// RocksDB's default environment. In a demo's node, its files are subject to runtime::DiskFaults.
/// It lives as long as the process.
rocksdb::Env* BaseRocksEnv();

}  // namespace coterie::storage
