#include "verify/protocols/consul.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <type_traits>
#include <utility>
#include "mesh/keys.h"
#include "net/http_call.h"
#include "runtime/sync.h"
#include "security/base64.h"
#include "verify/protocols/admin_http.h"
#include "verify/protocols/scratch_keys.h"
#include "verify/workloads/leases.h"
#include "verify/workloads/levels.h"
#include "verify/workloads/locks.h"
#include "verify/workloads/registers.h"
#include "verify/workloads/watches.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kConsulResponseBytesMax = 1U << 20;
constexpr Duration kConsulPeerTtl = 10s;  // the shortest that Consul accepts by default

/// What the connections of one workload share.
struct ConsulShared {
  const Target& target;
  const char* behavior;                            ///< what the end of a session does to its keys
  std::map<std::int64_t, std::string> sessions{};  ///< by the lease's number in the trace
  std::set<std::string> folders{};                 ///< the prefixes with watched keys
};

struct ConsulResponse {
  cli::Json body{};  ///< null with status 404
  std::int64_t index = 0;
};

std::unexpected<Error> ConsulFailure(const net::HttpAnswer& answer) {
  const std::string text = fmt::format("status {}: {}", answer.status, answer.body.substr(0, 300));
  if (answer.status == 403) return Fail(ErrorCode::kPermissionDenied, text);
  if (answer.body.contains("invalid session")) return Fail(ErrorCode::kLeaseNotFound, text);
  if (answer.status == 429 || answer.body.contains("(not applied)"))
    return Fail(ErrorCode::kConnectFailed, text);
  return FailUnknown(ErrorCode::kConnectionClosed, text);
}

std::int64_t ConsulValueOf(const cli::Json& entry) {
  return StoredNumber(security::FromBase64(entry["Value"].Text()).value_or(""));
}

std::int64_t ConsulIndexOf(const cli::Json& index) {
  return index.kind() == cli::Json::Kind::kInt ? index.Int() : 0;
}

/// It keeps its connection, since a TLS handshake costs far more than a request.
class ConsulClient {
 public:
  ConsulClient(const Target& target, std::size_t endpoint) : target_(target), endpoint_(endpoint) {}

  /// `path` follows "/v1/". `wait` is the time for which the request may block.
  Task<Result<ConsulResponse>> Call(std::string method, std::string path, std::string query = "",
                                    std::string body = "", Duration wait = {}) {
    runtime::World* const world = target_.world;
    const runtime::Address& address = target_.endpoints[endpoint_];
    if (stream_ == nullptr) {
      COT_CO_ASSIGN(stream_, co_await security::Connect(world, address, kRequestTimeout,
                                                        target_.credentials, "\x08http/1.1"));
    }
    net::HttpRequest request{.method = std::move(method),
                             .path = "/v1/" + path,
                             .query = std::move(query),
                             .headers = LoginHeaders(),
                             .body = std::move(body)};
    auto exchanged = co_await runtime::WithDeadline(
        world->executor(),
        net::ExchangeKeepAlive(stream_.get(), std::move(request), kConsulResponseBytesMax,
                               ToText(address)),
        world->Now() + wait + kRequestTimeout);
    if (!exchanged || !*exchanged || !(*exchanged)->keep_alive) stream_.reset();
    if (!exchanged) co_return FailUnknown(ErrorCode::kTimedOut, "there was no response in time");
    if (!*exchanged) co_return FailUnknown(exchanged->error().code, exchanged->error().message);
    const net::HttpAnswer& answer = **exchanged;
    ConsulResponse response;
    for (const auto& [name, value] : answer.headers) {
      if (name == "x-consul-index") response.index = StoredNumber(value);
    }
    // Only Consul's own 404 says that a key or session does not exist.
    if (answer.status == 404 && (response.index > 0 || answer.body.starts_with("Session id")))
      co_return response;
    if (answer.status != 200) co_return ConsulFailure(answer);
    Result<cli::Json> parsed = cli::Json::Parse(answer.body);
    if (!parsed) co_return FailUnknown(ErrorCode::kMalformed, "the response is not JSON");
    response.body = std::move(*parsed);
    co_return response;
  }

  /// A request whose response is true or false.
  Task<Result<bool>> Change(std::string method, std::string path, std::string query = "",
                            std::string body = "") {
    COT_CO_ASSIGN(const ConsulResponse response, co_await Call(std::move(method), std::move(path),
                                                               std::move(query), std::move(body)));
    if (response.body.kind() != cli::Json::Kind::kBool)
      co_return FailUnknown(ErrorCode::kMalformed, "the response is neither true nor false");
    co_return response.body.Bool();
  }

