#pragma once

// For this room's tests: streams as simple as can be, in memory, at one node. What they do is what
// node/kind/streams.h says; tests say how they fail.

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "model/streams/batch.h"
#include "node/kind/streams.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::door::kafka {

class MemoryStreams final : public node::Streams {
 public:
  template <class T>
  using Task = runtime::Task<T>;

  MemoryStreams(runtime::World& world, NodeId self)
      : world_(world), place_{self, Term(3), {self}}, changed_(world.executor()) {}

  // What tests set.
  std::optional<Error> fails;     ///< what everything that suspends answers
  bool loses = false;             ///< what is written is, and nobody learns of it
  std::deque<ErrorCode> refuses;  ///< what the next appends answer, each when it has taken its time
  bool rows_time_out = false;     ///< ReadGroup alone fails
  Duration takes = 1ms;           ///< an append, or a change of a group
  int markers_fail = 0;           ///< so many of the next calls of EndTransaction
  Duration marker_takes{};        ///< the next call of EndTransaction
  Duration commit_takes{};        ///< the next call of CommitPositions
  int faster = 0;                 ///< others that write a row first, so many times
  std::vector<std::pair<std::string, bool>> ended;  ///< transactions: where, and how
  std::vector<std::string> removed_elsewhere;       ///< streams that CatchUp finds gone
  std::set<std::uint64_t> decisions{};              ///< by which they did
  int fetches = 0;                                  ///< so far
  std::vector<node::StreamInfo> elsewhere{};        ///< what another node has made
  void SetPlace(node::StreamPlace place) {
    place_ = std::move(place);
    changed_.NotifyAll();
  }
  const std::map<std::string, GroupRow>& rows() const { return rows_; }

  Task<Result<node::StreamInfo>> Create(node::StreamInfo wanted, std::string, Instant) override {
    co_await runtime::Sleep(world_.executor(), takes);
    if (fails) co_return std::unexpected(*fails);
    if (streams_.contains(wanted.name)) co_return Fail(ErrorCode::kStreamExists, wanted.name);
    wanted.id[15] = static_cast<std::uint8_t>(++made_);
    co_return streams_[wanted.name] = wanted;
  }
  Task<Status> Remove(std::string name, Instant) override {
    if (streams_.erase(name) == 0) co_return Fail(ErrorCode::kNoStream, name);
    ++removed_;
    std::erase_if(partitions_, [&](const auto& one) { return one.first.stream == name; });
    co_return Ok();
  }
  Task<Status> Change(node::StreamInfo wanted, Instant) override {
    const auto stream = streams_.find(wanted.name);
    if (stream == streams_.end()) co_return Fail(ErrorCode::kNoStream, wanted.name);
    stream->second.partitions = std::max(stream->second.partitions, wanted.partitions);
    for (const auto& [name, value] : wanted.settings) {
      if (value.empty()) {
        stream->second.settings.erase(name);
      } else {
        stream->second.settings[name] = value;
      }
    }
    co_return Ok();
  }
  std::vector<node::StreamInfo> All() const override {
    std::vector<node::StreamInfo> all;
    for (const auto& [name, stream] : streams_) all.push_back(stream);
    return all;
  }
  const node::StreamInfo* Find(std::string_view name) const override {
    const auto stream = streams_.find(name);
    return stream == streams_.end() ? nullptr : &stream->second;
  }
  std::string NameOf(const node::StreamId& id) const override {
    for (const auto& [name, stream] : streams_)
      if (stream.id == id) return name;
    return "";
  }
  std::uint64_t catalog_version() const override {
    return static_cast<std::uint64_t>(made_) + removed_;
  }
  std::unique_ptr<node::StreamWatch> NewWatch(node::StreamWatch::OnChange changed) override {
    return std::make_unique<Watch>(*this, std::move(changed));
  }
  Task<Status> CatchUp(Instant) override {
    co_await runtime::Yield(world_.executor());
    if (fails) co_return std::unexpected(*fails);
    for (const std::string& name : std::exchange(removed_elsewhere, {})) streams_.erase(name);
    for (node::StreamInfo& stream : std::exchange(elsewhere, {})) streams_[stream.name] = stream;
    co_return Ok();
  }
  node::StreamPlace PlaceOf(const node::StreamPartition&) const override { return place_; }
  Task<Result<std::uint64_t>> BytesOf(node::StreamPartition name, Instant) override {
    const auto partition = partitions_.find(name);
    if (partition == partitions_.end()) co_return Fail(ErrorCode::kNoStream);
    std::uint64_t bytes = 0;
    for (const auto& [base, batch] : partition->second.batches) bytes += batch.size();
    co_return bytes;
  }

