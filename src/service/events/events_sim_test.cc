// Claim: whatever becomes of leaders, machines and links, appends to streams are linearizable: each
// found its stream as it expected, or was told what it was like at that time; no acknowledged event
// is lost or there twice; positions and revisions have no gaps; who follows misses nothing and
// hears nothing again; what a consumer has settled is never given once more; where a subscription
// keeps their order, a stream's events are with one consumer at a time, behind those before them.
// One of the streams is encrypted.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "node/testing/node_cluster.h"
#include "node/testing/node_routes.h"
#include "service/events/event_keyspaces.h"

namespace coterie::node {
namespace {

using events::Reply;
using events::Request;
using runtime::Task;
using testing::NodeCluster;

constexpr int kNodes = 4;  // of which three have a replica: one is always asked from outside
constexpr std::uint64_t kStreams = 3;
constexpr std::int64_t kAnything = -2;

std::string StreamName(std::uint64_t number) { return fmt::format("order-{}", number); }

/// An append as its client saw it.
struct Done {
  Instant begin;
  Instant end;
  std::string stream;
  std::int64_t expected;
  std::vector<std::string> ids;
  std::int64_t last;  ///< revision; of a refused one, that the stream had
  std::uint64_t position;
  bool refused;
};

/// What all clients have seen, whichever nodes died under them.
struct Seen {
  runtime::Simulation* sim;
  std::vector<Done> done;
  std::map<std::string, Instant> begun;  // by event
  std::map<std::uint64_t, std::string> followed;
  std::map<std::uint64_t, Instant> held;  // what was given, and until when nobody else may have it
  std::set<std::uint64_t> settled;
  std::map<std::string, Instant> pinned;         // streams, and until when nobody else gets any
  std::map<std::string, std::uint64_t> handled;  // and how many of their events are done
  std::vector<std::string> wrong;
  std::uint64_t next_id = 0;
  bool stop = false;
};
using SeenPtr = std::shared_ptr<Seen>;

events::Write& AddWrite(Request& request, const std::string& stream, std::int64_t expected,
                        std::uint64_t events, Seen& seen) {
  events::Write& write = *request.mutable_append()->add_writes();
  write.set_stream(stream);
  write.set_expected(expected);
  for (; events > 0; --events) {
    events::NewEvent& event = *write.add_events();
    event.set_id(fmt::format("{:016}", ++seen.next_id));
    event.set_type("counted");
    event.set_data("of " + event.id());
    seen.begun[event.id()] = seen.sim->Now();
  }
  return write;
}

/// Appends what rests on what it knows, and sends it until there is an answer.
Task<void> Append(Events* events, runtime::World* world, SeenPtr seen) {
  Random random = world->random().Split();
  std::map<std::string, std::int64_t> known;
  while (!seen->stop) {
    Request request;
    const std::uint64_t first = random.Below(kStreams);
    for (std::uint64_t i = 0; i < (random.Chance(0.3) ? 2u : 1u); ++i) {
      const std::string stream = StreamName((first + i) % kStreams);
      const std::int64_t last = known.try_emplace(stream, -1).first->second;
      AddWrite(request, stream, random.Chance(0.3) ? kAnything : last, 1 + random.Below(3), *seen);
    }
    const Instant begin = seen->sim->Now();
    auto reply = co_await events->Ask("eventstore", request, world->Now() + 2s);
    while (!reply && !seen->stop) {
      co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(200)));
      reply = co_await events->Ask("eventstore", request, world->Now() + 2s);
    }
    if (!reply) co_return;
    const auto& writes = request.append().writes();
    for (int i = 0; i < writes.size(); ++i) {
      const bool refused = reply->has_conflict();
      if (refused && reply->conflict().stream() != writes[i].stream()) continue;
      Done done{.begin = begin,
                .end = seen->sim->Now(),
                .stream = writes[i].stream(),
                .expected = writes[i].expected(),
                .ids = {},
                .last = refused ? reply->conflict().current()
                                : static_cast<std::int64_t>(reply->revisions(i)),
                .position = reply->position(),
                .refused = refused};
      for (const events::NewEvent& event : writes[i].events()) done.ids.push_back(event.id());
      known[done.stream] = done.last;
      seen->done.push_back(std::move(done));
    }
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(40)));
  }
}

