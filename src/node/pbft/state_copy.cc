// A replica that is too far behind copies the state of another, and believes none of it before a
// quorum's signatures say that it is right.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "consensus/pbft/codec.h"
#include "node/pbft/replica.h"
#include "node/pbft/wire.h"
#include "runtime/jobs.h"
#include "runtime/memory_budget.h"

namespace coterie::node::bft {
namespace {
constexpr std::size_t kPageBytes = 64u << 10;
constexpr std::size_t kServedMax = 4;  // states kept for who copies them
constexpr Duration kPatience = 5s;
}  // namespace

Result<std::string> Replica::OnStateAsked(std::string_view body) {
  const auto asked = GetVarint(body);
  const auto after = asked ? GetLengthPrefixed(body) : std::nullopt;
  if (!after) return Fail(ErrorCode::kMalformed, "a question for a state");
  if (!proven_) return Fail(ErrorCode::kNotFound, "no state is proven here yet");
  pbft::Sequence at(*asked);
  if (at == pbft::Sequence()) {
    at = proven_->proof.statement.sequence;
    served_.insert_or_assign(at, *proven_);
    if (served_.size() > kServedMax) served_.erase(served_.begin());
  }
  const auto served = served_.find(at);
  if (served == served_.end()) return Fail(ErrorCode::kNotFound, "that state is not kept any more");
  auto [state, proof] = served->second;
  if (behaviour_ == Behaviour::kLieState) state.Restore(proven::ValueRow("forged"), "forged");
  std::string rows;
  bool more = false;
  state.trie().VisitAll(*after, [&](const std::string& row, const std::string& value) {
    more = rows.size() >= kPageBytes;
    if (more) return false;
    PutLengthPrefixed(rows, row);
    PutLengthPrefixed(rows, value);
    return true;
  });
  std::string answer;
  PutLengthPrefixed(answer, pbft::Encode(proof));
  PutVarint(answer, state.time_ms());
  PutVarint(answer, more ? 1 : 0);
  return answer + rows;
}

runtime::Task<void> Replica::FetchState(bool damaged) {
  for (const NodeId replica : Others()) {
    const Status copied = co_await TakeStateFrom(replica, damaged);
    if (copied) break;
    host_.world.log().Warn("pbft", "{}: no state from node {}: {}", keyspace_, replica.value,
                           ::coterie::Describe(copied.error()));
  }
  fetching_ = false;
  work_.NotifyAll();
}

runtime::Task<Status> Replica::TakeStateFrom(NodeId from, bool damaged) {
  const std::uint64_t core = cores_;
  // A liar may go on showing an old state, which is signed as well.
  const pbft::Sequence since =
      std::max(core_->stable().statement.sequence, found_.lineage->origin().sequence);
  COT_CO_ASSIGN(Proven fresh, co_await FetchStateFrom(from, *found_.lineage, since));
  COT_CO_TRY(co_await SaveState(fresh));
  const pbft::Sequence at = fresh.proof.statement.sequence;
  if (core != cores_ || !core_) co_return Fail(ErrorCode::kStaleEpoch, "another roster orders now");
  if (!damaged && core_->executed() >= at) co_return Ok();  // it has caught up by itself
  ledger_ = proven::Ledger(found_.lineage->current(), fresh.state);
  states_ = {{at, std::move(fresh.state)}};
  core_->Install(fresh.proof, host_.world.Now());
  host_.world.log().Info("pbft", "{}: took the state after batch {} from node {}", keyspace_,
                         at.value, from.value);
  co_return Ok();
}

/// Into the engine, in place of what is there.
runtime::Task<Status> Replica::SaveState(Proven state) {
  storage::Batch batch;
  Shelf::Drop(shard_, batch);
  const pbft::Sequence at = state.proof.statement.sequence;
  Shelf::Collect(shard_, {}, state.state, at, batch);
  COT_CO_TRY(co_await host_.shelf.Write(std::move(batch)));
  saved_ = {state.state.trie(), at};
  collected_.reset();
  co_return Ok();
}

runtime::Task<Result<Replica::Proven>> Replica::FetchStateFrom(NodeId from, proven::Lineage lineage,
                                                               pbft::Sequence since) {
  proven::State fresh;
  std::optional<pbft::Certificate> proof;
  std::string after;
  // This replica does not vote meanwhile, so the copy does not wait for turns.
  runtime::Job job(host_.world, {.kind = runtime::JobKind::kMove,
                                 .subject = fmt::format("state of shard {} from node {}",
                                                        shard_.value, from.value)});
  runtime::MemoryCharge charge = host_.world.memory().Charge(runtime::MemoryConsumer::kReplication);
  for (bool more = true; more;) {
    std::string question(1, static_cast<char>(Asked::kState));
    PutVarint(question, shard_.value);
    PutVarint(question, proof ? proof->statement.sequence.value : 0);
    PutLengthPrefixed(question, after);
    COT_CO_ASSIGN(const std::string answer,
                  co_await host_.transport.Call(from, Method::kPbft, std::move(question),
                                                host_.world.Now() + kPatience));
    std::string_view in = answer;
    const auto told = GetLengthPrefixed(in);
    const auto time_ms = told ? GetVarint(in) : std::nullopt;
    const auto flag = time_ms ? GetVarint(in) : std::nullopt;
    if (!flag) co_return Fail(ErrorCode::kMalformed, "a part of a state");
    if (!proof) {
      proof = pbft::DecodeCertificate(*told);
      const bool good = proof && proof->statement.phase == pbft::Phase::kCheckpoint &&
                        proof->statement.sequence >= since && lineage.IsProven(*proof);
      if (!good)
        co_return Fail(ErrorCode::kUnproven, "no quorum has signed it, or it is an old one");
      fresh.SetTime(*time_ms);
    }
    more = *flag != 0 && !in.empty();
    while (!in.empty()) {
      const auto row = GetLengthPrefixed(in);
      const auto value = row ? GetLengthPrefixed(in) : std::nullopt;
      if (!value) co_return Fail(ErrorCode::kMalformed, "a row of a state");
      after = *row;
      fresh.Restore(*row, std::string(*value));
    }
    charge.Resize(fresh.trie().bytes());
    // The sender does not say how much is left, so one more page stands for it.
    job.Report({.done = answer.size(), .backlog = more ? kPageBytes : 0});
    // Twice, for clients' records are not counted where values are refused.
    if (fresh.trie().bytes() > 2 * proven::kStateBytesMax) {
      co_return Fail(ErrorCode::kTooLarge, "more than a state can hold");
    }
  }
  if (fresh.Hash() != proof->statement.digest) {
    co_return Fail(ErrorCode::kUnproven, "it is not the state that was signed");
  }
  co_return Proven{std::move(fresh), std::move(*proof)};
}

}  // namespace coterie::node::bft
