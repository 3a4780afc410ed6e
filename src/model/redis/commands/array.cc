#include "model/redis/commands/array.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "model/redis/words/array_index.h"

namespace coterie::redis::ordered {

std::uint64_t Array::Length() const {
  if (count() == 0) return 0;
  const Identity owner = objects_.IdentityOf(key_);
  const auto last =
      objects_.RecordsOf(key_).ScanShort(Elements(owner), 1, KvTransaction::From::kLast);
  if (last.empty()) return 0;
  return std::min(DecodePosition(ElementOf(owner, last.front().record)), kEnd - 1) + 1;
}

std::optional<std::string> Array::Get(std::uint64_t index) const {
  return objects_.Get(key_, EncodePosition(index));
}

void Array::Visit(std::uint64_t from, std::uint64_t to, std::uint64_t expected,
                  const Visitor& visit) const {
  constexpr Knob kPageMax{"redis.array_page", 4096};
  if (count() == 0) return;
  const ElementRecords records = objects_.RecordsOf(key_);
  const bool backwards = from > to;
  const auto side = backwards ? KvTransaction::From::kLast : KvTransaction::From::kFirst;
  KeyRange range{ElementRecord(records.owner(), EncodePosition(std::min(from, to))),
                 ElementRecord(records.owner(), EncodePosition(std::max(from, to))) + '\0'};
  for (std::uint64_t page = std::max<std::uint64_t>(expected, 1); range.begin < range.end;
       page *= 4) {
    page = std::min<std::uint64_t>(page, kPageMax.value());
    auto entries = records.Scan(range, page, side);
    for (KvTransaction::Entry& entry : entries) {
      objects_.kv().Tick();
      if (!visit(DecodePosition(ElementOf(records.owner(), entry.record)), entry.value)) return;
    }
    if (entries.size() < page) return;
    if (backwards) {
      range.end = std::move(entries.back().record);
    } else {
      range.begin = entries.back().record + '\0';
    }
  }
}

bool Array::Set(std::uint64_t index, std::string_view value) {
  return objects_.Put(key_, ObjectType::kArray, EncodePosition(index), value);
}

std::uint64_t Array::Remove(std::uint64_t first, std::uint64_t last) {
  // Every later scan of a transaction checks its erased ranges, so few elements go one by one.
  constexpr Knob kErasedSinglyMax{"redis.array_erased_singly", 8};
  std::vector<std::uint64_t> indexes;
  if (first != last) {
    Visit(first, last, kEnd, [&indexes](std::uint64_t index, std::string&) {
      indexes.push_back(index);
      return true;
    });
  } else if (objects_.Contains(key_, EncodePosition(first))) {
    indexes.push_back(first);
  }
  if (indexes.empty()) return 0;
  ElementRecords records = objects_.RecordsOf(key_);
  if (indexes.size() > kErasedSinglyMax.value()) {
    records.EraseBetween(EncodePosition(indexes.front()), EncodePosition(indexes.back()));
  } else {
    for (const std::uint64_t index : indexes) records.Erase(EncodePosition(index));
  }
  const std::uint64_t left = count() - std::min<std::uint64_t>(indexes.size(), count());
  if (left == 0 && Cursor() != 0) objects_.kv().Erase(CursorRecord());
  objects_.PutArray(key_, static_cast<std::int64_t>(left));
  return indexes.size();
}

std::uint64_t Array::Cursor() const {
  if (count() == 0) return 0;
  const auto found = objects_.kv().Peek(CursorRecord());
  return found ? DecodePosition(found->value) : 0;
}

// The header is written too, because its guard covers the cursor.
void Array::SetCursor(std::uint64_t index) {
  if (index == 0) {
    objects_.kv().Erase(CursorRecord());
  } else {
    objects_.kv().Put(CursorRecord(), EncodePosition(index));
  }
  objects_.PutArray(key_, static_cast<std::int64_t>(count()));
}

std::optional<std::uint64_t> ParseArrayIndex(const Call& call, std::string_view text) {
  const auto index = ArrayIndexOf(text);
  if (index && (*index != Array::kEnd || call.command.id == CommandId::kArseek)) return index;
  call.reply.Error("ERR invalid array index");
  return std::nullopt;
}

void ReplyUnsigned(Reply& reply, std::uint64_t number) {
  if (std::in_range<std::int64_t>(number)) return reply.Integer(static_cast<std::int64_t>(number));
  if (reply.protocol() < 3) return reply.Bulk(std::to_string(number));
  reply.out().append("(").append(std::to_string(number)).append("\r\n");
}

}  // namespace coterie::redis::ordered
