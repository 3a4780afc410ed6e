#include "storage/entry_blocks.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"

namespace coterie::storage {

struct EntryBlocks::Key {
  explicit Key(std::string_view key) : user(key.substr(0, key.size() - kNumberBytes)) {}
  static Key Of(const char* entry) { return Key(KeyOf(entry)); }
  std::uint64_t number() const { return LoadFixed64(user.data() + user.size()); }
  bool operator<(const Key& other) const {
    const int order = user.compare(other.user);
    return order != 0 ? order < 0 : number() > other.number();
  }
  /// Ordered as the bytes behind `shared`, as far as eight of them tell.
  std::uint64_t Word(std::size_t shared) const {
    std::uint64_t word = 0;
    if (shared < user.size()) {
      std::memcpy(&word, user.data() + shared, std::min(sizeof word, user.size() - shared));
    }
    static_assert(std::endian::native == std::endian::little);
    return __builtin_bswap64(word);
  }
  std::size_t SharedWith(const Key& other) const {
    const auto [mine, theirs] = std::ranges::mismatch(user, other.user);
    return static_cast<std::size_t>(mine - user.begin());
  }

  static constexpr std::size_t kNumberBytes = 8;
  std::string_view user;  // the number is behind it
};

std::string_view EntryBlocks::KeyOf(const char* entry) {
  std::uint32_t length = 0;
  for (int shift = 0;; shift += 7) {
    const auto byte = static_cast<unsigned char>(*entry++);
    length |= static_cast<std::uint32_t>(byte & 127) << shift;
    if (byte < 128) return {entry, length};
  }
}

/// Whether `key` begins with what the keys here share. `known`: so many of its bytes are those of
/// the first one, as far as both have so many; then nothing is read of that.
bool EntryBlocks::Row::Fits(const Key& key, std::size_t known) const {
  if (key.user.size() < shared) return false;
  if (known >= shared) return true;
  return key.user.starts_with(Key::Of(slots[0].entry).user.substr(0, shared));
}

/// Of the first entry that is not before `key`; `size` if there is none.
std::size_t EntryBlocks::Row::SlotOf(const Key& key, std::size_t known) const {
  if (!Fits(key, known)) return Key::Of(slots[0].entry) < key ? size : 0;
  const std::uint64_t word = key.Word(shared);
  const Slot* const begin = slots.data();
  // The search would otherwise wait for one cache line after another.
  for (std::size_t i = 0; i < size; i += 64 / sizeof(Slot)) __builtin_prefetch(begin + i);
  const Slot* const found = std::partition_point(begin, begin + size, [&](const Slot& slot) {
    return slot.word != word ? slot.word < word : Key::Of(slot.entry) < key;
  });
  return static_cast<std::size_t>(found - begin);
}

/// How many bytes at the start of `key` are those of the entry there, as far as both have so many
/// and the word tells.
std::size_t EntryBlocks::Row::KnownOf(std::size_t slot, const Key& key) const {
  if (!Fits(key, 0)) return 0;
  const std::uint64_t different = slots[slot].word ^ key.Word(shared);
  return shared + static_cast<std::size_t>(std::countl_zero(different)) / 8;
}

/// Requires: there is room, and `key`, the entry's, belongs there.
void EntryBlocks::Row::Insert(std::size_t slot, const Key& key, const char* entry,
                              std::size_t known) {
  if (size == 0) {
    shared = key.user.size();
  } else if (!Fits(key, known)) {
    Reword(key.SharedWith(Key::Of(slots[0].entry)));
  }
  Slot* const here = slots.data() + slot;
  std::copy_backward(here, slots.data() + size, slots.data() + size + 1);
  *here = {key.Word(shared), entry};
  ++size;
}

/// In the place of the first entry one that is before it.
void EntryBlocks::Row::ReplaceFirst(const Key& key, const char* entry) {
  const std::size_t common = key.SharedWith(Key::Of(slots[0].entry));
  slots[0] = {key.Word(shared), entry};
  if (common < shared) Reword(common);
}

/// Leaves the first `kept`; the others go to `rest`, which is empty.
void EntryBlocks::Row::MoveBehind(std::size_t kept, Row& rest) {
  rest.size = size - kept;
  std::copy_n(slots.data() + kept, rest.size, rest.slots.data());
  size = kept;
  for (Row* half : {this, &rest}) {
    const Key first = Key::Of(half->slots[0].entry);
    half->Reword(first.SharedWith(Key::Of(half->slots[half->size - 1].entry)));
  }
}

void EntryBlocks::Row::Reword(std::size_t to_share) {
  shared = to_share;
  for (std::size_t i = 0; i < size; ++i) slots[i].word = Key::Of(slots[i].entry).Word(shared);
}

bool EntryBlocks::BeginsBefore(std::size_t shelf, const Key& key) const {
  return Key::Of(shelves_[shelf]->firsts.slots[0].entry) < key;
}

/// The last shelf that begins before `key`, or the first one. Quicker where that is not far behind
/// `from`: what is written together comes in order.
std::size_t EntryBlocks::ShelfNear(std::size_t from, const Key& key) const {
  std::size_t upto = from;  // it and those behind it do not
  if (BeginsBefore(from, key)) {
    std::size_t step = 1;
    while (from + step < shelves_.size() && BeginsBefore(from + step, key)) {
      from += step;
      step *= 2;
    }
    upto = std::min(from + step, shelves_.size());
  } else {
    from = 0;
  }
  while (upto - from > 1) {
    const std::size_t middle = from + (upto - from) / 2;
    (BeginsBefore(middle, key) ? from : upto) = middle;
  }
  return from;
}

/// The last block of the shelf that begins before `key`, or the first one; for `known` see
/// Row::Fits.
EntryBlocks::Place EntryBlocks::BlockOf(std::size_t shelf, const Key& key,
                                        std::size_t& known) const {
  const Row& firsts = shelves_[shelf]->firsts;
  const std::size_t behind = firsts.SlotOf(key);
  const std::size_t block = behind == 0 ? 0 : behind - 1;
  known = firsts.KnownOf(block, key);
  return {shelf, block, 0};
}

void EntryBlocks::CountBytes() {
  const std::size_t bytes = blocks_ * sizeof(Row) + shelves_.size() * sizeof(Shelf);
  bytes_.store(bytes, std::memory_order_relaxed);
}

/// Makes two of a full shelf. One at the end of which blocks are added is left full.
void EntryBlocks::SplitShelf(Place full) {
  Shelf& shelf = *shelves_[full.shelf];
  const std::size_t kept = full.block == kSlots - 1 ? kSlots - 1 : kSlots / 2;
  auto rest = std::make_unique<Shelf>();
  std::move(shelf.blocks.begin() + kept, shelf.blocks.end(), rest->blocks.begin());
  shelf.firsts.MoveBehind(kept, rest->firsts);
  shelves_.insert(shelves_.begin() + static_cast<std::ptrdiff_t>(full.shelf + 1), std::move(rest));
}

/// Makes two of a full block, in a shelf that has room. Where keys come one behind the other, the
/// first is left full: it gets no more.
void EntryBlocks::SplitBlock(Place full, const Key& key) {
  Shelf& shelf = *shelves_[full.shelf];
  Row& block = *shelf.blocks[full.block];
  const std::size_t slot = block.SlotOf(key);
  const bool ascending = slot > 0 && block.slots[slot - 1].entry == newest_;
  auto rest = std::make_unique<Row>();
  block.MoveBehind(ascending ? std::min(slot, kSlots - 1) : kSlots / 2, *rest);
  const char* const first = rest->slots[0].entry;
  auto* const behind = shelf.blocks.data() + full.block + 1;
  auto* const end = shelf.blocks.data() + shelf.firsts.size;
  std::move_backward(behind, end, end + 1);
  *behind = std::move(rest);
  shelf.firsts.Insert(full.block + 1, Key::Of(first), first);
  ++blocks_;
}

void EntryBlocks::Insert(const char* entry) {
  const Key key = Key::Of(entry);
  if (shelves_.empty()) {
    shelves_.push_back(std::make_unique<Shelf>());
    shelves_[0]->blocks[0] = std::make_unique<Row>();
    shelves_[0]->firsts.Insert(0, key, entry);
    blocks_ = 1;
    CountBytes();
  }
  std::size_t known = 0;
  Place at = BlockOf(ShelfNear(newest_shelf_, key), key, known);
  const auto block = [&]() -> Row& { return *shelves_[at.shelf]->blocks[at.block]; };
  if (block().size == kSlots) {
    if (shelves_[at.shelf]->firsts.size == kSlots) {
      SplitShelf(at);
      at = BlockOf(ShelfNear(at.shelf, key), key, known);
    }
    SplitBlock(at, key);
    at = BlockOf(at.shelf, key, known);
    CountBytes();
  }
  const std::size_t slot = block().size == 0 ? 0 : block().SlotOf(key, known);
  block().Insert(slot, key, entry, known);
  if (slot == 0 && size_ > 0) shelves_[at.shelf]->firsts.ReplaceFirst(key, entry);
  ++size_;
  newest_ = entry;
  newest_shelf_ = at.shelf;
}

const char* EntryBlocks::At(Place place) const {
  if (place.shelf == shelves_.size()) return nullptr;
  return shelves_[place.shelf]->blocks[place.block]->slots[place.slot].entry;
}

/// The same place, or, behind the last slot of a block, the first one of the next.
EntryBlocks::Place EntryBlocks::Settled(Place place) const {
  const Shelf& shelf = *shelves_[place.shelf];
  if (place.slot < shelf.blocks[place.block]->size) return place;
  if (place.block + 1 < shelf.firsts.size) return {place.shelf, place.block + 1, 0};
  return {place.shelf + 1, 0, 0};
}

EntryBlocks::Place EntryBlocks::LowerBound(std::string_view internal_key) const {
  if (shelves_.empty()) return End();
  const Key key(internal_key);
  std::size_t known = 0;
  Place place = BlockOf(ShelfNear(newest_shelf_, key), key, known);
  place.slot = shelves_[place.shelf]->blocks[place.block]->SlotOf(key, known);
  return Settled(place);
}

EntryBlocks::Place EntryBlocks::Next(Place place) const {
  COT_ASSERT(place.shelf < shelves_.size());
  ++place.slot;
  return Settled(place);
}

EntryBlocks::Place EntryBlocks::Before(Place place) const {
  COT_ASSERT(!IsFirst(place));
  if (place.slot > 0) return {place.shelf, place.block, place.slot - 1};
  if (place.block == 0) place = {place.shelf - 1, shelves_[place.shelf - 1]->firsts.size, 0};
  --place.block;
  place.slot = shelves_[place.shelf]->blocks[place.block]->size - 1;
  return place;
}

std::uint64_t EntryBlocks::CountBefore(Place place) const {
  if (blocks_ == 0) return 0;
  std::size_t blocks = place.block;
  for (std::size_t i = 0; i < place.shelf; ++i) blocks += shelves_[i]->firsts.size;
  return size_ * blocks / blocks_ + place.slot;
}

}  // namespace coterie::storage
