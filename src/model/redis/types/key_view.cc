#include "model/redis/types/key_view.h"

#include <fmt/format.h>

#include <vector>

#include "model/redis/types/commands.h"

namespace coterie::redis {

std::string_view ToText(ObjectType type) {
  switch (type) {
    case ObjectType::kNone:
      return "none";
    case ObjectType::kString:
      return "string";
    case ObjectType::kHash:
      return "hash";
    case ObjectType::kSet:
      return "set";
    case ObjectType::kSortedSet:
      return "zset";
    case ObjectType::kList:
      return "list";
    case ObjectType::kStream:
      return "stream";
    case ObjectType::kArray:
      return "array";
    case ObjectType::kForeign:
      return "foreign";
  }
  return "none";
}

void KeyView::RefuseType(std::string_view, Reply& reply) { reply.WrongType(); }

std::vector<Scored> KeyView::CollectMembers(const MemberProducer& produce) {
  std::vector<Scored> members;
  produce([&](std::string_view member, double score) {
    Hold(sizeof(Scored) + member.size());
    members.push_back({std::string(member), score});
  });
  return members;
}

void KeyView::AddMembers(std::string_view key, ObjectType type, std::span<const Scored> members) {
  for (const Scored& one : members) {
    if (type == ObjectType::kSet) {
      AddMember(key, one.member);
    } else {
      SetScore(key, one.member, one.score);
    }
  }
}

std::optional<std::int64_t> KeyView::StoreMembers(std::string_view key, ObjectType type,
                                                  const MemberProducer& produce) {
  const std::vector<Scored> members = CollectMembers(produce);
  const bool changed = Change(key, [&] {
    Delete(key);
    AddMembers(key, type, members);
  });
  return changed ? std::optional(std::ssize(members)) : std::nullopt;
}

void KeyCall::WrongArity() const {
  reply.Error(fmt::format("ERR wrong number of arguments for '{}' command", command.name));
}

KeyHandler KeyHandlerOf(CommandId id) {
  static const auto kHandlers = [] {
    std::vector<KeyHandler> handlers(AllCommands().size());
    for (const auto family :
         {types::ExistenceHandler, types::StringHandler, types::CollectionHandler,
          types::SetAlgebraHandler, types::SortedSetHandler, types::SortedRangeHandler,
          types::SortedAlgebraHandler}) {
      for (const Command& command : AllCommands()) {
        const KeyHandler handler = family(command.id);
        if (handler != nullptr) handlers[static_cast<std::size_t>(command.id)] = handler;
      }
    }
    return handlers;
  }();
  return kHandlers[static_cast<std::size_t>(id)];
}

}  // namespace coterie::redis
