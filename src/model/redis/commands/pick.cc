#include "model/redis/commands/pick.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include "model/redis/commands/counts.h"
#include "model/redis/types/sample_index.h"
#include "model/redis/types/sampling.h"

namespace coterie::redis::ordered {
namespace {

std::optional<std::string> DrawByIndex(Objects& objects, const KeyRange& range,
                                       std::optional<std::size_t> count,
                                       const SampleIndex::NamesAfter& read) {
  for (const bool stale : {false, true}) {
    const SampleIndex* const index = objects.kv().records().IndexOf(range, count, stale);
    if (index == nullptr || (count && !index->Covers(*count))) break;
    if (auto name = index->Draw(objects.random(), read)) return name;
  }
  return std::nullopt;
}

std::optional<std::string> DrawElementName(Objects& objects, std::string_view key,
                                           std::int64_t size) {
  const Identity owner = objects.IdentityOf(key);
  const KeyRange range = Elements(owner);
  const bool packed = objects.Find(key).packed();
  if (!objects.kv().on_store()) {
    const auto read = [&](std::optional<std::string_view> after, std::size_t max) {
      std::vector<std::string> names;
      for (auto& element : objects.Elements(key, after, max))
        names.push_back(std::move(element.first));
      return names;
    };
    if (auto name = DrawByIndex(objects, range, static_cast<std::size_t>(size), read)) return name;
  } else if (!packed && std::cmp_greater_equal(size, Counts::kWorthIt.value())) {
    // Before the draw: running again only for some ranks would favor the others.
    if (objects.StoredCount(range) == nullptr && objects.RequestCount(range, size))
      return std::nullopt;
  }
  const std::int64_t rank = objects.random().Between(0, size - 1);
  const auto found = packed ? objects.RecordsOf(key).At(range, rank, 1)
                            : objects.RecordsAt(range, size, rank, 1, /*tracked=*/true);
  if (found.empty()) return std::nullopt;
  return objects.RecordsOf(key).FullName(std::string(ElementOf(owner, found.front().record)));
}

std::int64_t CountKeyRecords(Objects& objects, const KeyRange& range) {
  const auto changes = objects.kv().ChangesIn(range);
  const CountedRange* const counted = objects.StoredCount(range);
  if (!changes || (counted == nullptr && objects.counts() == nullptr))
    return static_cast<std::int64_t>(objects.kv().Count(range));
  if (counted == nullptr) objects.uncounted = range;
  return counted == nullptr ? 0 : static_cast<std::int64_t>(counted->size()) + changes->more;
}

std::optional<std::string> DrawKeyByRank(Objects& objects) {
  constexpr int kExpiredDrawsMax = 100;
  const std::array ranges = {PlainStrings(), EscapedStrings(), Headers()};
  for (int i = 0; i < kExpiredDrawsMax; ++i) {
    std::array<std::int64_t, 3> sizes{};
    for (std::size_t part = 0; part < ranges.size(); ++part)
      sizes[part] = CountKeyRecords(objects, ranges[part]);
    const std::int64_t total = sizes[0] + sizes[1] + sizes[2];
    if (objects.uncounted || total <= 0) break;
    std::int64_t rank = objects.random().Between(0, total - 1);
    std::size_t part = 0;
    while (rank >= sizes[part]) rank -= sizes[part++];
    const auto found = objects.RecordsAt(ranges[part], sizes[part], rank, 1);
    if (found.empty()) continue;
    const std::string& record = found.front().record;
    auto key = ranges[part] == Headers() ? std::optional(KeyOfHeader(record)) : KeyOfString(record);
    if (key && objects.Glance(*key).type != ObjectType::kNone) return key;
  }
  return std::nullopt;
}

std::optional<std::string> DrawKeyByIndex(Objects& objects) {
  const auto read = [&](std::optional<std::string_view> after, std::size_t max) {
    return objects.Keys(std::optional<std::string>(after), max).keys;
  };
  return DrawByIndex(objects, {}, std::nullopt, read);
}

}  // namespace

void VisitPicked(Objects& objects, std::string_view key, std::int64_t count,
                 const std::function<bool(const Objects::Element&)>& visit) {
  constexpr std::int64_t kRemoteDrawsMax = 32;  // on ranges, each takes round trips
  const std::int64_t size = objects.Find(key).count;
  if (size == 0 || count == 0) return;
  const auto visit_named = [&](const std::string& name) {
    return visit({name, objects.Get(key, name).value_or("")});
  };
  if (PrefersSingleDraws(size, count) &&
      (objects.kv().on_store() || std::abs(count) <= kRemoteDrawsMax)) {
    const auto names = DrawEach(count, [&] { return DrawElementName(objects, key, size); });
    if (objects.uncounted) return;
    if (names) return static_cast<void>(std::ranges::all_of(*names, visit_named));
  }
  // Of long values, only the drawn ones are read.
  const bool defers = objects.Find(key).long_values && count > -size;
  VisitSample(objects.Elements(key, {}, 0, /*long_values=*/!defers), count, objects.random(),
              [&](const Objects::Element& element) {
                objects.kv().Tick();
                return defers && element.second.empty() ? visit_named(element.first)
                                                        : visit(element);
              });
}

std::optional<std::string> PickKey(Objects& objects) {
  Objects::Page page = objects.Keys(std::nullopt, ListedKeysMax());
  if (page.next) {
    auto key = objects.kv().on_store() ? DrawKeyByRank(objects) : DrawKeyByIndex(objects);
    if (key || objects.uncounted) return key;
  }
  // There are few keys, or nearly all have expired.
  while (page.keys.empty() && page.next) page = objects.Keys(page.next, ListedKeysMax());
  if (page.keys.empty()) return std::nullopt;
  return std::move(page.keys[objects.random().Below(page.keys.size())]);
}

}  // namespace coterie::redis::ordered
