#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "door/kafka/refused_batches.h"
#include "door/kafka/share_session.h"
#include "door/kafka/watched_extents.h"
#include "node/access/access_control.h"
#include "runtime/sync.h"
#include "security/scram.h"

namespace coterie::door::kafka {

/// Zero for other libraries. README.md explains what depends on it.
struct LibrdkafkaVersion {
  std::uint64_t major = 0;
  std::uint64_t minor = 0;

  /// It retries a commit until it knows the outcome, and never aborts instead.
  bool resumes_commits() const { return major >= 2; }
  /// It stops connecting to a broker that a Metadata response omits.
  bool forgets_brokers() const { return major > 2 || (major == 2 && minor >= 10); }
};

/// Lets those that came in an order begin in that order, whatever each has to do before.
class Line {
 public:
  explicit Line(runtime::Executor& executor) : moved_(executor) {}
  std::uint64_t Enter() { return last_++; }
  runtime::Task<void> Turn(std::uint64_t place) {
    while (first_ != place) co_await moved_.Wait();
  }
  /// Requires: it was its turn.
  void Leave() {
    ++first_;
    moved_.NotifyAll();
  }

 private:
  std::uint64_t first_ = 0;
  std::uint64_t last_ = 0;
  runtime::Notification moved_;
};

/// Who is at the other end of a connection.
struct Client {
  explicit Client(runtime::Executor& executor) : produces(executor) {}

  std::uint64_t number = 0;                  ///< grows with every client of this door
  std::string address;                       ///< "127.0.0.1:50000"
  std::string host;                          ///< without the port
  std::string certificate;                   ///< whose it has shown; "": none
  bool encrypted = false;                    ///< by TLS
  std::optional<node::Identity> identity{};  ///< as whom it has logged in
  node::UserConnection connection{};
  std::int32_t fetch_session = 0;           ///< the ID of the last one that it opened
  std::size_t unused_sessions = 0;          ///< how many in a row it has opened and never used
  std::unique_ptr<WatchedExtents> extents;  ///< while it fetches many partitions without a session
  LibrdkafkaVersion librdkafka{};
  Instant muted_until = Instant::min();  ///< by a quota
  Line produces;
  RefusedBatches refused{};
  std::map<std::pair<std::string, std::string>, ShareSession> shares{};  ///< by group and member

  /// A log-in on its way.
  struct Sasl {
    enum class Mechanism : std::uint8_t { kNone, kPlain, kScram, kOAuthBearer };
    Mechanism mechanism = Mechanism::kNone;
    bool bare = false;  ///< what follows are no requests, but its words alone (version 0)
    std::optional<security::ScramServer> scram{};
  } sasl{};
};

}  // namespace coterie::door::kafka
