// The storages that a transaction has begun: see Work.
#include <algorithm>
#include <memory>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using Portion = std::map<std::string, std::optional<std::string>>;

Task<Status> WritePortion(node::RangeTransaction* transaction,
                          std::shared_ptr<const Portion> portion) {
  transaction->AllowLargeValues();
  for (const auto& [key, value] : *portion) {
    COT_CO_TRY(value ? transaction->Put(key, *value) : transaction->Remove(key));
  }
  co_return Ok();
}

}  // namespace

Work::OwnStorage* Work::FindOwn(std::uint32_t storage) {
  if (isolation_ == txn::Isolation::kSnapshot) return nullptr;
  const auto found = own_.find(storage);
  return found == own_.end() ? nullptr : &found->second;
}

bool Work::IsOwn(const std::string& key) const {
  return !own_.empty() && isolation_ != txn::Isolation::kSnapshot && HasBegun(StorageOf(key));
}

// Portions cannot be rolled back, and have no numbers.
bool Work::TakesPortions(OwnStorage& own) {
  if (own.buffered) return false;
  if (own.filled_by != 0) {
    own.buffered = own.filled_by < filling_from_;
    return !own.buffered;
  }
  const bool may_roll_back = !marked_storages_.empty() && own.ordinal < marked_storages_.back() &&
                             !COT_SQL_MUTANT(kPortionsUnderSavepoint);
  own.buffered =
      may_roll_back || (newest_snapshot_ != nullptr && newest_snapshot_->several_writers_);
  if (own.buffered) return false;
  own.filled_by = ++snapshots_;
  is_filling_ = true;
  return true;
}

void Work::AddToPortion(std::string key, std::optional<std::string> value) {
  pending_bytes_ += key.size() + (value ? value->size() : 0);
  constexpr std::size_t kPendingStepBytes = 256U << 10;
  if (pending_bytes_ >= pending_memory_.bytes() + kPendingStepBytes &&
      !pending_memory_.TryGrowOptional(pending_bytes_ - pending_memory_.bytes())) {
    pending_pressed_ = true;
  }
  pending_.insert_or_assign(pending_.end(), std::move(key), std::move(value));
}

Task<SqlStatus> Work::EndFilling() {
  if (!is_filling_) co_return SqlStatus();
  COT_CO_TRY(co_await FlushPortions());
  is_filling_ = false;
  filling_from_ = snapshots_ + 1;
  // Later writes are compared with the time at which their statement reads.
  if (transaction_ != nullptr) RenewReadTime(*transaction_);
  co_return SqlStatus();
}

Task<SqlResult<node::OpenTransaction*>> Work::ReaderOf(std::uint32_t storage,
                                                       const Snapshot* snapshot) {
  if (!new_storages_.empty()) COT_CO_TRY(CheckNotNewer(storage, snapshot));
  const OwnStorage* const own = FindOwn(storage);
  if (own == nullptr) co_return Open();
  if (own->filled_by == 0 && !own->buffered) co_return nullptr;
  // The storage was empty before its first portion.
  if (snapshot != nullptr && snapshot->serial_ < own->filled_by &&
      !COT_SQL_MUTANT(kSeesLaterPortions)) {
    co_return nullptr;
  }
  if (own->buffered) {
    COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
    if (own->filled_by == 0 || at() == clock::HybridTime() || at() >= own->portions_at)
      co_return transaction;
    const Status moved = co_await transaction->AdvanceTo(own->portions_at);
    if (!moved) co_return std::unexpected(ErrorOf(moved.error()));
    co_return transaction;
  }
  COT_CO_TRY(co_await FlushPortions());
  const Instant deadline = database_.world().Now() + kRequestTimeout;
  if (reader_ == nullptr) {
    auto begun = database_.ranges().Begin(database_.keyspace(), {}, deadline);
    if (!begun) co_return std::unexpected(ErrorOf(begun.error()));
    reader_ = std::move(*begun);
    if (account_) reader_->ChargeTo(*account_);
  }
  reader_->SetDeadline(deadline);
  co_return reader_.get();
}

