#include "service/redis/read_records.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/places.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {
namespace {

using node::RangeTransaction;
using node::ScanPart;
using runtime::Task;

constexpr std::string_view kAll("\0", 1);             // as an end
constexpr Knob kPartsMax{"redis.range_parts", 1000};  // of one request
constexpr Knob kPageMax{"redis.range_page", 1000, 2};
constexpr std::uint32_t kOfHead = 4;                  // more than what a key is can have
constexpr Knob kMore{"redis.range_read_ahead", 256};  // read on behind what was asked for

std::string Behind(std::string name) { return std::move(name += '\0'); }

/// How long the name of a kind of records is, if they say what keys are.
std::size_t PrefixOfKeys(std::string_view record) {
  for (const KeyRange& range : {Headers(), Expiries(), EscapedStrings()}) {
    if (record.starts_with(range.begin)) return range.begin.size();
  }
  return 0;
}

}  // namespace

KeyReader::KeyReader(std::string_view begin, std::string_view end)
    : next_(PlaceOfKey(begin)), end_(end.empty() ? "" : PlaceOfKey(end)), reached_(begin) {}

Task<Result<std::vector<KeyReader::Record>>> KeyReader::Next(RangeTransaction* transaction,
                                                             std::uint32_t max) {
  ScanPart part{.begin = next_,
                .end = end_,
                .limit = max != 0 ? max : static_cast<std::uint32_t>(kPageMax.value())};
  COT_CO_ASSIGN(node::ScanPage page, co_await transaction->ScanSome(std::move(part)));
  std::vector<Record> records;
  next_ = std::move(page.next);
  done_ = next_.empty();
  for (txn::Item& item : page.items) {
    auto placed = PlacedAt(item.key());
    if (!placed) continue;
    const bool of_key = !placed->record.empty();
    reached_ = of_key ? placed->key : Behind(placed->key);
    if (!of_key && !done_) next_ = std::max(next_, BehindKey(placed->key));
    if (!of_key) continue;
    records.push_back(
        {std::move(placed->key), std::move(placed->record), std::move(*item.mutable_value())});
  }
  done_ = done_ || (!end_.empty() && next_ >= end_);
  co_return records;
}

ReadRecords::Part ReadRecords::PartOf(std::string_view begin, std::string_view end) const {
  const std::size_t prefix = PrefixOfKeys(begin);
  const bool of_keys = prefix > 0 || begin.empty() || begin.front() != '\0';
  Part part{
      of_keys ? of_keys_ : of_records_, of_keys, prefix, std::string(begin.substr(prefix)), {}};
  if (end.empty()) {
    part.end = Behind(part.begin);
  } else if (prefix == 0) {
    part.end = end == kAll ? "" : end;
  } else if (end.starts_with(begin.substr(0, prefix))) {
    part.end = end.substr(prefix);
  } else if (begin.starts_with(EscapedStrings().begin)) {
    part.end = PlainStrings().begin;
  }
  return part;
}

void ReadRecords::Lack(const Part& part, KeyRange range, std::size_t max, std::size_t seen,
                       bool from_last) {
  const std::size_t more = max > seen ? max - seen : kMore.value();
  throw NotRead{.keys = part.of_keys,
                .range = std::move(range),
                .max = max == 0 ? 0 : more,
                .from_last = from_last};
}

Status ReadRecords::VisitRange(std::string_view begin, std::string_view end, std::size_t max,
                               const Visit& visit) const {
  const Part part = PartOf(begin, end);
  const std::string* const known = part.known.From(part.begin);
  if (known == nullptr) Lack(part, {part.begin, part.end}, max, 0, false);
  const std::string behind = end.empty() ? Behind(std::string(begin)) : std::string(end);
  std::size_t seen = 0;
  for (auto at = found_.lower_bound(begin); at != found_.end(); ++at) {
    if (end != kAll && at->first >= behind) break;
    if (!known->empty() && std::string_view(at->first).substr(part.skipped) >= *known) break;
    ++seen;
    if (!visit(at->first, at->second, kStored)) return Ok();
  }
  const bool whole = known->empty() || (!part.end.empty() && part.end <= *known);
  if (!whole) Lack(part, {*known, part.end}, max, seen, false);
  return Ok();
}

