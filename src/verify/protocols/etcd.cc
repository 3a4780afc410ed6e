#include "verify/protocols/etcd.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include "etcd/lock.pb.h"
#include "etcd/rpc.pb.h"
#include "verify/protocols/etcd_client.h"
#include "verify/protocols/scratch_keys.h"
#include "verify/workloads/leases.h"
#include "verify/workloads/levels.h"
#include "verify/workloads/locks.h"
#include "verify/workloads/registers.h"
#include "verify/workloads/watches.h"

namespace coterie::verify {
namespace {

constexpr std::string_view kEtcdRange = "/etcdserverpb.KV/Range";
constexpr std::string_view kEtcdPut = "/etcdserverpb.KV/Put";
// Watched keys are overwritten, so a server that sends only a key's latest change loses events.
constexpr std::int64_t kEtcdWatchedKeys = 4;
constexpr std::size_t kEtcdEventsOfCallMax = 10'000;

/// What the connections of one workload share.
struct EtcdShared {
  const Target& target;
  std::string token{};
  std::int64_t start_revision = 0;
  std::map<std::int64_t, std::int64_t> lease_ids{};  ///< by the lease's number in the trace
};

/// Requires: `prefix` ends with a slash.
template <class Request>
Request EtcdPrefixRequest(const std::string& prefix) {
  Request request;
  request.set_key(prefix);
  request.set_range_end(prefix.substr(0, prefix.size() - 1) + '0');
  return request;
}

class EtcdConnection : public Connection {
 public:
  EtcdConnection(EtcdShared& shared, std::unique_ptr<EtcdClient> client)
      : shared_(shared), client_(std::move(client)) {}

 protected:
  EtcdShared& shared() { return shared_; }
  EtcdClient& client() { return *client_; }
  Instant Now() const { return shared_.target.world->Now(); }
  std::string KeyOf(const check::Action& action) const {
    return ScratchKey(shared_.target, action.key);
  }

  etcdserverpb::PutRequest PutOf(const check::Action& action) const {
    etcdserverpb::PutRequest request;
    request.set_key(KeyOf(action));
    request.set_value(std::to_string(action.value.value_or(0)));
    return request;
  }

  Task<Result<std::optional<std::int64_t>>> Get(std::string key) {
    etcdserverpb::RangeRequest request;
    request.set_key(std::move(key));
    COT_CO_ASSIGN(const auto response,
                  co_await client_->Call<etcdserverpb::RangeResponse>(kEtcdRange, request));
    if (response.kvs().empty()) co_return std::nullopt;
    co_return StoredNumber(response.kvs(0).value());
  }

 private:
  EtcdShared& shared_;
  const std::unique_ptr<EtcdClient> client_;
};

class EtcdRegisterConnection final : public EtcdConnection {
 public:
  using EtcdConnection::EtcdConnection;

  Task<Status> Execute(check::Call* call) override {
    check::Action& action = call->actions[0];
    if (action.f == "read") {
      COT_CO_ASSIGN(action.value, co_await Get(KeyOf(action)));
    } else if (action.f == "write") {
      etcdserverpb::PutRequest request = PutOf(action);
      request.set_prev_kv(action.value.value_or(0) % 2 == 0);
      COT_CO_ASSIGN(const auto response,
                    co_await client().Call<etcdserverpb::PutResponse>(kEtcdPut, request));
      if (request.prev_kv())
        action.position = response.has_prev_kv() ? StoredNumber(response.prev_kv().value()) : 0;
    } else {
      COT_CO_ASSIGN(const auto response, co_await client().Call<etcdserverpb::TxnResponse>(
                                             "/etcdserverpb.KV/Txn", CompareAndSet(action)));
      action.position = response.succeeded() ? 1 : 0;
    }
    co_return Ok();
  }

 private:
  etcdserverpb::TxnRequest CompareAndSet(const check::Action& action) const {
    etcdserverpb::TxnRequest request;
    etcdserverpb::Compare& compare = *request.add_compare();
    compare.set_key(KeyOf(action));
    if (action.values.empty()) {
      compare.set_version(0);
    } else {
      compare.set_target(etcdserverpb::Compare::VALUE);
      compare.set_value(std::to_string(action.values[0]));
    }
    *request.add_success()->mutable_request_put() = PutOf(action);
    return request;
  }
};

/// Leases, and the locks that are held under them.
class EtcdLeaseConnection final : public EtcdConnection {
 public:
  using EtcdConnection::EtcdConnection;

