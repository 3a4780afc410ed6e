// What saves a short transaction a round trip: conditional writes and unconfirmed locks.
#include <utility>

#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

bool Work::CanPutIfAbsent(const std::string& key) {
  if (!alone_ || isolation_ != txn::Isolation::kSerializable || assumes() || IsOwn(key))
    return false;
  const SqlResult<node::OpenTransaction*> transaction = Open();
  return transaction && (*transaction)->CanPutIfAbsent();
}

SqlStatus Work::PutIfAbsent(std::string key, std::string value) {
  has_written_ = true;
  COT_ASSIGN(node::OpenTransaction* const transaction, Open());
  BeginWrite(*transaction);
  const Status done = transaction->PutIfAbsent(std::move(key), std::move(value));
  if (!done) return std::unexpected(ErrorOf(done.error()));
  return {};
}

void Work::DeferLockConfirmation(bool defers) {
  if (transaction_ != nullptr) transaction_->DeferLockConfirmation(defers);
}

bool Work::has_unconfirmed_locks() const {
  return transaction_ != nullptr && transaction_->has_unconfirmed_locks();
}

Task<SqlStatus> Work::ConfirmLocks() {
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  ++rounds_;
  const Awaiting awaiting(*this, WaitEvent::kShardRead);
  const Status done = co_await transaction->ConfirmLocks();
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  co_return SqlStatus();
}

}  // namespace coterie::sql
