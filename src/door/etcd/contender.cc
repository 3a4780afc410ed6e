#include "door/etcd/contender.h"

#include <fmt/format.h>

#include <utility>

#include "door/etcd/mutants.h"
#include "resilience/backoff.h"
#include "runtime/waits.h"

namespace coterie::door::etcd {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using net::GrpcCode;
using runtime::Task;

constexpr std::string_view kRange = "/etcdserverpb.KV/Range";
constexpr std::int64_t kLeaseSeconds = 60;  // [etcd client/v3/concurrency/session.go]
constexpr std::size_t kPolledBytes = 4u << 10;

/// Whether what failed so may do better later.
bool MayPass(GrpcCode code) {
  return code == GrpcCode::kUnavailable || code == GrpcCode::kResourceExhausted;
}

/// Whether the watcher has seen a deletion, or is finished: either way it is time to look.
bool HasNews(kv::Watcher& watcher) {
  const auto polled = watcher.Poll(kPolledBytes);
  return !polled || !polled->events.empty();
}

}  // namespace

/// What is known of the key. Shared with the task that puts it, which goes on when the call has
/// ended: only who knows whether the key came to be can delete it.
struct Contender::Place {
  explicit Place(runtime::Executor& executor) : entered(executor) {}

  std::string key;
  std::int64_t lease = 0;
  bool own_lease = false;
  kv::Revision created = 0;
  kv::Revision put = 0;  // by this call; 0: not known to have happened
  bool abandoned = false;
  runtime::Slot<Answer> entered;
};

RangeRequest ContenderOf(std::string_view name, bool oldest) {
  RangeRequest request;
  request.set_key(std::string(name) + '/');
  request.set_range_end(std::string(name) + static_cast<char>('/' + 1));
  request.set_sort_target(RangeRequest::CREATE);
  request.set_sort_order(oldest ? RangeRequest::ASCEND : RangeRequest::DESCEND);
  request.set_limit(1);
  return request;
}

Contender::Contender(Shared& shared, std::string name, std::int64_t lease)
    : shared_(shared),
      name_(std::move(name)),
      place_(std::make_shared<Place>(shared.keyspace.world().executor())) {
  place_->lease = lease;
}

Contender::~Contender() {
  if (kept_ || COT_LOCK_MUTANT(kLeaveKey)) return;
  place_->abandoned = true;
  if (place_->entered.set()) shared_.background.Spawn(Leave(&shared_, place_));
}

const std::string& Contender::key() const { return place_->key; }
kv::Revision Contender::created() const { return place_->created; }
std::int64_t Contender::lease() const { return place_->lease; }

// ---- coming and going

namespace {
Task<std::expected<std::int64_t, net::GrpcStatus>> GrantLease(Shared* shared) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(kLeaseSeconds);
  auto granted = co_await CallOwn<etcdserverpb::LeaseGrantResponse>(
      shared, "/etcdserverpb.Lease/LeaseGrant", std::move(request));
  if (!granted) co_return std::unexpected(std::move(granted.error()));
  co_return granted->id();
}
}  // namespace

Task<void> Contender::Enter(Shared* shared, std::shared_ptr<Place> place, std::string value) {
  if (place->lease == 0) {
    auto lease = co_await GrantLease(shared);
    if (!lease) {
      place->entered.Set(std::unexpected(std::move(lease.error())));
      co_return;
    }
    place->lease = *lease;
    place->own_lease = true;
  }
  place->key += fmt::format("{:x}", place->lease);
  etcdserverpb::PutRequest request;
  request.set_key(place->key);
  request.set_value(std::move(value));
  request.set_lease(place->lease);
  request.set_prev_kv(true);
  auto put = co_await CallOwn<etcdserverpb::PutResponse>(shared, "/etcdserverpb.KV/Put",
                                                         std::move(request));
  if (put) {
    // Who had a key has it still, in its old place: this call is the same one's, made again.
    place->put = put->header().revision();
    place->created = put->has_prev_kv() ? put->prev_kv().create_revision() : place->put;
    place->entered.Set(std::move(*put->mutable_header()));
  } else {
    place->entered.Set(std::unexpected(std::move(put.error())));
  }
  if (place->abandoned) co_await Leave(shared, place);
}

