#include "model/redis/commands/list.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "model/redis/commands/counts.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::uint64_t kStep = ListEnds::kStep;

/// So many are read and removed one by one: a scan also looks at what the transaction has put
/// behind them, and may be one of hundreds in it.
constexpr std::int64_t kFew = 4;

std::uint64_t StepsOf(std::int64_t n) { return static_cast<std::uint64_t>(n) * kStep; }

bool IsUneven(std::uint64_t position) { return position % kStep != 0; }

}  // namespace

bool List::even() const {
  const View::Object& list = now();
  return list.list.uneven == 0 && list.list.last - list.list.first == StepsOf(list.count - 1);
}

std::string List::Record(std::uint64_t position) const {
  return ElementRecord(now().identity, EncodePosition(position));
}

bool List::HasRoom(End end, std::size_t n) const {
  const View::Object& list = now();
  if (list.count == 0) return true;
  const std::uint64_t steps = (n + 1) * kStep;
  const std::uint64_t edge =
      end == End::kHead ? list.list.first : std::uint64_t{} - list.list.last;  // to the last number
  return edge > ListEnds::kEdge && edge - ListEnds::kEdge > steps;
}

void List::Push(End end, std::string_view value) {
  const std::int64_t count = size();
  ListEnds ends = now().list;
  std::uint64_t position = ListEnds::kMiddle;
  if (count == 0) {
    ends = {position, position, 0};
  } else if (end == End::kHead) {
    ends.first = position = (ends.first - 1) / kStep * kStep;
  } else {
    ends.last = position = (ends.last / kStep + 1) * kStep;
  }
  const std::string name = EncodePosition(position);
  end == End::kTail ? records().Append(name, value) : records().Insert(name, value);
  objects_.PutList(key_, count + 1, ends);
}

std::vector<List::Element> List::Between(std::uint64_t from, std::uint64_t to,
                                         std::int64_t max) const {
  if (from > to || max <= 0) return {};
  const KeyRange range{Record(from), Record(to) + '\0'};
  return ElementsIn(records().ScanShort(range, static_cast<std::size_t>(max)));
}

std::vector<List::Element> List::ElementsIn(std::vector<KvTransaction::Entry> entries) const {
  records().LoadValues(entries);
  std::vector<Element> out;
  for (auto& entry : entries) {
    const std::string_view element = ElementOf(now().identity, entry.record);
    if (element.size() != sizeof(std::uint64_t)) continue;  // not ours
    out.push_back({DecodePosition(element), std::move(entry.value)});
  }
  return out;
}

std::vector<List::Element> List::Before(std::uint64_t end, std::int64_t n) const {
  const std::uint64_t first = now().list.first;
  if (end <= first || n <= 0) return {};
  return ElementsIn(records().ScanShort({Record(first), Record(end)}, static_cast<std::size_t>(n),
                                        KvTransaction::From::kLast));
}

std::vector<List::Element> List::From(std::int64_t index, std::int64_t max) const {
  const View::Object& list = now();
  const std::int64_t rest = list.count - index;
  max = std::min(max, rest);
  if (index < 0 || max <= 0) return {};
  std::vector<Element> found;
  if (even()) {
    const std::uint64_t begin = list.list.first + StepsOf(index);
    if (max > kFew) return Between(begin, list.list.last, max);
    for (std::int64_t i = 0; i < max; ++i) {
      const std::uint64_t position = begin + StepsOf(i);
      auto one = records().Get(EncodePosition(position));
      if (one) found.push_back({position, std::move(*one)});
    }
    return found;
  }
  return ElementsIn(RecordsAt(index, max));
}

std::vector<KvTransaction::Entry> List::RecordsAt(std::int64_t index, std::int64_t max) const {
  const KeyRange all = Elements(now().identity);
  return now().packed() ? records().At(all, index, max)
                        : objects_.RecordsAt(all, size(), index, max);
}

