#include "service/redis/cache/access_reports.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "model/redis/reply/reply.h"
#include "model/redis/types/gather.h"

namespace coterie::redis::ordered {
namespace {

using runtime::Task;

constexpr Duration kReportIntervalForPolicy = 20ms;
constexpr Duration kReportIntervalOtherwise = 1s;
constexpr Duration kReportTimeout = 500ms;
constexpr Duration kSkipSilentReplica = 2s;

}  // namespace

AccessReports::AccessReports(runtime::World& world, CacheState& state, std::function<Group()> group,
                             Call call)
    : world_(world),
      state_(state),
      group_(std::move(group)),
      call_(std::move(call)),
      reported_(world.executor()) {
  state_.on_events = [this] {
    if (!std::exchange(scheduled_, true)) scope_.Spawn(ReportPeriodically());
  };
}

AccessReports::~AccessReports() { state_.on_events = nullptr; }

Task<void> AccessReports::ReportPeriodically() {
  while (state_.has_events()) {
    const bool urgent = state_.settings().policy.uses_accesses();
    co_await runtime::Sleep(world_.executor(),
                            urgent ? kReportIntervalForPolicy : kReportIntervalOtherwise);
    co_await Report();
  }
  scheduled_ = false;
}

// One report is in flight at a time, so that they arrive in order.
Task<void> AccessReports::Report() {
  while (reporting_) co_await reported_.Wait();
  if (!state_.has_events()) co_return;
  struct Reporting {
    AccessReports& owner;
    ~Reporting() {
      owner.reporting_ = false;
      owner.reported_.NotifyAll();
    }
  } const reporting{*this};
  reporting_ = true;
  CacheState::Events events = state_.TakeEvents();
  sent_ += events.complete ? 1 : 2;  // dropped events look like a lost report
  co_await CallOthers(sent_, std::move(events.encoded));
}

Task<void> AccessReports::Collect() { return CallOthers(0, ""); }

Task<void> AccessReports::CallOthers(std::uint64_t number, std::string events) {
  const Group group = group_();
  std::erase_if(peers_, [&group](const auto& peer) {
    return std::ranges::find(group.others, peer.first) == group.others.end();
  });
  std::string request(1, '\0');
  PutVarint(request, group.self.value);
  PutVarint(request, number);
  request += events;
  std::vector<Task<bool>> calls;
  for (const NodeId node : group.others) {
    if (world_.Now() < peers_[node].skipped_until) continue;
    calls.push_back(CallOne(node, &request, number == 0));
  }
  const std::vector<bool> responded = co_await All(world_.executor(), std::move(calls));
}

Task<bool> AccessReports::CallOne(NodeId node, const std::string* request, bool collects) {
  // A replica that is asked for its report may first wait for two of its own.
  const Duration timeout = collects ? 3 * kReportTimeout : kReportTimeout;
  const Result<std::string> reply = co_await call_(node, *request, world_.Now() + timeout);
  const auto sent = reply ? IntegerOf(*reply) : std::nullopt;
  Peer& peer = peers_[node];
  if (!sent) {
    peer.skipped_until = world_.Now() + kSkipSilentReplica;
    co_return false;
  }
  if (collects && std::cmp_greater(*sent, peer.received)) {
    peer.received = static_cast<std::uint64_t>(*sent);
    state_.accesses.Advance(world_.Now());
    state_.accesses.NoteGap();
  }
  co_return true;
}

Task<std::string> AccessReports::Serve(std::string request) {
  std::string_view in = std::string_view(request).substr(1);
  const auto from = GetVarint(in);
  const auto number = GetVarint(in);
  bool valid = from && number;
  if (valid && *number == 0) {
    co_await Report();
  } else if (valid) {
    Peer& peer = peers_[NodeId(*from)];
    peer.skipped_until = {};
    state_.accesses.Advance(world_.Now());
    valid = state_.ApplyEvents(in);
    if (std::exchange(peer.received, *number) + 1 != *number) state_.accesses.NoteGap();
  }
  std::string out;
  if (valid) {
    Reply(out).Integer(static_cast<std::int64_t>(sent_));
  } else {
    Reply(out).Error(Error{ErrorCode::kMalformed, Outcome::kNotApplied, "a report of accesses"});
  }
  co_return out;
}

}  // namespace coterie::redis::ordered
