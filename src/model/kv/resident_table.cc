#include "model/kv/resident_table.h"

#include <absl/container/flat_hash_set.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <bit>
#include <new>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/kv/mutants.h"

namespace coterie::kv {
namespace {

// A record's part of the hash table and of a tree, and the rounding of its allocation.
constexpr std::size_t kResidentIndexBytes = 48;
// A value of this size is evicted before its head, which is all that an overwrite needs.
constexpr Knob kEvictedAloneBytes{"kv.evicted_alone", 512};

struct HashedKey {
  explicit HashedKey(std::string_view of) : key(of), hash(XXH3_64bits(of.data(), of.size())) {}
  std::string_view key;
  std::uint64_t hash;
};

/// jemalloc has four sizes in each doubling. Asking for all of one lets a value grow in place.
std::size_t CapacityForValue(std::size_t bytes) {
  const std::size_t size = sizeof(ResidentVersion) + bytes;
  const std::size_t step = std::max<std::size_t>(std::bit_floor(size) / 4, 16);
  return ((size + step - 1) & ~(step - 1)) - sizeof(ResidentVersion);
}

/// The hardware takes over in a longer value.
void PrefetchValue(std::string_view value) {
  constexpr std::size_t kLineBytes = 64;
  const std::size_t end = std::min(value.size(), 8 * kLineBytes);
  for (std::size_t at = kLineBytes; at < end; at += kLineBytes) __builtin_prefetch(&value[at]);
}

}  // namespace

/// Never iterated, as its order is not deterministic.
struct ResidentTable::Index {
  /// Equals no record, and notes the one that a lookup would read to compare its key.
  struct Probe {
    std::uint64_t hash = 0;
    mutable const Record* candidate = nullptr;
  };
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(const Record* record) const { return record->hash_; }
    std::size_t operator()(const HashedKey& key) const { return key.hash; }
    std::size_t operator()(const Probe& probe) const { return probe.hash; }
  };
  struct Equal {
    using is_transparent = void;
    bool operator()(const Record* a, const Record* b) const { return a == b; }
    bool operator()(const Record* a, const HashedKey& b) const { return a->key() == b.key; }
    bool operator()(const HashedKey& a, const Record* b) const { return a.key == b->key(); }
    bool operator()(const Record* record, const Probe& probe) const {
      probe.candidate = record;
      __builtin_prefetch(record);
      __builtin_prefetch(record + 1);
      return false;
    }
    bool operator()(const Probe& probe, const Record* record) const {
      return (*this)(record, probe);
    }
  };
  using Part = absl::flat_hash_set<Record*, Hash, Equal>;
  /// Equal parts would all double within a few commands. Here their shares rise from one to two,
  /// which spreads their growth over a doubling of the table.
  Part& PartOf(std::uint64_t hash) {
    constexpr std::uint64_t kOne = 1U << 16;
    const std::uint64_t x = hash >> 48;
    return parts[(x * ((4 * kOne) - x) / 3) >> 24];
  }

  std::array<Part, 256> parts;  // each grows by itself, so that no command waits for all
};

/// Takes a record out of the sums while it changes.
class ResidentTable::Accounted {
 public:
  Accounted(ResidentTable& table, const Record& record) : table_(table), record_(record) {
    Count(table_, record_, /*add=*/false);
  }
  ~Accounted() { Count(table_, record_, /*add=*/true); }
  Accounted(const Accounted&) = delete;
  Accounted& operator=(const Accounted&) = delete;

  static std::size_t CostOf(const Record& record) {
    std::size_t cost = sizeof(Record) + kResidentIndexBytes + record.key_bytes_;
    for (const auto* version = record.newest(); version != nullptr; version = version->older()) {
      cost += version->cost();
    }
    return cost;
  }
  static void Count(ResidentTable& table, const Record& record, bool add) {
    const auto change = [add](std::size_t& sum, std::size_t by) {
      sum = add ? sum + by : sum - by;
    };
    const std::size_t cost = CostOf(record);
    const ResidentVersion* const newest = record.newest();
    change(table.records_, 1);
    change(table.bytes_, cost);
    change(table.memory_->bytes_, cost);
    if (table.retired()) return;
    if (newest != nullptr && newest->dirty()) {
      change(table.dirty_records_, 1);
      change(table.dirty_bytes_, cost);
      change(table.memory_->dirty_bytes_, cost);
    } else if (newest == nullptr || !newest->live()) {
      change(table.absent_records_, 1);
    } else if (!newest->has_value()) {
      change(table.evicted_values_, 1);
    }
  }

