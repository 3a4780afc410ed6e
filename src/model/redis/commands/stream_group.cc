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
/// A consumer that keeps up has all its IDs in its own record, which is written anyway.
constexpr Knob kListedIdsMax{"redis.listed_pending", 16};
constexpr std::size_t kListedIdBytes = 16;
/// Precedes the listed IDs in a consumer's record.
constexpr char kListedMark = 'u';

/// Set in the stored time of an entry without a consumer, whose other bits are Delivery::released.
constexpr std::uint64_t kReleasedBit = std::uint64_t{1} << 63;

std::string Encode(const StreamGroup::State& state) {
  std::string out = EncodeStreamId(state.last);
  PutVarint(out, static_cast<std::uint64_t>(state.read + 1));
  return out;
}

std::string Encode(const Delivery& delivery) {
  std::string out;
  PutVarint(out, delivery.released != 0 ? kReleasedBit | delivery.released
                                        : static_cast<std::uint64_t>(delivery.at_ms));
  PutVarint(out, delivery.times);
  return out.append(delivery.consumer);
}

Delivery DecodeDelivery(std::string_view bytes) {
  const auto at_ms = GetVarint(bytes);
  const auto times = at_ms ? GetVarint(bytes) : std::nullopt;
  if (!times) return {};
  if (*at_ms > kReleasedBit && bytes.empty()) return {"", 0, *times, *at_ms - kReleasedBit};
  return {std::string(bytes), static_cast<std::int64_t>(*at_ms), *times};
}

StreamGroup::Consumer DecodeConsumer(std::string_view bytes) {
  const auto seen_ms = GetVarint(bytes);
  const auto pending = seen_ms ? GetVarint(bytes) : std::nullopt;
  if (!pending) return {};
  // Version 10 neither writes nor reads the third number. Its time of last sight means the same.
  const std::uint64_t active_ms = GetVarint(bytes).value_or(*seen_ms + 1) - 1;
  StreamGroup::Consumer consumer{static_cast<std::int64_t>(*seen_ms), *pending,
                                 static_cast<std::int64_t>(active_ms)};
  if (bytes.starts_with(kListedMark)) consumer.listed = bytes.substr(1);
  return consumer;
}

/// False: the list is full.
bool ListId(std::string& listed, StreamId id) {
  if (listed.size() >= kListedIdsMax.value() * kListedIdBytes) return false;
  listed += EncodeStreamId(id);
  return true;
}

/// False: it is not listed.
bool UnlistId(std::string& listed, StreamId id) {
  for (std::size_t at = 0; at < listed.size(); at += kListedIdBytes) {
    if (DecodeStreamId(std::string_view(listed).substr(at, kListedIdBytes)) != id) continue;
    listed.erase(at, kListedIdBytes);
    return true;
  }
  return false;
}

std::string_view Behind(const KeyRange& range, std::string_view record) {
  return record.substr(range.begin.size());
}

}  // namespace

std::vector<std::string> StreamGroup::NamesOf(Objects& objects, std::string_view key) {
  KvTransaction& kv = objects.kv();
  const Identity owner = objects.IdentityOf(key);
  std::vector<std::string> names;
  kv.GuardScans(true);
  for (const auto& entry : kv.Scan(Groups(owner), 0)) names.push_back(GroupOf(owner, entry.record));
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
  const std::string record = GroupRecord(owner_, name_);
  const auto found = COT_ORDERED_MUTANT(kGroupUnguarded) ? kv_.Peek(record) : kv_.Get(record);
  if (!found) return std::nullopt;
  std::string_view bytes = found->value;
  const auto last = DecodeStreamId(bytes.substr(0, std::min<std::size_t>(bytes.size(), 16)));
  if (!last) return State{};
  bytes.remove_prefix(16);
  const auto read = GetVarint(bytes);
  return State{*last, static_cast<std::int64_t>(read.value_or(0)) - 1};
}

