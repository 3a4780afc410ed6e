// The aggregated discovery service.
#include <algorithm>
#include <set>
#include <utility>
#include "door/xds/streams.h"
#include "resilience/backoff.h"

namespace coterie::door::xds {
namespace {

constexpr Duration kPushInterval = 25ms;   // changes within it go out together
constexpr Duration kTimersInterval = 10s;  // while the subscriber has any
constexpr Duration kCredentialsInterval = 1s;
constexpr Duration kPushMemoryTimeout = 60s;
constexpr Duration kCutOffStreamLife = 10s;
constexpr Duration kCallsRenewal = std::chrono::hours(1);

using DiscoveryRequests = std::vector<api::DiscoveryRequest>;

/// The client's next message, as one or more state-of-the-world requests.
Task<Result<DiscoveryRequests>> ReceiveRequests(Client* client) {
  if (client->delta) {
    api::DeltaDiscoveryRequest request;
    COT_CO_TRY(co_await client->Receive(&request));
    co_return client->delta->Translate(request);
  }
  DiscoveryRequests requests(1);
  COT_CO_TRY(co_await client->Receive(&requests.front()));
  co_return requests;
}

Status Deliver(api::Subscriber& subscriber, const DiscoveryRequests& requests) {
  for (const api::DiscoveryRequest& request : requests) COT_TRY(subscriber.OnRequest(request));
  return Ok();
}

std::string EncodeResponse(Client& client, api::DiscoveryResponse response) {
  return client.delta ? client.delta->Translate(std::move(response)).SerializeAsString()
                      : response.SerializeAsString();
}

class DiscoveryStream {
 public:
  DiscoveryStream(Client& client, std::shared_ptr<mesh::Proxies::Proxy> proxy)
      : client_(client),
        plane_(client.plane),
        world_(plane_.world()),
        proxy_(std::move(proxy)),
        memory_(world_, runtime::MemoryConsumer::kMesh),
        subscription_(plane_.mirror().subscriptions()),
        wake_(world_.executor()),
        rerouted_(world_.executor()) {
    proxy_->unaffected = [this] { return polled_ && !subscription_.changed(); };
  }
  ~DiscoveryStream() { proxy_->unaffected = nullptr; }

  Task<Status> Run() {
    runtime::Scope scope;
    scope.Spawn(ReadRequests());
    scope.Spawn(WatchRegistry());
    scope.Spawn(NoteCalls());
    const Instant opened = world_.Now();
    for (Instant polled = opened; failure_;) {
      if (plane_.mirror().cut_off() && world_.Now() > opened + kCutOffStreamLife)
        co_return Fail(ErrorCode::kNoLeader,
                       "This node is cut off from the cluster; connect to another.");
      COT_CO_TRY(co_await client_.Authenticate());
      if (proxy_->subscriber.wants_secrets()) COT_CO_TRY(co_await RenewSecrets());
      const bool timed = proxy_->subscriber.has_timers();
      if (std::exchange(due_, false) || (timed && world_.Now() >= polled + kTimersInterval)) {
        polled = world_.Now();
        COT_CO_TRY(co_await Push());
      }
      if (due_) continue;
      // Tokens and certificates expire without an event.
      if (client_.caller.access.on() || proxy_->subscriber.wants_secrets()) {
        co_await wake_.WaitUntil(world_.Now() + kCredentialsInterval);
      } else if (proxy_->subscriber.has_timers()) {
        co_await wake_.WaitUntil(polled + kTimersInterval);
      } else {
        co_await wake_.Wait();
      }
    }
    co_return failure_;
  }

 private:
  void Wake() {
    due_ = true;
    polled_ = false;
    wake_.NotifyAll();
  }

  Task<void> ReadRequests() {
    while (failure_) {
      const Result<DiscoveryRequests> requests = co_await ReceiveRequests(&client_);
      failure_ =
          requests ? Deliver(proxy_->subscriber, *requests) : std::unexpected(requests.error());
      Wake();
      co_await runtime::Yield(world_.executor());
    }
  }

  Task<void> WatchRegistry() {
    for (;;) {
      while (!subscription_.TakeChanged()) co_await subscription_.wake().Wait();
      world_.metrics().counter(Metric::kWakeups, {"xds"}).Add();
      Wake();
      co_await runtime::Sleep(world_.executor(), kPushInterval);
    }
  }

