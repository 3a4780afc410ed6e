#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include "check/trace.h"
#include "runtime/world.h"

namespace coterie::verify {

using runtime::Task;

inline constexpr Duration kRequestTimeout = 2s;

/// One client's connection to one endpoint.
class Connection {
 public:
  virtual ~Connection() = default;
  /// Performs the call's actions, and stores their results in them. It ends within a few times
  /// kRequestTimeout. An error's outcome is kNotApplied only if the protocol guarantees that. A
  /// regular refusal, such as a conflict, also sets `rejected`; after any other error the
  /// connection is closed.
  virtual Task<Status> Execute(check::Call* call) = 0;
};

/// Maps the actions of one data model onto one protocol.
class Driver {
 public:
  virtual ~Driver() = default;
  /// Creates the tables, topics or buckets, and checks that every endpoint serves them. It is
  /// repeated after an error other than kPermissionDenied and kUnimplemented.
  virtual Task<Status> SetUp() = 0;
  /// `client` is a number below Workload::clients, or equal to it for the final calls.
  virtual Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                            std::size_t client) = 0;
  /// Removes what SetUp and the calls created, also after a SetUp that failed. It is repeated after
  /// an error.
  virtual Task<Status> TearDown() = 0;
};

class Client;

/// Chooses the calls of one data model.
class Generator {
 public:
  virtual ~Generator() = default;
  /// Makes one call, or a few that belong together. The steps of different clients overlap.
  virtual Task<void> Step(Client* client) = 0;
  /// Makes the calls that show the final state, and repeats them until they succeed and agree, or
  /// until `deadline`. The checker decides what follows from their absence.
  virtual Task<void> Finish(Client* client, Instant deadline) = 0;
};

/// What a trace is checked against (verify/models.h).
struct Model {
  std::string checker{};  ///< "register", "list-append", "log"
  std::string level{};    ///< "linearizable", "serializable"
  friend bool operator==(const Model&, const Model&) = default;
};

/// Which nodes must serve a call during a fault.
struct Service {
  enum class Need : std::uint8_t {
    kNothingPromised,
    kControlMajority,  ///< those that reach a majority of the nodes and the keyspace's quorum
    kQuorum,           ///< those that reach the quorum that the keyspace declares for the call
    kAnyReplica,
  };
  Need reads = Need::kControlMajority;
  Need writes = Need::kControlMajority;
};

struct Workload {
  Model model{};
  std::unique_ptr<Driver> driver{};
  std::unique_ptr<Generator> generator{};
  std::size_t clients = 6;
  /// Whether the guarantees hold for a client across endpoints. Otherwise a client that moves to
  /// another endpoint starts a new session.
  bool sessions_move = true;
  Service service{};
};

}  // namespace coterie::verify