void StreamGroup::SetState(const State& state) {
  kv_.Put(GroupRecord(owner_, name_), Encode(state));
}

void StreamGroup::Destroy() {
  kv_.Erase(GroupRecord(owner_, name_));
  kv_.Erase(ordered::Consumers(owner_, name_));
  kv_.Erase(ordered::Pending(owner_, name_));
  if (indexes_owners_) kv_.Erase(WithPrefix(Prefix('u')));
  if (claim_state().ordered) kv_.Erase(WithPrefix(Prefix('o')));
  if (kv_.Get(Prefix('x'))) kv_.Erase(Prefix('x'));
}

std::string StreamGroup::Prefix(char kind) const {
  std::string prefix = Scores(owner_).begin + kind;
  PutLengthPrefixed(prefix, name_);
  return prefix;
}

std::string StreamGroup::OrderRecord(StreamId id, const Delivery& delivery) const {
  const auto at_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(delivery.at_ms, 0));
  return Prefix('o') +
         EncodePosition(delivery.released != 0 ? delivery.released : kReleasedBit | at_ms) +
         EncodeStreamId(id);
}

std::string StreamGroup::OwnerRecord(std::string_view consumer, StreamId id) const {
  std::string record = Prefix('u');
  PutLengthPrefixed(record, consumer);
  return record + EncodeStreamId(id);
}

StreamGroup::ClaimState StreamGroup::claim_state() const {
  const auto found = kv_.Get(Prefix('x'));
  if (!found) return {};
  std::string_view bytes = found->value;
  return {.ordered = GetVarint(bytes).value_or(0) != 0,
          .released = GetVarint(bytes).value_or(0),
          .last_release = GetVarint(bytes).value_or(0)};
}

void StreamGroup::SetClaimState(const ClaimState& state) {
  std::string bytes;
  PutVarint(bytes, state.ordered ? 1 : 0);
  PutVarint(bytes, state.released);
  PutVarint(bytes, state.last_release);
  kv_.Put(Prefix('x'), std::move(bytes));
}

std::optional<StreamGroup::Consumer> StreamGroup::Find(std::string_view consumer) const {
  const auto found = kv_.Get(ConsumerRecord(owner_, name_, consumer));
  if (!found) return std::nullopt;
  return DecodeConsumer(found->value);
}

std::vector<std::pair<std::string, StreamGroup::Consumer>> StreamGroup::Consumers() const {
  std::vector<std::pair<std::string, Consumer>> out;
  const KeyRange range = ordered::Consumers(owner_, name_);
  for (const auto& entry : Scan(range, 0)) {
    out.emplace_back(Behind(range, entry.record), DecodeConsumer(entry.value));
  }
  return out;
}

void StreamGroup::Put(std::string_view consumer, const Consumer& state) {
  std::string bytes;
  PutVarint(bytes, static_cast<std::uint64_t>(state.seen_ms));
  PutVarint(bytes, state.pending);
  PutVarint(bytes, static_cast<std::uint64_t>(state.active_ms) + 1);
  if (state.listed) bytes.append(1, kListedMark).append(*state.listed);
  kv_.Put(ConsumerRecord(owner_, name_, consumer), std::move(bytes));
}

bool StreamGroup::See(std::string_view consumer, std::int64_t now_ms, bool active) {
  // Without this margin, every poll that finds nothing would be a replicated write.
  constexpr std::int64_t kSeenPrecisionMs = 50;
  const auto found = Find(consumer);
  if (found && !active && found->seen_ms > now_ms - kSeenPrecisionMs) return false;
  Consumer state = found.value_or(Consumer());
  state.seen_ms = now_ms;
  if (active) state.active_ms = now_ms;
  Put(consumer, state);
  return !found;
}

