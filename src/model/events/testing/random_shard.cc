#include "model/events/testing/random_shard.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/random.h"
#include "model/events/contents.h"
#include "model/events/import.h"
#include "model/events/store.h"
#include "model/events/testing/naive_events.h"
#include "model/kv/test_support.h"
#include "model/streams/testing/naive_queue.h"

namespace coterie::events::testing {
namespace {

using streams::testing::NaiveQueue;

constexpr const char* kNames[] = {"a-1", "a-2", "b-1", "c"};
constexpr const char* kReadable[] = {"",      "a-1",    "a-2",    "b-1",   "c",    "$$a-1",
                                     "$ce-a", "$et-t1", "$et-t2", "$bc-x", "$ce-b"};

class RandomShard {
 public:
  explicit RandomShard(std::uint64_t seed) : random_(seed) {
    COT_ASSERT(store_.Load(engine_).has_value());
    COT_ASSERT(plain_.Load(plain_engine_).has_value());
    Subscribe("", 1);
    Subscribe("a-1", 0);
    Subscribe("$et-t1", 0);
    groups_.pop_back();  // only CompareLookups uses it
    Request request;
    request.mutable_encrypt()->set_prefix("b-");
    request.mutable_encrypt()->set_salt("salt");
    Apply({request});
  }

  std::string Run(int steps) {
    for (int step = 0; step < steps && wrong_.empty(); ++step) {
      now_ms_ += random_.Below(2000);
      std::vector<Request> commands;
      for (std::uint64_t n = 1 + random_.Below(4); n > 0; --n) commands.push_back(Next());
      Apply(std::move(commands));
      if (random_.Chance(0.03)) COT_ASSERT(store_.Load(engine_).has_value());
      if (random_.Chance(0.01)) BackUpAndRestore();
      for (int i = 0; i < 3 && wrong_.empty(); ++i) Compare();
      if (wrong_.empty()) CompareTimes();
      if (wrong_.empty()) CompareSnapshot();
      if (wrong_.empty()) CompareLookups();
      if (wrong_.empty()) Trim();
      if (!wrong_.empty()) wrong_ = fmt::format("step {}: {}", step, wrong_);
    }
    if (wrong_.empty()) Check();
    if (wrong_.empty()) CompareBackups();
    return wrong_;
  }

 private:
  struct Group {
    events::Group name;
    std::int64_t start;
    NaiveQueue queue{};
    std::vector<NaiveQueue::Given> given{};
  };

  void Subscribe(const std::string& stream, std::uint64_t start) {
    Request request;
    Subscription& wanted = *request.mutable_put_subscription()->mutable_subscription();
    wanted.set_stream(stream);
    wanted.set_group("g");
    wanted.set_start(start);
    wanted.set_timeout_ms(5000);
    wanted.set_retries_max(2);
    Apply({request});
    Group& group = groups_.emplace_back();
    group.start = static_cast<std::int64_t>(start);
    group.name.set_stream(stream);
    group.name.set_group("g");
  }

  template <class List>
  std::string AnyOf(const List& list) {
    return list[random_.Below(std::size(list))];
  }
  std::int64_t AnyExpectation(const std::string& stream) {
    const std::int64_t last = naive_.streams[stream].next - 1;
    const std::int64_t choices[] = {last, last, last, -1, -2, -2, -4, last - 1, last + 1};
    return std::max<std::int64_t>(choices[random_.Below(std::size(choices))], -4);
  }

  static bool IsEncrypted(const Write& write) { return write.stream().starts_with("b-"); }

  void AddEvents(Write& write) {
    write.set_sealed(IsEncrypted(write) && random_.Chance(0.9));
    for (std::uint64_t n = 1 + random_.Below(random_.Chance(0.1) ? 9 : 3); n > 0; --n) {
      NewEvent& event = *write.add_events();
      event.set_id(fmt::format("{:016}", ++ids_));
      event.set_type(AnyOf(std::vector<std::string>{"t1", "t2", "$system"}));
      event.set_data(std::string(random_.Below(100), 'd'));
      if (random_.Chance(0.3)) event.set_metadata(event.id());
      if (random_.Chance(0.3)) event.set_correlation("x");
    }
  }

  /// An earlier append, or a part of it.
  Request Repeat() {
    Request request = sent_[random_.Below(sent_.size())];
    auto& events = *request.mutable_append()->mutable_writes(0)->mutable_events();
    if (events.size() > 1 && random_.Chance(0.3)) events.RemoveLast();
    return request;
  }

