#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/feature.h"
#include "base/ids.h"
#include "base/log.h"
#include "base/time.h"
#include "keyspace/promise.h"
#include "runtime/network.h"
#include "security/config.h"

namespace coterie::security {
class Credentials;
}

namespace coterie::node {

/// The newest version of commands, formats and messages that this program knows; a cluster's active
/// version is at most this. See base/feature.h.
inline constexpr std::uint32_t kNewestVersion = 13;
static_assert(HasAllFeatures(kNewestVersion), "A feature needs a version above kNewestVersion.");
static_assert(kNewestVersion <= kPreviousVersion + 1, "Only one version is unreleased.");

inline constexpr std::uint32_t kReactorsMax = 64;

/// Of a request that names no deadline.
inline constexpr Duration kRequestTimeout = 7s;

/// Where doors are, by their names (door/common/doors.inc); one that is not in it is closed, or not
/// known.
using DoorAddresses = std::map<std::string, runtime::Address, std::less<>>;
/// {}: it is not in `addresses`.
inline runtime::Address AddressOf(const DoorAddresses& addresses, std::string_view door) {
  const auto found = addresses.find(door);
  return found == addresses.end() ? runtime::Address{} : found->second;
}

/// One machine as the configuration names it.
struct MemberConfig {
  NodeId id;
  std::string name;
  runtime::Address peer;            ///< node-to-node
  DoorAddresses addresses = {};     ///< as far as others are to know them before it says so itself
  std::string failure_domain = {};  ///< "": its own
};

/// Everything a node is started with. Filled by cli/ from file, environment and flags; by sim/ in
/// code.
struct NodeConfig {
  NodeId id;
  std::string name;
  std::string cluster = "coterie";  ///< its hash is the cluster id; a data directory remembers it
  std::string data_dir;
  std::vector<std::string> chunk_dirs;          ///< one for each disk; empty: one below `data_dir`
  std::uint64_t chunk_repair_rate = 64u << 20;  ///< bytes a second, for repair and rebalancing
  Duration chunk_repair_delay = std::chrono::minutes(10);  ///< before a silent node counts as lost
  Duration chunk_scrub_interval = std::chrono::days(7);
  Duration chunk_delete_delay = std::chrono::minutes(10);  ///< for downloads of deleted objects
  std::uint64_t move_rate = std::uint64_t{256} << 20U;     ///< bytes a second, for moves and splits
  Duration replica_repair_delay{};  ///< before a silent node is marked as dead; 0: never
  std::string s3_domain;            ///< below which a host name is that of a bucket
  runtime::Address peer_listen;
  DoorAddresses listen;  ///< of the doors that are open
  /// Entries of `listen` that the operator did not choose: skipped if their port is in use.
  std::vector<std::string> listen_if_free;
  std::string listen_host;         ///< as configured; already applied to `listen` and `peer_listen`
  runtime::Address health_listen;  ///< of the plain HTTP probes; {}: closed
  /// What others are told instead of the listen addresses (advertised.h). An empty host and port 0
  /// mean the default.
  runtime::Address peer_advertise;
  DoorAddresses advertise;
  std::string advertise_host;
  /// The first start of a cluster: all of its nodes, this one included. Later the cluster map says.
  std::vector<MemberConfig> members;
  /// The first start of a node that joins: peer addresses of nodes that are in the cluster. No
  /// `members` and no `id` then; a restart needs neither.
  std::vector<runtime::Address> join;
  std::string failure_domain;  ///< of this node; "": its own
  std::string data_center;     ///< of this node; "": the default one
  /// Made beside `main` when the cluster is new.
  std::vector<keyspace::Promise> default_keyspaces;
  /// What this node knows. In tests, kPreviousVersion stands for the previous release.
  std::uint32_t version = kNewestVersion;
  std::uint64_t hold_version = 0;  ///< see node/control/version_hold.h; 0: none
  std::uint64_t knob_seed = 0;     ///< see base/knob.h
  bool demo = false;               ///< faults may be injected through the admin door
  /// Whether it samples its metrics in the background for the console. Simulated nodes do not.
  bool keeps_history = false;
  /// Of a demo: the round trip time that is added between nodes of different data centers.
  Duration demo_delay{};
  /// The source of the master keys for encryption at rest. At most one of the two is set.
  std::string encryption_key_file;
  std::string encryption_key_command;
  security::Config security;
  /// Read from `security.certs` when the process starts; nullptr: all is plain text.
  std::shared_ptr<security::Credentials> credentials;

