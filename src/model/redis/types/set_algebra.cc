// Unions, intersections and differences of sets.
#include <algorithm>
#include <iterator>
#include <set>
#include <string>

#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"

namespace coterie::redis::types {
namespace {

using Sets = std::span<const std::string_view>;
using Members = std::vector<std::string>;

bool ExpectSets(const KeyCall& call, Sets sets) {
  return std::ranges::all_of(
      sets, [&](std::string_view key) { return call.Expect(key, ObjectType::kSet); });
}

Members Union(KeyView& keys, Sets sets) {
  std::set<std::string, std::less<>> all;
  for (const std::string_view key : sets) {
    keys.Visit(key, ObjectType::kSet, [&](const KeyView::Element& member) {
      all.emplace(member.name);
      return true;
    });
  }
  return {all.begin(), all.end()};
}

/// At most `max` (0: all).
Members Intersection(KeyView& keys, Sets sets, std::int64_t max) {
  const std::string_view smallest = *std::ranges::min_element(
      sets, {}, [&](std::string_view key) { return keys.SizeOf(key, ObjectType::kSet); });
  Members found;
  keys.Visit(smallest, ObjectType::kSet, [&](const KeyView::Element& member) {
    const bool everywhere = std::ranges::all_of(sets, [&](std::string_view key) {
      return key == smallest || keys.HasMember(key, member.name);
    });
    if (everywhere) found.emplace_back(member.name);
    return max == 0 || std::ssize(found) < max;
  });
  return found;
}

// With several other sets, each costs at most its own size.
Members Difference(KeyView& keys, Sets sets) {
  Members first = Union(keys, sets.first(1));
  std::set<std::string, std::less<>> left(std::make_move_iterator(first.begin()),
                                          std::make_move_iterator(first.end()));
  for (const std::string_view key : sets.subspan(1)) {
    if (sets.size() == 2 || keys.SizeOf(key, ObjectType::kSet) >= std::ssize(left)) {
      std::erase_if(left, [&](const std::string& member) { return keys.HasMember(key, member); });
      continue;
    }
    keys.Visit(key, ObjectType::kSet, [&left](const KeyView::Element& member) {
      if (const auto found = left.find(member.name); found != left.end()) left.erase(found);
      return true;
    });
  }
  return {left.begin(), left.end()};
}

void SCombine(const KeyCall& call) {
  const CommandId id = call.command.id;
  const bool stores = (call.command.flags & kWrite) != 0;
  const Sets sets = call.words.subspan(stores ? 2 : 1);
  if (!ExpectSets(call, sets)) return;
  const Members members =
      id == CommandId::kSunion || id == CommandId::kSunionstore ? Union(call.keys, sets)
      : id == CommandId::kSdiff || id == CommandId::kSdiffstore ? Difference(call.keys, sets)
                                                                : Intersection(call.keys, sets, 0);
  if (!stores) {
    call.reply.Set(members.size());
    for (const std::string& member : members) call.reply.Bulk(member);
    return;
  }
  const auto make = [&] {
    call.keys.Delete(call[1]);
    for (const std::string& member : members) call.keys.AddMember(call[1], member);
  };
  if (call.Change(make)) call.reply.Integer(std::ssize(members));
}

void SInterCard(const KeyCall& call) {
  const auto count = ParseInteger(call[1]);
  if (!count || *count <= 0) return call.reply.Error("ERR numkeys should be greater than 0");
  if (*count > std::ssize(call.words) - 2) {
    return call.reply.Error("ERR Number of keys can't be greater than number of args");
  }
  const Sets sets = call.words.subspan(2, static_cast<std::size_t>(*count));
  std::int64_t limit = 0;
  for (std::size_t i = 2 + sets.size(); i < call.size(); i += 2) {
    if (!IsWord(call[i], "limit") || i + 1 == call.size()) return call.SyntaxError();
    const auto number = ParseInteger(call[i + 1]);
    if (!number || *number < 0) return call.reply.Error("ERR LIMIT can't be negative");
    limit = *number;
  }
  if (ExpectSets(call, sets)) call.reply.Integer(std::ssize(Intersection(call.keys, sets, limit)));
}

}  // namespace

KeyHandler SetAlgebraHandler(CommandId id) {
  switch (id) {
    case CommandId::kSunion:
    case CommandId::kSinter:
    case CommandId::kSdiff:
    case CommandId::kSunionstore:
    case CommandId::kSinterstore:
    case CommandId::kSdiffstore:
      return SCombine;
    case CommandId::kSintercard:
      return SInterCard;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::types
