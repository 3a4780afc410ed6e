#include "node/kind/streams.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "base/coding.h"
#include "clock/wall_interval.h"
#include "keyspace/placement_rules.h"
#include "keyspace/staging.h"
#include "keyspace/streams.h"
#include "model/streams/contents.h"
#include "model/streams/import.h"
#include "model/streams/layout.h"
#include "model/streams/metadata_rows.h"
#include "model/streams/settings.h"
#include "model/streams/store.h"
#include "node/kind/stream_admin.h"
#include "node/kind/stream_replica.h"
#include "node/route/shard_client.h"
#include "runtime/remote.h"
#include "service/backup/cut.h"
#include "service/backup/mutants.h"
#include "service/backup/stream_shard_reader.h"

namespace coterie::node::backup {

using runtime::Task;
using storage::BackupKind;
using storage::BackupRecord;

namespace {

constexpr Duration kReadPatience = 10s;
constexpr std::size_t kBytesOfCommand = 256u << 10;
constexpr std::size_t kPositionsAtOnce = 500;
constexpr int kLookedAtInTurn = 1000;
/// The setting that names another stream. One of the same backup is renamed with it.
constexpr const char* kDeadLetters = "queue.dead.letters";

bool Has(const std::vector<ShardId>& shards, ShardId shard) {
  return std::ranges::find(shards, shard) != shards.end();
}

/// Points `place` at the own catalog of a staged keyspace, which lives as long as the result.
/// A prefix that names one selects its catalog for streams that are stored in its target.
std::shared_ptr<Streams> UseStagedCatalog(Place& place) {
  const std::string catalog = keyspace::IsStagedFor(place.prefix, place.keyspace)
                                  ? std::exchange(place.prefix, {})
                                  : place.keyspace;
  if (!keyspace::IsStaged(catalog)) return nullptr;
  std::shared_ptr<Streams> staged = place.places->OpenStaged(catalog);
  place.streams = staged.get();
  place.places = staged->stream_places();
  return staged;
}

// Records (texts behind their lengths, numbers as varints):
//   kStream        name, partitions, then each setting's name and value
//   kPosition      group, stream, partition, offset, metadata
//   kMetadataRow   the name of its group row, then the value
//   kPartitionRow  stream, partition, then a row of model/streams/contents.h

std::string StreamRecord(const StreamInfo& info, std::string_view name) {
  std::string bytes;
  PutLengthPrefixed(bytes, name);
  PutVarint(bytes, info.partitions);
  for (const auto& [setting, value] : info.settings) {
    PutLengthPrefixed(bytes, setting);
    PutLengthPrefixed(bytes, value);
  }
  return bytes;
}

std::optional<StreamInfo> ParseStream(std::string_view in) {
  const auto name = GetLengthPrefixed(in);
  const auto partitions = name ? GetVarint(in) : std::nullopt;
  if (!partitions) return std::nullopt;
  StreamInfo info{.name = std::string(*name),
                  .partitions = static_cast<std::uint32_t>(*partitions)};
  while (!in.empty()) {
    const auto setting = GetLengthPrefixed(in);
    const auto value = setting ? GetLengthPrefixed(in) : std::nullopt;
    if (!value) return std::nullopt;
    info.settings.emplace(*setting, *value);
  }
  return info;
}

/// What somebody's position, and a row, begin with.
std::string PartitionText(std::string_view stream, std::uint32_t number) {
  std::string bytes;
  PutLengthPrefixed(bytes, stream);
  PutVarint(bytes, number);
  return bytes;
}
std::optional<StreamPartition> TakePartition(std::string_view& in) {
  const auto stream = GetLengthPrefixed(in);
  const auto number = stream ? GetVarint(in) : std::nullopt;
  if (!number) return std::nullopt;
  return StreamPartition{std::string(*stream), static_cast<std::uint32_t>(*number)};
}

/// The streams of a keyspace as one node has them. Whoever has the first shard has the list, too,
/// and the positions of consumers: these are read first, so no position is behind the end.
class StreamsCut final : public Cut {
 public:
  StreamsCut(Place place, std::vector<ShardId> shards, bool lists, StreamCursor cursor,
             std::shared_ptr<Streams> staged)
      : staged_(std::move(staged)),
        place_(std::move(place)),
        shards_(std::move(shards)),
        cursor_(std::move(cursor)),
        lists_(lists),
        streams_(place_.places->In(place_.keyspace)) {}

