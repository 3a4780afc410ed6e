#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "base/coding.h"

namespace coterie {

/// Reads the encodings of coding.h from untrusted bytes. After the first error every read returns
/// zero or nothing, so a decoder checks only once, at its end.
class VarintReader {
 public:
  explicit VarintReader(std::string_view bytes) : rest_(bytes) {}

  std::uint64_t Varint() { return OrFail(GetVarint(rest_)); }
  std::uint32_t Varint32() { return static_cast<std::uint32_t>(Varint()); }
  std::int64_t Signed() { return static_cast<std::int64_t>(Varint()); }
  bool Flag() { return Varint() != 0; }
  std::string_view View() { return OrFail(GetLengthPrefixed(rest_)); }
  std::string Bytes() { return std::string(View()); }
  /// A count, then that many items. Each item must take at least one byte.
  template <class Read>
  std::vector<std::invoke_result_t<Read&>> List(Read read) {
    std::vector<std::invoke_result_t<Read&>> items;
    for (std::uint64_t count = Varint(); count > 0 && !failed_; --count) items.push_back(read());
    return items;
  }

  std::string_view& rest() { return rest_; }
  bool ok() const { return !failed_; }
  /// Whether all of the input was read without an error.
  bool Finished() const { return !failed_ && rest_.empty(); }

 private:
  template <class T>
  T OrFail(std::optional<T> value) {
    if (value) return *value;
    failed_ = true;
    rest_ = {};
    return T{};
  }

  std::string_view rest_;
  bool failed_ = false;
};

/// Writes what VarintReader::List reads.
template <class Items, class Put>
void PutList(std::string& out, const Items& items, Put put) {
  PutVarint(out, items.size());
  for (const auto& item : items) put(item);
}

}  // namespace coterie