 private:
  ResidentTable& table_;
  const Record& record_;
};

ResidentTable::ResidentTable(ResidentMemory& memory, Revision revision, bool none_stored,
                             runtime::Notification& incomplete)
    : memory_(&memory),
      incomplete_(incomplete),
      index_(std::make_unique<Index>()),
      has_all_keys_(none_stored),
      complete_from_(revision),
      absent_from_(revision) {
  memory_->tables_.push_back(this);
}

ResidentTable::~ResidentTable() { FreeSome(SIZE_MAX); }

void ResidentTable::Retire() {
  index_.reset();
  memory_->dirty_bytes_ -= std::exchange(dirty_bytes_, 0);
}

bool ResidentTable::FreeSome(std::size_t records_max) {
  COT_ASSERT(retired());
  // Erasing by position compares no keys, so it does not matter that some are freed already.
  for (Order* const order : {&live_, &deleted_}) {
    const auto count = static_cast<std::ptrdiff_t>(std::min(records_max, order->size()));
    order->erase(order->begin(), std::next(order->begin(), count));
  }
  for (ResidentLinks* const list : {&absent_, &clean_, &checkpointed_, &dirty_}) {
    for (ResidentLinks* at = list->next; at != list; --records_max) {
      if (records_max == 0) return true;
      Free(static_cast<Record&>(*std::exchange(at, at->next)));
    }
  }
  return false;
}

const ResidentRecord& ResidentTable::RecordOf(absl::string_view key) {
  return *(reinterpret_cast<const Record*>(key.data()) - 1);
}

std::size_t ResidentTable::CostOf(std::size_t records, std::size_t bytes) {
  const std::size_t exact =
      (records * (sizeof(Record) + sizeof(ResidentVersion) + kResidentIndexBytes)) + bytes;
  return exact + (exact / 8);
}

void ResidentTable::MoveTo(ResidentLinks& list, ResidentLinks& record) {
  record.Unlink();
  record.next = &list;
  record.previous = list.previous;
  list.previous->next = &record;
  list.previous = &record;
}

void ResidentTable::SetOrder(Record& record, Record::Order order) {
  if (record.order_ == order) return;
  const absl::string_view key = OrderKey(record.key());
  if (record.order_ == Record::kLive) live_.erase(key);
  if (record.order_ == Record::kDeleted) deleted_.erase(key);
  if (order == Record::kLive) live_.insert(key);
  if (order == Record::kDeleted) deleted_.insert(key);
  record.order_ = order;
}

ResidentRecord* ResidentTable::Find(std::string_view key) {
  const HashedKey hashed(key);
  const Index::Part& part = index_->PartOf(hashed.hash);
  const auto found = part.find(hashed);
  if (found == part.end()) return nullptr;
  Record* const record = *found;
  if (record->laps_ == 0) record->laps_ = 1;
  memory_->touched_ += Accounted::CostOf(*record);
  return record;
}

ResidentRecord& ResidentTable::Add(std::string_view key) {
  auto* const record = new (::operator new(sizeof(Record) + key.size())) Record;
  std::ranges::copy(key, reinterpret_cast<char*>(record + 1));
  record->key_bytes_ = static_cast<std::uint32_t>(key.size());
  record->hash_ = HashedKey(key).hash;
  index_->PartOf(record->hash_).insert(record);
  MoveTo(absent_, *record);
  Accounted::Count(*this, *record, /*add=*/true);
  return *record;
}

void ResidentTable::Remove(Record& record) {
  constexpr std::size_t kSlotsKept = 64;
  SetOrder(record, Record::kUnordered);
  Index::Part& part = index_->PartOf(record.hash_);
  part.erase(&record);
  if (part.capacity() > kSlotsKept + (8 * part.size())) part.rehash(0);
  Free(record);
}

void ResidentTable::Free(Record& record) {
  if (memory_ != nullptr) Accounted::Count(*this, record, /*add=*/false);
  record.Unlink();
  DropVersions(record.newest_);
  ::operator delete(&record);
}

