#include "model/redis/rdb/stream.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

namespace coterie::redis::rdb {
namespace {

/// The elements of a piece, one after the other.
class Elements {
 public:
  explicit Elements(std::vector<std::string> elements) : elements_(std::move(elements)) {}
  bool ok() const { return !damaged_; }
  bool empty() const { return at_ == elements_.size(); }
  std::size_t left() const { return elements_.size() - at_; }
  std::string Next() {
    if (!empty()) return std::move(elements_[at_++]);
    damaged_ = true;
    return {};
  }
  std::int64_t Number() {
    const std::string text = Next();
    std::int64_t number = 0;
    const auto [at, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    damaged_ = damaged_ || error != std::errc() || at != text.data() + text.size();
    return number;
  }
  /// Of what takes an element each at least.
  std::size_t Count() {
    const std::int64_t count = Number();
    if (count >= 0 && static_cast<std::uint64_t>(count) <= left()) {
      return static_cast<std::size_t>(count);
    }
    damaged_ = true;
    return 0;
  }

 private:
  std::vector<std::string> elements_;
  std::size_t at_ = 0;
  bool damaged_ = false;
};

/// Entries that were deleted are still there, marked. False: damaged.
bool ReadEntries(StreamId first, Elements in, std::vector<Stream::Entry>& out) {
  enum Flags : std::int64_t { kDeleted = 1, kSameFields = 2 };
  const std::size_t live = in.Count(), deleted = in.Count();
  std::vector<std::string> names(in.Count());
  for (std::string& name : names) name = in.Next();
  if (in.Number() != 0) return false;
  std::size_t read = 0;
  for (std::size_t left = live + deleted; left > 0 && in.ok(); --left) {
    const std::int64_t flags = in.Number();
    Stream::Entry entry;
    entry.id.ms = first.ms + static_cast<std::uint64_t>(in.Number());
    entry.id.sequence = first.sequence + static_cast<std::uint64_t>(in.Number());
    const bool same = (flags & kSameFields) != 0;
    const std::size_t fields = same ? names.size() : in.Count();
    for (std::size_t i = 0; i < fields && in.ok(); ++i) {
      entry.words.push_back(same ? names[i] : in.Next());
      entry.words.push_back(in.Next());
    }
    in.Number();  // how many elements it takes, to be read from behind
    if ((flags & kDeleted) != 0) continue;
    ++read;
    if (!out.empty() && entry.id <= out.back().id) return false;
    out.push_back(std::move(entry));
  }
  return in.ok() && in.empty() && read == live;
}

StreamId ReadRawId(Input& in) {
  const std::uint64_t ms = in.BigEndian(8);
  return {ms, in.BigEndian(8)};
}

StreamId ReadId(Input& in) {
  const std::uint64_t ms = in.Length();
  return {ms, in.Length()};
}

Stream::Consumer ReadConsumer(Input& in, Type type, std::map<StreamId, Stream::Pending>& pending) {
  Stream::Consumer consumer;
  consumer.name = in.String();
  consumer.seen_ms = static_cast<std::int64_t>(in.LittleEndian(8));
  if (type >= Type::kStream3) consumer.active_ms = static_cast<std::int64_t>(in.LittleEndian(8));
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    // Each is somebody's, and nobody else's.
    auto found = pending.extract(ReadRawId(in));
    if (found) {
      consumer.pending.push_back(found.mapped());
    } else {
      in.Fail();
    }
  }
  std::ranges::sort(consumer.pending, {}, &Stream::Pending::id);
  return consumer;
}

void ReadReleased(Input& in, std::map<StreamId, Stream::Pending>& pending, Stream::Group& group) {
  for (std::size_t left = in.Count(); left > 0; --left) {
    auto found = pending.extract(ReadRawId(in));
    if (!found) return in.Fail();
    group.released.push_back(found.mapped());
  }
}

void ReadIdempotence(Input& in, Stream::Idempotence& idempotence) {
  auto& summary = idempotence.summary;
  summary.seconds = in.Length();
  summary.size = in.Length();
  if (summary.seconds == 0 || summary.seconds > Stream::Idempotence::kSecondsMax) in.Fail();
  if (summary.size == 0 || summary.size > Stream::Idempotence::kSizeMax) in.Fail();
  for (std::size_t producers = in.Count(); producers > 0 && in.ok(); --producers) {
    auto& producer = idempotence.producers.emplace_back();
    producer.name = in.String();
    for (std::size_t ids = in.Count(); ids > 0 && in.ok(); --ids) {
      std::string name = in.String();
      producer.added.emplace_back(std::move(name), ReadId(in));
    }
  }
  summary.added = in.Length();
  summary.duplicates = in.Length();
}

Stream::Group ReadGroup(Input& in, Type type) {
  Stream::Group group;
  group.name = in.String();
  group.last = ReadId(in);
  if (type != Type::kStream) group.read = static_cast<std::int64_t>(in.Length());
  std::map<StreamId, Stream::Pending> pending;
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    Stream::Pending one;
    one.id = ReadRawId(in);
    one.delivered_ms = static_cast<std::int64_t>(in.LittleEndian(8));
    one.deliveries = in.Length();
    if (!pending.emplace(one.id, one).second) in.Fail();
  }
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    group.consumers.push_back(ReadConsumer(in, type, pending));
  }
  if (type >= Type::kStream5) ReadReleased(in, pending, group);
  if (!pending.empty() || group.read < -1) in.Fail();
  return group;
}

template <class Named>
bool HasTwice(std::vector<Named> all) {
  std::ranges::sort(all, {}, &Named::name);
  return std::ranges::adjacent_find(all, {}, &Named::name) != all.end();
}

}  // namespace

void ReadStream(Input& in, Type type, Stream& stream) {
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    const std::string key = in.String();
    Input id(key);
    const StreamId first = ReadRawId(id);
    auto pieces = ReadListpack(in.String());
    const bool sound = pieces && id.ok() && id.rest().empty() &&
                       ReadEntries(first, Elements(std::move(*pieces)), stream.entries);
    if (!sound) return in.Fail();
  }
  if (in.Length() != stream.entries.size()) return in.Fail();
  stream.last = ReadId(in);
  if (!stream.entries.empty()) stream.first = stream.entries.front().id;
  stream.added = stream.entries.size();
  if (type != Type::kStream) {
    ReadId(in);  // the first one's, which is known
    stream.deleted = ReadId(in);
    stream.added = in.Length();
  }
  for (std::size_t left = in.Count(); left > 0 && in.ok(); --left) {
    stream.groups.push_back(ReadGroup(in, type));
    if (HasTwice(stream.groups.back().consumers)) in.Fail();
  }
  if (type >= Type::kStream4) ReadIdempotence(in, stream.idempotence);
  const bool behind = !stream.entries.empty() && stream.last < stream.entries.back().id;
  if (behind || HasTwice(stream.groups)) in.Fail();
}

}  // namespace coterie::redis::rdb
