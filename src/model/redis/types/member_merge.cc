#include "model/redis/types/member_merge.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

namespace coterie::redis::types {
namespace {

/// A lookup costs about as much as passing this many members in a scan.
constexpr std::int64_t kScannedPerLookup = 8;

/// Passes the members of one source in the order of their bytes.
class MemberCursor {
 public:
  MemberCursor(KeyView& keys, const MergeSource& source)
      : source_(&source), pages_(keys.ReadByName(source.key, source.type)) {
    if (pages_) {
      page_ = pages_();
      return;
    }
    keys.Visit(source.key, source.type, [this](const KeyView::Element& element) {
      page_.push_back({std::string(element.name), element.score});
      return true;
    });
    if (std::ranges::is_sorted(page_, {}, &Scored::member)) return;
    std::ranges::sort(page_, [&keys](const Scored& a, const Scored& b) {
      keys.Tick();
      return a.member < b.member;
    });
  }

  bool done() const { return at_ == page_.size(); }
  std::string_view member() const { return page_[at_].member; }
  Occurrence occurrence() const { return {source_, page_[at_].score}; }
  void Next() {
    if (++at_ < page_.size() || !pages_) return;
    page_ = pages_();
    at_ = 0;
  }

 private:
  const MergeSource* source_;
  KeyView::MemberPages pages_;
  std::vector<Scored> page_;
  std::size_t at_ = 0;
};

/// Passes the members of several sources of one span: by their bytes, then by source.
class MergedCursor {
 public:
  void Add(KeyView& keys, const MergeSource& source) {
    heap_.emplace_back(keys, source);
    SettleLast();
  }
  bool done() const { return heap_.empty(); }
  const MemberCursor& first() const { return heap_.front(); }
  void Next() {
    std::ranges::pop_heap(heap_, IsLater);
    heap_.back().Next();
    SettleLast();
  }
  /// Skips the members in front of `member`, and returns whether that is the next one.
  bool Seek(std::string_view member) {
    while (!done() && first().member() < member) Next();
    return !done() && first().member() == member;
  }

 private:
  static bool IsLater(const MemberCursor& a, const MemberCursor& b) {
    const int order = a.member().compare(b.member());
    return order != 0 ? order > 0 : a.occurrence().source > b.occurrence().source;
  }
  void SettleLast() {
    if (heap_.back().done()) return heap_.pop_back();
    std::ranges::push_heap(heap_, IsLater);
  }

  std::vector<MemberCursor> heap_;
};

std::optional<double> LookUpMember(KeyView& keys, const MergeSource& source,
                                   std::string_view member) {
  if (source.type != ObjectType::kSet) return keys.ScoreOf(source.key, member);
  return keys.HasMember(source.key, member) ? std::optional(1.0) : std::nullopt;
}

bool ScanBeatsLookups(KeyView& keys, const MergeSource& source, std::int64_t lookups) {
  return source.size / kScannedPerLookup < lookups && keys.ReadByName(source.key, source.type);
}

}  // namespace

void VisitUnion(KeyView& keys, MergeSources sources, const MergeVisitor& visit) {
  MergedCursor all;
  for (const MergeSource& source : sources) all.Add(keys, source);
  std::vector<Occurrence> found;
  for (std::string member; !all.done(); found.clear()) {
    member = all.first().member();
    for (; !all.done() && all.first().member() == member; all.Next()) {
      found.push_back(all.first().occurrence());
    }
    keys.Tick();
    visit(member, found);
  }
}

void VisitIntersection(KeyView& keys, MergeSources sources, std::int64_t limit,
                       const MergeVisitor& visit) {
  const MergeSource& first = sources.front();
  if (first.size == 0) return;
  const std::int64_t lookups = limit == 0 ? first.size : std::min(limit, first.size);
  std::vector<std::optional<MergedCursor>> scans(sources.size());
  bool merges = false;
  for (std::size_t i = 1; i < sources.size(); ++i) {
    if (!ScanBeatsLookups(keys, sources[i], lookups)) continue;
    scans[i].emplace().Add(keys, sources[i]);
    merges = true;
  }
  std::vector<Occurrence> found;
  std::int64_t visited = 0;
  const auto take = [&](const KeyView::Element& member) {
    keys.Tick();
    found = {{&first, member.score}};
    for (std::size_t i = 1; i < sources.size(); ++i) {
      if (scans[i] && !scans[i]->Seek(member.name)) return !scans[i]->done();
      const auto score = scans[i] ? scans[i]->first().occurrence().score
                                  : LookUpMember(keys, sources[i], member.name);
      if (!score) return true;
      found.push_back({&sources[i], *score});
    }
    visit(member.name, found);
    return ++visited != limit;
  };
  // A cursor without pages would read the whole source, whatever the limit.
  if (limit != 0 && !merges) return keys.Visit(first.key, first.type, take);
  MemberCursor at(keys, first);
  while (!at.done() && take({.name = at.member(), .score = at.occurrence().score})) at.Next();
}

void VisitDifference(KeyView& keys, MergeSources sources, const MergeVisitor& visit) {
  const MergeSource& first = sources.front();
  const MergeSources others = sources.subspan(1);
  if (first.size == 0 || std::ranges::count(others, first.key, &MergeSource::key) > 0) return;
  MergedCursor scanned;
  std::vector<const MergeSource*> looked_up;
  for (const MergeSource& other : others) {
    // With several other sets, each costs at most its own size.
    if ((others.size() > 1 && other.size < first.size) ||
        ScanBeatsLookups(keys, other, first.size)) {
      scanned.Add(keys, other);
    } else {
      looked_up.push_back(&other);
    }
  }
  for (MemberCursor at(keys, first); !at.done(); at.Next()) {
    keys.Tick();
    const auto has_it = [&](const MergeSource* other) {
      return LookUpMember(keys, *other, at.member()).has_value();
    };
    if (scanned.Seek(at.member()) || std::ranges::any_of(looked_up, has_it)) continue;
    const Occurrence only = at.occurrence();
    visit(at.member(), {&only, 1});
  }
}

}  // namespace coterie::redis::types