std::optional<std::uint64_t> List::PositionAt(std::int64_t index) const {
  if (index < 0 || index >= size()) return std::nullopt;
  // Only etcd clients can take an element away behind the header's back.
  if (even()) {
    const std::uint64_t position = now().list.first + StepsOf(index);
    const bool exists = now().packed() || records().Contains(EncodePosition(position));
    return exists ? std::optional(position) : std::nullopt;
  }
  const auto found = RecordsAt(index, 1);
  const std::string_view name = found.empty() ? "" : ElementOf(now().identity, found[0].record);
  if (name.size() != sizeof(std::uint64_t)) return std::nullopt;
  return DecodePosition(name);
}

std::vector<List::Element> List::At(End end, std::int64_t max) const {
  if (end == End::kHead) return From(0, max);
  max = std::min(max, size());
  auto found = From(size() - max, max);
  std::ranges::reverse(found);
  return found;
}

void List::Drop(End end, std::int64_t n) {
  const std::int64_t count = size();
  n = std::min(n, count);
  if (n <= 0) return;
  const bool head = end == End::kHead;
  ListEnds ends = now().list;
  if (n <= kFew && even()) {
    for (std::int64_t i = 0; i < n; ++i) {
      records().Erase(EncodePosition(head ? ends.first + StepsOf(i) : ends.last - StepsOf(i)));
    }
    (head ? ends.first : ends.last) += head ? StepsOf(n) : std::uint64_t{} - StepsOf(n);
    return objects_.PutList(key_, count - n, ends);
  }
  const auto next = PositionAt(head ? n : count - 1 - n);  // who is at the end then
  if (!next) return objects_.Remove(key_);
  const std::uint64_t at = *next;
  const std::uint64_t from = head ? ends.first : at + 1;
  const std::uint64_t to = head ? at - 1 : ends.last;
  if (ends.uneven > 0) {
    const auto gone = Between(from, to, n);
    const auto uneven = std::ranges::count_if(gone, IsUneven, &Element::position);
    ends.uneven -= std::min(ends.uneven, static_cast<std::uint64_t>(uneven));
  }
  records().EraseBetween(EncodePosition(from), EncodePosition(to));
  (head ? ends.first : ends.last) = at;
  objects_.PutList(key_, count - n, ends);
}

void List::Visit(End from, const std::function<bool(const Element&)>& visit) const {
  constexpr Knob kPage{"redis.list_page", 256};
  if (size() == 0) return;
  const ListEnds ends = now().list;
  const bool head = from == End::kHead;
  std::uint64_t at = head ? ends.first : ends.last + 1;
  for (std::int64_t max = kFew;; max *= 4) {
    max = std::min(max, static_cast<std::int64_t>(kPage.value()));
    const auto page = head ? Between(at, ends.last, max) : Before(at, max);
    for (const Element& element : page) {
      if (!visit(element)) return;
    }
    if (std::ssize(page) < max) return;
    at = page.back().position + (head ? 1 : 0);
  }
}

void List::Set(std::uint64_t position, std::string_view value) {
  records().Replace(EncodePosition(position), value);
  Touch();
}

void List::Touch() {
  const ListEnds ends = now().list;
  objects_.PutList(key_, size(), ends);
}

std::vector<ListSearches::Match> List::Matches(End from, std::string_view value, std::uint64_t max,
                                               std::uint64_t compared_max) const {
  const bool head = from == End::kHead;
  const std::int64_t count = size();
  Counts* const counts = objects_.counts();
  // What this transaction itself has changed is in no store to be looked through.
  const std::string head_record = objects_.HeadRecord(key_);
  const std::int64_t revision = objects_.kv().Revision(head_record);
  const auto inline_max = static_cast<std::int64_t>(ListSearches::kWorthIt.value());
  const bool apart = counts != nullptr && count > inline_max && revision > 0 &&
                     !now().long_values && now().packing != Packing::kInline &&
                     !counts->searches.IsVain(key_, value);
  const ListSearches::Limits limits{.from_tail = !head, .matches = max, .compared = compared_max};
  const auto* const known = apart ? counts->searches.Find(key_, value, revision, limits) : nullptr;
  std::vector<ListSearches::Match> found;
  std::uint64_t compared = 0;
  const auto enough = [&] {
    return (max != 0 && found.size() == max) || (compared_max != 0 && compared >= compared_max);
  };
  if (known == nullptr) {
    const auto most = static_cast<std::uint64_t>(apart ? inline_max : count);
    Visit(from, [&](const Element& element) {
      const auto index = static_cast<std::int64_t>(compared++);
      if (element.value == value)
        found.push_back({element.position, head ? index : count - 1 - index});
      return !enough() && compared < most;
    });
    if (!apart || enough()) return found;
    counts->searches.Want({.key = std::string(key_),
                           .value = std::string(value),
                           .revision = revision,
                           .head_record = head_record,
                           .owner = now().identity,
                           .limits = limits,
                           .packed = now().packed(),
                           .count = count,
                           .ends = now().list});
    objects_.uncounted = Elements(now().identity);
    return {};
  }
  for (std::size_t i = 0; i < known->size() && !enough(); ++i) {
    const auto& one = (*known)[head ? i : known->size() - 1 - i];
    compared = static_cast<std::uint64_t>(head ? one.index : count - 1 - one.index);
    if (!enough()) found.push_back(one);
  }
  return found;
}

