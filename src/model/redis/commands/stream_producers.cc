// Idempotent producers of streams, XCFGSET and XIDMPRECORD.
#include "model/redis/commands/stream_producers.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "base/coding.h"
#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

// The first bytes of the records, behind those that all of a stream's records begin with.
constexpr char kSummaryKind = 'i', kNumberKind = 'j', kItemKind = 'k', kQueueKind = 'q';

using Idempotence = rdb::Stream::Idempotence;

}  // namespace

StreamProducers::StreamProducers(Objects& objects, std::string_view key)
    : kv_(objects.kv()), prefix_(Scores(objects.IdentityOf(key)).begin), now_ms_(objects.now_ms()) {
  const auto found = kv_.Get(prefix_ + kSummaryKind);
  if (!found) return;
  std::string_view bytes = found->value;
  for (std::uint64_t* number :
       {&summary_.seconds, &summary_.size, &summary_.added, &summary_.duplicates}) {
    *number = GetVarint(bytes).value_or(*number);
  }
  summary_.seconds = std::min(summary_.seconds, Idempotence::kSecondsMax);
  swept_ = bytes;
}

void StreamProducers::WriteSummary() {
  std::string bytes;
  for (const std::uint64_t number :
       {summary_.seconds, summary_.size, summary_.added, summary_.duplicates}) {
    PutVarint(bytes, number);
  }
  kv_.Put(prefix_ + kSummaryKind, bytes + swept_);
}

void StreamProducers::SetSummary(const Summary& summary) {
  if (summary == summary_) return;
  if (summary.seconds != summary_.seconds || summary.size != summary_.size) {
    for (const char kind : {kNumberKind, kItemKind, kQueueKind})
      kv_.Erase(WithPrefix(prefix_ + kind));
  }
  summary_ = summary;
  WriteSummary();
}

std::string StreamProducers::RecordOf(char kind, std::string_view producer,
                                      std::string_view rest) const {
  std::string record = prefix_ + kind;
  PutLengthPrefixed(record, producer);
  return record.append(rest);
}

StreamProducers::Queue StreamProducers::DecodeQueue(std::string_view bytes) {
  const std::uint64_t first = GetVarint(bytes).value_or(0);
  const std::uint64_t size = std::min(GetVarint(bytes).value_or(0), Idempotence::kSizeMax);
  return {first, first + size, static_cast<std::int64_t>(GetVarint(bytes).value_or(0))};
}

StreamProducers::Item StreamProducers::DecodeItem(std::string_view bytes) {
  Item item;
  item.until_ms = static_cast<std::int64_t>(GetVarint(bytes).value_or(0));
  item.id.ms = GetVarint(bytes).value_or(0);
  item.id.sequence = GetVarint(bytes).value_or(0);
  item.name = bytes;
  return item;
}

StreamProducers::Item StreamProducers::ItemAt(std::string_view producer,
                                              std::uint64_t number) const {
  const auto found = kv_.Peek(RecordOf(kItemKind, producer, EncodePosition(number)));
  return DecodeItem(found ? found->value : "");
}

std::optional<StreamId> StreamProducers::Find(std::string_view producer,
                                              std::string_view name) const {
  const auto number = kv_.Peek(RecordOf(kNumberKind, producer, name));
  if (!number) return std::nullopt;
  const Item item = ItemAt(producer, DecodePosition(number->value));
  return item.until_ms > now_ms_ ? std::optional(item.id) : std::nullopt;
}

void StreamProducers::Remember(std::string_view producer, std::string_view name, StreamId id) {
  constexpr std::int64_t kKeptMsMin = 1000;  // of an ID that comes with an old entry
  const auto stored = kv_.Peek(prefix_ + kQueueKind + std::string(producer));
  Queue queue = DecodeQueue(stored ? stored->value : "");
  const auto added_ms =
      static_cast<std::int64_t>(std::min(id.ms, static_cast<std::uint64_t>(now_ms_)));
  queue.until_ms = std::max({queue.until_ms, now_ms_ + kKeptMsMin,
                             added_ms + (static_cast<std::int64_t>(summary_.seconds) * 1000)});
  std::string item;
  for (const std::uint64_t number :
       {static_cast<std::uint64_t>(queue.until_ms), id.ms, id.sequence}) {
    PutVarint(item, number);
  }
  const std::string number = EncodePosition(queue.end++);
  kv_.Put(RecordOf(kItemKind, producer, number), item.append(name));
  kv_.Put(RecordOf(kNumberKind, producer, name), number);
  Trim(producer, queue);
  Sweep();
  ++summary_.added;
  WriteSummary();
}

