#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/world.h"
#include "storage/engine.h"

namespace rocksdb {
class DB;
class Iterator;
class Snapshot;
class Status;
}  // namespace rocksdb

namespace coterie::storage {

class ReadPool;
class RocksGarbage;

/// How a RocksDB is read. What a read was made with is kept for those that come before the next
/// write: to make an iterator costs more than a short read does, the more the more files are in the
/// first level. What is kept holds the memtables and files of its time, for 100 ms at most.
class RocksReads final : public runtime::Timer {
 public:
  /// Notes what RocksDB says is wrong.
  using Check = std::function<Status(const rocksdb::Status&)>;
  RocksReads(runtime::World& world, rocksdb::DB& db, ReadPool& pool, RocksGarbage& garbage,
             Check check);
  ~RocksReads();

  /// See Engine. `snapshot` nullptr: of the newest state. Who begins behind where the range before
  /// was left, and ends where that does, goes on there.
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const rocksdb::Snapshot* snapshot);
  Result<std::optional<Engine::Record>> FirstVersion(std::string_view prefix);
  /// Before each write.
  void Forget();

 private:
  struct Range;
  class RangeIterator;
  void Fire() override { Forget(); }
  void ForgetLater();

  runtime::World& world_;
  rocksdb::DB& db_;
  ReadPool& pool_;
  RocksGarbage& garbage_;
  const Check check_;
  std::unique_ptr<rocksdb::Iterator> first_versions_;
  std::unique_ptr<Range> range_;  // that was read last
  std::string sought_;            // by the latest seek
  std::uint64_t states_ = 0;      // so many were read, and forgotten
};

}  // namespace coterie::storage
