#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/coding.h"

// A pack holds elements in the order of their names: each name and each value behind its length.
// It has no header, so one splice adds or removes an element, and any run of elements is a pack.
namespace coterie::redis::ordered {

/// Reads a pack from its first element on. Malformed bytes end it.
class PackReader {
 public:
  explicit PackReader(std::string_view pack) : rest_(pack), size_(pack.size()) {}

  /// False at the end.
  bool Next() {
    begin_ = end();
    if (Take(name_) && Take(value_)) return true;
    rest_ = {};
    return false;
  }
  /// Goes on to the first element whose name is at least `name`. False: there is none.
  bool Seek(std::string_view name) {
    while (Next()) {
      if (name_ >= name) return true;
    }
    return false;
  }

  std::string_view name() const { return name_; }
  std::string_view value() const { return value_; }
  /// The element's offsets in the pack. After the last element, both are the pack's size.
  std::size_t begin() const { return begin_; }
  std::size_t end() const { return size_ - rest_.size(); }

 private:
  bool Take(std::string_view& out) {
    constexpr std::size_t kOneByteMax = 127;
    if (rest_.empty()) return false;
    std::size_t length = static_cast<unsigned char>(rest_.front());
    if (length <= kOneByteMax) {
      rest_.remove_prefix(1);
    } else {
      length = GetVarint(rest_).value_or(std::string_view::npos);
    }
    if (length > rest_.size()) return false;
    out = rest_.substr(0, length);
    rest_.remove_prefix(length);
    return true;
  }

  std::string_view rest_;
  std::size_t size_;
  std::size_t begin_ = 0;
  std::string_view name_, value_;
};

/// The pack of one element.
std::string PackOf(std::string_view name, std::string_view value);
/// Its size.
std::size_t PackedBytes(std::string_view name, std::string_view value);

std::size_t CountPacked(std::string_view pack);
std::optional<std::string_view> FindPacked(std::string_view pack, std::string_view name);
/// "" for an empty pack.
std::string_view FirstPackedName(std::string_view pack);

struct PackSpan {
  std::size_t offset = 0;
  std::size_t bytes = 0;
  std::size_t elements = 0;
};
/// Where the elements from `first` to `last` are, or would be inserted.
PackSpan SpanOfPacked(std::string_view pack, std::string_view first, std::string_view last);

}  // namespace coterie::redis::ordered