  /// A linearizable read. With an `index`, it waits for a change after that.
  Task<Result<ConsulResponse>> Query(std::string path, bool recurse = false, std::int64_t index = 0,
                                     Duration wait = {}) {
    std::string query = recurse ? "consistent&recurse" : "consistent";
    if (index > 0)
      query += fmt::format("&index={}&wait={}ms", index, std::max<Duration>(wait, 1ms) / 1ms);
    COT_CO_ASSIGN(ConsulResponse response,
                  co_await Call("GET", std::move(path), std::move(query), "", wait));
    if (response.index <= 0)
      co_return FailUnknown(ErrorCode::kMalformed, "the response has no X-Consul-Index");
    co_return response;
  }

  std::string PathOf(std::string_view key) const { return "kv/" + ScratchKey(target_, key); }

 private:
  /// Consul has no users, so the password is taken as its ACL token.
  net::Headers LoginHeaders() const {
    const auto& [user, password] = target_.login;
    if (user.empty()) return {};
    if (!target_.keyspace) return {{"x-consul-token", password}};
    return {{"authorization", BasicLogin(target_)}};
  }

  const Target& target_;
  const std::size_t endpoint_;
  std::unique_ptr<runtime::Stream> stream_;
};

class ConsulRegisterConnection final : public Connection {
 public:
  ConsulRegisterConnection(ConsulShared& shared, std::size_t endpoint)
      : client_(shared.target, endpoint) {}

  Task<Status> Execute(check::Call* call) override {
    check::Action& action = call->actions[0];
    if (action.f == "read") {
      COT_CO_TRY(co_await Read(action.key));
      action.value = value_;
      co_return Ok();
    }
    // Consul compares indexes. No value is written twice, so an index stands for one value.
    std::string query;
    if (action.f == "cas") {
      const std::optional<std::int64_t> expected =
          action.values.empty() ? std::nullopt : std::optional(action.values[0]);
      if (expected && (key_ != action.key || value_ != expected))
        co_return Fail(ErrorCode::kInvalidArgument, "this connection has not read the value");
      query = fmt::format("cas={}", expected ? index_ : 0);
    }
    COT_CO_ASSIGN(const bool written,
                  co_await client_.Change("PUT", client_.PathOf(action.key), query,
                                          std::to_string(action.value.value_or(0))));
    if (action.f == "cas") action.position = written ? 1 : 0;
    if (action.f != "cas" && !written) call->wrong_reply = "An unconditional write returned false.";
    co_return Ok();
  }

 private:
  Task<Status> Read(std::string key) {
    COT_CO_ASSIGN(const ConsulResponse response, co_await client_.Query(client_.PathOf(key)));
    const cli::Json& entry = response.body[std::size_t{0}];
    key_ = std::move(key);
    value_ = entry.IsNull() ? std::nullopt : std::optional(ConsulValueOf(entry));
    index_ = ConsulIndexOf(entry["ModifyIndex"]);
    co_return Ok();
  }

  ConsulClient client_;
  // The last read.
  std::string key_;
  std::optional<std::int64_t> value_;
  std::int64_t index_ = 0;
};

/// Sessions, and the locks that are held under them.
class ConsulSessionConnection final : public Connection {
 public:
  ConsulSessionConnection(ConsulShared& shared, std::size_t endpoint)
      : shared_(shared), client_(shared.target, endpoint) {}

  Task<Status> Execute(check::Call* call) override {
    check::Action* const action = call->actions.data();
    if (action->f == "grant") return Create(action);
    if (action->f == "attach") return SetHolder(action, "acquire");
    if (action->f == "release") return SetHolder(action, "release");
    if (action->f == "renew") return Renew(action);
    if (action->f == "read") return Read(action);
    return action->f == "acquire" ? Acquire(call) : Destroy(call);
  }

 private:
  std::string& SessionOf(const check::Action& action) {
    return shared_.sessions[action.value.value_or(0)];
  }
  Instant Now() const { return shared_.target.world->Now(); }

  // Coterie documents that a session lasts for two TTLs. Consul guarantees only one.
  Task<Status> Create(check::Action* action) {
    const bool coterie = shared_.target.keyspace.has_value();
    const Duration lifetime = coterie ? kVerifyLeaseTtl : kConsulPeerTtl;
    cli::Json session = cli::Json::Object();
    session.Set("Name", "coterie-" + shared_.target.scratch)
        .Set("TTL", fmt::format("{}s", (coterie ? lifetime / 2 : lifetime) / 1s))
        .Set("Behavior", shared_.behavior)
        .Set("LockDelay", "0s")
        .Set("Checks", cli::Json::Array());
    COT_CO_ASSIGN(const ConsulResponse response,
                  co_await client_.Call("PUT", "session/create", "", session.ToText()));
    const std::string& id = response.body["ID"].Text();
    if (id.empty() || id.size() > 100)
      co_return FailUnknown(ErrorCode::kMalformed, "the session has no valid ID");
    SessionOf(*action) = text::PercentEncode(id);
    action->position = lifetime / 1ms;
    co_return Ok();
  }

