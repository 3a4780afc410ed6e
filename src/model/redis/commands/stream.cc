#include "model/redis/commands/stream.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"

namespace coterie::redis::ordered {
namespace {

/// So many are removed one by one: a range that was erased is looked at by all later scans of the
/// transaction.
constexpr std::int64_t kFew = 4;

}  // namespace

void Stream::Append(StreamId id, Words fields) {
  const std::int64_t count = size();
  StreamState state = this->state();
  std::size_t bytes = 0;
  for (const std::string_view word : fields) bytes += word.size() + sizeof(std::uint32_t);
  std::string words;
  words.reserve(bytes);
  for (const std::string_view word : fields) PutLengthPrefixed(words, word);
  objects_.RecordsOf(key_, ObjectType::kStream).Append(EncodeStreamId(id), words);
  state.last = id;
  if (count == 0) state.first = id;
  ++state.added;
  objects_.PutStream(key_, count + 1, state);
}

std::vector<StreamId> Stream::FirstIds(StreamId last, std::size_t max) const {
  std::vector<StreamId> ids;
  if (size() == 0 || state().first > last) return ids;
  const ElementRecords records = objects_.RecordsOf(key_);
  KeyRange range{ElementRecord(records.owner(), EncodeStreamId(state().first)),
                 ElementRecord(records.owner(), EncodeStreamId(last)) + '\0'};
  constexpr Knob kIdsPage{"redis.stream_ids_page", 1000};
  KvTransaction& kv = objects_.kv();
  for (;;) {
    // A large transaction holds one page of values at a time.
    const std::size_t rest = max == 0 ? kIdsPage.value() : max - ids.size();
    const std::size_t wanted = kv.large() ? std::min(rest, kIdsPage.value()) : max;
    const KvTransaction::Charges before = kv.charges();
    const auto page = records.ScanShort(range, wanted);
    for (const auto& entry : page) {
      if (const auto id = DecodeStreamId(ElementOf(records.owner(), entry.record)))
        ids.push_back(*id);
    }
    if (!kv.large()) return ids;
    kv.Refund({kv.charges().small - before.small, kv.charges().other - before.other});
    kv.Charge(page.size() * sizeof(StreamId));
    if (page.size() < wanted || (max != 0 && ids.size() == max)) return ids;
    range.begin = page.back().record + '\0';
  }
}

void Stream::PutShorter(std::int64_t size, StreamState state) {
  const auto first = FirstIds(kLastStreamId, 1);
  state.first = size <= 0 || first.empty() ? StreamId{} : first.front();
  objects_.PutStream(key_, std::max<std::int64_t>(size, 0), state);
}

bool Stream::Remove(StreamId id) {
  if (!objects_.Contains(key_, EncodeStreamId(id))) return false;
  objects_.RecordsOf(key_).Erase(EncodeStreamId(id));
  StreamState state = this->state();
  state.deleted = std::max(state.deleted, id);
  if (id == state.first || size() == 1) {
    PutShorter(size() - 1, state);
  } else {
    objects_.PutStream(key_, size() - 1, state);
  }
  return true;
}

void Stream::DropFirst(std::int64_t n) {
  const std::int64_t count = size();
  if (n <= 0) return;
  ElementRecords records = objects_.RecordsOf(key_);
  if (n >= count) {
    records.EraseBetween(EncodeStreamId({}), EncodeStreamId(kLastStreamId));
    return PutShorter(0, state());
  }
  const auto gone = FirstIds(kLastStreamId, static_cast<std::size_t>(n));
  if (n <= kFew) {
    for (const StreamId id : gone) records.Erase(EncodeStreamId(id));
  } else if (!gone.empty()) {
    records.EraseBetween(EncodeStreamId(gone.front()), EncodeStreamId(gone.back()));
  }
  PutShorter(count - n, state());
}

std::int64_t Stream::CountBefore(StreamId id, std::size_t max) const {
  const auto last = Previous(id);
  return last ? std::ssize(FirstIds(*last, max)) : 0;
}

std::vector<Stream::Entry> Stream::Between(StreamId first, StreamId last, std::size_t max,
                                           Order order) const {
  std::vector<Entry> out;
  // Entries of a deleted stream may still be stored.
  View::Object stream = objects_.Glance(key_);
  first = std::max(first, stream.stream.first);  // in front of it are only trimmed entries
  if (first > last || stream.count == 0) return out;
  const ElementRecords records(objects_.kv(), stream, false);
  const KeyRange range{ElementRecord(records.owner(), EncodeStreamId(first)),
                       ElementRecord(records.owner(), EncodeStreamId(last)) + '\0'};
  const auto from =
      order == Order::kOldestFirst ? KvTransaction::From::kFirst : KvTransaction::From::kLast;
  for (auto& entry : records.Scan(range, max, from)) {
    const auto id = DecodeStreamId(ElementOf(records.owner(), entry.record));
    if (id) out.push_back({*id, std::move(entry.value)});  // else it is not ours
  }
  return out;
}

std::optional<Stream::Entry> Stream::Find(StreamId id) const {
  View::Object stream = objects_.Glance(key_);
  if (stream.count == 0) return std::nullopt;
  auto words = ElementRecords(objects_.kv(), stream, false).Get(EncodeStreamId(id));
  if (!words) return std::nullopt;
  // A command may collect many entries, and a large one is not charged for their packs.
  if (stream.packed() && objects_.kv().large()) objects_.kv().Charge(words->size());
  return Entry{id, std::move(*words)};
}

std::vector<std::string_view> WordsOf(const Stream::Entry& entry) {
  std::vector<std::string_view> words;
  std::string_view in = entry.words;
  while (!in.empty()) {
    const auto word = GetLengthPrefixed(in);
    if (!word) break;
    words.push_back(*word);
  }
  if (words.size() % 2 != 0) words.pop_back();
  return words;
}

void ReplyEntry(Reply& reply, const Stream::Entry& entry, std::size_t more) {
  const auto words = WordsOf(entry);
  reply.Array(2 + more);
  reply.Bulk(ToText(entry.id));
  reply.Array(words.size());
  for (const std::string_view word : words) reply.Bulk(word);
}

void ReplyEntries(Reply& reply, const std::vector<Stream::Entry>& entries) {
  reply.Array(entries.size());
  for (const auto& entry : entries) ReplyEntry(reply, entry);
}

}  // namespace coterie::redis::ordered
