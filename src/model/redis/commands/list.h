#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/list_searches.h"
#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {

/// The list at one key of a view. What changes or reads it near an end costs no more than that.
///
/// The n-th element is found by its position as long as all are where they were pushed. LREM leaves
/// a gap between positions, LINSERT goes into one: until what lies uneven has been popped, it is
/// then found by the counts of `pack_chunks.h`, or in a list without packs by those of `counts.h`.
class List {
 public:
  enum class End : std::uint8_t { kHead, kTail };
  struct Element {
    std::uint64_t position = 0;
    std::string value;
  };

  /// Requires: the key holds a list, or nothing.
  List(Objects& objects, std::string_view key) : objects_(objects), key_(key) {}

  std::int64_t size() const { return now().count; }
  /// Whether so many can be pushed there: see ListEnds::kEdge.
  bool HasRoom(End end, std::size_t n) const;
  /// Requires: HasRoom.
  void Push(End end, std::string_view value);
  /// Up to `max` elements from the `index`-th on, in order.
  std::vector<Element> From(std::int64_t index, std::int64_t max) const;
  /// Of the `index`-th element.
  std::optional<std::uint64_t> PositionAt(std::int64_t index) const;
  /// Those at an end, up to `max`, the outermost first.
  std::vector<Element> At(End end, std::int64_t max) const;
  /// Removes the `n` elements at an end.
  void Drop(End end, std::int64_t n);
  /// Calls `visit` for one after the other, from that end on, until it answers false.
  void Visit(End from, const std::function<bool(const Element&)>& visit) const;

  void Set(std::uint64_t position, std::string_view value);
  /// It counts as changed.
  void Touch();
  /// Those that equal `value`, from that end on: the first `max` (0: all) among the first
  /// `compared_max` (0: all). In a long list they may have to be looked for first, as what
  /// Objects::uncounted is about.
  std::vector<ListSearches::Match> Matches(End from, std::string_view value, std::uint64_t max,
                                           std::uint64_t compared_max = 0) const;
  /// Requires: there, in order, each once.
  void Remove(const std::vector<ListSearches::Match>& elements);
  /// Next to the element at `position`.
  void Insert(std::uint64_t position, bool behind, std::string_view value);

 private:
  const View::Object& now() const { return objects_.Find(key_); }
  /// All are at multiples of kStep, without a gap.
  bool even() const;
  ElementRecords records() const { return objects_.RecordsOf(key_, ObjectType::kList); }
  std::string Record(std::uint64_t position) const;
  /// The first `max` elements from one position to another.
  std::vector<Element> Between(std::uint64_t from, std::uint64_t to, std::int64_t max) const;
  /// From, for a list that is not even, and without long values.
  std::vector<KvTransaction::Entry> RecordsAt(std::int64_t index, std::int64_t max) const;
  std::vector<Element> ElementsIn(std::vector<KvTransaction::Entry> entries) const;
  /// Up to `n` elements in front of `end`, the nearest first.
  std::vector<Element> Before(std::uint64_t end, std::int64_t n) const;
  /// Moves neighbours of `upper` apart, and answers a free position in front of it.
  std::uint64_t MakeRoom(std::uint64_t upper);

  Objects& objects_;
  const std::string_view key_;
};

}  // namespace coterie::redis::ordered