  /// Tells the sidecars of this Envoy's destinations about it (see mesh::KnownCallers). If that
  /// fails or comes late, its connections only share their fate with those of unknown callers.
  Task<void> NoteCalls() {
    std::set<std::string> noted;
    resilience::Backoff backoff(resilience::kBackgroundRetry);
    for (Instant renewal = world_.Now();;) {
      if (destinations_.empty() ||
          (world_.Now() < renewal && std::ranges::includes(noted, destinations_))) {
        co_await rerouted_.WaitUntil(world_.Now() + kCallsRenewal);
        continue;
      }
      mesh::Command command;
      command.mutable_note_calls()->set_caller(client_.workload.service);
      for (const std::string& service : destinations_)
        command.mutable_note_calls()->add_services(service);
      noted = destinations_;
      renewal = world_.Now() + kCallsRenewal;
      const Result<mesh::Reply> stored = co_await plane_.writer().Submit(std::move(command));
      if (stored) {
        backoff.Reset();
        continue;
      }
      noted.clear();
      co_await runtime::Sleep(world_.executor(), backoff.Next(world_.random()));
    }
  }

  /// An empty registry is left alone, since a backup may be about to be restored into it.
  bool MayNoteCalls() const {
    return client_.workload.dialect == api::Dialect::kEnvoy &&
           plane_.registry().index() != mesh::Registry::kEmptyIndex &&
           client_.caller.May(access::kWrite, mesh::Object::kIdentity, client_.workload.service);
  }

  /// A missing grant withholds only its service. A new gRPC client that may read nothing of what it
  /// asks for has no other updates to lose, and is better told.
  Status CheckHidden() {
    const api::Subscriber& subscriber = proxy_->subscriber;
    proxy_->lacks.clear();
    if (subscriber.hidden().empty()) return Ok();
    Status lacks =
        client_.caller.Require(access::kRead, mesh::Object::kService, *subscriber.hidden().begin());
    if (!lacks) proxy_->lacks = lacks.error().message;
    const bool is_new = client_.workload.dialect == api::Dialect::kGrpc && !served_ &&
                        subscriber.resumed_from() == 0;
    if (is_new && std::ranges::includes(subscriber.hidden(), subscriber.Services())) return lacks;
    return Ok();
  }

  /// A client must never get an older state than it has, or an empty one from a node that starts.
  /// It names a version for each type, in separate requests, and the first may not be the newest.
  /// So every resumed stream waits for the current state. If that is unreachable, the other
  /// requests arrive during the wait, and the last known state serves unless it is older.
  Task<Status> CatchUp() {
    while (IsBehind() || (!asked_ && proxy_->subscriber.resumed_from() > 0)) {
      const Status synced = co_await plane_.Sync();
      if (!synced && IsBehind()) co_return synced;
      asked_ = true;
      synced_ = synced.has_value();
      co_await runtime::Yield(world_.executor());
    }
    co_return Ok();
  }

  /// After a restore, even the current index can be lower than the client's.
  bool IsBehind() const {
    return !plane_.mirror().ready() ||
           (!synced_ && proxy_->subscriber.resumed_from() > plane_.registry().index());
  }

  Task<Status> RenewSecrets() {
    COT_CO_TRY(co_await CatchUp());
    const std::string& service = client_.workload.service;
    COT_CO_TRY(client_.caller.Require(access::kWrite, mesh::Object::kIdentity, service));
    // A certificate is valid everywhere, and the grant may have been revoked on other nodes.
    if (!client_.caller.access.Current()) co_return Ok();
    COT_CO_ASSIGN(auto identity, co_await plane_.ca().Issue(service));
    std::string roots = plane_.ca().Roots();
    if (identity == identity_ && roots == roots_) co_return Ok();
    identity_ = std::move(identity);
    roots_ = std::move(roots);
    proxy_->subscriber.SetSecret(api::BuildTrustSecret(roots_));
    proxy_->subscriber.SetSecret(
        api::BuildIdentitySecret(identity_->pair.certificate, identity_->pair.key));
    due_ = true;
    co_return Ok();
  }

