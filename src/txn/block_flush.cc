// A large flush sends its mutations as sorted blocks (README.md, "Flushing blocks").

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "txn/mutants.h"
#include "txn/mutation_block.h"
#include "txn/sorted_block.h"
#include "txn/transaction.h"

namespace coterie::txn {

struct FlushedBlocks::FollowUp {
  enum class Kind : std::uint8_t { kWrite, kCheck, kUnlock };

  /// Adds the reader's entry to a copy of `head`. False: it needs no such request.
  bool AddEntry(Request& request) const;

  Kind kind;
  ShardId shard;
  Request head{};  ///< each request, without its keys
  std::shared_ptr<const std::string> block;
  BlockReader reader{*block};
};

namespace {

// A block is built, decided and freed within one turn of a reactor each.
constexpr std::size_t kFlushBlockKeysMax = 1U << 16;
constexpr std::size_t kFlushBlockBytesMax = 5U << 19;
constexpr std::size_t kFlushBlockEntryBytesMax = 256U << 10;
/// So many bytes are worth a file even if they belong to few keys.
constexpr std::size_t kFlushBlockBytesMin = 500U << 10;
/// A longer key would keep the whole block out of the transaction's run.
constexpr std::size_t kFlushBlockKeyBytesMax = 1024;

void SetLockedItem(std::string_view key, const PackedMutation& packed, Item& item) {
  item.mutable_key()->assign(key);
  if (!packed.grant.empty()) item.mutable_value()->assign(packed.grant);
  item.set_since(packed.since);
  item.set_absent(!packed.held);
}

bool IsSameDeletion(const PackedMutation& a, const PackedMutation& b) {
  return a.removed && b.removed && a.held == b.held && a.number == b.number &&
         a.writer == b.writer && a.since == b.since && a.grant == b.grant &&
         a.departures == b.departures && a.value == b.value;
}

}  // namespace

bool FlushedBlocks::FollowUp::AddEntry(Request& request) const {
  const PackedMutation packed = *ParsePackedMutation(reader.value());
  if (kind == Kind::kCheck) {
    if (packed.since == 0) return false;
    SetLockedItem(reader.key(), packed, *request.mutable_check()->add_keys());
    return true;
  }
  if (kind == Kind::kUnlock) {
    if (packed.grant.empty()) return false;
    Unlock::Kept& kept = *request.mutable_unlock()->add_kept();
    kept.mutable_key()->assign(reader.key());
    kept.set_mode(kNotLockedMode);
    return true;
  }
  Write& write = *request.mutable_write();
  Mutation& mutation = *write.add_mutations();
  mutation.mutable_key()->assign(reader.key());
  mutation.set_removed(packed.removed);
  if (!packed.value.empty()) mutation.mutable_value()->assign(packed.value);
  if (!packed.departures.empty()) mutation.mutable_departures()->assign(packed.departures);
  mutation.set_since(packed.since);
  mutation.set_held(packed.held);
  mutation.set_number(packed.number);
  mutation.set_writer(packed.writer);
  if (!packed.grant.empty()) SetLockedItem(reader.key(), packed, *write.add_locked());
  return true;
}

bool Transaction::FitsInBlock(const Writes::Map::value_type& write) const {
  const auto& [key, value] = write;
  if (value.if_absent || (numbered_ && !value.older.empty()) ||
      key.size() > kFlushBlockKeyBytesMax || value.size() > kFlushBlockEntryBytesMax) {
    return false;
  }
  const auto locked = locked_.empty() ? locked_.end() : locked_.find(key);
  if (locked == locked_.end()) return true;
  // An entry has one condition for both its mutation and its lock.
  const Found& found = locked->second;
  const Condition condition = ConditionOf(write);
  return found.mode != LockMode::kKeyShare && !found.grant.empty() &&
         condition.since == found.since && condition.held == found.held;
}

Transaction::WriteIterator Transaction::FillBlock(WriteIterator first, std::string_view end,
                                                  Write& write) {
  // Each file brings a compaction nearer, so transactions of middling size are left to memtables.
  if (blocks_.unpacked_keys > 0 ||
      flushed_keys_ + writes_.all().size() < (2 * options_.sizes.block_keys) - 1) {
    return first;
  }
  const auto prefix = std::string_view(first->first).substr(0, options_.sizes.block_prefix_bytes);
  BlockBuilder block;
  std::string packed;
  PackedMutation last;
  std::size_t keys = 0;
  auto at = first;
  for (; at != writes_.all().end() && keys < kFlushBlockKeysMax &&
         block.expanded_bytes() < kFlushBlockBytesMax;
       ++at, ++keys) {
    const auto& [key, value] = *at;
    if ((!end.empty() && key >= end) || !key.starts_with(prefix) || !FitsInBlock(*at)) break;
    const Condition condition = ConditionOf(*at);
    PackedMutation mutation{.removed = value.removed,
                            .held = condition.held,
                            .number = numbered_ ? value.number : 0,
                            .writer = numbered_ ? value.writer : 0,
                            .since = condition.since,
                            .departures = value.departures,
                            .value = value.bytes};
    if (const auto locked = locked_.empty() ? locked_.end() : locked_.find(key);
        locked != locked_.end()) {
      mutation.grant = locked->second.grant;
      blocks_.has_locks = true;
    }
    // The deletions of one statement differ only in their keys.
    if (keys == 0 || !IsSameDeletion(mutation, last)) {
      packed.clear();
      AppendPackedMutation(mutation, packed);
      last = mutation;
    }
    block.Add(key, packed);
    // This flush sends the key even if the block turns out too small.
    oldest_flushed_ =
        std::min(oldest_flushed_, (value.older.empty() ? value : value.older.front()).number);
    newest_flushed_ = std::max(newest_flushed_, mutation.number);
  }
  if (keys < options_.sizes.block_keys && block.expanded_bytes() < kFlushBlockBytesMin) {
    blocks_.unpacked_keys = keys;
    return first;
  }
  flushed_keys_ += keys;
  write.set_block(block.Take());
  write.mutable_block_span()->set_begin(first->first);
  write.mutable_block_span()->set_end(std::prev(at)->first + '\0');
  return at;
}

/// Also takes the reply to a Check of a block's keys.
void Transaction::OnBlockReply(Job job, const Reply& reply) {
  using Kind = FlushedBlocks::FollowUp::Kind;
  if (reply.result() != Reply::DONE && reply.result() != Reply::BY_KEY) return End(Fate::kRestart);
  --needed_;
  if (job.request.has_check()) return FlushSome();
  Write& write = *job.request.mutable_write();
  const auto block = std::make_shared<const std::string>(std::exchange(*write.mutable_block(), {}));
  const auto follow_up = [&](Kind kind) -> Request& {
    FlushedBlocks::FollowUp next{.kind = kind, .shard = job.shard, .block = block};
    blocks_.follow_ups.push_back(std::make_shared<FlushedBlocks::FollowUp>(std::move(next)));
    return blocks_.follow_ups.back()->head;
  };
  if (reply.result() == Reply::BY_KEY) {
    write.clear_block_span();
    *follow_up(Kind::kWrite).mutable_write() = std::move(write);
    return FlushSome();
  }
  commit_at_ = std::max(commit_at_, reply.at());
  if (reply.unchecked() && !COT_TXN_MUTANT(kBlockUnchecked)) {
    txn::Check& check = *follow_up(Kind::kCheck).mutable_check();
    *check.mutable_id() = id_;
    check.set_flushed(true);
  }
  if (blocks_.has_locks) *follow_up(Kind::kUnlock).mutable_unlock()->mutable_id() = id_;
  FlushSome();
}

void Transaction::FollowUpBlocks() {
  auto& all = blocks_.follow_ups;
  while (needed_ < options_.sizes.pieces && !all.empty()) {
    FlushedBlocks::FollowUp& next = *all.front();
    Job job{.shard = next.shard, .request = next.head};
    std::size_t keys = 0;
    std::size_t bytes = 0;
    while (keys < options_.sizes.piece_keys && bytes < options_.sizes.piece_bytes &&
           next.reader.Next()) {
      if (!next.AddEntry(job.request)) continue;
      ++keys;
      bytes +=
          next.reader.key().size() + (job.request.has_write() ? next.reader.value().size() : 0);
    }
    if (next.reader.at_end()) all.erase(all.begin());
    if (keys > 0) Need(std::move(job));
  }
}

}  // namespace coterie::txn
