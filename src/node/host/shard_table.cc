#include "node/host/shard_table.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>
#include <vector>

#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"
#include "node/control/apply.h"
#include "node/control/codec.h"
#include "node/host/reactors.h"
#include "node/host/summed_text.h"
#include "placement/confinement.h"
#include "placement/hash_range.h"

namespace coterie::node {

namespace {

// The file has this line, a line "SHARD REACTOR" for each entry, a line "r SHARD REACTOR" for the
// registers of each shard of tables, and a checksum line.
constexpr std::string_view kShardTableHead = "coterie shard table 1\n";
constexpr std::string_view kRegistersMark = "r ";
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

bool HasEntries(const placement::Keyspace* keyspace, const placement::ClusterMap& map) {
  return keyspace != nullptr && keyspace != map.Find(kMainKeyspace) &&
         UsesAnyReactor(keyspace->promise);
}

/// Whether a keyspace was altered so that its shards gain or lose their entries.
bool ChangesWhichHaveEntries(const placement::ClusterMap& before,
                             const placement::ClusterMap& after) {
  return std::ranges::any_of(after.keyspaces, [&](const auto& named) {
    const placement::Keyspace* const earlier = before.Find(named.first);
    return earlier != nullptr &&
           UsesAnyReactor(earlier->promise) != UsesAnyReactor(named.second.promise);
  });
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
  for (const auto& [shard, entry] : entries_) {
    if (!entry.provisional) highest = std::max(highest, entry.reactor);
  }
  for (const auto& [shard, entry] : table_registers_) highest = std::max(highest, entry.reactor);
  return highest + 1;
}

bool ShardTable::AssignRegisters(const ControlData& data, ShardId shard, std::size_t reactors) {
  // After a split, all registers are still with the initial shard.
  if (table_registers_.contains(shard) || placement::OriginOf(*data.map.FindShard(shard)) != shard)
    return false;
  table_registers_[shard] = Entry{.reactor = shard.value % reactors};
  return true;
}

bool ShardTable::Assign(const ControlData& data, ShardId shard, NodeId self, std::size_t reactors) {
  const placement::Keyspace& keyspace = *data.map.KeyspaceOf(shard);
  const auto placed = keyspace.shards.Locate(shard);
  const bool local = placement::HasCopy(*placed, self);
  const Entry* const known = Find(shard);
  if (known != nullptr && (!known->provisional || !local)) {
    if (known->local != local) entries_.at(shard).local = local;
    return false;
  }
  const keyspace::Model model = keyspace::TraitsOf(keyspace.promise).model;
  const Entry* const previous =
      placed == keyspace.shards.begin() ? nullptr : Find(std::prev(placed)->id);
  // A split creates the new shard's state in the engine of the shard before it. Any other shard
  // goes by its ID, so that nodes agree and messages arrive on the right reactor.
  const auto founders = data.founders.find(shard);
  const bool founded = founders != data.founders.end() && !founders->second.nodes.empty();
  const bool split_off =
      model == keyspace::Model::kRanges && previous != nullptr && !founded && known == nullptr;
  Entry entry{.reactor = split_off ? previous->reactor : shard.value % reactors,
              .local = local,
              .provisional = data.map.large && model == keyspace::Model::kRanges && !local};
  // Commands on several registers need all of them on one reactor.
  if (model == keyspace::Model::kRegisters) {
    entry.reactor =
        previous != nullptr ? previous->reactor : shard.value / keyspace.shards.size() % reactors;
  }
  if (BeginsOnFirstReactor(keyspace.promise)) entry.reactor = 0;
  entries_[shard] = entry;
  return !entry.provisional;
}

bool ShardTable::Follow(const ControlData& data, NodeId self, std::size_t reactors,
                        const ControlData* followed) {
  const placement::ClusterMap& map = data.map;
  std::vector<ShardId> shards;
  if (followed != nullptr && !ChangesWhichHaveEntries(followed->map, map)) {
    shards = placement::ChangedShards(followed->map, map);
  } else {
    shards = placement::ChangedShards({}, map);
    for (const auto& [shard, entry] : entries_) {
      if (map.FindShard(shard) == nullptr) shards.push_back(shard);
    }
    for (const auto& [shard, entry] : table_registers_) {
      if (map.FindShard(shard) == nullptr) shards.push_back(shard);
    }
  }
  bool added = false;
  std::vector<std::pair<std::size_t, ShardId>> by_position;
  for (const ShardId shard : shards) {
    const placement::Keyspace* const keyspace = map.KeyspaceOf(shard);
    if (HasEntries(keyspace, map)) {
      by_position.emplace_back(keyspace->shards.Locate(shard).position(), shard);
    } else if (keyspace != nullptr && keyspace::HoldsTables(keyspace->promise)) {
      added = AssignRegisters(data, shard, reactors) || added;
    } else if (shard.value < map.next_shard) {  // after a damaged log the map may be an old one
      entries_.erase(shard);
      table_registers_.erase(shard);
    }
  }
  std::ranges::sort(by_position);  // a shard's reactor may depend on that of the one before it
  for (const auto& [position, shard] : by_position) {
    added = Assign(data, shard, self, reactors) || added;
  }
  return added;
}

std::string ShardTable::Encode() const {
  std::string text(kShardTableHead);
  for (const auto& [shard, entry] : entries_) {
    if (entry.provisional) continue;
    fmt::format_to(std::back_inserter(text), "{} {}\n", shard.value, entry.reactor);
  }
  for (const auto& [shard, entry] : table_registers_) {
    fmt::format_to(std::back_inserter(text), "{}{} {}\n", kRegistersMark, shard.value,
                   entry.reactor);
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
    const bool of_registers = rest.starts_with(kRegistersMark);
    if (of_registers) rest.remove_prefix(kRegistersMark.size());
    const auto shard = TakeTableNumber(rest, ' ');
    const auto reactor = shard ? TakeTableNumber(rest, '\n') : std::nullopt;
    if (!reactor || *reactor >= kReactorIndexes) return std::nullopt;
    (of_registers ? table.table_registers_ : table.entries_)[ShardId(*shard)].reactor = *reactor;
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
