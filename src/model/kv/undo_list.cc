#include "model/kv/undo_list.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/kv/checkpoint.h"
#include "model/kv/command_options.h"
#include "model/kv/minitransaction.h"
#include "model/kv/mutants.h"
#include "model/kv/range_reader.h"
#include "model/kv/redis_model.h"
#include "model/kv/resident_reads.h"
#include "model/kv/state.h"
#include "model/kv/writer.h"

namespace coterie::kv {
namespace {

constexpr std::size_t kSpareDraftsMax = 2048;
constexpr std::size_t kItemHeadBytes = 24;  // enough for most
// A replica must read a record to splice it, which is not worth it for a short value.
constexpr Knob kComparedValueBytesMin{"kv.compared_value_bytes", 1024, 8};

/// The value that `draft` replaces; nullopt: the record was absent.
std::optional<std::string_view> ValueBefore(const Draft& draft) {
  if (draft.older != nullptr) {
    return draft.older->live ? std::optional<std::string_view>(draft.older->value) : std::nullopt;
  }
  return draft.record->head().live() ? std::optional(draft.record->value()) : std::nullopt;
}

/// The splice that turns `before` into `after`, if it changes some bytes but less than half.
std::string SpliceBetween(std::string_view before, std::string_view after) {
  const std::size_t size = after.size();
  std::size_t offset = 0;
  for (const std::size_t step : {256U, 16U, 1U}) {
    while (after.size() >= step && before.starts_with(after.substr(0, step))) {
      before.remove_prefix(step);
      after.remove_prefix(step);
      offset += step;
    }
    while (after.size() >= step && before.ends_with(after.substr(after.size() - step))) {
      before.remove_suffix(step);
      after.remove_suffix(step);
    }
  }
  std::string splice;
  if (before != after && 2 * after.size() < size)
    AppendSplice(splice, offset, before.size(), after);
  return splice;
}

void AppendDraft(std::string& items, Draft& draft) {
  const auto before = ValueBefore(draft);
  MiniItem item{.key = draft.record->key(),
                .absent = !before,
                .fate = draft.live ? MiniItem::kPut : MiniItem::kDeleted,
                .value = draft.value};
  if (before) {
    if (draft.splices.empty() && draft.value.size() >= kComparedValueBytesMin.value()) {
      draft.splices = SpliceBetween(*before, draft.value);
    }
    if (!draft.splices.empty()) {
      item.fate = MiniItem::kSpliced;
      item.value = draft.splices;
    } else if (draft.older == nullptr) {
      item.replaced = draft.record->head();
    }
  }
  AppendItem(items, item);
}

/// What a forgotten undo would leave behind. It replaces a version at the same revision, so it must
/// wait for a checkpoint, whose image points to that version.
void KeepUncommitted(StoreState& state, const Draft& draft) {
  const Head head = draft.record->head();
  if (!draft.live || !head.live() || state.checkpoint) return;
  state.table->Change(*draft.record, head, head.WithValue(draft.value), draft.value,
                      StorePins(state, /*current=*/false));
}

}  // namespace

void UndoLists::Attach(Store& store) {
  Detach();
  StoreState& state = RangeReader::StateOf(store);
  if (state.undo != nullptr) state.undo->Detach();
  state_ = &state;
  state.undo = this;
}

void UndoLists::Detach() {
  if (state_ == nullptr) return;
  order_.clear();
  while (!lists_.empty()) UndoNewest(COT_KV_MUTANT(kKeepLostWrites));
  std::exchange(state_, nullptr)->undo = nullptr;
}

bool UndoLists::Open(const Store& store, std::uint64_t id, Term term) {
  COT_ASSERT(open_ == nullptr);
  if (state_ != &RangeReader::StateOf(store) || !IsSettled(*state_)) return false;
  const bool first = lists_.empty();
  lists_.push_back({.id = id,
                    .after_id = first ? 0 : lists_.back().id,
                    .after_revision = first ? state_->meta.revision : lists_.back().revision(),
                    .term = term});
  open_ = &lists_.back();
  return true;
}

std::string UndoLists::Close(std::string_view receipt) {
  List& list = *std::exchange(open_, nullptr);
  if (list.writes < list.drafts.size()) {
    std::erase_if(list.drafts, [](const auto& draft) { return draft->record == nullptr; });
    list.ordered = 0;
  }
  if (state_->keeps_history()) {  // feeds need them in order
    std::ranges::sort(list.drafts, {}, [](const auto& draft) { return draft->record->key(); });
    list.ordered = 0;
  }
  std::string items;
  items.reserve(list.bytes + (kItemHeadBytes * list.writes));
  for (const auto& draft : list.drafts) AppendDraft(items, *draft);
  std::string command = EncodeEffects({.id = list.id,
                                       .after_revision = list.after_revision,
                                       .after_id = list.after_id,
                                       .items = items});
  AppendOptions(command, {.term = list.term, .receipt = receipt});
  return command;
}

void UndoLists::Abandon() {
  COT_ASSERT(open_ != nullptr);
  UndoNewest(COT_KV_MUTANT(kKeepAbandonedWrites));
  TrimTable(*state_);  // no apply follows that would drop the records of absent keys
}

Result<ResidentRecord*> UndoLists::Load(std::string_view key, bool absent) {
  if (!absent) return LoadRecord(*state_, key);
  return state_->table->Find(key) == nullptr ? &state_->table->Add(key) : LoadRecord(*state_, key);
}

Draft& UndoLists::DraftOf(ResidentRecord& record) {
  if (Wrote(record)) return *record.draft;
  if (spare_.empty()) spare_.push_back(std::make_unique<Draft>());
  Draft& draft = *open_->drafts.emplace_back(std::move(spare_.back()));
  spare_.pop_back();
  draft.record = &record;
  draft.older = std::exchange(record.draft, &draft);
  draft.newer = nullptr;
  draft.revision = open_->after_revision + 1;
  if (draft.older != nullptr) draft.older->newer = &draft;
  ++open_->writes;
  open_->bytes += record.key().size();
  return draft;
}

void UndoLists::Write(ResidentRecord& record, std::optional<std::string> value) {
  Draft& draft = DraftOf(record);
  open_->bytes -= draft.value.size();
  draft.live = value.has_value();
  draft.value = value ? std::move(*value) : std::string();
  draft.splices.clear();
  open_->bytes += draft.value.size();
}

void UndoLists::Splice(ResidentRecord& record, std::size_t offset, std::size_t erased,
                       std::string_view inserted) {
  const bool first = !Wrote(record);
  Draft& draft = DraftOf(record);
  open_->bytes -= draft.value.size();
  if (first) {
    const std::string_view before = *ValueBefore(draft);
    draft.value.reserve(before.size() + inserted.size());
    draft.value = before;
    draft.live = true;
  }
  if (first || !draft.splices.empty()) AppendSplice(draft.splices, offset, erased, inserted);
  draft.value.replace(offset, erased, inserted);
  if (draft.splices.size() >= draft.value.size()) draft.splices.clear();
  open_->bytes += draft.value.size();
}

void UndoLists::Drop(ResidentRecord& record) {
  --open_->writes;
  open_->bytes -= record.key().size() + record.draft->value.size();
  Unlink(*record.draft);
}

const UndoLists::Order& UndoLists::order() {
  for (List& list : lists_) {
    while (list.ordered < list.drafts.size()) {
      const ResidentRecord* const record = list.drafts[list.ordered++]->record;
      if (record != nullptr) order_[record->key()] = record->draft;
    }
  }
  return order_;
}

void UndoLists::Unlink(Draft& draft) {
  ResidentRecord& record = *std::exchange(draft.record, nullptr);
  if (draft.older != nullptr) draft.older->newer = draft.newer;
  (draft.newer != nullptr ? draft.newer->older : record.draft) = draft.older;
  std::string().swap(draft.value);
  std::string().swap(draft.splices);
  const auto ordered = order_.empty() ? order_.end() : order_.find(record.key());
  if (ordered != order_.end()) ordered->second = record.draft;
  if (record.draft != nullptr) return;
  if (ordered != order_.end()) order_.erase(ordered);
  state_->table->Release(record);
}

void UndoLists::Recycle(List& list) {
  for (auto& draft : list.drafts) {
    if (spare_.size() < kSpareDraftsMax) spare_.push_back(std::move(draft));
  }
}

void UndoLists::UndoNewest(bool keeps_writes) {
  for (const auto& draft : lists_.back().drafts) {
    if (draft->record == nullptr) continue;
    if (keeps_writes) KeepUncommitted(*state_, *draft);
    Unlink(*draft);
  }
  Recycle(lists_.back());
  lists_.pop_back();
  open_ = nullptr;
}

bool UndoLists::IsNext(const model::StateMachine::Command& command) const {
  COT_ASSERT(open_ == nullptr);
  if (lists_.empty()) return false;
  const List& list = lists_.front();
  const auto effects = DecodeEffects(command.payload);
  return effects && effects->id == list.id && command.term == list.term &&
         list.after_revision == state_->meta.revision;
}

void UndoLists::CommitNext(Writer& writer) {
  List& list = lists_.front();
  if (lists_.size() == 1) order_.clear();
  writer.AbsorbReplaced();
  writer.PutEventsTogether();
  // The batch has left the CPU's cache during its commit.
  for (const auto& draft : list.drafts) {
    __builtin_prefetch(draft->record);
    __builtin_prefetch(draft->value.data());
  }
  for (const auto& draft : list.drafts) __builtin_prefetch(draft->record->newest());
  for (const auto& draft : list.drafts) {
    draft->live ? writer.Put(*draft->record, draft->value) : writer.Delete(*draft->record);
    Unlink(*draft);
  }
  if (list.writes > 0) writer.ForceRevision();
  Recycle(list);
  lists_.pop_front();
}

}  // namespace coterie::kv
