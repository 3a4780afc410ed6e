#include "door/etcd/service.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/unknown_field_set.h>

#include <algorithm>

#include "base/coding.h"
#include "base/utf8.h"

namespace coterie::door::etcd {
namespace {

constexpr int kNoLeaderChecksMax = 3;

}  // namespace

std::string AsUtf8(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const std::size_t length = utf8::CharacterBytes(text);
    if (length == 0) out += "\\x" + Hex(text.substr(0, 1));
    out += text.substr(0, length);
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return out;
}

runtime::Task<void> Turns::Next() {
  while (taken_) co_await free_.Wait();
  taken_ = true;
  struct Leave {
    Turns& owner;
    ~Leave() {
      owner.taken_ = false;
      owner.free_.NotifyAll();
    }
  } leave{*this};
  // By a timer of the next turn, when sockets have been looked at; and behind what has come there,
  // which goes from task to task until it waits for the disk or for another node.
  constexpr int kTasksOfCall = 8;
  co_await runtime::Sleep(executor_, std::chrono::nanoseconds(1));
  for (int i = 0; i < kTasksOfCall; ++i) co_await runtime::Yield(executor_);
}

bool AsksForLeader(const net::GrpcContext& context) {
  return context.Header("hasleader") == "true";
}

std::optional<net::GrpcStatus> Refusal(const Shared& shared, const net::GrpcContext& context) {
  const node::KvStatus status = shared.status();
  if (!utf8::IsValid(context.Header("client-api-version"))) {
    return StatusOf(EtcdError::kInvalidClientApiVersion);
  }
  if (status.leader == NodeId(0) && AsksForLeader(context)) return StatusOf(EtcdError::kNoLeader);
  return std::nullopt;
}

Instant DeadlineOf(const Shared& shared, const net::GrpcContext& context) {
  return std::min(context.deadline, shared.keyspace.world().Now() + shared.options.request_timeout);
}

Patience PatienceOf(const Shared& shared, const net::GrpcContext& context) {
  return {.client_deadline = context.deadline,
          .deadline = DeadlineOf(shared, context),
          .for_leader = context.deadline != Instant::max() && !AsksForLeader(context)};
}

runtime::Task<std::optional<net::GrpcStatus>> Barrier(Shared& shared, Patience patience) {
  const Status ready = co_await shared.keyspace.ReadBarrier(patience.options());
  if (ready) co_return std::nullopt;
  // The client's own deadline is its business; ours is a state that may pass, which clients retry.
  if (ready.error().code != ErrorCode::kTimedOut) co_return StatusOf(ready.error());
  const bool own = patience.client_deadline > patience.deadline;
  co_return StatusOf(own ? EtcdError::kTimedOut : EtcdError::kDeadlineExceeded);
}

void CompleteHeader(etcdserverpb::ResponseHeader& header, const Shared& shared) {
  const node::KvStatus status = shared.status();
  header.set_cluster_id(shared.keyspace.cluster_id());
  header.set_member_id(status.self.value);
  header.set_raft_term(status.term.value);
}

bool HasMistypedField(const google::protobuf::Message& message) {
  const auto& unknown = message.GetReflection()->GetUnknownFields(message);
  for (int i = 0; i < unknown.field_count(); ++i) {
    if (message.GetDescriptor()->FindFieldByNumber(unknown.field(i).number()) != nullptr) {
      return true;
    }
  }
  return false;
}

runtime::Task<net::GrpcReply> Ready(net::GrpcReply reply) { co_return reply; }

net::GrpcStatus MalformedRequest(std::string_view type) {
  return {net::GrpcCode::kInternal,
          "grpc: error unmarshalling request: not a " + std::string(type)};
}

namespace {
runtime::Task<void> CheckForLeader(Shared* shared) {
  int missed = 0;
  do {
    co_await runtime::Sleep(shared->keyspace.world().executor(), shared->options.election_timeout);
    missed = shared->status().leader == NodeId(0) ? missed + 1 : 0;
    if (missed >= kNoLeaderChecksMax) shared->leaderless.NotifyAll();
  } while (shared->leaderless.has_waiters());
}
}  // namespace

runtime::Task<void> EndWithoutLeader(Shared* shared, runtime::Slot<net::GrpcStatus>* done) {
  if (shared->leader_checks.empty()) shared->leader_checks.Spawn(CheckForLeader(shared));
  co_await shared->leaderless.Wait();
  done->Set(StatusOf(EtcdError::kNoLeader));
}

}  // namespace coterie::door::etcd
