#include "service/feeds/cells_position.h"

#include <fmt/format.h>

#include <charconv>

#include "base/coding.h"
#include "base/text.h"
#include "service/feeds/position.h"

namespace coterie::node {

namespace {
constexpr std::uint64_t kScans = 1;
constexpr std::uint64_t kHasHash = 2;

/// Takes the mark of what may be there or not.
std::optional<bool> TakeMark(std::string_view& in) {
  const auto mark = GetVarint(in);
  if (!mark || *mark > 1) return std::nullopt;
  return *mark == 1;
}

bool TakeShard(std::string_view& in, ShardPosition& shard) {
  if (!clock::Get(in, shard.told)) return false;
  const auto apart = TakeMark(in);
  if (!apart || (*apart && !clock::Get(in, shard.seen))) return false;
  if (!*apart) shard.seen = shard.told;
  const auto mark = GetVarint(in);
  if (!mark || *mark > (kScans | kHasHash)) return false;
  if ((*mark & kHasHash) != 0) {
    const auto hash = GetBigEndian64(in);
    if (!hash || *hash == 0) return false;
    shard.first_hash = *hash;
  }
  if ((*mark & kScans) == 0) return true;
  const auto from = GetLengthPrefixed(in);
  if (from) shard.scan.emplace(*from);
  return from.has_value();
}
}  // namespace

std::string ToText(const CellsPosition& position) {
  std::string bytes;
  for (const ShardPosition& shard : position.shards) {
    clock::Put(bytes, shard.told);
    PutVarint(bytes, shard.seen == shard.told ? 0 : 1);
    if (shard.seen != shard.told) clock::Put(bytes, shard.seen);
    PutVarint(bytes, (shard.scan ? kScans : 0) | (shard.first_hash != 0 ? kHasHash : 0));
    if (shard.first_hash != 0) PutBigEndian64(bytes, shard.first_hash);
    if (shard.scan) PutLengthPrefixed(bytes, *shard.scan);
  }
  return fmt::format("{}~{}", position.shard, Hex(bytes));
}

std::optional<CellsPosition> ParseCellsPosition(std::string_view text) {
  CellsPosition position;
  const char* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, position.shard);
  if (error != std::errc{} || rest == end || *rest != '~') return std::nullopt;
  const auto bytes = text::HexDecode(text.substr(static_cast<std::size_t>(rest - text.data()) + 1));
  if (!bytes) return std::nullopt;
  for (std::string_view in = *bytes; !in.empty();) {
    if (!TakeShard(in, position.shards.emplace_back())) return std::nullopt;
  }
  if (position.shards.empty()) return std::nullopt;
  return position;
}

}  // namespace coterie::node
