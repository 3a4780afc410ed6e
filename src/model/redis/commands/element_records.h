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

class PackChunks;

/// The elements of one collection. It shows each as a record, whether it is stored as one, lies in
/// a pack, or has its name or value in chunks. It does not count them: after a change the caller
/// must write the key's header or key record. Valid while `object` is.
class ElementRecords {
 public:
  /// Requires: `object` has an identity. `may_chunk`: long elements are stored in chunks.
  /// `creates`: the type that a missing key is about to get.
  ElementRecords(KvTransaction& kv, View::Object& object, bool may_chunk,
                 ObjectType creates = ObjectType::kNone)
      : kv_(kv), object_(object), may_chunk_(may_chunk), creates_(creates) {}

  const Identity& owner() const { return object_.identity; }

  bool Contains(std::string_view name) const;
  std::optional<std::string> Get(std::string_view name) const;
  /// Of the value. It reads at most one chunk.
  std::optional<std::size_t> Length(std::string_view name) const;
  /// Scans records of Elements(owner()), or a sorted set's Scores(owner()), with whole values.
  std::vector<KvTransaction::Entry> Scan(
      const KeyRange& range, std::size_t max,
      KvTransaction::From from = KvTransaction::From::kFirst) const;
  /// The same, but long values are left empty.
  std::vector<KvTransaction::Entry> ScanShort(
      const KeyRange& range, std::size_t max,
      KvTransaction::From from = KvTransaction::From::kFirst) const;
  /// ScanShort from the `first`-th record of `all` on. Requires: Packing::kInline, or a packed
  /// list.
  std::vector<KvTransaction::Entry> At(const KeyRange& all, std::int64_t first,
                                       std::int64_t max) const;
  /// Requires: Packing::kInline.
  std::int64_t Count(const KeyRange& range) const;
  /// Completes the values of element records that were read in another way.
  void LoadValues(std::vector<KvTransaction::Entry>& entries) const;
  /// The whole name for the form of it that ElementOf, ScoredOf or DueOf returns.
  std::string FullName(std::string stored) const;

  /// Requires: there is no such element.
  void Insert(std::string_view name, std::string_view value);
  /// The same for a name that sorts behind all others.
  void Append(std::string_view name, std::string_view value);
  /// Requires: the element exists.
  void Replace(std::string_view name, std::string_view value);
  void Erase(std::string_view name);
  /// Erases `first`, `last` and all between. Requires: all names have one length, of at most 16.
  void EraseBetween(std::string_view first, std::string_view last);

  /// Ends Packing::kInline: lists and streams get chunks, and other types records.
  void LeaveKeyRecord();
  /// Does so if this new element would not fit.
  void MakeRoomFor(std::string_view name, std::string_view value);

 private:
  ObjectType type() const { return object_.type == ObjectType::kNone ? creates_ : object_.type; }
  /// Empty for a long value. Valid until the next change.
  std::optional<std::string_view> Stored(std::string_view name) const;
  std::string ValueChunksOf(std::string_view name) const;
  /// Returns what the element's own record holds.
  std::string_view ChunkIfLong(std::string_view name, std::string_view value);
  void PutChunks(const std::string& prefix, std::string_view bytes);
  void AppendChunks(std::string prefix, std::string& out) const;
  void EraseValueChunks(std::string_view name);

  // packed_elements.cc
  PackChunks chunks() const;
  /// Counts a pass over a pack, which no record that is read or written shows.
  void AddPackWork() const;
  std::vector<KvTransaction::Entry> ScanPacked(const KeyRange& range, std::size_t max,
                                               KvTransaction::From from) const;
  /// False: the element needs a record of its own.
  bool PutPacked(std::string_view name, std::string_view value, bool last);
  void ErasePacked(std::string_view first, std::string_view last);

  KvTransaction& kv_;
  View::Object& object_;
  const bool may_chunk_;
  const ObjectType creates_;
};

}  // namespace coterie::redis::ordered
