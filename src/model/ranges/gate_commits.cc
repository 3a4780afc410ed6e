// How the gate uses intents whose commit it has heard of, and how it checks conditional writes
// (txn/README.md, "After the commit" and "Conditional writes").

#include <algorithm>
#include <utility>

#include "model/ranges/gate.h"
#include "model/ranges/layout.h"
#include "txn/commit_marker.h"
#include "txn/mutants.h"
#include "txn/routes.h"

namespace coterie::ranges {

Result<txn::Item> Gate::NewestCommitted(const std::string& key) const {
  COT_ASSIGN(auto intent, store_.IntentOn(key));
  const std::uint64_t committed_at = intent ? commits_.CommitTimeOf(*intent) : 0;
  if (committed_at == 0) return store_.Newest(key);
  txn::Item item;
  item.set_key(key);
  item.set_since(committed_at);
  item.set_absent(intent->removed());
  item.set_value(std::move(*intent->mutable_value()));
  if (COT_TXN_MUTANT(kGrantOldValue)) {
    COT_ASSIGN(const txn::Item below, store_.Newest(key));
    item.set_value(below.value());
  }
  return item;
}

Result<bool> Gate::ReadCommittedIntent(const txn::Read& read, std::uint64_t at,
                                       txn::Reply& reply) const {
  const std::string& key = read.span().begin();
  if (read.own() || !txn::IsOneKey(read.span())) return false;
  COT_ASSIGN(auto intent, store_.IntentOn(key));
  const std::uint64_t committed_at = intent ? commits_.CommitTimeOf(*intent) : 0;
  if (committed_at == 0 || committed_at > at) return false;
  reply.set_at(at);
  if (intent->removed()) return true;
  txn::Item& item = *reply.add_items();
  item.set_key(key);
  item.set_value(std::move(*intent->mutable_value()));
  return true;
}

Result<std::optional<txn::Write>> Gate::WithResolves(const txn::Write& write) const {
  std::optional<txn::Write> carrying;
  for (const txn::Mutation& mutation : write.mutations()) {
    COT_ASSIGN(const auto intent, store_.IntentOn(mutation.key()));
    if (!intent) continue;
    const txn::Id& id = intent->owner().id();
    if (txn::IsSame(id, write.owner().id())) continue;
    std::uint64_t committed_at = commits_.CommitTimeOf(*intent);
    if (committed_at == 0) {
      const auto lock = std::ranges::find(write.locked(), mutation.key(), &txn::Item::key);
      // The write has to wait for this intent anyway.
      if (lock == write.locked().end() || !IsVersionOfLock(*intent, *lock)) return std::nullopt;
      committed_at = lock->since();
    }
    if (!carrying) carrying = write;
    auto& resolves = *carrying->mutable_resolves();
    if (resolves.empty() || !txn::IsSame(resolves.rbegin()->id(), id)) {
      txn::Resolve& resolve = *resolves.Add();
      *resolve.mutable_id() = id;
      resolve.set_committed(true);
      resolve.set_at(committed_at);
      resolve.set_early(true);
    }
    resolves.rbegin()->add_keys(mutation.key());
  }
  return carrying;
}

Result<bool> Gate::HasCommitMarker(const std::string& key, const txn::Id& id) const {
  COT_ASSIGN(const auto marker,
             store_.engine().Get(layout::RecordKey(txn::CommitMarkerOf(key, id))));
  return marker.has_value();
}

// Nothing can give a key a value between this check and the write: earlier proposals are waited
// for, and other transactions' intents are resolved by the write itself or block it. A lock on a
// key that has a value does not delay the refusal.
Result<std::optional<Gate::Decision>> Gate::CheckConditions(const txn::Write& write) const {
  for (const txn::Mutation& mutation : write.mutations()) {
    if (!mutation.if_absent() || COT_TXN_MUTANT(kIgnoreConditions)) continue;
    const std::string& key = mutation.key();
    if (IsUnsettled(key, UINT64_MAX)) return Decision{.what = Decision::Do::kWait};
    COT_ASSIGN(const auto intent, store_.IntentOn(key));
    if (intent && !txn::IsSame(intent->owner().id(), write.owner().id())) {
      // WithResolves covers all such intents or none.
      const bool committed = !write.resolves().empty() || commits_.CommitTimeOf(*intent) != 0;
      if (!committed || intent->removed()) continue;
    } else {
      COT_ASSIGN(const txn::Item newest, store_.Newest(key));
      if (newest.absent()) continue;
    }
    Decision refusal;
    refusal.reply.set_result(txn::Reply::EXISTS);
    refusal.reply.add_keys(key);
    return refusal;
  }
  return std::nullopt;
}

Result<Gate::Decision> Gate::DecideBatch(const txn::Request& request, HybridTime now) {
  const auto is_cleanup = [](const txn::Request& one) {
    return one.has_commit() || one.has_resolve() || one.has_forget();
  };
  if (!std::ranges::all_of(request.batch().requests(), is_cleanup)) {
    return Fail(ErrorCode::kMalformed, "a batch of requests to a range shard");
  }
  Decision decision{.what = Decision::Do::kPropose, .command = request};
  decision.command.set_clock(now.value);
  return decision;
}

}  // namespace coterie::ranges
