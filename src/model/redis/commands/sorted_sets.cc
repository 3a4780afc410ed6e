// Of sorted sets, what `types/` does not have.
#include <algorithm>
#include <vector>

#include "model/redis/commands/objects.h"
#include "model/redis/commands/pops.h"
#include "model/redis/commands/scan.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

void ZPop(const Call& call) {
  if (call.size() > 3) return call.SyntaxError();
  const bool one = call.size() == 2;
  const auto count = one ? 1 : ParseInteger(call[2]);
  if (!count) return call.NotInteger();
  if (*count < 0) return call.reply.Error("ERR value is out of range, must be positive");
  if (!call.Expect(call[1], ObjectType::kSortedSet)) return;
  const bool lowest = call.command.id == CommandId::kZpopmin;
  const auto popped = TakeScored(call.objects(), call[1], lowest, *count);
  const bool pairs = !one && call.reply.protocol() >= 3;
  call.reply.Array(pairs ? popped.size() : 2 * popped.size());
  for (const Scored& scored : popped) {
    if (pairs) call.reply.Array(2);
    call.reply.Bulk(scored.member);
    call.reply.Double(scored.score);
  }
}

void ZScan(const Call& call) {
  ScanElements(call, ObjectType::kSortedSet, 2, [&](const Objects::Element& element) {
    call.reply.Bulk(element.first);
    call.reply.Bulk(FormatDouble(DecodeScore(element.second)));
  });
}

}  // namespace

std::vector<Scored> TakeScored(Objects& objects, std::string_view key, bool lowest,
                               std::int64_t count) {
  const auto wanted = static_cast<std::size_t>(std::min(count, objects.Find(key).count));
  std::vector<Scored> taken;
  const auto side = lowest ? KvTransaction::From::kFirst : KvTransaction::From::kLast;
  if (wanted > 0) taken = objects.Scores(key, "", "", wanted, side);
  for (const Scored& scored : taken) objects.RemoveMember(key, scored.member);
  return taken;
}

Handler SortedSetHandler(CommandId id) {
  switch (id) {
    case CommandId::kZpopmin:
    case CommandId::kZpopmax:
      return ZPop;
    case CommandId::kZscan:
      return ZScan;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