void ResidentTable::Prefetch(std::span<const std::string_view> keys) const {
  std::array<Index::Probe, 32> group;
  while (keys.size() > 1) {
    const auto probes = std::span(group).first(std::min(group.size(), keys.size()));
    for (std::size_t i = 0; i < probes.size(); ++i) {
      probes[i] = {.hash = HashedKey(keys[i]).hash};
      index_->PartOf(probes[i].hash).prefetch(probes[i]);
    }
    for (const Index::Probe& probe : probes) std::ignore = index_->PartOf(probe.hash).find(probe);
    for (const Index::Probe& probe : probes) {
      if (probe.candidate == nullptr || probe.candidate->newest_ == nullptr) continue;
      __builtin_prefetch(probe.candidate->newest_);
      __builtin_prefetch(probe.candidate->newest_ + 1);
    }
    for (const Index::Probe& probe : probes) {
      if (probe.candidate != nullptr) PrefetchValue(probe.candidate->value());
    }
    keys = keys.subspan(probes.size());
  }
}

void ResidentTable::Release(Record& record) {
  if (record.draft == nullptr && record.newest_ == nullptr) Remove(record);
}

ResidentVersion* ResidentTable::NewVersion(std::size_t capacity) {
  auto* const version = new (::operator new(sizeof(ResidentVersion) + capacity)) ResidentVersion;
  version->capacity_ = static_cast<std::uint32_t>(capacity);
  return version;
}

void ResidentTable::DropVersions(ResidentVersion*& first) {
  while (first != nullptr) ::operator delete(std::exchange(first, first->older_));
}

void ResidentTable::DropUnpinned(Record& record, const VersionPins& pins) {
  for (ResidentVersion* newer = record.newest_; newer->older_ != nullptr;) {
    if (pins.Holds(*newer->older_, newer->mod_)) {
      newer = newer->older_;
    } else {
      ::operator delete(std::exchange(newer->older_, newer->older_->older_));
    }
  }
}

// `value` may be a part of the version that it replaces.
void ResidentTable::SetNewest(Record& record, const Head& head, std::string_view value,
                              bool keeps_replaced) {
  ResidentVersion* const spare = keeps_replaced ? nullptr : record.newest_;
  const std::size_t capacity = CapacityForValue(value.size());
  const bool fits = spare != nullptr && spare->capacity_ >= value.size() &&
                    spare->capacity_ <= capacity + (capacity / 2);
  ResidentVersion* const version = fits ? spare : NewVersion(capacity);
  std::char_traits<char>::move(version->bytes(), value.data(), value.size());
  version->older_ = spare != nullptr ? spare->older_ : record.newest_;
  version->mod_ = head.mod;
  version->create_ = head.create;
  version->version_ = head.version;
  version->value_bytes_ = static_cast<std::uint32_t>(value.size());
  const bool first = std::exchange(record.newest_, version) == nullptr;
  if (first) memory_->touched_ += Accounted::CostOf(record);
  if (!fits) ::operator delete(spare);
}

void ResidentTable::SetClean(Record& record, const Head& head, std::string_view value) {
  const Accounted accounted(*this, record);
  SetNewest(record, head, value, /*keeps_replaced=*/false);
  record.stored_ = head.live() ? head.mod : 0;
  MoveTo(head.live() ? clean_ : absent_, record);
}

void ResidentTable::Fill(Record& record, const Head& head, std::string_view value, bool ordered) {
  if (record.newest_ == nullptr || !record.newest_->has_value()) SetClean(record, head, value);
  if (ordered && record.newest_->live()) SetOrder(record, Record::kLive);
}

void ResidentTable::ChangeStored(Record& record, const Head& head, std::string_view value) {
  COT_ASSERT(dirty_records_ == 0);
  SetClean(record, head, value);
  complete_from_ = std::max(complete_from_, head.mod);
  if (!head.live()) {
    absent_from_ = std::max(absent_from_, head.mod);
    SetOrder(record, Record::kUnordered);
  } else if (has_all_keys_ || loading) {
    SetOrder(record, Record::kLive);
  }
}