  Request Next() {
    Request request;
    request.set_at_ms(now_ms_);
    if (random_.Chance(0.25)) return Delivery(std::move(request));
    if (random_.Chance(0.1) && !sent_.empty()) return Repeat();
    if (random_.Chance(0.1)) {
      Write& write = *request.mutable_snapshot()->add_writes();
      write.set_stream(AnyOf(kNames));
      const std::int64_t next = naive_.streams[write.stream()].next;
      write.set_expected(std::max<std::int64_t>(next - static_cast<int>(random_.Below(5)), 0));
      AddEvents(write);
      return request;
    }
    Append& append = *request.mutable_append();
    if (random_.Chance(0.8)) {
      append.set_run_events(static_cast<std::uint32_t>(2 + random_.Below(7)));
      append.set_pack_bytes(static_cast<std::uint32_t>(random_.Below(1000)));
    }
    if (random_.Chance(0.15)) {
      const std::string about = AnyOf(kNames);
      Write& write = *append.add_writes();
      write.set_stream("$$" + about);
      write.set_expected(kAnything);
      AddEvents(write);
      Rule(write);
      if (random_.Chance(0.5)) {
        events::Check& check = *append.add_checks();
        check.set_stream(about);
        check.set_expected(AnyExpectation(about));
      }
    } else {
      std::set<std::string> streams = {AnyOf(kNames)};
      if (random_.Chance(0.3)) streams.insert(AnyOf(kNames));
      for (const std::string& name : streams) {
        Write& write = *append.add_writes();
        write.set_stream(name);
        write.set_expected(AnyExpectation(name));
        AddEvents(write);
      }
    }
    sent_.push_back(request);
    if (sent_.size() > 10) sent_.erase(sent_.begin());
    return request;
  }

