#include "model/streams/testing/random_shard.h"

#include <fmt/format.h>

#include <map>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/streams/command.h"
#include "model/streams/contents.h"
#include "model/streams/import.h"
#include "model/streams/layout.h"
#include "model/streams/records.h"
#include "model/streams/store.h"
#include "model/streams/testing/naive_log.h"
#include "model/streams/testing/naive_queue.h"

namespace coterie::streams::testing {
namespace {

constexpr std::uint32_t kLogs = 3;
constexpr std::int64_t kProducers = 3;

class RandomShard {
 public:
  explicit RandomShard(std::uint64_t seed) : random_(seed) {
    COT_ASSERT(store_.Load(engine_).has_value());
  }

  std::string Run(int steps) {
    for (int step = 0; step < steps && wrong_.empty(); ++step) {
      now_ms_ += random_.Below(4000);
      std::vector<Expected> commands;
      for (std::uint64_t n = 1 + random_.Below(4); n > 0; --n, ++planned_) {
        commands.push_back(Next());
      }
      Apply(commands);
      if (random_.Chance(0.1)) store_.KeepTail(random_.Chance(0.5) ? 0 : random_.Below(4000));
      if (random_.Chance(0.03)) COT_ASSERT(store_.Load(engine_).has_value());
      for (std::uint32_t log = 0; log < kLogs && wrong_.empty(); ++log) Compare(log);
      if (wrong_.empty()) CompareGroup();
      if (wrong_.empty()) CompareDead(static_cast<std::uint32_t>(random_.Below(kLogs)));
      if (!wrong_.empty()) wrong_ = fmt::format("step {}: {}", step, wrong_);
    }
    for (std::uint32_t log = 0; log < kLogs && wrong_.empty(); ++log) BackUpAndRestore(log);
    return wrong_;
  }

 private:
  struct Expected {
    Request request;
    std::uint32_t error = 0;
    std::optional<std::int64_t> offset{};
    std::optional<std::vector<NaiveQueue::Given>> given{};
    std::optional<bool> refused{};  // a settlement
  };

  static Partition Which(std::uint32_t log) {
    Partition partition;
    partition.set_stream("0123456789abcdef");
    partition.set_number(log);
    return partition;
  }

  Expected Next() {
    Expected next;
    const auto log = static_cast<std::uint32_t>(random_.Below(kLogs));
    *next.request.mutable_partition() = Which(log);
    next.request.set_at_ms(now_ms_);
    const std::uint64_t kind = random_.Below(26);
    if (kind < 13) {
      PlanAppend(log, next);
    } else if (kind < 15) {
      PlanEnd(log, next);
    } else if (kind == 15) {
      const std::int64_t to =
          random_.Chance(0.1) ? -1
                              : random_.Between(logs_[log].start(),
                                                logs_[log].end() + (random_.Chance(0.1) ? 1 : 0));
      next.request.mutable_trim()->set_offset(to);
      if (to > logs_[log].end()) {
        next.error = static_cast<std::uint32_t>(ErrorCode::kOffsetOutOfRange);
      } else {
        logs_[log].Trim(to);
        next.offset = logs_[log].start();
      }
    } else if (kind == 16) {
      if (random_.Chance(0.2)) {
        *next.request.mutable_drop()->add_partitions() = Which(log);
        logs_[log] = {};
        queues_[log] = {};
      } else {
        next.request.mutable_forget_producers();
      }
    } else if (kind < 20) {
      PlanGroup(next);
    } else {
      PlanQueue(log, next);
    }
    return next;
  }