Status ReadRecords::VisitBackwards(std::string_view begin, std::string_view end, std::size_t max,
                                   const Visit& visit) const {
  const Part part = PartOf(begin, end);
  const std::string* const known = part.known.Before(part.end);
  if (known == nullptr) Lack(part, {part.begin, part.end}, max, 0, true);
  std::size_t seen = 0;
  for (auto at = end == kAll ? found_.end() : found_.lower_bound(end); at != found_.begin();) {
    --at;
    if (at->first < begin) break;
    if (std::string_view(at->first).substr(part.skipped) < *known) break;
    ++seen;
    if (!visit(at->first, at->second, kStored)) return Ok();
  }
  if (*known > part.begin) Lack(part, {part.begin, *known}, max, seen, true);
  return Ok();
}

std::optional<std::string> ReadRecords::LastOfNext(const std::optional<std::string>& after,
                                                   std::size_t n) const {
  const std::string from = after ? Behind(*after) : "";
  const std::string* const known = of_keys_.From(from);
  std::size_t seen = 0;
  for (auto at = keys_.lower_bound(from); known != nullptr && at != keys_.end(); ++at) {
    if (!known->empty() && *at >= *known) break;
    if (++seen == n) return *at;
  }
  if (known != nullptr && known->empty()) return std::nullopt;
  throw NotRead{.keys = true,
                .range = {known != nullptr ? *known : from, ""},
                .max = n - seen,
                .from_last = false};
}

Status ReadRecords::Add(std::string record, std::string value) {
  bytes_ += record.size() + value.size();
  found_.insert_or_assign(std::move(record), std::move(value));
  if (bytes_ <= kBytesMax && found_.size() <= kRecordsMax) return Ok();
  return Fail(ErrorCode::kTooLarge, "the command reads more than " + std::to_string(kRecordsMax) +
                                        " records, or " + std::to_string(kBytesMax) + " bytes");
}

Status ReadRecords::AddOfKey(std::string key, std::string record, std::string value) {
  if (record != ExpiryRecord(key)) keys_.insert(std::move(key));
  return Add(std::move(record), std::move(value));
}

Task<Status> ReadRecords::ReadKeys(RangeTransaction* transaction, NotRead missing) {
  const auto& [begin, end] = missing.range;
  if (end == Behind(begin)) {
    std::set<std::string> one = {begin};
    co_return co_await Expect(transaction, std::move(one), {});
  }
  // One more than is wanted: the last one may not be whole.
  const std::size_t enough = missing.max == 0 ? SIZE_MAX : keys_.size() + missing.max + 1;
  const auto page = missing.max == 0 || missing.max > static_cast<std::uint32_t>(kPageMax.value())
                        ? static_cast<std::uint32_t>(kPageMax.value())
                        : static_cast<std::uint32_t>(2 * missing.max + 2);
  KeyReader reader(begin, end);
  while (!reader.done() && keys_.size() < enough) {
    COT_CO_ASSIGN(auto records, co_await reader.Next(transaction, page));
    for (KeyReader::Record& one : records) {
      COT_CO_TRY(AddOfKey(std::move(one.key), std::move(one.record), std::move(one.value)));
    }
  }
  of_keys_.Add(begin, reader.done() ? end : reader.reached());
  co_return Ok();
}

const SampleIndex* ReadRecords::IndexOf(const KeyRange& range, std::optional<std::size_t> count,
                                        bool stale) const {
  PinnedIndex& pinned = pinned_[range.begin];
  if (pinned.built_here) return stale ? nullptr : pinned.index.get();
  if (pinned.index == nullptr)
    pinned.index = indexes_.Find(range.begin, count, DateMilliseconds(world_));
  if (stale || pinned.index == nullptr)
    throw NotRead{.keys = !count, .range = range, .index = true};
  return pinned.index.get();
}

Task<Status> ReadRecords::BuildIndex(RangeTransaction* transaction, NotRead missing) {
  const std::string& prefix = missing.range.begin;
  const std::shared_ptr<SampleIndex> index = indexes_.Begin(prefix, DateMilliseconds(world_));
  const std::string from = prefix + index->last().value_or("");
  if (missing.keys) {
    KeyReader reader(from, "");
    while (!reader.done()) {
      COT_CO_ASSIGN(const auto records, co_await reader.Next(transaction, 0));
      for (const KeyReader::Record& one : records) index->Append(one.key);
      index->scanned_at_ms = DateMilliseconds(world_);
    }
  } else {
    const auto section = SectionOf(prefix);
    if (!section) co_return Fail(ErrorCode::kUnimplemented, "drawing from these records");
    ScanPart part{.begin = section->PlaceOf(from), .end = WithPrefix(section->PlaceOf(prefix)).end};
    while (!part.begin.empty()) {
      COT_CO_ASSIGN(node::ScanPage page, co_await transaction->ScanSome(part));
      for (const txn::Item& item : page.items)
        index->Append(section->RecordAt(item.key()).substr(prefix.size()));
      index->scanned_at_ms = DateMilliseconds(world_);
      part.begin = std::move(page.next);
    }
  }
  index->complete = true;
  pinned_[prefix] = {.index = index, .built_here = true};
  co_return Ok();
}