  Task<Status> Push() {
    co_await client_.stream.Room();
    COT_CO_TRY(co_await CatchUp());
    // The waits above may have outlasted the client's token, or its own grant.
    COT_CO_TRY(co_await client_.Authenticate());
    api::Subscriber::Readable readable;
    if (!client_.caller.May(access::kRead, mesh::Object::kService, "", true))
      readable = [this](const std::string& service) {
        return client_.caller.May(access::kRead, mesh::Object::kService, service);
      };
    std::size_t needed = 0;
    std::size_t lacking = 0;
    const auto reserve = [&](std::size_t bytes) {
      const std::size_t total = needed + (2 * bytes);  // as a message, and serialized
      const bool fits = total <= memory_.bytes() || memory_.TryAdmit(total - memory_.bytes());
      (fits ? needed : lacking) = total;
      return fits;
    };
    COT_CO_ASSIGN(auto responses, proxy_->subscriber.Poll(world_.Now(), readable, reserve));
    Subscribe();
    COT_CO_TRY(CheckHidden());
    served_ = served_ || !responses.empty();
    std::set<std::string> destinations;
    if (MayNoteCalls()) destinations = proxy_->subscriber.Destinations();
    if (std::exchange(destinations_, destinations) != destinations) rerouted_.NotifyAll();
    COT_CO_TRY(plane_.proxies().Account(*proxy_));
    // The last one waits for the client without a reservation: the connection counts it.
    for (; !responses.empty(); responses.erase(responses.begin())) {
      std::string message = EncodeResponse(client_, std::exchange(responses.front(), {}));
      if (responses.size() == 1) memory_.Resize(0);
      co_await client_.stream.Send(std::move(message));
    }
    memory_.Resize(0);
    if (lacking == 0) co_return Ok();
    Wake();
    co_await client_.stream.Room();
    co_return co_await memory_.Admit(lacking, world_.Now() + kPushMemoryTimeout);
  }

  /// Right after a Poll, so that no change falls between the two.
  void Subscribe() {
    polled_ = true;
    std::set<std::string> topics = proxy_->subscriber.Topics();
    if (topics == topics_) return;
    topics_ = std::move(topics);
    subscription_.Clear();
    for (const std::string& topic : topics_) subscription_.AddTopic(topic);
    if (client_.workload.sidecar)
      subscription_.AddPrefix(mesh::CallersPrefix(client_.workload.service));
  }

  Client& client_;
  mesh::ControlPlane& plane_;
  runtime::World& world_;
  const std::shared_ptr<mesh::Proxies::Proxy> proxy_;
  std::shared_ptr<const mesh::WorkloadCa::Identity> identity_;
  std::string roots_;
  Status failure_;
  bool due_ = true;
  bool asked_ = false;
  bool synced_ = false;
  bool served_ = false;
  std::set<std::string> destinations_;
  std::set<std::string> topics_;
  bool polled_ = false;  // since the last Wake
  runtime::Reservation memory_;
  mesh::Subscription subscription_;
  runtime::Notification wake_;
  runtime::Notification rerouted_;
};

/// Only the first request says who the client is.
Task<Result<std::shared_ptr<mesh::Proxies::Proxy>>> Admit(Client* client) {
  COT_CO_ASSIGN(const DiscoveryRequests requests, co_await ReceiveRequests(client));
  const api::DiscoveryRequest& request = requests.front();
  COT_CO_ASSIGN(client->workload, api::Workload::Parse(request.node()));
  mesh::Report::Proxy about;
  about.set_id(request.node().id().substr(0, 128));
  about.set_service(client->workload.service);
  about.set_agent(request.node().user_agent_name().substr(0, 128));
  about.set_address(std::string(client->stream.context().client));
  const Status authenticated = co_await client->Authenticate();
  if (!authenticated) client->plane.proxies().NoteRetry(about);
  COT_CO_TRY(authenticated);
  if (const auto& user = client->caller.identity)
    COT_CO_TRY(client->caller.access.AdmitRequest(*user));
  COT_CO_ASSIGN(auto proxy, client->plane.proxies().Add(client->workload, std::move(about)));
  COT_CO_TRY(Deliver(proxy->subscriber, requests));
  co_return proxy;
}

}  // namespace

Task<Status> ServeDiscovery(Client* client) {
  COT_CO_ASSIGN(auto proxy, co_await Admit(client));
  DiscoveryStream stream(*client, proxy);
  Status ended = co_await stream.Run();
  // Other nodes would refuse it too.
  if (!ended && (ended.error().code == ErrorCode::kPermissionDenied ||
                 ended.error().code == ErrorCode::kTooLarge))
    client->plane.proxies().NoteRefusal(*proxy, ended.error().message);
  co_return ended;
}

Task<Status> ServeDeltaDiscovery(Client* client) {
  client->delta.emplace();
  return ServeDiscovery(client);
}

}  // namespace coterie::door::xds
