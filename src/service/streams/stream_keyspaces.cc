#include "service/streams/stream_keyspaces.h"

#include <fmt/format.h>

#include <algorithm>

#include "clock/wall_interval.h"
#include "keyspace/streams.h"
#include "model/streams/batch.h"
#include "model/streams/layout.h"
#include "model/streams/store.h"
#include "node/control/needed_keyspace.h"
#include "service/streams/backlog_metrics.h"
#include "service/streams/stream_placement.h"

namespace coterie::node {

using streams::Reply;
using streams::Request;

namespace {
constexpr std::size_t kNameBytesMax = 249;
constexpr std::size_t kIdBytes = 16;

Status CheckName(std::string_view name) {
  constexpr std::string_view kAllowed =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  const bool good = !name.empty() && name.size() <= kNameBytesMax && name != "." && name != ".." &&
                    name.find_first_not_of(kAllowed) == std::string_view::npos;
  if (good) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("A stream's name has 1 to {} characters of a-z, A-Z, 0-9, '.', '_' and "
                          "'-'.",
                          kNameBytesMax));
}

Status CheckPartitions(std::uint32_t partitions) {
  if (partitions >= 1 && partitions <= streams::kPartitionsMax) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("A stream has 1 to {} partitions.", streams::kPartitionsMax));
}

std::string NewId(Random& random) {
  std::string id;
  while (id.size() < kIdBytes) id.push_back(static_cast<char>(random.Below(256)));
  return id;
}

void AddSettings(const streams::Settings& settings,
                 google::protobuf::RepeatedPtrField<streams::Setting>& out) {
  for (const auto& [name, value] : settings) {
    streams::Setting& one = *out.Add();
    one.set_name(name);
    one.set_value(streams::CanonicalSetting(name, value));
  }
}

Streams::Extent ExtentFrom(const Reply& reply) {
  return {reply.start(), reply.stable(), reply.end(), Term(reply.term())};
}

template <class Bytes>
Streams::BasicRead<Bytes> ReadWithBatches(const Reply& reply, Bytes batches) {
  Streams::BasicRead<Bytes> read{
      .batches = std::move(batches), .extent = ExtentFrom(reply), .aborted = {}};
  for (const streams::Aborted& one : reply.aborted())
    read.aborted.push_back({one.producer(), one.first()});
  return read;
}

runtime::Task<Result<Streams::SharedRead>> FetchAtReplica(StreamReplica* here,
                                                          streams::Partition partition,
                                                          streams::Fetch fetch, Instant deadline) {
  if (here == nullptr) co_return Fail(ErrorCode::kNotLeader);
  BufferChain batches;
  COT_CO_ASSIGN(const Reply reply,
                co_await here->Fetch(std::move(partition), std::move(fetch), &batches, deadline));
  co_return ReadWithBatches(reply, std::move(batches));
}

runtime::Task<Result<Reply>> AppendAtReplica(ShardClient& shards, ShardId shard,
                                             streams::Partition partition, Buffer batch,
                                             Instant deadline) {
  auto append = [shard, partition = std::move(partition), batch = std::move(batch),
                 deadline](const Directory& directory) mutable {
    StreamReplica* const here = directory.Local(&Kind::stream, shard);
    if (here == nullptr) return runtime::Ready<Reply>(Fail(ErrorCode::kNotLeader));
    return here->Append(std::move(partition), std::move(batch), deadline);
  };
  return shards.RunAtReplica<Reply>(shard, deadline, std::move(append));
}

Request AppendRequestOf(streams::Partition partition, std::string_view batch) {
  Request request;
  *request.mutable_partition() = std::move(partition);
  request.mutable_append()->set_batch(batch.data(), batch.size());
  return request;
}
}  // namespace

Streams::Read StreamKeyspaces::ReadFrom(Reply reply) {
  return ReadWithBatches(reply, std::move(*reply.mutable_batches()));
}

StreamKeyspaces::StreamKeyspaces(Host host)
    : host_(std::move(host)),
      waiting_(host_.world,
               [this](ShardId shard, Request request, Instant deadline) {
                 return Ask(shard, std::move(request), deadline);
               }),
      catalog_(
          host_.world, host_.control,
          [this](ShardId shard, Request request, Instant deadline) {
            return Ask(shard, std::move(request), deadline);
          },
          host_.own_catalog) {}

