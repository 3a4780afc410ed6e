#include "node/leaderless/changes.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"
#include "clock/wall_interval.h"
#include "model/cells/layout.h"

namespace coterie::node {

using CellKind = cells::Kind;

namespace {
constexpr Duration kLook = 5ms;
constexpr Duration kAckLook = 1ms;
constexpr Duration kMarkEvery = 1s;
constexpr Duration kLostAfter = 3s;  // every replica has sent an account since
constexpr std::size_t kScannedAtOnce = 1000;
constexpr std::size_t kMarksMax = 600;
/// Nobody's date is further from another's.
constexpr std::uint64_t kDatesApartMs = 2000;

/// The name under which what a cell is part of is told: additions are of their string, ranks of
/// their HyperLogLog. "": it is a deadline.
std::string PartOf(std::string_view cell_key) {
  std::string scratch, part;
  const auto name = cells::ParseCellKey(cell_key, scratch);
  if (!name || name->kind == CellKind::kExpiry) return part;
  const bool adds = name->kind == CellKind::kCounter || name->kind == CellKind::kOperation;
  if (!adds && name->kind != CellKind::kRank) return std::string(cell_key);
  cells::PutCellKey(part, name->key, adds ? CellKind::kRegister : CellKind::kHll, "");
  return part;
}

/// Whether its time has come or not is no matter of its cells, and told when it is removed.
class Timeless {
 public:
  explicit Timeless(cells::Store& store) : store_(store), wall_ms_(store.wall_ms()) {
    store_.SetWallMs(0);
  }
  ~Timeless() { store_.SetWallMs(wall_ms_); }
  Timeless(const Timeless&) = delete;
  Timeless& operator=(const Timeless&) = delete;