  Task<Result<Appended>> AppendShared(node::StreamPartition name, Buffer bytes, Instant) override {
    std::string batch(bytes.view());
    const auto head = streams::CheckBatch(batch);
    if (fails) co_return std::unexpected(*fails);
    if (!refuses.empty()) {
      const ErrorCode why = refuses.front();
      refuses.pop_front();
      co_await runtime::Sleep(world_.executor(), takes);
      co_return Fail(why);
    }
    if (!head) co_return std::unexpected(head.error());
    Partition* const partition = PartitionOf(name);
    if (partition == nullptr) co_return Fail(ErrorCode::kNoStream, name.stream);
    const std::pair<std::int64_t, std::int32_t> sequence{head->producer, head->sequence};
    const auto repeated = partition->sequences.find(sequence);
    const bool known = head->producer >= 0 && repeated != partition->sequences.end();
    const std::int64_t first = known ? repeated->second : partition->end;
    if (!known) {
      streams::PlaceBatch(batch, first, streams::EpochOf(place_.epoch));
      partition->batches[first] = std::move(batch);
      partition->sequences[sequence] = first;
      partition->end += head->records;
      if (head->transactional()) partition->open.emplace(head->producer, first);
    }
    co_await runtime::Sleep(world_.executor(), takes);
    changed_.NotifyAll();
    if (loses) co_return FailUnknown(ErrorCode::kLeaderChanged);
    co_return Appended{.first = first, .log_start = partition->start};
  }
  Task<Result<Extent>> ExtentOf(node::StreamPartition name, Instant) override {
    if (fails) co_return std::unexpected(*fails);
    Partition* const partition = PartitionOf(name);
    if (partition == nullptr) co_return Fail(ErrorCode::kNoStream, name.stream);
    co_return ExtentOf(*partition);
  }
  Task<Result<SharedRead>> FetchShared(node::StreamPartition name, std::int64_t from,
                                       std::size_t bytes, bool committed_only, Instant) override {
    ++fetches;
    if (fails) co_return std::unexpected(*fails);
    Partition* const partition = PartitionOf(name);
    if (partition == nullptr) co_return Fail(ErrorCode::kNoStream, name.stream);
    SharedRead read{.extent = ExtentOf(*partition)};
    if (from < partition->start || from > partition->end)
      co_return Fail(ErrorCode::kOffsetOutOfRange, name.stream);
    auto batch = partition->batches.upper_bound(from);
    if (batch != partition->batches.begin()) --batch;
    const std::int64_t end = committed_only ? read.extent.stable : partition->end;
    for (; batch != partition->batches.end() && batch->first < end; ++batch) {
      const auto head = streams::ReadHead(batch->second);
      if (head->next() <= from) continue;
      if (!read.batches.empty() && read.batches.size() + batch->second.size() > bytes) break;
      read.batches.Append(batch->second);
    }
    co_return read;
  }
  Task<void> AwaitMore(std::vector<std::pair<node::StreamPartition, std::int64_t>> from,
                       Instant until) override {
    for (bool in_time = true; in_time;) {
      for (const auto& [name, end] : from) {
        const Partition* const partition = PartitionOf(name);
        if (partition == nullptr || partition->end > end) co_return;
      }
      in_time = co_await changed_.WaitUntil(until);
    }
  }
  Task<Result<Timed>> FindTime(node::StreamPartition name, std::int64_t time_ms, Instant) override {
    Partition* const partition = PartitionOf(name);
    if (partition == nullptr) co_return Fail(ErrorCode::kNoStream, name.stream);
    for (const auto& [base, batch] : partition->batches) {
      const auto head = streams::ReadHead(batch);
      if (head->newest_ms >= time_ms) co_return Timed{base, head->first_ms};
    }
    co_return Timed{};
  }
  Task<Result<std::int64_t>> Trim(node::StreamPartition name, std::int64_t offset,
                                  Instant) override {
    Partition* const partition = PartitionOf(name);
    if (partition == nullptr) co_return Fail(ErrorCode::kNoStream, name.stream);
    if (offset > partition->end) co_return Fail(ErrorCode::kOffsetOutOfRange, name.stream);
    partition->start = offset < 0 ? partition->end : std::max(partition->start, offset);
    co_return partition->start;
  }
  Task<Result<Producer>> NewProducer(std::string name, Instant) override {
    if (fails) co_return std::unexpected(*fails);
    if (name.empty()) co_return Producer{++producers_, 0};
    const auto [known, made] = named_.try_emplace(name, Producer{producers_ + 1, 0});
    if (made) {
      ++producers_;
    } else {
      ++known->second.epoch;
    }
    co_return known->second;
  }
  Task<Status> EndTransaction(node::StreamPartition name, Producer producer, Decision decision,
                              Instant) override {
    if (const Duration delay = std::exchange(marker_takes, {}); delay > Duration())
      co_await runtime::Sleep(world_.executor(), delay);
    if (fails) co_return std::unexpected(*fails);
    if (markers_fail > 0 && markers_fail-- > 0) co_return FailUnknown(ErrorCode::kLeaderChanged);
    Partition* const partition = PartitionOf(name);
    if (partition == nullptr) co_return Fail(ErrorCode::kNoStream, name.stream);
    partition->open.erase(producer.id);
    ended.emplace_back(name.stream, decision.commits);
    decisions.insert(decision.number);
    changed_.NotifyAll();
    co_return Ok();
  }

