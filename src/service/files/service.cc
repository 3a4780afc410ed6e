#include "service/files/service.h"

#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "keyspace/files.h"
#include "model/files/redundancy.h"
#include "service/files/fragments.h"
#include "storage/chunks/directories.h"

#include "base/coding.h"

namespace coterie::files {
namespace {

constexpr Duration kAdmissionTimeout = 45s;
/// For each node of a pipeline, so that a node outwaits those after it.
constexpr Duration kHopTimeout = 10s;
constexpr Duration kIdleConnectionsKept = 10s;
constexpr std::size_t kIdleConnectionsMax = 32;
/// Transfers that begin here get this share of the memory, and those of other nodes as much again.
constexpr std::size_t kBufferShare = 6;

}  // namespace

Service::Service(runtime::World& world, node::ShardClient& shards, const node::NodeConfig& config,
                 const std::vector<std::string>& former_directories, Connect connect)
    : world_(world),
      shards_(shards),
      config_(config),
      connect_(std::move(connect)),
      store_(world, chunks::ConfiguredDirectories(config.data_dir, config.chunk_dirs),
             config.disk_reserve, former_directories),
      buffers_(world.executor(), 1 + config.memory / kBufferShare / std::max(config.reactors, 1u) /
                                         chunks::kFrameBytes) {}

std::uint64_t Service::generation() const {
  const node::View view = directory().Find(keyspace::kFilesKeyspace);
  return view.keyspace == nullptr ? 0 : view.keyspace->shards.front().id.value;
}

bool Service::IsBeingRestored() const {
  return directory().control().IsBeingRestored(keyspace::kFilesKeyspace);
}

std::uint64_t Service::NowMs() const { return clock::MiddleMs(world_.DateNow()); }

std::string Service::NewId() const {
  std::string id;
  while (id.size() < kIdBytes) PutFixed64(id, world_.random().Next());
  return id;
}

bool Service::IsFirstReachable() const {
  const placement::ClusterMapPtr map = directory().map();
  return std::ranges::none_of(map->nodes, [this](const auto& node) {
    return node.first < self() && IsReachable(node.first);
  });
}

std::vector<NodeId> Service::OpenNodes() const {
  const placement::ClusterMapPtr map = directory().map();
  std::vector<NodeId> nodes;
  for (const auto& [id, node] : map->nodes) {
    if (!node.draining && IsReachable(id))
      nodes.insert(nodes.begin() + world_.random().Between(0, std::ssize(nodes)), id);
  }
  return nodes;
}

Task<FileResult<runtime::Semaphore::Permit>> Service::AdmitTransfer(const Redundancy& redundancy) {
  const std::size_t frames = 1 + (redundancy.data() == 1 ? 1 : WidthOf(redundancy));
  auto permit = co_await buffers_.Acquire(frames, world_.Now() + kAdmissionTimeout);
  if (permit == nullptr)
    co_return Refuse(kSlowDown, "This node has too many transfers in progress.");
  co_return permit;
}

Task<Result<std::unique_ptr<net::TimedStream>>> Service::Call(const FragmentRequest* request) {
  const NodeId node(request->fragments(0).node());
  if (!IsReachable(node)) co_return Fail(ErrorCode::kConnectFailed);
  for (;;) {
    std::unique_ptr<net::TimedStream> connection;
    const auto idle = idle_.extract(node);
    if (idle) {
      connection = std::move(idle.mapped());
    } else {
      COT_CO_ASSIGN(auto stream, co_await connect_(node));
      connection =
          std::make_unique<net::TimedStream>(world_.executor(), std::move(stream), kHopTimeout);
    }
    connection->set_timeout(kHopTimeout * request->fragments_size());
    const Status sent = co_await SendRequest(connection.get(), request);
    if (sent) co_return connection;
    if (!idle) co_return std::unexpected(sent.error());
    idle_.erase(node);  // it has probably restarted
  }
}

void Service::Release(NodeId node, std::unique_ptr<net::TimedStream> connection) {
  if (idle_.size() < kIdleConnectionsMax) idle_.emplace(node, std::move(connection));
  if (closing_.empty()) closing_.Spawn(CloseIdle());
}

Task<void> Service::CloseIdle() {
  co_await runtime::Sleep(world_.executor(), kIdleConnectionsKept);
  idle_.clear();
}

void Service::Accept(std::unique_ptr<runtime::Stream> stream) {
  serving_.Spawn(ServeFragments(this, std::move(stream)));
}

}  // namespace coterie::files