  Task<Result<bool>> Lock(const check::Action& action, std::string_view verb) {
    return client_.Change("PUT", client_.PathOf(action.key),
                          fmt::format("{}={}", verb, SessionOf(action)),
                          std::to_string(action.value.value_or(0)));
  }

  Task<Status> SetHolder(check::Action* action, const char* verb) {
    const Result<bool> done = co_await Lock(*action, verb);
    if (!done && done.error().code != ErrorCode::kLeaseNotFound)
      co_return std::unexpected(done.error());
    if (done.value_or(false)) action->values = {action->value.value_or(0)};
    co_return Ok();
  }

  Task<Status> Renew(check::Action* action) {
    COT_CO_ASSIGN(const ConsulResponse response,
                  co_await client_.Call("PUT", "session/renew/" + SessionOf(*action)));
    if (!response.body.items().empty()) action->values = {action->value.value_or(0)};
    co_return Ok();
  }

  Task<Status> Read(check::Action* action) {
    COT_CO_ASSIGN(const ConsulResponse response,
                  co_await client_.Query(client_.PathOf(action->key)));
    for (const cli::Json& entry : response.body.items())
      action->values.push_back(ConsulValueOf(entry));
    co_return Ok();
  }

  Task<Status> Destroy(check::Call* call) {
    const check::Action* const action = call->actions.data();
    COT_CO_ASSIGN(const bool destroyed,
                  co_await client_.Change("PUT", "session/destroy/" + SessionOf(*action)));
    if (!destroyed) call->wrong_reply = "Destroying a session returned false.";
    shared_.sessions.erase(action->value.value_or(0));
    co_return Ok();
  }

  /// It waits with blocking queries, as Consul's own client does. LockIndex is the fencing token.
  Task<Status> Acquire(check::Call* call) {
    check::Action& action = call->actions[0];
    const Instant deadline = Now() + kVerifyLockWait;
    for (bool acquired = false, free = true; Now() < deadline;) {
      if (free) {
        COT_CO_ASSIGN(acquired, co_await Lock(action, "acquire"));
      }
      const auto state = co_await client_.Query(client_.PathOf(action.key), false,
                                                free ? 0 : index_, free ? 0s : deadline - Now());
      if (!state) co_return FailUnknown(state.error().code, state.error().message);
      const cli::Json& entry = state->body[std::size_t{0}];
      if (acquired && entry["Session"].Text() == SessionOf(action))
        action.position = ConsulIndexOf(entry["LockIndex"]);
      if (acquired) co_return Ok();
      free = entry["Session"].Text().empty();
      index_ = state->index;
    }
    call->rejected = true;
    co_return Fail(ErrorCode::kLocked, "another client kept the lock");
  }

  ConsulShared& shared_;
  ConsulClient client_;
  std::int64_t index_ = 0;  // of the lock that it waits for
};

class ConsulWatchConnection final : public Connection {
 public:
  ConsulWatchConnection(ConsulShared& shared, std::size_t endpoint)
      : shared_(shared), client_(shared.target, endpoint) {}

  Task<Status> Execute(check::Call* call) override {
    check::Action* const action = call->actions.data();
    return action->f == "put" ? Put(action) : Watch(action);
  }

 private:
  /// Only a transaction returns the index of its write. A query shows only the latest value of a
  /// key, so each value has its own.
  Task<Status> Put(check::Action* action) {
    const std::string value = std::to_string(action->value.value_or(0));
    shared_.folders.insert(action->key + '/');
    cli::Json set = cli::Json::Object();
    set.Set("Verb", "set")
        .Set("Key", ScratchKey(shared_.target, action->key + '/' + value))
        .Set("Value", security::ToBase64(value));
    const std::string body = cli::Json::Array().Push(cli::Json::Object().Set("KV", set)).ToText();
    COT_CO_ASSIGN(const ConsulResponse response, co_await client_.Call("PUT", "txn", "", body));
    const std::int64_t index =
        ConsulIndexOf(response.body["Results"][std::size_t{0}]["KV"]["ModifyIndex"]);
    if (index <= 0) co_return FailUnknown(ErrorCode::kMalformed, "the result has no ModifyIndex");
    action->position = index;
    co_return Ok();
  }

