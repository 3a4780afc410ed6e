// Claims about a shard that its random test is too small for.
#include "model/streams/store.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "model/kv/test_support.h"
#include "model/streams/records.h"
#include "model/streams/relay_producer.h"

namespace coterie::streams {
namespace {

class StreamsStore : public ::testing::Test {
 protected:
  StreamsStore() { Restart(); }
  void Restart() { EXPECT_TRUE(store_.Load(engine_)); }

  Reply Do(const Request& request) {
    const std::string bytes = CommandOf(request);
    const model::StateMachine::Command command{LogIndex(++index_), Term(1), bytes, true};
    const auto answers = store_.Apply({&command, 1}, command.index, command.term);
    EXPECT_TRUE(answers);
    return static_cast<Answer&>(*answers->front()).reply;
  }
  Reply Read(const Request& request) const { return store_.Read(request).value_or(Reply()); }

  static Request About() {
    Request request;
    request.mutable_partition()->set_stream("0123456789abcdef");
    return request;
  }
  /// A batch of one record, of so many bytes.
  void Append(std::size_t bytes, std::int64_t time_ms = 1000) {
    const std::string value(bytes, 'v');
    const NewRecord record{.value = value, .time_ms = time_ms};
    Request request = About();
    request.mutable_append()->set_batch(MakeBatch({&record, 1}));
    EXPECT_EQ(Do(request).error(), 0u);
  }
  void Trim(std::int64_t offset) {
    Request request = About();
    request.mutable_trim()->set_offset(offset);
    EXPECT_EQ(Do(request).offset(), offset);
  }

  kv::testing::MapEngine engine_;
  Store store_;
  std::uint64_t index_ = 0;
};

// A shard that was started again does not know who was removed before. Whoever begins with nothing
// needs no such word, however many pages it takes.
TEST_F(StreamsStore, TheListIsGatheredAfterARestart) {
  constexpr int kStreams = 2500;
  for (int i = 0; i < kStreams; ++i) {
    Request request;
    request.mutable_create_stream()->mutable_stream()->set_name(std::to_string(i));
    Do(request);
  }
  Restart();
  std::set<std::string> names;
  Request request;
  ListStreams& list = *request.mutable_list_streams();
  for (bool more = true; more;) {
    const Reply page = Read(request);
    ASSERT_FALSE(page.anew()) << "behind version " << list.after();
    for (const Stream& stream : page.streams()) names.insert(stream.name());
    if (list.after() == 0) list.set_since(page.newest());
    list.set_after(page.version());
    more = page.more();
  }
  EXPECT_EQ(names.size(), std::size_t{kStreams});
  Request remove;
  remove.mutable_remove_stream()->set_name("1");
  Do(remove);
  EXPECT_EQ(Read(request).removed_size(), 1);
  Restart();
  EXPECT_TRUE(Read(request).anew());
}

// The record with the newest time may be gone: then all others are looked at, some at a time.
TEST_F(StreamsStore, ATimeThatNobodyHasIsLookedForInTurns) {
  Append(1, 9'000'000);
  for (int i = 0; i < 12; ++i) Append(1u << 20);
  Trim(1);
  Request request = About();
  FindTime& find = *request.mutable_find_time();
  find.set_time_ms(5000);
  int turns = 1;
  Reply found = Read(request);
  for (; found.more(); ++turns) {
    find.set_from(found.offset());
    found = Read(request);
  }
  EXPECT_EQ(found.offset(), -1);
  EXPECT_GE(turns, 3);
  find.set_from(0);
  find.set_time_ms(1000);
  EXPECT_EQ(Read(request).offset(), 1);
}

// Who compacts must not judge a batch by what it had before: what is removed would come back.
TEST_F(StreamsStore, WhatWasReplacedIsNotReadFromMemory) {
  store_.KeepTail(1u << 20);
  Append(100);
  Append(10);
  Request fetch = About();
  fetch.mutable_fetch()->set_offset(0);
  const std::string before = Read(fetch).batches();
  Request replace = About();
  replace.mutable_replace_batch()->set_offset(0);
  replace.mutable_replace_batch()->set_sum(ReadHead(before)->sum);
  const NewRecord less{.value = "less"};
  replace.mutable_replace_batch()->set_batch(MakeBatch({&less, 1}));
  Do(replace);
  EXPECT_LT(ReadHead(Read(fetch).batches())->bytes, before.size());
  Append(10);  // memory has what comes from now on
  fetch.mutable_fetch()->set_offset(2);
  EXPECT_EQ(ReadHead(Read(fetch).batches())->base, 2);
}

// By it a leader judges whether the engine is worth merging, which is much work.
TEST_F(StreamsStore, RemovedBytesNeverShrink) {
  for (int i = 0; i < 10; ++i) Append(300u << 10);
  for (const std::int64_t offset : {8, 9}) {
    Request fetch = About();
    fetch.mutable_fetch()->set_offset(offset);
    Request replace = About();
    replace.mutable_replace_batch()->set_offset(offset);
    replace.mutable_replace_batch()->set_sum(ReadHead(Read(fetch).batches())->sum);
    Do(replace);
  }
  const std::uint64_t removed = store_.removed_bytes();
  EXPECT_GT(removed, 600u << 10);
  Trim(1);
  EXPECT_GE(store_.removed_bytes(), removed);
  EXPECT_LT(store_.removed_bytes(), 10 * (301u << 10));
}

// A relay's batch is stored only if its number is above all earlier ones, however far back a
// repeated one lies. Its producer outlasts any silence.
TEST_F(StreamsStore, ARelaysBatchIsStoredOnce) {
  const auto end_after = [this](std::int64_t producer, std::uint64_t number) {
    const NewRecord record{.value = "v"};
    Request request = About();
    request.mutable_append()->set_batch(MakeBatch({&record, 1}, RelayWriter(producer, number)));
    EXPECT_EQ(Do(request).error(), 0U);
    return store_.state().partitions.begin()->second.end();
  };
  const std::int64_t relay = RelayProducerOf(UINT64_MAX);
  std::int64_t end = 0;
  for (std::uint64_t number = 3; number < 1ULL << 46; number *= 5)
    EXPECT_EQ(end_after(relay, number), ++end);
  Restart();
  for (std::uint64_t number = 3; number < 1ULL << 46; number *= 5)
    EXPECT_EQ(end_after(relay, number), end);
  EXPECT_EQ(end_after(RelayProducerOf(0), 3), ++end);
  EXPECT_EQ(end_after(7, 0), ++end);
  std::int64_t after = -1;
  const auto silent =
      store_.SilentProducers(store_.state().partitions.begin()->second, UINT64_MAX, after);
  EXPECT_EQ(silent.value_or(std::vector<std::int64_t>()), std::vector<std::int64_t>{7});
}

}  // namespace
}  // namespace coterie::streams