  /// Before anything else.
  Task<void> FindPartitions() {
    int looked = 0;
    for (std::size_t i = 0; i < streams_.size(); ++i) {
      for (std::uint32_t number = 0; number < streams_[i].partitions; ++number) {
        const auto where = place_.places->WhereIs({streams_[i].name, number});
        if (where && Has(shards_, where->shard)) partitions_.push_back({i, number, *where});
        if (++looked % kLookedAtInTurn == 0) co_await runtime::Yield(place_.world.executor());
      }
    }
  }

  std::string moment() const override {
    return fmt::format("{} partitions to their ends", partitions_.size());
  }
  bool IsHere() const override {
    return std::ranges::all_of(here_, [this](const auto& each) {
      return IsOnReactor(place_, each.first, each.second.reactor);
    });
  }

  Task<Result<bool>> Read(storage::BackupBlockWriter* block) override {
    while (!block->full()) {
      if (lists_) {
        COT_CO_TRY(co_await BeginLists(block));
        lists_ = false;
        continue;
      }
      if (next_group_ < groups_.size()) {
        const bool metadata = streams::IsMetadataRow(groups_[next_group_]);
        Task<Status> reading = metadata ? ReadMetadataRow(block) : ReadPositions(block);
        COT_CO_TRY(co_await std::move(reading));
        ++next_group_;
        continue;
      }
      if (here_.empty()) COT_CO_TRY(co_await TakeViews());
      if (!IsHere()) co_return Fail(ErrorCode::kNotReplica, place_.keyspace);
      if (next_ == partitions_.size()) co_return false;
      COT_CO_TRY(co_await ReadSome(block));
    }
    co_return true;
  }

 private:
  struct Partition {
    std::size_t stream;  // of streams_
    std::uint32_t number;
    StreamPlaces::Where where;
  };
  struct Source {
    std::size_t reactor;
    std::unique_ptr<runtime::Remote<StreamShardReader>> reader;
  };
  using Sources = std::map<ShardId, Source>;

  /// The name in backups: other keyspaces' streams may have it.
  std::string_view NameOf(std::size_t stream) const {
    std::string_view name = streams_[stream].name;
    if (name.starts_with(place_.prefix)) name.remove_prefix(place_.prefix.size());
    return name;
  }

  Task<Status> BeginLists(storage::BackupBlockWriter* block) {
    const Instant deadline = place_.world.Now() + kReadPatience;
    if (!place_.alone && !COT_BACKUP_MUTANT(kForgetPositions)) {
      COT_CO_ASSIGN(groups_, co_await place_.places->AllGroups(deadline));
    }
    if (place_.alone) COT_CO_TRY(co_await ListLocalGroups(deadline));
    for (std::size_t i = 0; i < streams_.size(); ++i) by_name_.emplace(streams_[i].name, i);
    for (std::size_t i = 0; i < streams_.size(); ++i) {
      StreamInfo info = streams_[i];
      const auto letters = info.settings.find(kDeadLetters);
      if (letters != info.settings.end() && by_name_.contains(letters->second))
        letters->second = NameOf(by_name_.at(letters->second));
      const std::string bytes = StreamRecord(info, NameOf(i));
      block->Add(NameOf(i), {.kind = BackupKind::kStream, .bytes = bytes});
    }
    co_return Ok();
  }