void StreamGroup::Assign(StreamId id, const Delivery& delivery, bool adds) {
  const auto add = [adds](std::uint64_t& count) {
    count = adds ? count + 1 : count - std::min<std::uint64_t>(count, 1);
  };
  if (delivery.released != 0) {
    ClaimState state = claim_state();
    add(state.released);
    state.last_release = std::max(state.last_release, delivery.released);
    return SetClaimState(state);
  }
  auto found = Find(delivery.consumer);
  if (!found) return;
  if (indexes_owners_ && found->pending == 0) found->listed.emplace();
  add(found->pending);
  if (found->listed && !(adds ? ListId(*found->listed, id) : UnlistId(*found->listed, id))) {
    const std::string record = OwnerRecord(delivery.consumer, id);
    adds ? kv_.PutNew(record, "") : kv_.Erase(record);
  }
  Put(delivery.consumer, *found);
}

std::uint64_t StreamGroup::Remove(std::string_view consumer) {
  auto found = Find(consumer);
  if (!found) return 0;
  for (const auto& [id, delivery] : Of(consumer, {}, kLastStreamId, 0)) {
    kv_.Erase(PendingRecord(owner_, name_, id));
    if (claim_state().ordered) kv_.Erase(OrderRecord(id, delivery));
    if (found->listed && !UnlistId(*found->listed, id)) kv_.Erase(OwnerRecord(consumer, id));
  }
  kv_.Erase(ConsumerRecord(owner_, name_, consumer));
  return found->pending;
}

std::optional<Delivery> StreamGroup::Find(StreamId id) const {
  const auto found = kv_.Get(PendingRecord(owner_, name_, id));
  if (!found) return std::nullopt;
  return DecodeDelivery(found->value);
}

StreamGroup::Pending StreamGroup::Between(StreamId first, StreamId last, std::size_t max) const {
  Pending out;
  if (first > last) return out;
  const std::size_t prefix = ordered::Pending(owner_, name_).begin.size();
  const KeyRange range{PendingRecord(owner_, name_, first),
                       PendingRecord(owner_, name_, last) + '\0'};
  for (const auto& entry : Scan(range, max)) {
    const auto id = DecodeStreamId(std::string_view(entry.record).substr(prefix));
    if (id) out.emplace_back(*id, DecodeDelivery(entry.value));
  }
  return out;
}

// The index changes only together with the consumer's record, so that record's guard covers it.
StreamGroup::Pending StreamGroup::IndexedOf(std::string_view consumer, std::string_view listed,
                                            StreamId first, StreamId last, std::size_t max) const {
  std::vector<StreamId> ids;
  const auto take = [&](std::string_view encoded) {
    const auto id = DecodeStreamId(encoded);
    if (id && *id >= first && *id <= last) ids.insert(std::ranges::upper_bound(ids, *id), *id);
  };
  const KeyRange range{OwnerRecord(consumer, first), OwnerRecord(consumer, last) + '\0'};
  for (const auto& entry : kv_.Scan(range, max)) {
    kv_.Tick();
    take(std::string_view(entry.record).substr(range.begin.size() - kListedIdBytes));
  }
  for (std::size_t at = 0; at < listed.size(); at += kListedIdBytes)
    take(listed.substr(at, kListedIdBytes));
  ids.resize(std::min(ids.size(), max));
  Pending out;
  for (const StreamId id : ids) {
    if (auto delivery = Find(id)) out.emplace_back(id, std::move(*delivery));
  }
  return out;
}

StreamGroup::Pending StreamGroup::Of(std::string_view consumer, StreamId first, StreamId last,
                                     std::size_t max) const {
  Pending out;
  const auto found = Find(consumer);
  const std::size_t all = found ? found->pending : 0;
  const std::size_t wanted = max == 0 ? all : std::min(all, max);
  if (wanted > 0 && found->listed) return IndexedOf(consumer, *found->listed, first, last, wanted);
  for (std::optional<StreamId> from = first; from && out.size() < wanted;) {
    auto page = Between(*from, last, kPage.value());
    from = page.size() < kPage.value() ? std::nullopt : Next(page.back().first);
    for (auto& pending : page) {
      const bool owned = pending.second.released == 0 && pending.second.consumer == consumer;
      if (!owned || out.size() == wanted) continue;
      out.push_back(std::move(pending));
    }
  }
  return out;
}

