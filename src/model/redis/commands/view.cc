#include "model/redis/commands/view.h"

#include <fmt/format.h>

namespace coterie::redis::ordered {

namespace {

void RefuseForeign(const View::Object& object, Reply& reply) {
  reply.Error(coterie::Error{ErrorCode::kForeignRecord, Outcome::kNotApplied,
                             fmt::format("{} bytes", object.length())});
}

}  // namespace

void View::RefuseType(std::string_view key, Reply& reply) {
  const Object& object = Find(key);
  if (object.type == ObjectType::kForeign) return RefuseForeign(object, reply);
  KeyView::RefuseType(key, reply);
}

bool Call::IsOurs(const View::Object& object) const {
  if (object.type != ObjectType::kForeign) return true;
  RefuseForeign(object, reply);
  return false;
}

namespace {

// In a transaction: EXEC forgets what is watched anyway.
void Unwatch(const Call& call) { call.reply.Ok(); }

void OnKeys(const Call& call) { KeyHandlerOf(call.command.id)(call); }

Handler Find(CommandId id) {
  if (KeyHandlerOf(id) != nullptr) return OnKeys;
  if (id == CommandId::kUnwatch) return Unwatch;
  for (const auto family : {StringHandler,       RenameHandler,
                            BitHandler,          BitFieldHandler,
                            HashHandler,         FieldExpiryHandler,
                            SetHandler,          SortedSetHandler,
                            ListHandler,         PopHandler,
                            StreamHandler,       StreamReadHandler,
                            StreamClaimHandler,  StreamGroupHandler,
                            StreamInfoHandler,   GeoHandler,
                            HyperLogLogHandler,  SubsequenceHandler,
                            SortHandler,         SerializedHandler,
                            EncodingHandler,     ScriptHandler,
                            FunctionHandler,     ToolHandler,
                            KeyspaceHandler,     ExpiringStringHandler,
                            StreamDeleteHandler, StreamProducerHandler,
                            ArrayHandler,        ArraySearchHandler}) {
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

}  // namespace coterie::redis::ordered
