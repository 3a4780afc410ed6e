#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {

/// The sparse array at one key of a view. Each index that has a value is a record, so costs depend
/// on the elements that exist, never on the distance between indexes.
class Array {
 public:
  /// Indexes are below it.
  static constexpr std::uint64_t kEnd = std::numeric_limits<std::uint64_t>::max();
  /// Returns false to stop.
  using Visitor = std::function<bool(std::uint64_t index, std::string& value)>;

  /// Requires: the key holds an array, or nothing.
  Array(Objects& objects, std::string_view key) : objects_(objects), key_(key) {}

  std::uint64_t count() const { return static_cast<std::uint64_t>(objects_.Find(key_).count); }
  /// One more than the highest index.
  std::uint64_t Length() const;
  std::optional<std::string> Get(std::uint64_t index) const;
  /// Visits the elements from `from` to `to`, both included, in that direction. `expected` is how
  /// many the visitor probably wants.
  void Visit(std::uint64_t from, std::uint64_t to, std::uint64_t expected,
             const Visitor& visit) const;

  /// True if the index had no value.
  bool Set(std::uint64_t index, std::string_view value);
  /// Removes the elements from `first` to `last` and returns their number. The key goes with the
  /// last element.
  std::uint64_t Remove(std::uint64_t first, std::uint64_t last);

  /// Where ARINSERT and ARRING continue.
  std::uint64_t Cursor() const;
  /// Requires: the array exists.
  void SetCursor(std::uint64_t index);

 private:
  std::string CursorRecord() const { return Scores(objects_.IdentityOf(key_)).begin + 'i'; }

  Objects& objects_;
  const std::string_view key_;
};

/// Returns nullopt after writing an error.
std::optional<std::uint64_t> ParseArrayIndex(const Call& call, std::string_view text);
/// Writes an integer, or a big number if it has more than 63 bits.
void ReplyUnsigned(Reply& reply, std::uint64_t number);

}  // namespace coterie::redis::ordered
