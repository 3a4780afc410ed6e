#include "node/primary/lost_writes.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>

#include "base/coding.h"
#include "coterie/command.pb.h"
#include "model/kv/minitransaction.h"
#include "model/kv/staged_txn.h"
#include "storage/durable_dir.h"

namespace coterie::node {
namespace {

constexpr std::size_t kTailBytesMax = 1u << 30;
constexpr std::size_t kPieceBytes = 4u << 20;

void AddPut(const etcdserverpb::PutRequest& put, LostWrite at, std::vector<LostWrite>& out) {
  if (put.key().empty()) return;  // a lease's renewal
  at.key = put.key();
  at.value = put.value();
  out.push_back(std::move(at));
}

void AddRemoval(const etcdserverpb::DeleteRangeRequest& range, LostWrite at,
                std::vector<LostWrite>& out) {
  at.key = range.key();
  at.removed = true;
  out.push_back(std::move(at));
}

void AddChanges(std::string_view items, const LostWrite& at, std::vector<LostWrite>& out) {
  while (const auto item = kv::NextItem(items)) {
    if (item->fate == kv::MiniItem::kKept) continue;
    LostWrite& write = out.emplace_back(at);
    write.key = item->key;
    write.value = item->value;
    write.removed = item->fate == kv::MiniItem::kDeleted;
  }
}

std::string Encode(const std::vector<AppointedReplica::Dropped>& tail) {
  std::string out;
  for (const AppointedReplica::Dropped& entry : tail) {
    PutVarint(out, entry.epoch.value);
    PutVarint(out, entry.index.value);
    PutLengthPrefixed(out, entry.command);
  }
  PutFixed32(out, Crc32c(out));
  return out;
}

Result<std::vector<AppointedReplica::Dropped>> Decode(std::string_view bytes) {
  const auto damaged = [] { return Fail(ErrorCode::kCorruptState, "lost writes"); };
  if (bytes.size() < 4) return damaged();
  std::string_view sum = bytes.substr(bytes.size() - 4);
  bytes.remove_suffix(4);
  if (GetFixed32(sum) != Crc32c(bytes)) return damaged();
  std::vector<AppointedReplica::Dropped> tail;
  while (!bytes.empty()) {
    const auto epoch = GetVarint(bytes);
    const auto index = GetVarint(bytes);
    const auto command = GetLengthPrefixed(bytes);
    if (!epoch || !index || !command) return damaged();
    tail.push_back({Term(*epoch), LogIndex(*index), std::string(*command)});
  }
  return tail;
}

/// "17-3-120-45": a shard, an epoch, an index, and how many changes there are.
std::vector<std::uint64_t> NumbersOf(std::string_view name) {
  std::vector<std::uint64_t> numbers;
  const char* at = name.data();
  const char* const end = at + name.size();
  while (at < end) {
    std::uint64_t number = 0;
    const auto parsed = std::from_chars(at, end, number);
    if (parsed.ec != std::errc()) return {};
    numbers.push_back(number);
    at = parsed.ptr + 1;
    if (parsed.ptr < end && *parsed.ptr != '-') return {};
  }
  return numbers;
}

}  // namespace

std::vector<LostWrite> ChangesOf(ShardId shard, const AppointedReplica::Dropped& entry) {
  std::vector<LostWrite> out;
  const LostWrite at{.shard = shard, .epoch = entry.epoch, .index = entry.index};
  if (const auto transaction = kv::DecodeMinitransaction(entry.command)) {
    AddChanges(transaction->items, at, out);
    return out;
  }
  if (auto staged = kv::DecodeStaged(entry.command)) {
    while (const auto items = GetLengthPrefixed(staged->parts)) AddChanges(*items, at, out);
    return out;
  }
  kv::Command command;
  if (!command.ParseFromString(entry.command)) return out;
  if (command.has_put()) AddPut(command.put(), at, out);
  if (command.has_delete_range()) AddRemoval(command.delete_range(), at, out);
  for (const etcdserverpb::RequestOp& op : command.txn().success()) {
    if (op.has_request_put()) AddPut(op.request_put(), at, out);
    if (op.has_request_delete_range()) AddRemoval(op.request_delete_range(), at, out);
  }
  return out;
}

runtime::Task<Result<std::unique_ptr<LostTails>>> LostTails::Open(runtime::World* world,
                                                                  std::string dir) {
  std::unique_ptr<LostTails> tails(new LostTails(*world, dir));
  COT_CO_ASSIGN(const bool there, co_await world->disk().Exists(dir));
  if (!there) co_return std::move(tails);
  COT_CO_ASSIGN(const auto names, co_await world->disk().List(dir));
  for (const std::string& name : names) {
    const std::vector<std::uint64_t> numbers = NumbersOf(name);
    if (numbers.size() != 4) continue;  // a crash's left-over
    tails->tails_[{ShardId(numbers[0]), Term(numbers[1]), LogIndex(numbers[2])}] = numbers[3];
  }
  co_return std::move(tails);
}

std::string LostTails::PathOf(const Tail& tail) const {
  return fmt::format("{}/{}-{}-{}-{}", dir_, tail.shard.value, tail.epoch.value, tail.after.value,
                     tails_.at(tail));
}

runtime::Task<Status> LostTails::Keep(ShardId shard, LogIndex after,
                                      std::vector<AppointedReplica::Dropped> tail) {
  std::uint64_t changes = 0;
  for (const auto& entry : tail) changes += ChangesOf(shard, entry).size();
  if (changes == 0) co_return Ok();
  const Tail place{shard, tail.back().epoch, after};
  if (tails_.contains(place)) co_return Ok();
  COT_CO_TRY(co_await storage::MakeDirDurable(world_.disk(), dir_));
  const std::string path =
      fmt::format("{}/{}-{}-{}-{}", dir_, shard.value, place.epoch.value, after.value, changes);
  COT_CO_TRY(co_await runtime::ReplaceFile(world_.disk(), path, Encode(tail)));
  tails_[place] = changes;
  ++kept_;
  world_.log().Warn("primary",
                    "shard {}: {} changes after {} reached no other replica and are lost",
                    shard.value, changes, after.value);
  const auto of_shard = [&](const auto& kept) { return kept.first.shard == shard; };
  if (std::ranges::count_if(tails_, of_shard) > static_cast<std::ptrdiff_t>(kTailsMax)) {
    const auto oldest = std::ranges::find_if(tails_, of_shard);
    const std::string old_path = PathOf(oldest->first);
    tails_.erase(oldest);
    COT_CO_TRY(co_await world_.disk().Remove(old_path));
  }
  co_return Ok();
}

runtime::Task<Result<LostWrites>> LostTails::List(ShardId shard) const {
  LostWrites lost;
  std::vector<Tail> tails;
  for (const auto& [tail, changes] : tails_) {
    if (tail.shard != shard) continue;
    tails.push_back(tail);
    lost.count += changes;
  }
  for (const Tail& tail : tails) {
    if (!tails_.contains(tail)) continue;
    COT_CO_ASSIGN(const std::string bytes,
                  co_await runtime::ReadFile(world_.disk(), PathOf(tail), kTailBytesMax));
    COT_CO_ASSIGN(const auto entries, Decode(bytes));
    for (const auto& entry : entries) {
      std::ranges::move(ChangesOf(shard, entry), std::back_inserter(lost.newest));
    }
    if (lost.newest.size() > kLostShownMax) {
      const auto surplus = static_cast<std::ptrdiff_t>(lost.newest.size() - kLostShownMax);
      lost.newest.erase(lost.newest.begin(), lost.newest.begin() + surplus);
    }
  }
  co_return lost;
}

runtime::Task<Result<std::vector<std::string>>> LostTails::Export() const {
  std::vector<std::string> pieces;
  const std::map<Tail, std::uint64_t> tails = tails_;
  for (const auto& [tail, changes] : tails) {
    if (!tails_.contains(tail)) continue;
    COT_CO_ASSIGN(const std::string bytes,
                  co_await runtime::ReadFile(world_.disk(), PathOf(tail), kTailBytesMax));
    COT_CO_ASSIGN(auto entries, Decode(bytes));
    LogIndex after = tail.after;
    for (auto next = entries.begin(); next != entries.end();) {
      std::vector<AppointedReplica::Dropped> some;
      for (std::size_t size = 0; next != entries.end() && size < kPieceBytes; ++next) {
        size += next->command.size();
        some.push_back(std::move(*next));
      }
      std::string& piece = pieces.emplace_back();
      PutVarint(piece, tail.shard.value);
      PutVarint(piece, std::exchange(after, some.back().index).value);
      piece += Encode(some);
    }
  }
  co_return pieces;
}

runtime::Task<Status> LostTails::Import(std::string piece) {
  std::string_view rest = piece;
  const auto shard = GetVarint(rest);
  const auto after = GetVarint(rest);
  auto entries = Decode(rest);
  if (!shard || !after || !entries) co_return Fail(ErrorCode::kMalformed, "lost writes");
  auto kept = co_await Keep(ShardId(*shard), LogIndex(*after), std::move(*entries));
  co_return kept;
}

runtime::Task<Status> LostTails::Remove(ShardId shard) {
  for (;;) {
    const auto tail =
        std::ranges::find_if(tails_, [&](const auto& kept) { return kept.first.shard == shard; });
    if (tail == tails_.end()) co_return Ok();
    const std::string path = PathOf(tail->first);
    tails_.erase(tail);
    COT_CO_TRY(co_await world_.disk().Remove(path));
  }
}

std::vector<ShardId> LostTails::shards() const {
  std::vector<ShardId> shards;
  for (const auto& [tail, changes] : tails_) shards.push_back(tail.shard);
  shards.erase(std::unique(shards.begin(), shards.end()), shards.end());
  return shards;
}

}  // namespace coterie::node
