#include "sql/state/work.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/prefix_end.h"
#include "node/kind/ranges.h"
#include "node/kind/two_steps.h"

#include "base/knob.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "txn/only_values.h"

namespace coterie::sql {

using node::RangeTransaction;
using runtime::Task;

namespace {

/// For each thing that is asked of the keyspace.
constexpr Duration kPatience = 30s;
constexpr Knob kLocksAtOnce("sql.lock_keys", 1000);

using Portion = std::map<std::string, std::optional<std::string>>;

Task<Status> WriteAll(RangeTransaction* transaction, std::shared_ptr<const Portion> portion) {
  transaction->AllowLargeValues();
  for (const auto& [key, value] : *portion) {
    COT_CO_TRY(value ? transaction->Put(key, *value) : transaction->Remove(key));
  }
  co_return Ok();
}

/// The storage of a row or an index entry; 0 for other keys, such as a large row's chunks.
std::uint32_t RowStorageOf(std::string_view key) {
  return key.size() > 1 && key[1] == 't' ? StorageOf(key) : 0;
}

}  // namespace

Work::~Work() {
  if (!committed_) database_.Sweep({noted_.begin(), noted_.end()});
}

bool Work::IsOwn(const std::string& key) const {
  return !own_.empty() && isolation_ != txn::Isolation::kSnapshot && HasBegun(StorageOf(key));
}

SqlResult<node::OpenTransaction*> Work::Open() {
  if (over_) return Refuse("25P02", "current transaction is aborted");
  COT_TRY(database_.CheckExists());
  const Instant deadline = database_.world().Now() + kPatience;
  if (transaction_ == nullptr) {
    const bool past = as_of_ != clock::HybridTime();
    auto begun = database_.ranges().Begin(
        database_.keyspace(),
        {.isolation = past ? txn::Isolation::kSerializable : isolation_, .as_of = as_of_},
        deadline);
    // A serializable transaction does for all levels.
    if (!begun && begun.error().code == ErrorCode::kUnimplemented) {
      begun = database_.ranges().Begin(database_.keyspace(), {}, deadline);
      isolation_ = txn::Isolation::kSerializable;
    }
    if (!begun) return std::unexpected(ErrorOf(begun.error()));
    transaction_ = std::move(*begun);
    if (account_) transaction_->ChargeTo(*account_);
    transaction_->AllowLargeValues();
    large_ = transaction_->large();
    if (large_ != nullptr && !large_->IsAvailable()) large_ = nullptr;
  }
  transaction_->SetDeadline(deadline);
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

void Work::Assume(CatalogPtr catalog) {
  assumed_ = std::move(catalog);
  written_before_ = written_;
}

Task<SqlStatus> Work::LookUpCatalog() {
  COT_CO_ASSIGN(node::OpenTransaction* const from, Open());
  ++rounds_;
  const auto version = co_await from->Get(VersionKey());
  if (!version) co_return std::unexpected(ErrorOf(version.error()));
  co_return JudgeCatalog(*version);
}

SqlStatus Work::JudgeCatalog(const std::optional<std::string>& found) {
  const CatalogPtr assumed = std::exchange(assumed_, nullptr);
  has_catalog_ = true;
  catalog::Version version;
  const bool sound = version.ParseFromString(found.value_or(""));
  const bool same = version.number() == assumed->version() || COT_SQL_MUTANT(kOldCatalog);
  if (sound && same) {
    NoteCatalog(assumed);
    return {};
  }
  written_ = std::move(written_before_);
  return Refuse(kOldCatalog, "the catalog has changed");
}

void Work::NoteCatalog(CatalogPtr catalog) {
  has_catalog_ = true;
  if (isolation_ != txn::Isolation::kReadCommitted) return;
  catalog_at_ = at();
  if (newest_catalog_ != nullptr) {
    if (catalog->version() <= newest_catalog_->version()) return;
    for (const auto& [oid, table] : newest_catalog_->tables()) {
      if (table->is_table() && !table->is_temporary()) retired_.merge(table->Storages());
    }
    for (const auto& [oid, table] : catalog->tables()) {
      for (const std::uint32_t storage : table->Storages()) retired_.erase(storage);
    }
  }
  newest_catalog_ = std::move(catalog);
}

// At read committed the read time can pass that of the plan's catalog: when a statement first
// reaches another shard, or when other statements run while a cursor is open.
Task<SqlStatus> Work::CheckNotRetired(std::uint32_t storage) {
  if (newest_catalog_ == nullptr || storage == 0) co_return SqlStatus();
  const auto is_checked_at_commit = [this, storage](const auto& written) {
    const TablePtr table = written.second->Find(written.first);
    return statement_trusts_ && table != nullptr && table->Storages().contains(storage);
  };
  if (at() != catalog_at_ && std::ranges::none_of(written_, is_checked_at_commit)) {
    ++rounds_;
    COT_CO_ASSIGN(CatalogPtr catalog, co_await database_.LatestCatalog());
    NoteCatalog(std::move(catalog));
  }
  if (!retired_.contains(storage)) co_return SqlStatus();
  co_return Refuse("40001", "could not serialize access due to a concurrent change of a table");
}

Task<SqlResult<node::OpenTransaction*>> Work::ReaderOf(std::string key) {
  if (!IsOwn(key)) co_return Open();
  COT_CO_TRY(co_await FlushPortions());
  const Instant deadline = database_.world().Now() + kPatience;
  if (reader_ == nullptr) {
    auto begun = database_.ranges().Begin(database_.keyspace(), {}, deadline);
    if (!begun) co_return std::unexpected(ErrorOf(begun.error()));
    reader_ = std::move(*begun);
    if (account_) reader_->ChargeTo(*account_);
  }
  reader_->SetDeadline(deadline);
  co_return reader_.get();
}

Task<SqlResult<std::vector<txn::Item>>> Work::Scan(std::string begin, std::string end,
                                                   std::uint32_t limit) {
  if (assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  COT_CO_ASSIGN(node::OpenTransaction* const from, co_await ReaderOf(begin));
  ++rounds_;
  const std::uint32_t storage = StorageOf(begin);
  const std::uint32_t counted = RowStorageOf(begin);
  auto items = co_await from->Scan(std::move(begin), std::move(end), limit);
  if (!items) co_return std::unexpected(ErrorOf(items.error()));
  CountRead(counted, items->size(), items->size());
  COT_CO_TRY(co_await CheckNotRetired(storage));
  co_return std::move(*items);
}

Task<SqlResult<std::vector<txn::ScanPage>>> Work::ScanMany(std::vector<txn::ScanPart> parts) {
  if (assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  COT_CO_ASSIGN(node::OpenTransaction* const from, co_await ReaderOf(parts.front().begin));
  ++rounds_;
  const std::uint32_t storage = StorageOf(parts.front().begin);
  const std::uint32_t counted = RowStorageOf(parts.front().begin);
  auto pages = co_await from->ScanMany(std::move(parts));
  if (!pages) co_return std::unexpected(ErrorOf(pages.error()));
  for (const txn::ScanPage& page : *pages) {
    for (const txn::Item& item : page.items) {
      const txn::RowCounts counts = txn::CountRows(item);
      CountRead(counted, counts.read, counts.sent);
    }
  }
  COT_CO_TRY(co_await CheckNotRetired(storage));
  co_return std::move(*pages);
}

SqlResult<std::vector<std::string>> Work::BordersIn(const std::string& begin,
                                                    const std::string& end) {
  COT_ASSIGN(node::OpenTransaction* const transaction, Open());
  return transaction->BordersIn(begin, end);
}

Task<SqlResult<std::optional<std::string>>> Work::Get(std::string key) {
  std::vector<std::string> keys(1, std::move(key));
  COT_CO_ASSIGN(auto values, co_await GetMany(std::move(keys)));
  co_return std::move(values.front());
}

Task<SqlResult<std::vector<std::optional<std::string>>>> Work::GetMany(
    std::vector<std::string> keys) {
  std::vector<std::optional<std::string>> values(keys.size());
  std::vector<std::size_t> places;  // of what has to be asked for
  for (std::size_t i = 0; i < keys.size(); ++i) {
    // Nobody else changes what it has locked, nor the table that has the row.
    if (const auto known = known_.find(keys[i]); known != known_.end()) {
      values[i] = known->second.value;
    } else {
      places.push_back(i);
    }
  }
  for (std::size_t next = 0; next < places.size();) {
    std::vector<std::string> ask;
    const bool judges = assumed_ != nullptr;
    if (judges) ask.push_back(VersionKey());
    const std::size_t first = next;
    for (; next < places.size() && ask.size() < kKeysAtOnce.value(); ++next)
      ask.push_back(std::move(keys[places[next]]));
    COT_CO_ASSIGN(node::OpenTransaction* const from, co_await ReaderOf(ask.back()));
    ++rounds_;
    const std::uint32_t storage = StorageOf(ask.back());
    const std::uint32_t counted = RowStorageOf(ask.back());
    auto found = co_await from->GetMany(std::move(ask));
    if (!found) co_return std::unexpected(ErrorOf(found.error()));
    if (judges) COT_CO_TRY(JudgeCatalog(found->front()));
    if (std::ranges::any_of(*found, std::logical_not()))
      COT_CO_TRY(co_await CheckNotRetired(storage));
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
  co_return transaction;
}

SqlStatus Work::BeginStatement() {
  assumed_.reset();
  statement_trusts_ = false;
  unlocked_rows_.clear();
  COT_ASSIGN(node::OpenTransaction* const transaction, Open());
  transaction->BeginStatement();
  return {};
}

Task<SqlResult<Work::Held>> Work::Lock(std::vector<std::string> keys, txn::LockMode mode,
                                       txn::IfLocked if_locked, Instant deadline) {
  Held out;
  std::vector<std::string> ask;
  for (std::string& key : keys) {
    if (Knows(key, mode)) {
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
    ++rounds_;
    auto locked = co_await transaction->Lock({begin, end}, mode, if_locked);
    if (!locked) {
      const bool old = locked.error().code == ErrorCode::kUnimplemented;
      if (!old || if_locked != txn::IfLocked::kWait)
        co_return std::unexpected(ErrorOf(locked.error()));
      // A serializable transaction, which does without.
      for (auto key = begin; key != end; ++key) {
        COT_CO_ASSIGN(out[*key], co_await Get(*key));
      }
      continue;
    }
    locks_ += locked->size();
    for (RangeTransaction::Locked& one : *locked) {
      // ALTER TABLE may have moved the row meanwhile: the commit checks, even without a write.
      if (!one.value && !written_.empty()) Trust();
      if (one.value) CountLocked(RowStorageOf(one.key));
      if (mode >= txn::LockMode::kNoKeyUpdate) Know(one.key, one.value, mode);
      out.emplace_hint(out.end(), std::move(one.key), std::move(one.value));
    }
  }
  co_return out;
}

bool Work::recycles_locks() const { return large() != nullptr && !large()->has_savepoint(); }

Task<SqlResult<bool>> Work::LockStorage(std::uint32_t storage, bool ignores_writers) {
  COT_CO_TRY(Open());
  if (large() == nullptr) co_return true;
  txn::Span span;
  span.set_begin(StorageKey(storage));
  span.set_end(PrefixEnd(span.begin()));
  ++rounds_;
  const auto alone = co_await large()->LockSpan(std::move(span), ignores_writers);
  if (!alone) co_return std::unexpected(ErrorOf(alone.error()));
  co_return *alone;
}

void Work::Know(const std::string& key, const std::optional<std::string>& value,
                txn::LockMode mode) {
  known_bytes_ += key.size() + (value ? value->size() : 0);
  if (known_bytes_ > kKnownBytes.value()) {
    known_.clear();
    known_bytes_ = 0;
    return;
  }
  known_[key] = {value, mode};
}

void Work::Abandon() {
  over_ = true;
  transaction_.reset();
}

SqlResult<Work::Savepoint> Work::Mark() {
  COT_ASSIGN(node::OpenTransaction* const transaction, Open());
  return Savepoint{.mark = transaction->Mark(),
                   .own = own_,
                   .ended = ended_.size(),
                   .written = written_,
                   .wrote = wrote_.size()};
}

Task<SqlStatus> Work::RollBackTo(Savepoint savepoint) {
  if (!std::ranges::includes(own_, savepoint.own)) {
    co_return Refuse(
        "0A000", "rows of a table that the transaction made cannot be rolled back to a savepoint");
  }
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  if (large() != nullptr && !large()->CanRollBackTo(savepoint.mark)) {
    co_return std::unexpected(
        SqlError{.state = "0A000",
                 .message = "too much was written since the savepoint to roll back to it",
                 .hint = "Roll back the whole transaction."});
  }
  if (!COT_SQL_MUTANT(kKnowsTooMuch)) known_.clear();
  known_bytes_ = 0;
  if (!COT_SQL_MUTANT(kSweepsWhatStays)) ended_.resize(savepoint.ended);
  for (const auto& [storage, writes] : own_) {
    if (writes > 0 && !savepoint.own.contains(storage)) ended_.push_back(storage);
  }
  written_ = std::move(savepoint.written);
  if (wrote_.size() > savepoint.wrote)
    std::erase_if(wrote_, [&](const auto& key) { return key.second >= savepoint.wrote; });
  const Status done = co_await transaction->RollBackTo(savepoint.mark);
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  co_return SqlStatus();
}

void Work::Release(Savepoint savepoint) {
  if (transaction_ != nullptr) transaction_->Release(savepoint.mark);
}

SqlStatus Work::Put(std::string key, std::string value) {
  return Write(std::move(key), std::move(value));
}

SqlStatus Work::Remove(std::string key) { return Write(std::move(key), std::nullopt); }

SqlStatus Work::Write(std::string key, std::optional<std::string> value) {
  has_written_ = true;
  if (IsOwn(key)) {
    ++own_[StorageOf(key)];
    pending_bytes_ += key.size() + (value ? value->size() : 0);
    constexpr std::size_t kPendingStepBytes = 256U << 10;
    if (pending_bytes_ >= pending_memory_.bytes() + kPendingStepBytes &&
        !pending_memory_.TryGrowOptional(pending_bytes_ - pending_memory_.bytes())) {
      pending_pressed_ = true;
    }
    pending_.insert_or_assign(pending_.end(), std::move(key), std::move(value));
    return {};
  }
  COT_ASSIGN(node::OpenTransaction* const transaction, Open());
  if (isolation_ == txn::Isolation::kSnapshot && !streams_) wrote_.try_emplace(key, wrote_.size());
  if (const auto known = known_.find(key); known != known_.end())
    Know(key, value, known->second.mode);
  const Status done = value ? transaction->Put(std::move(key), std::move(*value))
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
  streams_ = large()->streams();
  co_return SqlStatus();
}

Task<SqlStatus> Work::FlushPortions() {
  while (!pending_.empty()) {
    auto portion = std::make_shared<Portion>();
    for (std::size_t bytes = 0; !pending_.empty() && bytes < kPortionBytes.value() &&
                                portion->size() < kPortionKeys.value();) {
      auto next = pending_.extract(pending_.begin());
      bytes += next.key().size() + (next.mapped() ? next.mapped()->size() : 0);
      const std::uint32_t storage = StorageOf(next.key());
      if (noted_.insert(storage).second) {
        const std::int64_t now_ns = database_.world().WallNow().earliest_ns;
        (*portion)[GarbageKey(storage)] = EncodeGarbage({.noted_ns = now_ns});
      }
      portion->insert(portion->end(), std::move(next));
    }
    const auto done = co_await database_.ranges().Run(
        database_.keyspace(), [portion](RangeTransaction& t) { return WriteAll(&t, portion); },
        database_.world().Now() + kPatience);
    if (!done) co_return std::unexpected(ErrorOf(done.error()));
    reader_.reset();
  }
  pending_bytes_ = 0;
  pending_memory_.Resize(0);
  pending_pressed_ = false;
  co_return SqlStatus();
}

Task<SqlResult<std::uint32_t>> Work::BeginStorage() {
  COT_CO_ASSIGN(const std::uint32_t storage, co_await database_.NewStorage());
  own_.emplace(storage, 0);
  co_return storage;
}

SqlStatus Work::EndStorage(std::uint32_t storage) {
  ended_.push_back(storage);
  if (IsOwn(StorageKey(storage))) return {};  // it stays noted as begun, if anything is in it
  const std::int64_t now_ns = database_.world().WallNow().earliest_ns;
  return Put(GarbageKey(storage), EncodeGarbage({.ended = true, .noted_ns = now_ns}));
}

Task<SqlStatus> Work::Prepare(std::string name, std::string note) {
  node::TwoSteps* const steps = database_.ranges().two_steps();
  if (steps == nullptr) co_return Refuse("0A000", "PREPARE TRANSACTION is not supported here");
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  const Status done = co_await steps->Prepare(transaction, std::move(name), std::move(note),
                                              database_.world().Now() + kPatience);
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
  COT_CO_TRY(co_await FlushPortions());
  // What it has noted itself is nothing that others have written since its last statement began.
  if (!noted_.empty() && transaction_ != nullptr) transaction_->BeginStatement();
  for (const std::uint32_t storage : noted_) {
    if (std::ranges::find(ended_, storage) == ended_.end() && !own_tables_.contains(storage)) {
      COT_CO_TRY(Remove(GarbageKey(storage)));
    }
  }
  for (const std::uint32_t storage : own_tables_) {
    const std::int64_t now_ns = database_.world().WallNow().earliest_ns;
    if (!noted_.contains(storage))
      COT_CO_TRY(Put(GarbageKey(storage), EncodeGarbage({.noted_ns = now_ns})));
  }
  // Without writes, too: a transaction that has lost a row lock must be told.
  if (transaction_ != nullptr && (has_written_ || has_locked())) {
    COT_CO_TRY(Open());
    // Who may have committed must not have its storages swept, also if nobody awaits the answer.
    committed_ = true;
    const Status done = co_await transaction_->Commit();
    if (!done) {
      committed_ = done.error().outcome == Outcome::kUnknown;
      co_return std::unexpected(ErrorOf(done.error()));
    }
  }
  committed_ = true;
  database_.Sweep(std::exchange(ended_, {}));
  co_return SqlStatus();
}

}  // namespace coterie::sql
