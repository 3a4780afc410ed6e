#include "service/relay/step.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "service/relay/layout.h"

namespace coterie::relay {

using node::RangeTransaction;
using runtime::Task;

namespace {

/// With its batches, a step then usually stays within the 1,000 keys of one log entry.
constexpr Knob kStepRowsMax("relay.step_rows", 600, 2);
constexpr Knob kStepBytesMax("relay.step_bytes", 512U << 10, 256);
/// The first chunks of so many transactions are read in one request.
constexpr std::size_t kChunkScansAtOnce = 16;

txn::ScanPart PartOfPrefix(std::string prefix) {
  std::string end = PrefixEnd(prefix);
  return {.begin = std::move(prefix),
          .end = std::move(end),
          .limit = static_cast<std::uint32_t>(kStepRowsMax.value())};
}

class CommitTaker {
 public:
  CommitTaker(RangeTransaction& transaction, Sealer& sealer, effects::RelayState& state)
      : transaction_(transaction), sealer_(sealer), state_(state) {}

  Task<Result<TakenCommits>> Run();

 private:
  bool is_full() const { return rows_ >= kStepRowsMax.value() || bytes_ >= kStepBytesMax.value(); }
  Task<Result<txn::ScanPage>> ReadCommitRows();
  /// Returns how many of them it has taken whole.
  Task<Result<std::size_t>> TakeSome(std::span<const txn::Item> commits);
  /// False: some are left.
  Task<Result<bool>> TakeChunks(std::string id, txn::ScanPage page);
  Status TakeRow(const txn::Item& row, effects::Pending pending);