  Task<Status> Execute(check::Call* call) override {
    check::Action* const action = call->actions.data();
    if (action->f == "grant") return Grant(call);
    if (action->f == "attach") return Attach(action);
    if (action->f == "renew") return Renew(action);
    if (action->f == "read") return Read(action);
    if (action->f == "acquire") return Acquire(call);
    return action->f == "release" ? Release(action) : Revoke(action);
  }

 private:
  std::int64_t& IdOf(const check::Action& action) {
    return shared().lease_ids[action.value.value_or(0)];
  }
  static void Found(check::Action* action) { action->values = {action->value.value_or(0)}; }

  Task<Status> Grant(check::Call* call) {
    check::Action* const action = call->actions.data();
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(kVerifyLeaseTtl / 1s);
    COT_CO_ASSIGN(const auto response, co_await client().Call<etcdserverpb::LeaseGrantResponse>(
                                           "/etcdserverpb.Lease/LeaseGrant", request));
    if (response.id() == 0 || response.ttl() <= 0 || response.ttl() > INT32_MAX)
      co_return FailUnknown(ErrorCode::kMalformed, "the lease has no valid ID and TTL");
    if (response.ttl() < request.ttl())
      call->wrong_reply =
          fmt::format("A lease got a TTL of {} s instead of {} s.", response.ttl(), request.ttl());
    IdOf(*action) = response.id();
    action->position = response.ttl() * 1000;
    co_return Ok();
  }

  Task<Status> Attach(check::Action* action) {
    etcdserverpb::PutRequest request = PutOf(*action);
    request.set_lease(IdOf(*action));
    const auto response = co_await client().Call<etcdserverpb::PutResponse>(kEtcdPut, request);
    if (response) Found(action);
    if (response || response.error().code == ErrorCode::kLeaseNotFound) co_return Ok();
    co_return std::unexpected(response.error());
  }

  Task<Status> Renew(check::Action* action) {
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(IdOf(*action));
    const auto stream = client().Open("/etcdserverpb.Lease/LeaseKeepAlive");
    co_await stream->Send(request.SerializeAsString());
    COT_CO_ASSIGN(const auto response,
                  co_await client().Receive<etcdserverpb::LeaseKeepAliveResponse>(
                      stream.get(), Now() + kRequestTimeout));
    if (response.ttl() > 0) Found(action);
    co_return Ok();
  }

  Task<Status> Read(check::Action* action) {
    COT_CO_ASSIGN(const auto value, co_await Get(KeyOf(*action)));
    if (value) action->values = {*value};
    co_return Ok();
  }

  Task<Status> Revoke(check::Action* action) {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(IdOf(*action));
    const auto response = co_await client().Call<etcdserverpb::LeaseRevokeResponse>(
        "/etcdserverpb.Lease/LeaseRevoke", request);
    if (!response && response.error().code != ErrorCode::kLeaseNotFound)
      co_return std::unexpected(response.error());
    shared().lease_ids.erase(action->value.value_or(0));
    co_return Ok();
  }

  /// The oldest key below a lock's name holds it, and its creation revision is the fencing token.
  /// nullopt: that is not this connection's key.
  Task<Result<std::optional<std::int64_t>>> OwnToken(std::string name) {
    auto request = EtcdPrefixRequest<etcdserverpb::RangeRequest>(name + '/');
    request.set_sort_target(etcdserverpb::RangeRequest::CREATE);
    request.set_sort_order(etcdserverpb::RangeRequest::ASCEND);
    request.set_limit(1);
    COT_CO_ASSIGN(const auto response,
                  co_await client().Call<etcdserverpb::RangeResponse>(kEtcdRange, request));
    if (response.kvs().empty() || response.kvs(0).key() != lock_key_) co_return std::nullopt;
    co_return response.kvs(0).create_revision();
  }

