// Claim: an append costs about one engine record for each event, reads cost one for each pack, and
// a command without sizes writes the records of format version 11.
#include "model/events/runs.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/coding.h"
#include "model/events/chain.h"
#include "model/events/finder.h"
#include "model/events/layout.h"
#include "model/events/prepare.h"
#include "model/events/store.h"
#include "model/kv/test_support.h"

namespace coterie::events {
namespace {

class EventRuns : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(store.Load(engine)); }

  void Apply(const Request& request) {
    const std::string bytes = request.SerializeAsString();
    const model::StateMachine::Command command{LogIndex(store.applied().value + 1), Term(1), bytes,
                                               false};
    ASSERT_TRUE(store.Apply({&command, 1}, command.index, command.term));
  }

  void AppendEvents(int count, int types = 1, bool in_runs = true) {
    Request request;
    Write& write = *request.mutable_append()->add_writes();
    write.set_stream("order-1");
    write.set_expected(kAnything);
    for (int i = 0; i < count; ++i) {
      NewEvent& event = *write.add_events();
      event.set_id(fmt::format("{:016}", ++ids));
      event.set_type(fmt::format("t{}", i % types));
      event.set_data(std::string(100, 'd'));
    }
    ASSERT_TRUE(Prepare(request));
    if (in_runs) StoreInRuns(*request.mutable_append());
    Apply(request);
  }

  Reply VerifyAfter(const Reply& before = {}) const {
    Request request;
    request.mutable_verify()->set_after(before.next());
    request.mutable_verify()->set_chain(before.chain());
    return *store.Read(request);
  }

  kv::testing::MapEngine engine;
  Store store;
  int ids = 0;
};

TEST_F(EventRuns, AProducerRepeatsNothingAfterADeletion) {
  const auto produce = [this](std::uint64_t producer, std::uint64_t sequence, int count) {
    Request request;
    request.mutable_append()->set_producer(producer);
    request.mutable_append()->set_sequence(sequence);
    Write& write = *request.mutable_append()->add_writes();
    write.set_stream("order-1");
    write.set_expected(kAnything);
    for (int i = 0; i < count; ++i) {
      write.add_events()->set_id(fmt::format("{:08}{:08}", producer, sequence + i));
      write.mutable_events(i)->set_type("t");
    }
    const std::uint64_t before = VerifyAfter().next();
    Apply(request);
    return VerifyAfter().next() - before;
  };
  EXPECT_EQ(produce(7, 100, 3), 3U);
  Request deletion;
  AddRemoval("order-1", kAnything, /*tombstone=*/false, std::string(16, 'd'),
             *deletion.mutable_append());
  Apply(deletion);
  EXPECT_EQ(produce(7, 100, 3), 0U);
  EXPECT_EQ(produce(7, 102, 2), 0U) << "an append that is partly new is refused";
  EXPECT_EQ(produce(7, 103, 1), 1U);
  EXPECT_EQ(produce(7, 200, 2), 2U);
  EXPECT_EQ(produce(8, 100, 3), 3U);
}

TEST_F(EventRuns, OnlyIdsHaveARecordEach) {
  AppendEvents(100);
  EXPECT_EQ(engine.content().size(), 110u);
}

TEST_F(EventRuns, AlternatingTypesCostTwoRecordsEach) {
  AppendEvents(100, 5);
  EXPECT_EQ(engine.content().size(), 118u);
}

