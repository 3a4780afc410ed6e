#include "door/queues/queues_door.h"

#include <algorithm>
#include <utility>

#include "access/denial.h"
#include "access/rights.h"
#include "clock/wall_interval.h"
#include "door/common/host.h"
#include "door/queues/http_reply.h"
#include "door/queues/sns.h"
#include "door/queues/sqs_request.h"
#include "keyspace/streams.h"
#include "net/http_relay.h"
#include "node/access/access_key.h"
#include "node/kind/lanes.h"
#include "security/aws_signature.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::door::queues {

using runtime::Task;

namespace {

constexpr std::string_view kName = "queues";
constexpr std::string_view kBasic = "Basic ";
/// Amazon's clients and servers agree to so much between their clocks.
constexpr std::int64_t kSkewMaxMs = 15ll * 60 * 1000;
constexpr std::size_t kPlainBodyBytesMax = 2u << 20;
/// A message of 1 MiB takes up to six times as much as a JSON string.
constexpr std::size_t kSqsBodyBytesMax = 7u << 20;

std::unexpected<Error> Stranger(const char* why) { return Fail(ErrorCode::kPermissionDenied, why); }

/// Any page that a browser shows may send here, and the browser adds a certificate or a password
/// that it knows; but no token.
bool IsStrangePage(const net::HttpRequest& request, bool users) {
  if (request.method == "GET" || HeaderOf(request, "origin").empty()) return false;
  const std::string_view said = HeaderOf(request, "authorization");
  return !users || said.empty() || said.starts_with(kBasic);
}

/// Whether what is answered would be lost with a client that has gone.
bool Receives(const net::HttpRequest& request) {
  return request.path.ends_with("/receive") ||
         HeaderOf(request, "x-amz-target").ends_with(".ReceiveMessage");
}

bool IsSqs(const net::HttpRequest& request) { return !HeaderOf(request, "x-amz-target").empty(); }

/// "": the request is about no single queue.
std::string QueueOf(const net::HttpRequest& request) {
  constexpr std::string_view kPrefix = "/v1/queues/";
  if (IsSqs(request)) return QueueOfSqsRequest(request.body);
  if (!request.path.starts_with(kPrefix)) return {};
  const std::string_view rest = std::string_view(request.path).substr(kPrefix.size());
  return std::string(rest.substr(0, rest.find('/')));
}

}  // namespace

std::string_view HeaderOf(const net::HttpRequest& request, std::string_view name) {
  const auto found =
      std::ranges::find(request.headers, name, &std::pair<std::string, std::string>::first);
  return found == request.headers.end() ? std::string_view() : found->second;
}

QueuesDoor::QueuesDoor(runtime::World& world, QueuesDoorOptions options)
    : options_(std::move(options)),
      world_(world),
      requests_(node::WorkCounter(world, options_.reactors.index(), "queue")),
      messages_(world, *options_.streams, *options_.queues),
      logins_(options_.access == nullptr
                  ? nullptr
                  : std::make_unique<node::Logins>(world, *options_.access, std::string(kName))),
      server_(world,
              {.body_bytes_max = kSqsBodyBytesMax,
               .door = kName,
               .consumer = runtime::MemoryConsumer::kQueues},
              no_methods_, [this](net::HttpRequest request) { return Handle(std::move(request)); }),
      acceptor_(world, kName, server_) {
  options_.reactors.Register(this);
}
QueuesDoor::~QueuesDoor() = default;

Task<net::HttpResponse> QueuesDoor::Handle(net::HttpRequest request) {
  Call call{world_, options_, messages_, std::move(request)};
  const bool sqs = IsSqs(call.request);
  const bool users = options_.access != nullptr && options_.access->on();
  if (IsStrangePage(call.request, users))
    co_return Refuse(ErrorCode::kPermissionDenied, "Web pages may not change anything.");
  if (!sqs && call.request.body.size() > kPlainBodyBytesMax)
    co_return Refuse(ErrorCode::kTooLarge, "The request body exceeds the limit of 2 MiB.");
  if (Receives(call.request)) {
    call.request.events->EndWithClient();
    net::ReleaseWhileWaiting(call.request.memory);
  }
  if (users) {
    auto identity = co_await Identify(&call.request);
    if (!identity && IsSns(call.request))
      co_return RefuseSns(
          {"InvalidSecurity", identity.error().message, Refuse(identity.error()).status});
    if (!identity)
      co_return sqs ? RefuseSqsClient(call, identity.error()) : Refuse(identity.error());
    call.identity = std::move(*identity);
    const Status admitted = options_.access->AdmitRequest(*call.identity);
    if (!admitted && IsSns(call.request))
      co_return RefuseSns({"Throttling", admitted.error().message});
    if (!admitted)
      co_return sqs ? RefuseSqsOverload(call, admitted.error()) : Refuse(admitted.error());
  }
  // A queue's long polls wait in one line, and its repeated receives are remembered in one place.
  const node::PerReactor<QueuesDoor>& reactors = options_.reactors;
  const std::string queue = reactors.share().count == 1 ? "" : QueueOf(call.request);
  if (queue.empty() || reactors.share().Owns(queue))
    co_return co_await Dispatch(std::move(call.request), std::move(call.identity));
  const std::size_t owner = reactors.share().OwnerOf(queue);
  net::HttpHandler dispatch = [door = reactors.slot(owner),
                               identity = std::move(call.identity)](net::HttpRequest relayed) {
    return (*door)->Dispatch(std::move(relayed), identity);
  };
  co_return co_await net::RelayRequest(reactors.lane(reactors.index()), reactors.lane(owner),
                                       runtime::MemoryConsumer::kQueues, std::move(dispatch),
                                       std::move(call.request));
}