  // Locking takes several steps at the server, so no error proves that nothing was applied.
  Task<Status> Acquire(check::Call* call) {
    check::Action& action = call->actions[0];
    v3lockpb::LockRequest request;
    request.set_name(KeyOf(action));
    request.set_lease(IdOf(action));
    const Instant began = Now();
    const auto locked = co_await client().Call<v3lockpb::LockResponse>("/v3lockpb.Lock/Lock",
                                                                       request, kVerifyLockWait);
    if (!locked && Now() - began < kVerifyLockWait * 9 / 10)
      co_return FailUnknown(locked.error().code, locked.error().message);
    if (locked && !locked->key().starts_with(request.name() + '/'))
      co_return FailUnknown(ErrorCode::kMalformed, "the lock's key is not below its name");
    lock_key_ = locked ? locked->key() : "";
    // After a timeout, this read distinguishes a lock that is taken from a node that is cut off.
    const auto token = co_await OwnToken(request.name());
    if (!token) co_return FailUnknown(token.error().code, token.error().message);
    action.position = *token;
    call->rejected = !locked;
    if (!locked) co_return FailUnknown(ErrorCode::kLocked, "another client kept the lock");
    co_return Ok();
  }

  Task<Status> Release(check::Action* action) {
    COT_CO_ASSIGN(const auto token, co_await OwnToken(KeyOf(*action)));
    if (token) Found(action);
    v3lockpb::UnlockRequest request;
    request.set_key(lock_key_);
    COT_CO_TRY(co_await client().Call<v3lockpb::UnlockResponse>("/v3lockpb.Lock/Unlock", request));
    co_return Ok();
  }

  std::string lock_key_;  // of the last acquisition
};

class EtcdWatchConnection final : public EtcdConnection {
 public:
  using EtcdConnection::EtcdConnection;

  Task<Status> Execute(check::Call* call) override {
    check::Action* const action = call->actions.data();
    return action->f == "put" ? Put(action) : Watch(action);
  }

 private:
  Task<Status> Put(check::Action* action) {
    etcdserverpb::PutRequest request = PutOf(*action);
    request.set_key(
        fmt::format("{}/{}", request.key(), action->value.value_or(0) % kEtcdWatchedKeys));
    COT_CO_ASSIGN(const auto response,
                  co_await client().Call<etcdserverpb::PutResponse>(kEtcdPut, request));
    action->position = response.header().revision();
    co_return Ok();
  }

  /// The stream stays open for as long as each call continues where the previous one ended.
  Task<Status> Watch(check::Action* action) {
    const std::int64_t after = action->value.value_or(0);
    if (stream_ == nullptr || watched_ != action->key || cursor_ != after)
      COT_CO_TRY(co_await Create(action));
    const Instant deadline = Now() + kVerifyWatchWait;
    for (std::size_t responses = 0; responses + action->values.size() < kEtcdEventsOfCallMax;
         ++responses) {
      // After the first event, it takes only those that have already arrived.
      const auto response = co_await Next(action->values.empty() ? deadline : Now());
      if (!response && response.error().code != ErrorCode::kTimedOut) {
        stream_.reset();
        if (action->values.empty()) co_return std::unexpected(response.error());
      }
      if (!response) break;
      for (const mvccpb::Event& event : response->events()) {
        action->values.push_back(StoredNumber(event.kv().value()));
        action->positions.push_back(event.kv().mod_revision());
        cursor_ = std::max(cursor_, event.kv().mod_revision());
      }
    }
    action->position = cursor_;
    co_return Ok();
  }

  Task<Status> Create(const check::Action* action) {
    watched_ = action->key;
    cursor_ = action->value.value_or(0);
    etcdserverpb::WatchRequest request;
    *request.mutable_create_request() =
        EtcdPrefixRequest<etcdserverpb::WatchCreateRequest>(KeyOf(*action) + '/');
    const std::int64_t after = cursor_ == 0 ? shared().start_revision : cursor_;
    request.mutable_create_request()->set_start_revision(std::min(after, INT64_MAX - 1) + 1);
    stream_ = client().Open("/etcdserverpb.Watch/Watch");
    co_await stream_->Send(request.SerializeAsString());
    COT_CO_ASSIGN(const auto response, co_await Next(Now() + kRequestTimeout));
    if (!response.created())
      co_return FailUnknown(ErrorCode::kMalformed, "the watch's first response is not `created`");
    co_return Ok();
  }

