// Many keys at once. They go as any others do, in transactions, and not by one record a shard
// (node/kind/range_removal.h), which takes what nobody looks for any more: who follows the
// keyspace's changes, views among them, is told of each key.
#include "door/admin/removals.h"

#include <fmt/format.h>

#include <utility>

#include "access/grant.h"
#include "door/admin/cluster_json.h"
#include "door/admin/reply.h"
#include "node/route/range_keyspace.h"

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

runtime::Task<net::HttpResponse> RemoveKeys(runtime::World* world, node::Ranges* ranges,
                                            std::string name, std::string body, Instant deadline) {
  if (ranges == nullptr) {
    co_return Refuse(ErrorCode::kUnimplemented, "This node serves no such keyspaces.");
  }
  const auto keys = KeysToRemove(body);
  if (!keys) co_return Refuse(keys.error());
  const Instant enough = world->Now() + (deadline - world->Now()) / 2;
  std::size_t removed = 0;
  node::RemovedPart part{.next = keys->begin};
  while (!part.next.empty() && world->Now() < enough) {
    const std::string from = part.next;
    const auto remove = [&](node::RangeTransaction& transaction) {
      return node::RemoveSome(&transaction, from, keys->end, kRemovedAtOnce, &part);
    };
    auto done = co_await ranges->Run(name, remove, deadline);
    if (!done) {
      if (removed > 0) done.error().outcome = Outcome::kUnknown;
      co_return Refuse(done.error());
    }
    removed += part.records;
  }
  co_return JsonReply(fmt::format("{{\"removed\":{},\"more\":{}}}\n", removed, !part.next.empty()));
}

}  // namespace coterie::door::admin