StreamKeyspaces::~StreamKeyspaces() {
  backlog_.reset();
  scope_.Cancel();
  catalog_.Stop();
}

void StreamKeyspaces::Start() {
  StartCatalog();
  scope_.Spawn(SpreadLeaders());
  const ShardLocator* const locator = host_.shards.directory().locator();
  const std::string subject =
      fmt::format("streams on reactor {}", locator == nullptr ? 0 : locator->index());
  scope_.Spawn(RunChore({.kind = runtime::JobKind::kRetention, .subject = subject},
                        &StreamKeyspaces::Retain));
  scope_.Spawn(
      RunChore({.kind = runtime::JobKind::kExpiry, .subject = subject}, &StreamKeyspaces::Expire));
  if (locator != nullptr && locator->index() != 0) return;
  backlog_ = std::make_unique<BacklogMetrics>(BacklogMetrics::Host{
      host_.world, host_.self, *this, *this, [this](StreamPartition partition, Instant deadline) {
        return EndOf(std::move(partition), deadline);
      }});
}

runtime::Task<void> StreamKeyspaces::AwaitList(Instant until) {
  if (catalog_.HomeIn(*host_.control.map()) == nullptr) co_return;
  (void)co_await catalog_.AwaitVersion(1, until);
}

runtime::Task<Status> StreamKeyspaces::AwaitCatalogs(std::uint64_t version, Instant deadline) {
  const ShardLocator* const locator =
      host_.own_catalog.empty() ? host_.shards.directory().locator() : nullptr;
  for (std::size_t i = 0; locator != nullptr && i < locator->count(); ++i) {
    COT_CO_TRY(co_await locator->Ask<void>(i, deadline, [version, deadline](const Reactor& there) {
      return there.streams->catalog_.AwaitVersion(version, deadline);
    }));
  }
  co_return co_await catalog_.AwaitVersion(version, deadline);
}

runtime::Task<Result<ShardId>> StreamKeyspaces::ListShard(Instant deadline) {
  for (;;) {
    const placement::ClusterMapPtr map = host_.control.map();
    if (const placement::Keyspace* const there = catalog_.HomeIn(*map)) {
      co_return there->shards.front().id;
    }
    if (!host_.own_catalog.empty()) co_return Fail(ErrorCode::kNoKeyspace, host_.own_catalog);
    if (map->Find(keyspace::kStreamKeyspace) != nullptr) {
      co_return Fail(
          ErrorCode::kPromiseContradiction,
          "Keyspace 'streams' must hold the stream catalog, but it is not a stream keyspace.");
    }
    keyspace::Promise promise{.name = std::string(keyspace::kStreamKeyspace),
                              .partition = keyspace::Partition::kByStream};
    COT_CO_TRY(co_await MakeNeededKeyspace(&host_.world.executor(), &host_.control,
                                           std::move(promise), deadline));
  }
}