  Task<Result<etcdserverpb::WatchResponse>> Next(Instant deadline) {
    COT_CO_ASSIGN(auto response,
                  co_await client().Receive<etcdserverpb::WatchResponse>(stream_.get(), deadline));
    if (response.compact_revision() != 0)
      co_return Fail(ErrorCode::kCompacted, "the watch's revision has been compacted");
    if (!response.canceled()) co_return response;
    if (response.cancel_reason().contains("invalid auth token")) shared().token.clear();
    co_return EtcdFailure({net::GrpcCode::kCancelled, response.cancel_reason()});
  }

  std::unique_ptr<net::GrpcClientStream> stream_;
  std::string watched_;
  std::int64_t cursor_ = 0;
};

template <class ConnectionType>
class EtcdDriver final : public Driver {
 public:
  explicit EtcdDriver(const Target& target) : shared_{target} {}

  Task<Status> SetUp() override {
    const auto probe = [this](std::size_t endpoint) { return DeleteKeys(endpoint); };
    COT_CO_TRY(co_await ProbeEndpoints(&shared_.target, probe));
    ready_ = true;
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    COT_CO_ASSIGN(auto client,
                  co_await EtcdClient::Connect(&shared_.target, endpoint, &shared_.token));
    co_return std::make_unique<ConnectionType>(shared_, std::move(client));
  }

  // The remaining leases expire by themselves.
  Task<Status> TearDown() override {
    if (!ready_) co_return Ok();
    co_return co_await DeleteKeys(teardowns_++ % shared_.target.endpoints.size());
  }

 private:
  /// With `prev_kv` it needs both permissions, so SetUp finds a missing one.
  Task<Status> DeleteKeys(std::size_t endpoint) {
    COT_CO_ASSIGN(const auto client,
                  co_await EtcdClient::Connect(&shared_.target, endpoint, &shared_.token));
    auto request =
        EtcdPrefixRequest<etcdserverpb::DeleteRangeRequest>(ScratchKey(shared_.target, ""));
    request.set_prev_kv(!ready_);
    COT_CO_ASSIGN(const auto response,
                  co_await client->template Call<etcdserverpb::DeleteRangeResponse>(
                      "/etcdserverpb.KV/DeleteRange", request));
    shared_.start_revision = response.header().revision();
    co_return Ok();
  }

  EtcdShared shared_;
  bool ready_ = false;
  std::size_t teardowns_ = 0;
};

bool ServesEtcd(const Subject& subject) { return subject.promise.name == "main"; }

// A keyspace's default read level does not apply to etcd's clients.
Workload EtcdRegisters(const Target& target) {
  Workload workload =
      RegisterWorkload(std::make_unique<EtcdDriver<EtcdRegisterConnection>>(target),
                       {.level = target.keyspace ? "linearizable" : LevelOf(target), .cas = true});
  workload.clients = std::max(workload.clients, target.endpoints.size());
  return workload;
}

Workload EtcdLocks(const Target& target) {
  return LockWorkload(std::make_unique<EtcdDriver<EtcdLeaseConnection>>(target));
}

Workload EtcdLeases(const Target& target) {
  return LeaseWorkload(std::make_unique<EtcdDriver<EtcdLeaseConnection>>(target));
}

Workload EtcdWatches(const Target& target) {
  return WatchWorkload(std::make_unique<EtcdDriver<EtcdWatchConnection>>(target),
                       check::WatchDelivery::kEvents);
}

}  // namespace

std::vector<WorkloadType> EtcdWorkloads() {
  const auto type = [](std::string_view name, std::string_view summary,
                       Workload (*create)(const Target&)) {
    return WorkloadType{.name = name,
                        .summary = summary,
                        .door = "etcd",
                        .peer = "etcd",
                        .scratch_keyspace = false,
                        .applies = ServesEtcd,
                        .create = create};
  };
  return {
      type("etcd-register", "Range, Put and compare-and-set; detects stale reads and lost writes.",
           EtcdRegisters),
      type(
          "etcd-lock",
          "Lock and Unlock; detects two holders, lost locks and fencing tokens that do not ascend.",
          EtcdLocks),
      type("etcd-lease", "Grants, renewals and revocations; detects early and missing expiry.",
           EtcdLeases),
      type("etcd-watch",
           "Watches that resume on other nodes; detects lost, duplicated and reordered events.",
           EtcdWatches),
  };
}

}  // namespace coterie::verify
