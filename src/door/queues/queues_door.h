#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "access/grant.h"
#include "door/common/door.h"
#include "door/common/followers.h"
#include "door/queues/messages.h"
#include "net/http.h"
#include "node/access/access_control.h"
#include "node/access/logins.h"
#include "node/host/per_reactor.h"

namespace coterie::node {
class Control;
}

namespace coterie::door::queues {

class QueuesDoor;

/// What the door stands on. All outlive it.
struct QueuesDoorOptions {
  node::Streams* streams = nullptr;       ///< never null
  node::Queues* queues = nullptr;         ///< never null
  node::Control* control = nullptr;       ///< never null
  node::AccessControl* access = nullptr;  ///< who a client is; null: there are no users
  Duration request_timeout = 5s;
  node::PerReactor<QueuesDoor> reactors{};
};

/// Work queues and streams over plain HTTP, and Amazon SQS's protocol for the same queues.
/// README.md has the requests. There is one on each reactor.
class QueuesDoor final : public Door {
 public:
  QueuesDoor(runtime::World& world, QueuesDoorOptions options);
  ~QueuesDoor() override;
  Acceptor& acceptor() override { return acceptor_; }

 private:
  runtime::Task<net::HttpResponse> Handle(net::HttpRequest request);
  /// On the reactor of the request's queue.
  runtime::Task<net::HttpResponse> Dispatch(net::HttpRequest request,
                                            std::optional<node::Identity> identity);
  runtime::Task<Result<node::Identity>> Identify(const net::HttpRequest* request);

  const QueuesDoorOptions options_;
  runtime::World& world_;
  Counter& requests_;
  Messages messages_;
  FollowedSources followed_;
  const std::unique_ptr<node::Logins> logins_;  // null: there are no users
  const net::GrpcMethods no_methods_;
  net::HttpServer server_;
  Acceptor acceptor_;  // last: its connections use everything above
};

/// One request on its way through the door.
struct Call {
  runtime::World& world;
  const QueuesDoorOptions& options;
  Messages& messages;
  net::HttpRequest request;
  std::optional<node::Identity> identity{};  ///< while users are asked for
  bool only_looks = false;                   ///< it changes nothing, here or elsewhere
  runtime::Reservation memory = net::ReserveIn(request.memory);  ///< of messages in the response
  FollowedSources* followed = nullptr;                           ///< set for ServePlain

  Instant Deadline() const { return world.Now() + options.request_timeout; }
  /// Answers when this node knows the queue, or the stream, of that name: another one may have made
  /// it a moment ago. If there is none, or nobody can tell, that is soon.
  runtime::Task<void> Learn(std::string name) const;
  /// Whether its client may do that with the queue, or the stream, of that name.
  Status CheckMay(access::Access access, std::string_view name) const;
  /// For the audit log, while users are asked for: what was done to a queue, or refused.
  void Note(std::string_view action, std::string_view queue, const Status& done) const;
};

/// "/v1/..." (plain.cc)
runtime::Task<net::HttpResponse> ServePlain(Call* call);
/// "/v1/streams/NAME" as server-sent events (events.cc)
runtime::Task<net::HttpResponse> ServeEvents(Call* call, std::string stream);
/// Requests with an `x-amz-target` (sqs.cc)
runtime::Task<net::HttpResponse> ServeSqs(Call* call);
/// The response to such a request whose client could not be authenticated.
net::HttpResponse RefuseSqsClient(const Call& call, const Error& error);
/// The response to such a request that exceeds its user's rate.
net::HttpResponse RefuseSqsOverload(const Call& call, const Error& error);

std::string_view HeaderOf(const net::HttpRequest& request, std::string_view name);

}  // namespace coterie::door::queues