/// Follows all events from the first on, by what its own node knows.
Task<void> Follow(Events* events, runtime::World* world, SeenPtr seen) {
  std::uint64_t next = 1;
  while (!seen->stop) {
    Request request;
    events::Read& read = *request.mutable_read();
    read.set_from(next);
    read.set_known(true);
    read.set_wait_ms(300);
    read.set_count(7);
    const auto reply = co_await events->Ask("eventstore", std::move(request), world->Now() + 2s);
    if (!reply) {
      co_await runtime::Sleep(world->executor(), 50ms);
      continue;
    }
    for (const events::Found& one : reply->found()) {
      if (one.number() != next) {
        seen->wrong.push_back(fmt::format("position {} came instead of {}", one.number(), next));
      }
      ++next;
      const auto [known, fresh] = seen->followed.emplace(one.number(), one.event().id());
      if (known->second != one.event().id()) seen->wrong.push_back("another event at a position");
    }
  }
}

/// Shares all events with others, and settles some of what it gets.
Task<void> Consume(Events* events, runtime::World* world, SeenPtr seen) {
  constexpr Duration kLock = 3s;
  constexpr Duration kRounding = 5ms;
  Random random = world->random().Split();
  Request about;
  about.mutable_group()->set_group("workers");
  while (!seen->stop) {
    Request request = about;
    request.mutable_receive()->set_max(5);
    request.mutable_receive()->set_wait_ms(500);
    const Instant asked = seen->sim->Now();
    const auto given = co_await events->Ask("eventstore", std::move(request), world->Now() + 2s);
    if (!given) co_await runtime::Sleep(world->executor(), 50ms);
    if (!given) continue;
    Request settle = about;
    for (const events::Found& one : given->found()) {
      const bool others =
          seen->held.contains(one.number()) && seen->held[one.number()] > seen->sim->Now();
      if (others || seen->settled.contains(one.number())) {
        seen->wrong.push_back(fmt::format("{} was given, though {}", one.number(),
                                          others ? "another has it" : "it is settled"));
      }
      seen->held[one.number()] = asked + kLock - kRounding;
      streams::Settle::One& done = *settle.mutable_settle()->add_all();
      done.set_offset(static_cast<std::int64_t>(one.number()));
      done.set_receipt(one.receipt());
      if (random.Chance(0.2)) done.set_what(streams::Settle::RELEASE);
    }
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(100)));
    if (settle.settle().all().empty() || random.Chance(0.1)) continue;  // it forgets them
    for (const auto& one : settle.settle().all()) {
      seen->held.erase(static_cast<std::uint64_t>(one.offset()));
    }
    const auto settled = co_await events->Ask("eventstore", settle, world->Now() + 2s);
    if (!settled) continue;
    for (const auto& one : settle.settle().all()) {
      const bool late =
          std::ranges::find(settled->refused(), one.offset()) != settled->refused().end();
      if (late || one.what() != streams::Settle::ACCEPT) continue;
      const bool first = seen->settled.insert(static_cast<std::uint64_t>(one.offset())).second;
      if (!first) seen->wrong.push_back("an event was settled twice");
    }
  }
}

/// Does the first ones of what it gets, in their order, and lets the others go.
Task<void> ConsumeInOrder(Events* events, runtime::World* world, SeenPtr seen) {
  constexpr Duration kLock = 3s - 5ms;
  Random random = world->random().Split();
  Request about;
  about.mutable_group()->set_group("in order");
  while (!seen->stop) {
    Request request = about;
    request.mutable_receive()->set_max(1 + static_cast<std::uint32_t>(random.Below(6)));
    request.mutable_receive()->set_wait_ms(500);
    const Instant asked = seen->sim->Now();
    const auto given = co_await events->Ask("eventstore", std::move(request), world->Now() + 2s);
    if (!given) co_await runtime::Sleep(world->executor(), 50ms);
    if (!given || given->found().empty()) continue;
    std::set<std::string> mine;
    for (const events::Found& one : given->found()) mine.insert(one.event().stream());
    const bool late = seen->sim->Now() >= asked + kLock;  // its node was stopped
    for (const std::string& stream : late ? std::set<std::string>() : mine) {
      const bool others = std::exchange(seen->pinned[stream], asked + kLock) > seen->sim->Now();
      if (others) seen->wrong.push_back(fmt::format("two consumers have {}", stream));
    }
    co_await runtime::Sleep(world->executor(), std::chrono::milliseconds(random.Below(30)));
    if (seen->sim->Now() >= asked + kLock || random.Chance(0.01)) continue;
    Request settle = about;
    bool does = true;
    for (const events::Found& one : given->found()) {
      streams::Settle::One& done = *settle.mutable_settle()->add_all();
      done.set_offset(static_cast<std::int64_t>(one.number()));
      done.set_receipt(one.receipt());
      does = does && random.Chance(0.95);
      if (!does) done.set_what(streams::Settle::RELEASE);
      std::uint64_t& handled = seen->handled[one.event().stream()];
      if (does && one.event().revision() > handled) seen->wrong.push_back("one has overtaken");
      if (does) handled = std::max(handled, one.event().revision() + 1);
      seen->pinned.erase(one.event().stream());
    }
    (void)co_await events->Ask("eventstore", settle, world->Now() + 2s);
  }
}

