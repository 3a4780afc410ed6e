#include "node/host/shard_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "base/feature.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "node/control/apply.h"
#include "node/control/codec.h"
#include "node/host/reactors.h"
#include "node/host/summed_text.h"

namespace coterie::node {

namespace {

// The file has this line, a line "SHARD REACTOR" for each entry, and a checksum line.
constexpr std::string_view kShardTableHead = "coterie shard table 1\n";
constexpr std::size_t kShardTableBytesMax = std::size_t{64} << 20;

bool UsesAnyReactor(const keyspace::Promise& promise) {
  const keyspace::Model model = keyspace::TraitsOf(promise).model;
  if (model == keyspace::Model::kRegisters) return true;
  // Other leaderless shards have no state beside their cells, so CellLanes finds them by those.
  if (model == keyspace::Model::kCells)
    return promise.conflict == keyspace::Conflict::kLww || keyspace::HasSites(promise);
  return model == keyspace::Model::kRanges || model == keyspace::Model::kStreams ||
         model == keyspace::Model::kEvents || model == keyspace::Model::kKv;
}

/// All users of a key-value keyspace that Redis clients cannot select are on the first reactor.
bool BeginsOnFirstReactor(const keyspace::Promise& promise) {
  const keyspace::Model model = keyspace::TraitsOf(promise).model;
  return (model == keyspace::Model::kKv || model == keyspace::Model::kRegisters) &&
         promise.redis_database == keyspace::kNoRedisDatabase;
}

/// Takes a decimal number and the `separator` after it off `text`.
std::optional<std::uint64_t> TakeTableNumber(std::string_view& text, char separator) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
  if (read.ec != std::errc() || read.ptr == end || *read.ptr != separator) return std::nullopt;
  text = {read.ptr + 1, end};
  return number;
}

}  // namespace

std::size_t ShardTable::ReactorsNeeded() const {
  std::size_t highest = 0;
  for (const auto& [shard, entry] : entries_) highest = std::max(highest, entry.reactor);
  return highest + 1;
}

bool ShardTable::Follow(const ControlData& data, NodeId self, std::size_t reactors) {
  if (!HasFeature(data.map.active_version, Feature::kShardTable)) reactors = 1;
  // After a damaged log the map may be older than this table.
  std::map<ShardId, Entry> next(entries_.lower_bound(ShardId(data.map.next_shard)), entries_.end());
  bool added = false;
  for (const auto& [name, keyspace] : data.map.keyspaces) {
    const keyspace::Model model = keyspace::TraitsOf(keyspace.promise).model;
    if (!UsesAnyReactor(keyspace.promise) || name == kMainKeyspace) continue;
    std::optional<std::size_t> previous;
    for (const placement::Shard& shard : keyspace.shards) {
      Entry& entry = next[shard.id];
      if (const Entry* const known = Find(shard.id)) {
        entry = *known;
      } else {
        // A split creates the new shard's state in the engine of the shard before it. Any other
        // shard goes by its ID, so that nodes agree and messages arrive on the right reactor.
        const auto founders = data.founders.find(shard.id);
        const bool founded = founders != data.founders.end() && !founders->second.nodes.empty();
        const bool split_off = model == keyspace::Model::kRanges && previous && !founded;
        entry.reactor = split_off ? *previous : shard.id.value % reactors;
        // Commands on several registers need all of them on one reactor.
        if (model == keyspace::Model::kRegisters) {
          entry.reactor = previous.value_or(shard.id.value / keyspace.shards.size() % reactors);
        }
        if (BeginsOnFirstReactor(keyspace.promise)) entry.reactor = 0;
        added = true;
      }
      entry.local = std::ranges::count(shard.replicas, self, &placement::ShardReplica::node) != 0;
      previous = entry.reactor;
    }
  }
  entries_ = std::move(next);
  return added;
}

std::string ShardTable::Encode() const {
  std::string text(kShardTableHead);
  for (const auto& [shard, entry] : entries_) {
    fmt::format_to(std::back_inserter(text), "{} {}\n", shard.value, entry.reactor);
  }
  return WithSum(std::move(text));
}

std::optional<ShardTable> ShardTable::Decode(std::string_view text) {
  const std::optional<std::string_view> checked = CheckSum(text);
  if (!checked || checked->size() == text.size() || !checked->starts_with(kShardTableHead)) {
    return std::nullopt;
  }
  ShardTable table;
  for (std::string_view rest = checked->substr(kShardTableHead.size()); !rest.empty();) {
    const auto shard = TakeTableNumber(rest, ' ');
    const auto reactor = shard ? TakeTableNumber(rest, '\n') : std::nullopt;
    if (!reactor || *reactor >= kReactorIndexes) return std::nullopt;
    table.entries_[ShardId(*shard)].reactor = *reactor;
  }
  return table;
}

std::string ShardTablePath(const std::string& data_dir) { return data_dir + "/shard-table"; }

runtime::Task<Result<std::optional<ShardTable>>> ReadShardTable(runtime::Disk* disk,
                                                                std::string data_dir) {
  data_dir = ShardTablePath(data_dir);
  COT_CO_ASSIGN(const bool exists, co_await disk->Exists(data_dir));
  if (!exists) co_return std::nullopt;
  COT_CO_ASSIGN(const std::string text,
                co_await runtime::ReadFile(*disk, data_dir, kShardTableBytesMax));
  std::optional<ShardTable> table = ShardTable::Decode(text);
  if (!table) co_return Fail(ErrorCode::kCorruptState, std::move(data_dir));
  co_return table;
}

runtime::Task<Status> WriteShardTable(runtime::Disk* disk, std::string data_dir,
                                      const ShardTable* table) {
  data_dir = ShardTablePath(data_dir);
  co_return co_await runtime::ReplaceFile(*disk, data_dir, table->Encode());
}

}  // namespace coterie::node