std::optional<StreamId> StreamGroup::LastPending() const {
  const KeyRange range = ordered::Pending(owner_, name_);
  const auto found = Scan(range, 1, KvTransaction::From::kLast);
  if (found.empty()) return std::nullopt;
  return DecodeStreamId(Behind(range, found.front().record));
}

void StreamGroup::Deliver(StreamId id, const Delivery& delivery) {
  const auto before = Find(id);
  if (!before || before->consumer != delivery.consumer || before->released != delivery.released) {
    if (before) Assign(id, *before, false);
    Assign(id, delivery, true);
  }
  kv_.Put(PendingRecord(owner_, name_, id), Encode(delivery));
  if (!claim_state().ordered) return;
  if (before) kv_.Erase(OrderRecord(id, *before));
  kv_.Put(OrderRecord(id, delivery), "");
}

bool StreamGroup::Release(StreamId id) {
  const auto before = Find(id);
  if (!before) return false;
  kv_.Erase(PendingRecord(owner_, name_, id));
  if (claim_state().ordered) kv_.Erase(OrderRecord(id, *before));
  Assign(id, *before, false);
  return true;
}

void StreamGroup::Disown(StreamId id, std::uint64_t times) {
  Deliver(id, {.consumer = "", .times = times, .released = claim_state().last_release + 1});
}

StreamGroup::Pending StreamGroup::Idle(std::int64_t until_ms, std::size_t max,
                                       const std::function<bool(StreamId)>& exists) {
  if (ClaimState state = claim_state(); !state.ordered) {
    for (const auto& [id, delivery] : Between({}, kLastStreamId, 0)) {
      kv_.Put(OrderRecord(id, delivery), "");
    }
    state.ordered = true;
    SetClaimState(state);
  }
  Pending out;
  if (until_ms < 0) return out;
  KeyRange range{Prefix('o'),
                 OrderRecord(kLastStreamId, {.consumer = "", .at_ms = until_ms}) + '\0'};
  const std::size_t id_at = range.begin.size() + sizeof(std::uint64_t);
  while (out.size() < max) {
    const std::size_t page = std::max<std::size_t>(max - out.size(), kPage.value() / 16);
    const auto entries = Scan(range, page);
    for (std::size_t i = 0; i < entries.size() && out.size() < max; ++i) {
      const std::string& record = entries[i].record;
      const auto id =
          DecodeStreamId(std::string_view(record).substr(std::min(id_at, record.size())));
      auto delivery = id && exists(*id) ? Find(*id) : std::nullopt;
      if (delivery) {
        out.emplace_back(*id, std::move(*delivery));
      } else {
        kv_.Erase(record);  // a deleted entry stays pending, but is never claimed
      }
    }
    if (entries.size() < page) break;
    range.begin = entries.back().record + '\0';
  }
  return out;
}

bool HasGapFrom(const StreamState& stream, std::int64_t size, StreamId id) {
  if (size == 0 || stream.deleted == StreamId{}) return false;
  return id <= stream.deleted;
}

std::int64_t EntriesUpTo(const StreamState& stream, std::int64_t size, StreamId id) {
  const auto added = static_cast<std::int64_t>(stream.added);
  if (added == 0) return 0;
  if (size == 0 && id <= stream.last) return added;
  if (id != StreamId{} && id < stream.deleted) return StreamGroup::State::kUnknown;
  if (id == stream.last) return added;
  if (id > stream.last) return StreamGroup::State::kUnknown;
  if (stream.deleted == StreamId{} || stream.deleted < stream.first) {
    if (id < stream.first) return added - size;
    if (id == stream.first) return added - size + 1;
  }
  return StreamGroup::State::kUnknown;
}

}  // namespace coterie::redis::ordered
