// Of sets, what `types/` does not have.
#include "model/redis/commands/objects.h"
#include "model/redis/commands/pick.h"
#include "model/redis/commands/scan.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

bool IsSet(const Call& call, std::string_view key) {
  return call.Accepts(call.view.Find(key), ObjectType::kSet);
}

void SPop(const Call& call) {
  if (call.size() > 3) return call.SyntaxError();
  const bool one = call.size() == 2;
  const auto count = one ? 1 : ParseInteger(call[2]);
  if (!count || *count < 0) {
    return call.reply.Error("ERR value is out of range, must be positive");
  }
  if (!IsSet(call, call[1])) return;
  std::vector<std::string> picks;
  VisitPicked(call.objects(), call[1], *count, [&picks](const Objects::Element& element) {
    picks.push_back(element.first);
    return true;
  });
  if (!one) call.reply.Set(picks.size());
  if (one && picks.empty()) return call.reply.Null();
  for (const auto& pick : picks) {
    call.reply.Bulk(pick);
    call.objects().Remove(call[1], pick);
  }
}

void SMove(const Call& call) {
  const bool there = call.view.Find(call[1]).type != ObjectType::kNone;
  if (!there) return call.reply.Integer(0);
  if (!IsSet(call, call[1]) || !IsSet(call, call[2])) return;
  const bool member = call.objects().Get(call[1], call[3]).has_value();
  call.reply.Integer(member ? 1 : 0);
  if (!member || call[1] == call[2]) return;
  call.objects().Remove(call[1], call[3]);
  if (call.objects().Get(call[2], call[3])) return;
  call.objects().Put(call[2], ObjectType::kSet, call[3], "");
}

void SScan(const Call& call) {
  ScanElements(call, ObjectType::kSet, 1,
               [&](const Objects::Element& element) { call.reply.Bulk(element.first); });
}

}  // namespace

Handler SetHandler(CommandId id) {
  switch (id) {
    case CommandId::kSpop:
      return SPop;
    case CommandId::kSmove:
      return SMove;
    case CommandId::kSscan:
      return SScan;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
