// The effects of a transaction on other keyspaces, as rows of its own.
#include <optional>
#include <utility>

#include "base/prefix_end.h"
#include "service/relay/effect_buffer.h"
#include "service/relay/layout.h"
#include "service/relay/relay_client.h"
#include "sql/state/cluster_services.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

// A transaction takes the time of the coordinator's clock when it begins, and sends no request.
SqlResult<clock::HybridTime> Work::ClockNow() {
  const auto begun = database_.ranges().Begin(database_.keyspace(), {}, database_.world().Now());
  if (!begun) return std::unexpected(ErrorOf(begun.error()));
  return (*begun)->began();
}

Task<SqlStatus> Work::OpenEffects() {
  // A statement that has assumed an old catalog starts again without a rollback.
  if (assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  COT_CO_ASSIGN(const node::OpenTransaction* const transaction, Open());
  has_written_ = true;
  if (effects_ == nullptr) {
    effects_ =
        std::make_shared<relay::EffectBuffer>(database_.world().random(), transaction->began());
    database_.host.services->relay->NoteUse(database_.keyspace());
  }
  co_return SqlStatus();
}

Task<SqlStatus> Work::AddEffect(effects::Effect effect) {
  effects_->Add(std::move(effect));
  if (effects_->is_full()) COT_CO_TRY(WriteEffectChunk());
  if (IsFull()) COT_CO_TRY(co_await Flush());
  co_return SqlStatus();
}

SqlStatus Work::WriteEffectChunk() {
  std::optional<relay::EffectBuffer::Row> chunk = effects_->TakeChunk();
  return chunk ? Put(std::move(chunk->key), std::move(chunk->value)) : SqlStatus();
}

SqlStatus Work::WriteCommitRow() {
  COT_TRY(Open());
  COT_ASSIGN(const clock::HybridTime now, ClockNow());
  std::optional<relay::EffectBuffer::Row> row = effects_->TakeCommit(now);
  return row ? Put(std::move(row->key), std::move(row->value)) : SqlStatus();
}

// A serializable transaction may commit at the time of its first read, which can precede the
// transaction that published what it has consumed. A restore to a time between the two would then
// have the consumer's rows without the publisher's. The other levels commit at the present time.
Task<SqlStatus> Work::AdvancePastConsumed() {
  if (isolation_ != txn::Isolation::kSerializable || !effects_->has_consumed())
    co_return SqlStatus();
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  COT_CO_ASSIGN(const clock::HybridTime now, ClockNow());
  const Status moved = co_await transaction->AdvanceTo(now);
  if (!moved) co_return std::unexpected(ErrorOf(moved.error()));
  co_return SqlStatus();
}

void Work::DropUnwrittenEffects() { effects_->DropUnwritten(); }

Task<SqlStatus> Work::FlushEffects() {
  for (std::string prefix : {relay::AckPrefix(), relay::ChunkPrefix("")}) {
    txn::Span span;
    span.set_end(PrefixEnd(prefix));
    span.set_begin(std::move(prefix));
    const Status done = co_await large()->Flush(std::move(span));
    if (!done) co_return std::unexpected(ErrorOf(done.error()));
  }
  co_return SqlStatus();
}

void Work::WakeRelay() {
  if (effects_->commit_key().empty() || database_.keyspace().empty()) return;
  database_.host.services->relay->NoteCommit(database_.keyspace(), effects_->total_bytes());
}

}  // namespace coterie::sql