  void PlanQueue(std::uint32_t log, Expected& next) {
    NaiveQueue& queue = queues_[log];
    const std::uint64_t kind = random_.Below(9);
    if (kind < 4) {
      Receive& receive = *next.request.mutable_receive();
      receive.set_queue("q");
      receive.set_max(1 + static_cast<std::uint32_t>(random_.Below(5)));
      receive.set_lock_ms(random_.Below(20'000));
      receive.set_deliveries_max(3);
      receive.set_late(random_.Chance(0.5));
      next.given = queue.Give(next_index_ + planned_, now_ms_, receive, logs_[log].start(),
                              logs_[log].stable());
      for (const NaiveQueue::Given& one : *next.given) given_.emplace_back(log, one);
      if (given_.size() > 20) given_.erase(given_.begin(), given_.end() - 20);
    } else if (kind < 7 && !given_.empty()) {
      const auto& [from, given] = given_[random_.Below(given_.size())];
      *next.request.mutable_partition() = Which(from);
      Settle& settle = *next.request.mutable_settle();
      settle.set_queue("q");
      Settle::One& one = *settle.add_all();
      one.set_offset(given.offset);
      one.set_receipt(given.receipt);
      one.set_what(static_cast<Settle::What>(random_.Below(5)));
      one.set_ms(random_.Below(20'000));
      next.refused = !queues_[from].Settle(one, now_ms_);
      // Of a partition that is gone there is nobody to say so.
    } else if (kind == 8 && random_.Chance(0.3)) {
      MoveQueue& move = *next.request.mutable_move_queue();
      move.set_queue("q");
      const bool ends = random_.Chance(0.3);
      move.set_offset(ends ? -1 : random_.Between(logs_[log].start(), logs_[log].end()));
      queue.Move(std::max<std::int64_t>(move.offset(), 0));
    } else {
      next.request.mutable_redrive()->set_queue("q");
      queue.Redrive();
    }
  }

  bool GaveAsExpected(const Expected& expected, const Reply& reply) const {
    if (expected.refused && reply.error() == 0 && *expected.refused != !reply.refused().empty()) {
      return false;
    }
    if (!expected.given) return true;
    std::vector<NaiveQueue::Given> given;
    for (const Given& one : reply.given()) {
      given.push_back({one.offset(), one.receipt(), one.deliveries()});
    }
    return given == *expected.given;
  }

  void PlanAppend(std::uint32_t log, Expected& next) {
    NaiveLog::Batch batch;
    std::vector<NewRecord> records(1 + random_.Below(4));
    const std::string value(random_.Below(400), 'v');
    for (NewRecord& record : records) {
      record = {.value = value,
                .time_ms = random_.Between(0, 100) + static_cast<int>(now_ms_ / 50)};
      batch.times.push_back(record.time_ms);
    }
    if (random_.Chance(0.7)) {
      batch.producer = random_.Between(1, kProducers);
      Sent& sent = sent_[{log, batch.producer}];
      if (random_.Chance(0.03)) sent = {sent.epoch + 1, 0};
      batch.epoch = sent.epoch - (sent.epoch > 0 && random_.Chance(0.02) ? 1 : 0);
      batch.sequence = sent.next;
      if (random_.Chance(0.1) && !again_.empty()) {
        std::tie(next.request, batch) = again_[random_.Below(again_.size())];
        return Note(next.request.partition().number(), std::move(batch), next);
      }
      if (random_.Chance(0.05)) batch.sequence += 2;
      batch.transactional = random_.Chance(0.4);
    }
    const Writer writer{batch.producer, static_cast<std::int16_t>(batch.epoch), batch.sequence,
                        static_cast<std::uint16_t>(batch.transactional ? 0x10 : 0)};
    next.request.mutable_append()->set_batch(MakeBatch(records, writer));
    batch.bytes = next.request.append().batch().size();
    if (batch.producer >= 0) again_.emplace_back(next.request, batch);
    if (again_.size() > 12) again_.erase(again_.begin());
    Note(log, std::move(batch), next);
  }

  void Note(std::uint32_t log, NaiveLog::Batch batch, Expected& next) {
    const std::int64_t producer = batch.producer;
    const int after = batch.sequence + static_cast<int>(batch.times.size());
    const int epoch = batch.epoch;
    const std::int64_t end = logs_[log].end();
    const auto offset = logs_[log].Append(std::move(batch));
    if (!offset) {
      next.error = static_cast<std::uint32_t>(offset.error().code);
      return;
    }
    next.offset = *offset;
    if (producer >= 0 && *offset == end) sent_[{log, producer}] = {epoch, after};
  }

  void PlanEnd(std::uint32_t log, Expected& next) {
    EndTransaction& end = *next.request.mutable_end_transaction();
    if (ends_.contains(log) && random_.Chance(0.2)) {  // the last one comes again
      end = ends_[log];
    } else {
      end.set_producer(random_.Between(1, kProducers));
      const int epoch = sent_[{log, end.producer()}].epoch;
      end.set_epoch(
          std::max(0, epoch + (random_.Chance(0.1) ? 1 : 0) - (random_.Chance(0.05) ? 1 : 0)));
      end.set_committed(random_.Chance(0.5));
      if (random_.Chance(0.9)) end.set_decision(next_index_ + planned_);
      ends_[log] = end;
    }
    Sent& sent = sent_[{log, end.producer()}];
    const std::string marker = MakeMarker(end.producer(), 0, true, 0);
    const bool done = logs_[log].End(end.producer(), end.epoch(), end.decision(), end.committed(),
                                     static_cast<std::int64_t>(now_ms_), marker.size());
    if (!done) next.error = static_cast<std::uint32_t>(ErrorCode::kProducerFenced);
    if (end.epoch() > sent.epoch) sent = {end.epoch(), 0};
  }

  void PlanGroup(Expected& next) {
    if (random_.Chance(0.5)) {
      CommitPositions& commit = *next.request.mutable_commit_positions();
      commit.set_group("g");
      Position& position = *commit.add_positions();
      *position.mutable_partition() = Which(static_cast<std::uint32_t>(random_.Below(kLogs)));
      position.set_offset(random_.Between(-1, 100));
      positions_[position.partition().number()] = position.offset();
      return;
    }
    WriteGroup& write = *next.request.mutable_write_group();
    write.set_group("g");
    const bool stale = random_.Chance(0.3);
    write.set_version(stale ? group_version_ + 1 : group_version_);
    write.set_value(random_.Chance(0.1) ? "" : std::to_string(random_.Below(1000)));
    if (stale) {
      next.error = static_cast<std::uint32_t>(ErrorCode::kContended);
      return;
    }
    group_ = write.value();
    group_version_ = group_.empty() ? 0 : next_index_ + planned_;
  }

  void Apply(std::vector<Expected>& commands) {
    std::vector<std::string> bytes;
    for (const Expected& one : commands) bytes.push_back(CommandOf(one.request));
    std::size_t done = 0;
    while (done < commands.size()) {
      std::vector<model::StateMachine::Command> some;
      for (std::size_t i = done; i < commands.size(); ++i) {
        some.push_back({LogIndex(next_index_ + i), Term(1), bytes[i], true});
      }
      const LogIndex last(next_index_ + commands.size() - 1);
      auto answers = store_.Apply(some, last, Term(1));
      COT_ASSERT(answers && !answers->empty());
      for (const auto& answer : *answers) {
        const Reply& reply = static_cast<Answer&>(*answer).reply;
        const Expected& expected = commands[done++];
        const bool gone = expected.refused.value_or(false) && reply.error() != 0;
        const bool same = (gone || reply.error() == expected.error) &&
                          (!expected.offset || reply.offset() == *expected.offset) &&
                          GaveAsExpected(expected, reply);
        if (same || !wrong_.empty()) continue;
        wrong_ = fmt::format("{} instead of error {}, offset {}", reply.ShortDebugString(),
                             expected.error, expected.offset.value_or(-9));
      }
    }
    next_index_ += commands.size();
    planned_ = 0;
  }

  Reply Read(std::uint32_t log, Request request) {
    *request.mutable_partition() = Which(log);
    auto reply = store_.Read(request);
    COT_ASSERT(reply.has_value());
    return std::move(*reply);
  }

  static std::vector<std::string> RowsOf(const kv::testing::MapEngine& engine, std::uint32_t log) {
    std::vector<std::string> rows;
    ContentsReader reader(engine, nullptr, layout::PartitionName(Which(log)));
    while (*reader.ReadSome([&](const ContentRow& row) { Append(row, rows.emplace_back()); })) {
    }
    return rows;
  }

  /// In another shard all is read as it was.
  void BackUpAndRestore(std::uint32_t log) {
    const std::vector<std::string> rows = RowsOf(engine_, log);
    kv::testing::MapEngine engine;
    Store copy;
    COT_ASSERT(copy.Load(engine).has_value());
    std::uint64_t index = 0;
    for (std::size_t i = 0; i < rows.size(); ++i) {
      const std::size_t from = i - std::min<std::size_t>(i, random_.Below(3));  // some once more
      std::string some;
      for (std::size_t row = from; row <= i; ++row) some += rows[row];
      const std::string bytes = EncodeImport(
          {.partition = layout::PartitionName(Which(log)), .at_ms = now_ms_, .rows = some});
      const model::StateMachine::Command command{LogIndex(++index), Term(1), bytes, true};
      const auto answers = copy.Apply({&command, 1}, command.index, command.term);
      COT_ASSERT(answers && static_cast<Answer&>(*answers->front()).reply.error() == 0);
      if (random_.Chance(0.1)) COT_ASSERT(copy.Load(engine).has_value());
    }
    if (RowsOf(engine, log) != rows) wrong_ = "a backup of what was restored is another";
    Request request;
    *request.mutable_partition() = Which(log);
    request.mutable_read_extent();
    const std::int64_t start = store_.Read(request)->start();
    if (copy.Read(request)->start() != start) wrong_ = "what was restored begins elsewhere";
    request.mutable_fetch()->set_offset(start);
    request.mutable_fetch()->set_bytes(kReadBytesMax);
    request.mutable_fetch()->set_committed_only(true);
    const auto was = store_.Read(request);
    const auto is = copy.Read(request);
    if (!is->batches().starts_with(was->batches())) wrong_ = "other records were restored";
  }

  void Compare(std::uint32_t log) {
    const NaiveLog& naive = logs_[log];
    Request request;
    Fetch& fetch = *request.mutable_fetch();
    fetch.set_offset(random_.Between(naive.start(), naive.end()));
    fetch.set_bytes(random_.Below(3000));
    fetch.set_committed_only(random_.Chance(0.5));
    const Reply reply = Read(log, request);
    if (reply.start() != naive.start() || reply.end() != naive.end() ||
        reply.stable() != naive.stable()) {
      wrong_ =
          fmt::format("log {} has [{}, {}), stable {}, instead of [{}, {}), {}", log, reply.start(),
                      reply.end(), reply.stable(), naive.start(), naive.end(), naive.stable());
      return;
    }
    const auto expected = naive.Read(fetch.offset(), fetch.bytes(), fetch.committed_only());
    std::string_view left = reply.batches();
    std::int64_t end = fetch.offset();
    for (const NaiveLog::Batch& batch : expected) {
      const auto head = ReadHead(left);
      const bool same = head && head->base == batch.base && head->next() == batch.next() &&
                        head->control() == batch.control && HasRightSum(left);
      if (!same) {
        wrong_ = fmt::format("log {} read from {}: {} instead of [{}, {})", log, fetch.offset(),
                             head ? fmt::format("[{}, {})", head->base, head->next()) : "nothing",
                             batch.base, batch.next());
        return;
      }
      left.remove_prefix(head->bytes);
      end = batch.next();
    }
    if (!left.empty()) wrong_ = fmt::format("log {}: more than there is", log);
    if (fetch.committed_only() && !expected.empty())
      CompareAborted(log, fetch.offset(), end, reply);
    const std::int64_t time_ms = random_.Between(0, 130) + static_cast<int>(now_ms_ / 50);
    request.mutable_find_time()->set_time_ms(time_ms);
    const std::int64_t found = Read(log, request).offset();
    if (found != naive.Find(time_ms)) {
      wrong_ = fmt::format("log {}: time {} at {} instead of {}", log, time_ms, found,
                           naive.Find(time_ms));
    }
  }

  void CompareAborted(std::uint32_t log, std::int64_t from, std::int64_t end, const Reply& reply) {
    const auto expected = logs_[log].Aborted(from, end);
    bool same = static_cast<int>(expected.size()) == reply.aborted_size();
    for (std::size_t i = 0; same && i < expected.size(); ++i) {
      const Aborted& one = reply.aborted(static_cast<int>(i));
      same = one.first() == expected[i].first && one.producer() == expected[i].producer;
    }
    if (!same)
      wrong_ = fmt::format("log {}: other transactions were aborted in [{}, {})", log, from, end);
  }

  void CompareDead(std::uint32_t log) {
    Request request;
    request.mutable_read_dead()->set_queue("q");
    request.mutable_read_dead()->set_after(-1);
    std::set<std::int64_t> dead;
    for (const Given& one : Read(log, request).given()) dead.insert(one.offset());
    if (dead != queues_[log].dead()) wrong_ = fmt::format("log {}: other dead letters", log);
  }

  void CompareGroup() {
    Request request;
    request.mutable_read_group()->set_group("g");
    const Reply group = Read(0, request);
    if (group.value() != group_ || group.version() != group_version_) {
      wrong_ = fmt::format("group '{}' instead of '{}'", group.value(), group_);
    }
    request.mutable_read_positions()->set_group("g");
    std::map<std::uint32_t, std::int64_t> positions;
    for (const Position& one : Read(0, request).positions()) {
      positions[one.partition().number()] = one.offset();
    }
    std::map<std::uint32_t, std::int64_t> expected;
    for (const auto& [log, offset] : positions_) {
      if (offset >= 0) expected[log] = offset;
    }
    if (positions != expected) wrong_ = "other positions";
  }

  struct Sent {
    int epoch = 0;
    int next = 0;
  };

  Random random_;
  kv::testing::MapEngine engine_;
  Store store_;
  std::map<std::uint32_t, NaiveLog> logs_;
  std::map<std::uint32_t, NaiveQueue> queues_;
  std::vector<std::pair<std::uint32_t, NaiveQueue::Given>> given_;
  std::map<std::pair<std::uint32_t, std::int64_t>, Sent> sent_;
  std::vector<std::pair<Request, NaiveLog::Batch>> again_;
  std::map<std::uint32_t, EndTransaction> ends_;
  std::map<std::uint32_t, std::int64_t> positions_;
  std::string group_;
  std::uint64_t group_version_ = 0;
  std::uint64_t next_index_ = 1;
  std::uint64_t planned_ = 0;
  std::uint64_t now_ms_ = 1000;
  std::string wrong_;
};

}  // namespace

std::string RunRandomShard(std::uint64_t seed, int steps) { return RandomShard(seed).Run(steps); }

}  // namespace coterie::streams::testing