  Task<Status> Watch(check::Action* action) {
    COT_CO_ASSIGN(const ConsulResponse response,
                  co_await client_.Query(client_.PathOf(action->key + '/'), true,
                                         action->value.value_or(0), kVerifyWatchWait));
    for (const cli::Json& entry : response.body.items()) {
      action->values.push_back(ConsulValueOf(entry));
      action->positions.push_back(ConsulIndexOf(entry["ModifyIndex"]));
    }
    action->position = response.index;
    co_return Ok();
  }

  ConsulShared& shared_;
  ConsulClient client_;
};

template <class ConnectionType>
class ConsulDriver final : public Driver {
 public:
  explicit ConsulDriver(const Target& target, const char* behavior = "release")
      : shared_{target, behavior} {}

  Task<Status> SetUp() override {
    const auto probe = [this](std::size_t endpoint) { return Probe(endpoint); };
    COT_CO_TRY(co_await ProbeEndpoints(&shared_.target, probe));
    ready_ = true;
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    co_return std::make_unique<ConnectionType>(shared_, endpoint);
  }

  // A request may change only so much, so the folders go one by one. Sessions expire by themselves.
  Task<Status> TearDown() override {
    if (!ready_) co_return Ok();
    ConsulClient client(shared_.target, teardowns_++ % shared_.target.endpoints.size());
    for (auto& folders = shared_.folders; !folders.empty(); folders.erase(folders.begin()))
      COT_CO_TRY(co_await client.Change("DELETE", client.PathOf(*folders.begin()), "recurse"));
    COT_CO_TRY(co_await client.Change("DELETE", client.PathOf(""), "recurse"));
    co_return Ok();
  }

 private:
  /// Uses each permission that the workload needs.
  Task<Status> Probe(std::size_t endpoint) {
    ConsulClient client(shared_.target, endpoint);
    COT_CO_TRY(co_await client.Change("DELETE", client.PathOf(""), "recurse"));
    COT_CO_TRY(co_await client.Query(client.PathOf("probe")));
    if constexpr (std::is_same_v<ConnectionType, ConsulSessionConnection>) {
      ConsulSessionConnection connection(shared_, endpoint);
      for (const char* const f : {"grant", "revoke"}) {
        check::Call call = LeaseCall(f, 0);
        COT_CO_TRY(co_await connection.Execute(&call));
      }
    }
    co_return Ok();
  }

  ConsulShared shared_;
  bool ready_ = false;
  std::size_t teardowns_ = 0;
};

bool ServesConsul(const Subject& subject) { return subject.promise.name == mesh::kMeshKeyspace; }

Workload ConsulRegisters(const Target& target) {
  Workload workload =
      RegisterWorkload(std::make_unique<ConsulDriver<ConsulRegisterConnection>>(target),
                       {.level = target.keyspace ? "linearizable" : LevelOf(target), .cas = true});
  workload.clients = std::max(workload.clients, target.endpoints.size());
  return workload;
}

Workload ConsulLocks(const Target& target) {
  return LockWorkload(std::make_unique<ConsulDriver<ConsulSessionConnection>>(target));
}

Workload ConsulSessions(const Target& target) {
  return LeaseWorkload(std::make_unique<ConsulDriver<ConsulSessionConnection>>(target, "delete"));
}

Workload ConsulWatches(const Target& target) {
  return WatchWorkload(std::make_unique<ConsulDriver<ConsulWatchConnection>>(target),
                       check::WatchDelivery::kStates);
}

}  // namespace

std::vector<WorkloadType> ConsulWorkloads() {
  const auto type = [](std::string_view name, std::string_view summary,
                       Workload (*create)(const Target&)) {
    return WorkloadType{.name = name,
                        .summary = summary,
                        .door = "consul",
                        .peer = "consul",
                        .scratch_keyspace = false,
                        .applies = ServesConsul,
                        .create = create};
  };
  return {
      type("consul-register",
           "Reads, writes and check-and-set of keys; detects stale reads and lost writes.",
           ConsulRegisters),
      type("consul-lock",
           "Acquire and release; detects two holders, lost locks and lock indexes that do not "
           "ascend.",
           ConsulLocks),
      type("consul-session",
           "Creates, renews and destroys sessions; detects early and missing expiry.",
           ConsulSessions),
      type("consul-watch",
           "Blocking queries that move between nodes; detects missing keys, stale results and "
           "indexes that go back.",
           ConsulWatches),
  };
}

}  // namespace coterie::verify
