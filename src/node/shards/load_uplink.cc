#include "node/shards/load_uplink.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "placement/map_tree.h"

namespace coterie::node {

namespace {
constexpr Duration kLoadCallTimeout = 5s;
/// In a large cluster a node collects reports for this long before it forwards them.
constexpr Duration kLoadGatherDelay = 250ms;
/// After this long without a failure, a node tries its parent again.
constexpr Duration kParentRetryDelay = 30s;
constexpr std::size_t kLoadBatchBytes = std::size_t{1} << 20U;
constexpr std::size_t kLoadQueueBytesMax = std::size_t{16} << 20U;
/// Nodes with different maps or leaders could forward a report in a cycle.
constexpr std::uint32_t kLoadHopsMax = 12;
}  // namespace

void LoadUplink::Start() {
  peers_.OnCall(Method::kLoadReport,
                [this](NodeId, std::string body, Instant) { return OnCall(std::move(body)); });
  scope_.Spawn(ForwardLoop());
}

LoadTable* LoadUplink::table() {
  const Control::Leader leader = control_.leader();
  const Term term = leader.node == self_ ? leader.term : Term();
  if (term != table_.term()) table_.Reset(term, world_.Now());
  if (term == Term()) return nullptr;
  table_.Follow(control_.map());
  return &table_;
}

void LoadUplink::ProbeNodes() {
  LoadTable* const loads = table();
  if (loads == nullptr) return;
  loads->Probe([this](NodeId node) { return node == self_ || peers_.connected(node); });
}

runtime::Task<Result<std::string>> LoadUplink::OnCall(std::string body) {
  load::Reports reports;
  if (!reports.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "load reports");
  if (reports.hops() >= kLoadHopsMax) co_return Fail(ErrorCode::kNoLeader);
  reports.set_hops(reports.hops() + 1);
  COT_CO_ASSIGN(const Term term, co_await Send(std::move(reports)));
  load::Ack ack;
  ack.set_term(term.value);
  co_return ack.SerializeAsString();
}

runtime::Task<Result<Term>> LoadUplink::Send(load::Reports reports) {
  if (table() != nullptr) co_return co_await Forward(std::move(reports));
  if (queued_bytes_ > kLoadQueueBytesMax) co_return Fail(ErrorCode::kOverloaded, "load reports");
  const auto ack = std::make_shared<Ack>(world_.executor());
  const std::size_t bytes = reports.ByteSizeLong();
  queue_.push_back({std::move(reports), bytes, ack});
  queued_bytes_ += bytes;
  queued_.NotifyAll();
  co_return co_await ack->Wait();
}

runtime::Task<void> LoadUplink::ForwardLoop() {
  for (;;) {
    while (queue_.empty()) co_await queued_.Wait();
    if (control_.map()->large) co_await runtime::Sleep(world_.executor(), kLoadGatherDelay);
    load::Reports batch;
    std::vector<std::shared_ptr<Ack>> acks;
    for (std::size_t bytes = 0; bytes < kLoadBatchBytes && !queue_.empty(); queue_.pop_front()) {
      Pending& pending = queue_.front();
      for (load::Report& report : *pending.reports.mutable_reports())
        *batch.add_reports() = std::move(report);
      batch.set_hops(std::max(batch.hops(), pending.reports.hops()));
      acks.push_back(std::move(pending.ack));
      bytes += pending.bytes;
      queued_bytes_ -= pending.bytes;
    }
    const Result<Term> term = co_await Forward(std::move(batch));
    for (const std::shared_ptr<Ack>& ack : acks) ack->Set(term);
  }
}

runtime::Task<Result<Term>> LoadUplink::Forward(load::Reports reports) {
  if (LoadTable* const loads = table()) {
    for (const load::Report& report : reports.reports()) loads->Add(report, world_.Now());
    co_return loads->term();
  }
  const NodeId next = NextHop();
  if (next == NodeId()) co_return Fail(ErrorCode::kNoLeader);
  auto response = co_await peers_.Call(next, Method::kLoadReport, reports.SerializeAsString(),
                                       world_.Now() + kLoadCallTimeout);
  if (!response) {
    ++failures_;
    failed_at_ = world_.Now();
    co_return std::unexpected(std::move(response.error()));
  }
  load::Ack ack;
  if (!ack.ParseFromString(*response)) co_return Fail(ErrorCode::kMalformed, "load reports");
  co_return Term(ack.term());
}

NodeId LoadUplink::NextHop() {
  const placement::ClusterMapPtr map = control_.map();
  if (!placement::IsMapFollower(*map, self_)) return control_.leader().node;
  std::vector<NodeId> upstreams = upstreams_.Get(*map);
  std::erase_if(upstreams, [this](NodeId node) { return !peers_.connected(node); });
  if (world_.Now() >= failed_at_ + kParentRetryDelay) failures_ = 0;
  return upstreams.empty() ? NodeId() : upstreams[failures_ % upstreams.size()];
}

}  // namespace coterie::node