void StreamProducers::CountDuplicate() {
  ++summary_.duplicates;
  WriteSummary();
}

void StreamProducers::Trim(std::string_view producer, Queue queue) {
  constexpr int kErasedMax = 16;
  for (int erased = 0; erased < kErasedMax && queue.first < queue.end; ++erased, ++queue.first) {
    const Item item = ItemAt(producer, queue.first);
    if (item.until_ms > now_ms_ && queue.end - queue.first <= summary_.size) break;
    const std::string number = EncodePosition(queue.first);
    kv_.Erase(RecordOf(kItemKind, producer, number));
    // An ID that was used again after it had expired has a later number by now.
    const std::string by_name = RecordOf(kNumberKind, producer, item.name);
    if (const auto found = kv_.Peek(by_name); found && found->value == number) kv_.Erase(by_name);
  }
  const std::string record = prefix_ + kQueueKind + std::string(producer);
  if (queue.first == queue.end) return kv_.Erase(record);
  std::string bytes;
  for (const std::uint64_t number :
       {queue.first, queue.end - queue.first, static_cast<std::uint64_t>(queue.until_ms)}) {
    PutVarint(bytes, number);
  }
  kv_.Put(record, std::move(bytes));
}

// An addition creates at most one producer and visits two, so stopped ones cannot pile up.
void StreamProducers::Sweep() {
  constexpr std::size_t kVisited = 2;
  KeyRange range = WithPrefix(prefix_ + kQueueKind);
  const std::size_t name_at = range.begin.size();
  range.begin += swept_ + '\0';
  const auto entries = kv_.Scan(range, kVisited);
  for (const KvTransaction::Entry& entry : entries) {
    swept_ = entry.record.substr(name_at);
    const Queue queue = DecodeQueue(entry.value);
    if (queue.until_ms <= now_ms_) Trim(swept_, queue);
  }
  if (entries.size() < kVisited) swept_.clear();
}

StreamProducers::Tracked StreamProducers::CountTracked() const {
  Tracked tracked;
  if (summary_.added == 0) return tracked;
  const KeyRange range = WithPrefix(prefix_ + kQueueKind);
  for (const KvTransaction::Entry& entry : kv_.Scan(range, 0)) {
    const Queue queue = DecodeQueue(entry.value);
    if (queue.until_ms <= now_ms_) continue;
    const std::string_view producer = std::string_view(entry.record).substr(range.begin.size());
    // The first ID that has not expired, which is usually the first of all.
    std::uint64_t live = queue.first, end = queue.end;
    for (std::uint64_t probe = live; live < end; probe = live + ((end - live) / 2)) {
      if (ItemAt(producer, probe).until_ms > now_ms_) {
        end = probe;
      } else {
        live = probe + 1;
      }
    }
    ++tracked.producers;
    tracked.ids += static_cast<std::int64_t>(queue.end - live);
  }
  return tracked;
}

Idempotence StreamProducers::Dump() const {
  Idempotence dumped{.summary = summary_, .producers = {}};
  if (summary_.added == 0) return dumped;
  const KeyRange range = WithPrefix(prefix_ + kQueueKind);
  for (const KvTransaction::Entry& entry : kv_.Scan(range, 0)) {
    if (DecodeQueue(entry.value).until_ms <= now_ms_) continue;
    auto& producer = dumped.producers.emplace_back();
    producer.name = entry.record.substr(range.begin.size());
    for (const auto& stored : kv_.Scan(WithPrefix(RecordOf(kItemKind, producer.name, "")), 0)) {
      Item item = DecodeItem(stored.value);
      if (item.until_ms <= now_ms_) continue;
      producer.added.emplace_back(std::move(item.name),
                                  rdb::StreamId{item.id.ms, item.id.sequence});
    }
  }
  return dumped;
}

void StreamProducers::Restore(const Idempotence& dumped) {
  summary_.seconds = dumped.summary.seconds;
  summary_.size = dumped.summary.size;
  for (const auto& producer : dumped.producers) {
    for (const auto& [name, id] : producer.added) {
      if (!Find(producer.name, name)) Remember(producer.name, name, {id.ms, id.sequence});
    }
  }
  summary_.added = std::max(summary_.added, dumped.summary.added);
  summary_.duplicates = dumped.summary.duplicates;
  if (summary_ != Summary()) WriteSummary();
}

