#include "backup/surviving_ranges.h"

#include <algorithm>
#include <tuple>

#include "txn/commit_marker.h"

namespace coterie::cli {
namespace {

/// An `end` of "" is behind all keys.
bool IsBeforeEnd(const std::string& key, const std::string& end) {
  return end.empty() || key < end;
}

txn::Request SpanRequest(const std::string& begin, const std::string& end) {
  txn::Request request;
  request.mutable_read()->mutable_span()->set_begin(begin);
  request.mutable_read()->mutable_span()->set_end(end);
  return request;
}

}  // namespace

SurvivingRanges::SurvivingRanges(std::vector<Replica> replicas) : replicas_(std::move(replicas)) {
  for (Replica& replica : replicas_) {
    std::ignore = Send(replica, txn::Request());
    replica.changed = false;
  }
}

std::optional<txn::Reply> SurvivingRanges::Send(Replica& replica, const txn::Request& request) {
  Result<txn::Reply> reply = replica.call(request);
  if (!reply) {
    replica.failure = std::move(reply.error());
    return std::nullopt;
  }
  const txn::ShardMeta& meta = reply->absorbed().last();
  replica.changed = replica.changed || meta.index() != replica.meta.index();
  replica.meta = meta;
  if (reply->result() != txn::Reply::DONE) return std::nullopt;
  return std::move(*reply);
}

// Replicas of different shards overlap if one has missed a split or a merge. The one with the newer
// bounds got the keys from the other; a merge gives both the same version, and freezes the source.
std::vector<SurvivingRanges::Replica*> SurvivingRanges::ReplicasOf(const std::string& key) {
  std::vector<Replica*> found;
  for (Replica& replica : replicas_) {
    if (!replica.failure && replica.meta.begin() <= key && IsBeforeEnd(key, replica.meta.end()))
      found.push_back(&replica);
  }
  std::ranges::sort(found, std::greater(), [](const Replica* replica) {
    return std::tuple(replica->meta.map(), !replica->meta.frozen(), replica->meta.index());
  });
  return found;
}

std::string SurvivingRanges::NextBound(const std::string& key, const std::string& end) const {
  std::string next = end;
  for (const Replica& replica : replicas_) {
    for (const std::string* bound : {&replica.meta.begin(), &replica.meta.end()}) {
      if (*bound > key && IsBeforeEnd(*bound, next)) next = *bound;
    }
  }
  return next;
}

Status SurvivingRanges::Scan(std::string begin, const std::string& end, const Visit& visit) {
  for (;;) {
    std::string next = NextBound(begin, end);
    const std::vector<Replica*> replicas = ReplicasOf(begin);
    if (replicas.empty()) {
      missing_.emplace_back(begin, next);
    } else {
      const std::optional<txn::Reply> page = Send(*replicas.front(), SpanRequest(begin, next));
      if (!page) continue;
      replicas.front()->used = true;
      COT_TRY(VisitPage(*page, visit));
      if (!page->next().empty()) next = page->next();
    }
    if (next == end) return Ok();
    begin = std::move(next);
  }
}

Status SurvivingRanges::VisitPage(const txn::Reply& page, const Visit& visit) {
  std::map<std::string_view, txn::Item> rows;
  for (const txn::Item& item : page.items()) {
    if (!IsBeforeEnd(item.key(), page.next())) continue;
    if (!item.own()) {
      rows[item.key()] = item;
      continue;
    }
    txn::Intent intent;
    if (!intent.ParseFromString(item.value()))
      return Fail(ErrorCode::kCorruptState, "ranges: intent");
    const Transaction& transaction = TransactionOf(item.key(), intent.owner());
    // A shard discards a flush that arrives after the commit (model/ranges/applier.cc).
    const bool late = intent.sequence() != 0 && intent.at() > transaction.at;
    if (transaction.state != txn::COMMITTED || late || intent.undone()) continue;
    txn::Item& row = rows[item.key()];
    if (row.since() > transaction.at) continue;
    row.set_key(item.key());
    row.set_value(intent.value());
    row.set_absent(intent.removed());
  }
  for (const auto& [key, row] : rows) {
    if (!row.absent()) COT_TRY(visit(row.key(), row.value()));
  }
  return Ok();
}

const SurvivingRanges::Transaction& SurvivingRanges::TransactionOf(const std::string& key,
                                                                   const txn::Owner& owner) {
  const auto [found, added] = transactions_.try_emplace({owner.id().began(), owner.id().number()});
  Transaction& transaction = found->second;
  if (added) {
    transaction.owner = owner;
    transaction.first_key = key;
    Decide(transaction);
  }
  transaction.first_key = std::min(transaction.first_key, key);
  transaction.last_key = std::max(transaction.last_key, key);
  return transaction;
}

// A missing record proves nothing: its replica may lag, or have removed it after the commit. So a
// replica that is not the furthest may know more.
void SurvivingRanges::Decide(Transaction& transaction) {
  txn::Request request;
  *request.mutable_push()->mutable_owner() = transaction.owner;
  std::optional<txn::Reply> staged;
  for (Replica* const replica : ReplicasOf(transaction.owner.anchor())) {
    std::optional<txn::Reply> record = Send(*replica, request);
    if (!record || record->state() == txn::PENDING) continue;
    if (record->state() != txn::STAGED) {
      transaction.state = record->state();
      transaction.at = record->at();
      return;
    }
    if (!staged) staged = std::move(record);
  }
  if (!staged) return;
  for (const std::string& key : staged->keys()) {
    const txn::Id& id = transaction.owner.id();
    if (!HasIntent(key, id, staged->at()) && !HasCommitMarker(key, id)) return;
  }
  transaction.state = txn::COMMITTED;
  transaction.at = staged->at();
}

bool SurvivingRanges::HasCommitMarker(const std::string& key, const txn::Id& id) {
  txn::Request request;
  *request.mutable_push()->mutable_owner() = txn::CommitMarkerOf(key, id);
  return std::ranges::any_of(ReplicasOf(key), [&](Replica* replica) {
    const std::optional<txn::Reply> marker = Send(*replica, request);
    return marker && marker->state() == txn::COMMITTED;
  });
}

bool SurvivingRanges::HasIntent(const std::string& key, const txn::Id& id, std::uint64_t at) {
  const std::vector<Replica*> replicas = ReplicasOf(key);
  if (replicas.empty()) return false;
  const std::optional<txn::Reply> page = Send(*replicas.front(), SpanRequest(key, key + '\0'));
  return page && std::ranges::any_of(page->items(), [&](const txn::Item& item) {
           txn::Intent intent;
           return item.own() && intent.ParseFromString(item.value()) && intent.at() <= at &&
                  intent.owner().id().began() == id.began() &&
                  intent.owner().id().number() == id.number();
         });
}

std::vector<std::pair<std::string, std::string>> SurvivingRanges::missing() const {
  auto spans = missing_;
  std::ranges::sort(spans);
  std::vector<std::pair<std::string, std::string>> joined;
  for (auto& span : spans) {
    if (joined.empty() || (!joined.back().second.empty() && joined.back().second < span.first)) {
      joined.push_back(std::move(span));
    } else if (std::string& end = joined.back().second;
               !end.empty() && IsBeforeEnd(end, span.second)) {
      end = span.second;
    }
  }
  return joined;
}

}  // namespace coterie::cli
