#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "storage/engine.h"

namespace rocksdb {
class DB;
class Env;
class Status;
struct Options;
}  // namespace rocksdb

namespace coterie::storage {

/// Writes sorted records to table files and adds those to a database, off the reactor. It takes one
/// file at a time, so it occupies one thread, and files are added in the order of their calls.
class RocksIngester {
 public:
  /// Turns what RocksDB reports into a Status, and notes damage.
  using Check = std::function<Status(const rocksdb::Status&)>;
  /// Called on the reactor once a file's records can be read.
  using Added = std::function<void(std::uint64_t records, std::size_t bytes)>;
  /// `engine` owns it. `db` is shared with work that may outlive both. `env` is the database's
  /// own without its waiting for space, and lives as long as `db`.
  RocksIngester(runtime::World& world, Engine& engine, std::shared_ptr<rocksdb::DB> db,
                rocksdb::Env& env, Check check, Added added);
  ~RocksIngester();

  /// As Engine::Ingest.
  std::unique_ptr<Ingestion> Start(SortedRecords records);

  /// To be called on the options of each database that has an ingester, before it is opened.
  static void Configure(rocksdb::Options& options);
  /// Removes the files that a crash has left half written. Blocks.
  static void RemoveLeftovers(rocksdb::DB& db);

 private:
  struct Job;
  class Handle;
  runtime::Task<void> Run(std::shared_ptr<Job> job);
  runtime::Task<Status> WriteAndAdd(std::shared_ptr<Job> job);
  /// Runs `step` off the reactor, and again for as long as it finds the disk full.
  runtime::Task<void> RunWithSpace(std::shared_ptr<Job> job, void (*step)(rocksdb::DB&, Job&));
  static void WriteFile(rocksdb::DB& db, Job& job);
  static void AddFile(rocksdb::DB& db, Job& job);
  static void RemoveFile(rocksdb::DB& db, Job& job);

  runtime::World& world_;
  Engine& engine_;
  const std::shared_ptr<rocksdb::DB> db_;
  rocksdb::Env& env_;
  const Check check_;
  const Added added_;
  const std::string path_;  // of the file that is being written
  std::uint64_t started_ = 0;
  std::uint64_t ended_ = 0;
  runtime::Notification next_;
  runtime::Scope scope_;
};

}  // namespace coterie::storage
