// A transaction reads many keys or short spans with one request for each shard (README.md, "Reading
// a list").

#include <algorithm>
#include <array>
#include <bit>
#include <numeric>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "txn/key_list.h"
#include "txn/mutants.h"
#include "txn/only_values.h"
#include "txn/transaction.h"

namespace coterie::txn {

namespace {

/// The eight bytes behind the common prefix decide most comparisons.
template <class KeyOf>
void SortByKeys(std::vector<std::size_t>& numbers, KeyOf key_of) {
  if (std::ranges::is_sorted(numbers, {}, key_of)) return;
  std::string_view common = key_of(numbers.front());
  for (const std::size_t number : numbers) {
    common = {common.begin(), std::ranges::mismatch(common, key_of(number)).in1};
  }
  using Head = std::pair<std::uint64_t, std::size_t>;
  std::vector<Head> heads;
  heads.reserve(numbers.size());
  for (const std::size_t number : numbers) {
    std::array<char, sizeof(std::uint64_t)> bytes{};
    key_of(number).copy(bytes.data(), bytes.size(), common.size());
    heads.emplace_back(std::byteswap(LoadFixed64(bytes.data())), number);
  }
  std::ranges::sort(heads, [&](const Head& a, const Head& b) {
    return a.first != b.first ? a.first < b.first : key_of(a.second) < key_of(b.second);
  });
  std::ranges::transform(heads, numbers.begin(), &Head::second);
}

}  // namespace

void Transaction::ReadKeys(std::vector<std::string> keys, clock::HybridTime now) {
  COT_ASSERT(stage_ == Stage::kOpen && ReadsAsList(keys.size()));
  asked_.clear();
  list_ = {.keys = std::move(keys)};
  list_.values.resize(list_.keys.size());
  std::vector<std::size_t>& pending = list_.pending;
  pending.resize(list_.keys.size());
  std::iota(pending.begin(), pending.end(), std::size_t{0});
  const auto key_of = [this](std::size_t n) { return std::string_view(list_.keys[n]); };
  SortByKeys(pending, key_of);
  if (at_ == 0 &&
      routes_.ShardOf(key_of(pending.front())) != routes_.ShardOf(key_of(pending.back())))
    at_ = statement_at_ = now.value;
  ReadOn();
}

std::vector<std::optional<std::string>> Transaction::TakeValues() {
  for (std::size_t n = 0; n < list_.declined.size(); ++n) {
    std::vector<Item>& items = asked_[n].page.items;
    if (!items.empty()) list_.values[list_.declined[n]] = std::move(*items.front().mutable_value());
  }
  return std::exchange(list_, {}).values;
}

void Transaction::ListParts() {
  // A long page gains by its packed values even if it is alone.
  constexpr std::uint32_t kValuesOfEntry = 8;
  list_ = {};
  const ScanPart& first = asked_.front().part;
  const std::size_t of_values = first.only_values ? first.limit / kValuesOfEntry : 0;
  if (!ReadsAsList(asked_.size() + of_values)) return;
  for (std::size_t n = 0; n < asked_.size(); ++n) {
    const ScanPart& part = asked_[n].part;
    if (!asked_[n].open || part.reverse || part.program != nullptr || part.lock ||
        part.read_ahead || part.limit == kOnlyValues || part.end.empty()) {
      continue;
    }
    const auto own = writes_.all().lower_bound(part.begin);
    if (own != writes_.all().end() && own->first < part.end) continue;
    asked_[n].open = false;  // until the list turns out not to answer it
    list_.pending.push_back(n);
  }
  const auto begin_of = [this](std::size_t n) { return std::string_view(asked_[n].part.begin); };
  SortByKeys(list_.pending, begin_of);
}

ListEntry Transaction::EntryOf(std::size_t number) const {
  if (!list_.keys.empty()) return {.begin = list_.keys[number]};
  const ScanPart& part = asked_[number].part;
  return {
      .begin = part.begin, .end = part.end, .limit = part.limit, .only_values = part.only_values};
}

void Transaction::AskForLists() {
  std::erase(list_.pending, ListRead::kAnswered);
  for (std::size_t next = 0; next < list_.pending.size();) {
    const std::string_view begin = EntryOf(list_.pending[next]).begin;
    const std::string shard_end = routes_.EndOf(begin);
    Job job{.shard = routes_.ShardOf(begin), .part = next};
    txn::Read& read = *job.request.mutable_read();
    std::string& list = *read.mutable_list();
    std::string_view last, end;
    for (; next < list_.pending.size(); ++next) {
      const ListEntry entry = EntryOf(list_.pending[next]);
      if (!shard_end.empty() && entry.begin >= shard_end) break;
      AppendListEntry(entry, list);
      last = entry.begin;
      end = std::max(end, entry.end);
    }
    const std::string after_last = std::string(last) + '\0';
    read.mutable_span()->mutable_begin()->assign(begin);
    read.mutable_span()->mutable_end()->assign(
        FirstEnd(std::max<std::string_view>(end, after_last), shard_end));
    SetReader(read);
    SendRead(std::move(job));
  }
}

void Transaction::TakeInList(std::size_t first, const Reply& reply) {
  if (reply.items().empty()) return;  // the leader has put it off
  const bool remembers = RemembersReads() && !COT_TXN_MUTANT(kListForgetsReads);
  std::vector<ListEntry> covered;
  std::string_view results = reply.items(0).value();
  for (std::size_t& place : std::span(list_.pending).subspan(first)) {
    const std::optional<ListResult> result = TakeListResult(results);
    if (!result || place == ListRead::kAnswered) break;
    const std::size_t number = std::exchange(place, ListRead::kAnswered);
    const bool taken = list_.keys.empty() ? TakeListedPage(asked_[number], *result)
                                          : TakeListedKey(number, *result);
    if (!taken || !remembers) continue;
    covered.push_back(EntryOf(number));
    if (!result->next.empty()) covered.back().end = result->next;
  }
  // Spans beyond the limit would be merged at once.
  const bool fits = read_.size() + covered.size() <= kSpansMax;
  for (const Span& span : CoverEntries(covered, fits ? kSpansMax : kSpansMax / 20)) Remember(span);
}

bool Transaction::TakeListedKey(std::size_t number, const ListResult& result) {
  const std::string& key = list_.keys[number];
  if (result.kind == ListResult::Kind::kDeclined) {
    list_.declined.push_back(number);
    asked_.push_back({.part = {.begin = key, .end = key + '\0', .limit = 1}});
    return false;
  }
  const auto own = writes_.all().find(key);
  const Writes::Value* const written =
      own == writes_.all().end() ? nullptr : own->second.Before(view_.before);
  if (written != nullptr) {
    if (!written->removed) list_.values[number] = written->bytes;
  } else if (result.kind == ListResult::Kind::kFound) {
    list_.values[number].emplace(result.found);
  }
  return true;
}

bool Transaction::TakeListedPage(Asked& asked, const ListResult& result) {
  // An ordinary read goes on by itself until it has found something.
  asked.open = result.found.empty() && result.kind != ListResult::Kind::kEmpty;
  if (asked.open) return false;
  asked.page.next = result.next;
  std::string_view rest = result.found;
  if (asked.part.only_values && !rest.empty()) {
    asked.page.items.emplace_back().mutable_value()->assign(rest);
    return true;
  }
  while (const auto key = GetLengthPrefixed(rest)) {
    Item& item = asked.page.items.emplace_back();
    item.mutable_key()->assign(*key);
    item.mutable_value()->assign(GetLengthPrefixed(rest).value_or(""));
  }
  return true;
}

}  // namespace coterie::txn