  /// Reads the applied state of this node's replica, which needs no leader. Error kNotReplica.
  Task<Result<streams::Reply>> ReadLocal(ShardId shard, streams::Request request,
                                         Instant deadline) {
    auto read = [shard, request = std::move(request)](const Directory& at) {
      const StreamReplica* const replica = at.Local(&Kind::stream, shard);
      return runtime::Ready(replica == nullptr
                                ? Result<streams::Reply>(Fail(ErrorCode::kNotReplica))
                                : replica->store().Read(request));
    };
    return place_.shards.RunAtReplica<streams::Reply>(shard, deadline, std::move(read));
  }

  Task<Status> ListLocalGroups(Instant deadline) {
    groups_.clear();
    group_shards_.clear();
    const View view = place_.directory.Find(keyspace::kStreamKeyspace);
    if (view.keyspace == nullptr || !keyspace::HoldsStreams(view.keyspace->promise)) co_return Ok();
    for (const placement::Shard& shard : view.keyspace->shards) {
      streams::Request request;
      request.mutable_list_groups();
      for (bool more = place_.directory.IsOpen(*view.keyspace, shard); more;) {
        COT_CO_ASSIGN(const streams::Reply reply, co_await ReadLocal(shard.id, request, deadline));
        groups_.insert(groups_.end(), reply.groups().begin(), reply.groups().end());
        group_shards_.resize(groups_.size(), shard.id);
        more = reply.more();
        if (more) request.mutable_list_groups()->set_after(groups_.back());
        co_await runtime::Yield(place_.world.executor());
      }
    }
    co_return Ok();
  }

  Task<Result<Streams::Positions>> ReadLocalPositions(Instant deadline) {
    streams::Request request;
    request.mutable_read_positions()->set_group(groups_[next_group_]);
    COT_CO_ASSIGN(const streams::Reply reply,
                  co_await ReadLocal(group_shards_[next_group_], std::move(request), deadline));
    Streams::Positions positions;
    for (const streams::Position& one : reply.positions()) {
      StreamId id{};
      if (one.partition().stream().size() != id.size()) continue;
      std::ranges::copy(one.partition().stream(), id.begin());
      positions[{place_.streams->NameOf(id), one.partition().number()}] = {
          .offset = one.offset(), .metadata = one.metadata()};
    }
    co_await runtime::Yield(place_.world.executor());
    co_return positions;
  }

  Task<Status> ReadPositions(storage::BackupBlockWriter* block) {
    const std::string& group = groups_[next_group_];
    const Instant deadline = place_.world.Now() + kReadPatience;
    auto reading =
        place_.alone ? ReadLocalPositions(deadline) : place_.streams->PositionsOf(group, deadline);
    COT_CO_ASSIGN(const auto positions, co_await std::move(reading));
    for (const auto& [partition, position] : positions) {
      const auto stream = by_name_.find(partition.stream);
      if (stream == by_name_.end()) continue;
      std::string bytes;
      PutLengthPrefixed(bytes, group);
      bytes += PartitionText(NameOf(stream->second), partition.number);
      PutVarint(bytes, static_cast<std::uint64_t>(position.offset));
      PutLengthPrefixed(bytes, position.metadata);
      block->Add(group, {.kind = BackupKind::kPosition, .bytes = bytes});
    }
    co_return Ok();
  }

  Task<Status> ReadMetadataRow(storage::BackupBlockWriter* block) {
    if (place_.keyspace != keyspace::kStreamKeyspace) co_return Ok();
    const std::string& name = groups_[next_group_];
    const Instant deadline = place_.world.Now() + kReadPatience;
    Streams::GroupRow row;
    if (place_.alone) {
      streams::Request request;
      request.mutable_read_group()->set_group(name);
      COT_CO_ASSIGN(const streams::Reply reply,
                    co_await ReadLocal(group_shards_[next_group_], std::move(request), deadline));
      row.value = reply.value();
    } else {
      COT_CO_ASSIGN(row, co_await place_.streams->ReadGroup(name, deadline));
    }
    if (row.value.empty()) co_return Ok();
    std::string bytes;
    PutLengthPrefixed(bytes, name);
    // A restore under another name leaves it out, so it is not in the digest.
    block->Add(
        name,
        {.kind = BackupKind::kMetadataRow, .passing = true, .bytes = bytes.append(row.value)});
    co_return Ok();
  }

