#include "sql/run/scan/posting_merge.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "sql/mutants.h"

namespace coterie::sql {

namespace {

/// So many lists are merged as they are read. Each step of the merge looks at all of them.
constexpr Knob kMergedLists("sql.merged_posting_lists", 256, 2);
/// Of an AND or an OR. The recheck tests the rest of an AND, and the rest of an OR is sorted.
constexpr Knob kMergedChildren("sql.merged_posting_children", 64, 2);

bool IsKeyOrSpan(const KeyQuery& query) { return query.kind != KeyQuery::Kind::kAtLeast; }

/// Adds keys and spans of which every matching row has at least one.
void AddCoveringKeys(KeyQuery query, PostingMerge::Source* out) {
  if (IsKeyOrSpan(query)) {
    out->push_back(std::move(query));
    return;
  }
  query.children.resize(query.children.size() - query.count + 1);
  for (KeyQuery& child : query.children) AddCoveringKeys(std::move(child), out);
}

}  // namespace

std::size_t KnownPostings::CountBelow(const RowKeyBound& bound) const {
  if (bound.is_end) return keys.size();
  return static_cast<std::size_t>(std::ranges::lower_bound(keys, bound.key) - keys.begin());
}

PostingMerge::PostingMerge(KeyQuery query) : is_exact_(query.exact) {
  root_ = Build(std::move(query));
  if (sources_.size() <= kMergedLists.value()) return;
  Source all;
  for (Source& source : std::exchange(sources_, {}))
    std::ranges::move(source, std::back_inserter(all));
  is_exact_ = is_exact_ && !intersects_;
  intersects_ = false;
  root_ = AddList(std::move(all));
}

PostingMerge::Node PostingMerge::AddList(Source source) {
  sources_.push_back(std::move(source));
  return {.list = sources_.size() - 1};
}

PostingMerge::Node PostingMerge::Build(KeyQuery query) {
  const std::size_t most = kMergedChildren.value();
  if (query.count > 1 && query.children.size() > most) {
    // A row has at least so many of the first children, even if it has all the others.
    const std::size_t dropped = std::min(query.children.size() - most, query.count - 1);
    query.children.resize(query.children.size() - dropped);
    query.count -= dropped;
    is_exact_ = false;
  }
  Source sorted;
  if (IsKeyOrSpan(query)) {
    AddCoveringKeys(std::move(query), &sorted);
    return AddList(std::move(sorted));
  }
  Node out{.count = query.count};
  intersects_ = intersects_ || query.count > 1;
  const bool is_wide = query.children.size() > most;
  for (KeyQuery& child : query.children) {
    if (query.count == 1 && (is_wide || child.kind == KeyQuery::Kind::kSpan)) {
      is_exact_ = is_exact_ && IsKeyOrSpan(child);
      AddCoveringKeys(std::move(child), &sorted);
    } else {
      out.children.push_back(Build(std::move(child)));
    }
  }
  if (!sorted.empty()) out.children.push_back(AddList(std::move(sorted)));
  if (out.children.size() == 1) return std::move(out.children.front());
  return out;
}

// Beyond the bound of its `count`-th child, a row may match although no list has shown it.
const RowKeyBound* PostingMerge::UntilOf(const Node& node, std::span<const KnownPostings> lists) {
  if (node.count == 0) return &lists[node.list].until;
  std::vector<const RowKeyBound*> bounds;
  bounds.reserve(node.children.size());
  for (const Node& child : node.children) bounds.push_back(UntilOf(child, lists));
  const auto nth = bounds.begin() + static_cast<std::ptrdiff_t>(node.count - 1);
  std::ranges::nth_element(bounds, nth, [](const auto* a, const auto* b) { return *a < *b; });
  return *nth;
}

void PostingMerge::AddCandidates(const Node& node, std::span<const KnownPostings> lists,
                                 const RowKeyBound& horizon, std::vector<std::string_view>* out) {
  if (node.count == 0) {
    const KnownPostings& list = lists[node.list];
    const std::span<const std::string> keys = std::span(list.keys).first(list.CountBelow(horizon));
    out->insert(out->end(), keys.begin(), keys.end());
    return;
  }
  const RowKeyBound& until = std::min(horizon, *UntilOf(node, lists));
  std::vector<std::string_view> shown;
  std::vector<const RowKeyBound*> bounds;
  for (const Node& child : node.children) {
    AddCandidates(child, lists, until, &shown);
    bounds.push_back(UntilOf(child, lists));
  }
  std::ranges::sort(shown);
  std::ranges::sort(bounds, [](const auto* a, const auto* b) { return *a < *b; });
  std::size_t unknown = 0;  // children that are not known as far as the current row
  for (std::size_t first = 0, next = 0; first < shown.size(); first = next) {
    while (next < shown.size() && shown[next] == shown[first]) ++next;
    while (unknown < bounds.size() && !bounds[unknown]->IsAbove(shown[first])) ++unknown;
    const std::size_t possible =
        next - first + (COT_SQL_MUTANT(kUnreadKeysAreAbsent) ? 0 : unknown);
    if (possible >= node.count) out->push_back(shown[first]);
  }
}

std::vector<std::string_view> PostingMerge::Candidates(std::span<const KnownPostings> lists,
                                                       const RowKeyBound& horizon) const {
  std::vector<std::string_view> out;
  AddCandidates(root_, lists, horizon, &out);
  return out;
}

}  // namespace coterie::sql
