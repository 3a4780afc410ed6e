// The commands on arrays that address elements by index or through the cursor.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/array.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

/// Returns nullopt after writing an error.
std::optional<Array> FindArray(const Call& call) {
  if (!call.Accepts(call.view.Find(call[1]), ObjectType::kArray)) return std::nullopt;
  return Array(call.objects(), call[1]);
}

/// Every `step`-th word from words[2] on. Returns nullopt after writing an error.
std::optional<std::vector<std::uint64_t>> ParseIndexes(const Call& call, std::size_t step = 1) {
  std::vector<std::uint64_t> indexes;
  for (std::size_t i = 2; i < call.size(); i += step) {
    const auto index = ParseArrayIndex(call, call[i]);
    if (!index) return std::nullopt;
    indexes.push_back(*index);
  }
  return indexes;
}

/// Writes a value or a null for each index from `from` to `to`.
void ReplyPositions(Reply& reply, const Array& array, std::uint64_t from, std::uint64_t to) {
  const auto distance = [from](std::uint64_t index) {
    return std::max(from, index) - std::min(from, index);
  };
  std::uint64_t written = 0;
  array.Visit(from, to, distance(to) + 1, [&](std::uint64_t index, std::string& value) {
    for (; written < distance(index); ++written) reply.Null();
    reply.Bulk(value);
    ++written;
    return true;
  });
  for (; written <= distance(to); ++written) reply.Null();
}

void ArGet(const Call& call) {
  const auto array = FindArray(call);
  if (!array) return;
  const auto indexes = ParseIndexes(call);
  if (!indexes) return;
  if (call.command.id == CommandId::kArmget) call.reply.Array(indexes->size());
  for (const std::uint64_t index : *indexes) {
    const auto value = array->Get(index);
    value ? call.reply.Bulk(*value) : call.reply.Null();
  }
}

void ArGetRange(const Call& call) {
  constexpr std::uint64_t kPositionsMax = 1'000'000;  // the nulls of a reply cost no storage
  const auto ends = ParseIndexes(call);
  if (!ends) return;
  const auto array = FindArray(call);
  if (!array) return;
  const std::uint64_t positions = std::ranges::max(*ends) - std::ranges::min(*ends) + 1;
  if (positions > kPositionsMax) {
    return call.reply.Error(fmt::format("ERR range exceeds maximum of {} items", kPositionsMax));
  }
  call.reply.Array(positions);
  ReplyPositions(call.reply, *array, ends->front(), ends->back());
}

/// Stores values at consecutive indexes, and returns how many of those had none.
std::int64_t SetRun(const Call& call, Array& array, std::uint64_t first, Words values) {
  // On a range-partitioned keyspace, one scan replaces a round trip for each index.
  if (values.size() > 1 && !call.objects().kv().on_store()) {
    array.Visit(first, first + values.size() - 1, values.size(), [](auto, auto&) { return true; });
  }
  return std::ranges::count_if(values, [&](auto value) { return array.Set(first++, value); });
}

void ArSet(const Call& call) {
  const auto first = ParseArrayIndex(call, call[2]);
  if (!first) return;
  const Words values = call.words.subspan(3);
  if (values.size() > Array::kEnd - *first) return call.reply.Error("ERR array index overflow");
  auto array = FindArray(call);
  if (array) call.reply.Integer(SetRun(call, *array, *first, values));
}

void ArMSet(const Call& call) {
  if (call.size() % 2 != 0) return call.WrongArity();
  const auto indexes = ParseIndexes(call, 2);
  if (!indexes) return;
  auto array = FindArray(call);
  if (!array) return;
  std::int64_t added = 0;
  for (std::size_t i = 0; i < indexes->size(); ++i) {
    added += array->Set((*indexes)[i], call[3 + (2 * i)]) ? 1 : 0;
  }
  call.reply.Integer(added);
}