Task<SqlStatus> Work::FlushPortions() {
  // The commit removes this record, and so comes after all blocks, whichever shards have them.
  for (const std::uint32_t storage : std::exchange(ingested_, {}))
    COT_CO_TRY(co_await NoteStorage(storage));
  while (!pending_.empty()) {
    auto portion = std::make_shared<Portion>();
    std::set<std::uint32_t> storages;
    for (std::size_t bytes = 0; !pending_.empty() && bytes < kPortionBytes.value() &&
                                portion->size() < kPortionKeys.value();) {
      auto next = pending_.extract(pending_.begin());
      bytes += next.key().size() + (next.mapped() ? next.mapped()->size() : 0);
      const std::uint32_t storage = StorageOf(next.key());
      if (storages.insert(storage).second && noted_.insert(storage).second) {
        const std::int64_t now_ns = database_.world().WallNow().earliest_ns;
        (*portion)[GarbageKey(storage)] = EncodeGarbage({.noted_ns = now_ns});
      }
      portion->insert(portion->end(), std::move(next));
    }
    const auto done = co_await database_.ranges().Run(
        database_.keyspace(),
        [portion](node::RangeTransaction& t) { return WritePortion(&t, portion); },
        database_.world().Now() + kRequestTimeout);
    if (!done) {
      // The portion is lost, and may be from before a savepoint.
      Abandon();
      co_return std::unexpected(ErrorOf(done.error()));
    }
    for (const std::uint32_t storage : storages) own_.at(storage).portions_at = *done;
    reader_.reset();
  }
  pending_bytes_ = 0;
  pending_memory_.Resize(0);
  pending_pressed_ = false;
  co_return SqlStatus();
}

Task<SqlResult<std::uint32_t>> Work::BeginStorage(keyspace::Placement placement) {
  COT_CO_ASSIGN(const std::uint32_t storage, co_await database_.NewStorage(std::move(placement)));
  own_.emplace(storage, OwnStorage{.ordinal = begun_.size()});
  begun_.push_back(storage);
  co_return storage;
}

SqlStatus Work::EndStorage(std::uint32_t storage) {
  ended_.push_back(storage);
  // One with portions stays noted as begun.
  const OwnStorage* const own = FindOwn(storage);
  if (own != nullptr && (own->filled_by != 0 || !own->buffered)) return {};
  const std::int64_t now_ns = database_.world().WallNow().earliest_ns;
  return Put(GarbageKey(storage), EncodeGarbage({.ended = true, .noted_ns = now_ns}));
}

void Work::ForgetStoragesFrom(std::size_t ordinal) {
  if (begun_.size() <= ordinal) return;
  for (; begun_.size() > ordinal; begun_.pop_back()) {
    own_.erase(begun_.back());
    ingested_.erase(begun_.back());
    if (noted_.contains(begun_.back())) rolled_back_.push_back(begun_.back());
  }
  std::erase_if(pending_, [this](const auto& one) { return !HasBegun(StorageOf(one.first)); });
}

SqlStatus Work::SettleStorages() {
  // What it has noted itself is nothing that others have written since its last statement began.
  if (!noted_.empty() && transaction_ != nullptr) RenewReadTime(*transaction_);
  ended_.insert(ended_.end(), rolled_back_.begin(), rolled_back_.end());
  const std::set<std::uint32_t> ended(ended_.begin(), ended_.end());
  for (const std::uint32_t storage : noted_) {
    if (!ended.contains(storage) && !own_tables_.contains(storage))
      COT_TRY(Remove(GarbageKey(storage)));
  }
  for (const std::uint32_t storage : own_tables_) {
    const std::int64_t now_ns = database_.world().WallNow().earliest_ns;
    if (!noted_.contains(storage))
      COT_TRY(Put(GarbageKey(storage), EncodeGarbage({.noted_ns = now_ns})));
  }
  return {};
}

}  // namespace coterie::sql
