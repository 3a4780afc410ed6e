#include "node/feed/feed_server.h"

#include <cstddef>
#include <functional>
#include <utility>

#include "node/feed/mutants.h"

namespace coterie::node {
namespace {

using runtime::Task;

constexpr std::size_t kPartBytes = 256u << 10;
constexpr Duration kEncodedLifetime = 10s;  // after its last use

}  // namespace

FeedServer::FeedServer(runtime::World& world, ControlState& state, MapFollower& follower)
    : world_(world), state_(state), follower_(follower), encoding_ended_(world.executor()) {}

Task<Result<std::string>> FeedServer::OnPoll(map_feed::Poll poll) {
  if (!follower_.map()->large) {
    co_return Fail(ErrorCode::kUnimplemented, "the cluster is not large");
  }
  if (world_.Now() - encoded_used_at_ > kEncodedLifetime) encoded_.reset();
  log_.Advance(state_.published());  // the caller may have this version from another node
  const Control::Leader known{NodeId(poll.leader()), Term(poll.term())};
  const Instant until = world_.Now() + kMapPollHold;
  while (state_.map()->version <= poll.version() && follower_.leader() == known) {
    const bool notified = co_await follower_.changed().WaitUntil(until);
    log_.Advance(state_.published());
    if (!notified) break;
  }
  map_feed::PollReply reply;
  if (log_.Covers(poll.version()) && !COT_MAP_FEED_MUTANT(kSendWholeState)) {
    for (std::string& delta : log_.After(poll.version())) reply.add_deltas(std::move(delta));
  } else if (log_.newest()->map.version > poll.version()) {
    co_await EncodeNewerThan(poll.version());
    FillPart(0, *reply.mutable_state());
  }
  const Control::Leader leader = follower_.leader();
  reply.set_leader(leader.node.value);
  reply.set_term(leader.term.value);
  co_return reply.SerializeAsString();
}

Task<void> FeedServer::EncodeNewerThan(std::uint64_t version) {
  if (encoded_ != nullptr && encoded_->version > version && log_.Covers(encoded_->version)) {
    co_return;
  }
  do {
    if (encoding_.empty()) encoding_.Spawn(Encode());
    while (!encoding_.empty()) co_await encoding_ended_.Wait();
  } while (encoded_ == nullptr || encoded_->version <= version);
}

// A task of its own, because a poll's task ends with its connection.
Task<void> FeedServer::Encode() {
  const auto encoded = std::make_shared<EncodedState>();
  encoded->version = log_.newest()->map.version;
  std::function<void()> encode = [encoded, data = log_.newest()] {
    encoded->bytes = EncodeControlData(*data);
  };
  co_await world_.Offload(std::move(encode));
  encoded_ = encoded;
  encoded_used_at_ = world_.Now();
  encoding_ended_.NotifyAll();
}

void FeedServer::FillPart(std::uint64_t offset, map_feed::StatePart& part) {
  encoded_used_at_ = world_.Now();
  part.set_version(encoded_->version);
  part.set_offset(offset);
  part.set_total_bytes(encoded_->bytes.size());
  part.set_data(encoded_->bytes.substr(offset, kPartBytes));
}

Result<std::string> FeedServer::OnState(const map_feed::StatePart& wanted) {
  if (encoded_ == nullptr || encoded_->version != wanted.version() ||
      wanted.offset() >= encoded_->bytes.size()) {
    return Fail(ErrorCode::kStaleEpoch, "that version of the map is no longer kept");
  }
  map_feed::StatePart part;
  FillPart(wanted.offset(), part);
  return part.SerializeAsString();
}

}  // namespace coterie::node