runtime::Task<Result<StreamInfo>> StreamKeyspaces::Create(StreamInfo wanted, std::string keyspace,
                                                          Instant deadline) {
  COT_CO_TRY(CheckName(wanted.name));
  COT_CO_TRY(CheckPartitions(wanted.partitions));
  COT_CO_TRY(streams::CheckSettings(wanted.settings));
  COT_CO_ASSIGN(const ShardId list, co_await ListShard(deadline));
  if (Status free = co_await CheckNotReserved(wanted.name, deadline); !free) {
    if (Find(wanted.name) != nullptr) co_return Fail(ErrorCode::kStreamExists, wanted.name);
    co_return std::unexpected(std::move(free.error()));
  }
  if (keyspace.empty()) {
    COT_CO_ASSIGN(keyspace, co_await KeyspaceForStream(&host_.world, &host_.control,
                                                       wanted.settings, deadline));
  }
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const home = map->Find(keyspace);
  if (home == nullptr) co_return Fail(ErrorCode::kNoKeyspace, std::move(keyspace));
  if (!keyspace::HoldsStreams(home->promise)) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   fmt::format("Keyspace '{}' holds no streams.", keyspace));
  }
  COT_CO_TRY(CheckStreamPlacement(wanted.settings, {}, home->promise));
  // Whether its keyspace is gone; of one that this node has yet to hear of the shards are newer.
  const auto is_left = [&] {
    const Catalog::Entry* const before = catalog_.Find(wanted.name);
    return before != nullptr && before->home.value < map->next_shard &&
           map->FindShard(before->home) == nullptr;
  };
  if (is_left()) COT_CO_TRY(co_await CatchUp(deadline));  // another node may have made it anew
  if (is_left()) {
    Request remove;
    remove.mutable_remove_stream()->set_name(wanted.name);
    (void)co_await AskFirmly(list, std::move(remove), deadline);
  }
  Request request;
  streams::Stream& stream = *request.mutable_create_stream()->mutable_stream();
  stream.set_name(wanted.name);
  stream.set_id(NewId(host_.world.random()));
  stream.set_partitions(wanted.partitions);
  AddSettings(wanted.settings, *stream.mutable_settings());
  stream.set_home(home->shards.front().id.value);
  COT_CO_ASSIGN(const Reply reply, co_await AskFirmly(list, std::move(request), deadline));
  COT_CO_TRY(co_await AwaitCatalogs(reply.version(), deadline));
  // Of a new keyspace leaders have yet to be elected.
  const auto led = [this](const placement::Shard& shard) {
    return PlaceOfShard(shard.id).leader != NodeId();
  };
  resilience::Backoff backoff(resilience::kRoutingRetry);
  while (!std::ranges::all_of(home->shards, led) && host_.world.Now() < deadline) {
    co_await runtime::Sleep(host_.world.executor(), backoff.Next());
  }
  const StreamInfo* const made = Find(wanted.name);
  if (made == nullptr) co_return Fail(ErrorCode::kNoStream, "it was removed again");
  co_return *made;
}

runtime::Task<Status> StreamKeyspaces::Remove(std::string name, Instant deadline) {
  if (Find(name) == nullptr) co_return Fail(ErrorCode::kNoStream, std::move(name));
  const ShardId home = catalog_.Find(name)->home;
  COT_CO_ASSIGN(const ShardId list, co_await ListShard(deadline));
  Request request;
  request.mutable_remove_stream()->set_name(std::move(name));
  COT_CO_ASSIGN(const Reply reply, co_await AskFirmly(list, std::move(request), deadline));
  COT_CO_TRY(co_await AwaitCatalogs(reply.version(), deadline));
  // A node looks for a name that it does not know, but trusts one that it knows. If the name is
  // used again, a node that still has the old stream would store records and offsets in that one.
  (void)co_await AwaitOtherNodes(list, home, reply.version(), deadline);
  co_return Ok();
}

runtime::Task<Status> StreamKeyspaces::Change(StreamInfo wanted, Instant deadline) {
  if (Find(wanted.name) == nullptr) co_return Fail(ErrorCode::kNoStream, std::move(wanted.name));
  streams::Settings merged = wanted.settings;
  merged.merge(streams::Settings(Find(wanted.name)->settings));
  COT_CO_TRY(streams::CheckSettings(merged));
  const placement::ClusterMapPtr map = host_.control.map();
  const Catalog::Entry& entry = *catalog_.Find(wanted.name);
  if (const placement::Keyspace* const home = map->KeyspaceOf(entry.home))
    COT_CO_TRY(CheckStreamPlacement(wanted.settings, entry.info.settings, home->promise));
  if (wanted.partitions > 1) COT_CO_TRY(CheckPartitions(wanted.partitions));
  COT_CO_ASSIGN(const ShardId list, co_await ListShard(deadline));
  Request request;
  streams::ChangeStream& change = *request.mutable_change_stream();
  change.set_name(wanted.name);
  if (wanted.partitions > 1) change.set_partitions(wanted.partitions);
  AddSettings(wanted.settings, *change.mutable_settings());
  COT_CO_ASSIGN(const Reply reply, co_await AskFirmly(list, std::move(request), deadline));
  Status known = co_await AwaitCatalogs(reply.version(), deadline);
  co_return known;
}

