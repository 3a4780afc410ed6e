// Many keys at once. They go as any others do, in transactions, and not by one record a shard
// (Ranges::DeleteRange), which takes what nobody looks for any more: who follows the
// keyspace's changes, views among them, is told of each key.
#include "door/admin/removals.h"

#include <utility>

#include "access/grant.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "door/admin/key_operations.h"
#include "node/route/range_keyspace.h"
#include "service/commit/operations.h"

namespace coterie::door::admin {
namespace {

/// Few enough to be done in time on a busy machine.
constexpr std::size_t kRemovedAtOnce = 2000;

}  // namespace

Result<access::Range> KeysToRemove(std::string_view body) {
  COT_ASSIGN(const auto parts, ParseTexts(body));
  const auto prefix = parts.find("prefix");
  if (prefix == parts.end() || parts.size() != 1 || prefix->second.empty()) {
    return Fail(ErrorCode::kInvalidArgument,
                "'prefix' is what the keys begin with, and nothing else is taken. All keys go with "
                "their keyspace.");
  }
  if (prefix->second.front() == '\0') {
    return Fail(ErrorCode::kInvalidArgument,
                "Keys that begin with a zero byte are the cluster's own.");
  }
  return access::Prefix(prefix->second);
}

AsyncResponse RemoveKeys(Call* call) {
  const placement::ClusterMapPtr map = call->parts.control->map();
  const placement::Keyspace* const keyspace = map->Find(call->name());
  if (keyspace != nullptr && IsServedByKeyOperations(keyspace->promise)) {
    const KeysHost host{&call->node.world(), call->parts.directory, call->parts.doors,
                        call->deadline};
    co_return co_await ServeKeys(host, keyspace->promise, /*removes=*/true, call->request);
  }
  COT_CO_ASSIGN(node::Ranges* const ranges, call->ranges());
  COT_CO_ASSIGN(const access::Range keys, KeysToRemove(call->request.body));
  if (!call->BypassesPolicies(call->name())) COT_CO_TRY(node::CheckNotSqlKey(keys.begin));
  const Instant enough = call->Now() + (call->deadline - call->Now()) / 2;
  std::size_t removed = 0;
  node::RemovedPart part{.next = keys.begin};
  while (!part.next.empty() && call->Now() < enough) {
    const std::string from = part.next;
    const auto remove = [&](node::RangeTransaction& transaction) {
      return node::RemoveSome(&transaction, from, keys.end, kRemovedAtOnce, &part);
    };
    auto done = co_await ranges->Run(call->name(), remove, call->deadline);
    if (!done) {
      if (removed > 0) done.error().outcome = Outcome::kUnknown;
      co_return Refuse(done.error());
    }
    removed += part.records;
  }
  co_return JsonReply({{"removed", removed}, {"more", !part.next.empty()}});
}

}  // namespace coterie::door::admin
