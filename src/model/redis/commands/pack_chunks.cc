#include "model/redis/commands/pack_chunks.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/coding.h"

namespace coterie::redis::ordered {
namespace {

using ScanFrom = KvTransaction::From;

/// A count covers the chunks whose anchors differ only in so many low bits: 16,384 and 128 pushes.
constexpr std::array<unsigned, 2> kCountShifts = {26, 19};

std::uint64_t BucketOf(std::uint64_t position, unsigned shift) {
  return position >> shift << shift;
}

std::string ChunkCountRecord(const Identity& owner, unsigned shift, std::uint64_t position) {
  std::string out = OwnedPrefix('s', owner, 2 + sizeof position);
  out += 'n';
  out += static_cast<char>(shift);
  PutBigEndian64(out, BucketOf(position, shift));
  return out;
}

std::string_view BucketIn(std::string_view count_record) {
  return count_record.substr(count_record.size() - sizeof(std::uint64_t));
}

std::size_t DecodeChunkCount(std::string_view value) { return GetVarint(value).value_or(0); }

/// The boundary between two elements that is next to the middle. 0: the pack need not be split.
std::size_t SplitPointOf(std::string_view pack) {
  if (pack.size() <= kPackBytesMax.value()) return 0;
  std::size_t point = 0;
  for (PackReader in(pack); point < pack.size() / 2 && in.Next();) point = in.begin();
  return point;
}

/// The name of the `index`-th element. If there are fewer, it subtracts their number.
std::optional<std::string> SkipPacked(std::string_view pack, std::size_t& index) {
  for (PackReader in(pack); in.Next(); --index) {
    if (index == 0) return std::string(in.name());
  }
  return std::nullopt;
}

}  // namespace

void PackChunks::RefuseAsCorrupt() const {
  kv_.Refuse(
      {ErrorCode::kCorruptState, Outcome::kNotApplied, "a chunk of the list or stream is missing"});
}

std::string_view PackChunks::Read(const std::string& chunk) const {
  const auto found = kv_.Peek(chunk);
  if (!found) RefuseAsCorrupt();
  if (!object_.unstored) kv_.HoldPack(chunk);
  return found ? found->value : std::string_view();
}

KeyRange PackChunks::Beyond(const std::string& chunk, ScanFrom from) const {
  if (from == ScanFrom::kLast) return {RecordOf(head()), chunk};
  return {chunk + '\0', RecordOf(tail()) + '\0'};
}

std::string PackChunks::Nearest(const KeyRange& range, ScanFrom from) const {
  auto found = kv_.ScanNames(range, 1, from);
  if (!found.empty()) return std::move(found.front());
  RefuseAsCorrupt();
  return RecordOf(from == ScanFrom::kFirst ? tail() : head());
}

std::string PackChunks::Locate(std::string_view name) const {
  if (name <= head()) return RecordOf(head());
  std::string chunk = RecordOf(tail());
  if (name >= tail() || name >= FirstPackedName(Read(chunk))) return chunk;
  chunk = RecordOf(head());
  if (PackReader(Read(chunk)).Seek(name)) return chunk;
  chunk = Nearest({std::move(chunk), RecordOf(name) + '\0'}, ScanFrom::kLast);
  if (name == AnchorOf(chunk) || PackReader(Read(chunk)).Seek(name)) return chunk;
  return Nearest(Beyond(chunk, ScanFrom::kFirst), ScanFrom::kFirst);
}

std::optional<std::string_view> PackChunks::Find(std::string_view name) const {
  if (empty()) return std::nullopt;
  return FindPacked(Read(Locate(name)), name);
}

// Pages grow, because a scan that ends at a name cannot tell how many chunks it needs.
void PackChunks::Scan(std::string_view name, ScanFrom from,
                      const std::function<std::size_t(std::string_view)>& visit) const {
  constexpr Knob kPageMax{"redis.chunks_page", 64};
  if (empty()) return;
  const std::string_view end = from == ScanFrom::kFirst ? tail() : head();
  std::string chunk = Locate(name);
  std::size_t wanted = visit(Read(chunk));
  for (std::size_t page = 1; wanted != 0 && AnchorOf(chunk) != end; page *= 2) {
    page = std::min({page, wanted, kPageMax.value()});
    auto entries = kv_.ScanPage(Beyond(chunk, from), page, from);
    if (entries.empty()) return RefuseAsCorrupt();
    for (std::size_t i = 0; i < entries.size() && wanted != 0; ++i) {
      wanted = visit(entries[i].value);
    }
    chunk = std::move(entries.back().record);
  }
}

std::string PackChunks::NameAt(std::size_t index) const {
  const std::size_t from_tail = static_cast<std::size_t>(object_.count) - index;
  if (auto name = SkipPacked(Read(RecordOf(head())), index)) return std::move(*name);
  const std::string_view last = Read(RecordOf(tail()));
  if (std::size_t count = CountPacked(last); from_tail <= count) {
    count -= from_tail;
    return SkipPacked(last, count).value_or("");
  }
  std::uint64_t low = DecodePosition(head()) + 1;
  std::uint64_t high = DecodePosition(tail()) - 1;
  for (const unsigned shift : kCountShifts) {
    const KeyRange counts{ChunkCountRecord(object_.identity, shift, low),
                          ChunkCountRecord(object_.identity, shift, high) + '\0'};
    for (const KvTransaction::Entry& entry : kv_.ScanPage(counts, 0)) {
      if (const std::size_t count = DecodeChunkCount(entry.value); index >= count) {
        index -= count;
        continue;
      }
      const std::uint64_t bucket = DecodePosition(BucketIn(entry.record));
      low = std::max(low, bucket);
      high = std::min(high, bucket + ((std::uint64_t{1} << shift) - 1));
      break;
    }
  }
  const KeyRange chunks{RecordOf(EncodePosition(low)), RecordOf(EncodePosition(high)) + '\0'};
  for (const std::string& chunk : kv_.ScanNames(chunks, index + 1, ScanFrom::kFirst)) {
    if (auto name = SkipPacked(Read(chunk), index)) return std::move(*name);
  }
  RefuseAsCorrupt();
  return {};
}

void PackChunks::AddToCounts(std::string_view anchor, std::int64_t elements) {
  if (!ranked_ || elements == 0) return;
  for (const unsigned shift : kCountShifts) {
    const std::string record = ChunkCountRecord(object_.identity, shift, DecodePosition(anchor));
    const auto found = kv_.Peek(record);
    const std::size_t sum =
        (found ? DecodeChunkCount(found->value) : 0) + static_cast<std::size_t>(elements);
    std::string value;
    PutVarint(value, sum);
    sum == 0 ? kv_.Erase(record) : kv_.Put(record, std::move(value));
  }
}

void PackChunks::CountChunk(std::string_view anchor, std::int64_t sign) {
  if (!ranked_) return;
  AddToCounts(anchor, sign * static_cast<std::int64_t>(CountPacked(Read(RecordOf(anchor)))));
}

void PackChunks::AddChunks(std::string_view pack) {
  while (const std::size_t point = SplitPointOf(pack)) {
    AddChunks(pack.substr(0, point));
    pack.remove_prefix(point);
  }
  if (pack.empty()) return;
  const std::string_view anchor = FirstPackedName(pack);
  kv_.PutNew(RecordOf(anchor), std::string(pack));
  if (empty()) {
    object_.pack.append(anchor).append(anchor);
  } else if (IsInner(anchor)) {
    CountChunk(anchor, 1);
  } else {
    const bool first = anchor < head();
    if (head() != tail()) CountChunk(first ? head() : tail(), 1);
    object_.pack.replace(first ? 0 : head().size(), anchor.size(), anchor);
  }
}

void PackChunks::Splice(const std::string& chunk, PackSpan span, std::string_view element) {
  if (kv_.error()) return;  // the chunk may be missing
  kv_.Splice(chunk, span.offset, span.bytes, element);
  if (!IsInner(AnchorOf(chunk))) return;
  AddToCounts(AnchorOf(chunk),
              (element.empty() ? 0 : 1) - static_cast<std::int64_t>(span.elements));
}

void PackChunks::Split(const std::string& chunk, std::string_view pack) {
  const std::string_view anchor = AnchorOf(chunk);
  std::string_view kept = pack;
  while (const std::size_t point = SplitPointOf(kept)) {
    const bool front = anchor < FirstPackedName(kept.substr(point));
    kept = front ? kept.substr(0, point) : kept.substr(point);
  }
  if (IsInner(anchor)) CountChunk(anchor, -1);
  kv_.Put(chunk, std::string(kept));
  if (IsInner(anchor)) CountChunk(anchor, 1);
  const auto offset = static_cast<std::size_t>(kept.data() - pack.data());
  AddChunks(pack.substr(0, offset));
  AddChunks(pack.substr(offset + kept.size()));
}

void PackChunks::Put(std::string_view name, std::string_view value, bool last) {
  const std::string element = PackOf(name, value);
  if (empty()) return AddChunks(element);
  const std::string chunk = last ? RecordOf(tail()) : Locate(name);
  const std::string_view pack = Read(chunk);
  const PackSpan span = last ? PackSpan{.offset = pack.size()} : SpanOfPacked(pack, name, name);
  const std::size_t bytes = pack.size() - span.bytes + element.size();
  if (bytes <= kPackBytesMax.value()) return Splice(chunk, span, element);
  const bool in_front = span.offset + span.bytes == 0 && name < AnchorOf(chunk);
  const bool behind = span.offset == pack.size() && name > AnchorOf(chunk);
  if (in_front || behind) return AddChunks(element);
  if (bytes <= PackBytesMax(kv_, object_)) return Splice(chunk, span, element);
  Split(chunk, std::string(pack).replace(span.offset, span.bytes, element));
}

void PackChunks::EraseIn(const std::string& chunk, std::string_view first, std::string_view last,
                         std::string successor) {
  const std::string_view pack = Read(chunk);
  const PackSpan span = SpanOfPacked(pack, first, last);
  if (span.elements == 0) return;
  if (span.bytes < pack.size()) return Splice(chunk, span, {});
  kv_.Erase(chunk);
  const std::string_view anchor = AnchorOf(chunk);
  if (IsInner(anchor)) return AddToCounts(anchor, -static_cast<std::int64_t>(span.elements));
  if (head() == tail()) return object_.pack.clear();
  const ScanFrom end = anchor == head() ? ScanFrom::kFirst : ScanFrom::kLast;
  if (successor.empty()) successor = Nearest(Beyond(chunk, end), end);
  const std::string_view next = AnchorOf(successor);
  if (IsInner(next)) CountChunk(next, -1);
  object_.pack.replace(end == ScanFrom::kFirst ? 0 : head().size(), next.size(), next);
}

void PackChunks::EraseChunksBetween(const std::string& low, const std::string& high) {
  // Every later scan of a transaction checks its erased ranges, so few chunks go one by one.
  constexpr Knob kErasedSinglyMax{"redis.chunks_erased_singly", 16};
  const auto erase_each = [this](const std::vector<std::string>& chunks) {
    for (const std::string& chunk : chunks) {
      CountChunk(AnchorOf(chunk), -1);
      kv_.Erase(chunk);
    }
  };
  KeyRange range{low + '\0', high};
  const auto few = kv_.ScanNames(range, kErasedSinglyMax.value() + 1, ScanFrom::kFirst);
  if (few.size() <= kErasedSinglyMax.value()) return erase_each(few);
  if (!ranked_) return kv_.Erase(range);
  // Only the chunks that share a count with `low` or `high` are read.
  const unsigned shift = kCountShifts.back();
  const std::uint64_t begin =
      BucketOf(DecodePosition(AnchorOf(low)), shift) + (std::uint64_t{1} << shift);
  const std::uint64_t end = BucketOf(DecodePosition(AnchorOf(high)), shift);
  if (begin < end) {
    const KeyRange unread{RecordOf(EncodePosition(begin)), RecordOf(EncodePosition(end))};
    const KeyRange counts{ChunkCountRecord(object_.identity, shift, begin),
                          ChunkCountRecord(object_.identity, shift, end)};
    for (const KvTransaction::Entry& entry : kv_.Scan(counts, 0)) {
      AddToCounts(BucketIn(entry.record),
                  -static_cast<std::int64_t>(DecodeChunkCount(entry.value)));
    }
    erase_each(kv_.ScanNames({unread.end, high}, 0, ScanFrom::kFirst));
    kv_.Erase(unread);
    range.end = unread.begin;
  }
  erase_each(kv_.ScanNames(range, 0, ScanFrom::kFirst));
}

void PackChunks::EraseBetween(std::string_view first, std::string_view last) {
  if (empty()) return;
  std::string outer = Locate(first);
  if (first == last) return EraseIn(outer, first, last, {});
  std::string inner = Locate(last);
  if (outer < inner) {
    EraseChunksBetween(outer, inner);
    // In this order, no search for a new end has to pass the erased chunks.
    if (AnchorOf(outer) != head()) std::swap(outer, inner);
    EraseIn(outer, first, last, inner);
  }
  EraseIn(inner, first, last, {});
}

}  // namespace coterie::redis::ordered
