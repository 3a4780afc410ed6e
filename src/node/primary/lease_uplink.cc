#include "node/primary/lease_uplink.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "coterie/peer.pb.h"
#include "placement/map_tree.h"

namespace coterie::node {
namespace {

using runtime::Task;

/// A node sends at most so many batches in the time of a lease. Each level of the tree delays a
/// renewal by up to one interval.
constexpr int kBatchesPerLease = 40;
/// A renewal through the tree may take this part of a lease. A direct one is then still in time.
constexpr int kTreeTimeoutPart = 5;
constexpr Duration kDirectAfterFailure = 10s;
/// Nodes with different maps or leaders could forward a request in a cycle.
constexpr std::uint32_t kLeaseHopsMax = 12;

tree::LeaseRequests OneLeaseRequest(NodeId node, std::uint64_t seen) {
  tree::LeaseRequests requests;
  tree::LeaseRequests::Request& request = *requests.add_requests();
  request.set_node(node.value);
  request.set_seen(seen);
  return requests;
}

}  // namespace

struct LeaseUplink::Batch {
  explicit Batch(runtime::Executor& executor) : ended(executor) {}
  tree::LeaseRequests requests;
  std::optional<Result<Grants>> grants;
  runtime::Notification ended;
};

LeaseUplink::LeaseUplink(runtime::World& world, NodeId self, Control& control, Peers& peers,
                         Rulings& rulings, Duration lease)
    : world_(world),
      self_(self),
      control_(control),
      peers_(peers),
      rulings_(rulings),
      lease_(lease),
      upstream_(self, peers) {
  peers.OnCall(Method::kPrimaryLease, [this](NodeId from, std::string body, Instant deadline) {
    return OnRenewal(from, std::move(body), deadline);
  });
  peers.OnCall(Method::kPrimaryLeases, [this](NodeId, std::string body, Instant deadline) {
    return OnBatch(std::move(body), deadline);
  });
}

Task<Result<std::string>> LeaseUplink::Renew(std::uint64_t seen) {
  if (!placement::IsMapFollower(*control_.map(), self_) || world_.Now() < direct_until_) {
    co_return co_await RenewDirectly(seen);
  }
  const Instant deadline = world_.Now() + (lease_ / kTreeTimeoutPart);
  Result<Grants> grants = co_await Enqueue(OneLeaseRequest(self_, seen), deadline);
  if (grants) co_return std::move(grants->front());
  direct_until_ = world_.Now() + kDirectAfterFailure;
  co_return std::unexpected(std::move(grants.error()));
}

Task<Result<std::string>> LeaseUplink::RenewDirectly(std::uint64_t seen) {
  const Instant deadline = world_.Now() + (lease_ / 2);
  const NodeId leader = control_.leader().node;
  if (leader == NodeId()) co_return Fail(ErrorCode::kNoLeader);
  peer::PrimaryLeaseQuestion question;
  question.set_seen(seen);
  std::string body = question.SerializeAsString();
  if (leader == self_) co_return co_await OnRenewal(self_, std::move(body), deadline);
  co_return co_await peers_.Call(leader, Method::kPrimaryLease, std::move(body), deadline);
}

Task<Result<std::string>> LeaseUplink::OnRenewal(NodeId from, std::string body, Instant deadline) {
  peer::PrimaryLeaseQuestion question;
  if (!question.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "lease question");
  COT_CO_ASSIGN(Grants grants,
                co_await rulings_.Confirm(OneLeaseRequest(from, question.seen()), deadline));
  co_return std::move(grants.front());
}

Task<Result<std::string>> LeaseUplink::OnBatch(std::string body, Instant deadline) {
  tree::LeaseRequests requests;
  if (!requests.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "lease requests");
  if (requests.hops() >= kLeaseHopsMax) co_return Fail(ErrorCode::kNoLeader);
  requests.set_hops(requests.hops() + 1);
  COT_CO_ASSIGN(Grants grants, co_await Enqueue(std::move(requests), deadline));
  tree::LeaseGrants reply;
  for (std::string& grant : grants) reply.add_grants(std::move(grant));
  co_return reply.SerializeAsString();
}

Task<Result<LeaseUplink::Grants>> LeaseUplink::Enqueue(tree::LeaseRequests requests,
                                                       Instant deadline) {
  const bool is_first = gathering_ == nullptr;
  if (is_first) gathering_ = std::make_shared<Batch>(world_.executor());
  const std::shared_ptr<Batch> batch = gathering_;
  const int first = batch->requests.requests_size();
  batch->requests.mutable_requests()->MergeFrom(requests.requests());
  batch->requests.set_hops(std::max(batch->requests.hops(), requests.hops()));
  if (is_first) scope_.Spawn(SendBatch(batch));
  while (!batch->grants) {
    const bool notified = co_await batch->ended.WaitUntil(deadline);
    if (!notified && !batch->grants) co_return Fail(ErrorCode::kTimedOut, "a lease's renewal");
  }
  const Result<Grants>& all = *batch->grants;
  if (!all) co_return std::unexpected(all.error());
  co_return Grants(all->begin() + first, all->begin() + first + requests.requests_size());
}

// Batches do not wait for the responses to earlier ones, which may cross data centers.
Task<void> LeaseUplink::SendBatch(std::shared_ptr<Batch> batch) {
  if (next_batch_at_ > world_.Now())
    co_await runtime::SleepUntil(world_.executor(), next_batch_at_);
  next_batch_at_ = world_.Now() + (lease_ / kBatchesPerLease);
  gathering_.reset();
  Result<Grants> grants = co_await Forward(std::move(batch->requests));
  batch->grants = std::move(grants);
  batch->ended.NotifyAll();
}

Task<Result<LeaseUplink::Grants>> LeaseUplink::Forward(tree::LeaseRequests requests) {
  const Instant deadline = world_.Now() + (lease_ / 2);
  NodeId next = control_.leader().node;
  if (next == self_) co_return co_await rulings_.Confirm(std::move(requests), deadline);
  if (placement::IsMapFollower(*control_.map(), self_)) {
    next = upstream_.Choose(*control_.map(), world_.Now());
  }
  if (next == NodeId()) co_return Fail(ErrorCode::kNoLeader);
  Result<std::string> response =
      co_await peers_.Call(next, Method::kPrimaryLeases, requests.SerializeAsString(), deadline);
  if (!response) {
    upstream_.NoteFailure(next, world_.Now());
    co_return std::unexpected(std::move(response.error()));
  }
  tree::LeaseGrants reply;
  if (!reply.ParseFromString(*response) || reply.grants_size() != requests.requests_size()) {
    co_return Fail(ErrorCode::kMalformed, "lease grants");
  }
  co_return Grants(reply.grants().begin(), reply.grants().end());
}

}  // namespace coterie::node
