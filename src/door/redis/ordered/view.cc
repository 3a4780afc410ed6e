#include "door/redis/ordered/view.h"

#include <fmt/format.h>

namespace coterie::door::redis::ordered {

void Call::WrongArity() const {
  reply.Error(fmt::format("ERR wrong number of arguments for '{}' command", command.name));
}

bool Call::IsOurs(const View::Object& object) const {
  if (object.type != ObjectType::kForeign) return true;
  reply.Error(coterie::Error{ErrorCode::kForeignRecord, Outcome::kNotApplied,
                             fmt::format("{} bytes", object.value.size())});
  return false;
}

namespace {

// In a transaction: EXEC forgets what is watched anyway.
void Unwatch(const Call& call) { call.reply.Ok(); }

Handler Find(CommandId id) {
  if (id == CommandId::kUnwatch) return Unwatch;
  for (const auto family :
       {StringHandler,        KeyHandler,         BitHandler,         BitFieldHandler,
        HashHandler,          FieldExpiryHandler, SetHandler,         SortedSetHandler,
        SortedRangeHandler,   ListHandler,        PopHandler,         StreamHandler,
        StreamReadHandler,    StreamClaimHandler, StreamGroupHandler, StreamInfoHandler,
        SortedAlgebraHandler, GeoHandler,         HyperLogLogHandler, SubsequenceHandler,
        SortHandler,          SerializedHandler,  EncodingHandler,    ScriptHandler,
        FunctionHandler,      ToolHandler,        KeyspaceHandler}) {
    const Handler handler = family(id);
    if (handler != nullptr) return handler;
  }
  return nullptr;
}

}  // namespace

Handler HandlerOf(CommandId id) {
  static const std::vector<Handler> kHandlers = [] {
    std::vector<Handler> handlers;
    for (const Command& command : AllCommands()) handlers.push_back(Find(command.id));
    return handlers;
  }();
  return kHandlers[static_cast<std::size_t>(id)];
}

}  // namespace coterie::door::redis::ordered
