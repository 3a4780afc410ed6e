// Sorted blocks of a table or an index: see Work.
#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "sql/catalog/layout.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

Task<Status> PutStorageNote(node::RangeTransaction* transaction, std::uint32_t storage,
                            std::int64_t now_ns) {
  co_return transaction->Put(GarbageKey(storage), EncodeGarbage({.noted_ns = now_ns}));
}

}  // namespace

bool Work::IsUntouched(std::uint32_t storage) const {
  const auto own = own_.find(storage);
  return own != own_.end() && !own->second.written && !own->second.buffered;
}

bool Work::IngestsOutside(std::uint32_t storage) {
  OwnStorage* const own = FindOwn(storage);
  return own != nullptr && TakesPortions(*own);
}

// A transaction that streams cannot be prepared, so it begins no earlier than for other writes.
bool Work::ShouldStream(std::uint64_t bytes, std::uint64_t keys, std::uint64_t locks) const {
  return streams_ || single_statement_ || keys >= node::kFirstFlushKeys ||
         bytes >= std::min(buffer_bytes_max_, node::kFirstFlushBytes) ||
         (locks_writes() && locks >= node::kFirstFlushLocks);
}

// In a transaction of its own, since a serializable one would conflict with every later insert.
Task<bool> Work::LooksEmpty(std::uint32_t storage) {
  const auto reader =
      database_.ranges().Begin(database_.keyspace(), {}, database_.world().Now() + kProbeTimeout);
  if (!reader) co_return false;
  txn::ScanPart part{
      .begin = StorageKey(storage), .end = PrefixEnd(StorageKey(storage)), .limit = 1};
  ++rounds_;
  const auto page = co_await (*reader)->ScanSome(std::move(part));
  co_return page && page->items.empty();
}

Task<SqlStatus> Work::NoteStorage(std::uint32_t storage) {
  noted_.insert(storage);
  const std::int64_t now_ns = database_.world().WallNow().earliest_ns;
  const auto done = co_await database_.ranges().Run(
      database_.keyspace(),
      [=](node::RangeTransaction& t) { return PutStorageNote(&t, storage, now_ns); },
      database_.world().Now() + kRequestTimeout);
  if (!done) {
    Abandon();
    co_return std::unexpected(ErrorOf(done.error()));
  }
  own_.at(storage).portions_at = *done;
  reader_.reset();
  co_return SqlStatus();
}

Task<SqlResult<std::vector<std::string>>> Work::Ingest(std::uint32_t storage,
                                                       std::vector<std::string> blocks) {
  if (assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  const Awaiting awaiting(*this, WaitEvent::kShardWrite);
  has_written_ = true;
  ++rounds_;
  if (const auto own = own_.find(storage); own != own_.end()) own->second.written = true;
  if (IngestsOutside(storage)) {
    if (!noted_.contains(storage)) COT_CO_TRY(co_await NoteStorage(storage));
    ingested_.insert(storage);
    auto refused = co_await database_.ranges().Ingest(database_.keyspace(), std::move(blocks),
                                                      database_.world().Now() + kRequestTimeout);
    if (refused) co_return std::move(*refused);
    // No other transaction sees the storage, so whatever has arrived has had no effect.
    refused.error().outcome = Outcome::kNotApplied;
    co_return std::unexpected(ErrorOf(refused.error()));
  }
  if (large() == nullptr) co_return blocks;
  BeginWrite(*transaction);
  known_.clear();
  known_bytes_ = 0;
  auto refused = co_await large()->Ingest(std::move(blocks));
  streams_ = large()->streams();
  if (!refused) co_return std::unexpected(ErrorOf(refused.error()));
  co_return std::move(*refused);
}

}  // namespace coterie::sql