  RangeTransaction& transaction_;
  Sealer& sealer_;
  effects::RelayState& state_;
  std::size_t rows_ = 0;
  std::size_t bytes_ = 0;
};

Task<Result<txn::ScanPage>> CommitTaker::ReadCommitRows() {
  if (state_.unfinished().empty())
    co_return co_await ScanFirst(&transaction_, PartOfPrefix(CommitPrefix()));
  // A concurrent transaction may have an earlier key by now, but must not get between its effects.
  txn::ScanPage page;
  page.next = CommitPrefix();
  COT_CO_ASSIGN(std::optional<std::string> value, co_await transaction_.Get(state_.unfinished()));
  if (value) {
    txn::Item& item = page.items.emplace_back();
    item.set_key(state_.unfinished());
    item.set_value(std::move(*value));
  }
  state_.clear_unfinished();
  co_return page;
}

Task<Result<TakenCommits>> CommitTaker::Run() {
  COT_CO_ASSIGN(const txn::ScanPage page, co_await ReadCommitRows());
  std::span<const txn::Item> left(page.items);
  while (!left.empty() && !is_full()) {
    const auto some = left.first(std::min(left.size(), kChunkScansAtOnce));
    COT_CO_ASSIGN(const std::size_t taken, co_await TakeSome(some));
    left = left.subspan(taken);
  }
  std::string next = page.next;
  if (!left.empty() && (next.empty() || left.front().key() < next)) next = left.front().key();
  co_return TakenCommits{.rows = rows_, .next = std::move(next)};
}

Task<Result<std::size_t>> CommitTaker::TakeSome(std::span<const txn::Item> commits) {
  std::vector<effects::Pending> parsed;
  std::vector<txn::ScanPart> parts;
  for (const txn::Item& commit : commits) {
    COT_CO_ASSIGN(parsed.emplace_back(), ParseRow<effects::Pending>(commit.value()));
    if (!parsed.back().chunks().empty())
      parts.push_back(PartOfPrefix(ChunkPrefix(parsed.back().chunks())));
  }
  std::vector<txn::ScanPage> chunks;
  if (!parts.empty()) {
    COT_CO_ASSIGN(chunks, co_await transaction_.ScanMany(std::move(parts)));
  }
  auto next_chunks = chunks.begin();
  for (std::size_t i = 0; i < commits.size(); ++i) {
    if (is_full()) co_return i;
    if (!parsed[i].chunks().empty()) {
      COT_CO_ASSIGN(const bool whole,
                    co_await TakeChunks(parsed[i].chunks(), std::move(*next_chunks++)));
      if (!whole) {
        state_.set_unfinished(commits[i].key());
        co_return i;
      }
    }
    COT_CO_TRY(TakeRow(commits[i], std::move(parsed[i])));
  }
  co_return commits.size();
}

Task<Result<bool>> CommitTaker::TakeChunks(std::string id, txn::ScanPage page) {
  for (txn::ScanPart part = PartOfPrefix(ChunkPrefix(id));;) {
    for (const txn::Item& chunk : page.items) {
      if (is_full()) co_return false;
      COT_CO_ASSIGN(effects::Pending pending, ParseRow<effects::Pending>(chunk.value()));
      COT_CO_TRY(TakeRow(chunk, std::move(pending)));
    }
    if (page.next.empty()) co_return true;
    if (is_full()) co_return false;
    part.begin = page.next;
    COT_CO_ASSIGN(page, co_await transaction_.ScanSome(part));
  }
}

Status CommitTaker::TakeRow(const txn::Item& row, effects::Pending pending) {
  for (effects::Effect& effect : *pending.mutable_effects()) sealer_.Add(std::move(effect));
  ++rows_;
  bytes_ += row.value().size();
  return transaction_.Remove(row.key());
}

std::uint64_t ReducedBy(std::uint64_t count, std::uint64_t less) {
  return count - std::min(count, less);
}

}  // namespace

Status RemoveFinished(RangeTransaction& transaction, std::span<const FinishedBatch> finished,
                      effects::RelayState& state) {
  for (const FinishedBatch& batch : finished) {
    COT_TRY(transaction.Remove(batch.key));
    state.set_backlog_bytes(ReducedBy(state.backlog_bytes(), batch.bytes));
    state.set_backlog_effects(ReducedBy(state.backlog_effects(), batch.effects));
    for (const effects::Undelivered& refused : batch.refused) {
      state.set_last_number(state.last_number() + 1);
      state.set_undelivered(state.undelivered() + 1);
      COT_TRY(transaction.Put(UndeliveredKey(state.last_number()), refused.SerializeAsString()));
    }
  }
  return Ok();
}

Task<Result<TakenCommits>> TakeCommits(RangeTransaction* transaction, Sealer* sealer,
                                       effects::RelayState* state) {
  CommitTaker taker(*transaction, *sealer, *state);
  COT_CO_ASSIGN(TakenCommits taken, co_await taker.Run());
  state->set_undelivered(ReducedBy(state->undelivered(), sealer->resolved()));
  co_return taken;
}

Status StoreBatches(RangeTransaction& transaction, std::span<const SealedBatch> batches,
                    effects::RelayState& state) {
  for (const SealedBatch& one : batches) {
    COT_TRY(transaction.Put(BatchKey(one.destination, one.number), one.batch.SerializeAsString()));
    state.set_backlog_bytes(state.backlog_bytes() + one.bytes);
    state.set_backlog_effects(state.backlog_effects() +
                              static_cast<std::uint64_t>(one.batch.effects_size()));
    const std::string& cache = one.batch.effects(0).invalidation().keyspace();
    if (!cache.empty() && std::ranges::count(state.caches(), cache) == 0) state.add_caches(cache);
  }
  return Ok();
}

Task<Result<std::vector<std::string>>> ListDestinations(RangeTransaction* transaction) {
  std::vector<std::string> destinations;
  txn::ScanPart part = PartOfPrefix(BatchPrefix());
  for (part.limit = 1;; part.begin = PrefixEnd(BatchPrefix(destinations.back()))) {
    COT_CO_ASSIGN(const txn::ScanPage page, co_await ScanFirst(transaction, part));
    if (page.items.empty()) co_return destinations;
    std::optional<std::string> destination = DestinationOfBatch(page.items.front().key());
    if (!destination) co_return Fail(ErrorCode::kCorruptState, "the key of a relay's batch");
    destinations.push_back(std::move(*destination));
  }
}

Task<Result<std::vector<SealedBatch>>> LoadBatches(RangeTransaction* transaction,
                                                   std::string destination, std::uint64_t after) {
  txn::ScanPart part = PartOfPrefix(BatchPrefix(destination));
  part.begin = BatchKey(destination, after + 1);
  COT_CO_ASSIGN(const txn::ScanPage page, co_await ScanFirst(transaction, std::move(part)));
  std::vector<SealedBatch> batches;
  for (const txn::Item& item : page.items) {
    COT_CO_ASSIGN(effects::Batch batch, ParseRow<effects::Batch>(item.value()));
    batches.push_back({.destination = destination,
                       .number = NumberOfKey(item.key()),
                       .batch = std::move(batch),
                       .bytes = item.value().size()});
  }
  co_return batches;
}

Task<Result<txn::ScanPage>> ScanFirst(RangeTransaction* transaction, txn::ScanPart part) {
  for (;;) {
    COT_CO_ASSIGN(txn::ScanPage page, co_await transaction->ScanSome(part));
    if (!page.items.empty() || page.next.empty()) co_return page;
    part.begin = std::move(page.next);
  }
}

}  // namespace coterie::relay
