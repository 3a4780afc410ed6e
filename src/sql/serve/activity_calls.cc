// How the statistics views and signals reach the sessions of all reactors and nodes.
#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "coterie/activity.pb.h"
#include "runtime/at_once.h"
#include "sql/activity/combine.h"
#include "sql/activity/process_ids.h"
#include "sql/serve/server.h"

namespace coterie::sql {

using runtime::Task;

namespace {
constexpr Duration kReactorAnswerTimeout = 2s;
/// Longer than the first, so that a node with one stalled reactor still reports the others.
constexpr Duration kNodeAnswerTimeout = 3s;
}  // namespace

void Server::ServeActivity() {
  monitor_->ask_cluster = [this](activity::Request request) {
    return AskCluster(std::move(request));
  };
  if (peers_ == nullptr) return;
  peers_->OnCall(node::Method::kSqlActivity,
                 [this](NodeId, std::string body, Instant) { return AnswerNode(std::move(body)); });
}

std::int32_t Server::process_base() const { return ProcessBaseOfNode(directory_.self().value); }

std::int32_t Server::NextProcess() {
  const auto reactors =
      static_cast<std::int32_t>(siblings_ == nullptr ? 1 : siblings_->servers.size());
  const std::int32_t numbers = (kProcessesOfNode - kConnectionProcesses) / reactors;
  std::int32_t process = 0;
  for (std::int32_t tries = 0; tries < numbers && (tries == 0 || monitor_->HasProcess(process));
       ++tries) {
    last_process_ = (last_process_ + 1) % numbers;
    process = process_base() + kConnectionProcesses + (last_process_ * reactors) +
              static_cast<std::int32_t>(index_);
  }
  return process;
}

Task<Result<std::size_t>> Server::ConnectionsMax() {
  if (index_ == 0) return runtime::Ready<std::size_t>(world_.connections().max());
  return runtime::Ask<std::size_t>(siblings_->reactors[index_].lane, siblings_->reactors[0].lane,
                                   world_.Now() + kReactorAnswerTimeout,
                                   [all = siblings_] { return all->servers[0]->ConnectionsMax(); });
}

Task<void> Server::Cancel(std::int32_t process, std::int32_t key) {
  if (process <= 0) co_return;
  activity::Request request;
  request.set_process(process);
  request.mutable_signal()->set_key(key);
  std::ignore = co_await AskCluster(std::move(request));
}

Task<activity::Report> Server::AskCluster(activity::Request request) {
  Task<Result<activity::Report>> asked;
  if (index_ == 0) {
    asked = AskNodes(std::move(request));
  } else {
    asked = runtime::Ask<activity::Report>(
        siblings_->reactors[index_].lane, siblings_->reactors[0].lane,
        world_.Now() + kNodeAnswerTimeout + kReactorAnswerTimeout,
        [all = siblings_, request] { return all->servers[0]->AskNodes(request); });
  }
  Result<activity::Report> report = co_await std::move(asked);
  if (report) co_return std::move(*report);
  activity::Report nothing;
  nothing.add_gaps("this node's first reactor did not respond");
  co_return nothing;
}

Task<Result<activity::Report>> Server::AskNodes(activity::Request request) {
  const placement::ClusterMapPtr map = directory_.map();
  std::vector<NodeId> nodes(1, directory_.self());
  for (const auto& [id, node] : map->nodes) {
    if (id != directory_.self()) nodes.push_back(id);
  }
  if (request.process() != 0) {
    std::erase_if(nodes, [&request](NodeId id) {
      return ProcessBaseOfNode(id.value) != BaseOfProcess(request.process());
    });
  }
  std::vector<Result<activity::Report>> parts(nodes.size());
  const auto keep = [](Task<Result<activity::Report>> asked,
                       Result<activity::Report>* part) -> Task<void> {
    *part = co_await std::move(asked);
  };
  const auto ask = [&](std::size_t i) { return keep(AskNode(nodes[i], &request), &parts[i]); };
  constexpr std::size_t kNodesAtOnce = 128;
  if (!nodes.empty())
    co_await runtime::ForEachAtOnce(&world_.executor(), nodes.size(), kNodesAtOnce, &ask);
  activity::Report all;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (parts[i]) {
      CombineReports(std::move(*parts[i]), &all);
      co_await runtime::Yield(world_.executor());
      continue;
    }
    all.add_gaps(fmt::format("node {} did not respond", map->nodes.at(nodes[i]).name));
  }
  co_return all;
}

Task<Result<activity::Report>> Server::AskNode(NodeId node, const activity::Request* request) {
  if (node == directory_.self()) co_return co_await AskReactors(*request);
  if (peers_ == nullptr) co_return Fail(ErrorCode::kConnectFailed);
  COT_CO_ASSIGN(const std::string answer, co_await peers_->Call(node, node::Method::kSqlActivity,
                                                                request->SerializeAsString(),
                                                                world_.Now() + kNodeAnswerTimeout));
  activity::Report report;
  if (!report.ParseFromString(answer)) co_return Fail(ErrorCode::kMalformed, "an activity report");
  co_return report;
}

Task<activity::Report> Server::AskReactors(activity::Request request) {
  activity::Report all = monitor_->Answer(request);
  if (siblings_ == nullptr || siblings_->servers.size() == 1) co_return all;
  const Instant deadline = world_.Now() + kReactorAnswerTimeout;
  const auto add = [](Task<Result<activity::Report>> asked, std::string gap,
                      activity::Report* sum) -> Task<void> {
    Result<activity::Report> part = co_await std::move(asked);
    if (part) CombineReports(std::move(*part), sum);
    if (!part) sum->add_gaps(std::move(gap));
  };
  const auto ask = [&](std::size_t before) {
    const std::size_t i = before + 1;
    return add(
        runtime::Ask<activity::Report>(
            siblings_->reactors[0].lane, siblings_->reactors[i].lane, deadline,
            [servers = siblings_, i, request] {
              // A reactor gets its server with the front end, after the node has started.
              Server* const server = servers->servers[i];
              return runtime::Ready<activity::Report>(
                  server == nullptr ? activity::Report() : server->monitor_->Answer(request));
            }),
        fmt::format("reactor {} of node {} did not respond", i, directory_.self().value), &all);
  };
  const std::size_t others = siblings_->servers.size() - 1;
  co_await runtime::ForEachAtOnce(&world_.executor(), others, others, &ask);
  co_return all;
}

Task<Result<std::string>> Server::AnswerNode(std::string body) {
  activity::Request request;
  if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "an activity request");
  const activity::Report report = co_await AskReactors(std::move(request));
  co_return report.SerializeAsString();
}

}  // namespace coterie::sql
