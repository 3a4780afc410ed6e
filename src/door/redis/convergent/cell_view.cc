#include "door/redis/convergent/cell_view.h"

#include <fmt/format.h>

#include <limits>
#include <utility>

#include "model/redis/reply/reply_limits.h"
#include "model/redis/types/sampling.h"

namespace coterie::door::redis {
namespace {

constexpr std::pair<ObjectType, cells::ObjectType> kTypes[] = {
    {ObjectType::kString, cells::ObjectType::kString},
    {ObjectType::kHash, cells::ObjectType::kHash},
    {ObjectType::kSet, cells::ObjectType::kSet},
    {ObjectType::kSortedSet, cells::ObjectType::kSortedSet},
    {ObjectType::kStream, cells::ObjectType::kStream},
};

}  // namespace

ObjectType CellView::TypeOf(std::string_view key) {
  const cells::ObjectType held = store_.TypeOf(call_.IdOf(key), key);
  for (const auto& [type, of_cells] : kTypes) {
    if (of_cells == held) return type;
  }
  return ObjectType::kNone;
}

std::uint64_t CellView::ExpiryOf(std::string_view key) {
  return store_.ExpiresAt(call_.IdOf(key), key).value_or(0);
}

std::optional<std::string_view> CellView::StringOf(std::string_view key) {
  return store_.ViewString(call_.IdOf(key), key, scratch_);
}

std::int64_t CellView::SizeOf(std::string_view key, ObjectType type) {
  for (const auto& [asked, of_cells] : kTypes) {
    if (asked == type)
      return static_cast<std::int64_t>(store_.Size(call_.IdOf(key), key, of_cells));
  }
  return 0;
}

std::optional<std::string> CellView::FieldOf(std::string_view key, std::string_view field) {
  return store_.HashGet(call_.IdOf(key), key, field);
}

bool CellView::HasMember(std::string_view key, std::string_view member) {
  return store_.SetContains(call_.IdOf(key), key, member);
}

std::optional<double> CellView::ScoreOf(std::string_view key, std::string_view member) {
  return store_.Score(call_.IdOf(key), key, member);
}

bool CellView::over_budget() const { return charged_bytes_ > kWorkingBytesMax; }

bool CellView::Charge(const Element& element) {
  constexpr std::size_t kOverheadBytes = 64;
  charged_bytes_ += kOverheadBytes + element.name.size() + element.value.size();
  return !over_budget();
}

void CellView::Visit(std::string_view key, ObjectType type, const Visitor& visit) {
  const auto charged = [&](const Element& element) { return Charge(element) && visit(element); };
  if (type == ObjectType::kSortedSet) return VisitWithin(key, {}, std::ref(charged));
  const auto each = [&](std::string_view name, std::string_view value = {}) {
    return charged({name, value});
  };
  if (type == ObjectType::kHash) return store_.VisitHash(call_.IdOf(key), key, {}, each);
  store_.VisitSet(call_.IdOf(key), key, {}, each);
}

std::optional<std::string> CellView::DrawName(std::string_view key, ObjectType type) {
  constexpr std::size_t kNamesPerScan = 1000;
  const ShardId shard = call_.IdOf(key);
  const cells::ObjectType held = store_.TypeOf(shard, key);
  const auto read = [&](std::optional<std::string_view> after, std::size_t max) {
    return store_.ElementNames(shard, key, held, after.value_or(""), max);
  };
  const std::string name = fmt::format("{}/{}", shard.value, key);
  const auto size = static_cast<std::size_t>(SizeOf(key, type));
  if (const auto known = call_.sample_indexes.Find(name, size, now_ms())) {
    if (auto drawn = known->Draw(call_.world.random(), read)) return drawn;
  }
  const auto index = call_.sample_indexes.Begin(name, now_ms());
  while (!index->complete) {
    const std::vector<std::string> names = read(index->last(), kNamesPerScan);
    for (const std::string& one : names) index->Append(one);
    index->complete = names.size() < kNamesPerScan;
  }
  return index->Draw(call_.world.random(), read);
}

void CellView::VisitDrawn(std::string_view key, ObjectType type, std::int64_t count,
                          const Visitor& visit) {
  std::optional<std::vector<std::string>> names;
  if (PrefersSingleDraws(SizeOf(key, type), count))
    names = DrawEach(count, [&] { return DrawName(key, type); });
  if (names) {
    for (const std::string& name : *names) {
      const std::string value = FieldOf(key, name).value_or("");
      if (!visit({name, value, ScoreOf(key, name).value_or(0)})) break;
    }
    return;
  }
  struct Kept {
    std::string name, value;
    double score = 0;
  };
  std::vector<Kept> all;
  Visit(key, type, [&](const Element& element) {
    all.push_back({std::string(element.name), std::string(element.value), element.score});
    return true;
  });
  VisitSample(all, count, call_.world.random(),
              [&](const Kept& drawn) { return visit({drawn.name, drawn.value, drawn.score}); });
}

void CellView::VisitWithin(std::string_view key, const SortedRange& range, const Visitor& visit) {
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  const bool by_score = range.by == SortedRange::By::kScore;
  double from = range.reversed ? kInfinity : -kInfinity;
  if (by_score) from = range.reversed ? range.max_score.score : range.min_score.score;
  const auto each = [&](std::string_view member, double score) {
    const bool above = range.IsAboveMin(member, score), below = range.IsBelowMax(member, score);
    if (above && below) return visit({.name = member, .score = score});
    return !by_score || (range.reversed ? above : below);  // no score comes back
  };
  store_.VisitSortedSet(call_.IdOf(key), key, from, range.reversed, std::ref(each));
}

std::int64_t CellView::RankOf(std::string_view key, const Scored& member, bool reversed) {
  std::int64_t rank = 0;
  VisitWithin(key, {.reversed = reversed}, [&](const Element& other) {
    if (other.name == member.member) return false;
    ++rank;
    return true;
  });
  return rank;
}

std::vector<Scored> CellView::Within(std::string_view key, const SortedRange& range) {
  std::vector<Scored> found;
  std::int64_t passed = 0;
  VisitWithin(key, range, [&](const Element& member) {
    if (passed++ < range.offset) return true;
    found.push_back({std::string(member.name), member.score});
    return Charge(member) && std::ssize(found) != range.limit;
  });
  return found;
}

std::int64_t CellView::CountWithin(std::string_view key, const SortedRange& range) {
  std::int64_t count = 0;
  VisitWithin(key, range, [&](const Element&) { return ++count, true; });
  return count;
}

bool CellView::IsSingle(std::string_view key) {
  if (call_.context.keyspace->promise.conflict != keyspace::Conflict::kSiblings) return true;
  const std::size_t values = store_.GetSiblings(call_.IdOf(key), key).values.size();
  if (values < 2) return true;
  call_.reply.Error(
      fmt::format("SIBLINGS the key has {} concurrent values: COTERIE SIBLINGS <key> "
                  "shows them, COTERIE RESOLVE <key> <context> <value> replaces them",
                  values));
  return false;
}

bool CellView::MayDecide(std::string_view option) {
  call_.RefuseOption(
      option,
      "decides by what is there, and another replica may decide otherwise at the same time");
  return false;
}

bool CellView::Change(std::string_view key, const std::function<void()>& make) {
  if (over_budget()) return false;
  return call_.Write(key, [&](cells::Edit& edit) {
    edit_ = &edit;
    make();
    edit_ = nullptr;
  });
}

void CellView::SetExpiry(std::string_view key, std::uint64_t expires_at_ms) {
  if (expires_at_ms == 0) {
    edit_->SetExpiry(key, std::nullopt);
  } else if (expires_at_ms > store_.wall_ms()) {
    edit_->SetExpiry(key, expires_at_ms);
  } else {
    edit_->RemoveKey(key);
  }
}

void CellView::SetString(std::string_view key, std::string_view value,
                         std::optional<std::uint64_t> expires_at_ms) {
  edit_->SetString(key, value, /*keep_expiry=*/!expires_at_ms);
  if (expires_at_ms.value_or(0) != 0) SetExpiry(key, *expires_at_ms);
}

bool CellView::RemoveElement(std::string_view key, ObjectType type, std::string_view name) {
  if (type == ObjectType::kHash) return edit_->HashRemove(key, name);
  if (type == ObjectType::kSet) return edit_->SetRemove(key, name);
  return edit_->SortedSetRemove(key, name);
}

}  // namespace coterie::door::redis
