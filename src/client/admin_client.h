#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "client/json.h"
#include "runtime/network.h"

namespace coterie::cli {

/// What one node says of another.
struct PeerReport {
  std::uint64_t id = 0;
  std::string name;
  bool connected = false;
  std::optional<std::int64_t> last_heard_ms;  ///< absent: never heard since it started
  std::uint64_t match = 0;                    ///< leader only
  std::vector<std::string> faults;            ///< injected on the way to it: "cut", "delay 50ms"
};

/// A keyspace as one node knows it.
struct KeyspaceReport {
  std::string name;
  std::string replication;
  int replicas = 0;
};

/// A node's part in the Raft group of a keyspace.
struct GroupReport {
  std::string keyspace;
  std::string role;  ///< "leader", "follower", "candidate", "learner"
  std::uint64_t leader = 0;
  std::uint64_t term = 0;
  bool ready = false;
  std::vector<std::uint64_t> voters;    ///< ids, by the newest configuration that it has
  std::vector<std::uint64_t> outgoing;  ///< those that vote as well, while the group moves
  std::vector<std::uint64_t> learners;
};

/// What lasts on a node and an operator should know of.
struct ConditionReport {
  std::string name;
  std::string severity;  ///< "notice", "warning", "critical"
  std::string subject;
  std::string text;
  std::string meaning;
  std::string hint;
  std::int64_t since_ms = 0;
};

/// What one node believes of a machine, by gossip.
struct HealthReport {
  std::string name;
  std::string state;  ///< "alive", "suspected", "dead"
  std::string by;     ///< who said so first; "": nobody
  std::int64_t since_ms = 0;
};

/// Where a node's doors are: name and "host:port", in the order of door::kDoors.
using DoorsReport = std::vector<std::pair<std::string, std::string>>;
/// Of a node in the answer to GET /status or /nodes; an earlier version's, too.
DoorsReport ParseDoors(const Json& node);
/// "etcd 127.0.0.1:2379, redis :6379": where the host is the one before, the port says enough.
/// `host` is before the first.
std::string DoorsText(const DoorsReport& doors, std::string host = "");

/// What GET /status of the admin door answers.
struct NodeReport {
  std::string name;
  std::uint64_t id = 0;
  std::string version;
  std::string cluster;
  std::string role;
  std::uint64_t leader = 0;
  std::uint64_t term = 0;
  std::uint64_t commit = 0;
  std::uint64_t applied = 0;
  std::int64_t revision = 0;
  bool ready = false;
  bool clock_synchronized = false;
  double clock_bound_ms = 0;
  DoorsReport doors;           ///< those that are open
  std::string failure_domain;  ///< "": one of its own
  std::vector<PeerReport> peers;
  /// Of a brief report: the members with lower IDs that `peers` lacks are connected, and have no
  /// injected fault. 0: it lists all peers.
  std::uint64_t omitted_below = 0;
  std::vector<HealthReport> health;
  std::vector<KeyspaceReport> keyspaces;
  std::vector<GroupReport> groups;
  std::vector<ConditionReport> conditions;
  Json raw;  ///< the document itself, for --output json
};

NodeReport ParseNodeReport(Json document);

/// From now on this process speaks TLS to nodes, with the certificates in `certs` ("": plain text):
/// a command is about one cluster.
void UseCertificates(std::string certs);

/// From now on this process asks as that user ("": as nobody); it logs in with its first request.
void UseLogin(std::string user, std::string password);
/// The user and password of UseLogin, for other protocols.
std::pair<std::string, std::string> LoginInUse();
/// From now on this process sends this bearer token, and does not log in.
void UseToken(std::string token);
/// That of UseToken or of the login; empty: there is none.
const std::string& TokenInUse();
/// Makes the next request log in again, for a command that outlives its login.
void LogInAgain();

/// One request to one node's admin door.
struct AdminRequest {
  runtime::Address node;
  std::string method;  ///< "GET", "POST"
  std::string path;
  std::string query;
  std::string body;  ///< JSON, or empty
};

/// Sends every request at once over connections of their own and answers when each is answered or
/// has failed, in order: the JSON body, null if the body is empty. Errors: kInvalidConfig (the
/// certificates cannot be used), kUntrusted, kNeedsTls, kConnectFailed, kTimedOut (unknown for a
/// POST), kMalformed, and what the node answered, with its outcome; for a status other than 200
/// without a known error kRefusedOutsideDemo or kInvalidArgument. Blocks.
std::vector<Result<Json>> CallAdmin(std::vector<AdminRequest> requests, Duration timeout);

/// GET /status of each node.
std::vector<Result<NodeReport>> AskStatus(const std::vector<runtime::Address>& nodes,
                                          Duration timeout);

}  // namespace coterie::cli
