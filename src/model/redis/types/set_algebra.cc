// Unions, intersections and differences of sets.
#include <algorithm>
#include <iterator>
#include <vector>

#include "model/redis/reply/text.h"
#include "model/redis/types/commands.h"
#include "model/redis/types/member_merge.h"

namespace coterie::redis::types {
namespace {

using Sets = std::span<const std::string_view>;

bool ExpectSets(const KeyCall& call, Sets sets) {
  return std::ranges::all_of(
      sets, [&](std::string_view key) { return call.Expect(key, ObjectType::kSet); });
}

std::vector<MergeSource> SourcesOf(KeyView& keys, Sets sets) {
  std::vector<MergeSource> sources;
  sources.reserve(sets.size());
  for (const std::string_view key : sets) {
    sources.push_back({.key = key, .size = keys.SizeOf(key, ObjectType::kSet)});
  }
  return sources;
}

void IntersectSets(KeyView& keys, Sets sets, std::int64_t limit, const MergeVisitor& visit) {
  std::vector<MergeSource> sources = SourcesOf(keys, sets);
  std::iter_swap(sources.begin(), std::ranges::min_element(sources, {}, &MergeSource::size));
  VisitIntersection(keys, sources, limit, visit);
}

void SCombine(const KeyCall& call) {
  const CommandId id = call.command.id;
  const bool stores = (call.command.flags & kWrite) != 0;
  const Sets sets = call.words.subspan(stores ? 2 : 1);
  if (!ExpectSets(call, sets)) return;
  const auto produce = [&](const KeyView::MemberSink& add) {
    const auto visit = [&add](std::string_view member, auto) { add(member, 1); };
    if (id == CommandId::kSunion || id == CommandId::kSunionstore) {
      VisitUnion(call.keys, SourcesOf(call.keys, sets), visit);
    } else if (id == CommandId::kSdiff || id == CommandId::kSdiffstore) {
      VisitDifference(call.keys, SourcesOf(call.keys, sets), visit);
    } else {
      IntersectSets(call.keys, sets, 0, visit);
    }
  };
  if (stores) return call.StoreMembers(call[1], ObjectType::kSet, produce);
  const std::vector<Scored> members = call.keys.CollectMembers(produce);
  call.reply.Set(members.size());
  for (const Scored& one : members) {
    call.keys.Tick();
    call.reply.Bulk(one.member);
  }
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
  if (!ExpectSets(call, sets)) return;
  std::int64_t found = 0;
  IntersectSets(call.keys, sets, limit, [&found](auto, auto) { ++found; });
  call.reply.Integer(found);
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
