#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/byte_reader.h"
#include "base/coding.h"

namespace coterie {

/// Reads the encodings of coding.h.
class VarintReader : public ByteReader {
 public:
  using ByteReader::ByteReader;

  std::uint64_t Varint() { return OrFail(GetVarint(rest())); }
  std::uint32_t Varint32() { return static_cast<std::uint32_t>(Varint()); }
  std::int64_t Signed() { return static_cast<std::int64_t>(Varint()); }
  bool Flag() { return Varint() != 0; }
  std::string_view View() { return OrFail(GetLengthPrefixed(rest())); }
  std::string Bytes() { return std::string(View()); }
  /// A count, then that many items. Each item must take at least one byte.
  template <class Read>
  std::vector<std::invoke_result_t<Read&>> List(Read read) {
    std::vector<std::invoke_result_t<Read&>> items;
    for (std::uint64_t count = Varint(); count > 0 && ok(); --count) items.push_back(read());
    return items;
  }

 private:
  template <class T>
  T OrFail(std::optional<T> value) {
    if (value) return *value;
    Fail();
    return T{};
  }
};

/// Writes what VarintReader::List reads.
template <class Items, class Put>
void PutList(std::string& out, const Items& items, Put put) {
  PutVarint(out, items.size());
  for (const auto& item : items) put(item);
}

}  // namespace coterie