runtime::Task<Status> StreamKeyspaces::CatchUp(Instant deadline) {
  COT_CO_TRY(co_await host_.control.Newest(deadline));  // the keyspace may be as new
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const keyspace = catalog_.HomeIn(*map);
  if (keyspace == nullptr) co_return Ok();
  Request newest;
  newest.mutable_read_extent();
  COT_CO_ASSIGN(const Reply list,
                co_await AskFirmly(keyspace->shards.front().id, std::move(newest), deadline));
  Status known = co_await catalog_.AwaitVersion(list.version(), deadline);
  co_return known;
}

std::vector<StreamInfo> StreamKeyspaces::All() const {
  const placement::ClusterMapPtr map = host_.control.map();
  std::vector<StreamInfo> all;
  for (const auto& [name, entry] : catalog_.entries()) {
    if (map->FindShard(entry.home) != nullptr) all.push_back(entry.info);
  }
  return all;
}

const StreamInfo* StreamKeyspaces::Find(std::string_view name) const {
  const Catalog::Entry* const entry = catalog_.Find(name);
  const bool there = entry != nullptr && host_.control.map()->FindShard(entry->home) != nullptr;
  return there ? &entry->info : nullptr;
}

// One stream's partitions are dealt to the shards in turn, beginning anywhere.
Result<StreamKeyspaces::Place> StreamKeyspaces::Locate(const StreamPartition& partition) const {
  const Catalog::Entry* const stream = catalog_.Find(partition.stream);
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const home =
      stream == nullptr ? nullptr : map->KeyspaceOf(stream->home);
  if (home == nullptr || partition.number >= stream->info.partitions) {
    return Fail(ErrorCode::kNoStream, fmt::format("{}/{}", partition.stream, partition.number));
  }
  Place place{.stream = stream, .shard = {}, .partition = {}};
  const std::uint64_t first = placement::KeyHash(stream->id);
  place.shard = home->shards[(first + partition.number) % home->shards.size()].id;
  place.partition.set_stream(stream->id);
  place.partition.set_number(partition.number);
  return place;
}

StreamPlace StreamKeyspaces::PlaceOf(const StreamPartition& partition) const {
  const auto place = Locate(partition);
  return place ? PlaceOfShard(place->shard) : StreamPlace();
}

runtime::Task<Result<std::uint64_t>> StreamKeyspaces::BytesOf(StreamPartition partition,
                                                              Instant deadline) {
  COT_CO_ASSIGN(const Place place, Locate(partition));
  if (!host_.shards.HasReplica(place.shard)) co_return Fail(ErrorCode::kNotReplica);
  const auto measure = [shard = place.shard, name = streams::layout::PartitionName(
                                                 place.partition)](const Directory& directory) {
    const StreamReplica* const here = directory.Local(&Kind::stream, shard);
    if (here == nullptr) return runtime::Ready<std::uint64_t>(Fail(ErrorCode::kNotReplica));
    const auto& known = here->store().state().partitions;
    const auto found = known.find(name);
    return runtime::Ready<std::uint64_t>(
        found == known.end() ? 0 : found->second.written() - found->second.dropped());
  };
  co_return co_await host_.shards.RunAtReplica<std::uint64_t>(place.shard, deadline, measure);
}

runtime::Task<Result<Streams::Appended>> StreamKeyspaces::AppendShared(StreamPartition partition,
                                                                       Buffer batch,
                                                                       Instant deadline) {
  COT_CO_ASSIGN(Place place, Locate(partition));
  const streams::Limits& limits = place.stream->limits;
  if (batch.size() > limits.batch_bytes_max) {
    co_return Fail(ErrorCode::kTooLarge,
                   fmt::format("a batch of {} bytes; max.message.bytes allows {}", batch.size(),
                               limits.batch_bytes_max));
  }
  Appended appended;
  if (limits.stamps) {
    COT_CO_TRY(streams::CheckBatch(batch));
    appended.time_ms = static_cast<std::int64_t>(clock::MiddleMs(host_.world.WallNow()));
    std::string stamped(batch.view());
    streams::StampBatch(stamped, appended.time_ms);
    batch = Buffer(std::move(stamped));
  }
  auto append =
      IsLedHere(place.shard)
          ? AppendAtReplica(host_.shards, place.shard, std::move(place.partition), std::move(batch),
                            deadline)
          : Ask(place.shard, AppendRequestOf(std::move(place.partition), batch), deadline);
  batch = {};
  COT_CO_ASSIGN(const Reply reply, co_await std::move(append));
  appended.first = reply.offset();
  appended.log_start = reply.start();
  co_return appended;
}