  node::StreamPlace PlaceOfGroup(std::string_view) const override { return place_; }
  Task<Result<GroupRow>> ReadGroup(std::string group, Instant) override {
    co_await runtime::Sleep(world_.executor(), takes);
    if (fails) co_return std::unexpected(*fails);
    if (rows_time_out) co_return Fail(ErrorCode::kTimedOut);
    co_return rows_.contains(group) ? rows_[group] : GroupRow();
  }
  Task<Result<std::uint64_t>> WriteGroup(std::string group, GroupRow row, Instant) override {
    co_await runtime::Sleep(world_.executor(), takes);
    if (fails) co_return std::unexpected(*fails);
    const std::uint64_t version = rows_.contains(group) ? rows_[group].version : 0;
    if (version != row.version || (faster > 0 && faster-- > 0))
      co_return Fail(ErrorCode::kContended, group);
    if (row.value.empty()) {
      rows_.erase(group);
      co_return 0;
    }
    row.version = ++version_;
    rows_[group] = std::move(row);
    if (loses) co_return FailUnknown(ErrorCode::kLeaderChanged);
    co_return version_;
  }
  Task<Status> CommitPositions(std::string group, Positions positions, Instant) override {
    co_await runtime::Sleep(world_.executor(), takes + std::exchange(commit_takes, {}));
    if (fails) co_return std::unexpected(*fails);
    ++commits_;
    for (auto& [partition, position] : positions) {
      const auto stored = positions_[group].find(partition);
      if (position.sequence == Position::kNewest) {
        position.sequence = commits_ << 16U;
      } else if (position.sequence != 0 && stored != positions_[group].end() &&
                 stored->second.sequence >= position.sequence) {
        continue;
      }
      if (position.offset < 0) {
        positions_[group].erase(partition);
      } else {
        positions_[group][partition] = std::move(position);
      }
    }
    if (loses) co_return FailUnknown(ErrorCode::kLeaderChanged);
    co_return Ok();
  }
  Task<Result<Positions>> PositionsOf(std::string group, Instant) override {
    if (fails) co_return std::unexpected(*fails);
    co_return positions_[group];
  }
  Task<Result<std::vector<std::string>>> Groups(Instant) override {
    std::set<std::string> names;
    for (const auto& [name, row] : rows_) names.insert(name);
    for (const auto& [name, positions] : positions_)
      if (!positions.empty()) names.insert(name);
    co_return std::vector<std::string>(names.begin(), names.end());
  }

 private:
  /// Like the real one, it does not report that a stream was removed.
  class Watch final : public node::StreamWatch {
   public:
    Watch(MemoryStreams& streams, OnChange changed)
        : streams_(streams), changed_(std::move(changed)) {
      scope_.Spawn(Run());
    }
    void Add(std::vector<Entry> entries) override {
      for (Entry& entry : entries) entries_[entry.key] = std::move(entry);
    }
    void Remove(std::vector<std::uint64_t> keys) override {
      for (const std::uint64_t key : keys) entries_.erase(key);
    }
    Task<void> Flush() override {
      std::erase_if(entries_, [this](const auto& one) {
        const Partition* const partition = streams_.PartitionOf(one.second.partition);
        const bool differs =
            partition != nullptr && streams_.ExtentOf(*partition) != one.second.seen;
        if (differs) changed_(one.first);
        return differs;
      });
      co_return;
    }

   private:
    Task<void> Run() {
      for (;;) {
        co_await streams_.changed_.Wait();
        co_await Flush();
      }
    }
    MemoryStreams& streams_;
    const OnChange changed_;
    std::map<std::uint64_t, Entry> entries_;
    runtime::Scope scope_;
  };

  struct Partition {
    std::int64_t start = 0;
    std::int64_t end = 0;
    std::map<std::int64_t, std::string> batches;  // by their first offsets
    std::map<std::pair<std::int64_t, std::int32_t>, std::int64_t> sequences;
    std::map<std::int64_t, std::int64_t> open;  // transactions, by producer
  };

  /// Null: there is none.
  Partition* PartitionOf(const node::StreamPartition& name) {
    const node::StreamInfo* const stream = Find(name.stream);
    return stream == nullptr || name.number >= stream->partitions ? nullptr : &partitions_[name];
  }
  Extent ExtentOf(const Partition& partition) const {
    std::int64_t stable = partition.end;
    for (const auto& [producer, first] : partition.open) stable = std::min(stable, first);
    return {partition.start, stable, partition.end, place_.epoch};
  }

  runtime::World& world_;
  node::StreamPlace place_;
  runtime::Notification changed_;
  std::map<std::string, node::StreamInfo, std::less<>> streams_;
  std::map<node::StreamPartition, Partition> partitions_;
  std::map<std::string, Producer> named_;
  std::map<std::string, GroupRow> rows_;
  std::map<std::string, Positions> positions_;
  int made_ = 0;
  std::uint64_t removed_ = 0;
  std::int64_t producers_ = 0;
  std::uint64_t version_ = 0;
  std::uint64_t commits_ = 0;
};

}  // namespace coterie::door::kafka
