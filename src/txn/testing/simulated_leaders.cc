// The leaders of SimulatedRanges serve requests, apply their logs, and are replaced.
#include <utility>

#include "base/assert.h"
#include "txn/testing/simulated_ranges.h"

namespace coterie::txn::testing {

void SimulatedRanges::Serve(Shard& shard, Request request, std::int64_t until, Answer answer) {
  Hear(shard.node, clock::HybridTime(request.clock()));
  Hear(shard.node, shard.store.newest());
  auto decision = shard.gate.Decide(request, Tick(shard.node));
  COT_ASSERT(decision.has_value());
  blocks_ += decision->command.has_ingest() ? 1 : 0;
  refused_blocks_ += decision->reply.result() == Reply::BY_KEY ? 1 : 0;
  switch (decision->what) {
    case ranges::Gate::Decision::Do::kPropose:
      return Propose(shard, *decision, std::move(request), until, std::move(answer));
    case ranges::Gate::Decision::Do::kWait:
      if (decision->reply.keys().empty() || now_us_ < until) {
        const bool streamed = decision->reply.blocker().streams();
        if (request.has_read() && !decision->reply.keys().empty() && !streamed) {
          request.mutable_read()->set_seen(0);
        }
        const bool first = shard.wakes_us <= now_us_ || until < shard.wakes_us;
        if (first && !decision->reply.keys().empty()) {
          shard.wakes_us = until;
          At(until - now_us_, [this, &shard] { Wake(shard); });
        }
        shard.waiting.push_back({std::move(request), until, std::move(answer)});
        return;
      }
      break;
    case ranges::Gate::Decision::Do::kAnswer:
      break;
  }
  decision->reply.set_clock(Tick(shard.node).value);
  answer(std::move(decision->reply), Outcome::kNotApplied);
  if (!decision->released.empty()) Wake(shard);
}

void SimulatedRanges::Propose(Shard& shard, const ranges::Gate::Decision& decision, Request request,
                              std::int64_t until, Answer answer) {
  early_resolves_ += static_cast<std::size_t>(decision.command.write().resolves_size());
  Entry entry{.command = decision.command.SerializeAsString(), .write = decision.write, .done = {}};
  entry.done = [this, &shard, until, answer = std::move(answer),
                request = std::move(request)](std::optional<Reply> reply) {
    if (!reply) return answer(std::nullopt, Outcome::kUnknown);
    const bool again =
        reply->result() == Reply::BLOCKED ||
        (reply->result() == Reply::LATER && request.has_write() && request.write().may_move());
    if (again) return Serve(shard, request, until, answer);
    if (request.write().final() && reply->result() == Reply::DONE) {
      (void)shard.gate.Unlock(request.write().owner().id());
    }
    reply->set_clock(Tick(shard.node).value);
    answer(std::move(reply), Outcome::kNotApplied);
  };
  shard.log.push_back(std::move(entry));
  At(random_.Between(200, 5000), [this, &shard] { ApplyOne(shard); });
}

void SimulatedRanges::ApplyOne(Shard& shard) {
  if (shard.log.empty()) return;  // a new leader has applied it already
  if (SplitsElsewhere(shard)) return;
  const Entry entry = std::move(shard.log.front());
  shard.log.pop_front();
  const Reply reply = Apply(shard, entry.command);
  if (entry.write != 0) shard.gate.Settle(entry.write);
  entry.done(reply);
  Wake(shard);
}

Reply SimulatedRanges::Apply(Shard& shard, const std::string& command) {
  shard.applied.push_back(command);
  ConvertAtRandom(shard.store, shard.engine);
  Reply reply = ApplyTo(shard.store, command);
  if (streams_ || deletes_) shard.replies.push_back(reply.SerializeAsString());
  return reply;
}

Reply SimulatedRanges::ApplyTo(ranges::Store& store, const std::string& command) {
  const LogIndex index = store.applied() + 1;
  const model::StateMachine::Command one{index, Term(1), command, true};
  for (;;) {  // a split may take several turns
    auto answers = store.Apply({&one, 1}, index, Term(1));
    COT_ASSERT(answers.has_value());
    if (!answers->empty()) return static_cast<ranges::Answer&>(*answers->front()).reply;
  }
}

void SimulatedRanges::Wake(Shard& shard) {
  std::list<Waiting> waiting = std::exchange(shard.waiting, {});
  for (Waiting& one : waiting) {
    Serve(shard, std::move(one.request), one.until, std::move(one.answer));
  }
}

/// The next leader has a part of what was proposed, and all that it has is applied before it
/// serves.
void SimulatedRanges::ChangeLeader(Shard& shard) {
  const std::uint64_t agreed = shard.split_until > 0 ? 1 : 0;
  const std::uint64_t kept = agreed + random_.Below(shard.log.size() + 1 - agreed);
  shard.split_until = 0;
  const std::size_t before = shard.node;
  std::deque<Entry> log = std::exchange(shard.log, {});
  std::list<Waiting> waiting = std::exchange(shard.waiting, {});
  shard.node = random_.Below(nodes_.size());
  // Those who elected it had heard what time it was when the one before was last confirmed.
  Hear(shard.node, nodes_[before].clock.last());
  for (std::uint64_t n = 0; n < kept; ++n) {
    (void)Apply(shard, log[n].command);
  }
  Hear(shard.node, shard.store.newest());
  shard.gate.Lead(Tick(shard.node));
  for (const Entry& entry : log) entry.done(std::nullopt);
  for (const Waiting& one : waiting) one.answer(std::nullopt, Outcome::kNotApplied);
}

}  // namespace coterie::txn::testing
