// Shards that split and merge under transactions, and requests that find their keys elsewhere.

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "model/ranges/runs.h"
#include "storage/testing/shared_engine.h"
#include "txn/parts.h"
#include "txn/testing/simulated_ranges.h"

namespace coterie::txn::testing {

/// A shard on its way into the one before, as a replica has it that may lag.
struct SimulatedRanges::Merging {
  Shard& left;
  Shard& right;
  std::uint64_t attempt;
  kv::testing::MapEngine engine{};
  ranges::Store replica{8, right.first_begin, right.first_end};
  std::size_t applied = 0;
  std::uint32_t page = 0;
  std::string after{};
};

/// A request whose parts are asked one after the other.
struct SimulatedRanges::Asking {
  Request whole;
  std::vector<Part> parts;
  std::int64_t until;
  Answer answer;
  std::size_t next = 0;
  Reply all{};
};

void SimulatedRanges::SetNeighbours(ranges::Store& store,
                                    std::function<void(const Request&)> moved) {
  store.SetNeighbours(
      {.new_engine = [this](const txn::Split& split) -> Result<std::unique_ptr<storage::Engine>> {
         const auto made = std::make_shared<kv::testing::MapEngine>();
         shards_[split.shard()]->made = made;
         return std::make_unique<storage::SharedEngine>(made);
       },
       .complete = {},
       .moved = std::move(moved)});
}

void SimulatedRanges::OnMoved(Shard& shard, const Request& command) {
  if (command.has_absorb()) {
    const ShardMeta& last = command.absorb().last();
    Span taken;
    taken.set_begin(last.begin());
    taken.set_end(last.end());
    Hear(shard.node, shard.store.newest());
    shard.gate.Widen(taken, Tick(shard.node));
    const auto merged = std::ranges::find(routes_.shards, last.begin(), &placement::Shard::begin);
    if (merged != routes_.shards.end()) routes_.shards.erase(merged);
    ++merges_;
    outcomes_carried_ += std::ranges::any_of(last.runs(), ranges::IsCommitted);
  }
  if (command.has_split()) BeginRight(shard.store, command);
}

void SimulatedRanges::BeginRight(ranges::Store& left, const Request& command) {
  const txn::Split& split = command.split();
  Shard& right = *shards_[split.shard()];
  if (std::exchange(right.led, true)) return;
  SetNeighbours(right.store, [this, &right](const Request& command) { OnMoved(right, command); });
  right.first = right.made->content();
  right.engine.mutable_content() = right.first;
  COT_ASSERT(right.store.Load(right.engine).has_value());
  right.node = random_.Below(nodes_.size());
  Hear(right.node, right.store.newest());
  right.gate.Lead(Tick(right.node));
  if (const auto handover = left.TakeHandoverOf(command)) right.gate.Inherit(*handover);
  routes_.shards.insert(
      routes_.shards.UpperBound(split.at()),
      {.id = ShardId(split.shard()), .epoch = {}, .replicas = {}, .begin = split.at()});
  ++splits_;
  outcomes_carried_ += right.store.unconverted().runs > 0;
}

/// Once a split is agreed on, others may apply it first, and the right side serves before the left
/// one's leader knows.
bool SimulatedRanges::SplitsElsewhere(Shard& shard) {
  Request request;
  COT_ASSERT(request.ParseFromString(shard.log.front().command));
  if (!request.has_split()) return false;
  if (shard.split_until == 0) {
    shard.split_until = now_us_ + random_.Between(0, 20'000);
    kv::testing::MapEngine engine;
    engine.mutable_content() = shard.first;
    ranges::Store replica(8, shard.first_begin, shard.first_end);
    SetNeighbours(replica, [this, &replica](const Request& command) {
      if (command.has_split()) BeginRight(replica, command);
    });
    COT_ASSERT(replica.Load(engine).has_value());
    for (const std::string& command : shard.applied) ApplyTo(replica, command);
    ApplyTo(replica, shard.log.front().command);
  }
  if (now_us_ < shard.split_until) {
    At(shard.split_until - now_us_, [this, &shard] { ApplyOne(shard); });
    return true;
  }
  shard.split_until = 0;
  return false;
}

void SimulatedRanges::ChangeBorders() {
  if (changing_) return;
  if (routes_.shards.size() > 1 && random_.Chance(0.5)) {
    changing_ = true;
    return Merge(1 + random_.Below(routes_.shards.size() - 1));
  }
  const std::string at = KeyAt(1 + random_.Below(kKeys - 1));
  Shard& shard = *shards_[routes_.ShardOf(at).value];
  if (shard.store.begin() == at) return;
  changing_ = true;
  Request request;
  request.mutable_split()->set_at(at);
  request.mutable_split()->set_shard(shards_.size());
  shards_.push_back(std::make_unique<Shard>(at, shard.store.end()));
  for (std::uint64_t turn = random_.Below(4); turn > 0; --turn) {
    At(random_.Between(0, 20'000), [&shard, request] {
      if (shard.store.Has(request.split().at())) (void)shard.store.PrepareSplit(request.split());
    });
  }
  At(random_.Between(0, 20'000), [this, &shard, request] { Split(shard, request); });
}

void SimulatedRanges::Split(Shard& shard, const Request& request) {
  if (!shard.store.Has(request.split().at())) {
    changing_ = false;
    return;
  }
  Hear(shard.node, shard.store.newest());
  ranges::Gate::Decision closing = shard.gate.Close(request, Tick(shard.node));
  if (auto handover = shard.gate.HandOver(closing.command); handover && hands_over_locks_) {
    Govern(shard, {.command = std::move(*handover)}, [](bool) {});
  }
  Govern(shard, std::move(closing), [this, &shard, request](bool) {
    At(1000, [this, &shard, request] { Split(shard, request); });
  });
}

void SimulatedRanges::Govern(Shard& shard, ranges::Gate::Decision decision,
                             std::function<void(bool)> done) {
  Entry entry{.command = decision.command.SerializeAsString(), .write = decision.write, .done = {}};
  entry.done = [done = std::move(done)](std::optional<Reply> reply) {
    done(reply && reply->result() == Reply::DONE);
  };
  shard.log.push_back(std::move(entry));
  At(random_.Between(200, 5000), [this, &shard] { ApplyOne(shard); });
}

void SimulatedRanges::Merge(std::size_t place) {
  Shard& left = *shards_[routes_.shards.at(place - 1).id.value];
  Shard& right = *shards_[routes_.shards.at(place).id.value];
  if (!right.store.frozen()) {
    Request freeze;
    freeze.mutable_freeze();
    Hear(right.node, right.store.newest());
    return Govern(right, right.gate.Close(freeze, Tick(right.node)),
                  [this, place](bool) { At(1000, [this, place] { Merge(place); }); });
  }
  const auto merging = std::make_shared<Merging>(left, right, random_.Next());
  merging->engine.mutable_content() = right.first;
  merging->replica.SetNeighbours(
      {.new_engine = [](const txn::Split&) { return nullptr; }, .complete = {}, .moved = {}});
  COT_ASSERT(merging->replica.Load(merging->engine).has_value());
  const std::size_t lag = std::min<std::size_t>(right.applied.size(), random_.Below(20));
  merging->applied = right.applied.size() - lag;
  for (std::size_t n = 0; n < merging->applied; ++n) {
    ConvertAtRandom(merging->replica, merging->engine);
    ApplyTo(merging->replica, right.applied[n]);
  }
  TakeIn(merging);
}

void SimulatedRanges::TakeIn(std::shared_ptr<Merging> merging) {
  auto page = merging->replica.PageBehind(merging->after);
  COT_ASSERT(page.has_value());
  if (!*page) {
    ApplyTo(merging->replica, merging->right.applied[merging->applied++]);
    return At(100, [this, merging] { TakeIn(merging); });
  }
  Request request;
  Absorb& absorb = *request.mutable_absorb();
  absorb = std::move(**page);
  absorb.set_attempt(merging->attempt);
  absorb.set_page(merging->page++);
  const bool last = absorb.has_last();
  if (!last) merging->after = absorb.records().rbegin()->key();
  Shard& left = merging->left;
  auto decision = left.gate.Decide(request, Tick(left.node));
  COT_ASSERT(decision.has_value() && decision->what == ranges::Gate::Decision::Do::kPropose);
  Govern(left, std::move(*decision), [this, merging, last](bool taken) {
    const std::string& begin = merging->right.store.begin();
    if (merging->left.store.Has(begin)) {
      changing_ = false;
    } else if (taken && !last) {
      TakeIn(merging);
    } else {  // its leader has changed: from the start
      const auto here = std::ranges::find(routes_.shards, begin, &placement::Shard::begin);
      const auto place = static_cast<std::size_t>(here - routes_.shards.begin());
      At(1000, [this, place] { Merge(place); });
    }
  });
}

// -- requests that find their keys elsewhere -------------------------------------------------

void SimulatedRanges::AskAgain(const Request& request, std::int64_t until, Answer answer) {
  std::vector<Part> parts = Divide(request, routes_);
  if (request.write().final() && parts.size() > 1) {
    Reply moved;
    moved.set_result(Reply::MOVED);
    return answer(std::move(moved), Outcome::kNotApplied);
  }
  if (parts.empty()) return answer(Reply(), Outcome::kNotApplied);
  AskPart(std::make_shared<Asking>(request, std::move(parts), until, std::move(answer)));
}

void SimulatedRanges::AskAllOf(const Span& span, const Request& request, std::int64_t until,
                               Answer answer) {
  AskPart(std::make_shared<Asking>(request, ForAllOf(span, request, routes_), until,
                                   std::move(answer)));
}

void SimulatedRanges::AskPart(const std::shared_ptr<Asking>& asking) {
  const Part& part = asking->parts[asking->next++];
  Serve(*shards_[part.shard.value], part.request, asking->until,
        [this, asking, &part](std::optional<Reply> reply, Outcome outcome) {
          if (!reply) return asking->answer(std::nullopt, outcome);
          if (reply->result() == Reply::MOVED) {
            return asking->answer(std::nullopt, Outcome::kNotApplied);
          }
          GoOnAfter(part.request, asking->whole, *reply);
          if (reply->result() != Reply::DONE) {
            return asking->answer(std::move(reply), Outcome::kNotApplied);
          }
          asking->all = Combine(asking->whole, std::move(asking->all), std::move(*reply));
          if (asking->next < asking->parts.size()) return AskPart(asking);
          asking->answer(std::move(asking->all), Outcome::kNotApplied);
        });
}

}  // namespace coterie::txn::testing
