// A KvTransaction at the leader of the Redis model. It has no buffer and no guards: it reads and
// writes the store's resident records, and its writes are on the undo list of its batch.
#include <cstdint>
#include <utility>

#include "base/knob.h"
#include "model/kv/undo_list.h"
#include "model/redis/commands/kv.h"
#include "model/redis/commands/mutants.h"
#include "storage/nonblocking_read.h"

namespace coterie::redis::ordered {
namespace {

// A batch that erases more with ranges runs as a guarded transaction, which names only the ranges.
constexpr Knob kExpandedRecordsMax{"redis.expanded_records", 1'000};

}  // namespace

kv::ResidentRecord* KvTransaction::LoadInPlace(std::string_view name, bool absent) {
  charged_bytes_ += name.size();
  if (last_resident_ != nullptr && last_resident_->key() == name) {
    Charge(0);
    return last_resident_;
  }
  last_resident_ = nullptr;
  // After a failed read, a command may be wrong about what is absent.
  auto loaded = undo_->Load(name, absent && !error_ && !storage::CacheMissed());
  if (!loaded) {
    // A miss voids the attempt anyway. Writes go on, so that their disk reads run in parallel.
    if (!storage::CacheMissed()) Refuse(std::move(loaded.error()));
    return nullptr;
  }
  kv::ResidentRecord* const record = *loaded;
  if (absent) return record;
  // The table may drop an absent record at any read.
  if (record->draft != nullptr || record->head().live()) last_resident_ = record;
  const std::size_t slot = reinterpret_cast<std::uintptr_t>(record) % charged_residents_.size();
  const bool charged =
      undo_->Wrote(*record) || std::exchange(charged_residents_[slot], record) == record;
  const std::size_t bytes =
      record->draft != nullptr ? record->draft->value.size() : record->value().size();
  visited_ += charged ? 0 : 1;
  Charge(charged ? 0 : kRecordOverheadBytes + bytes);
  return record;
}

std::optional<KvTransaction::Found> KvTransaction::FoundIn(const kv::ResidentRecord* record) const {
  if (record == nullptr) return std::nullopt;
  if (const kv::Draft* const draft = record->draft) {
    if (!draft->live) return std::nullopt;
    return Found{draft->value, undo_->Wrote(*record) ? 0 : draft->revision};
  }
  if (!record->head().live()) return std::nullopt;
  return Found{record->value(), record->head().mod};
}

std::optional<KvTransaction::Found> KvTransaction::GetInPlace(std::string_view name) {
  const kv::ResidentRecord* const record = LoadInPlace(name);
  if (record == nullptr) {
    Note(storage::CacheMiss());
    return FoundIn(At(name));
  }
  if (COT_ORDERED_MUTANT(kIgnoreInFlight) && !undo_->Wrote(*record)) {
    if (!record->head().live()) return std::nullopt;
    return Found{record->value(), record->head().mod};
  }
  return FoundIn(record);
}

std::int64_t KvTransaction::RevisionInPlace(std::string_view name) {
  const kv::ResidentRecord* const record = LoadInPlace(name);
  if (COT_ORDERED_MUTANT(kWatchTheStore) && record != nullptr) return record->head().mod;
  const auto found = FoundIn(record);
  if (!found) return 0;
  return undo_->Wrote(*record) ? kWrittenHere : found->mod_revision;
}

std::int64_t KvTransaction::UncommittedChange(std::string_view name) {
  const kv::ResidentRecord* const record = LoadInPlace(name);
  if (record == nullptr || record->draft == nullptr) return 0;
  return undo_->Wrote(*record) ? kWrittenHere : record->draft->revision;
}

void KvTransaction::EndWriteInPlace() {
  writes_ = undo_->writes();
  bytes_ = undo_->bytes() + (kWriteOverheadBytes * writes_);
  Charge(0);
}

void KvTransaction::PutInPlace(std::string_view name, std::string value, bool absent) {
  if (kv::ResidentRecord* const record = LoadInPlace(name, absent)) {
    undo_->Write(*record, std::move(value));
    last_resident_ = record;
  } else {
    charged_bytes_ += value.size();
    At(name).value = std::move(value);  // the attempt is void, but its command may read this back
  }
  EndWriteInPlace();
}

void KvTransaction::SpliceInPlace(std::string_view name, std::size_t offset, std::size_t erased,
                                  std::string_view inserted) {
  kv::ResidentRecord* const record = LoadInPlace(name);
  if (CheckSplice(FoundIn(record), offset, erased)) {
    undo_->Splice(*record, offset, erased, inserted);
  } else if (interruptible) {
    throw OverBudget();  // its command would go on with wrong offsets
  }
  EndWriteInPlace();
}

void KvTransaction::EraseInPlace(std::string_view name) {
  kv::ResidentRecord* const record = LoadInPlace(name);
  if (FoundIn(record)) undo_->Write(*record, std::nullopt);
  EndWriteInPlace();
}

void KvTransaction::DropWritesInPlace(const KeyRange& range) {
  const kv::UndoLists::Order& order = undo_->order();
  std::vector<kv::ResidentRecord*> written;
  for (auto at = order.lower_bound(range.begin); at != order.end() && Contains(range, at->first);
       ++at) {
    if (undo_->Wrote(*at->second->record)) written.push_back(at->second->record);
  }
  if (written.empty()) return;
  for (kv::ResidentRecord* const record : written) undo_->Drop(*record);
  last_resident_ = nullptr;
  for (auto& known : unwritten_from_) known.clear();
  EndWriteInPlace();
}

void KvTransaction::EraseStoredInPlace(const KeyRange& range) {
  const std::vector<std::string> names = ScanNames(range, kExpandedRecordsMax.value() + 1);
  expanded_ += names.size();
  if (expanded_ > kExpandedRecordsMax.value()) Outgrow();
  if (error_ && interruptible) throw OverBudget();
  for (std::size_t i = 0; i < names.size() && !error_; ++i) {
    kv::ResidentRecord* const record = LoadInPlace(names[i]);
    if (record != nullptr && !undo_->Wrote(*record)) undo_->Write(*record, std::nullopt);
  }
  EndWriteInPlace();
}

KvTransaction::Changes KvTransaction::ChangesInPlace(const KeyRange& range,
                                                     const ChangeVisitor& visit) {
  const kv::UndoLists::Order& order = undo_->order();
  Changes changes;
  for (auto at = order.lower_bound(range.begin); at != order.end() && Contains(range, at->first);
       ++at) {
    ++changes.records;
    const bool live = at->second->live;
    if (live == at->second->record->head().live()) continue;
    changes.more += live ? 1 : -1;
    if (visit) visit(at->first, live);
  }
  return changes;
}

}  // namespace coterie::redis::ordered