 private:
  cells::Store& store_;
  const std::uint64_t wall_ms_;
};
}  // namespace

Task<Result<std::string>> CellChanges::Answer(std::string body, Instant deadline) {
  const auto request = leaderless::DecodeChangesRequest(body);
  if (!request) co_return coterie::Fail(ErrorCode::kMalformed, "a request for changes");
  COT_CO_TRY(co_await AwaitSeen(&*request, deadline));
  COT_CO_ASSIGN(const Slot* const slot, Find(request->shard));
  const std::uint64_t own = slot->last;
  Reply reply;
  reply.seen = slot->tracker.applied();
  COT_CO_TRY(request->scan ? TellAll(*slot, *request, reply) : TellChanges(*slot, *request, reply));
  COT_CO_TRY(co_await AwaitSecond(request->shard, own, deadline));
  co_return leaderless::Encode(reply);
}

Result<Slot*> CellChanges::Find(ShardId shard) const {
  Slot* const slot = state_.Find(shard);
  if (slot != nullptr && slot->active() && !state_.damaged()) return slot;
  return coterie::Fail(ErrorCode::kNotReplica, "this replica has not everything");
}

/// All that these mutations have done is told by what is here, and nothing that was told is newer.
Task<Status> CellChanges::AwaitSeen(const Request* request, Instant deadline) const {
  runtime::World& world = state_.world;
  std::optional<Instant> nowhere;
  for (;;) {
    COT_CO_ASSIGN(Slot* const slot, Find(request->shard));
    const Instant now = world.Now();
    const bool has = slot->tracker.applied().Covers(request->seen);
    if (has && !state_.IsAhead(*slot)) co_return Ok();
    state_.Renew(*slot);  // IsNowhere needs recent accounts
    if (has || !state_.IsNowhere(*slot, request->seen)) {
      nowhere.reset();
    } else if (!nowhere) {
      nowhere = now;
    } else if (now - *nowhere >= kLostAfter) {
      co_return coterie::Fail(ErrorCode::kFeedPosition,
                              "what was told last is lost with its replicas");
    }
    if (now >= deadline) {
      co_return coterie::Fail(ErrorCode::kTimedOut, "this replica lacks what was told last");
    }
    co_await runtime::Sleep(world.executor(), kLook);
  }
}

/// What is told must not go with this machine. Of others' mutations their makers have one, too.
Task<Status> CellChanges::AwaitSecond(ShardId shard, std::uint64_t own, Instant deadline) const {
  for (;;) {
    COT_CO_ASSIGN(const Slot* const slot, Find(shard));
    const auto w = static_cast<std::uint32_t>(std::min<std::size_t>(slot->acks.domains(), 2));
    if (slot->acks.Promised(w) >= own) co_return Ok();
    if (state_.world.Now() >= deadline) {
      co_return coterie::Fail(ErrorCode::kTooFewReplicas, "no other replica has what is here");
    }
    co_await runtime::Sleep(state_.world.executor(), kAckLook);
  }
}

Task<void> CellChanges::Watch(std::shared_ptr<CellChanges> self) {
  LeaderlessReplicas::State& state = self->state_;
  for (;;) {
    co_await runtime::Sleep(state.world.executor(), kMarkEvery);
    for (const auto& [id, slot] : state.slots) {
      const auto inherited = self->marks_.find(slot->parent);
      if (inherited != self->marks_.end()) self->marks_.try_emplace(id, inherited->second);
    }
    std::erase_if(self->marks_, [&](const auto& one) { return !state.slots.contains(one.first); });
    if (!state.world.date().settled()) continue;
    const std::uint64_t now_ms = clock::MiddleMs(state.Turn());
    for (const auto& [id, slot] : state.slots) {
      auto& marks = self->marks_[id];
      if (!slot->placed && slot->parent != ShardId()) continue;
      if (!marks.empty() && marks.back().second == slot->stable) continue;
      marks.emplace_back(now_ms, slot->stable);
      if (marks.size() > kMarksMax) marks.pop_front();
    }
  }
}

/// What everybody had by then, whichever replica was asked.
VersionVector CellChanges::StableAt(ShardId shard, std::uint64_t date_ms) const {
  VersionVector stable;
  auto marks = marks_.find(shard);
  // Watch may not have seen a new half yet.
  if (marks == marks_.end()) marks = marks_.find(state_.Find(shard)->parent);
  if (marks == marks_.end()) return stable;
  for (const auto& [since_ms, had] : marks->second) {
    if (since_ms + kDatesApartMs <= date_ms) stable = had;
  }
  return stable;
}

Status CellChanges::TellChanges(const Slot& slot, const Request& request, Reply& reply) const {
  const VersionVector& applied = slot.tracker.applied();
  reply.told = request.since_ms == Request::kNow ? applied
               : request.since_ms != 0           ? StableAt(slot.id, request.since_ms)
                                                 : request.told;
  std::map<std::string, HybridTime> parts;  // and when they changed last
  std::uint64_t bytes = 0;
  const auto take = [&](clock::Actor actor, std::uint64_t counter, std::string_view mutation) {
    if (bytes >= request.bytes) return false;
    bytes += mutation.size();
    const auto view = leaderless::DecodeMutation(mutation);
    COT_ASSERT(view.has_value());
    for (const auto& cell : view->cells) {
      if (slot.tables) {
        reply.changes.push_back({std::string(cell.key), std::string(cell.delta), view->time.value});
        continue;
      }
      std::string part = PartOf(cell.key);
      if (part.empty()) continue;
      HybridTime& time = parts[std::move(part)];
      time = std::max(time, view->time);
    }
    reply.told.Include({actor, counter});
    return true;
  };
  for (const auto& [actor, counter] : applied.entries()) {
    const std::uint64_t after = reply.told.Get(actor);
    if (counter <= after) continue;
    const leaderless::History& history = state_.history;
    if (!history.Holds(slot.id, actor, after)) return coterie::Fail(ErrorCode::kFeedBehind);
    history.Visit(slot.id, actor, after, [&, maker = actor](std::uint64_t n, std::string_view one) {
      return take(maker, n, one);
    });
    // Its cells may have come by a comparison, and the mutations not.
    if (bytes < request.bytes && reply.told.Get(actor) < counter) {
      return coterie::Fail(ErrorCode::kFeedBehind);
    }
  }
  reply.more = !reply.told.Covers(applied);
  for (const auto& [part, time] : parts) {
    reply.changes.push_back({.cell = part, .text = TextOf(slot, part), .at = time.value});
  }
  std::ranges::sort(reply.changes, {}, &Reply::Change::at);
  return state_.store.failure();
}

/// All that is there, in the order of its cells.
Status CellChanges::TellAll(const Slot& slot, const Request& request, Reply& reply) const {
  std::vector<std::string> parts;
  std::string last;
  std::uint64_t bytes = 0;
  std::size_t seen = 0;
  const auto visit = [&](std::string_view key, std::string_view cell) {
    reply.more = seen++ == kScannedAtOnce || bytes >= std::max<std::uint64_t>(request.bytes, 1);
    if (reply.more) return false;
    bytes += key.size() + cell.size();
    last = key;
    if (slot.tables) {
      reply.changes.push_back({last, std::string(cell)});
      return true;
    }
    std::string part = PartOf(key);
    if (!part.empty() && (parts.empty() || parts.back() != part)) parts.push_back(std::move(part));
    return true;
  };
  COT_TRY(state_.StoreOf(slot).VisitCells(slot.id, *request.scan, "", visit));
  for (const std::string& part : parts) {
    auto text = TextOf(slot, part);
    if (text) reply.changes.push_back({.cell = part, .text = std::move(text)});
  }
  reply.told = request.told;
  if (reply.more) reply.scan = last + '\0';
  return state_.store.failure();
}

/// A string's text, a field's, a score (as EncodeScore), an entry's fields (as EncodeFields); ""
/// for members and HyperLogLogs.
std::optional<std::string> CellChanges::TextOf(const Slot& slot, const std::string& part) const {
  cells::Store& store = state_.store;
  const Timeless timeless(store);
  std::string scratch;
  const auto name = cells::ParseCellKey(part, scratch);
  COT_ASSERT(name.has_value());
  const std::optional<std::string> there("");
  switch (name->kind) {
    case CellKind::kHll:
      return store.IsHll(slot.id, name->key) ? there : std::nullopt;
    case CellKind::kField:
      return store.HashGet(slot.id, name->key, name->element);
    case CellKind::kMember:
      return store.SetContains(slot.id, name->key, name->element) ? there : std::nullopt;
    case CellKind::kScored: {
      const auto score = store.Score(slot.id, name->key, name->element);
      return score ? std::optional(cells::EncodeScore(*score)) : std::nullopt;
    }
    case CellKind::kEntry: {
      std::optional<std::string> fields;
      const cells::StreamId id = cells::DecodeId(name->element);
      store.VisitStream(slot.id, name->key, id, id, false, [&](const cells::StreamEntry& entry) {
        fields = cells::EncodeFields(entry.fields);
        return false;
      });
      return fields;
    }
    default:
      return store.GetString(slot.id, name->key);
  }
}

}  // namespace coterie::node
