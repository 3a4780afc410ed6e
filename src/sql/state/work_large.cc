// What large UPDATEs and DELETEs ask of a transaction.
#include <utility>

#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

bool Work::CanWeaken() const {
  return alone_ && isolation_ == txn::Isolation::kSerializable && large() != nullptr &&
         !has_written_ && !has_locked() && !assumes() && own_.empty() &&
         as_of_ == clock::HybridTime();
}

void Work::BeginLargeWrite(txn::Isolation isolation, const CatalogPtr& catalog) {
  if (large() == nullptr) return;
  large()->BeginLargeWrite(isolation);
  const bool weakens = std::exchange(isolation_, isolation) != isolation;
  // The commit compares the tables that it has written from now on, and not the version.
  if (weakens && isolation == txn::Isolation::kReadCommitted) NoteCatalog(catalog);
}

bool Work::UsePageLock(std::string_view key) {
  return large() != nullptr && large()->UsePageLock(key);
}

bool Work::CanDeleteSpans(const std::vector<txn::Span>& spans) const {
  return large() != nullptr && large()->CanDeleteSpans(spans);
}

Task<SqlResult<bool>> Work::DeleteSpans(std::vector<txn::Span> spans, Snapshot* snapshot) {
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  if (!CanDeleteSpans(spans)) co_return false;
  has_written_ = true;
  BeginWrite(*transaction);
  known_.clear();
  known_bytes_ = 0;
  ++rounds_;
  const Awaiting awaiting(*this, WaitEvent::kShardWrite);
  Reading reading(*this, transaction, snapshot, /*storage=*/0);
  const Result<bool> deleted = co_await large()->DeleteSpans(std::move(spans));
  reading.End();
  streams_ = large() != nullptr && large()->streams();
  if (!deleted) co_return std::unexpected(ErrorOf(deleted.error()));
  co_return *deleted;
}

}  // namespace coterie::sql
