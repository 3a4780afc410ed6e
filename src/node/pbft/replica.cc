#include "node/pbft/replica.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/coding.h"
#include "consensus/pbft/codec.h"
#include "consensus/pbft/text.h"
#include "node/pbft/wire.h"

namespace coterie::node::bft {

using runtime::Task;

namespace {
constexpr std::size_t kContradictionsMax = 64;
constexpr Duration kSettlesIn = 2s;  // a start: until then others have told what it lacks
constexpr Duration kLook = 100ms;
constexpr Duration kFollows = 2s;  // for something to happen

/// Whether the proven state shows what became of the request; or nothing ever will, as the present
/// one knows.
bool IsAnswered(const proven::State& now, const proven::State& proven,
                const proven::Request& request) {
  const auto known = proven.FindClient(request.client);
  if (known && known->number >= request.number) return true;
  const auto client = now.FindClient(request.client);
  return now.IsSettled(request) && !(client && client->allowed);
}
}  // namespace

Replica::Replica(Host host, std::string keyspace, ShardId shard, Place place, Found found)
    : host_(host),
      keyspace_(std::move(keyspace)),
      shard_(shard),
      place_(std::move(place)),
      found_(std::move(found)),
      key_(found_.key.value_or(host.key)),
      ledger_(found_.lineage ? found_.lineage->current() : proven::Roster(), found_.state),
      saved_{found_.state.trie(), found_.executed},
      work_(host.world.executor()),
      progress_(host.world.executor()),
      session_(host.world.executor()) {
  found_.forgotten = found_.forgotten || host.forgotten;
  scope_.Spawn(FoundAndRun());
  scope_.Spawn(KeepRoster());
}

Replica::~Replica() = default;

bool Replica::HasNothingAfter(std::string_view number) const {
  std::uint64_t after = 0;
  const auto read = std::from_chars(number.data(), number.data() + number.size(), after);
  if (number.empty() || read.ec != std::errc()) return false;
  return ledger_.LastChange() <= after;
}

void Replica::Stop() {
  stopped_ = true;
  host_.lost.Recovered(keyspace_);
  scope_.Cancel();
  progress_.NotifyAll();
}

void Replica::Begin() {
  const proven::Roster& roster = found_.lineage->current();
  // A state that is older than what the log rests on: the two are not of one time.
  const bool torn = found_.executed < found_.memory.covered;
  if (torn) found_.memory = {};
  found_.forgotten = found_.forgotten || torn;
  if (found_.forgotten) host_.shelf.KeepForgotten(shard_);
  // What it signed with the key that the others know may be forgotten: it signs nothing any more.
  const bool mute =
      found_.forgotten ||
      std::ranges::find(roster.keys, std::pair(host_.self, key_.public_key())) == roster.keys.end();
  states_[found_.executed] = ledger_.state();
  began_at_ = host_.world.Now();
  keys_.emplace(roster, &key_);
  keyspace_id_ = roster.KeyspaceId();
  pbft::Config config{
      .group = roster.group(), .self = host_.self, .origin = found_.lineage->origin()};
  pbft::Restored restored{.memory = std::move(found_.memory),
                          .executed = found_.executed,
                          .state = ledger_.state().Hash(),
                          .forgotten = mute};
  core_.emplace(std::move(config), *keys_, *this, std::move(restored), host_.world.Now());
  ++cores_;
  host_.world.log().Info(
      "pbft", "{}: {} replicas order, of which {} may lie{}", keyspace_, roster.keys.size(),
      roster.group().faults(),
      mute ? "; this one has forgotten what it signed, and is mute until it has another key" : "");
}

Task<void> Replica::Run() {
  for (;;) {
    Instant next = host_.world.Now() + kLook;
    if (core_) {
      core_->Tick(host_.world.Now());
      Pump();
      next = core_->NextDeadline();
    }
    co_await work_.WaitUntil(next);
  }
}

void Replica::Pump() {
  for (;;) {
    pbft::Output output = core_->TakeOutput(host_.world.Now());
    if (output.empty()) break;
    // What binds nobody is known elsewhere, or follows from what is durable.
    for (const pbft::Record& record : output.records) {
      host_.shelf.Keep(shard_, record, /*lazy=*/!output.binding);
    }
    for (const pbft::Contradiction& found : output.contradictions) Accuse(found);
    if (output.state_wanted && !fetching_) {
      fetching_ = true;
      scope_.Spawn(FetchState(output.state_wanted->statement.sequence <= core_->executed()));
    }
    if (output.binding) {
      waiting_.push_back({host_.shelf.journal().last(), std::move(output.messages)});
    } else {
      Deliver(output.messages);
    }
  }
  NoteProven();
}

void Replica::OnDurable() {
  if (!core_) return;
  const LogIndex durable = host_.shelf.journal().durable();
  while (!waiting_.empty() && waiting_.front().position <= durable) {
    const Waiting ready = std::move(waiting_.front());
    waiting_.pop_front();
    Deliver(ready.messages);
  }
  work_.NotifyAll();
}

/// The shard; then, of all rosters but the first, which of them speaks.
std::string Replica::Header() const {
  std::string header;
  PutVarint(header, shard_.value);
  const std::uint64_t number = found_.lineage->current().number;
  if (number == 0) return header;
  header += kOfRoster;
  PutVarint(header, number);
  return header;
}

void Replica::Deliver(const std::vector<pbft::Envelope>& messages) {
  const std::string header = Header();
  const pbft::Message* encoded = nullptr;
  std::string bytes;
  for (const pbft::Envelope& envelope : messages) {
    if (envelope.to == host_.self) {
      core_->Step(host_.self, *envelope.message, host_.world.Now());
      continue;
    }
    if (behaviour_ != Behaviour::kHonest) {
      SendAsTold(envelope, header);
      continue;
    }
    if (encoded != envelope.message.get()) bytes = pbft::Encode(*envelope.message);
    encoded = envelope.message.get();
    host_.transport.Send(envelope.to, FrameType::kPbft, header, bytes);
  }
}

void Replica::OnMessage(NodeId from, std::string_view body) {
  std::uint64_t number = 0;
  if (body.starts_with(kOfRoster)) {
    body.remove_prefix(1);
    number = GetVarint(body).value_or(0);
  }
  const std::uint64_t own = found_.lineage ? found_.lineage->current().number : 0;
  late_ = late_ || number > own;
  if (number < own && !body.empty()) {
    // It has missed that another roster took over: the number says so.
    host_.transport.Send(from, FrameType::kPbft, Header());
  }
  if (!core_ || number != own) return;
  const auto message = pbft::DecodeMessage(body);
  if (!message) return;
  if (behaviour_ == Behaviour::kReplay) Overhear(body);
  core_->Step(from, *message, host_.world.Now());
  work_.NotifyAll();
}

void Replica::NoteProven() {
  const pbft::Certificate& stable = core_->stable();
  const auto state = states_.find(stable.statement.sequence);
  if (state != states_.end()) {
    proven_ = {std::move(state->second), stable};
    states_.erase(states_.begin(), std::next(state));
    progress_.NotifyAll();
  }
  // The last state may have been proven while another one was fetched.
  if (!proven_ || !ledger_.ended() || fetching_) return;
  const std::string* const next = proven_->state.trie().Find(proven::kRosterRow);
  if (next == nullptr || *next == proven::Encode(found_.lineage->current())) return;
  fetching_ = true;
  scope_.Spawn(HandOver());
}

void Replica::Accuse(const pbft::Contradiction& found) {
  if (found_.contradictions.size() >= kContradictionsMax) return;
  found_.contradictions.push_back(found);
  host_.shelf.Keep(shard_, found);
  host_.world.log().Error("pbft", "{}: node {} lies: it signed {}, and {}", keyspace_,
                          found.first.replica.value, pbft::ToText(found.first.statement),
                          pbft::ToText(found.second.statement));
}

// -- what the requests mean -----------------------------------------------------------------------

bool Replica::IsSound(std::string_view bytes) const {
  if (const auto roster = proven::DecodeRosterRequest(bytes)) return Next() == *roster;
  const auto request = proven::DecodeRequest(bytes);
  return request && request->group == keyspace_id_ && proven::IsSigned(*request);
}

bool Replica::IsSettled(std::string_view bytes) const {
  if (const auto roster = proven::DecodeRosterRequest(bytes)) {
    return roster->number <= found_.lineage->current().number || ledger_.ended();
  }
  const auto request = proven::DecodeRequest(bytes);
  return !request || ledger_.state().IsSettled(*request) || Censors(*request);
}

std::uint64_t Replica::DateMs() const {
  const WallInterval now = host_.world.DateNow();
  return static_cast<std::uint64_t>((now.earliest_ns / 2 + now.latest_ns / 2) / 1'000'000);
}

pbft::Digest Replica::Execute(pbft::Sequence sequence, const pbft::Batch& batch) {
  ledger_.Execute(batch);
  states_[sequence] = ledger_.state();
  // While it is behind nobody will ask for all of them.
  const std::size_t kept = 64;
  if (states_.size() > kept) states_.erase(states_.begin());
  return ledger_.state().Hash();
}

bool Replica::IsBehind() const {
  return host_.world.Now() < began_at_ + kSettlesIn ||
         core_->executed() < core_->stable().statement.sequence;
}

bool Replica::Denies(const proven::Request& request) const {
  const auto client = ledger_.state().FindClient(request.client);
  return request.op != proven::Op::kClaim && !(client && client->allowed);
}

// -- clients --------------------------------------------------------------------------------------

Status Replica::CheckMayAsk(const proven::Request& request) const {
  if (stopped_) return FailUnknown(ErrorCode::kNoKeyspace, keyspace_);
  if (!serves()) return FailUnknown(ErrorCode::kNotReplica, keyspace_);
  if (!core_) {
    return Fail(ErrorCode::kTooFewReplicas,
                "the keyspace begins when all of its replicas have been up together");
  }
  if (request.group != keyspace_id_) {
    return Fail(ErrorCode::kInvalidArgument, "the request is for another keyspace");
  }
  return Ok();
}

Task<Result<std::string>> Replica::Ask(std::shared_ptr<Replica> replica, std::string bytes,
                                       Instant deadline) {
  Replica& self = *replica;
  runtime::World& world = self.host_.world;
  const auto request = proven::DecodeRequest(bytes);
  if (!request) co_return Fail(ErrorCode::kInvalidArgument, "not a request, or over its bounds");
  COT_CO_TRY(self.CheckMayAsk(*request));
  // One that is behind may not have heard yet who is allowed.
  while (self.IsBehind() && self.Denies(*request) && world.Now() < deadline) {
    (void)co_await self.progress_.WaitUntil(world.Now() + kLook);
    COT_CO_TRY(self.CheckMayAsk(*request));
  }
  if (self.ledger_.state().trie().size() == 0 && self.ledger_.state().IsSettled(*request)) {
    co_return Fail(ErrorCode::kPermissionDenied,
                   "the keyspace has no owner yet: run `coterie bft claim` first");
  }
  // Who follows the changes waits here for the next one, a while.
  const Instant patient = std::min(deadline, world.Now() + kFollows);
  while (request->op == proven::Op::kFollow && self.HasNothingAfter(request->key) &&
         world.Now() < patient) {
    (void)co_await self.progress_.WaitUntil(patient);
    COT_CO_TRY(self.CheckMayAsk(*request));
  }
  for (std::uint64_t core = 0;;) {
    // Another roster has taken over: it may not have heard of the request.
    if (std::exchange(core, self.cores_) != self.cores_) {
      COT_CO_TRY(self.core_->Submit(bytes, world.Now()));
      self.work_.NotifyAll();
    }
    if (self.proven_ && IsAnswered(self.ledger_.state(), self.proven_->state, *request)) break;
    const bool moved = co_await self.progress_.WaitUntil(deadline);
    COT_CO_TRY(self.CheckMayAsk(*request));
    if (!moved) co_return FailUnknown(ErrorCode::kTimedOut, "no quorum has signed an answer");
  }
  proven::Answer answer =
      proven::AnswerFrom(self.proven_->state, self.proven_->proof, request->client, request->key);
  const std::string* const read = self.ledger_.ResultOf(request->client);
  const auto client = proven::DecodeClient(answer.client.value_or(""));
  if (read != nullptr && client && client->result == security::HashOf(*read)) answer.result = *read;
  if (self.behaviour_ == Behaviour::kLieState) answer.value = "forged";
  co_return proven::Encode(answer);
}

Result<ProvenRegisters::Report> Replica::Tell() const {
  if (!serves()) return Fail(ErrorCode::kNotReplica, keyspace_);
  if (!core_) {
    return Fail(ErrorCode::kTooFewReplicas,
                "the keyspace begins when all of its replicas have been up together");
  }
  ProvenRegisters::Report report{.roster = proven::Encode(found_.lineage->current()),
                                 .lineage = proven::Encode(*found_.lineage),
                                 .view = core_->view().value,
                                 .primary = core_->primary(),
                                 .executed = core_->executed().value,
                                 .proven = core_->stable().statement.sequence.value,
                                 .contradictions = {}};
  for (const pbft::Contradiction& found : found_.contradictions) {
    report.contradictions.push_back(pbft::Encode(found));
  }
  return report;
}

// -- saving ---------------------------------------------------------------------------------------

void Replica::Collect(storage::Batch& batch) {
  if (!core_ || fetching_) return;
  Shelf::Collect(shard_, saved_, ledger_.state(), core_->executed(), batch);
  collected_ = {ledger_.state().trie(), core_->executed()};
}

void Replica::OnSaved() {
  if (collected_) saved_ = std::move(*collected_);
  collected_.reset();
  if (found_.lineage) host_.shelf.Keep(shard_, *found_.lineage);
  if (key_.public_key() != host_.key.public_key()) host_.shelf.Keep(shard_, key_);
  if (found_.forgotten) host_.shelf.KeepForgotten(shard_);  // by that key: so after it
  for (const pbft::Contradiction& found : found_.contradictions) host_.shelf.Keep(shard_, found);
  if (!core_) return;
  const pbft::Sequence covered =
      std::min({saved_.executed, core_->executed(), core_->stable().statement.sequence});
  if (covered > core_->memory().covered) core_->Cover(covered);
  for (const pbft::Record& record : core_->memory().Records()) host_.shelf.Keep(shard_, record);
  work_.NotifyAll();
}

}  // namespace coterie::node::bft