TEST_F(EventRuns, WithoutSizesTheRecordsAreThoseOfVersion11) {
  AppendEvents(3, 1, /*in_runs=*/false);
  std::string chain;
  for (std::uint64_t position = 1; position <= 3; ++position) {
    EventRecord record;
    ASSERT_TRUE(record.ParseFromString(engine.content().at(layout::EventKey(position))));
    chain = ChainOf(chain, DigestOf(record.event()));
    EXPECT_EQ(record.chain(), chain);
    for (std::uint64_t slot = 1; slot <= 3; ++slot) {
      EXPECT_EQ(engine.content().at(layout::PlaceKey(slot, position - 1)),
                layout::Number(position));
    }
  }
  // SHA-256 of "abc".
  EXPECT_EQ(Hex(ChainOf("a", "bc")),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

TEST_F(EventRuns, AReadLoadsEachPackOnce) {
  AppendEvents(100);
  for (const bool backward : {false, true}) {
    Request request;
    request.mutable_read()->set_stream("order-1");
    request.mutable_read()->set_count(100);
    request.mutable_read()->set_backward(backward);
    request.mutable_read()->set_from(backward ? 99 : 0);
    engine.gets = 0;
    EXPECT_EQ(store.Read(request)->found_size(), 100);
    EXPECT_EQ(engine.gets, 4u) << "the stream and three packs";
  }
}

TEST_F(EventRuns, FullRunsAreFoundBehindRemovedOnes) {
  constexpr std::uint64_t kRemoved = 390;
  AppendEvents(700);
  Request request;
  request.mutable_trim()->set_stream("order-1");
  request.mutable_trim()->set_before(kRemoved);
  Apply(request);
  Apply(request);
  request.mutable_read()->set_stream("$et-t0");
  request.mutable_read()->set_backward(true);
  Finder finder(engine);
  for (std::uint64_t number = 0; number < 700; ++number) {
    const auto places = finder.PlacesFrom(1, number);
    request.mutable_read()->set_from(number);
    const Reply reply = *store.Read(request);
    ASSERT_EQ(places->empty(), number < kRemoved) << number;
    ASSERT_EQ(reply.found().empty(), number < kRemoved) << number;
    if (number < kRemoved) continue;
    EXPECT_EQ(places->front().position, number + 1);
    EXPECT_EQ(reply.found(0).event().revision(), number);
  }
}

TEST_F(EventRuns, StreamsWithTheSameAgeLimitShareOneSearch) {
  constexpr std::size_t kStreams = 90;
  constexpr std::uint64_t kAgeMs = 1000;
  for (std::size_t i = 0; i < kStreams; ++i) {
    Request request;
    request.set_at_ms(i);
    for (const std::string_view prefix : {kAbout, std::string_view()}) {
      Write& write = *request.mutable_append()->add_writes();
      write.set_stream(fmt::format("{}s{}", prefix, i));
      write.set_expected(kAnything);
      write.add_events()->set_id(fmt::format("{:016}", i));
      if (!prefix.empty()) write.mutable_limits()->set_max_age_ms(kAgeMs);
    }
    Apply(request);
  }
  for (const std::size_t expired : {0u, 40u}) {
    std::string after;
    engine.gets = 0;
    EXPECT_EQ(store.ToTrim(kAgeMs + expired, after)->size(), expired);
    EXPECT_LE(engine.gets, 2 * kStreams + 10) << "each stream and its first place, and one search";
  }
}

TEST_F(EventRuns, AnUnknownCommandIsNotTakenForThePreviousAppend) {
  Request request;
  request.mutable_append()->add_writes()->set_stream("order-1");
  const std::string append = request.SerializeAsString();
  const std::string_view unknown = "\x7a\x01x";  // field 15
  const model::StateMachine::Command commands[] = {{LogIndex(1), Term(1), append, false},
                                                   {LogIndex(2), Term(1), unknown, false}};
  const auto answers = store.Apply(commands, LogIndex(2), Term(1));
  ASSERT_FALSE(answers);
  EXPECT_EQ(answers.error().code, ErrorCode::kNewerCommand);
}

TEST_F(EventRuns, VerificationContinuesInsideAPack) {
  AppendEvents(1010);
  ASSERT_FALSE(engine.content().contains(layout::EventKey(kReadMax)));
  const Reply first = VerifyAfter();
  EXPECT_EQ(first.next(), kReadMax);
  EXPECT_TRUE(first.more());
  const Reply second = VerifyAfter(first);
  EXPECT_EQ(second.next(), 1010u);
  EXPECT_EQ(second.chain(), store.shard().chain());
  EXPECT_FALSE(second.more());
}

TEST_F(EventRuns, VerificationNamesTheFirstDamagedEvent) {
  for (int i = 0; i < 3; ++i) AppendEvents(10);
  std::string& pack = engine.mutable_content().at(layout::EventKey(20));
  pack[pack.find(fmt::format("{:016}", 14))] = 'x';
  EXPECT_EQ(VerifyAfter().broken(), 14u);
  while (!pack.empty()) {
    pack.pop_back();
    ASSERT_EQ(VerifyAfter().broken(), 11u) << pack.size();
  }
  engine.mutable_content().erase(layout::EventKey(20));
  EXPECT_EQ(VerifyAfter().broken(), 11u);
  EXPECT_EQ(Finder(engine).EventAt({.position = 15}).error().code, ErrorCode::kCorruptState);
}

}  // namespace
}  // namespace coterie::events