  Source SourceOf(ShardId shard) const {
    using Reader = runtime::Remote<StreamShardReader>;
    const ShardLocator* const locator = place_.directory.locator();
    const std::size_t index = place_.directory.ReactorOf(shard);
    runtime::Lane* const here = locator == nullptr ? nullptr : locator->reactor(0).lane;
    runtime::Lane* const there = locator == nullptr ? nullptr : locator->reactor(index).lane;
    runtime::World* const world = there == nullptr ? &place_.world : &there->world();
    Kind* const ordered = there == nullptr ? &place_.ordered : locator->reactor(index).ordered;
    return {index, std::make_unique<Reader>(here, there, [world, ordered, shard] {
              return std::make_unique<StreamShardReader>(*world, *ordered, shard);
            })};
  }

  template <class Step>
  static Task<Status> OnEach(Sources* sources, Step step) {
    for (auto& [shard, source] : *sources) {
      COT_CO_TRY(co_await source.reader->template Call<void>(Instant::max(), step));
    }
    co_return Ok();
  }

  Task<Status> CatchUpShards(Sources* sources) {
    const Instant deadline = place_.world.Now() + kReadPatience;
    return OnEach(sources, [deadline](StreamShardReader& at) { return at.CatchUp(deadline); });
  }

  /// A transaction's markers reach its partitions one by one, so no instant need have all
  /// transactions whole. The cut takes those that are decided now, waits until they have ended
  /// everywhere, and leaves out the later ones that end before the views are taken.
  Task<Status> TakeViews() {
    Sources sources;
    for (const ShardId shard : shards_) sources.emplace(shard, SourceOf(shard));
    if (!place_.alone) COT_CO_TRY(co_await CatchUpShards(&sources));
    const auto begin = [](StreamShardReader& at) { return runtime::Ready(at.Begin()); };
    COT_CO_TRY(co_await OnEach(&sources, begin));
    StreamPlaces::Decisions decisions;
    if (!place_.alone) {
      const Instant deadline = place_.world.Now() + kReadPatience;
      COT_CO_ASSIGN(decisions, co_await place_.places->AwaitDecisions(deadline));
      if (!decisions.empty()) COT_CO_TRY(co_await CatchUpShards(&sources));
    }
    const auto take_view = [decisions](StreamShardReader& at) {
      return runtime::Ready(at.TakeView(decisions));
    };
    COT_CO_TRY(co_await OnEach(&sources, take_view));
    here_ = std::move(sources);
    co_return Ok();
  }

  Task<Status> ReadSome(storage::BackupBlockWriter* block) {
    // A read that was cancelled has taken rows along.
    if (std::exchange(reading_, true)) {
      co_return Fail(ErrorCode::kNotFound, "a read of this backup was interrupted");
    }
    const Partition& partition = partitions_[next_];
    const std::string_view name = NameOf(partition.stream);
    const std::string head = PartitionText(name, partition.number);
    std::optional<PartitionCursor> from;
    if (place_.resumable) from = cursor_.contains(head) ? cursor_.at(head) : PartitionCursor();
    const auto read = [where = partition.where.name, from](StreamShardReader& at) {
      return at.ReadSome(where, from);
    };
    COT_CO_ASSIGN(const StreamShardReader::Rows some,
                  co_await here_.at(partition.where.shard)
                      .reader->Call<StreamShardReader::Rows>(Instant::max(), read));
    reading_ = false;
    const std::string key = fmt::format("{}/{}", name, partition.number);
    const bool compacts = streams::LimitsOf(streams_[partition.stream].settings).compacts;
    for (const StreamShardReader::Rows::Row& row : some.rows) {
      // What queues know changes as soon as somebody consumes.
      const bool stays =
          row.space == streams::layout::kBatches || row.space == streams::layout::kAborted;
      const std::string bytes = head + row.bytes;
      block->Add(
          key, {.kind = BackupKind::kPartitionRow, .passing = compacts || !stays, .bytes = bytes});
    }
    if (!some.more) ++next_;
    co_return Ok();
  }

