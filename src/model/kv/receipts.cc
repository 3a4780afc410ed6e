#include "model/kv/receipts.h"

#include <utility>
#include <variant>

#include "model/kv/apply.h"
#include "model/kv/range_reader.h"
#include "model/kv/state.h"

namespace coterie::kv {

ReceiptListener::ReceiptListener(const Store& store, Callback callback)
    : callback_(std::make_shared<const Callback>(std::move(callback))),
      alive_(RangeReader::StateOf(store).alive),
      loads_(RangeReader::StateOf(store).leases.loads()) {
  auto& listeners = RangeReader::StateOf(store).receipt_listeners;
  std::erase_if(listeners, [](const auto& listener) { return listener.expired(); });
  listeners.emplace_back(callback_);
}

bool ReceiptListener::HasHeardAll(const Store& store) const {
  const StoreState& state = RangeReader::StateOf(store);
  return alive_.lock() == state.alive && loads_ == state.leases.loads();
}

void Applier::DeliverReceipt(const Response& response) {
  const auto* const txn = std::get_if<etcdserverpb::TxnResponse>(&response);
  if (txn == nullptr || !txn->succeeded()) return;
  for (const auto& listener : writer_.state().receipt_listeners) {
    if (const auto callback = listener.lock()) (*callback)(receipt_, writer_.current());
  }
}

}  // namespace coterie::kv
