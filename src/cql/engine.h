#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "cql/index_sweeper.h"
#include "cql/schema/catalog.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "service/tables/serial_partitions.h"
#include "service/tables/table_client.h"

namespace coterie::node {
class AccessControl;
}

namespace coterie::cql {

struct Prepared;
using PreparedPtr = std::shared_ptr<const Prepared>;

/// What the sessions of one reactor share.
class Engine {
 public:
  /// All of it outlives the engine.
  struct Host {
    runtime::World& world;
    node::ShardClient& shards;
    node::AccessControl* access = nullptr;  ///< null: clients are never authenticated
    std::string cluster_name{};
    std::uint64_t cluster_id = 0;
    std::function<Duration()> request_timeout{};
    /// As node::AlterKeyspace.
    std::function<runtime::Task<Status>(keyspace::Promise, Instant)> alter_keyspace{};
    /// Has the node's other reactors call Learn. It may be empty.
    std::function<void(const std::string& keyspace, const std::string& text)> share_prepared{};
  };
  explicit Engine(Host host);

  const Host& host() const { return host_; }
  runtime::World& world() const { return host_.world; }
  node::TableClient& tables() { return tables_; }
  node::SerialPartitions& serial() { return serial_; }
  /// For deleting stale index entries, which no request waits for.
  runtime::Scope& index_cleanup() { return index_cleanup_; }
  IndexSweeper& index_sweeper() { return index_sweeper_; }
  node::Control& control() const { return host_.shards.directory().control(); }
  Instant Deadline() const { return world().Now() + host_.request_timeout(); }

  /// As of this reactor's cluster map.
  std::shared_ptr<const Catalog> catalog();
  /// Learns of the schema changes that were made anywhere before this call, if the control keyspace
  /// responds within a second.
  runtime::Task<void> RefreshSchema();

  const std::function<std::string(bool by_time)>& new_uuid() const { return new_uuid_; }

  /// Null: it was never prepared here, or is forgotten.
  PreparedPtr FindPrepared(std::string_view id);
  void KeepPrepared(PreparedPtr prepared);
  /// Prepares a statement that a client has prepared on another reactor.
  void Learn(const std::string& keyspace, const std::string& text);
  const std::list<PreparedPtr>& prepared() const { return recently_used_; }

 private:
  std::string NewUuid(bool by_time);
  void CollectMetrics(MetricSamples& out);

  const Host host_;
  node::TableClient tables_;
  std::shared_ptr<const Catalog> catalog_;
  std::uint64_t map_version_ = 0;
  Instant refresh_again_{};
  const std::function<std::string(bool by_time)> new_uuid_;
  const std::uint64_t uuid_node_;
  std::list<PreparedPtr> recently_used_;  // the most recent first
  std::map<std::string, std::list<PreparedPtr>::iterator, std::less<>> prepared_;
  std::size_t prepared_bytes_ = 0;
  runtime::MemoryCharge prepared_charge_;
  runtime::MemoryCharge catalog_charge_;
  const std::shared_ptr<const Metrics::Source> metrics_;
  // Last: they have tasks.
  node::SerialPartitions serial_;
  runtime::Scope index_cleanup_;
  IndexSweeper index_sweeper_;
};

}  // namespace coterie::cql
