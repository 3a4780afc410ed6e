#include "model/redis/commands/stream_group.h"

#include <algorithm>

#include "base/coding.h"
#include "base/knob.h"
#include "model/redis/commands/mutants.h"

namespace coterie::redis::ordered {
namespace {

using Delivery = StreamGroup::Delivery;

/// Pages in which a consumer's entries are looked for among those of others.
constexpr Knob kPage{"redis.pending_page", 256};

std::string Encode(const StreamGroup::State& state) {
  std::string out = EncodeStreamId(state.last);
  PutVarint(out, static_cast<std::uint64_t>(state.read + 1));
  return out;
}

std::string Encode(const Delivery& delivery) {
  std::string out;
  PutVarint(out, static_cast<std::uint64_t>(delivery.at_ms));
  PutVarint(out, delivery.times);
  return out.append(delivery.consumer);
}

Delivery DecodeDelivery(std::string_view bytes) {
  const auto at_ms = GetVarint(bytes);
  const auto times = at_ms ? GetVarint(bytes) : std::nullopt;
  if (!times) return {};
  return {std::string(bytes), static_cast<std::int64_t>(*at_ms), *times};
}

StreamGroup::Consumer DecodeConsumer(std::string_view bytes) {
  const auto seen_ms = GetVarint(bytes);
  const auto pending = seen_ms ? GetVarint(bytes) : std::nullopt;
  if (!pending) return {};
  return {static_cast<std::int64_t>(*seen_ms), *pending};
}

std::string_view Behind(const KeyRange& range, std::string_view record) {
  return record.substr(range.begin.size());
}

}  // namespace

std::vector<std::string> StreamGroup::NamesOf(KvTransaction& kv, std::string_view key) {
  std::vector<std::string> names;
  kv.GuardScans(true);
  for (const auto& entry : kv.Scan(Groups(key), 0)) names.push_back(GroupOf(key, entry.record));
  kv.GuardScans(false);
  return names;
}

std::vector<KvTransaction::Entry> StreamGroup::Scan(const KeyRange& range, std::size_t max,
                                                    KvTransaction::From from) const {
  kv_.GuardScans(true);
  auto entries = kv_.Scan(range, max, from);
  kv_.GuardScans(false);
  return entries;
}

std::optional<StreamGroup::State> StreamGroup::state() const {
  const std::string record = GroupRecord(key_, name_);
  const auto found = COT_ORDERED_MUTANT(kGroupUnguarded) ? kv_.Peek(record) : kv_.Get(record);
  if (!found) return std::nullopt;
  std::string_view bytes = found->value;
  const auto last = DecodeStreamId(bytes.substr(0, std::min<std::size_t>(bytes.size(), 16)));
  if (!last) return State{};
  bytes.remove_prefix(16);
  const auto read = GetVarint(bytes);
  return State{*last, static_cast<std::int64_t>(read.value_or(0)) - 1};
}

void StreamGroup::SetState(const State& state) { kv_.Put(GroupRecord(key_, name_), Encode(state)); }

void StreamGroup::Destroy() {
  kv_.Erase(GroupRecord(key_, name_));
  kv_.Erase(ordered::Consumers(key_, name_));
  kv_.Erase(ordered::Pending(key_, name_));
}

std::optional<StreamGroup::Consumer> StreamGroup::Find(std::string_view consumer) const {
  const auto found = kv_.Get(ConsumerRecord(key_, name_, consumer));
  if (!found) return std::nullopt;
  return DecodeConsumer(found->value);
}

std::vector<std::pair<std::string, StreamGroup::Consumer>> StreamGroup::Consumers() const {
  std::vector<std::pair<std::string, Consumer>> out;
  const KeyRange range = ordered::Consumers(key_, name_);
  for (const auto& entry : Scan(range, 0)) {
    out.emplace_back(Behind(range, entry.record), DecodeConsumer(entry.value));
  }
  return out;
}

void StreamGroup::Put(std::string_view consumer, const Consumer& state) {
  std::string bytes;
  PutVarint(bytes, static_cast<std::uint64_t>(state.seen_ms));
  PutVarint(bytes, state.pending);
  kv_.Put(ConsumerRecord(key_, name_, consumer), std::move(bytes));
}

bool StreamGroup::See(std::string_view consumer, std::int64_t now_ms) {
  const auto found = Find(consumer);
  Put(consumer, {now_ms, found ? found->pending : 0});
  return !found;
}

void StreamGroup::Count(std::string_view consumer, std::int64_t more) {
  auto found = Find(consumer);
  if (!found) return;
  const auto pending = static_cast<std::int64_t>(found->pending) + more;
  Put(consumer, {found->seen_ms, static_cast<std::uint64_t>(std::max<std::int64_t>(pending, 0))});
}

std::uint64_t StreamGroup::Remove(std::string_view consumer) {
  const auto found = Find(consumer);
  if (!found) return 0;
  for (const auto& [id, delivery] : Of(consumer, {}, kLastStreamId, 0)) {
    kv_.Erase(PendingRecord(key_, name_, id));
  }
  kv_.Erase(ConsumerRecord(key_, name_, consumer));
  return found->pending;
}

std::optional<Delivery> StreamGroup::Find(StreamId id) const {
  const auto found = kv_.Get(PendingRecord(key_, name_, id));
  if (!found) return std::nullopt;
  return DecodeDelivery(found->value);
}

StreamGroup::Pending StreamGroup::Between(StreamId first, StreamId last, std::size_t max) const {
  Pending out;
  if (first > last) return out;
  const std::size_t prefix = ordered::Pending(key_, name_).begin.size();
  const KeyRange range{PendingRecord(key_, name_, first), PendingRecord(key_, name_, last) + '\0'};
  for (const auto& entry : Scan(range, max)) {
    const auto id = DecodeStreamId(std::string_view(entry.record).substr(prefix));
    if (id) out.emplace_back(*id, DecodeDelivery(entry.value));
  }
  return out;
}

StreamGroup::Pending StreamGroup::Of(std::string_view consumer, StreamId first, StreamId last,
                                     std::size_t max) const {
  Pending out;
  const auto found = Find(consumer);
  const std::size_t all = found ? found->pending : 0;
  const std::size_t wanted = max == 0 ? all : std::min(all, max);
  for (std::optional<StreamId> from = first; from && out.size() < wanted;) {
    auto page = Between(*from, last, kPage.value());
    from = page.size() < kPage.value() ? std::nullopt : Next(page.back().first);
    for (auto& pending : page) {
      if (pending.second.consumer != consumer || out.size() == wanted) continue;
      out.push_back(std::move(pending));
    }
  }
  return out;
}

std::optional<StreamId> StreamGroup::LastPending() const {
  const KeyRange range = ordered::Pending(key_, name_);
  const auto found = Scan(range, 1, KvTransaction::From::kLast);
  if (found.empty()) return std::nullopt;
  return DecodeStreamId(Behind(range, found.front().record));
}

void StreamGroup::Deliver(StreamId id, const Delivery& delivery) {
  const auto before = Find(id);
  if (!before || before->consumer != delivery.consumer) {
    if (before) Count(before->consumer, -1);
    Count(delivery.consumer, 1);
  }
  kv_.Put(PendingRecord(key_, name_, id), Encode(delivery));
}

bool StreamGroup::Release(StreamId id) {
  const auto before = Find(id);
  if (!before) return false;
  kv_.Erase(PendingRecord(key_, name_, id));
  Count(before->consumer, -1);
  return true;
}

bool HasGapFrom(const StreamState& stream, std::int64_t size, StreamId id) {
  if (size == 0 || stream.deleted == StreamId{} || stream.first > stream.deleted) return false;
  return id <= stream.deleted;
}

std::int64_t EntriesUpTo(const StreamState& stream, std::int64_t size, StreamId id) {
  const auto added = static_cast<std::int64_t>(stream.added);
  if (added == 0) return 0;
  if (size == 0 && id <= stream.last) return added;
  if (id == stream.last) return added;
  if (id > stream.last) return StreamGroup::State::kUnknown;
  if (stream.deleted == StreamId{} || stream.deleted < stream.first) {
    if (id < stream.first) return added - size;
    if (id == stream.first) return added - size + 1;
  }
  return StreamGroup::State::kUnknown;
}

}  // namespace coterie::redis::ordered
