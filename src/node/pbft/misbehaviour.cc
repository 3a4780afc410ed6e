// Lies on purpose, for demo clusters and tests: what the others are for.
#include <algorithm>
#include <utility>

#include "consensus/pbft/codec.h"
#include "node/pbft/replica.h"
#include "node/pbft/wire.h"

namespace coterie::node::bft {
namespace {

constexpr Duration kJustInTime = 800ms;  // a request may wait for a second
constexpr std::size_t kOverheardMax = 256;

}  // namespace

Status Replica::Misbehave(std::string_view behaviour) {
  COT_ASSIGN(const std::size_t number, ParseMisbehaviour(behaviour));
  behaviour_ = static_cast<Behaviour>(number);
  censored_.clear();
  overheard_.clear();
  host_.world.log().Warn("pbft", "{}: this replica is {} now", keyspace_, behaviour);
  work_.NotifyAll();
  return Ok();
}

/// The one that asks first.
bool Replica::Censors(const proven::Request& request) const {
  if (behaviour_ != Behaviour::kCensor || request.op == proven::Op::kClaim) return false;
  if (censored_.empty()) censored_ = proven::KeyOf(request.client);
  return censored_ == proven::KeyOf(request.client);
}

void Replica::Overhear(std::string_view bytes) {
  if (overheard_.size() == kOverheardMax) overheard_.pop_front();
  overheard_.emplace_back(bytes);
}

runtime::Task<void> Replica::SendLate(NodeId to, std::string header, std::string bytes) {
  co_await runtime::Sleep(host_.world.executor(), kJustInTime);
  host_.transport.Send(to, FrameType::kPbft, header, bytes);
}

void Replica::SendAsTold(const pbft::Envelope& envelope, const std::string& header) {
  if (behaviour_ == Behaviour::kSilent) return;
  std::string bytes = pbft::Encode(Twisted(envelope));
  if (behaviour_ == Behaviour::kSlow &&
      std::holds_alternative<pbft::PrePrepare>(*envelope.message)) {
    return scope_.Spawn(SendLate(envelope.to, header, std::move(bytes)));
  }
  host_.transport.Send(envelope.to, FrameType::kPbft, header, bytes);
  if (behaviour_ == Behaviour::kReplay) Overhear(bytes);
  if (host_.world.random().Chance(0.2)) Disturb(header);
}

/// What nobody has asked for.
void Replica::Disturb(const std::string& header) {
  Random& random = host_.world.random();
  const std::vector<NodeId> others = Others();
  const NodeId to = others[random.Below(others.size())];
  if (behaviour_ == Behaviour::kReplay && !overheard_.empty()) {
    host_.transport.Send(to, FrameType::kPbft, header, overheard_[random.Below(overheard_.size())]);
  }
  if (behaviour_ != Behaviour::kBadViewChange) return;
  pbft::ViewChange change{.view = core_->view() + 1 + random.Below(3),
                          .replica = host_.self,
                          .stable = core_->stable(),
                          .prepared = {},
                          .signature = {}};
  change.signature = keys_->Sign(pbft::BytesOf(found_.lineage->current().group(), change));
  host_.transport.Send(to, FrameType::kPbft, header,
                       pbft::Encode(pbft::Message(std::move(change))));
}

pbft::Message Replica::Twisted(const pbft::Envelope& envelope) const {
  pbft::Message twisted = *envelope.message;
  const pbft::Group group = found_.lineage->current().group();
  if (behaviour_ == Behaviour::kBadViewChange) {
    if (auto* const change = std::get_if<pbft::ViewChange>(&twisted)) {
      change->prepared.clear();
      change->signature = keys_->Sign(pbft::BytesOf(group, *change));
    } else if (auto* const view = std::get_if<pbft::NewView>(&twisted)) {
      view->changes.back() = view->changes.front();
      view->signature = keys_->Sign(pbft::BytesOf(group, *view));
    }
    return twisted;
  }
  auto* const order = std::get_if<pbft::PrePrepare>(&twisted);
  auto* const vote = order != nullptr ? &order->vote : std::get_if<pbft::Vote>(&twisted);
  if (vote == nullptr) return twisted;
  const bool state = vote->statement.phase == pbft::Phase::kCheckpoint;
  const bool lies = (behaviour_ == Behaviour::kLieState && state) ||
                    (behaviour_ == Behaviour::kEquivocate && envelope.to.value % 2 == 1);
  if (!lies) return twisted;
  if (order != nullptr) {
    // The same requests at another time: another batch.
    pbft::Batch other = *order->batch;
    ++other.time_ms;
    vote->statement.digest = keys_->Hash(pbft::Encode(other));
    order->batch = std::make_shared<const pbft::Batch>(std::move(other));
  } else {
    vote->statement.digest = keys_->Hash(vote->statement.digest);
  }
  vote->signature = keys_->Sign(pbft::BytesOf(group, vote->statement));
  return twisted;
}

}  // namespace coterie::node::bft