  Duration heartbeat_interval = 100ms;
  Duration quiesce_after = 3s;  ///< raft groups in which nothing happens for so long; 0: never
  Duration election_timeout = 1000ms;
  Duration leader_grace{};  ///< see raft::Config
  Duration request_timeout = kRequestTimeout;
  std::size_t request_bytes_max = 1536u << 10;
  Duration watch_progress_interval = std::chrono::minutes(10);  ///< of the etcd door's watchers
  std::uint64_t wal_segment_bytes = 16u << 20;
  std::uint64_t disk_reserve = 0;  ///< free bytes below which the disk is full; 0: see DiskBounds
  Duration scrub_interval = std::chrono::days(1);      ///< 0: never
  std::uint64_t scrub_rate = std::uint64_t{8} << 20U;  ///< bytes a second
  bool rebuild_damaged = true;
  std::uint64_t snapshot_every_entries = 100000;
  /// Records that applying commands of a raft keyspace may look at and write in one turn.
  std::size_t apply_records_max = 2000;  // about five milliseconds
  std::size_t memory = 512u << 20;       ///< that the process may take; memory.h shares it out
  std::size_t request_memory = 0;        ///< beside it (runtime/memory_budget.h); 0: as much
  std::size_t packed_cache = SIZE_MAX;   ///< a limit within the cache pool; 0: off
  /// Of it, entries of the raft groups' logs, for followers that lag; 0: their share.
  std::size_t raft_log_bytes = 0;
  /// Of the leaderless keyspaces' cells: how long changed ones stay in memory alone (and in the
  /// journal), and how much of the journal is kept for them.
  Duration cells_write_back = 20s;
  std::uint64_t cells_journal_bytes = 128u << 20;
  /// Of a raft keyspace that Redis commands change: younger revisions are kept, but so many at most
  /// (0: all of them, until a client compacts).
  Duration redis_history_kept = 300s;
  std::uint64_t redis_history_revisions = 100'000;
  std::uint64_t connections_max = 20'000;  ///< of clients, over all doors, as descriptors allow
  std::uint32_t reactors = 1;    ///< threads that requests run on, kReactorsMax; 0: reactor_count.h
  Duration slow_operation = 1s;  ///< a request that takes so long is noted; 0: none is
  /// Who says how wrong the system's date may be: the operator, if `clock_error_max` is not 0; else
  /// ClockBound's daemon in `clock_bound_file`, if that is named; else the kernel.
  Duration clock_error_max{};
  std::string clock_bound_file;
  std::string trace_endpoint;          ///< the URL of an OTLP collector; "": nothing is traced
  std::string trace_headers_file;      ///< further headers of the requests to it
  double trace_sample_ratio = 0.001;   ///< of the requests that belong to no client's trace
  std::uint64_t trace_rate_max = 100;  ///< traced requests a second
  bool kafka_auto_create_topics = true;
  std::uint64_t kafka_new_topic_partitions = 1;
  Duration kafka_new_topic_retention = std::chrono::days(7);       ///< 0: records are kept forever
  Duration kafka_offsets_retention{};                              ///< 0: offsets are kept forever
  Duration kafka_transaction_timeout_max = std::chrono::hours(1);  ///< Flink's default timeout
  LogLevel log_level = LogLevel::kInfo;
  LogFormat log_format = LogFormat::kText;
};

inline bool HasEncryptionKey(const NodeConfig& config) {
  return !config.encryption_key_file.empty() || !config.encryption_key_command.empty();
}

inline std::size_t RequestMemoryOf(const NodeConfig& config) {
  return config.request_memory == 0 ? config.memory : config.request_memory;
}

}  // namespace coterie::node
