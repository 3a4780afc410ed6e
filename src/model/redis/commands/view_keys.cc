// A View as the commands of `types/` see it.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "model/redis/commands/mutants.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/pick.h"
#include "model/redis/commands/view.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

bool VisitOne(const Objects::Element& element, ObjectType type, const KeyView::Visitor& visit) {
  const auto& [name, value] = element;
  return visit({name, value, type == ObjectType::kSortedSet ? DecodeScore(value) : 1});
}

void VisitEach(Objects& objects, std::string_view key, ObjectType type, bool long_values,
               const KeyView::Visitor& visit) {
  constexpr Knob kVisitedPage{"redis.visit_page", 512};
  constexpr Knob kFirstVisitedPage{"redis.visit_first_page", 32};  // a LIMIT may need few
  // On ranges, each page would take round trips.
  std::size_t max = objects.kv().on_store() ? kFirstVisitedPage.value() : 0;
  for (std::optional<std::string> after;; max = std::min(4 * max, kVisitedPage.value())) {
    std::vector<Objects::Element> page = objects.Elements(key, after, max, long_values);
    for (const Objects::Element& element : page) {
      objects.kv().Tick();
      if (!VisitOne(element, type, visit)) return;
    }
    if (max == 0 || page.size() < max) return;
    after = std::move(page.back().first);
  }
}

Result<std::int64_t> Plus(std::optional<std::string_view> text, std::int64_t amount) {
  auto sum = text ? ParseInteger(*text) : 0;
  if (!sum) return Fail(ErrorCode::kNotAnInteger, "it is no counter");
  if (__builtin_add_overflow(*sum, amount, &*sum)) {
    return Fail(ErrorCode::kOverflow, "the sum would leave 64 bits");
  }
  return *sum;
}

}  // namespace

std::size_t View::string_bytes_max() const {
  return chunks_values ? kLongStringBytesMax : kTransactionBytesMax;
}

std::optional<std::string_view> View::StringOf(std::string_view key) {
  const Object& object = Find(key);
  if (object.type != ObjectType::kString) return std::nullopt;
  return object.inline_value;
}

std::size_t View::LengthOf(std::string_view key) {
  const Object& object = Find(key);
  return object.type == ObjectType::kString ? object.length() : 0;
}

void View::Patch(std::string_view key, std::span<const StringPatch> patches) {
  std::string value(BytesOf(key));
  for (const StringPatch& patch : patches) {
    value.resize(std::max(value.size(), patch.offset + patch.bytes.size()));
    value.replace(patch.offset, patch.bytes.size(), patch.bytes);
  }
  PutString(key, std::move(value), ExpiryOf(key));
}

std::optional<std::string> View::FieldOf(std::string_view key, std::string_view field) {
  return objects()->Get(key, field);
}

std::optional<std::size_t> View::FieldLength(std::string_view key, std::string_view field) {
  if (Find(key).count == 0) return std::nullopt;
  return objects()->RecordsOf(key).Length(field);
}

bool View::HasMember(std::string_view key, std::string_view member) {
  return objects()->Contains(key, member);
}

std::optional<double> View::ScoreOf(std::string_view key, std::string_view member) {
  return objects()->Score(key, member);
}

void View::Visit(std::string_view key, ObjectType type, const Visitor& visit) {
  VisitEach(*objects(), key, type, /*long_values=*/true, visit);
}

void View::VisitNames(std::string_view key, ObjectType type, const Visitor& visit) {
  VisitEach(*objects(), key, type, /*long_values=*/false, visit);
}

void View::VisitDrawn(std::string_view key, ObjectType type, std::int64_t count,
                      const Visitor& visit) {
  VisitPicked(*objects(), key, count,
              [&](const Objects::Element& element) { return VisitOne(element, type, visit); });
}

std::int64_t View::RankOf(std::string_view key, const Scored& member, bool reversed) {
  const std::int64_t rank = objects()->Rank(key, member.score, member.member);
  return reversed ? Find(key).count - 1 - rank : rank;
}

bool View::Change(std::string_view, const std::function<void()>& make) {
  make();
  return true;
}

bool View::Delete(std::string_view key) {
  if (TypeOf(key) == ObjectType::kNone) return false;
  Remove(key);
  return true;
}

void View::SetString(std::string_view key, std::string_view value,
                     std::optional<std::uint64_t> expires_at_ms) {
  PutString(key, std::string(value), expires_at_ms ? *expires_at_ms : ExpiryOf(key));
}

bool View::SetField(std::string_view key, std::string_view field, std::string_view value) {
  const bool fresh = objects()->Put(key, ObjectType::kHash, field, value);
  if (!fresh && !COT_ORDERED_MUTANT(kKeepDeadline)) objects()->SetFieldExpiry(key, field, 0);
  return fresh;
}

bool View::AddMember(std::string_view key, std::string_view member) {
  if (HasMember(key, member)) return false;
  objects()->Put(key, ObjectType::kSet, member, "");
  return true;
}

void View::SetScore(std::string_view key, std::string_view member, double score) {
  objects()->PutScore(key, member, score);
}

bool View::RemoveElement(std::string_view key, ObjectType type, std::string_view name) {
  if (type == ObjectType::kSortedSet) return objects()->RemoveMember(key, name);
  return objects()->Remove(key, name);
}

Result<std::int64_t> View::AddToString(std::string_view key, std::int64_t amount) {
  constexpr std::size_t kCounterBytesMax = 20;
  if (LengthOf(key) > kCounterBytesMax) return Plus("", amount);  // fails without reading chunks
  COT_ASSIGN(const std::int64_t sum, Plus(StringOf(key), amount));
  PutString(key, std::to_string(sum), ExpiryOf(key));
  return sum;
}

Result<std::int64_t> View::AddToField(std::string_view key, std::string_view field,
                                      std::int64_t amount) {
  const std::optional<std::string> old = FieldOf(key, field);
  COT_ASSIGN(const std::int64_t sum, Plus(old, amount));
  objects()->Put(key, ObjectType::kHash, field, std::to_string(sum));
  return sum;
}

double View::AddToScore(std::string_view key, std::string_view member, double amount) {
  const auto old = ScoreOf(key, member);
  const double sum = old ? *old + amount : amount;
  SetScore(key, member, sum);
  return sum;
}

}  // namespace coterie::redis::ordered
