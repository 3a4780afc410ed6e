#include "crdt/lww_map.h"

#include "base/coding.h"

namespace coterie::crdt {

void AppendField(std::string& map, const LwwField& field) {
  PutVarint(map, field.id);
  PutLengthPrefixed(map, field.value);
  PutVarint(map, field.dot.actor.value);
  PutVarint(map, field.dot.counter);
}

bool LwwReader::Next(LwwField& field) {
  if (rest_.empty() || malformed_) return false;
  const auto id = GetVarint(rest_);
  const auto value = id ? GetLengthPrefixed(rest_) : std::nullopt;
  const auto actor = value ? GetVarint(rest_) : std::nullopt;
  const auto counter = actor ? GetVarint(rest_) : std::nullopt;
  malformed_ =
      !counter || *id < least_id_ || *id > UINT32_MAX || value->empty() || *actor > UINT32_MAX;
  if (malformed_) return false;
  least_id_ = *id + 1;
  field = {.id = static_cast<std::uint32_t>(*id),
           .value = *value,
           .dot = {clock::Actor(static_cast<std::uint32_t>(*actor)), *counter}};
  return true;
}

bool JoinLwwMaps(std::string_view a, std::string_view b, std::string& joined) {
  joined.clear();
  LwwReader left_reader(a);
  LwwReader right_reader(b);
  LwwField left;
  LwwField right;
  bool has_left = left_reader.Next(left);
  bool has_right = right_reader.Next(right);
  while (has_left || has_right) {
    const bool takes_left = has_left && (!has_right || left.id <= right.id);
    const bool takes_right = has_right && (!has_left || right.id <= left.id);
    AppendField(joined, takes_left && (!takes_right || Supersedes(left, right)) ? left : right);
    if (takes_left) has_left = left_reader.Next(left);
    if (takes_right) has_right = right_reader.Next(right);
  }
  return !left_reader.malformed() && !right_reader.malformed();
}

}  // namespace coterie::crdt
