#include "service/files/service.h"

#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "keyspace/files.h"
#include "model/files/redundancy.h"
#include "node/host/descriptors.h"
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

/// A fragment takes about one descriptor where its transfer begins, and two where it is stored.
std::size_t ThirdOfTransferDescriptors(runtime::World& world, const node::NodeConfig& config) {
  const std::size_t all = node::SharesOf(world.DescriptorsMax()).transfers;
  return std::max<std::size_t>(all / 3 / std::max(config.reactors, 1u), 1);
}

}  // namespace

std::size_t BufferedFrames(const Redundancy& redundancy) {
  // Beside the stripe: the frame that is being read, and the copy that is being sent.
  return 2 + (redundancy.data() == 1 ? 0 : WidthOf(redundancy));
}

Service::Service(runtime::World& world, node::ShardClient& shards, const node::NodeConfig& config,
                 const std::vector<std::string>& former_directories, Connect connect)
    : world_(world),
      shards_(shards),
      config_(config),
      connect_(std::move(connect)),
      store_(world, chunks::ConfiguredDirectories(config.data_dir, config.chunk_dirs),
             config.disk_reserve, former_directories),
      own_descriptors_(world.executor(), ThirdOfTransferDescriptors(world, config)),
      peer_descriptors_(world.executor(), 2 * ThirdOfTransferDescriptors(world, config)) {}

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

Task<FileResult<Transfer>> Service::AdmitTransfer(const net::RequestMemory* memory,
                                                  Redundancy redundancy, std::uint64_t bytes,
                                                  std::size_t more_buffered) {
  if (!IsValid(redundancy)) co_return Refuse(kInternalError, "The bucket's metadata is damaged.");
  const Instant deadline = world_.Now() + kAdmissionTimeout;
  // Descriptors come first, since other protocols wait for memory too.
  Transfer transfer{.buffers = net::ReserveIn(memory)};
  transfer.descriptors = co_await own_descriptors_.Acquire(WidthOf(redundancy), deadline);
  if (transfer.descriptors == nullptr)
    co_return Refuse(kSlowDown, "This node has too many transfers in progress.");
  const std::size_t frame = std::min<std::uint64_t>(bytes, chunks::kFrameBytes);
  const std::size_t buffered = (BufferedFrames(redundancy) * frame) + more_buffered;
  COT_CO_TRY(co_await transfer.buffers.Grow(buffered, deadline));
  co_return transfer;
}

Task<FileStatus> Service::Reserve(runtime::Reservation* reservation, std::size_t bytes) {
  COT_CO_TRY(co_await reservation->Grow(bytes, world_.Now() + kAdmissionTimeout));
  co_return FileStatus();
}

Task<runtime::Semaphore::Permit> Service::AdmitPeer(std::size_t descriptors) {
  return peer_descriptors_.Acquire(descriptors, world_.Now() + kHopTimeout / 2);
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
