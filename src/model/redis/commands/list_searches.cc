#include "model/redis/commands/list_searches.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/redis/commands/mutants.h"

namespace coterie::redis::ordered {

const std::vector<ListSearches::Match>* ListSearches::Find(std::string_view key,
                                                           std::string_view value,
                                                           std::int64_t revision) {
  const auto found = std::ranges::find_if(found_, [&](const Search& one) {
    const bool still = one.revision == revision || COT_ORDERED_MUTANT(kStaleCounts);
    return still && one.key == key && one.value == value;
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
  return search;
}

Status ListSearches::Step(const kv::Store& store, Search& search) {
  constexpr Knob kRecordsPerStep{"redis.list_search_step", 1'000};
  const KeyRange range = Elements(search.owner);
  return store.VisitSome(range.begin, range.end, search.progress, kRecordsPerStep.value(),
                         [&](std::string_view record, std::string_view value, auto) {
                           const std::string_view element = ElementOf(search.owner, record);
                           if (element.size() != sizeof(std::uint64_t)) return true;  // not ours
                           if (value == search.value)
                             search.matches.push_back({DecodePosition(element), search.looked_at});
                           ++search.looked_at;
                           return true;
                         });
}

void ListSearches::Keep(Search search) {
  found_.push_front(std::move(search));
  if (found_.size() > kKept) found_.pop_back();
}

}  // namespace coterie::redis::ordered