  void Rule(Write& write) {
    const std::uint64_t kind = random_.Below(20);
    if (kind < 6) {
      write.set_removal(Write::DELETE);
    } else if (kind == 6 && ids_ > 150) {
      write.set_removal(Write::TOMBSTONE);
    } else {
      Limits& limits = *write.mutable_limits();
      if (kind < 12) limits.set_max_count(1 + random_.Below(6));
      if (kind > 14) limits.set_truncate_before(random_.Below(20));
      if (kind % 3 == 0) limits.set_max_age_ms(20'000);
    }
  }

  Request Delivery(Request request) {
    Group& group = groups_[random_.Below(groups_.size())];
    *request.mutable_group() = group.name;
    const std::uint64_t kind = random_.Below(8);
    if (kind < 4 || group.given.empty()) {
      request.mutable_receive()->set_max(1 + static_cast<std::uint32_t>(random_.Below(5)));
    } else if (kind < 7) {
      const NaiveQueue::Given& given = group.given[random_.Below(group.given.size())];
      streams::Settle::One& one = *request.mutable_settle()->add_all();
      one.set_offset(given.offset);
      one.set_receipt(given.receipt);
      one.set_what(static_cast<streams::Settle::What>(random_.Below(4)));
      one.set_ms(random_.Below(5000));
    } else {
      request.mutable_redrive();
    }
    return request;
  }

  void Apply(std::vector<Request> commands) {
    std::vector<std::string> bytes;
    for (const Request& one : commands) bytes.push_back(one.SerializeAsString());
    for (std::size_t done = 0; done < commands.size();) {
      std::vector<model::StateMachine::Command> some;
      for (std::size_t i = done; i < commands.size(); ++i) {
        some.push_back({LogIndex(index_ + i), Term(1), bytes[i], true});
      }
      auto answers = store_.Apply(some, LogIndex(index_ + commands.size() - 1), Term(1));
      COT_ASSERT(answers && !answers->empty());
      for (const auto& answer : *answers) {
        Judge(commands[done], static_cast<Answer&>(*answer).reply, index_ + done);
        Request plain = commands[done];
        if (plain.has_append()) plain.mutable_append()->clear_run_events();
        ApplyPlain(plain.SerializeAsString(), index_ + done);
        ++done;
      }
    }
    index_ += commands.size();
  }

  void ApplyPlain(const std::string& bytes, std::uint64_t index) {
    const model::StateMachine::Command command{LogIndex(index), Term(1), bytes, false};
    COT_ASSERT(plain_.Apply({&command, 1}, command.index, command.term).has_value());
  }

  ErrorCode Import(const std::string& rows, bool last, std::uint64_t id) {
    const std::string bytes = EncodeImport({.id = id, .last = last, .rows = rows});
    ApplyPlain(bytes, index_);
    const model::StateMachine::Command command{LogIndex(index_++), Term(1), bytes, true};
    const auto answers = store_.Apply({&command, 1}, command.index, command.term);
    COT_ASSERT(answers && answers->size() == 1);
    return ErrorCode(static_cast<Answer&>(*answers->front()).reply.error());
  }

  /// From now on it is another shard, with what a backup of the one before had.
  void BackUpAndRestore() {
    CompareBackups();
    std::vector<std::string> parts(1);
    ContentsReader reader(engine_, nullptr);
    const auto take = [&](std::string_view, const storage::BackupRecord& record) {
      if (random_.Chance(0.02)) parts.emplace_back();
      parts.back() += record.bytes;
    };
    while (*reader.ReadSome(take)) {
    }
    COT_ASSERT(Import(parts.front(), true, ++backups_) == ErrorCode::kNotEmpty);
    engine_ = kv::testing::MapEngine();
    plain_engine_ = kv::testing::MapEngine();
    COT_ASSERT(plain_.Load(plain_engine_).has_value());
    COT_ASSERT(store_.Load(engine_).has_value());
    for (std::size_t i = 0; i < parts.size(); ++i) {
      const bool last = i + 1 == parts.size();
      for (std::uint64_t times = 1 + random_.Below(2); times > 0; --times) {
        COT_ASSERT(Import(parts[i], last, backups_) == ErrorCode());
      }
      if (random_.Chance(0.1)) COT_ASSERT(store_.Load(engine_).has_value());
      if (last) break;
      COT_ASSERT(Import(parts[i], true, backups_ + 1) == ErrorCode::kBeingRestored);
      Request anything;
      anything.mutable_read();
      COT_ASSERT(store_.Read(anything).error().code == ErrorCode::kBeingRestored);
    }
    for (Group& group : groups_) group.queue.FreeAll();
  }

  void Judge(const Request& command, const Reply& reply, std::uint64_t index) {
    const auto& writes = (command.has_snapshot() ? command.snapshot() : command.append()).writes();
    const bool open = std::ranges::any_of(
        writes, [](const Write& write) { return IsEncrypted(write) && !write.sealed(); });
    if (open == reply.to_seal().empty()) wrong_ = "not sealed: " + reply.ShortDebugString();
    if (open) return;
    if (command.has_snapshot() && naive_.KeepSnapshot(writes[0]) == reply.has_conflict()) {
      wrong_ = "a snapshot is answered " + reply.ShortDebugString();
    }
    if (command.has_append()) {
      const NaiveEvents::Answer expected = naive_.Append(command.append(), command.at_ms());
      const std::vector<std::int64_t> revisions(reply.revisions().begin(), reply.revisions().end());
      const bool same = expected.refused == reply.has_conflict() && reply.error() == 0 &&
                        expected.revisions == revisions && expected.position == reply.position();
      if (!same && wrong_.empty()) {
        wrong_ = fmt::format("{} is answered {}, not {}", command.ShortDebugString(),
                             reply.ShortDebugString(), expected.refused ? 0 : expected.position);
      }
      return;
    }
    if (!command.has_group()) return;
    Group& group = groups_[command.group().stream().empty() ? 0 : 1];
    if (command.has_redrive()) return group.queue.Redrive();
    if (command.has_settle()) {
      const bool done = group.queue.Settle(command.settle().all(0), command.at_ms());
      if (done == reply.refused().empty() || !wrong_.empty()) return;
      wrong_ = fmt::format("settled: {}", reply.ShortDebugString());
      return;
    }
    const bool all = command.group().stream().empty();
    const NaiveEvents::Stream& stream = naive_.streams["a-1"];
    streams::Receive receive;
    receive.set_max(command.receive().max());
    receive.set_lock_ms(5000);
    receive.set_deliveries_max(3);
    const auto given = group.queue.Give(index, command.at_ms(), receive,
                                        all ? 1 : std::max(stream.first, group.start),
                                        all ? std::ssize(naive_.log) + 1 : stream.next);
    std::vector<NaiveQueue::Given> found;
    for (const Found& one : reply.found()) {
      found.push_back({static_cast<std::int64_t>(one.number()), one.receipt(), one.deliveries()});
    }
    if (found != given && wrong_.empty()) wrong_ = "another delivery: " + reply.ShortDebugString();
    group.given.insert(group.given.end(), given.begin(), given.end());
    if (group.given.size() > 20) group.given.erase(group.given.begin(), group.given.end() - 20);
  }

  Reply Read(const Request& request) {
    auto reply = store_.Read(request);
    COT_ASSERT(reply.has_value());
    return std::move(*reply);
  }

  /// One way, from somewhere, page by page.
  void Compare() {
    Request request;
    events::Read& read = *request.mutable_read();
    read.set_stream(AnyOf(kReadable));
    read.set_backward(random_.Chance(0.5));
    read.set_count(static_cast<std::uint32_t>(1 + random_.Below(20)));
    const bool filtered = read.stream().empty() && random_.Chance(0.5);
    if (filtered) read.mutable_filter()->set_regex(random_.Chance(0.5) ? "^(?!(t1$))" : "^t2$");
    if (random_.Chance(0.3)) read.set_upto(1 + random_.Below(naive_.log.size() + 2));
    const std::string label = read.ShortDebugString();
    std::vector<std::uint64_t> expected;
    const bool gone = naive_.streams[read.stream()].tombstone;
    const std::uint64_t last = read.upto() == 0
                                   ? naive_.log.size()
                                   : std::min<std::uint64_t>(read.upto(), naive_.log.size());
    for (std::uint64_t position = 1; position <= last && !gone; ++position) {
      const NaiveEvents::One& one = naive_.log[position - 1];
      if (!NaiveEvents::IsIn(one, read.stream())) continue;
      const bool negated = read.filter().regex()[0] != '\0' && read.filter().regex()[1] == '(';
      const bool taken = !filtered || (negated ? one.type != "t1" : one.type == "t2");
      // What is let go may be there until it is removed, but not for readers of its stream.
      if (taken && naive_.IsThere(position)) expected.push_back(position);
    }
    if (read.backward()) std::ranges::reverse(expected);
    std::vector<std::uint64_t> found;
    read.set_from(read.backward() ? ~0ull : 0);
    for (;;) {
      const Reply reply = Read(request);
      for (const Found& one : reply.found()) {
        const std::uint64_t position = one.event().position();
        const bool lingers = !naive_.IsThere(position) && !IsStream(read.stream());
        if (!lingers) found.push_back(position);
        if (one.event().id() != naive_.log[position - 1].id) wrong_ = "another event";
      }
      if (!reply.more()) break;
      read.set_from(reply.next());
    }
    if (found != expected && wrong_.empty()) {
      wrong_ = fmt::format("{} gives {} events, not {}", label, found.size(), expected.size());
    }
  }
  static bool IsStream(std::string_view name) {
    return !name.empty() && (name[0] != '$' || name.starts_with("$$"));
  }

  static std::string BackupOf(const storage::Engine& engine, std::optional<std::uint64_t> after) {
    ContentsReader reader(engine, nullptr);
    if (after) reader.SkipEventsTo(*after);
    std::string all;
    const auto take = [&](std::string_view name, const storage::BackupRecord& record) {
      all.append(name).append(record.passing ? "?" : "!").append(record.bytes);
    };
    while (*reader.ReadSome(take)) {
    }
    return all;
  }

  void CompareBackups() {
    const std::uint64_t after = random_.Below(naive_.log.size() + 1);
    const bool same = BackupOf(engine_, {}) == BackupOf(plain_engine_, {}) &&
                      BackupOf(engine_, after) == BackupOf(plain_engine_, after);
    if (!same && wrong_.empty()) wrong_ = "the backup depends on the layout";
  }

  void CompareWithPlain(const Reply& reply, const Reply& plain) {
    if (reply.SerializeAsString() == plain.SerializeAsString()) return;
    wrong_ =
        fmt::format("{}, but without runs {}", reply.ShortDebugString(), plain.ShortDebugString());
  }

  /// Reads that begin anywhere, and the events that subscriptions deliver.
  void CompareLookups() {
    if (naive_.log.empty()) return;
    const auto any_number = [&] { return 1 + random_.Below(1 + random_.Below(naive_.log.size())); };
    Request request;
    events::Read& read = *request.mutable_read();
    read.set_stream(AnyOf(kReadable));
    read.set_backward(random_.Chance(0.5));
    read.set_from(any_number() - 1);
    read.set_count(static_cast<std::uint32_t>(random_.Below(6)));
    if (random_.Chance(0.5)) read.set_upto(1 + random_.Below(naive_.log.size()));
    CompareWithPlain(Read(request), *plain_.Read(request));
    for (int i = 0; i < 2; ++i) request.mutable_read_last()->add_streams(AnyOf(kReadable));
    CompareWithPlain(Read(request), *plain_.Read(request));

    events::Group group;
    group.set_stream(AnyOf(std::vector<std::string>{"", "a-1", "$et-t1"}));
    group.set_group("g");
    Reply given;
    std::uint64_t number = any_number();
    for (int i = 0; i < 5; ++i) {
      given.add_found()->set_number(number);
      number = number < naive_.log.size() && random_.Chance(0.7) ? number + 1 : any_number();
    }
    Reply plain = given;
    COT_ASSERT(store_.FillEvents(group, given) && plain_.FillEvents(group, plain));
    CompareWithPlain(given, plain);
  }

  void CompareSnapshot() {
    Request request;
    request.mutable_read()->set_stream(AnyOf(kNames));
    request.mutable_read()->set_from_snapshot(true);
    const Reply reply = Read(request);
    const NaiveEvents::Stream& stream = naive_.streams[request.read().stream()];
    const std::int64_t first = std::max(stream.first, stream.snapshot_of + 1);
    const std::int64_t found =
        reply.found().empty() ? stream.next : static_cast<std::int64_t>(reply.found(0).number());
    if (reply.snapshot().id() != stream.snapshot || found != first) {
      wrong_ = "another snapshot: " + reply.ShortDebugString();
    }
  }

  void CompareTimes() {
    Request request;
    request.mutable_find_time()->set_at_ms(random_.Below(now_ms_ + 1000));
    const auto found = std::ranges::find_if(
        naive_.log, [&](const auto& one) { return one.at_ms >= request.find_time().at_ms(); });
    const auto position = static_cast<std::uint64_t>(found - naive_.log.begin()) + 1;
    if (Read(request).position() != position) wrong_ = "another position of a time";
  }

  void Trim() {
    if (!random_.Chance(0.3)) return;
    const auto trims = store_.ToTrim(now_ms_, aged_);
    COT_ASSERT(trims.has_value());
    std::vector<Request> commands;
    for (const events::Trim& one : *trims) {
      *commands.emplace_back().mutable_trim() = one;
      NaiveEvents::Stream& stream = naive_.streams[one.stream()];
      if (one.before() == 0) continue;
      std::int64_t before = stream.first;
      while (before < stream.next &&
             naive_.log[naive_.PositionOf(one.stream(), before) - 1].at_ms + 20'000 < now_ms_) {
        ++before;
      }
      if (before != static_cast<std::int64_t>(one.before())) wrong_ = "another age";
      stream.first = before;
    }
    if (!commands.empty()) Apply(std::move(commands));
    for (const char* const name : kNames) {
      const NaiveEvents::Stream& stream = naive_.streams[name];
      const std::uint64_t age_ms = stream.limits.max_age_ms();
      if (age_ms == 0 || stream.first >= stream.next) continue;
      if (naive_.log[naive_.PositionOf(name, stream.first) - 1].at_ms + age_ms < now_ms_)
        wrong_ = fmt::format("{} keeps an event that is too old", name);
    }
  }

  /// The chain, and that nothing waits for ever to be removed.
  void Check() {
    Request request;
    events::Verify& verify = *request.mutable_verify();
    for (;;) {
      const Reply reply = Read(request);
      if (reply.broken() != 0) {
        wrong_ = fmt::format("the chain is broken at {}", reply.broken());
        return;
      }
      verify.set_after(reply.next());
      verify.set_chain(reply.chain());
      if (!reply.more()) break;
    }
    if (verify.after() != naive_.log.size()) wrong_ = "the order has other positions";
  }

  Random random_;
  kv::testing::MapEngine engine_;
  Store store_;
  kv::testing::MapEngine plain_engine_;
  Store plain_;  // applies one command at a time, and stores no runs
  NaiveEvents naive_;
  std::vector<Group> groups_;
  std::vector<Request> sent_;
  std::string aged_;
  std::uint64_t ids_ = 0;
  std::uint64_t index_ = 1;
  std::uint64_t now_ms_ = 1000;
  std::uint64_t backups_ = 0;
  std::string wrong_;
};

}  // namespace

std::string RunRandomShard(std::uint64_t seed, int steps) { return RandomShard(seed).Run(steps); }

}  // namespace coterie::events::testing
