#include "txn/parts.h"

#include <algorithm>
#include <map>
#include <string>

#include "txn/fixed_time.h"
#include "txn/mutants.h"
#include "txn/range_removal.h"
#include "txn/sorted_block.h"

namespace coterie::txn {

namespace {

const Span* SpanOf(const Request& request) {
  if (request.has_read()) return &request.read().span();
  if (request.has_ingest()) return &request.ingest().span();
  if (request.write().has_block_span()) return &request.write().block_span();
  if (request.has_delete_span()) return &request.delete_span().span();
  return request.has_refresh() ? &request.refresh().span() : nullptr;
}

/// Whose record it is about; null: none.
const Owner* OwnerOf(const Request& request) {
  switch (request.ask_case()) {
    case Request::kCommit:
      return &request.commit().owner();
    case Request::kBeat:
      return &request.beat().owner();
    case Request::kPush:
      return &request.push().owner();
    case Request::kForget:
      return &request.forget().owner();
    default:
      return nullptr;
  }
}

Part FirstPartOfSpan(const Request& request, const Span& whole, const Routes& routes) {
  Part first{{}, request};
  const bool reverse = request.read().reverse();
  Span& span = request.has_read()          ? *first.request.mutable_read()->mutable_span()
               : request.has_delete_span() ? *first.request.mutable_delete_span()->mutable_span()
                                           : *first.request.mutable_refresh()->mutable_span();
  if (reverse) {
    span.set_begin(std::max(whole.begin(), routes.BeginBefore(whole.end())));
  } else {
    span.set_end(std::string(FirstEnd(whole.end(), routes.EndOf(whole.begin()))));
  }
  first.shard = routes.ShardOf(span.begin());
  // What one leader has seen says nothing about another's clock.
  if (request.read().seen() > kNoUncertainty) first.request.mutable_read()->set_seen(0);
  return first;
}

/// In key order, so that the intent on a block's last key proves that all of it is stored.
std::vector<Part> PartsOfBlock(const Request& request, const Routes& routes) {
  Request head = request;
  head.mutable_write()->clear_block();
  std::vector<Part> parts;
  BlockReader reader(request.write().block());
  for (bool more = reader.Next(); more;) {
    parts.push_back({routes.ShardOf(reader.key()), head});
    Write& write = *parts.back().request.mutable_write();
    write.mutable_block_span()->set_begin(std::string(reader.key()));
    std::string& last = *write.mutable_block_span()->mutable_end();
    const std::string end = routes.EndOf(reader.key());
    BlockBuilder block;
    for (; more && (end.empty() || reader.key() < end); more = reader.Next()) {
      block.Add(reader.key(), reader.value());
      last = reader.key();
    }
    last.push_back('\0');
    write.set_block(block.Take());
  }
  return parts;
}

}  // namespace

bool IsWithin(const Request& request, std::string_view begin, std::string_view end) {
  const auto has = [&](std::string_view key) { return key >= begin && (end.empty() || key < end); };
  if (const Span* span = SpanOf(request)) {
    return span->begin() >= begin && FirstEnd(span->end(), end) == span->end();
  }
  if (const Owner* owner = OwnerOf(request)) {
    return has(owner->anchor()) && std::ranges::all_of(request.commit().keys(), has);
  }
  const auto has_key = [&](const auto& item) { return has(item.key()); };
  if (request.has_resolve()) return std::ranges::all_of(request.resolve().keys(), has);
  if (request.has_lock()) return std::ranges::all_of(request.lock().keys(), has);
  if (request.has_prove()) return std::ranges::all_of(request.prove().keys(), has);
  if (request.has_check()) return std::ranges::all_of(request.check().keys(), has_key);
  const Write& write = request.write();
  if (const auto removed = RemovedBy(write)) {
    return has(removed->begin()) && FirstEnd(removed->end(), end) == removed->end();
  }
  return std::ranges::all_of(write.mutations(), has_key) &&
         std::ranges::all_of(write.locked(), has_key) &&
         std::ranges::all_of(write.read(), [&](const Span& span) {
           return span.begin() >= begin && FirstEnd(span.end(), end) == span.end();
         });
}

std::string_view FirstKeyOf(const Request& request) {
  if (const Span* span = SpanOf(request)) return span->begin();
  if (const Owner* owner = OwnerOf(request)) return owner->anchor();
  if (!request.resolve().keys().empty()) return request.resolve().keys(0);
  if (!request.lock().keys().empty()) return request.lock().keys(0);
  if (!request.prove().keys().empty()) return request.prove().keys(0);
  if (!request.check().keys().empty()) return request.check().keys(0).key();
  return request.write().mutations().empty() ? std::string_view()
                                             : request.write().mutations(0).key();
}

std::vector<Part> Divide(const Request& request, const Routes& routes) {
  if (const Owner* owner = OwnerOf(request)) {
    Part only{routes.ShardOf(owner->anchor()), request};
    if (request.has_commit()) {  // the rest of its intents is seen to later
      auto& keys = *only.request.mutable_commit()->mutable_keys();
      const std::string end = routes.EndOf(owner->anchor());
      const auto outside = end.empty() ? keys.end() : std::ranges::lower_bound(keys, end);
      keys.erase(outside, keys.end());
    }
    return {std::move(only)};
  }
  if (request.write().has_block_span()) return PartsOfBlock(request, routes);
  if (const Span* whole = SpanOf(request)) return {FirstPartOfSpan(request, *whole, routes)};
  Request without = request;
  if (request.has_write()) {
    without.mutable_write()->clear_mutations();
    without.mutable_write()->clear_locked();
    without.mutable_write()->clear_read();
    without.mutable_write()->clear_read_at();  // who asks looks again itself, then
  }
  if (request.has_resolve()) without.mutable_resolve()->clear_keys();
  if (request.has_lock()) without.mutable_lock()->clear_keys();
  if (request.has_check()) without.mutable_check()->clear_keys();
  if (request.has_prove()) without.mutable_prove()->clear_keys();
  std::map<ShardId, Request> parts;
  const auto part_of = [&](std::string_view key) -> Request& {
    return parts.try_emplace(routes.ShardOf(key), without).first->second;
  };
  for (const Mutation& mutation : request.write().mutations()) {
    *part_of(mutation.key()).mutable_write()->add_mutations() = mutation;
  }
  for (const std::string& key : request.resolve().keys()) {
    part_of(key).mutable_resolve()->add_keys(key);
  }
  for (const Item& item : request.write().locked()) {
    *part_of(item.key()).mutable_write()->add_locked() = item;
  }
  for (const std::string& key : request.lock().keys()) {
    part_of(key).mutable_lock()->add_keys(key);
  }
  for (const Item& item : request.check().keys()) {
    *part_of(item.key()).mutable_check()->add_keys() = item;
  }
  for (const std::string& key : request.prove().keys()) {
    part_of(key).mutable_prove()->add_keys(key);
  }
  // The record goes where its key is.
  const ShardId anchor = routes.ShardOf(request.write().owner().anchor());
  for (auto& [shard, part] : parts) {
    if (!part.has_write() || shard == anchor) continue;
    part.mutable_write()->clear_staged_at();
    part.mutable_write()->clear_promised();
  }
  std::vector<Part> divided;
  for (auto& [shard, part] : parts) divided.push_back({shard, std::move(part)});
  return divided;
}

std::vector<Part> ForAllOf(const Span& span, const Request& request, const Routes& routes) {
  std::vector<Part> parts;
  for (std::string from = span.begin();;) {
    parts.push_back({routes.ShardOf(from), request});
    from = routes.EndOf(from);
    const bool last = FirstEnd(from, span.end()) == span.end();
    if (last || COT_TXN_MUTANT(kUnlockOneSide)) return parts;
  }
}

void GoOnAfter(const Request& part, const Request& whole, Reply& reply) {
  const int committed = part.commit().keys_size();
  if (committed < whole.commit().keys_size()) reply.set_next(whole.commit().keys(committed));
  const Span* const read = SpanOf(part);
  if (read == nullptr || part.has_write()) return;
  const bool done = reply.result() == Reply::DONE && reply.next().empty();
  const bool reverse = whole.read().reverse();
  const std::string& reached = reverse ? read->begin() : read->end();
  const std::string& wanted = reverse ? SpanOf(whole)->begin() : SpanOf(whole)->end();
  if (done && reached != wanted) reply.set_next(reached);
  reply.clear_seen();
}

Reply Combine(const Request& whole, Reply earlier, Reply reply) {
  reply.set_at(std::max(earlier.at(), reply.at()));
  if (earlier.unchecked()) reply.set_unchecked(true);
  if (whole.has_lock()) {
    earlier.mutable_keys()->MergeFrom(reply.keys());
    reply.mutable_keys()->Swap(earlier.mutable_keys());
    reply.mutable_departures()->MergeFrom(earlier.departures());
  }
  earlier.mutable_items()->MergeFrom(reply.items());
  reply.mutable_items()->Swap(earlier.mutable_items());
  return reply;
}

}  // namespace coterie::txn