void ArDel(const Call& call) {
  const std::size_t step = call.command.id == CommandId::kArdelrange ? 2 : 1;
  if (call.size() % step != 0) return call.WrongArity();
  const auto indexes = ParseIndexes(call);
  if (!indexes) return;
  auto array = FindArray(call);
  if (!array) return;
  std::uint64_t removed = 0;
  for (std::size_t i = 0; i < indexes->size(); i += step) {
    const auto [first, last] = std::minmax((*indexes)[i], (*indexes)[i + step - 1]);
    removed += array->Remove(first, last);
  }
  ReplyUnsigned(call.reply, removed);
}

void ArSize(const Call& call) {
  const auto array = FindArray(call);
  if (!array) return;
  ReplyUnsigned(call.reply,
                call.command.id == CommandId::kArlen ? array->Length() : array->count());
}

void ArInsert(const Call& call) {
  auto array = FindArray(call);
  if (!array) return;
  const std::uint64_t first = array->Cursor();
  const Words values = call.words.subspan(2);
  if (values.size() > Array::kEnd - first) return call.reply.Error("ERR insert index overflow");
  SetRun(call, *array, first, values);
  array->SetCursor(first + values.size());
  ReplyUnsigned(call.reply, first + values.size() - 1);
}

/// Up to `max` of the newest values of a ring of `length`, oldest first. A gap ends them.
std::vector<std::string> NewestOfRing(const Array& array, std::uint64_t length, std::uint64_t max) {
  const std::uint64_t cursor = array.Cursor();
  const std::uint64_t newest = cursor == 0 ? length - 1 : (cursor - 1) % length;
  std::vector<std::string> values;
  std::uint64_t wanted = newest;
  const auto take = [&](std::uint64_t index, std::string& value) {
    if (index != wanted) return false;
    values.push_back(std::move(value));
    --wanted;
    return values.size() < max;
  };
  array.Visit(newest, 0, max, take);
  if (values.size() == newest + 1 && values.size() < max) {
    wanted = length - 1;
    array.Visit(length - 1, newest + 1, max - values.size(), take);
  }
  std::ranges::reverse(values);
  return values;
}

void ArRing(const Call& call) {
  const auto given = ParseInteger(call[2]);
  if (!given) return call.reply.Error("ERR invalid size");
  if (*given <= 0) return call.reply.Error("ERR size must be positive");
  const auto size = static_cast<std::uint64_t>(*given);
  auto array = FindArray(call);
  if (!array) return;
  const std::uint64_t length = array->Length();
  std::uint64_t cursor = array->Cursor();
  // A ring that shrinks, or grows after it has wrapped, first moves its values to the front.
  if (size < length || (size > length && cursor != 0 && cursor < length)) {
    const std::vector<std::string> kept = NewestOfRing(*array, length, std::min(size, length));
    for (cursor = 0; cursor < kept.size(); ++cursor) array->Set(cursor, kept[cursor]);
    array->Set(cursor % size, call[3]);  // now, so that the key and its deadline stay
    array->Remove(std::min(cursor + 1, size), Array::kEnd - 1);
  }
  for (Words values = call.words.subspan(3); !values.empty();) {
    cursor %= size;
    const std::size_t run = std::min<std::uint64_t>(values.size(), size - cursor);
    SetRun(call, *array, cursor, values.first(run));
    cursor += run;
    values = values.subspan(run);
  }
  array->SetCursor(cursor);
  ReplyUnsigned(call.reply, cursor - 1);
}

void ArNext(const Call& call) {
  const auto array = FindArray(call);
  if (!array) return;
  const std::uint64_t cursor = array->Cursor();
  cursor == Array::kEnd ? call.reply.Null() : ReplyUnsigned(call.reply, cursor);
}

void ArSeek(const Call& call) {
  const auto index = ParseArrayIndex(call, call[2]);
  if (!index) return;
  auto array = FindArray(call);
  if (!array) return;
  const bool exists = array->count() > 0;
  if (exists) array->SetCursor(*index);
  call.reply.Integer(exists ? 1 : 0);
}