void ResidentTable::Change(Record& record, const Head& old, const Head& head,
                           std::string_view value, const VersionPins& pins) {
  if (!complete()) complete_from_ = head.mod;
  {
    const Accounted accounted(*this, record);
    const ResidentVersion* const replaced = record.newest_;
    if (replaced == nullptr) record.stored_ = old.live() ? old.mod : 0;
    const bool was_dirty = replaced != nullptr && replaced->dirty();
    const bool useful = was_dirty || (replaced != nullptr && replaced->live() && complete());
    SetNewest(record, head, value,
              useful && replaced->has_value() && pins.Holds(*replaced, head.mod));
    record.newest_->dirty_ = true;
    DropUnpinned(record, pins);
    const bool stored = record.stored_ != 0 && !COT_KV_MUTANT(kForgetStoredDeleted);
    if (head.live() || stored || record.newest_->older_ != nullptr) {
      if (!was_dirty) MoveTo(dirty_, record);
      if (!head.live()) last_deletion_ = head.mod;
      SetOrder(record, head.live() ? Record::kLive : Record::kDeleted);
      return;
    }
    // It came and went between two checkpoints.
    DropVersions(record.newest_);
    SetOrder(record, Record::kUnordered);
    MoveTo(absent_, record);
  }
  Release(record);
}

void ResidentTable::Prune(Record& record, const VersionPins& pins) {
  const Accounted accounted(*this, record);
  DropUnpinned(record, pins);
}

void ResidentTable::BeginCheckpoint() {
  COT_ASSERT(checkpointed_.empty());
  MoveTo(dirty_, checkpointed_);  // it joins the ring, and the other list leaves it
  dirty_.Unlink();
}

ResidentRecord* ResidentTable::NextOfCheckpoint(const Record* after) {
  ResidentLinks* const next = after == nullptr ? checkpointed_.next : after->next;
  if (next == &checkpointed_) return nullptr;
  __builtin_prefetch(next->next);
  return static_cast<Record*>(next);
}

void ResidentTable::MarkStored(Record& record, Revision revision) {
  const Accounted accounted(*this, record);
  ResidentVersion* version = record.newest_;
  while (version != nullptr && version->mod_ > revision) version = version->older_;
  if (version != nullptr && version->dirty_) {
    version->dirty_ = false;
    DropVersions(version->older_);
    record.stored_ = version->live() ? version->mod_ : 0;
    complete_from_ = std::max(complete_from_, version->mod_);
    if (!version->live()) absent_from_ = std::max(absent_from_, version->mod_);
  }
  if (record.newest_->dirty_) {
    MoveTo(dirty_, record);
  } else if (record.newest_->live()) {
    MoveTo(clean_, record);
  } else {
    SetOrder(record, Record::kUnordered);
    MoveTo(absent_, record);
  }
}

void ResidentTable::EndLoading(Revision revision) {
  loading.reset();
  has_all_keys_ = true;
  complete_from_ = std::max(complete_from_, revision);
}

// Without all keys they save engine reads, as a client that misses a key often asks again.
void ResidentTable::TrimAbsent() {
  constexpr std::size_t kAbsentKept = 1024;
  const std::size_t kept = has_all_keys_ ? 0 : kAbsentKept + (records_ / 4);
  // Those with a draft are the newest, and are resolved soon.
  while (absent_records_ > kept && EvictAbsent()) {
  }
}

bool ResidentTable::EvictAbsent() {
  if (absent_.empty()) return false;
  auto& record = static_cast<Record&>(*absent_.next);
  const bool unused = record.draft == nullptr;
  unused ? Remove(record) : MoveTo(absent_, record);
  return unused;
}

bool ResidentTable::EvictOne() {
  constexpr int kSparedMax = 32;
  for (int passed = 0; passed < 2 * kSparedMax && !clean_.empty(); ++passed) {
    auto& record = static_cast<Record&>(*clean_.next);
    if (record.draft == nullptr && (record.laps_ == 0 || passed >= kSparedMax)) {
      Evict(record);
      return true;
    }
    if (record.laps_ > 0) --record.laps_;
    MoveTo(clean_, record);
  }
  return EvictAbsent();
}

void ResidentTable::Evict(Record& record) {
  constexpr std::size_t kHeadLapsMax = 16;
  if (complete()) incomplete_.NotifyAll();
  if (!COT_KV_MUTANT(kLoadPastEviction)) loading.reset();
  const std::size_t laps = record.value().size() / kEvictedAloneBytes.value();
  if (laps == 0) {
    has_all_keys_ = has_all_keys_ && COT_KV_MUTANT(kStayComplete);
    Remove(record);
    return;
  }
  const Accounted accounted(*this, record);
  ResidentVersion* const head = NewVersion(0);
  *head = *record.newest_;
  head->capacity_ = 0;
  ::operator delete(std::exchange(record.newest_, head));
  record.laps_ = static_cast<std::uint8_t>(std::min(laps, kHeadLapsMax));
  MoveTo(clean_, record);
}

}  // namespace coterie::kv
