#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "client/json.h"
#include "keyspace/promise.h"
#include "keyspace/read_consistency.h"
#include "security/credentials.h"
#include "verify/run/workload.h"

namespace coterie::verify {

/// The server that one workload tests. It outlives the workload.
struct Target {
  runtime::World* world = nullptr;
  std::vector<runtime::Address> endpoints{};  ///< of the workload's protocol
  /// Unique to the workload and the run, for the names of tables, topics and keys. It has only
  /// lower-case letters and digits, and starts with "verify".
  std::string scratch{};
  /// A user and a password; for S3 and SQS, an access key's ID and secret.
  std::pair<std::string, std::string> login{};
  security::Credentials* credentials = nullptr;
  std::string database{};  ///< --database, for another server
  /// The keyspace to work in: the scratch copy if the workload's type asks for one. It is nullopt
  /// for another server.
  std::optional<keyspace::Promise> keyspace{};
  /// The consistency of reads that the keyspace declares, or that --level requires.
  keyspace::ReadConsistency level{};
  /// The keyspace's settings allow the planned faults to lose acknowledged writes.
  bool may_lose_writes = false;
  bool clocks_may_jump = false;  ///< the planned faults set a wall clock wrong
  bool strict = false;           ///< the range keyspace orders all transactions by real time
  /// Each read's replicas overlap those of every acknowledged write, and no level replaces that.
  bool quorum_reads = false;
  std::string region = "us-east-1";       ///< for the signatures of S3 and SQS
  std::vector<runtime::Address> admin{};  ///< the nodes' admin listeners; empty for another server
  std::vector<runtime::Address> kafka{};  ///< their Kafka listeners, if the type uses topics
  /// No node, link or leader can fail during the run. Only a simulation can know that.
  bool undisturbed = false;
};

/// A keyspace of Coterie, from which the workloads are chosen.
struct Subject {
  keyspace::Promise promise{};
  cli::Json described{};  ///< the response to GET /keyspaces/NAME
  bool strict = false;    ///< its setting of that name
};

/// An entry of the catalog. Its views are static.
struct WorkloadType {
  std::string_view name;     ///< "sql-serializable"
  std::string_view summary;  ///< what it does and detects, in a sentence
  std::string_view door;     ///< the listener that it uses (door/common/doors.inc)
  std::string_view peer;     ///< the value of --target with which it runs; empty for none
  /// It runs in a new keyspace with the subject's settings. Otherwise it creates objects named
  /// Target::scratch in the subject itself.
  bool scratch_keyspace = true;
  bool (*applies)(const Subject& subject) = nullptr;
  Workload (*create)(const Target& target) = nullptr;
  /// Its guarantees hold within a data center, so it gets the endpoints of only one.
  bool one_data_center = false;
  /// Its transactions use topics, which it creates in the keyspace `streams`. Since that is not the
  /// subject, it runs against a cluster only if it is named.
  bool uses_topics = false;
};

}  // namespace coterie::verify
