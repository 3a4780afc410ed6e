#include "model/kv/prefetch.h"

#include <tuple>

#include "model/kv/command_codec.h"
#include "model/kv/minitransaction.h"
#include "model/kv/redis_model.h"
#include "model/kv/store.h"

namespace coterie::kv {
namespace {

// Of a range. Read-ahead covers the rest.
constexpr int kPrefetchedKeysMax = 256;

void PrefetchKeys(const Store& store, std::string_view key, std::string_view range_end = {}) {
  if (key.empty()) return;
  int left = kPrefetchedKeysMax;
  std::ignore = store.VisitRange(key, range_end, [&](auto, auto, Revision) { return --left > 0; });
}

void PrefetchTxn(const Store& store, const etcdserverpb::TxnRequest& txn) {
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    PrefetchKeys(store, compare.key(), compare.range_end());
  }
  for (const auto* const branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      PrefetchKeys(store, op.request_put().key());
      PrefetchKeys(store, op.request_range().key(), op.request_range().range_end());
      PrefetchKeys(store, op.request_delete_range().key(), op.request_delete_range().range_end());
      if (op.has_request_txn()) PrefetchTxn(store, op.request_txn());
    }
  }
}

}  // namespace

void PrefetchCommand(const Store& store, std::string_view command) {
  if (const auto put = DecodePut(command)) return PrefetchKeys(store, put->key);
  if (auto effects = DecodeEffects(command)) {
    if (!HasRedisModel(store) || CheckpointStatsOf(store).complete) return;
    while (const auto item = NextItem(effects->items)) {
      if (item->fate == MiniItem::kSpliced) {
        PrefetchKeys(store, item->key);
      } else if (!item->absent && !item->replaced) {
        std::ignore = store.LastChange(item->key);
      }
    }
    return;
  }
  Command parsed;
  if (!parsed.ParseFromArray(command.data(), static_cast<int>(command.size()))) return;
  PrefetchKeys(store, parsed.put().key());
  PrefetchKeys(store, parsed.delete_range().key(), parsed.delete_range().range_end());
  PrefetchTxn(store, parsed.txn());
}

}  // namespace coterie::kv