  const std::shared_ptr<Streams> staged_;  // see UseStagedCatalog
  const Place place_;
  const std::vector<ShardId> shards_;
  const StreamCursor cursor_;
  bool lists_;
  std::vector<StreamInfo> streams_;
  std::map<std::string, std::size_t, std::less<>> by_name_;
  std::vector<std::string> groups_;
  std::vector<ShardId> group_shards_;  // of groups_, in a cut without a quorum
  std::size_t next_group_ = 0;
  std::vector<Partition> partitions_;
  Sources here_;
  std::size_t next_ = 0;  // of partitions_
  bool reading_ = false;
};

Task<Status> ProposeStreamImport(Replica* replica, std::string command, Instant deadline) {
  if (replica == nullptr) co_return Fail(ErrorCode::kNotReplica);
  COT_CO_ASSIGN(const auto answer, co_await replica->Propose(std::move(command), deadline));
  const streams::Reply& reply = static_cast<const streams::Answer&>(*answer).reply;
  if (reply.error() != 0) co_return Fail(ErrorCode(reply.error()), reply.message());
  co_return Ok();
}

/// Writes a block's records in their order.
class Restoring {
 public:
  Restoring(const Place& place, const Returned& returned, Instant deadline, bool lists)
      : cluster_(*place.places),
        place_(place),
        staged_(UseStagedCatalog(place_)),
        returned_(returned),
        deadline_(deadline),
        lists_(lists) {
    std::string_view rest = returned.block.records;
    while (const auto record = storage::NextRecord(rest)) {
      if (record->kind != BackupKind::kStream) break;  // they lead the first block
      if (const auto info = ParseStream(record->bytes)) names_.insert(info->name);
    }
  }

  Task<Status> Take(BackupRecord record) {
    std::string_view in = record.bytes;
    if (record.kind == BackupKind::kStream) {
      auto info = ParseStream(in);
      if (!info) co_return Fail(ErrorCode::kMalformed, "a stream");
      if (lists_) COT_CO_TRY(co_await Make(std::move(*info)));
      co_return Ok();
    }
    if (record.kind == BackupKind::kMetadataRow) co_return co_await RestoreMetadataRow(in);
    if (record.kind == BackupKind::kPosition) {
      const auto group = GetLengthPrefixed(in);
      auto partition = group ? TakePartition(in) : std::nullopt;
      const auto offset = partition ? GetVarint(in) : std::nullopt;
      const auto metadata = offset ? GetLengthPrefixed(in) : std::nullopt;
      if (!metadata) co_return Fail(ErrorCode::kMalformed, "a position");
      if (!lists_) co_return Ok();
      if (*group != group_ || positions_.size() == kPositionsAtOnce) {
        COT_CO_TRY(co_await Flush());
        group_ = *group;
      }
      partition->stream.insert(0, place_.prefix);
      // Whoever led then is no leader of this log. Pending offsets must not count as older.
      positions_[std::move(*partition)] = {.offset = static_cast<std::int64_t>(*offset),
                                           .metadata = std::string(*metadata),
                                           .sequence = 0};
      co_return Ok();
    }
    auto partition = TakePartition(in);
    if (record.kind != BackupKind::kPartitionRow || !partition) {
      co_return Fail(ErrorCode::kMalformed, "a record of another model");
    }
    partition->stream.insert(0, place_.prefix);
    // A batch may be almost as large as a command.
    if (*partition != partition_ || rows_.size() + in.size() > kBytesOfCommand) {
      COT_CO_TRY(co_await Flush());
      partition_ = std::move(*partition);
    }
    rows_ += in;
    co_return Ok();
  }

