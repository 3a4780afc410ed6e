#include "cql/engine.h"

#include <utility>

#include "base/knob.h"
#include "cql/prepared.h"
#include "cql/types/text.h"
#include "node/kind/cells.h"
#include "runtime/memory_budget.h"

namespace coterie::cql {
namespace {

constexpr Duration kRefreshTimeout = 1s;
/// Without a majority every driver's schema queries would each wait for the timeout.
constexpr Duration kRefreshPause = 5s;
constexpr Knob kPreparedBytesMax("cql_prepared_bytes", 32u << 20, 64u << 10);
constexpr std::uint64_t kUuidVariant = 1ULL << 63;
/// A decoded schema is this much larger than its definition.
constexpr std::size_t kDecodedSchemaFactor = 8;

}  // namespace

Engine::Engine(Host host)
    : host_(std::move(host)),
      tables_(host_.world, host_.shards),
      new_uuid_([this](bool by_time) { return NewUuid(by_time); }),
      uuid_node_(host_.world.random().Next() >> 2 | kUuidVariant),
      prepared_charge_(host_.world.memory().Charge(runtime::MemoryConsumer::kCatalogs)),
      catalog_charge_(host_.world.memory().Charge(runtime::MemoryConsumer::kCatalogs)),
      metrics_(
          host_.world.metrics().AddSource([this](MetricSamples& out) { CollectMetrics(out); })),
      serial_(tables_),
      index_sweeper_(*this) {}

// A partition is named by its token, since its key is user data and /metrics may be open to all.
void Engine::CollectMetrics(MetricSamples& out) {
  const node::Directory& directory = tables_.directory();
  const placement::ClusterMapPtr map = directory.map();
  for (const node::NotablePartition& partition : directory.cells()->tables()->NotablePartitions()) {
    const placement::Keyspace* const stored = map->KeyspaceOf(partition.shard);
    const KeyspacePtr keyspace =
        stored == nullptr ? nullptr : catalog()->Find(KeyspaceName(stored->promise.name));
    if (keyspace == nullptr) continue;
    for (const auto& [name, table] : keyspace->tables) {
      if (table.version.id != partition.table) continue;
      out.Add(partition.metric, partition.value,
              {keyspace->stored_name, name, std::to_string(partition.token)});
    }
  }
}

std::shared_ptr<const Catalog> Engine::catalog() {
  const placement::ClusterMapPtr map = control().map();
  if (catalog_ == nullptr) catalog_ = std::make_shared<Catalog>();
  if (std::exchange(map_version_, map->version) != map->version) {
    catalog_ = std::make_shared<Catalog>(*catalog_, *map);
    std::size_t bytes = 0;
    for (const auto& [name, keyspace] : map->keyspaces) bytes += keyspace.schema->definition.size();
    catalog_charge_.Resize(kDecodedSchemaFactor * bytes);
  }
  return catalog_;
}

runtime::Task<void> Engine::RefreshSchema() {
  if (world().Now() < refresh_again_) co_return;
  const Status refreshed = co_await control().Newest(world().Now() + kRefreshTimeout);
  if (!refreshed) refresh_again_ = world().Now() + kRefreshPause;
}

std::string Engine::NewUuid(bool by_time) {
  if (by_time) return MakeTimeuuid(tables_.NextTimestamp() * 10, uuid_node_);
  std::string uuid;
  PutBigEndian64(uuid, (world().random().Next() & ~0xf000ULL) | 0x4000);
  PutBigEndian64(uuid, world().random().Next() >> 2 | kUuidVariant);
  return uuid;
}

PreparedPtr Engine::FindPrepared(std::string_view id) {
  const auto found = prepared_.find(id);
  if (found == prepared_.end()) return nullptr;
  recently_used_.splice(recently_used_.begin(), recently_used_, found->second);
  return recently_used_.front();
}

void Engine::KeepPrepared(PreparedPtr prepared) {
  const auto forget = [this](std::list<PreparedPtr>::iterator entry) {
    prepared_bytes_ -= (*entry)->bytes;
    prepared_.erase((*entry)->id);
    recently_used_.erase(entry);
  };
  if (const auto known = prepared_.find(prepared->id); known != prepared_.end())
    forget(known->second);
  prepared_bytes_ += prepared->bytes;
  recently_used_.push_front(std::move(prepared));
  prepared_[recently_used_.front()->id] = recently_used_.begin();
  while (prepared_bytes_ > kPreparedBytesMax.value() && recently_used_.size() > 1)
    forget(std::prev(recently_used_.end()));
  prepared_charge_.Resize(prepared_bytes_);
}

void Engine::Learn(const std::string& keyspace, const std::string& text) {
  CqlResult<std::shared_ptr<Prepared>> prepared = PrepareStatement(*catalog(), keyspace, text);
  if (!prepared) return;
  Identify(**prepared);
  KeepPrepared(std::move(*prepared));
}

}  // namespace coterie::cql
