#pragma once

#include <string_view>
#include <vector>

#include "base/ids.h"
#include "coterie/txn.pb.h"
#include "txn/routes.h"

namespace coterie::txn {

/// Whether all keys that `request` is about are in [begin, end); `end` "": there is no end.
bool IsWithin(const Request& request, std::string_view begin, std::string_view end);

/// The first key that a request names; "": none.
std::string_view FirstKeyOf(const Request& request);

/// What of a request concerns one shard.
struct Part {
  ShardId shard;
  Request request;
};
/// `request` as the shards of `routes` can take it: for who had asked a shard that does not have
/// all of its keys any more. Of a span only the part in the first shard.
std::vector<Part> Divide(const Request& request, const Routes& routes);
/// `request`, which names no keys, for each shard of `routes` that has some of `span`: what was
/// locked there is locked wherever the keys were by then.
std::vector<Part> ForAllOf(const Span& span, const Request& request, const Routes& routes);
/// `reply` answers `part` of `whole`: if that is a span, it is to be gone on with behind that part.
void GoOnAfter(const Request& part, const Request& whole, Reply& reply);
/// Adds `reply`, which is DONE, to the replies to the earlier parts of `whole`, and returns the
/// sum.
Reply Combine(const Request& whole, Reply earlier, Reply reply);

}  // namespace coterie::txn
