#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/objects.h"

namespace coterie::redis::ordered {

/// The entries of the stream at one key of a view. Adding, finding and removing one costs its own
/// size, however long the stream is.
class Stream {
 public:
  struct Entry {
    StreamId id;
    std::string words;  ///< its fields and their values, encoded
  };

  /// Requires: the key holds a stream, or nothing.
  Stream(Objects& objects, std::string_view key) : objects_(objects), key_(key) {}

  std::int64_t size() const { return objects_.Find(key_).count; }
  const StreamState& state() const { return objects_.Find(key_).stream; }
  /// Changes what is known of the stream, or makes one without entries.
  void SetState(const StreamState& state) { objects_.PutStream(key_, size(), state); }
  /// Requires: the id is greater than the last one.
  void Append(StreamId id, Words fields);
  /// Whether there was such an entry. It counts as removed by hand: see StreamState::deleted.
  bool Remove(StreamId id);
  /// Removes the first `n` entries.
  void DropFirst(std::int64_t n);
  /// How many of the first `max` (0: all) entries have smaller ids.
  std::int64_t CountBefore(StreamId id, std::size_t max) const;

  // These promise nothing about the stream as a whole: it may have changed when the transaction
  // comes to its place.
  enum class Order : std::uint8_t { kOldestFirst, kNewestFirst };
  /// Up to `max` (0: all) entries from `first` to `last`.
  std::vector<Entry> Between(StreamId first, StreamId last, std::size_t max,
                             Order order = Order::kOldestFirst) const;
  std::optional<Entry> Find(StreamId id) const;

 private:
  /// Of the first `max` (0: all) entries up to `last`. It reads no long values.
  std::vector<StreamId> FirstIds(StreamId last, std::size_t max) const;
  /// After entries at the head have gone.
  void PutShorter(std::int64_t size, StreamState state);

  Objects& objects_;
  const std::string_view key_;
};

/// "[id, [field, value, ...]]". The caller adds `more` elements to that array.
void ReplyEntry(Reply& reply, const Stream::Entry& entry, std::size_t more = 0);
void ReplyEntries(Reply& reply, const std::vector<Stream::Entry>& entries);
/// An entry's fields and their values in turn.
std::vector<std::string_view> WordsOf(const Stream::Entry& entry);

}  // namespace coterie::redis::ordered