  /// What was taken and not written yet.
  Task<Status> Flush() {
    if (!positions_.empty()) {
      COT_CO_TRY(co_await AwaitStreams());
      for (const auto& each : positions_) COT_CO_TRY(OwnPlaceOf(each.first));
      COT_CO_TRY(co_await place_.streams->CommitPositions(group_, std::exchange(positions_, {}),
                                                          deadline_));
    }
    if (rows_.empty()) co_return Ok();
    COT_CO_TRY(co_await AwaitStreams());
    COT_CO_ASSIGN(const StreamPlaces::Where where, OwnPlaceOf(partition_));
    const std::string rows = std::exchange(rows_, {});
    if (!Has(returned_.shards, where.shard)) co_return Ok();
    std::string command = streams::EncodeImport(
        {.partition = where.name, .at_ms = clock::MiddleMs(place_.world.WallNow()), .rows = rows});
    auto import = [shard = where.shard, command = std::move(command),
                   deadline = deadline_](const Directory& at) mutable {
      return ProposeStreamImport(at.Local(&Kind::log_replica, shard), std::move(command), deadline);
    };
    co_return co_await place_.shards.RunAtReplica<void>(where.shard, deadline_, std::move(import));
  }

 private:
  /// Who may restore a keyspace may not write to the streams of others.
  Result<StreamPlaces::Where> OwnPlaceOf(const StreamPartition& partition) const {
    COT_ASSIGN(StreamPlaces::Where where, place_.places->WhereIs(partition));
    const placement::ClusterMapPtr map = place_.directory.map();
    const placement::Keyspace* const home = map->KeyspaceOf(where.shard);
    if (home == nullptr || home->promise.name != place_.keyspace) {
      return Fail(ErrorCode::kPermissionDenied,
                  fmt::format("stream '{}' is in another keyspace", partition.stream));
    }
    return where;
  }

  /// A staged stream may have the name of one in the keyspace that is to be replaced.
  Status CheckStagedName(const std::string& name) const {
    const Result<StreamPlaces::Where> where = cluster_.WhereIs({name, 0});
    const placement::ClusterMapPtr map = place_.directory.map();
    const placement::Keyspace* const home = where ? map->KeyspaceOf(where->shard) : nullptr;
    if (home == nullptr || home->promise.name == place_.keyspace ||
        keyspace::IsStagedFor(place_.keyspace, home->promise.name))
      return Ok();
    return Fail(ErrorCode::kNotEmpty,
                fmt::format("stream '{}' is there, in another keyspace", name));
  }

  Task<Status> Make(StreamInfo info) {
    info.name.insert(0, place_.prefix);
    if (staged_ != nullptr) {
      COT_CO_TRY(CheckStagedName(info.name));
      COT_CO_TRY(co_await AwaitStreams());
    }
    const auto letters = info.settings.find(kDeadLetters);
    if (letters != info.settings.end() && names_.contains(letters->second))
      letters->second.insert(0, place_.prefix);
    // The keyspace may have been altered since the stream was created.
    if (const View home = place_.directory.Find(place_.keyspace); home.keyspace != nullptr) {
      const auto adopt = [&info](const char* name, std::string value) {
        if (info.settings.erase(name) > 0 && !value.empty()) info.settings[name] = std::move(value);
      };
      adopt("confine.to", keyspace::ConfinedToText(home.keyspace->promise.placement));
      adopt("leaders.in", home.keyspace->promise.placement.leaders_in);
    }
    const auto made = co_await place_.streams->Create(info, place_.keyspace, deadline_);
    if (made) co_return Ok();
    if (made.error().code != ErrorCode::kStreamExists) co_return std::unexpected(made.error());
    // Or another try has made it.
    const std::vector<StreamInfo> own = place_.places->In(place_.keyspace);
    const bool ours = std::ranges::any_of(own, [&info](const StreamInfo& one) {
      return one.name == info.name && one.partitions == info.partitions;
    });
    if (ours) co_return Ok();
    co_return Fail(ErrorCode::kNotEmpty,
                   fmt::format("stream '{}' is there, in another keyspace", info.name));
  }

