// How much keyspaces and topics store, summed over their replicas.
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "access/file_grants.h"
#include "client/json.h"
#include "door/admin/call.h"
#include "door/admin/other_nodes.h"
#include "door/admin/reply.h"
#include "node/kind/streams.h"
#include "runtime/at_once.h"

namespace coterie::door::admin {
namespace {

constexpr std::size_t kSizeRequestsMax = 128;  // at once
constexpr std::size_t kSizesPerIteration = 64;
constexpr Duration kNodeSizesTimeout = 3s;

/// nullopt: a replica could not be measured, so any sum would be too small.
using StoredBytes = std::optional<std::uint64_t>;
using SizesByName = std::map<std::string, StoredBytes>;

struct StoredSizes {
  SizesByName keyspaces;
  SizesByName topics;
  std::set<std::string> missing;  ///< the nodes that did not respond
};

void AddStoredBytes(StoredBytes more, StoredBytes& sum) {
  sum = sum && more ? StoredBytes(*sum + *more) : std::nullopt;
}

runtime::Task<void> MeasureKeyspaces(const Call* call, SizesByName* sizes) {
  const placement::ClusterMapPtr map = call->parts.control->map();
  std::size_t visited = 0;
  for (const auto& [name, keyspace] : map->keyspaces) {
    const access::Rights* const rights = call->rights();
    if (rights != nullptr && !rights->administers() && !access::MayFollowChanges(*rights, name))
      continue;
    StoredBytes sum = 0;
    for (const placement::Shard& shard : keyspace.shards) {
      if (++visited % kSizesPerIteration == 0)
        co_await runtime::Yield(call->node.world().executor());
      for (const placement::ShardReplica& replica : shard.replicas) {
        if (replica.node != call->node.config().id || !sum) continue;
        const Result<std::uint64_t> bytes = co_await call->node.MeasureShard(shard.id);
        if (bytes) {
          AddStoredBytes(*bytes, sum);
        } else if (replica.phase == placement::Phase::kActive) {
          sum.reset();
        }
      }
    }
    sizes->emplace(name, sum);
  }
}

runtime::Task<void> MeasureTopics(const Call* call, SizesByName* sizes) {
  if (call->parts.streams == nullptr) co_return;
  const std::vector<node::StreamInfo> topics = call->parts.streams->All();
  std::size_t visited = 0;
  for (const node::StreamInfo& topic : topics) {
    if (!call->PermitOnStreams(access::kRead, "stream", topic.name)) continue;
    StoredBytes sum = 0;
    for (std::uint32_t number = 0; number < topic.partitions && sum; ++number) {
      if (++visited % kSizesPerIteration == 0)
        co_await runtime::Yield(call->node.world().executor());
      const node::StreamPartition partition{topic.name, number};
      const auto bytes = co_await call->parts.streams->BytesOf(partition, call->deadline);
      if (bytes) {
        AddStoredBytes(*bytes, sum);
      } else if (bytes.error().code != ErrorCode::kNotReplica) {
        sum.reset();
      }
    }
    sizes->emplace(topic.name, sum);
  }
}

/// Only this node decides which names the client sees.
void AddReportedSizes(const cli::Json& reported, SizesByName& sizes) {
  for (const cli::Json& one : reported.items()) {
    const auto sum = sizes.find(one["name"].Text());
    if (sum == sizes.end()) continue;
    const auto bytes = static_cast<std::uint64_t>(one["bytes"].Int());
    AddStoredBytes(one["bytes"].IsNull() ? StoredBytes() : bytes, sum->second);
  }
}

runtime::Task<void> FetchNodeSizes(const Call* call, std::string name, StoredSizes* sizes) {
  const net::HttpRequest request{.method = "GET", .path = "/sizes", .query = "local=1"};
  const auto response = co_await CallOtherNode(call, name, request, kNodeSizesTimeout);
  const auto report = cli::Json::Parse(response ? response->body : "");
  if (!report || (*report)["node"].Text() != name) {
    sizes->missing.insert(name);
    co_return;
  }
  AddReportedSizes((*report)["keyspaces"], sizes->keyspaces);
  AddReportedSizes((*report)["topics"], sizes->topics);
}

json::Array StoredSizesJson(const SizesByName& sizes, bool omit_empty) {
  json::Array list;
  for (const auto& [name, bytes] : sizes) {
    if (omit_empty && bytes == 0u) continue;
    list.Add({{"name", name}, {"bytes", bytes ? json::Value(*bytes) : json::Value()}});
  }
  return list;
}

}  // namespace

AsyncResponse GetSizes(Call* call) {
  if (call->parts.control == nullptr) co_return Fail(ErrorCode::kUnimplemented);
  if (call->parts.lanes != nullptr) co_await call->parts.lanes->Refresh();
  StoredSizes sizes;
  co_await MeasureKeyspaces(call, &sizes.keyspaces);
  co_await MeasureTopics(call, &sizes.topics);
  const bool local = call->Query("local") == "1";
  if (!local) {
    const placement::ClusterMapPtr map = call->parts.control->map();
    std::vector<std::string> others;
    for (const auto& [id, info] : map->nodes) {
      if (id != call->node.config().id) others.push_back(info.name);
    }
    const auto fetch = [&](std::size_t i) { return FetchNodeSizes(call, others[i], &sizes); };
    co_await runtime::ForEachAtOnce(&call->node.world().executor(), others.size(), kSizeRequestsMax,
                                    &fetch);
  }
  co_return JsonReply({{"node", call->node.config().name},
                       {"keyspaces", StoredSizesJson(sizes.keyspaces, local)},
                       {"topics", StoredSizesJson(sizes.topics, local)},
                       {"missing", json::ArrayOf(sizes.missing)}});
}

}  // namespace coterie::door::admin
