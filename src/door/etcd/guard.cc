// Who may call what. Every call of every client passes here, also those of the JSON gateway; what
// the door's services ask of each other does not.
#include "door/etcd/guard.h"

#include <fmt/format.h>
#include <google/protobuf/arena.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <type_traits>
#include <utility>

#include "door/etcd/services.h"
#include "etcd/auth.pb.h"
#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"

namespace coterie::door::etcd {
namespace {

using google::protobuf::Arena;
using net::GrpcContext;
using net::GrpcReply;
using net::GrpcStatus;
using runtime::Task;

constexpr std::string_view kKeyspace = "main";
constexpr std::string_view kToTheEnd("\0", 1);

// ---- what each method touches

void Flatten(const etcdserverpb::CompactionRequest&, Touched& touched) {
  touched.Write(kToTheEnd, kToTheEnd);  // everybody's history
}
void Flatten(const etcdserverpb::LeaseRevokeRequest& request, Touched& touched) {
  touched.leases.push_back({access::kWrite, request.id()});
}
void Flatten(const etcdserverpb::LeaseTimeToLiveRequest& request, Touched& touched) {
  touched.leases.push_back({access::kRead, request.id()});
}

/// Who stands in a line for a name reads and writes below it.
void StandInLine(const std::string& name, std::int64_t lease, Touched& touched) {
  const std::string_view begin = touched.texts.emplace_back(name + '/');
  const std::string_view end = touched.texts.emplace_back(name + static_cast<char>('/' + 1));
  touched.Read(begin, end);
  if (lease < 0) return;  // only looks
  touched.Write(begin, end);
  if (lease != 0) touched.leases.push_back({access::kWrite, lease});
}
constexpr std::int64_t kOnlyLooks = -1;

void Flatten(const v3lockpb::LockRequest& request, Touched& touched) {
  StandInLine(request.name(), std::max<std::int64_t>(request.lease(), 0), touched);
}
void Flatten(const v3lockpb::UnlockRequest& request, Touched& touched) {
  touched.Write(request.key());
}
void Flatten(const v3electionpb::CampaignRequest& request, Touched& touched) {
  StandInLine(request.name(), std::max<std::int64_t>(request.lease(), 0), touched);
}
void Flatten(const v3electionpb::ProclaimRequest& request, Touched& touched) {
  touched.Read(request.leader().key());
  touched.Write(request.leader().key());
  const std::int64_t lease = request.leader().lease();
  if (lease != 0) touched.leases.push_back({access::kWrite, lease});
}
void Flatten(const v3electionpb::ResignRequest& request, Touched& touched) {
  touched.Read(request.leader().key());
  touched.Write(request.leader().key());
}
void Flatten(const v3electionpb::LeaderRequest& request, Touched& touched) {
  StandInLine(request.name(), kOnlyLooks, touched);
}

/// False: it is not the method's message.
template <class Request>
bool FlattenBytes(std::string_view bytes, Arena& arena, Touched& touched) {
  auto& request = *Arena::CreateMessage<Request>(&arena);
  if (!Decode(bytes, request)) return false;
  Flatten(request, touched);
  return true;
}

// ---- who may call it

/// What is about the caller itself is told to it.
bool IsOwnUser(const access::Users&, const node::Identity& identity, std::string_view bytes) {
  etcdserverpb::AuthUserGetRequest request;
  return Decode(bytes, request) && request.name() == identity.user;
}
bool IsOwnRole(const access::Users& users, const node::Identity& identity, std::string_view bytes) {
  etcdserverpb::AuthRoleGetRequest request;
  const access::User* const user = users.Find(identity.user);
  return Decode(bytes, request) && user != nullptr && user->roles.contains(request.role());
}
bool IsAlarmList(const access::Users&, const node::Identity&, std::string_view bytes) {
  etcdserverpb::AlarmRequest request;
  return Decode(bytes, request) && request.action() == etcdserverpb::AlarmRequest::GET;
}

enum class Need : std::uint8_t {
  kNothing,  ///< or it asks by itself
  kUser,
  kKeys,  ///< grants to what it touches
  kRoot,  ///< the whole cluster, unless `own` says that it is the caller's
};
struct Rule {
  std::string_view method;
  Need need;
  bool (*flatten)(std::string_view bytes, Arena& arena, Touched& touched) = nullptr;
  bool (*own)(const access::Users&, const node::Identity&, std::string_view bytes) = nullptr;
  bool looks = false;  ///< it changes nothing; where there is `flatten`, that says so
};
constexpr bool kLooks = true;

using namespace etcdserverpb;  // the table names many of its messages
constexpr Rule kRules[] = {
    {"/etcdserverpb.KV/Range", Need::kKeys, FlattenBytes<RangeRequest>},
    {"/etcdserverpb.KV/RangeStream", Need::kKeys, FlattenBytes<RangeRequest>},
    {"/etcdserverpb.KV/Put", Need::kKeys, FlattenBytes<PutRequest>},
    {"/etcdserverpb.KV/DeleteRange", Need::kKeys, FlattenBytes<DeleteRangeRequest>},
    {"/etcdserverpb.KV/Txn", Need::kKeys, FlattenBytes<TxnRequest>},
    {"/etcdserverpb.KV/Compact", Need::kKeys, FlattenBytes<CompactionRequest>},
    {"/etcdserverpb.Watch/Watch", Need::kNothing},  // each of its watchers is asked about
    {"/etcdserverpb.Lease/LeaseGrant", Need::kUser},
    {"/etcdserverpb.Lease/LeaseKeepAlive", Need::kUser},
    {"/etcdserverpb.Lease/LeaseLeases", Need::kUser, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Lease/LeaseRevoke", Need::kKeys, FlattenBytes<LeaseRevokeRequest>},
    {"/etcdserverpb.Lease/LeaseTimeToLive", Need::kKeys, FlattenBytes<LeaseTimeToLiveRequest>},
    {"/etcdserverpb.Cluster/MemberList", Need::kUser, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Cluster/MemberAdd", Need::kRoot},
    {"/etcdserverpb.Cluster/MemberRemove", Need::kRoot},
    {"/etcdserverpb.Cluster/MemberUpdate", Need::kRoot},
    {"/etcdserverpb.Cluster/MemberPromote", Need::kRoot},
    {"/etcdserverpb.Maintenance/Status", Need::kUser, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Maintenance/Alarm", Need::kRoot, nullptr, IsAlarmList},
    {"/etcdserverpb.Maintenance/Hash", Need::kRoot, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Maintenance/HashKV", Need::kRoot, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Maintenance/Defragment", Need::kRoot},
    {"/etcdserverpb.Maintenance/MoveLeader", Need::kRoot},
    {"/etcdserverpb.Maintenance/Downgrade", Need::kRoot},
    {"/etcdserverpb.Maintenance/Snapshot", Need::kRoot, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Auth/Authenticate", Need::kNothing},
    {"/etcdserverpb.Auth/AuthEnable", Need::kRoot},
    {"/etcdserverpb.Auth/AuthDisable", Need::kRoot},
    {"/etcdserverpb.Auth/AuthStatus", Need::kRoot, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Auth/UserAdd", Need::kRoot},
    {"/etcdserverpb.Auth/UserGet", Need::kRoot, nullptr, IsOwnUser, kLooks},
    {"/etcdserverpb.Auth/UserList", Need::kRoot, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Auth/UserDelete", Need::kRoot},
    {"/etcdserverpb.Auth/UserChangePassword", Need::kRoot},
    {"/etcdserverpb.Auth/UserGrantRole", Need::kRoot},
    {"/etcdserverpb.Auth/UserRevokeRole", Need::kRoot},
    {"/etcdserverpb.Auth/RoleAdd", Need::kRoot},
    {"/etcdserverpb.Auth/RoleGet", Need::kRoot, nullptr, IsOwnRole, kLooks},
    {"/etcdserverpb.Auth/RoleList", Need::kRoot, nullptr, nullptr, kLooks},
    {"/etcdserverpb.Auth/RoleDelete", Need::kRoot},
    {"/etcdserverpb.Auth/RoleGrantPermission", Need::kRoot},
    {"/etcdserverpb.Auth/RoleRevokePermission", Need::kRoot},
    {"/grpc.health.v1.Health/Check", Need::kNothing},
    {"/grpc.health.v1.Health/Watch", Need::kNothing},
    {"/grpc.health.v1.Health/List", Need::kNothing},
    {"/v3lockpb.Lock/Lock", Need::kKeys, FlattenBytes<v3lockpb::LockRequest>},
    {"/v3lockpb.Lock/Unlock", Need::kKeys, FlattenBytes<v3lockpb::UnlockRequest>},
    {"/v3electionpb.Election/Campaign", Need::kKeys, FlattenBytes<v3electionpb::CampaignRequest>},
    {"/v3electionpb.Election/Proclaim", Need::kKeys, FlattenBytes<v3electionpb::ProclaimRequest>},
    {"/v3electionpb.Election/Leader", Need::kKeys, FlattenBytes<v3electionpb::LeaderRequest>},
    {"/v3electionpb.Election/Observe", Need::kKeys, FlattenBytes<v3electionpb::LeaderRequest>},
    {"/v3electionpb.Election/Resign", Need::kKeys, FlattenBytes<v3electionpb::ResignRequest>},
};

bool Allows(const access::Rights& rights, access::Access access, std::string_view key,
            std::string_view range_end) {
  if (range_end.empty()) return rights.AllowsKey(access, kKeyspace, key);
  const std::string_view end = range_end == kToTheEnd ? std::string_view() : range_end;
  return rights.AllowsRange(access, kKeyspace, key, end);
}

/// Whether an identity may be served by this door at all: its rights, or why not.
std::expected<const access::Rights*, GrpcStatus> RightsAt(Shared& shared,
                                                          const node::Identity& identity) {
  node::AccessControl& access = *shared.options.access;
  const access::Rights* const rights = access.RightsOf(identity);
  if (rights == nullptr) return std::unexpected(StatusOf(EtcdError::kInvalidAuthToken));
  // Who may use some of Redis's commands only is known to that door.
  if (!access.RedisRulesOf(identity).empty())
    return std::unexpected(StatusOf(EtcdError::kPermissionDenied));
  return rights;
}

bool Changes(const Touched& touched) {
  const auto changes = [](const auto& one) { return one.access != access::kRead; };
  return std::ranges::any_of(touched.keys, changes) || std::ranges::any_of(touched.leases, changes);
}

/// Where this node is cut off, whoever only looks is served by what is known of users.
std::optional<GrpcStatus> RefusalOfChange(Shared& shared, const Rule& rule,
                                          const std::string& bytes) {
  const Status current = shared.options.access->Current();
  if (current) return std::nullopt;
  Arena arena;
  Touched touched;
  const bool looks = rule.flatten == nullptr
                         ? rule.looks
                         : rule.flatten(bytes, arena, touched) && !Changes(touched);
  return looks ? std::nullopt : std::optional(StatusOf(current.error()));
}

/// Why the user may not touch the keys that the lease has in this replica's state.
Task<std::optional<GrpcStatus>> RefusalOfLease(Shared* shared, node::Identity identity,
                                               Touched::Lease lease) {
  const auto before = RightsAt(*shared, identity);
  if (before && (*before)->root()) co_return std::nullopt;
  const auto known = co_await shared->keyspace.FindLease(lease.id, /*with_keys=*/true);
  if (!known) co_return StatusOf(known.error());
  const auto rights = RightsAt(*shared, identity);
  if (!rights) co_return rights.error();
  const bool all = !*known || std::ranges::all_of((*known)->keys, [&](const std::string& key) {
    return Allows(**rights, lease.access, key, {});
  });
  if (all) co_return std::nullopt;
  co_return StatusOf(EtcdError::kPermissionDenied);
}

/// Why the call is not run. All outlive it.
Task<std::optional<GrpcStatus>> Check(Shared* shared, const Rule* rule, const GrpcContext* context,
                                      const node::Identity* identity, const std::string* bytes) {
  auto rights = RightsAt(*shared, *identity);
  if (!rights) co_return std::move(rights.error());
  if (auto refusal = RefusalOfChange(*shared, *rule, *bytes)) co_return refusal;
  if (rule->need == Need::kUser || (*rights)->root()) co_return std::nullopt;
  if (rule->need == Need::kRoot) {
    const bool own =
        rule->own != nullptr && rule->own(shared->options.access->users(), *identity, *bytes);
    if (own || (*rights)->administers()) co_return std::nullopt;
    co_return StatusOf(EtcdError::kPermissionDenied);
  }
  Arena arena;
  Touched touched;
  if (!rule->flatten(*bytes, arena, touched)) co_return MalformedRequest("request");
  if (!touched.leases.empty()) {
    // Keys that were attached before this call count.
    auto failure = co_await Barrier(*shared, PatienceOf(*shared, *context));
    if (failure) co_return failure;
  }
  auto denied = RefusalOf(*shared, *identity, touched);
  for (const Touched::Lease& lease : touched.leases) {
    if (!denied) denied = co_await RefusalOfLease(shared, *identity, lease);
  }
  co_return denied;
}

/// What a request says, but for passwords.
std::string TextOf(const Rule& rule, const std::string& bytes) {
  std::string name(rule.method.substr(1));
  std::ranges::replace(name, '/', '.');
  const auto* const method =
      google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  if (method == nullptr) return "";
  Arena arena;
  google::protobuf::Message* const message = google::protobuf::MessageFactory::generated_factory()
                                                 ->GetPrototype(method->input_type())
                                                 ->New(&arena);
  if (!message->ParseFromString(bytes)) return "";
  for (const char* secret : {"password", "hashedPassword"}) {
    const auto* const field = method->input_type()->FindFieldByName(secret);
    if (field != nullptr) message->GetReflection()->ClearField(message, field);
  }
  return message->ShortDebugString();
}

void Note(const Shared& shared, const Rule& rule, const GrpcContext& context, std::string_view user,
          const std::string& request, const GrpcStatus& outcome) {
  const bool refused = outcome.code == net::GrpcCode::kPermissionDenied ||
                       outcome.code == net::GrpcCode::kUnauthenticated;
  if (rule.need != Need::kRoot && !refused) return;
  const std::string_view method = rule.method.substr(rule.method.rfind('/') + 1);
  shared.options.access->audit().Note({.door = "etcd",
                                       .client = context.client,
                                       .user = user,
                                       .action = method,
                                       .object = request,
                                       .outcome = outcome.message.empty() ? "ok" : outcome.message,
                                       .refused = refused});
}

/// Runs `next` if the call may be made; its answer, or the refusal. `next` gets the context with
/// the user's name in it.
template <class Answer, class Next>
Task<Answer> RunGuarded(Shared* shared, const Rule* rule, const GrpcContext* context,
                        const std::string* bytes, Next next) {
  const auto identity = Identify(*shared, *context);
  std::optional<GrpcStatus> refusal;
  if (!identity) {
    refusal = identity.error();
  } else if (const Status within = shared->options.access->AdmitRequest(*identity); !within) {
    refusal = StatusOf(within.error());
  } else {
    refusal = co_await Check(shared, rule, context, &*identity, bytes);
  }
  const std::string user = identity ? identity->user : "";
  const std::string request = rule->need == Need::kRoot ? TextOf(*rule, *bytes) : "";
  if (refusal) {
    Note(*shared, *rule, *context, user, request, *refusal);
    if constexpr (std::is_same_v<Answer, GrpcReply>) {
      co_return std::unexpected(std::move(*refusal));
    } else {
      co_return std::move(*refusal);
    }
  }
  GrpcContext known = *context;
  known.user = user;
  Answer answer = co_await next(known);
  if constexpr (std::is_same_v<Answer, GrpcReply>) {
    Note(*shared, *rule, *context, user, request, answer ? GrpcStatus{} : answer.error());
  } else {
    Note(*shared, *rule, *context, user, request, answer);
  }
  co_return answer;
}

Task<GrpcReply> GuardUnary(Shared* shared, const Rule* rule, const net::UnaryHandler* handler,
                           const GrpcContext* context, std::string bytes) {
  GrpcReply reply = co_await RunGuarded<GrpcReply>(
      shared, rule, context, &bytes,
      [&](const GrpcContext& known) { return (*handler)(known, std::move(bytes)); });
  co_return reply;
}

/// A call whose first message has been looked at.
class BegunCall final : public net::GrpcStream {
 public:
  BegunCall(net::GrpcStream& stream, const GrpcContext& context, std::optional<std::string> first)
      : stream_(stream), context_(context), first_(std::move(first)) {}
  const GrpcContext& context() const override { return context_; }
  Task<std::optional<std::string>> Receive() override {
    if (first_) return Held(std::exchange(first_, std::nullopt));
    return stream_.Receive();
  }
  Task<void> Send(std::string message) override { return stream_.Send(std::move(message)); }
  Task<std::size_t> Room() override { return stream_.Room(); }
  std::size_t buffered() const override { return stream_.buffered(); }

 private:
  static Task<std::optional<std::string>> Held(std::optional<std::string> message) {
    co_return message;
  }
  net::GrpcStream& stream_;
  const GrpcContext& context_;
  std::optional<std::string> first_;
};

Task<GrpcStatus> GuardStream(Shared* shared, const Rule* rule, const net::StreamHandler* handler,
                             net::GrpcStream* stream) {
  // Those that touch keys have one request, and it comes first.
  std::optional<std::string> first;
  if (rule->flatten != nullptr) first = co_await stream->Receive();
  const std::string looked_at = first.value_or("");
  std::optional<BegunCall> begun;
  GrpcStatus status = co_await RunGuarded<GrpcStatus>(
      shared, rule, &stream->context(), &looked_at, [&](const GrpcContext& known) {
        return (*handler)(begun.emplace(*stream, known, std::move(first)));
      });
  co_return status;
}

/// What is refused for want of agreement says so, too, if more is wrong with this node: it may have
/// been removed. Streams keep etcd's own words: its clients compare them there.
Task<GrpcReply> NameCondition(Shared* shared, Task<GrpcReply> call) {
  GrpcReply reply = co_await std::move(call);
  if (reply || reply.error().code != net::GrpcCode::kUnavailable) co_return reply;
  const auto condition = CriticalCondition(*shared);
  if (condition) reply.error().message += fmt::format(" ({})", *condition);
  co_return reply;
}

Task<net::HttpResponse> NotForStrangers() {
  co_return net::HttpResponse{.status = 401, .body = "a user's token is needed\n"};
}

}  // namespace

std::expected<node::Identity, GrpcStatus> Identify(const Shared& shared,
                                                   const GrpcContext& context) {
  node::AccessControl& access = *shared.options.access;
  std::string_view token = context.Header("token");
  if (token.empty()) token = context.Header("authorization");
  if (constexpr std::string_view kBearer = "Bearer "; token.starts_with(kBearer))
    token.remove_prefix(kBearer.size());
  if (!token.empty()) {
    if (auto known = access.ByToken(token)) return std::move(*known);
    return Refuse(EtcdError::kInvalidAuthToken);
  }
  if (auto known = access.ByCertificate(context.certificate)) return std::move(*known);
  return Refuse(EtcdError::kUserEmpty);
}

std::optional<GrpcStatus> RefusalOf(Shared& shared, const node::Identity& identity,
                                    const Touched& touched) {
  const auto rights = RightsAt(shared, identity);
  if (!rights) return rights.error();
  const bool all = std::ranges::all_of(touched.keys, [&](const Touched::Keys& keys) {
    return Allows(**rights, keys.access, keys.key, keys.range_end);
  });
  if (all) return std::nullopt;
  return StatusOf(EtcdError::kPermissionDenied);
}

WaitingCaller::WaitingCaller(Shared& shared, const GrpcContext& context)
    : shared_(shared), context_(context) {
  if (!IsGuarded(shared)) return;
  if (auto known = Identify(shared, context)) identity_ = std::move(*known);
}

std::optional<GrpcStatus> WaitingCaller::RefusalOfQueue(const std::string& name,
                                                        bool writes) const {
  if (!IsGuarded(shared_)) return std::nullopt;
  Touched touched;
  StandInLine(name, writes ? 0 : kOnlyLooks, touched);
  if (identity_) return RefusalOf(shared_, *identity_, touched);
  const auto known = Identify(shared_, context_);  // authentication was enabled during the call
  return known ? RefusalOf(shared_, *known, touched) : known.error();
}

net::GrpcMethods Guarded(Shared& shared, const net::GrpcMethods& methods) {
  net::GrpcMethods guarded;
  for (const Rule& rule : kRules) {
    const std::string path(rule.method);
    if (const net::UnaryHandler* const handler = methods.FindUnary(path)) {
      guarded.Unary(path, [&shared, &rule, handler](const GrpcContext& context, std::string bytes) {
        const bool open = rule.need == Need::kNothing || !IsGuarded(shared);
        Task<GrpcReply> call =
            open ? (*handler)(context, std::move(bytes))
                 : GuardUnary(&shared, &rule, handler, &context, std::move(bytes));
        if (shared.keyspace.world().conditions().critical() == nullptr) return call;
        return NameCondition(&shared, std::move(call));
      });
      continue;
    }
    const net::StreamHandler* const handler = methods.FindStreaming(path);
    COT_ASSERT(handler != nullptr);
    guarded.Streaming(path, [&shared, &rule, handler](net::GrpcStream& stream) {
      if (rule.need == Need::kNothing || !IsGuarded(shared)) return (*handler)(stream);
      return GuardStream(&shared, &rule, handler, &stream);
    });
  }
  return guarded;
}

net::HttpHandler Guarded(Shared& shared, net::HttpHandler pages) {
  return [&shared, pages = std::move(pages)](net::HttpRequest request) {
    // The gateway's calls are asked about as all others; a version is no secret.
    const bool open = !IsGuarded(shared) || !shared.options.access->users().closed_metrics ||
                      IsGatewayPath(request.path) || request.path == "/version";
    if (open) return pages(std::move(request));
    const GrpcContext context{
        .headers = &request.headers, .client = request.client, .certificate = request.certificate};
    const auto identity = Identify(shared, context);
    if (identity && RightsAt(shared, *identity)) return pages(std::move(request));
    return NotForStrangers();
  };
}

std::string WatchText(const GrpcStatus& status) {
  return fmt::format("rpc error: code = {} desc = {}", NameOf(status.code), status.message);
}

}  // namespace coterie::door::etcd