std::string LegacyIdempotentIdOf(Words fields) {
  std::uint64_t low = 0, high = 0;
  std::string pair;
  for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
    pair.clear();
    PutLengthPrefixed(pair, fields[i]);
    pair.append(fields[i + 1]);
    const XXH128_hash_t hash = XXH3_128bits(pair.data(), pair.size());
    low += hash.low64;  // with exclusive or, equal pairs would cancel out
    high += hash.high64;
  }
  return EncodePosition(high) + EncodePosition(low);
}

std::string IdempotentIdOf(Words fields) {
  XXH128_hash_t sum{}, parity{};
  std::string pair;
  for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
    pair = fields[i];
    PutFixed64(pair, fields[i].size());
    pair.append(fields[i + 1]);
    const XXH128_hash_t hash = XXH3_128bits(pair.data(), pair.size());
    sum = {.low64 = sum.low64 + hash.low64, .high64 = sum.high64 + hash.high64};
    parity = {.low64 = parity.low64 ^ hash.low64, .high64 = parity.high64 ^ hash.high64};
  }
  std::string id;
  PutFixed64(id, sum.low64 ^ std::rotl(parity.high64, 1));
  PutFixed64(id, sum.high64 ^ std::rotl(parity.low64, 1));
  return id;
}

namespace {

/// Whether words[1] holds a stream whose producers may be changed; writes the error if not.
bool MayChangeProducers(const Call& call) {
  const View::Object& object = call.view.Find(call[1]);
  if (object.type != ObjectType::kNone) return IsStream(call, object);
  call.reply.Error("ERR no such key");
  return false;
}

void XCfgSet(const Call& call) {
  struct Limit {
    std::string_view name, unit;
    std::uint64_t max;
    std::optional<std::uint64_t> value = std::nullopt;
  };
  if (!MayChangeProducers(call)) return;
  if (call.size() == 2) return call.reply.Error("ERR At least one parameter must be specified");
  Limit limits[] = {{"IDMP-DURATION", "seconds", Idempotence::kSecondsMax},
                    {"IDMP-MAXSIZE", "entries", Idempotence::kSizeMax}};
  for (std::size_t i = 2; i < call.size(); i += 2) {
    Limit* const limit = std::ranges::find(limits, ToUpper(call[i]), &Limit::name);
    if (limit == std::end(limits) || i + 1 == call.size()) return call.SyntaxError();
    if (limit->value)
      return call.reply.Error(fmt::format("ERR {} specified multiple times", limit->name));
    const auto value = ParseInteger(call[i + 1]);
    if (!value) return call.NotInteger();
    if (*value < 1 || std::cmp_greater(*value, limit->max)) {
      return call.reply.Error(
          fmt::format("ERR {} must be between 1 and {} {}", limit->name, limit->max, limit->unit));
    }
    limit->value = static_cast<std::uint64_t>(*value);
  }
  StreamProducers producers(call.objects(), call[1]);
  StreamProducers::Summary summary = producers.summary();
  summary.seconds = limits[0].value.value_or(summary.seconds);
  summary.size = limits[1].value.value_or(summary.size);
  producers.SetSummary(summary);
  call.reply.Ok();
}

void XIdmpRecord(const Call& call) {
  const auto id = ParseId(call, call[4]);
  if (!id) return;
  if (call[2].empty()) return call.reply.Error("ERR producer ID must be non-empty");
  if (call[3].empty()) return call.reply.Error("ERR idempotent ID must be non-empty");
  if (!MayChangeProducers(call)) return;
  if (!Stream(call.objects(), call[1]).Find(*id))
    return call.reply.Error("ERR No such message in stream");
  StreamProducers producers(call.objects(), call[1]);
  const auto known = producers.Find(call[2], call[3]);
  if (known && known != id) {
    return call.reply.Error("ERR IID already exists for this producer with a different stream ID");
  }
  if (!known) producers.Remember(call[2], call[3], *id);
  call.reply.Ok();
}

}  // namespace

Handler StreamProducerHandler(CommandId id) {
  if (id == CommandId::kXcfgset) return XCfgSet;
  return id == CommandId::kXidmprecord ? XIdmpRecord : nullptr;
}

}  // namespace coterie::redis::ordered
