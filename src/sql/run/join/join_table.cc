#include "sql/run/join/join_table.h"

#include <algorithm>
#include <cstring>
#include <functional>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"

// A row is a header, its key if it is the first with that key, and its values. The header has the
// next row of the ring, then the size of the key or else the first row with it, then flags.

namespace coterie::sql {
namespace {

/// A RowId is a block's number and the offset in that block.
constexpr int kJoinOffsetBits = 16;
constexpr JoinTable::RowId kJoinOffsetMask = (1U << kJoinOffsetBits) - 1;
constexpr Knob kJoinBlockBytes("sql.join_block_bytes", 60U << 10, 8192);
constexpr std::size_t kJoinSlotsMin = 16;

constexpr std::size_t kJoinKeyField = 4;
constexpr std::size_t kJoinFlagsField = 8;
constexpr std::size_t kJoinHeaderBytes = 9;
constexpr char kJoinOwnsKey = 1;
constexpr char kJoinSharesKey = 2;
constexpr char kJoinMarked = 4;

enum class JoinTag : std::uint8_t { kNull, kFalse, kTrue, kInt32, kInt64, kReal, kText, kShared };

std::uint32_t JoinNumberHash(std::uint64_t number) {
  constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  const std::uint64_t mixed = number * kGoldenRatio;
  return static_cast<std::uint32_t>(((mixed ^ (mixed >> 32)) * kGoldenRatio) >> 32);
}

std::uint32_t JoinKeyHash(std::string_view key) {
  if (key.size() == sizeof(std::uint64_t)) return JoinNumberHash(LoadFixed64(&key.front()));
  return static_cast<std::uint32_t>(std::hash<std::string_view>()(key));
}

bool AreJoinKeysEqual(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  return a.size() == sizeof(std::uint64_t) ? LoadFixed64(&a.front()) == LoadFixed64(&b.front())
                                           : a == b;
}

template <class Number>
void PutJoinNumber(JoinTag tag, Number number, std::string& out) {
  char bytes[1 + sizeof(Number)] = {static_cast<char>(tag)};
  std::memcpy(bytes + 1, &number, sizeof(Number));
  out.append(bytes, sizeof(bytes));
}

template <class Number>
Number TakeJoinNumber(const char*& at) {
  Number number;
  std::memcpy(&number, at, sizeof(Number));
  at += sizeof(Number);
  return number;
}

const char* JoinValuesOf(const char* row) {
  const bool owns_key = (row[kJoinFlagsField] & kJoinOwnsKey) != 0;
  return row + kJoinHeaderBytes + (owns_key ? LoadFixed32(row + kJoinKeyField) : 0);
}

const char* SkipJoinValue(const char* at) {
  switch (static_cast<JoinTag>(*at++)) {
    case JoinTag::kInt32:
    case JoinTag::kShared:
      return at + sizeof(std::uint32_t);
    case JoinTag::kInt64:
    case JoinTag::kReal:
      return at + sizeof(std::uint64_t);
    case JoinTag::kText: {
      const auto size = TakeJoinNumber<std::uint16_t>(at);
      return at + size;
    }
    default:
      return at;
  }
}

}  // namespace

const char* JoinTable::At(RowId id) const {
  return blocks_[id >> kJoinOffsetBits].data() + (id & kJoinOffsetMask);
}

char* JoinTable::At(RowId id) {
  return blocks_[id >> kJoinOffsetBits].data() + (id & kJoinOffsetMask);
}

void JoinTable::Add(Row& row, std::span<const int> places, Key key) {
  Slot* slot = nullptr;
  if (key) {
    if (4 * (used_slots_ + 1) > 3 * slots_.size()) Grow();
    const std::uint32_t hash = JoinKeyHash(*key);
    slot = &slots_[SlotOf(*key, hash)];
    if (unique_ && slot->last != kNone) return;
    slot->hash = hash;
  }
  if (blocks_.empty() || blocks_.back().size() >= kJoinBlockBytes.value()) {
    const bool first = blocks_.empty();  // most tables are small
    blocks_.emplace_back().reserve(first ? 0 : kJoinBlockBytes.value() + 1024);
  }
  std::string& block = blocks_.back();
  const std::size_t begin = block.size();
  const auto id = static_cast<RowId>((blocks_.size() - 1) << kJoinOffsetBits | begin);
  char header[kJoinHeaderBytes] = {};
  const bool owns_key = slot != nullptr && slot->last == kNone;
  if (owns_key) {
    ++used_slots_;
    StoreFixed32(header, id);
    StoreFixed32(header + kJoinKeyField, static_cast<std::uint32_t>(key->size()));
    header[kJoinFlagsField] = kJoinOwnsKey;
  } else if (slot != nullptr) {
    const RowId first = LoadFixed32(At(slot->last));
    StoreFixed32(At(slot->last), id);
    StoreFixed32(header, first);
    StoreFixed32(header + kJoinKeyField, first);
    header[kJoinFlagsField] = kJoinSharesKey;
  }
  if (slot != nullptr) {
    slot->last = id;
    ++unmarked_;
  }
  block.append(header, sizeof(header));
  if (owns_key) block += *key;
  for (const int place : places) AppendValueTo(block, row[static_cast<std::size_t>(place)]);
  block_bytes_ += block.size() - begin;
}

void JoinTable::AppendValueTo(std::string& block, Datum& value) {
  if (value.is_integer()) {
    if (std::in_range<std::int32_t>(value.integer())) {
      PutJoinNumber(JoinTag::kInt32, static_cast<std::int32_t>(value.integer()), block);
    } else {
      PutJoinNumber(JoinTag::kInt64, value.integer(), block);
    }
  } else if (value.is_null()) {
    block += static_cast<char>(JoinTag::kNull);
  } else if (value.is_text() && value.text().size() < Datum::kSharedBytesMin) {
    PutJoinNumber(JoinTag::kText, static_cast<std::uint16_t>(value.text().size()), block);
    block += value.text();
  } else if (value.is_real()) {
    PutJoinNumber(JoinTag::kReal, value.real(), block);
  } else if (value.is_boolean()) {
    block += static_cast<char>(value.boolean() ? JoinTag::kTrue : JoinTag::kFalse);
  } else {
    PutJoinNumber(JoinTag::kShared, static_cast<std::uint32_t>(shared_.size()), block);
    shared_.push_back(std::move(value));
  }
}

void JoinTable::Load(RowId id, std::span<const int> places, Row& row) const {
  if (places.empty()) return;
  const char* at = JoinValuesOf(At(id));
  for (const int place : places) {
    Datum& value = row[static_cast<std::size_t>(place)];
    switch (const auto tag = static_cast<JoinTag>(*at++)) {
      case JoinTag::kNull:
        value = Datum();
        break;
      case JoinTag::kFalse:
      case JoinTag::kTrue:
        value = Datum(tag == JoinTag::kTrue);
        break;
      case JoinTag::kInt32:
        value.SetInteger(TakeJoinNumber<std::int32_t>(at));
        break;
      case JoinTag::kInt64:
        value.SetInteger(TakeJoinNumber<std::int64_t>(at));
        break;
      case JoinTag::kReal:
        value = Datum(TakeJoinNumber<double>(at));
        break;
      case JoinTag::kText: {
        const auto size = TakeJoinNumber<std::uint16_t>(at);
        value.SetText(std::string_view(at, size));
        at += size;
        break;
      }
      case JoinTag::kShared:
        value = shared_[TakeJoinNumber<std::uint32_t>(at)];
        break;
    }
  }
}

JoinTable::Matches JoinTable::Find(std::string_view key) const {
  if (slots_.empty()) return {};
  const RowId last = slots_[SlotOf(key, JoinKeyHash(key))].last;
  if (last == kNone) return {};
  return {.next = LoadFixed32(At(last)), .last = last};
}

void JoinTable::Prefetch(std::int64_t key) const {
  if (slots_.empty()) return;
  __builtin_prefetch(
      &slots_[JoinNumberHash(static_cast<std::uint64_t>(key)) & (slots_.size() - 1)]);
}

JoinTable::RowId JoinTable::Pop(Matches& matches) const {
  const RowId id = matches.next;
  matches.next = id == matches.last ? kNone : LoadFixed32(At(id));
  return id;
}

JoinTable::RowId JoinTable::After(RowId id) const {
  const char* const row = At(id);
  const char* end = JoinValuesOf(row);
  for (std::size_t n = 0; n < width_; ++n) end = SkipJoinValue(end);
  const std::size_t block = id >> kJoinOffsetBits;
  if (end != blocks_[block].data() + blocks_[block].size())
    return id + static_cast<RowId>(end - row);
  return block + 1 == blocks_.size() ? kNone : static_cast<RowId>((block + 1) << kJoinOffsetBits);
}

JoinTable::Key JoinTable::KeyOf(RowId id) const {
  const char* row = At(id);
  if ((row[kJoinFlagsField] & kJoinSharesKey) != 0) row = At(LoadFixed32(row + kJoinKeyField));
  if ((row[kJoinFlagsField] & kJoinOwnsKey) == 0) return std::nullopt;
  return std::string_view(row + kJoinHeaderBytes, LoadFixed32(row + kJoinKeyField));
}

void JoinTable::Mark(RowId id) {
  At(id)[kJoinFlagsField] |= kJoinMarked;
  --unmarked_;
}

bool JoinTable::IsMarked(RowId id) const { return (At(id)[kJoinFlagsField] & kJoinMarked) != 0; }

std::size_t JoinTable::SlotOf(std::string_view key, std::uint32_t hash) const {
  const std::size_t mask = slots_.size() - 1;
  for (std::size_t at = hash & mask;; at = (at + 1) & mask) {
    const Slot& slot = slots_[at];
    if (slot.last == kNone || (slot.hash == hash && AreJoinKeysEqual(*KeyOf(slot.last), key)))
      return at;
  }
}

void JoinTable::Grow() {
  std::vector<Slot> larger(std::max(2 * slots_.size(), kJoinSlotsMin));
  const std::size_t mask = larger.size() - 1;
  for (const Slot& slot : slots_) {
    if (slot.last == kNone) continue;
    std::size_t at = slot.hash & mask;
    while (larger[at].last != kNone) at = (at + 1) & mask;
    larger[at] = slot;
  }
  slots_ = std::move(larger);
}

}  // namespace coterie::sql
