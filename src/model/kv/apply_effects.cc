// Applying effects, with one lookup for each record.
#include <algorithm>
#include <vector>

#include "model/kv/apply.h"
#include "model/kv/mutants.h"
#include "model/kv/undo_list.h"

namespace coterie::kv {
namespace {

struct LocatedItem : MiniItem {
  ResidentRecord* record = nullptr;

  Head old() const { return replaced ? *replaced : record->head(); }
};

/// Error kMalformed.
Result<std::vector<LocatedItem>> ParseEffectItems(const StoreState& state, std::string_view bytes) {
  constexpr std::size_t kUsualItemsMax = 256;
  constexpr std::size_t kUsualItemBytesMin = 32;
  std::vector<LocatedItem> items;
  items.reserve(std::min(kUsualItemsMax, bytes.size() / kUsualItemBytesMin));
  while (!bytes.empty()) {
    const auto item = NextItem(bytes);
    if (!item || (item->replaced && item->replaced->mod > state.meta.revision)) {
      return Fail(ErrorCode::kMalformed, "effects");
    }
    if (item->fate == MiniItem::kKept) continue;
    items.push_back({*item});
  }
  return items;
}

/// Sets and marks the item's record. The engine is read only if neither the table nor the item
/// knows the replaced version. Errors: kMalformed, and the engine's.
Status LocateItem(StoreState& state, LocatedItem& item) {
  ResidentTable& table = *state.table;
  const Revision revision = state.meta.revision;
  const bool spliced = item.fate == MiniItem::kSpliced;
  const bool told = !spliced && (item.absent || item.replaced);
  COT_ASSIGN(ResidentRecord* const found, told ? Result<ResidentRecord*>(table.Find(item.key))
                                               : FindRecord(state, item.key, revision, spliced));
  if (found != nullptr && found->marked)
    return Fail(ErrorCode::kMalformed, "effects name a record twice");
  if (found != nullptr || table.KnownAbsent(nullptr, revision)) item.replaced.reset();
  item.record = found != nullptr ? found : &table.Add(item.key);
  item.record->marked = true;
  if (spliced && (!item.old().live() || !SplicesFit(item.value, item.old().value_bytes))) {
    return Fail(ErrorCode::kMalformed, "a splice does not fit its record");
  }
  return Ok();
}

/// After an error, the table has no trace of them.
Status LocateItems(StoreState& state, std::vector<LocatedItem>& items) {
  std::vector<std::string_view> keys(items.size());
  std::ranges::transform(items, keys.begin(), &LocatedItem::key);
  state.table->Prefetch(keys);
  Status located = Ok();
  for (auto at = items.begin(); at != items.end() && located; ++at)
    located = LocateItem(state, *at);
  for (const LocatedItem& item : items) {
    if (item.record == nullptr) break;
    item.record->marked = false;
    if (!located) state.table->Release(*item.record);
  }
  return located;
}

}  // namespace

Result<Applier::Response> Applier::Apply(const Effects& effects) {
  StoreState& state = writer_.state();
  const bool follows = effects.after_id == 0 || effects.after_id == state.redis.last_effects ||
                       COT_KV_MUTANT(kIgnorePredecessor);
  if (!state.redis_model() || !follows || effects.after_revision != state.meta.revision) {
    return TxnOutcome(/*succeeded=*/false);
  }
  if (state.undo != nullptr) {  // Run has detached it unless these are its next effects
    state.undo->CommitNext(writer_);
    state.redis.last_effects = effects.id;
    return TxnOutcome(/*succeeded=*/true);
  }
  COT_ASSIGN(std::vector<LocatedItem> items, ParseEffectItems(state, effects.items));
  COT_TRY(LocateItems(state, items));
  writer_.AbsorbReplaced();
  writer_.PutEventsTogether();
  std::string spliced;
  for (const LocatedItem& item : items) {
    if (item.fate == MiniItem::kDeleted) {
      writer_.Delete(*item.record, item.old());
    } else if (item.fate == MiniItem::kPut) {
      writer_.Put(*item.record, item.value, item.old());
    } else {
      ApplySplices(item.value, spliced.assign(item.record->value()));
      writer_.Put(*item.record, spliced, item.old());
    }
  }
  // The leader predicts the revision, and WATCH must notice a key that came and went in it.
  if (!items.empty()) writer_.ForceRevision();
  state.redis.last_effects = effects.id;
  return TxnOutcome(/*succeeded=*/true);
}

}  // namespace coterie::kv
