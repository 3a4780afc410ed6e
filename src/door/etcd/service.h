#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "door/etcd/errors.h"
#include "door/etcd/etcd_door.h"
#include "node/route/kv_client.h"
#include "runtime/fan_out_window.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace google::protobuf {
class Message;
}

namespace coterie::door::etcd {

/// Lets one step of long work run in each round of the reactor's tasks, whoever's it is: so that
/// together they hold up the others no longer than one alone.
class Turns {
 public:
  explicit Turns(runtime::Executor& executor) : executor_(executor), free_(executor) {}
  /// `co_await turns.Next()` before each step.
  runtime::Task<void> Next();

 private:
  runtime::Executor& executor_;
  bool taken_ = false;
  runtime::Notification free_;
};

/// What every service of the door stands on. Lives as long as the door.
struct Shared {
  Shared(node::KvClient k, EtcdDoorOptions o)
      : keyspace(std::move(k)),
        options(std::move(o)),
        turns(keyspace.world().executor()),
        translations(keyspace.world().executor()),
        wakeups(keyspace.world().metrics().counter(Metric::kWakeups, {"etcd"})),
        watchers(keyspace.world().memory().Charge(runtime::MemoryConsumer::kCatalogs)),
        leaderless(keyspace.world().executor()) {}

  /// Of this node's replica, which is always there.
  node::KvStatus status() const { return *keyspace.status(); }

  node::KvClient keyspace;
  EtcdDoorOptions options;
  Turns turns;
  runtime::FanOutWindow translations;  ///< of large streamed messages to JSON
  Counter& wakeups;
  runtime::MemoryCharge watchers;             ///< of all streams
  runtime::Notification leaderless;           ///< see EndWithoutLeader
  runtime::Scope leader_checks;               ///< one task for all that wait for `leaderless`
  std::size_t long_ranges = 0;                ///< being answered now
  bool snapshot_busy = false;                 ///< one is being sent
  const net::GrpcMethods* methods = nullptr;  ///< the door's own, once it is made: nobody is asked
  const net::GrpcMethods* served = nullptr;   ///< the same for clients
  runtime::Scope background;                  ///< what goes on when its client has gone; last
};

/// Why the call is refused whatever its request says: `hasleader` without a leader, or a malformed
/// client-api-version. Unlike etcd's, a learner serves every call, since it may never get a vote.
std::optional<net::GrpcStatus> Refusal(const Shared& shared, const net::GrpcContext& context);

/// The call's own deadline or the door's request timeout, whichever comes first.
Instant DeadlineOf(const Shared& shared, const net::GrpcContext& context);

/// How long a call waits for a leader: one that has a deadline until that, at most the door's
/// request timeout, unless it asked for a leader; one that has none not at all.
struct Patience {
  Instant client_deadline = Instant::max();
  Instant deadline{};  ///< not after it
  bool for_leader = true;

  node::CallOptions options() const {
    return {.deadline = deadline,
            .retry = for_leader ? node::Retry::kIfMisrouted : node::Retry::kNever};
  }
};
Patience PatienceOf(const Shared& shared, const net::GrpcContext& context);

/// Waits until local reads are linearizable; the status to answer with if that fails.
runtime::Task<std::optional<net::GrpcStatus>> Barrier(Shared& shared, Patience patience);

/// Calls a method of the door from within, for services that are made of others. Without a deadline
/// of its own it waits for a leader as long as the door's request timeout.
template <class Response, class Request>
runtime::Task<std::expected<Response, net::GrpcStatus>> CallOwn(Shared* shared,
                                                                std::string_view method,
                                                                Request request) {
  const net::UnaryHandler* handler = shared->methods->FindUnary(method);
  COT_ASSERT(handler != nullptr);
  const Instant deadline = shared->keyspace.world().Now() + 2 * shared->options.request_timeout;
  const net::GrpcContext context{.deadline = deadline, .path = method};
  net::GrpcReply reply = co_await (*handler)(context, request.SerializeAsString());
  if (!reply) co_return std::unexpected(std::move(reply.error()));
  Response response;
  const bool parsed = response.ParseFromString(*reply);
  COT_ASSERT(parsed);
  co_return response;
}

/// `text` for a protobuf string field, with each byte that is not UTF-8 written as \xNN. Other
/// protocols take any bytes as names, and clients refuse a whole message for one invalid string.
std::string AsUtf8(std::string_view text);

/// An answer that is known already.
runtime::Task<net::GrpcReply> Ready(net::GrpcReply reply);

/// The status of a message that is not of the method's type.
net::GrpcStatus MalformedRequest(std::string_view type);

/// Whether a field came in another wire type than its own: protobuf takes it for an unknown one.
bool HasMistypedField(const google::protobuf::Message& message);

template <class Message>
bool Decode(std::string_view bytes, Message& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
         !HasMistypedField(message);
}

/// Sets everything but the revision: which cluster and member responded, in which term.
void CompleteHeader(etcdserverpb::ResponseHeader& header, const Shared& shared);

/// Serialises an answer after completing its header, whose revision is set.
template <class Response>
std::string Encode(Shared& shared, Response& response) {
  CompleteHeader(*response.mutable_header(), shared);
  return response.SerializeAsString();
}

/// Proposes a command and answers with what applying it gave, a `Response`.
template <class Response>
runtime::Task<net::GrpcReply> Propose(Shared* shared, std::string command, Patience patience) {
  auto applied = co_await shared->keyspace.Propose(std::move(command), patience.options());
  if (!applied) co_return std::unexpected(StatusOf(applied.error()));
  auto* response = std::get_if<Response>(&*applied);
  COT_ASSERT(response != nullptr);
  co_return Encode(*shared, *response);
}

/// Sets `done` once there has been no leader for three election timeouts in a row: how long etcd
/// lets a stream that asked for `hasleader` wait [etcd v3rpc/interceptor.go, monitorLeader].
runtime::Task<void> EndWithoutLeader(Shared* shared, runtime::Slot<net::GrpcStatus>* done);
bool AsksForLeader(const net::GrpcContext& context);

}  // namespace coterie::door::etcd