EventKeyspaces::Host HostOf(Node* node, testing::NodeRoutes& routes) {
  return {.world = node->world(), .control = node->control(), .shards = routes.shards};
}

/// A node's part, as long as it lives.
Task<void> RunOn(Node* node, SeenPtr seen) {
  testing::NodeRoutes routes(*node);
  EventKeyspaces events(HostOf(node, routes));
  runtime::World& world = node->world();
  std::vector<Request> first(3);
  for (const bool in_order : {false, true}) {
    events::Subscription& all = *first[in_order].mutable_put_subscription()->mutable_subscription();
    all.set_group(in_order ? "in order" : "workers");
    all.set_in_order(in_order);
    all.set_timeout_ms(3000);
    all.set_retries_max(1000);
  }
  first[2].mutable_encrypt()->set_prefix(StreamName(0));
  for (const Request& request : first) {
    for (;; co_await runtime::Sleep(world.executor(), 50ms)) {
      const auto made = co_await events.Ask("eventstore", request, world.Now() + 5s);
      if (made || made.error().code == ErrorCode::kSubscriptionExists) break;
    }
  }
  runtime::Scope scope;
  for (int n = 0; n < 2; ++n) scope.Spawn(Append(&events, &world, seen));
  scope.Spawn(Follow(&events, &world, seen));
  scope.Spawn(Consume(&events, &world, seen));
  scope.Spawn(ConsumeInOrder(&events, &world, seen));
  while (!scope.empty()) co_await runtime::Sleep(world.executor(), 100ms);
}

class EventsSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  void StartClients(NodeId id) {
    cluster_.On(id, [seen = seen_](Node& node) { return RunOn(&node, seen); });
  }
  /// One fault, and its end.
  void Trouble(Random& random) {
    const NodeId one(1 + random.Below(kNodes));
    std::vector<runtime::NodeHandle> others;
    for (std::uint64_t id = 1; id <= kNodes; ++id) {
      if (NodeId(id) != one) others.push_back(cluster_.handle(NodeId(id)));
    }
    const auto while_it_lasts = std::chrono::milliseconds(random.Below(3000));
    const std::uint64_t kind = random.Below(4);
    if (kind < 2) {
      cluster_.Kill(one, runtime::Death::kPowerOff);
      cluster_.sim().RunFor(while_it_lasts);
      cluster_.Start(one);
      ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.node(one) != nullptr; }))
          << cluster_.crash(one);
      return StartClients(one);
    }
    if (kind == 2) cluster_.sim().Partition({{cluster_.handle(one)}, others});
    if (kind == 3) cluster_.sim().Pause(cluster_.handle(one));
    cluster_.sim().RunFor(while_it_lasts);
    cluster_.sim().HealAll();
    if (cluster_.sim().paused(cluster_.handle(one))) cluster_.sim().Resume(cluster_.handle(one));
  }

  using All = std::vector<events::Event>;
  static Task<Result<All>> ReadAll(Node* node) {
    testing::NodeRoutes routes(*node);
    EventKeyspaces events(HostOf(node, routes));
    All all;
    for (bool more = true; more;) {
      Request request;
      request.mutable_read()->set_from(all.size() + 1);
      COT_CO_ASSIGN(const Reply reply, co_await events.Ask("eventstore", std::move(request),
                                                           node->world().Now() + 10s));
      for (const events::Found& one : reply.found()) all.push_back(one.event());
      more = reply.more();
    }
    co_return all;
  }

  void Judge() {
    const auto read = cluster_.Run<All>(NodeId(1), [](Node& node) { return ReadAll(&node); });
    ASSERT_TRUE(read) << Describe(read.error());
    EXPECT_EQ(seen_->wrong, std::vector<std::string>());
    std::map<std::string, std::vector<const events::Event*>> streams;
    std::set<std::string> ids;
    for (std::size_t i = 0; i < read->size(); ++i) {
      const events::Event& event = (*read)[i];
      auto& stream = streams[event.stream()];
      ASSERT_EQ(event.position(), i + 1);
      ASSERT_EQ(event.revision(), stream.size());
      ASSERT_TRUE(ids.insert(event.id()).second) << event.id() << " is there twice";
      ASSERT_EQ(event.data(), "of " + event.id());
      stream.push_back(&event);
      const auto followed = seen_->followed.find(event.position());
      if (followed != seen_->followed.end()) ASSERT_EQ(followed->second, event.id());
    }
    std::map<std::string, Instant> acknowledged;
    for (const Done& done : seen_->done) {
      for (const std::string& id : done.ids) {
        if (!done.refused) acknowledged.emplace(id, done.end);
      }
    }
    for (const Done& done : seen_->done) {
      const auto& stream = streams[done.stream];
      ASSERT_LT(done.last, std::ssize(stream));
      if (done.refused) {
        // It was like that between the question and the answer.
        ASSERT_NE(done.last, done.expected);
        if (done.last >= 0) {
          ASSERT_LE(seen_->begun[stream[static_cast<std::size_t>(done.last)]->id()], done.end);
        }
        if (done.last + 1 == std::ssize(stream)) continue;
        const auto next = acknowledged.find(stream[static_cast<std::size_t>(done.last + 1)]->id());
        if (next != acknowledged.end()) ASSERT_GE(next->second, done.begin);
        continue;
      }
      const std::int64_t first = done.last + 1 - std::ssize(done.ids);
      if (done.expected != kAnything) ASSERT_EQ(first, done.expected + 1);
      for (std::size_t i = 0; i < done.ids.size(); ++i) {
        ASSERT_EQ(stream[static_cast<std::size_t>(first) + i]->id(), done.ids[i]);
      }
    }
    // What was over before something else began is before it in the order.
    std::ranges::sort(seen_->done, {}, &Done::end);
    std::vector<const Done*> by_begin;
    for (const Done& done : seen_->done) by_begin.push_back(&done);
    std::ranges::sort(by_begin, {}, &Done::begin);
    std::size_t over = 0;
    std::uint64_t newest = 0;
    for (const Done* done : by_begin) {
      for (; over < seen_->done.size() && seen_->done[over].end < done->begin; ++over) {
        newest = std::max(newest, seen_->done[over].position);
      }
      if (!done->refused) ASSERT_GT(done->position, newest);
    }
  }

  NodeCluster cluster_{GetParam(), kNodes};
  SeenPtr seen_ = std::make_shared<Seen>(Seen{.sim = &cluster_.sim()});
};

TEST_P(EventsSim, AppendsAreLinearizableAndHeardOnce) {
  Random random(GetParam());
  cluster_.StartAll();
  cluster_.AwaitLeader();
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  ASSERT_TRUE(cluster_.RunUntil([&] { return seen_->done.size() > 50; }));
  for (int round = 0; round < 6 && !HasFatalFailure(); ++round) {
    Trouble(random);
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(3000)));
  }
  seen_->stop = true;
  cluster_.sim().RunFor(10s);
  Judge();
  const auto refused = std::ranges::count_if(seen_->done, &Done::refused);
  EXPECT_GT(refused, 50);
  EXPECT_GT(std::ssize(seen_->done) - refused, 200);
  EXPECT_GT(seen_->settled.size(), 100u);
  for (std::uint64_t n = 0; n < kStreams; ++n) EXPECT_GT(seen_->handled[StreamName(n)], 30u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, EventsSim, ::testing::Range<std::uint64_t>(1, 5));

}  // namespace
}  // namespace coterie::node