  /// SNS subscriptions name their queues, so a copy with renamed streams gets no such rows.
  Task<Status> RestoreMetadataRow(std::string_view in) {
    const std::string name(GetLengthPrefixed(in).value_or(""));
    if (!streams::IsMetadataRow(name)) co_return Fail(ErrorCode::kMalformed, "a metadata row");
    const bool is_default = place_.keyspace == keyspace::kStreamKeyspace ||
                            keyspace::IsStagedFor(place_.keyspace, keyspace::kStreamKeyspace);
    if (!lists_ || !is_default) co_return Ok();
    COT_CO_ASSIGN(Streams::GroupRow row, co_await place_.streams->ReadGroup(name, deadline_));
    row.value = in;
    COT_CO_TRY(co_await place_.streams->WriteGroup(name, std::move(row), deadline_));
    co_return Ok();
  }

  /// They may just have been made, by another node.
  Task<Status> AwaitStreams() {
    if (caught_up_) co_return Ok();
    COT_CO_TRY(co_await place_.streams->CatchUp(deadline_));
    caught_up_ = true;
    co_return Ok();
  }

  const StreamPlaces& cluster_;
  Place place_;
  const std::shared_ptr<Streams> staged_;
  const Returned& returned_;
  const Instant deadline_;
  const bool lists_;
  std::set<std::string> names_;  // of the backup's streams
  bool caught_up_ = false;
  std::string group_;
  Streams::Positions positions_;
  StreamPartition partition_;
  std::string rows_;
};

/// Whether the keyspace's first shard is among them: one node writes the lists, or reads them.
Result<bool> HasFirst(const Place& place, const std::vector<ShardId>& shards) {
  const View view = place.directory.Find(place.keyspace);
  if (view.keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, place.keyspace);
  return Has(shards, view.keyspace->shards.front().id);
}

}  // namespace

Task<Result<CutPtr>> CutStreams(Place place, std::vector<ShardId> shards, Instant deadline) {
  if (place.places == nullptr) co_return Fail(ErrorCode::kNotReplica, place.keyspace);
  const View view = place.directory.Find(place.keyspace);
  if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, place.keyspace);
  if (shards.empty()) {
    for (const placement::Shard& shard : view.keyspace->shards) shards.push_back(shard.id);
  }
  std::shared_ptr<Streams> staged = UseStagedCatalog(place);
  if (!place.alone) COT_CO_TRY(co_await place.streams->CatchUp(deadline));
  COT_CO_ASSIGN(const bool lists, HasFirst(place, shards));
  // If the first shard is lost, a client names it last, to say which survivor saves the lists.
  const placement::Shard& first = view.keyspace->shards.front();
  if (place.alone && shards.size() > 1 && shards.back() == first.id) shards.pop_back();
  std::optional<StreamCursor> cursor = DecodeStreamCursor(std::exchange(place.cursor, {}));
  if (!cursor) co_return Fail(ErrorCode::kInvalidArgument, "The cursor is not one of streams.");
  auto cut = std::make_unique<StreamsCut>(std::move(place), std::move(shards), lists,
                                          std::move(*cursor), std::move(staged));
  co_await cut->FindPartitions();
  co_return CutPtr(std::move(cut));
}

Task<Status> RestoreStreams(const Place* place, const Returned* returned, Instant deadline) {
  if (place->places == nullptr) co_return Fail(ErrorCode::kNotReplica, place->keyspace);
  COT_CO_ASSIGN(const bool lists, HasFirst(*place, returned->shards));
  Restoring restoring(*place, *returned, deadline, lists);
  std::string_view rest = returned->block.records;
  while (const auto record = storage::NextRecord(rest)) {
    COT_CO_TRY(co_await restoring.Take(*record));
  }
  Status done = co_await restoring.Flush();
  co_return done;
}

}  // namespace coterie::node::backup
