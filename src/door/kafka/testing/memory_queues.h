#pragma once

// For this room's tests: queues on streams in memory, as node/kind/queues.h has them, and as simple
// as can be.

#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "door/kafka/testing/memory_streams.h"
#include "model/streams/records.h"
#include "node/kind/queues.h"

namespace coterie::door::kafka {

class MemoryQueues final : public node::Queues {
 public:
  template <class T>
  using Task = runtime::Task<T>;

  MemoryQueues(runtime::World& world, MemoryStreams& streams) : world_(world), streams_(streams) {}

  std::vector<std::string> dead;  ///< reasons

  Task<Result<std::vector<Message>>> Receive(Queue queue, Wish wish, Instant until,
                                             Instant deadline) override {
    const node::StreamInfo* const stream = streams_.Find(queue.stream);
    if (stream == nullptr) co_return Fail(ErrorCode::kNoStream, queue.stream);
    const std::uint32_t partitions = stream->partitions;
    for (;;) {
      std::vector<Message> given;
      for (std::uint32_t number = 0; number < partitions; ++number) {
        const auto& only = wish.partitions;
        if (!only.empty() && std::ranges::find(only, number) == only.end()) continue;
        Records& records = records_[{queue.stream, queue.name, number}];
        const auto read =
            co_await streams_.Fetch({queue.stream, number}, records.next, 1 << 20, true, deadline);
        if (!read) co_return std::unexpected(read.error());
        Add(read->batches, records);
        Give(number, wish, records, given);
      }
      if (!given.empty() || world_.Now() >= until) co_return given;
      co_await runtime::Sleep(world_.executor(), 1ms);
    }
  }

  Task<Result<std::vector<Settlement>>> Settle(Queue queue, std::vector<Settlement> all,
                                               Instant) override {
    std::vector<Settlement> late;
    for (Settlement& one : all) {
      Records& records = records_[{queue.stream, queue.name, one.partition}];
      const auto record = records.all.find(one.offset);
      if (record == records.all.end() || record->second.receipt != one.receipt) {
        late.push_back(std::move(one));
        continue;
      }
      record->second.until = world_.Now() + one.time;
      if (one.what == Do::kRelease) record->second.receipt = 0;
      if (one.what == Do::kReject) dead.push_back(one.reason);
      if (one.what == Do::kAccept || one.what == Do::kReject) records.all.erase(record);
    }
    co_return late;
  }

  /// Of `also` alone.
  Task<Result<std::vector<State>>> All(std::string stream, Instant deadline,
                                       std::string_view also) override {
    State state{.name = std::string(also)};
    for (std::uint32_t number = 0; number < streams_.Find(stream)->partitions; ++number) {
      const auto extent = co_await streams_.ExtentOf({stream, number}, deadline);
      if (!extent) co_return std::unexpected(extent.error());
      const Records& records = records_[{stream, state.name, number}];
      const auto held = static_cast<std::int64_t>(records.all.size());
      state.parts.push_back({held == 0 ? records.next : records.all.begin()->first,
                             held + extent->end - records.next});
    }
    co_return std::vector<State>{state};
  }
  Task<Status> Move(Queue queue, std::uint32_t partition, std::int64_t to, Instant) override {
    records_[{queue.stream, queue.name, partition}] = {.next = std::max<std::int64_t>(to, 0)};
    co_return Ok();
  }

  // No client of this door asks for these.
  Task<Result<node::Streams::Read>> Follow(node::StreamPartition, std::int64_t, std::size_t,
                                           Instant, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  Task<Result<std::vector<Message>>> Dead(Queue, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  Task<Result<std::uint64_t>> Redrive(Queue, Instant) override {
    co_return Fail(ErrorCode::kUnimplemented);
  }

 private:
  struct Record {
    std::string batch;
    std::uint64_t receipt = 0;
    std::uint32_t deliveries = 0;
    Instant until{};
  };
  struct Records {
    std::int64_t next = 0;
    std::map<std::int64_t, Record> all;  // that nobody has settled
  };

  static void Add(std::string_view batches, Records& to) {
    while (!batches.empty()) {
      const auto head = streams::ReadHead(batches);
      const std::string_view batch = batches.substr(0, head->bytes);
      streams::RecordReader reader(batch);
      while (const auto record = reader.Next()) {
        const std::int64_t offset = head->base + record->offset_delta;
        if (offset < to.next) continue;
        to.all[offset].batch = streams::WithRecords(batch, record->bytes, 1, 0);
        to.next = offset + 1;
      }
      batches.remove_prefix(head->bytes);
    }
  }
  void Give(std::uint32_t partition, const Wish& wish, Records& records,
            std::vector<Message>& given) {
    const Instant now = world_.Now();
    std::erase_if(records.all, [&](const auto& one) {
      const bool gone = one.second.until <= now && one.second.deliveries >= wish.deliveries_max;
      if (gone) dead.emplace_back("given too often");
      return gone;
    });
    for (auto& [offset, record] : records.all) {
      if (given.size() == wish.max) return;
      if (record.until > now) continue;
      record.receipt = ++receipts_;
      record.until = now + wish.lock;
      given.push_back({.partition = partition,
                       .offset = offset,
                       .receipt = record.receipt,
                       .deliveries = ++record.deliveries,
                       .record = record.batch});
    }
  }

  runtime::World& world_;
  MemoryStreams& streams_;
  std::map<std::tuple<std::string, std::string, std::uint32_t>, Records> records_;
  std::uint64_t receipts_ = 0;
};

}  // namespace coterie::door::kafka