Task<Status> ReadRecords::Read(RangeTransaction* transaction, NotRead missing) {
  if (missing.index) co_return co_await BuildIndex(transaction, std::move(missing));
  if (missing.keys) co_return co_await ReadKeys(transaction, std::move(missing));
  const auto& [begin, end] = missing.range;
  const auto section = SectionOf(begin);
  if (!section) co_return Fail(ErrorCode::kUnimplemented, "FLUSHDB within MULTI, or a script");
  const bool within = end.starts_with(section->records);
  ScanPart part{.begin = section->PlaceOf(begin),
                .end = within ? section->PlaceOf(end) : WithPrefix(section->places).end,
                .reverse = missing.from_last};
  for (std::size_t found = 0; missing.max == 0 || found < missing.max;) {
    part.limit = static_cast<std::uint32_t>(
        missing.max == 0 ? 0
                         : std::min<std::size_t>(missing.max - found,
                                                 static_cast<std::uint32_t>(kPageMax.value())));
    COT_CO_ASSIGN(node::ScanPage page, co_await transaction->ScanSome(part));
    found += page.items.size();
    for (txn::Item& item : page.items) {
      COT_CO_TRY(Add(section->RecordAt(item.key()), std::move(*item.mutable_value())));
    }
    if (page.next.empty()) {
      of_records_.Add(begin, end);
      break;
    }
    const std::string reached = section->RecordAt(page.next);
    missing.from_last ? of_records_.Add(reached, end) : of_records_.Add(begin, reached);
    (missing.from_last ? part.end : part.begin) = std::move(page.next);
  }
  co_return Ok();
}

Task<Status> ReadRecords::Expect(RangeTransaction* transaction, std::set<std::string> keys,
                                 std::vector<std::string> elements) {
  struct Wanted {
    std::string name;  // a key, or a record
    bool key = false;
    ScanPart part;
  };
  std::vector<Wanted> wanted;
  for (const std::string& key : keys) {
    KeyRange head = PlacesOfHead(key);
    wanted.push_back({key, true, {std::move(head.begin), std::move(head.end), kOfHead}});
  }
  for (std::string& record : elements) {
    std::string place = PlaceOf(record);
    std::string behind = Behind(place);
    wanted.push_back({std::move(record), false, {std::move(place), std::move(behind), 1}});
  }
  while (!wanted.empty()) {
    const std::size_t n = std::min(wanted.size(), kPartsMax.value());
    std::vector<ScanPart> parts;
    for (std::size_t i = 0; i < n; ++i) parts.push_back(wanted[i].part);
    COT_CO_ASSIGN(std::vector<node::ScanPage> pages,
                  co_await transaction->ScanMany(std::move(parts)));
    std::vector<Wanted> left(std::move_iterator(wanted.begin() + static_cast<std::ptrdiff_t>(n)),
                             std::move_iterator(wanted.end()));
    for (std::size_t i = 0; i < n; ++i) {
      auto& [name, key, part] = wanted[i];
      for (txn::Item& item : pages[i].items) {
        auto placed = key ? PlacedAt(item.key()) : std::nullopt;
        std::string& value = *item.mutable_value();
        if (!key) COT_CO_TRY(Add(name, std::move(value)));
        if (placed && !placed->record.empty()) {
          COT_CO_TRY(AddOfKey(name, std::move(placed->record), std::move(value)));
        }
      }
      const bool whole = pages[i].next.empty() || (!key && !pages[i].items.empty());
      if (whole) {
        std::string behind = Behind(name);
        (key ? of_keys_ : of_records_).Add(std::move(name), std::move(behind));
      } else {
        part.begin = std::move(pages[i].next);
        left.push_back(std::move(wanted[i]));
      }
    }
    wanted = std::move(left);
  }
  co_return Ok();
}

}  // namespace coterie::redis::ordered