/// Deletes the key if nobody has put it since: the same client may have asked again, at another
/// node, and hold it by that.
Task<void> Contender::Leave(Shared* shared, std::shared_ptr<Place> place) {
  runtime::Executor& executor = shared->keyspace.world().executor();
  co_await runtime::Yield(executor);  // whoever destroys the Contender goes first
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    GrpcCode outcome = GrpcCode::kOk;
    if (place->own_lease) {
      etcdserverpb::LeaseRevokeRequest request;
      request.set_id(place->lease);
      const auto revoked = co_await CallOwn<etcdserverpb::LeaseRevokeResponse>(
          shared, "/etcdserverpb.Lease/LeaseRevoke", std::move(request));
      if (!revoked) outcome = revoked.error().code;
    } else if (place->put != 0) {
      etcdserverpb::TxnRequest request;
      auto& untouched = *request.add_compare();
      untouched.set_key(place->key);
      untouched.set_target(etcdserverpb::Compare::MOD);
      untouched.set_mod_revision(place->put);
      request.add_success()->mutable_request_delete_range()->set_key(place->key);
      const auto deleted = co_await CallOwn<etcdserverpb::TxnResponse>(
          shared, "/etcdserverpb.KV/Txn", std::move(request));
      if (!deleted) outcome = deleted.error().code;
    }
    if (!MayPass(outcome)) co_return;
    co_await runtime::Sleep(executor, backoff.Next());
  }
}

// ---- waiting

Task<Contender::Answer> Contender::Win(std::string value, EtcdError lost) {
  place_->key = name_ + '/';
  shared_.background.Spawn(Enter(&shared_, place_, std::move(value)));
  Answer entered = co_await place_->entered.Wait();
  if (!entered) co_return entered;
  // No key gets older: who was the oldest at any revision since the put stays it. So what this
  // replica has applied will do, and the wait outlasts a leader.
  RangeRequest older = ContenderOf(name_, /*oldest=*/false);
  older.set_max_create_revision(place_->created - 1);
  older.set_keys_only(true);
  older.set_serializable(true);
  for (bool waited = false;; waited = true) {
    const Answer here = co_await FindKey(/*linearizable=*/false, lost);
    if (!here) co_return here;
    const auto ahead = co_await CallOwn<RangeResponse>(&shared_, kRange, older);
    if (!ahead) co_return std::unexpected(ahead.error());
    const bool trusts = (waited && COT_LOCK_MUTANT(kTrustNews)) || COT_LOCK_MUTANT(kBarge);
    if (!ahead->kvs().empty() && !trusts) {
      co_await AwaitDeletion(ahead->kvs(0).key(), here->revision());
      continue;
    }
    if (!waited) co_return entered;
    Answer found = co_await FindKey(/*linearizable=*/true, lost);
    co_return found;
  }
}

Task<Contender::Answer> Contender::FindKey(bool linearizable, EtcdError lost) {
  RangeRequest request;
  request.set_key(place_->key);
  request.set_keys_only(true);
  request.set_serializable(!linearizable);
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    auto found = co_await CallOwn<RangeResponse>(&shared_, kRange, request);
    if (!found && MayPass(found.error().code)) {
      co_await runtime::Sleep(shared_.keyspace.world().executor(), backoff.Next());
      continue;
    }
    if (!found) co_return std::unexpected(std::move(found.error()));
    const bool same = !found->kvs().empty() && found->kvs(0).create_revision() == place_->created;
    if (!same) co_return Refuse(lost);
    co_return std::move(*found->mutable_header());
  }
}

Task<void> Contender::AwaitDeletion(std::string other, kv::Revision after) {
  runtime::Executor& executor = shared_.keyspace.world().executor();
  runtime::Notification wake(executor);
  kv::WatchSpec spec{.key = std::move(other), .start = after + 1, .no_put = true};
  const auto theirs = shared_.keyspace.Watch(spec, wake);
  spec.key = place_->key;
  const auto ours = shared_.keyspace.Watch(spec, wake);
  const Instant began = shared_.keyspace.world().Now();
  while (!HasNews(*theirs) && !HasNews(*ours)) {
    if (theirs->pending() || ours->pending()) {
      co_await runtime::Yield(executor);  // a long history, in turns
    } else {
      co_await wake.Wait();
      shared_.wakeups.Add();
    }
  }
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteLongPoll(waits, shared_.keyspace.world().Now() - began);
}

}  // namespace coterie::door::etcd
