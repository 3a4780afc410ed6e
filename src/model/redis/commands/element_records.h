#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/kv.h"
#include "model/redis/commands/view.h"

namespace coterie::redis::ordered {

/// Of an element's name or value. A stream entry has room for a value as long as a string.
inline constexpr std::size_t kElementBytesMax = 65u << 20;
static_assert(kElementBytesMax > kLongStringBytesMax);

/// The elements of one collection, including those whose name or value is stored in chunks. It
/// does not count them: after a change the caller must write the key's header or key record.
/// Valid while `object` is.
class ElementRecords {
 public:
  /// Requires: `object` has an identity. `may_chunk`: every node can read long elements.
  ElementRecords(KvTransaction& kv, View::Object& object, bool may_chunk)
      : kv_(kv), object_(object), may_chunk_(may_chunk) {}

  const Identity& owner() const { return object_.identity; }

  bool Contains(std::string_view name) const;
  std::optional<std::string> Get(std::string_view name) const;
  /// Of the value. It reads at most one chunk.
  std::optional<std::size_t> Length(std::string_view name) const;
  /// Scans records of Elements(owner()), and returns their whole values.
  std::vector<KvTransaction::Entry> Scan(
      const KeyRange& range, std::size_t max,
      KvTransaction::From from = KvTransaction::From::kFirst) const;
  /// Completes the values of element records that were read in another way.
  void LoadValues(std::vector<KvTransaction::Entry>& entries) const;
  /// The whole name for the form of it that ElementOf, ScoredOf or DueOf returns.
  std::string FullName(std::string stored) const;

  /// Requires: there is no such element.
  void Insert(std::string_view name, std::string value);
  /// Requires: the element exists.
  void Replace(std::string_view name, std::string value);
  void Erase(std::string_view name);
  /// Erases `first`, `last` and all between. Requires: all names have one length, of at most 16.
  void EraseBetween(std::string_view first, std::string_view last);

 private:
  /// Returns what the element's own record holds.
  std::string ChunkIfLong(std::string_view name, std::string value);
  void PutChunks(const std::string& prefix, std::string_view bytes);
  void AppendChunks(std::string prefix, std::string& out) const;
  void EraseValueChunks(std::string_view name);

  KvTransaction& kv_;
  View::Object& object_;
  const bool may_chunk_;
};

}  // namespace coterie::redis::ordered