runtime::Task<Result<Streams::Extent>> StreamKeyspaces::ExtentOf(StreamPartition partition,
                                                                 Instant deadline) {
  COT_CO_ASSIGN(Place place, Locate(partition));
  Request request;
  *request.mutable_partition() = std::move(place.partition);
  request.mutable_read_extent();
  COT_CO_ASSIGN(const Reply reply, co_await AskHere(place.shard, std::move(request), deadline));
  co_return ExtentFrom(reply);
}

runtime::Task<Result<std::int64_t>> StreamKeyspaces::EndOf(StreamPartition partition,
                                                           Instant deadline) {
  COT_CO_ASSIGN(Place place, Locate(partition));
  Request request;
  *request.mutable_partition() = std::move(place.partition);
  request.mutable_read_extent();
  COT_CO_ASSIGN(const Reply reply, co_await Ask(place.shard, std::move(request), deadline));
  co_return reply.end();
}

runtime::Task<Result<Streams::SharedRead>> StreamKeyspaces::FetchShared(StreamPartition partition,
                                                                        std::int64_t from,
                                                                        std::size_t bytes,
                                                                        bool committed_only,
                                                                        Instant deadline) {
  COT_CO_ASSIGN(Place place, Locate(partition));
  if (!host_.shards.HasReplica(place.shard)) co_return LedElsewhere(place.shard);
  streams::Fetch fetch;
  fetch.set_offset(from);
  fetch.set_bytes(bytes);
  fetch.set_committed_only(committed_only);
  auto read = [shard = place.shard, of = std::move(place.partition), fetch,
               deadline](const Directory& directory) mutable {
    return FetchAtReplica(directory.Local(&Kind::stream, shard), std::move(of), fetch, deadline);
  };
  co_return co_await host_.shards.RunAtReplica<SharedRead>(place.shard, deadline, std::move(read));
}

runtime::Task<Result<Streams::Timed>> StreamKeyspaces::FindTime(StreamPartition partition,
                                                                std::int64_t time_ms,
                                                                Instant deadline) {
  COT_CO_ASSIGN(Place place, Locate(partition));
  Request request;
  *request.mutable_partition() = std::move(place.partition);
  request.mutable_find_time()->set_time_ms(time_ms);
  COT_CO_ASSIGN(const Reply reply, co_await AskFirmly(place.shard, std::move(request), deadline));
  co_return Timed{reply.offset(), reply.time_ms()};
}

runtime::Task<Result<std::int64_t>> StreamKeyspaces::Trim(StreamPartition partition,
                                                          std::int64_t offset, Instant deadline) {
  COT_CO_ASSIGN(Place place, Locate(partition));
  Request request;
  *request.mutable_partition() = std::move(place.partition);
  request.mutable_trim()->set_offset(offset);
  COT_CO_ASSIGN(const Reply reply, co_await AskFirmly(place.shard, std::move(request), deadline));
  co_return reply.offset();
}

runtime::Task<Result<Streams::Producer>> StreamKeyspaces::NewProducer(std::string name,
                                                                      Instant deadline) {
  COT_CO_ASSIGN(const ShardId list, co_await ListShard(deadline));
  Request request;
  request.mutable_new_producer()->set_name(std::move(name));
  COT_CO_ASSIGN(const Reply reply, co_await AskFirmly(list, std::move(request), deadline));
  co_return Producer{reply.producer(), static_cast<std::int16_t>(reply.producer_epoch())};
}

runtime::Task<Status> StreamKeyspaces::EndTransaction(StreamPartition partition, Producer producer,
                                                      Decision decision, Instant deadline) {
  COT_CO_ASSIGN(Place place, Locate(partition));
  Request request;
  *request.mutable_partition() = std::move(place.partition);
  streams::EndTransaction& end = *request.mutable_end_transaction();
  end.set_producer(producer.id);
  end.set_epoch(producer.epoch);
  end.set_committed(decision.commits);
  end.set_decision(decision.number);
  COT_CO_TRY(co_await AskFirmly(place.shard, std::move(request), deadline));
  co_return Ok();
}

}  // namespace coterie::node
