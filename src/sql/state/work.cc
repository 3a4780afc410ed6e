#include "sql/state/work.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/prefix_end.h"
#include "node/kind/ranges.h"
#include "node/kind/two_steps.h"

#include "base/knob.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "txn/departures.h"
#include "txn/only_values.h"

namespace coterie::sql {

using node::RangeTransaction;
using runtime::Task;

namespace {

constexpr Knob kLocksAtOnce("sql.lock_keys", 1000);

/// The storage of a row or an index entry; 0 for other keys, such as a large row's chunks.
std::uint32_t RowStorageOf(std::string_view key) {
  return key.size() > 1 && key[1] == 't' ? StorageOf(key) : 0;
}

}  // namespace

void Work::CountDeadlock() {
  if (transaction_ != nullptr && transaction_->deadlocked())
    database_.usage().Add(DatabaseCounter::kDeadlocks);
}

Work::~Work() {
  CountDeadlock();
  while (newest_snapshot_ != nullptr) newest_snapshot_->Release();
  if (!committed_) database_.Sweep({noted_.begin(), noted_.end()});
}

void Work::Restart(txn::Isolation isolation) {
  COT_ASSERT(!has_written_ && !has_locked() && marked_storages_.empty());
  for (Snapshot* one = newest_snapshot_; one != nullptr; one = one->older_) one->time_.reset();
  skipped_earlier_ = keys_skipped();
  transaction_.reset();
  isolation_ = isolation;
  assumed_ = leased_ = newest_catalog_ = nullptr;
  catalog_at_ = {};
  has_catalog_ = false;
}

SqlResult<node::OpenTransaction*> Work::Open() {
  if (over_) return Refuse("25P02", "current transaction is aborted");
  COT_TRY(database_.CheckExists());
  const Instant deadline = database_.world().Now() + kRequestTimeout;
  if (transaction_ == nullptr) {
    const bool past = as_of_ != clock::HybridTime();
    auto begun = database_.ranges().Begin(
        database_.keyspace(),
        {.isolation = past ? txn::Isolation::kSerializable : isolation_, .as_of = as_of_},
        deadline);
    if (!begun) return std::unexpected(ErrorOf(begun.error()));
    transaction_ = std::move(*begun);
    if (account_) transaction_->ChargeTo(*account_);
    transaction_->AllowLargeValues();
    if (isolation_ == txn::Isolation::kSnapshot)
      transaction_->SetSnapshotOnDemand(node::SnapshotOnDemand::kYes);
    large_ = transaction_->large();
  }
  transaction_->SetDeadline(deadline);
  const bool is_watched = watcher_.session != nullptr;
  transaction_->SetWatcher(is_watched ? &watcher_ : nullptr, is_watched && linked());
  return transaction_.get();
}

void Work::AddToCounts(std::uint64_t read, std::uint64_t sent) {
  if (read_metric_ == nullptr) {
    read_metric_ = &database_.world().metrics().counter(Metric::kSqlRowsRead);
    sent_metric_ = &database_.world().metrics().counter(Metric::kSqlRowsSent);
  }
  rows_read_ += read;
  rows_sent_ += sent;
  read_metric_->Add(read);
  sent_metric_->Add(sent);
}

void Work::CountRead(std::uint32_t storage, std::uint64_t read, std::uint64_t sent) {
  if (storage == 0 || read == 0) return;
  AddToCounts(read, sent);
  for (auto& [known, rows] : unlocked_rows_) {
    if (known != storage) continue;
    rows += sent;
    return;
  }
  unlocked_rows_.emplace_back(storage, sent);
}

void Work::CountLocked(std::uint32_t storage) {
  if (storage == 0) return;
  for (auto& [known, rows] : unlocked_rows_) {
    if (known != storage || rows == 0) continue;
    --rows;
    return;
  }
  AddToCounts(1, 1);
}

Task<SqlStatus> Work::CheckRead(std::uint32_t storage, clock::HybridTime read_at,
                                bool may_be_swept) {
  if (read_at == clock::HybridTime()) co_return SqlStatus();
  StartWatches(read_at);
  // Database::CatalogOf reads the catalog itself.
  if (storage != 0 && MustReadLeasedVersion()) COT_CO_TRY(co_await ReadLeasedVersion());
  if (!may_be_swept || newest_catalog_ == nullptr || HasBegun(storage)) co_return SqlStatus();
  co_return co_await CheckNotRetired(storage, read_at);
}

Task<SqlResult<std::vector<txn::Item>>> Work::Scan(std::string begin, std::string end,
                                                   std::uint32_t limit) {
  if (assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  const std::uint32_t storage = StorageOf(begin);
  const std::uint32_t counted = RowStorageOf(begin);
  COT_CO_ASSIGN(node::OpenTransaction* const from, co_await ReaderOf(storage, nullptr));
  if (from == nullptr) co_return std::vector<txn::Item>();
  ++rounds_;
  const Awaiting awaiting(*this, WaitEvent::kShardRead);
  Reading reading(*this, from, nullptr, storage);
  auto items = co_await from->Scan(begin, end, limit);
  const clock::HybridTime read_at = reading.End();
  if (!items) co_return std::unexpected(ErrorOf(items.error()));
  if (!watched_reads_.empty()) {
    if (limit != 0 && items->size() >= limit) end = items->back().key() + '\0';
    WatchRead(std::move(begin), std::move(end), nullptr, read_at);
  }
  CountRead(counted, items->size(), items->size());
  COT_CO_TRY(co_await CheckRead(storage, read_at, /*may_be_swept=*/true));
  co_return std::move(*items);
}

Task<SqlResult<std::vector<txn::ScanPage>>> Work::ScanMany(std::vector<txn::ScanPart> parts,
                                                           Snapshot* snapshot) {
  if (assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  if (snapshot != nullptr && snapshot->work_ != this) snapshot = nullptr;
  const std::uint32_t storage = StorageOf(parts.front().begin);
  const std::uint32_t counted = RowStorageOf(parts.front().begin);
  COT_CO_ASSIGN(node::OpenTransaction* const from, co_await ReaderOf(storage, snapshot));
  if (from == nullptr) co_return std::vector<txn::ScanPage>(parts.size());
  ++rounds_;
  const Awaiting awaiting(*this, WaitEvent::kShardRead);
  Reading reading(*this, from, snapshot, storage);
  std::vector<txn::ScanPart> watched;
  if (!watched_reads_.empty()) watched = parts;
  auto pages = co_await from->ScanMany(std::move(parts));
  const clock::HybridTime read_at = reading.End();
  if (!pages) co_return std::unexpected(ErrorOf(pages.error()));
  for (std::size_t i = 0; i < watched.size(); ++i)
    WatchPage(std::move(watched[i]), (*pages)[i].next, snapshot, read_at);
  for (const txn::ScanPage& page : *pages) {
    for (const txn::Item& item : page.items) {
      const txn::RowCounts counts = txn::CountRows(item);
      CountRead(counted, counts.read, counts.sent);
    }
  }
  COT_CO_TRY(co_await CheckRead(storage, read_at, /*may_be_swept=*/true));
  co_return std::move(*pages);
}

SqlResult<std::vector<std::string>> Work::BordersIn(const std::string& begin,
                                                    const std::string& end) {
  COT_ASSIGN(node::OpenTransaction* const transaction, Open());
  return transaction->BordersIn(begin, end);
}

Task<SqlResult<std::optional<std::string>>> Work::Get(std::string key, Snapshot* snapshot) {
  std::vector<std::string> keys(1, std::move(key));
  COT_CO_ASSIGN(auto values, co_await GetMany(std::move(keys), snapshot));
  co_return std::move(values.front());
}

// No other transaction changes what it has locked, nor the table that has the row. A key that the
// statement has locked itself may be newer than its snapshot.
const std::optional<std::string>* Work::KnownValue(const std::string& key,
                                                   const Snapshot* snapshot) const {
  const auto known = known_.find(key);
  if (known == known_.end()) return nullptr;
  const std::uint64_t serial = known->second.serial;
  const bool sees = snapshot == nullptr || serial < snapshot->serial_ ||
                    (serial == snapshot->serial_ && !snapshot->has_later_writes() &&
                     !snapshot->several_writers_ &&
                     (ReadTimeOf(*snapshot) == 0 || known->second.since <= ReadTimeOf(*snapshot)));
  return sees || COT_SQL_MUTANT(kKnowsLaterValues) ? &known->second.value : nullptr;
}

Task<SqlResult<std::vector<std::optional<std::string>>>> Work::GetMany(
    std::vector<std::string> keys, Snapshot* snapshot) {
  if (snapshot != nullptr && snapshot->work_ != this) snapshot = nullptr;
  std::vector<std::optional<std::string>> values(keys.size());
  std::vector<std::size_t> places;  // of what has to be asked for
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (const std::optional<std::string>* const known = KnownValue(keys[i], snapshot)) {
      values[i] = *known;
    } else {
      places.push_back(i);
    }
  }
  for (std::size_t next = 0; next < places.size();) {
    const std::uint32_t storage = StorageOf(keys[places[next]]);
    const std::uint32_t counted = RowStorageOf(keys[places[next]]);
    if (assumed_ != nullptr && HasBegun(storage)) COT_CO_TRY(co_await LookUpCatalog());
    std::vector<std::string> ask;
    const bool judges = assumed_ != nullptr;
    if (judges) ask.push_back(VersionKey());
    const std::size_t first = next;
    // Storages that the transaction began are each read in a way of their own.
    do {
      ask.push_back(std::move(keys[places[next++]]));
    } while (next < places.size() && ask.size() < kKeysAtOnce.value() &&
             (own_.empty() || StorageOf(keys[places[next]]) == storage));
    COT_CO_ASSIGN(node::OpenTransaction* const from, co_await ReaderOf(storage, snapshot));
    if (from == nullptr) continue;
    ++rounds_;
    const Awaiting awaiting(*this, WaitEvent::kShardRead);
    Reading reading(*this, from, snapshot, storage);
    std::vector<std::string> watched;
    if (!watched_reads_.empty()) watched = ask;
    auto found = co_await from->GetMany(std::move(ask));
    const clock::HybridTime read_at = reading.End();
    if (!found) co_return std::unexpected(ErrorOf(found.error()));
    if (judges) COT_CO_TRY(JudgeCatalog(found->front()));
    for (const std::string& key : watched) WatchRead(key, key + '\0', snapshot, read_at);
    const bool misses = std::ranges::any_of(*found, std::logical_not());
    if (misses || leased_ != nullptr || !watches_.empty())
      COT_CO_TRY(co_await CheckRead(storage, read_at, misses));
    auto value = found->begin() + (judges ? 1 : 0);
    std::uint64_t rows = 0;
    for (std::size_t n = first; n < next; ++n, ++value) {
      rows += value->has_value() ? 1U : 0U;
      values[places[n]] = std::move(*value);
    }
    CountRead(counted, rows, rows);
  }
  co_return values;
}

Task<SqlResult<RangeTransaction*>> Work::Lend() {
  if (assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  ++rounds_;
  has_written_ = true;
  BeginWrite(*transaction);
  co_return transaction;
}

SqlStatus Work::BeginStatement() {
  assumed_.reset();
  statement_trusts_ = false;
  unlocked_rows_.clear();
  COT_ASSIGN(node::OpenTransaction* const transaction, Open());
  RenewReadTime(*transaction);
  return {};
}

Task<SqlStatus> Work::Settle() {
  COT_CO_TRY(co_await EndFilling());
  if (HasOldWatches()) COT_CO_TRY(co_await RenewWatches());
  co_return SqlStatus();
}

Task<SqlResult<Work::Held>> Work::Lock(std::vector<std::string> keys, txn::LockMode mode,
                                       txn::IfLocked if_locked, Instant deadline) {
  Held out;
  std::vector<std::string> ask;
  const std::shared_ptr<txn::TrackedRows> tracked = std::exchange(tracked_, nullptr);
  for (std::string& key : keys) {
    // An insert asks whether the key is free now, which does not depend on the snapshot.
    if (!new_storages_.empty() && !lock_policy_.only_absent)
      COT_CO_TRY(CheckNotNewer(StorageOf(key), nullptr));
    if (tracked != nullptr && tracked->rows.contains(key)) {
      ask.push_back(std::move(key));
    } else if (Knows(key, lock_policy_.only_absent ? txn::LockMode::kNoKeyUpdate : mode)) {
      out.emplace(key, known_[key].value);
    } else if (IsOwn(key)) {
      COT_CO_ASSIGN(std::optional<std::string> value, co_await Get(key));
      out.emplace(std::move(key), std::move(value));
    } else {
      ask.push_back(std::move(key));
    }
  }
  if (!ask.empty() && assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  // Who wants the same waits for it, and not for each other.
  if (!std::ranges::is_sorted(ask)) std::ranges::sort(ask);
  for (std::size_t from = 0; from < ask.size(); from += kLocksAtOnce.value()) {
    const auto begin = ask.begin() + static_cast<std::ptrdiff_t>(from);
    const auto end =
        begin + static_cast<std::ptrdiff_t>(std::min(kLocksAtOnce.value(), ask.size() - from));
    COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
    transaction->SetDeadline(deadline);
    txn::LockPolicy policy = lock_policy_;
    if (StorageOf(*begin) == 0) policy.queue = txn::Lock::BEHIND_ALL;
    transaction->SetLockPolicy(policy);
    ++rounds_;
    const Awaiting awaiting(*this, WaitEvent::kShardLock);
    transaction->TrackRows(tracked);
    auto locked = co_await transaction->Lock({begin, end}, mode, if_locked);
    if (!locked) co_return std::unexpected(ErrorOf(locked.error()));
    locks_ +=
        static_cast<std::size_t>(std::ranges::count(*locked, false, &txn::LockedKey::unlocked));
    if (MustReadLeasedVersion()) COT_CO_TRY(co_await ReadLeasedVersion());
    for (RangeTransaction::Locked& one : *locked) {
      // ALTER TABLE may have moved the row meanwhile: the commit checks, even without a write.
      if (!one.value && !written_.empty()) Trust();
      if (one.value) CountLocked(RowStorageOf(one.key));
      if (mode >= txn::LockMode::kNoKeyUpdate && !one.unlocked)
        Know(one.key, one.value, mode, one.since);
      out.emplace_hint(out.end(), std::move(one.key), std::move(one.value));
    }
  }
  co_return out;
}

void Work::UnlockAbsent(const std::vector<std::string>& keys) {
  if (transaction_ == nullptr) return;
  for (const std::string& key : keys) {
    if (const auto known = known_.find(key); known != known_.end() && !known->second.value)
      known_.erase(known);
  }
  transaction_->UnlockAbsent(keys);
}

bool Work::recycles_locks() const { return large() != nullptr; }

void Work::Know(const std::string& key, const std::optional<std::string>& value, txn::LockMode mode,
                std::uint64_t since) {
  known_bytes_ += key.size() + (value ? value->size() : 0);
  if (known_bytes_ > kKnownBytes.value()) {
    known_.clear();
    known_bytes_ = 0;
    return;
  }
  const std::uint64_t serial = newest_snapshot_ == nullptr ? snapshots_ : newest_snapshot_->serial_;
  known_[key] = {.value = value, .mode = mode, .serial = serial, .since = since};
}

void Work::Abandon() {
  over_ = true;
  CountDeadlock();
  skipped_earlier_ = keys_skipped();
  transaction_.reset();
}

Task<SqlResult<Work::Savepoint>> Work::Mark() {
  if (is_filling_) COT_CO_TRY(co_await EndFilling());
  // A rollback brings back the catalog of this moment, so the transaction cannot take another.
  if (leased_ != nullptr && !has_catalog()) COT_CO_TRY(co_await ReadLeasedVersion());
  if (effects_ != nullptr) COT_CO_TRY(WriteEffectChunk());
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  marked_storages_.push_back(begun_.size());
  co_return Savepoint{.mark = transaction->Mark(),
                      .depth = marked_storages_.size() - 1,
                      .begun = begun_.size(),
                      .ended = ended_.size(),
                      .written = written_order_.size(),
                      .wrote = wrote_order_.size(),
                      .watches = watches_.size(),
                      .new_version = new_version_,
                      .row_version = std::exchange(row_version, 0)};
}

void Work::ForgetWrittenFrom(std::size_t count) {
  for (; written_order_.size() > count; written_order_.pop_back())
    written_.erase(written_order_.back());
}

Task<SqlStatus> Work::RollBackTo(Savepoint savepoint) {
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  if (!COT_SQL_MUTANT(kKnowsTooMuch)) known_.clear();
  known_bytes_ = 0;
  if (effects_ != nullptr) DropUnwrittenEffects();
  if (!COT_SQL_MUTANT(kSweepsWhatStays)) ended_.resize(savepoint.ended);
  marked_storages_.resize(savepoint.depth + 1);
  ForgetStoragesFrom(savepoint.begun);
  ForgetWrittenFrom(savepoint.written);
  for (; wrote_order_.size() > savepoint.wrote; wrote_order_.pop_back())
    wrote_.erase(wrote_order_.back());
  watches_.resize(savepoint.watches);
  for (auto& [storage, reads] : watched_reads_) reads.whole = false;
  new_version_ = savepoint.new_version;
  row_version = 0;
  const Status done = co_await transaction->RollBackTo(savepoint.mark);
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  co_return SqlStatus();
}

void Work::Release(Savepoint savepoint) {
  if (transaction_ != nullptr) transaction_->Release(savepoint.mark);
  marked_storages_.resize(savepoint.depth);
  row_version = savepoint.row_version;
  if (marked_storages_.empty()) wrote_order_.clear();
}

SqlStatus Work::Put(std::string key, std::string value) {
  return Write(std::move(key), std::move(value));
}

SqlStatus Work::Remove(std::string key) { return Write(std::move(key), std::nullopt); }

SqlStatus Work::Write(std::string key, std::optional<std::string> value,
                      std::optional<txn::Departure::Kind> departure, std::string_view destination) {
  has_written_ = true;
  if (const auto own = own_.empty() ? own_.end() : own_.find(StorageOf(key)); own != own_.end()) {
    own->second.written = true;
    if (isolation_ != txn::Isolation::kSnapshot && TakesPortions(own->second)) {
      AddToPortion(std::move(key), std::move(value));
      return {};
    }
  }
  // A buffered write needs no deadline, and the next flush notices a dropped database.
  if (!streams_ || over_ || transaction_ == nullptr) COT_TRY(Open());
  node::OpenTransaction* const transaction = transaction_.get();
  BeginWrite(*transaction);
  if (key.size() == 2 && value && key == VersionKey()) {
    catalog::Version version;
    if (version.ParseFromString(*value)) new_version_ = version.number();
  }
  if (isolation_ == txn::Isolation::kSnapshot && !streams_) {
    const auto [place, is_new] = wrote_.insert(key);
    if (is_new && !marked_storages_.empty()) wrote_order_.push_back(place);
  }
  if (const auto known = known_.find(key); known != known_.end())
    Know(key, value, known->second.mode, known->second.since);
  const Status done = value       ? transaction->Put(std::move(key), std::move(*value))
                      : departure ? transaction->RemoveRow(std::move(key), *departure, destination)
                                  : transaction->Remove(std::move(key));
  if (!done) return std::unexpected(ErrorOf(done.error()));
  return {};
}

bool Work::IsFull() const {
  return pending_pressed_ || pending_bytes_ >= kPortionBytes.value() ||
         pending_.size() >= kPortionKeys.value() ||
         (large() != nullptr && large()->IsFull(buffer_bytes_max_));
}

Task<SqlStatus> Work::Flush() {
  const Awaiting awaiting(*this, WaitEvent::kShardWrite);
  COT_CO_TRY(co_await FlushPortions());
  if (large() == nullptr || !large()->IsFull(buffer_bytes_max_)) co_return SqlStatus();
  COT_CO_TRY(Open());
  // Only rows and index entries: an intent on the catalog would hold up every other writer.
  txn::Span storages;
  storages.set_begin(StorageKey(0));
  storages.set_end(PrefixEnd(ChunksKey(UINT32_MAX)));
  ++rounds_;
  const Status done = co_await large()->Flush(std::move(storages));
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  if (effects_ != nullptr) COT_CO_TRY(co_await FlushEffects());
  streams_ = large()->streams();
  co_return SqlStatus();
}

Task<SqlStatus> Work::Prepare(std::string name, std::string note) {
  node::TwoSteps* const steps = database_.ranges().two_steps();
  if (steps == nullptr) co_return Refuse("0A000", "PREPARE TRANSACTION is not supported here");
  if (effects_ != nullptr) COT_CO_TRY(WriteCommitRow());
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  const Status done = co_await steps->Prepare(transaction, std::move(name), std::move(note),
                                              database_.world().Now() + kRequestTimeout);
  if (done) co_return SqlStatus();
  if (done.error().code == ErrorCode::kTransactionExists) {
    co_return Refuse("42710", "transaction identifier is already in use");
  }
  co_return std::unexpected(ErrorOf(done.error()));
}

void Work::PassPrepared(bool passes) {
  if (passes == std::exchange(passes_, passes) || transaction_ == nullptr) return;
  if (node::TwoSteps* const steps = database_.ranges().two_steps())
    steps->PassPrepared(transaction_.get(), passes);
}

Task<SqlStatus> Work::Commit() {
  const Awaiting awaiting(*this, WaitEvent::kShardWrite);
  COT_CO_TRY(co_await FlushPortions());
  COT_CO_TRY(SettleStorages());
  if (new_version_ != 0) COT_CO_TRY(co_await PrepareSchemaChange());
  if (effects_ != nullptr) COT_CO_TRY(co_await AdvancePastConsumed());
  if (effects_ != nullptr) COT_CO_TRY(WriteCommitRow());
  // Without writes, too: a transaction that has lost a row lock must be told.
  if (over_ || (transaction_ != nullptr && (has_written_ || has_locked()))) {
    COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
    GuardCommit(*transaction);
    // Who may have committed must not have its storages swept, also if nobody awaits the answer.
    committed_ = true;
    const Status done = co_await transaction->Commit();
    committed_ = done || done.error().outcome == Outcome::kUnknown;
    if (lease_commit_ && (done || !committed_))
      lease_commit_->Finish(done ? at() : clock::HybridTime());
    lease_commit_.reset();
    if (effects_ != nullptr && committed_) WakeRelay();
    if (!done) co_return std::unexpected(ErrorOf(done.error()));
  }
  committed_ = true;
  database_.Sweep(std::exchange(ended_, {}));
  co_return SqlStatus();
}

}  // namespace coterie::sql
