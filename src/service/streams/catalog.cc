#include "service/streams/catalog.h"

#include <algorithm>
#include <utility>

#include "keyspace/streams.h"
#include "resilience/backoff.h"

namespace coterie::node {

using streams::Reply;

namespace {
constexpr Duration kListWithin = 8s;  // longer than a replica waits for news

Catalog::Entry EntryOf(const streams::Stream& stream) {
  Catalog::Entry entry;
  entry.info.name = stream.name();
  entry.info.partitions = stream.partitions();
  std::copy_n(stream.id().begin(), std::min(stream.id().size(), entry.info.id.size()),
              entry.info.id.begin());
  for (const streams::Setting& one : stream.settings()) {
    entry.info.settings.emplace(one.name(), one.value());
  }
  entry.id = stream.id();
  entry.home = ShardId(stream.home());
  entry.limits = streams::LimitsOf(entry.info.settings);
  return entry;
}
}  // namespace

const placement::Keyspace* Catalog::DefaultIn(const placement::ClusterMap& map) {
  const placement::Keyspace* const found = map.Find(keyspace::kStreamKeyspace);
  return found != nullptr && keyspace::HoldsStreams(found->promise) ? found : nullptr;
}

const Catalog::Entry* Catalog::Find(std::string_view name) const {
  const auto found = all_.entries.find(name);
  return found == all_.entries.end() ? nullptr : &found->second;
}

const Catalog::Entry* Catalog::FindId(std::string_view id) const {
  const auto found = all_.names.find(id);
  return found == all_.names.end() ? nullptr : Find(found->second);
}

void Catalog::List::Remove(const std::string& name) {
  const auto found = entries.find(name);
  if (found == entries.end()) return;
  names.erase(found->second.id);
  entries.erase(found);
}

void Catalog::List::Put(Entry entry) {
  Remove(entry.info.name);  // it may have had another id
  names.emplace(entry.id, entry.info.name);
  const std::string name = entry.info.name;
  entries.emplace(name, std::move(entry));
}

runtime::Task<Status> Catalog::AwaitVersion(std::uint64_t version, Instant deadline) {
  while (version_ < version) {
    const bool notified = co_await changed_.WaitUntil(deadline);
    if (!notified) co_return Fail(ErrorCode::kTimedOut, "the list of streams is behind here");
  }
  co_return Ok();
}

void Catalog::TakeFrom(ShardId list) {
  if (list == list_) return;
  list_ = list;
  all_ = {};
  gathered_.reset();
  asked_ = since_ = version_ = 0;
}

void Catalog::Take(const Reply& page) {
  if (page.anew()) {
    gathered_.emplace();
    asked_ = since_ = 0;
    return;
  }
  const bool lags = page.version() < asked_ || (page.newest() != 0 && page.newest() < since_);
  if (lags) return;
  if (asked_ == 0) since_ = page.newest();
  List& to = gathered_ ? *gathered_ : all_;
  for (const std::string& name : page.removed()) to.Remove(name);
  for (const streams::Stream& stream : page.streams()) to.Put(EntryOf(stream));
  asked_ = page.version();
  if (page.more()) return;
  since_ = 0;
  if (gathered_) all_ = *std::exchange(gathered_, std::nullopt);
  version_ = asked_;
  changed_.NotifyAll();
}

runtime::Task<void> Catalog::Follow() {
  for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
    const placement::ClusterMapPtr map = control_.map();
    const placement::Keyspace* const keyspace = DefaultIn(*map);
    if (keyspace == nullptr) {
      TakeFrom(ShardId());
      co_await control_.changed().Wait();
      continue;
    }
    TakeFrom(keyspace->shards.front().id);
    streams::Request request;
    request.mutable_list_streams()->set_after(asked_);
    request.mutable_list_streams()->set_since(since_);
    const Instant deadline = world_.Now() + kListWithin;
    const auto page = co_await ask_(list_, std::move(request), deadline);
    if (page) {
      backoff.Reset();
      Take(*page);
    } else {
      co_await runtime::Sleep(world_.executor(), backoff.Next());
    }
  }
}

}  // namespace coterie::node
