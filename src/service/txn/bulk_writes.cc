// Deleting spans within a transaction, as LargeTransaction has it.

#include <utility>

#include "service/txn/session.h"

namespace coterie::node {

bool Session::CanDeleteSpans(const std::vector<txn::Span>& spans) const {
  return Usable() && core_.CanDeleteSpans(spans);
}

runtime::Task<Result<bool>> Session::DeleteSpans(std::vector<txn::Span> spans) {
  COT_CO_TRY(Usable());
  if (!CanDeleteSpans(spans) || core_.at() == clock::HybridTime()) co_return false;
  early_pages_.clear();
  known_.clear();
  core_.DeleteSpans(spans, owner_.Tick());
  if (!std::exchange(beats_, true)) scope_.Spawn(BeatLoop());
  COT_CO_TRY(co_await Drive());
  co_return core_.has_deleted_spans();
}

}  // namespace coterie::node