void List::Remove(const std::vector<ListSearches::Match>& elements) {
  if (elements.empty()) return;
  ListEnds ends = now().list;
  const std::int64_t count = size() - std::ssize(elements);
  for (const ListSearches::Match& element : elements) {
    records().Erase(EncodePosition(element.position));
    if (IsUneven(element.position) && ends.uneven > 0) --ends.uneven;
  }
  const auto first = Between(ends.first, ends.last, 1);
  if (count <= 0 || first.empty()) return objects_.Remove(key_);
  if (elements.back().position == ends.last) ends.last = Before(ends.last, 1).front().position;
  ends.first = first.front().position;
  objects_.PutList(key_, count, ends);
}

void List::Insert(std::uint64_t position, bool behind, std::string_view value) {
  const auto next = behind ? Between(position + 1, now().list.last, 1) : Before(position, 1);
  if (next.empty()) return Push(behind ? End::kTail : End::kHead, value);
  const std::uint64_t other = next.front().position;
  const std::uint64_t lower = std::min(position, other), upper = std::max(position, other);
  const std::uint64_t at = upper - lower > 1 ? lower + (upper - lower) / 2 : MakeRoom(upper);
  ListEnds ends = now().list;
  ends.uneven += IsUneven(at) ? 1 : 0;
  records().Insert(EncodePosition(at), value);
  objects_.PutList(key_, size() + 1, ends);
}

// The smallest run of neighbours that has room for one more takes equal steps [Bender et al. 2002].
std::uint64_t List::MakeRoom(std::uint64_t upper) {
  constexpr std::uint64_t kLeast = 64;  // so that it is not needed here again soon
  ListEnds ends = now().list;
  for (std::int64_t n = 4;; n *= 2) {
    auto run = Before(upper, n);
    const std::size_t place = run.size();
    std::ranges::reverse(run);
    std::ranges::move(Between(upper, ends.last, n), std::back_inserter(run));
    // Beyond the list there is room.
    const std::uint64_t size = run.size();
    std::uint64_t low = run.front().position, high = run.back().position;
    if (low == ends.first) low = std::max(low - std::min(low, size * kStep), ListEnds::kEdge);
    if (high == ends.last) {
      high += std::min(size * kStep, std::uint64_t{} - ListEnds::kEdge - high);
    }
    std::uint64_t step = (high - low) / size;
    if (step < kLeast) continue;
    if (step >= 2 * kStep) {  // then they are as if pushed
      step = kStep;
      low = (low + kStep - 1) / kStep * kStep;
    }
    for (const Element& element : run) {
      records().Erase(EncodePosition(element.position));
      ends.uneven -= std::min<std::uint64_t>(ends.uneven, IsUneven(element.position) ? 1 : 0);
    }
    const bool first = run.front().position == ends.first, last = run.back().position == ends.last;
    for (std::size_t i = 0; i < run.size(); ++i) {
      run[i].position = low + (i < place ? i : i + 1) * step;
      ends.uneven += IsUneven(run[i].position) ? 1 : 0;
      records().Insert(EncodePosition(run[i].position), run[i].value);
    }
    if (first) ends.first = run.front().position;
    if (last) ends.last = run.back().position;
    objects_.PutList(key_, now().count, ends);
    return low + place * step;
  }
}

}  // namespace coterie::redis::ordered
