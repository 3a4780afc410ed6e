// Applying effects, with one lookup for each record.
#include <algorithm>
#include <vector>

#include "model/kv/apply.h"
#include "model/kv/mutants.h"
#include "model/kv/undo_list.h"

namespace coterie::kv {
namespace {

struct LocatedItem {
  ResidentRecord* record;
  Head old;
  MiniItem::Fate fate;
  std::string_view value;
};

/// The engine is read only if neither the table nor the item knows the replaced version.
Result<LocatedItem> LocateItem(StoreState& state, const MiniItem& item) {
  ResidentTable& table = *state.table;
  const Revision revision = state.meta.revision;
  const bool spliced = item.fate == MiniItem::kSpliced;
  const bool told = !spliced && (item.absent || item.replaced);
  LocatedItem located{.record = nullptr, .old = {}, .fate = item.fate, .value = item.value};
  COT_ASSIGN(located.record, told ? Result<ResidentRecord*>(table.Find(item.key))
                                  : FindRecord(state, item.key, revision, spliced));
  if (located.record != nullptr) {
    located.old = located.record->head();
  } else {
    if (item.replaced && !table.KnownAbsent(nullptr, revision)) located.old = *item.replaced;
    located.record = &table.Add(item.key);
  }
  return located;
}

/// Marks the records that it appends to `located`. Error kMalformed.
Status LocateItems(StoreState& state, std::string_view items, std::vector<LocatedItem>& located) {
  while (!items.empty()) {
    const auto item = NextItem(items);
    if (!item || (item->replaced && item->replaced->mod > state.meta.revision)) {
      return Fail(ErrorCode::kMalformed, "effects");
    }
    if (item->fate == MiniItem::kKept) continue;
    COT_ASSIGN(const LocatedItem one, LocateItem(state, *item));
    if (one.record->marked) return Fail(ErrorCode::kMalformed, "effects name a record twice");
    one.record->marked = true;
    located.push_back(one);
    if (one.fate != MiniItem::kSpliced) continue;
    if (!one.old.live() || !SplicesFit(one.value, one.old.value_bytes)) {
      return Fail(ErrorCode::kMalformed, "a splice does not fit its record");
    }
  }
  return Ok();
}

}  // namespace

Result<Applier::Response> Applier::Apply(const Effects& effects) {
  constexpr std::size_t kUsualItemsMax = 512;
  constexpr std::size_t kUsualItemBytesMin = 16;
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
  std::vector<LocatedItem> items;
  items.reserve(std::min(kUsualItemsMax, effects.items.size() / kUsualItemBytesMin));
  const Status located = LocateItems(state, effects.items, items);
  for (const LocatedItem& item : items) {
    item.record->marked = false;
    if (!located) state.table->Release(*item.record);
  }
  COT_TRY(located);
  writer_.AbsorbReplaced();
  writer_.PutEventsTogether();
  std::string spliced;
  for (const LocatedItem& item : items) {
    if (item.fate == MiniItem::kDeleted) {
      writer_.Delete(*item.record, item.old);
    } else if (item.fate == MiniItem::kPut) {
      writer_.Put(*item.record, item.value, item.old);
    } else {
      ApplySplices(item.value, spliced.assign(item.record->value()));
      writer_.Put(*item.record, spliced, item.old);
    }
  }
  // The leader predicts the revision, and WATCH must notice a key that came and went in it.
  if (!items.empty()) writer_.ForceRevision();
  state.redis.last_effects = effects.id;
  return TxnOutcome(/*succeeded=*/true);
}

}  // namespace coterie::kv
