#include "model/redis/commands/list_searches.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/kv/redis_model.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/keys/pack.h"

namespace coterie::redis::ordered {

bool ListSearches::Search::Satisfies(Limits wanted) const {
  return whole || (wanted.from_tail == limits.from_tail &&
                   ((wanted.matches != 0 && matches.size() >= wanted.matches) ||
                    (wanted.compared != 0 && std::cmp_greater_equal(looked_at, wanted.compared))));
}

const std::vector<ListSearches::Match>* ListSearches::Find(std::string_view key,
                                                           std::string_view value,
                                                           std::int64_t revision, Limits limits) {
  const auto found = std::ranges::find_if(found_, [&](const Search& one) {
    const bool still = one.revision == revision || COT_ORDERED_MUTANT(kStaleCounts);
    return still && one.key == key && one.value == value && one.Satisfies(limits);
  });
  if (found == found_.end()) return nullptr;
  found->used = true;
  return &found->matches;
}

bool ListSearches::IsVain(std::string_view key, std::string_view value) const {
  constexpr std::ptrdiff_t kEnough = 3;
  return std::ranges::count_if(found_, [&](const Search& one) {
           return !one.used && one.key == key && one.value == value;
         }) >= kEnough;
}

bool ListSearches::IsWantedIn(const KeyRange& elements) const {
  return wanted_ && Elements(wanted_->owner) == elements;
}

Result<std::optional<ListSearches::Search>> ListSearches::Begin(const kv::Store& store) {
  COT_ASSERT(wanted_);
  std::optional<Search> search = std::exchange(wanted_, std::nullopt);
  COT_ASSIGN(const auto changed, store.LastChange(search->head_record));
  if (changed != search->revision) return std::nullopt;
  search->progress.revision = store.revision();
  search->pin = kv::PinRevision(store);
  return search;
}

Status ListSearches::Step(const kv::Store& store, Search& search) {
  constexpr Knob kRecordsPerStep{"redis.list_search_step", 1'000};
  constexpr std::size_t kRecordsPerChunk = 16;  // by what they cost
  KeyRange range = Elements(search.owner);
  const bool windowed = search.limits.from_tail &&
                        (search.limits.matches != 0 || search.limits.compared != 0) &&
                        search.window < (search.ends.last - search.ends.first) / 4;
  if (windowed) {
    range.begin = ElementRecord(search.owner, EncodePosition(search.ends.last - search.window));
  }
  const auto compare = [&search](std::string_view name, std::string_view value) {
    if (name.size() != sizeof(std::uint64_t)) return;  // not ours
    if (value == search.value) search.matches.push_back({DecodePosition(name), search.looked_at});
    ++search.looked_at;
  };
  const auto visit = [&](std::string_view record, std::string_view value, auto) {
    if (!search.packed) compare(ElementOf(search.owner, record), value);
    for (PackReader in(value); search.packed && in.Next();) compare(in.name(), in.value());
    return true;
  };
  const std::size_t step = kRecordsPerStep.value() / (search.packed ? kRecordsPerChunk : 1);
  COT_TRY(store.VisitSome(range.begin, range.end, search.progress, std::max<std::size_t>(step, 1),
                          visit));
  if (!search.progress.done) {
    search.progress.done = !search.limits.from_tail && search.Satisfies(search.limits);
  } else if (!windowed) {
    search.whole = true;
  } else if (search.Satisfies(search.limits)) {
    for (Match& match : search.matches) match.index += search.count - search.looked_at;
  } else {
    search.window *= 4;
    search.matches.clear();
    search.looked_at = 0;
    search.progress.next.clear();
    search.progress.done = false;
  }
  return Ok();
}

void ListSearches::Keep(Search search) {
  search.progress = {};
  search.pin.reset();
  found_.push_front(std::move(search));
  if (found_.size() > kKept) found_.pop_back();
}

}  // namespace coterie::redis::ordered
