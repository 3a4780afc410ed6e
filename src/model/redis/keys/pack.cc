#include "model/redis/keys/pack.h"

#include <bit>

namespace coterie::redis::ordered {

std::string PackOf(std::string_view name, std::string_view value) {
  std::string out;
  out.reserve(PackedBytes(name, value));
  PutLengthPrefixed(out, name);
  PutLengthPrefixed(out, value);
  return out;
}

std::size_t PackedBytes(std::string_view name, std::string_view value) {
  const auto with_length = [](std::size_t size) {
    return size + ((static_cast<std::size_t>(std::bit_width(size | 1U)) + 6) / 7);
  };
  return with_length(name.size()) + with_length(value.size());
}

std::size_t CountPacked(std::string_view pack) {
  std::size_t count = 0;
  for (PackReader in(pack); in.Next();) ++count;
  return count;
}

std::optional<std::string_view> FindPacked(std::string_view pack, std::string_view name) {
  PackReader in(pack);
  if (!in.Seek(name) || in.name() != name) return std::nullopt;
  return in.value();
}

std::string_view FirstPackedName(std::string_view pack) {
  PackReader in(pack);
  return in.Next() ? in.name() : std::string_view();
}

PackSpan SpanOfPacked(std::string_view pack, std::string_view first, std::string_view last) {
  PackReader in(pack);
  bool found = in.Seek(first);
  PackSpan span{.offset = in.begin()};
  for (; found && in.name() <= last; found = in.Next()) ++span.elements;
  span.bytes = in.begin() - span.offset;
  return span;
}

}  // namespace coterie::redis::ordered
