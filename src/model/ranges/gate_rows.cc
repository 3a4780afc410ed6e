// Locks that are meant for a row, which may have left its key (txn/README.md, "Moved rows").

#include <algorithm>
#include <set>
#include <utility>

#include "base/knob.h"
#include "model/ranges/gate.h"
#include "model/ranges/layout.h"
#include "txn/departures.h"
#include "txn/routes.h"

namespace coterie::ranges {

namespace {

using txn::Departure;

/// The versions that one decision reads. Beyond that, it reads two for each changed key.
constexpr Knob kTracedVersionsMax("ranges.traced_versions", 2000, 2);

Departure DepartureAt(Departure::Kind kind, std::uint64_t at) {
  Departure departure;
  departure.set_kind(kind);
  departure.set_at(at);
  return departure;
}

/// What the commit at `at` has done with the row that had the key after its write `after`.
std::optional<Departure> DepartureIn(const layout::Version& version, std::uint64_t at,
                                     std::uint64_t after) {
  std::optional<Departure> departure = txn::FirstDeparture(version.departures, after);
  if (departure) departure->set_at(at);
  if (!departure && version.removed) return DepartureAt(Departure::REMOVED, at);
  return departure;
}

/// Searches the stored versions and the range tombstones, from the origin forward in time.
Result<std::optional<Departure>> StoredDeparture(const Store& store, const txn::RowOrigin& origin,
                                                 std::size_t& budget) {
  const std::string& key = origin.key();
  const std::string prefix = kv::layout::KeyPrefix(key);
  const auto versions = store.engine().Iterate(prefix, kv::layout::AfterVersions(prefix));
  HybridTime last;  // of the last version that holds the row
  for (versions->Seek(layout::VersionKey(key, HybridTime(origin.at()))); versions->Valid();
       versions->Prev()) {
    const auto record = kv::layout::ParseKeyRecord(versions->key());
    const auto version = layout::ParseVersion(versions->value());
    if (!record || !version) return Fail(ErrorCode::kCorruptState, "ranges: version");
    const HybridTime at(static_cast<std::uint64_t>(record->revision));
    const bool is_first = last == HybridTime();
    if (is_first && origin.number() == 0 && version->removed) break;
    if (!is_first && store.tombstones().RemovedAt(key, last, at) != HybridTime()) break;
    if (!is_first || origin.number() != 0) {
      if (auto found = DepartureIn(*version, at.value, is_first ? origin.number() : 0))
        return found;
    }
    if (!is_first && budget == 0) return DepartureAt(Departure::UNFINISHED, at.value);
    if (budget > 0) --budget;
    last = at;
  }
  COT_TRY(versions->status());
  if (last == HybridTime()) return DepartureAt(Departure::ABSENT, 0);
  const std::uint64_t removed = store.tombstones().RemovedAt(key, last).value;
  if (removed == 0) return std::nullopt;
  return DepartureAt(removed <= origin.at() ? Departure::ABSENT : Departure::DELETED, removed);
}

}  // namespace

Result<Gate::RowTrace> Gate::TraceRow(const txn::Lock& lock, const txn::RowOrigin& origin,
                                      std::size_t& budget) const {
  COT_ASSIGN(const auto intent, store_.IntentOn(origin.key()));
  COT_ASSIGN(const txn::Item newest, NewestCommitted(origin.key()));
  const std::uint64_t committed_at = intent ? commits_.CommitTimeOf(*intent) : 0;
  const bool has_own_intent = intent && txn::IsSame(intent->owner().id(), lock.owner().id());
  const bool has_changed =
      origin.at() != 0 &&
      (newest.since() > origin.at() || (newest.since() == origin.at() && origin.number() != 0));
  RowTrace trace;
  std::optional<Departure>& departure = trace.departure;
  if (has_changed) {
    const bool begins_in_intent = committed_at == origin.at();
    if (!begins_in_intent) {
      COT_ASSIGN(departure, StoredDeparture(store_, origin, budget));
    }
    if (!departure && committed_at != 0) {
      departure = DepartureIn({.removed = intent->removed(), .departures = intent->departures()},
                              committed_at, begins_in_intent ? origin.number() : 0);
    }
  } else if (intent && !has_own_intent && committed_at == 0 &&
             !txn::IsSame(intent->owner().id(), lock.uncommitted())) {
    return trace;  // the intent may have been committed by the origin, so its outcome comes first
  } else if (newest.absent()) {
    departure = DepartureAt(Departure::ABSENT, 0);
  }
  if (!departure && newest.since() >= origin.at()) trace.version = newest.since();
  if (departure && departure->kind() == Departure::ABSENT) {
    if (origin.at() != 0 && HybridTime(origin.at()) < store_.history_begin())
      departure->set_kind(Departure::UNKNOWN);
    if (has_own_intent || origin.written()) departure.reset();
  }
  if (!departure && has_own_intent && origin.own_after() != 0) {
    departure = txn::FirstDeparture(intent->departures(), origin.own_after());
    if (departure) departure->set_own(true);
  }
  return trace;
}

Result<Gate::Decision> Gate::DecideRowLock(const txn::Lock& lock, HybridTime now) {
  std::vector<std::pair<const std::string*, RowTrace>> traces;
  std::set<std::string> unwanted;
  std::size_t budget = kTracedVersionsMax.value();
  for (const txn::RowOrigin& origin : lock.origins()) {
    // Each part of a divided request has all origins.
    if (!std::ranges::binary_search(lock.keys(), origin.key())) continue;
    if (IsUnsettled(origin.key(), UINT64_MAX)) return Decision{.what = Decision::Do::kWait};
    COT_ASSIGN(RowTrace trace, TraceRow(lock, origin, budget));
    if (trace.departure) unwanted.insert({origin.key(), origin.key() + '\0'});
    traces.emplace_back(&origin.key(), std::move(trace));
  }
  txn::Lock rest;
  if (!unwanted.empty()) {
    rest = lock;
    rest.clear_keys();
    for (const std::string& key : lock.keys()) {
      if (!unwanted.contains(key)) rest.add_keys(key);
    }
  }
  COT_ASSIGN(Decision decision, Decide(unwanted.empty() ? lock : rest, now));
  txn::Reply& reply = decision.reply;
  for (auto& [key, trace] : traces) {
    if (reply.result() == txn::Reply::BLOCKED && trace.version != 0 && reply.keys(0) == *key) {
      reply.mutable_origin()->set_key(*key);
      reply.mutable_origin()->set_at(trace.version);
    }
    if (!trace.departure) continue;
    if (trace.departure->kind() != Departure::UNFINISHED &&
        locks_.LeaveLine(*key, lock.owner().id()))
      decision.released.push_back(*key);
    if (reply.result() != txn::Reply::DONE) continue;
    trace.departure->set_key(*key);
    *reply.add_departures() = std::move(*trace.departure);
  }
  return decision;
}

}  // namespace coterie::ranges