Task<net::HttpResponse> QueuesDoor::Dispatch(net::HttpRequest request,
                                             std::optional<node::Identity> identity) {
  requests_.Add();
  Call call{world_, options_, messages_, std::move(request), std::move(identity)};
  call.followed = &followed_;
  if (IsSns(call.request)) co_return co_await ServeSns(&call);
  auto served = IsSqs(call.request) ? ServeSqs(&call) : ServePlain(&call);
  net::HttpResponse answer = co_await std::move(served);
  co_return answer;
}

/// Amazon's clients sign with a secret that both sides know. Here it is a token, which says who its
/// client is and goes along as what they call a session's.
Task<Result<node::Identity>> QueuesDoor::Identify(const net::HttpRequest* request) {
  node::AccessControl& access = *options_.access;
  const security::AwsRequest signed_request{request->method, request->path, request->query,
                                            request->headers, request->body};
  if (const auto signature = security::ReadAwsSignature(signed_request)) {
    const std::string_view token = HeaderOf(*request, "x-amz-security-token");
    const auto now_ms = static_cast<std::int64_t>(clock::MiddleMs(world_.WallNow()));
    if (std::abs(signature->at_ms - now_ms) > kSkewMaxMs)
      co_return Stranger("The signature is too old, or the clocks are too far apart.");
    const auto key = node::FindAccessKey(access, signature->key_id);
    if (key && security::IsSigned(signed_request, *signature, key->secret)) co_return key->identity;
    if (token.empty() || !security::IsSigned(signed_request, *signature, token))
      co_return Stranger(
          "Sign with the user's access key, or with a token that is also sent as the session's "
          "token.");
    auto known = access.ByToken(token);
    if (!known || known->user != signature->key_id)
      co_return Stranger("The token is not valid, or not that user's.");
    co_return std::move(*known);
  }
  auto identity = co_await logins_->Identify(std::string(HeaderOf(*request, "authorization")),
                                             request->certificate, request->client);
  co_return identity;
}

Task<void> Call::Learn(std::string name) const {
  constexpr Duration kWithin = 1s;
  if (options.streams->Find(name) != nullptr) co_return;
  (void)co_await options.streams->CatchUp(world.Now() + kWithin);
}

Status Call::CheckMay(access::Access access, std::string_view name) const {
  if (!identity) return Ok();
  node::AccessControl& control = *options.access;
  if (!only_looks || access != access::kRead) COT_TRY(control.Current());
  const access::Rights* const rights = control.RightsOf(*identity);
  const bool here = rights != nullptr && control.RedisRulesOf(*identity).empty();
  if (here && rights->AllowsKey(access, keyspace::kStreamKeyspace, name)) return Ok();
  return Fail(ErrorCode::kPermissionDenied,
              access::LacksPermission(identity->user, access, "queue", name));
}

void Call::Note(std::string_view action, std::string_view queue, const Status& done) const {
  if (!identity) return;
  const bool refused = !done && done.error().code == ErrorCode::kPermissionDenied;
  options.access->audit().Note({.door = kName,
                                .client = request.client,
                                .user = identity->user,
                                .action = action,
                                .object = queue,
                                .outcome = done ? "ok" : done.error().message,
                                .refused = refused});
}

std::unique_ptr<Door> NewDoor(const Host& host) {
  QueuesDoorOptions options{.streams = host.streams,
                            .queues = host.queues,
                            .control = &host.control,
                            .access = &host.access,
                            .request_timeout = host.config.request_timeout};
  if (host.lanes == nullptr) return std::make_unique<QueuesDoor>(host.world, std::move(options));
  const node::Reactors& reactors = host.lanes->reactors();
  options.reactors = node::PerReactor<QueuesDoor>(reactors);
  auto door = std::make_unique<QueuesDoor>(host.world, options);
  door->acceptor().SpreadOver(reactors, [options](const node::Reactor& at, std::size_t index) {
    const auto own = std::make_shared<QueuesDoor>(
        at.lane->world(), QueuesDoorOptions{.streams = at.streams,
                                            .queues = at.streams,
                                            .control = at.control,
                                            .access = at.access,
                                            .request_timeout = options.request_timeout,
                                            .reactors = options.reactors.SeenFrom(index)});
    at.lane->Keep(own);
    return &own->acceptor();
  });
  return door;
}

}  // namespace coterie::door::queues