// The positions in front of the cursor, which continue at the array's end.
void ArLastItems(const Call& call) {
  const auto wanted = ParseInteger(call[2]);
  if (!wanted) return call.reply.Error("ERR invalid COUNT");
  if (*wanted <= 0) return call.reply.Array(0);
  if (call.size() > 4) return call.WrongArity();
  const bool newest_first = call.size() == 4;
  if (newest_first && !IsWord(call[3], "rev")) return call.SyntaxError();
  const auto array = FindArray(call);
  if (!array) return;
  const std::uint64_t length = array->Length();
  const std::uint64_t count =
      std::min({static_cast<std::uint64_t>(*wanted), array->count(), length});
  call.reply.Array(count);
  if (count == 0) return;
  const std::uint64_t end = array->Cursor() == 0 ? length : array->Cursor();
  const std::uint64_t recent = std::min(count, end), wrapped = count - recent;
  if (newest_first) {
    ReplyPositions(call.reply, *array, end - 1, end - recent);
    if (wrapped > 0) ReplyPositions(call.reply, *array, length - 1, length - wrapped);
  } else {
    if (wrapped > 0) ReplyPositions(call.reply, *array, length - wrapped, length - 1);
    ReplyPositions(call.reply, *array, end - recent, end - 1);
  }
}

// There are no slices here. The fields about them estimate what Redis would need.
void ArInfo(const Call& call) {
  constexpr std::uint64_t kSliceSize = 4096, kSparseMax = 10;
  const bool full = call.size() == 3 && IsWord(call[2], "full");
  if (call.size() > 2 && !full) return call.SyntaxError();
  const auto array = FindArray(call);
  if (!array) return;
  const std::uint64_t count = array->count(), length = array->Length(), cursor = array->Cursor();
  if (count == 0) return call.reply.Error("ERR no such key");
  const std::uint64_t slices = std::min(count, ((length - 1) / kSliceSize) + 1);
  const auto number = [&call](std::string_view name, std::uint64_t value) {
    call.reply.Bulk(name);
    ReplyUnsigned(call.reply, value);
  };
  const auto average = [&call](std::string_view name, double value) {
    call.reply.Bulk(name);
    call.reply.Double(value);
  };
  call.reply.Map(full ? 12 : 7);
  number("count", count);
  number("len", length);
  number("next-insert-index", cursor == Array::kEnd ? 0 : cursor);
  number("slices", slices);
  number("directory-size", slices);
  number("super-dir-entries", 0);
  number("slice-size", kSliceSize);
  if (!full) return;
  const bool dense = count > kSparseMax * slices;
  const double per_slice = static_cast<double>(count) / static_cast<double>(slices);
  number("dense-slices", dense ? slices : 0);
  number("sparse-slices", dense ? 0 : slices);
  average("avg-dense-size", dense ? per_slice : 0);
  average("avg-dense-fill", dense ? 1 : 0);
  average("avg-sparse-size", dense ? 0 : per_slice);
}

}  // namespace

Handler ArrayHandler(CommandId id) {
  switch (id) {
    case CommandId::kArget:
    case CommandId::kArmget:
      return ArGet;
    case CommandId::kArgetrange:
      return ArGetRange;
    case CommandId::kArset:
      return ArSet;
    case CommandId::kArmset:
      return ArMSet;
    case CommandId::kArdel:
    case CommandId::kArdelrange:
      return ArDel;
    case CommandId::kArlen:
    case CommandId::kArcount:
      return ArSize;
    case CommandId::kArinsert:
      return ArInsert;
    case CommandId::kArring:
      return ArRing;
    case CommandId::kArnext:
      return ArNext;
    case CommandId::kArseek:
      return ArSeek;
    case CommandId::kArlastitems:
      return ArLastItems;
    case CommandId::kArinfo:
      return ArInfo;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
