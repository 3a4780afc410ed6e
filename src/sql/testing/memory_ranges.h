#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/kind/ranges.h"
#include "runtime/executor.h"

namespace coterie::sql::testing {

/// A keyspace partitioned by range as a map in memory: what transactions over it mean, without
/// shards, leaders and logs. Each reads one moment, at read committed one for each statement, and
/// is committed if what it has read, or locked, is still so.
class MemoryRanges final : public node::Ranges {
 public:
  using Ranges::Run;
  runtime::Task<Result<clock::HybridTime>> Run(std::string keyspace, Body body, Instant deadline,
                                               txn::Isolation isolation) override;
  Result<std::unique_ptr<node::OpenTransaction>> Begin(const std::string& keyspace,
                                                       node::TransactionOptions options,
                                                       Instant deadline) override;
  runtime::Task<Status> DeleteRange(std::string keyspace, std::string begin, std::string end,
                                    Instant deadline) override;
  runtime::Task<Result<std::uint64_t>> SizeOf(std::string keyspace, std::string begin,
                                              std::string end, Instant deadline) override;
  runtime::Task<Result<SingleRead>> ReadSingle(const std::string* keyspace,
                                               std::string key) override;
  runtime::Task<Status> ChangeBorder(std::string, std::string, bool, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  runtime::Task<Status> SetLimits(std::string, node::RangeLimits, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  runtime::Task<Result<Heat>> HeatOf(std::string, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }

  /// Where those who wait for locks do so.
  runtime::Executor* executor = nullptr;
  /// So many commits from now on fail as if others had been faster.
  int contended = 0;
  /// The next scan of several keys takes so long, and must then see what was committed meanwhile,
  /// as it does on a shard if that write was in progress when the transaction first read there.
  Duration next_scan_delay{};
  Duration next_commit_delay{};
  Duration next_single_read_delay{};
  /// The next commit that writes takes effect, and reports an unknown outcome.
  bool loses_next_commit_reply = false;
  /// Unconfirmed locks turn out to come from a deposed leader.
  bool deposed = false;
  /// Of one transaction. Less than real ones have, so that portions are tried, too.
  std::size_t mutations_max = 1000;
  bool down = false;                   ///< nobody answers what Run asks
  std::vector<std::string> borders{};  ///< where shards would begin
  bool runs_programs = true;           ///< false: as leaders that do not know a program
  std::size_t programs = 0;            ///< pages that were answered so
  std::size_t scans = 0;
  std::size_t snapshots = 0;          ///< rounds to the nodes
  std::size_t locks = 0;              ///< requests
  std::size_t unconfirmed_locks = 0;  ///< those of them that needed no quorum
  std::size_t confirmations = 0;
  std::size_t commits = 0;           ///< that have writes
  std::size_t single_reads = 0;      ///< which are among the scans
  std::size_t version_requests = 0;  ///< reads and locks of the catalog's version
  std::size_t passed = 0;            ///< keys that scans came by, and that held nothing any more
  /// Keys that have a value now and begin so.
  std::size_t CountOf(const std::string& prefix) const;
  /// All that there ever were, in order.
  std::vector<std::string> Keys() const;

 private:
  class Open;
  using Versions = std::map<std::uint64_t, std::optional<std::string>>;
  std::map<std::string, Versions> versions_;
  std::map<std::pair<std::string, std::uint64_t>, std::string> departures_;  // by version
  std::map<std::string, std::map<const Open*, txn::LockMode>> holders_;
  std::uint64_t now_ = 1;
};

}  // namespace coterie::sql::testing
