#include "runtime/real/reactor_ground.h"

#include <gtest/gtest.h>

#include <algorithm>

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "runtime/moving_stream.h"

namespace coterie::runtime {
namespace {

Task<Result<std::thread::id>> WhereAmI() { co_return std::this_thread::get_id(); }

Task<Result<int>> Doubled(Lane* on, int n) {
  co_await Sleep(on->world().executor(), 1ms);
  co_return 2 * n;
}

Task<Result<int>> Never(Lane* on) {
  Notification never(on->world().executor());
  co_await never.Wait();
  co_return 0;
}

/// What `there` has to do with it goes there; the answers come back.
Task<void> Converse(Lane* here, Lane* there, bool own) {
  const Instant deadline = here->world().Now() + 60s;
  const auto where =
      co_await Ask<std::thread::id>(here, there, deadline, [] { return WhereAmI(); });
  EXPECT_TRUE(where);
  EXPECT_EQ(where && *where != std::this_thread::get_id(), own);
  for (int i = 0; i < 100; ++i) {
    const auto answer =
        co_await Ask<int>(here, there, deadline, [there, i] { return Doubled(there, i); });
    EXPECT_EQ(answer.value_or(-1), 2 * i);
  }
  // Work is done in the order in which it was posted.
  constexpr int kPosts = 10'000;
  auto seen = std::make_shared<std::vector<int>>();
  for (int i = 0; i < kPosts; ++i) there->Post([seen, i] { seen->push_back(i); });
  const auto last = co_await Ask<int>(here, there, deadline, [there] { return Doubled(there, 1); });
  EXPECT_TRUE(last);
  EXPECT_EQ(seen->size(), kPosts);
  EXPECT_TRUE(std::ranges::is_sorted(*seen));
  // Who does not answer in time is given up; its task ends with the lane.
  const Instant soon = here->world().Now() + 5ms;
  const auto late = co_await Ask<int>(here, there, soon, [there] { return Never(there); });
  EXPECT_FALSE(late);
  EXPECT_EQ(late ? Outcome::kNotApplied : late.error().outcome, Outcome::kUnknown);
}

Task<void> AskForever(Lane* here, Lane* there) {
  std::ignore = co_await Ask<int>(here, there, Instant::max(), [there] { return Never(there); });
}

/// Callers are destroyed while the other reactor starts their work.
Task<void> CancelCalls(Lane* here, Lane* there) {
  const auto count = [there] { return Ready<std::size_t>(there->scope().size()); };
  const auto before = co_await Ask<std::size_t>(here, there, Instant::max(), count);
  for (int i = 0; i < 1000; ++i) Scope().Spawn(AskForever(here, there));
  const auto after = co_await Ask<std::size_t>(here, there, Instant::max(), count);
  EXPECT_EQ(after.value_or(0), before.value_or(1));
}

/// Answers one word on `there`, and gives the stream back.
Task<Result<std::unique_ptr<MovingStream>>> AnswerOne(Lane* there, const World* home,
                                                      std::unique_ptr<MovingStream> moving) {
  COT_CO_ASSIGN(auto stream, moving->Arrive(there->world()));
  std::string word(16, '\0');
  COT_CO_ASSIGN(const std::size_t got, co_await stream->Read(word));
  COT_CO_TRY(co_await stream->Write(word.substr(0, got) + "!"));
  co_return Depart(&stream, there->world(), *home);
}

Task<void> SayAndHear(Stream* client, std::string word) {
  const Status said = co_await client->Write(word);
  EXPECT_TRUE(said);
  char heard[16];
  const auto got = co_await client->Read(heard);
  EXPECT_EQ(got ? std::string(heard, *got) : "", word + "!");
}

/// A connection is served on `here` and `there` in turns.
Task<void> MoveStream(Lane* here, Lane* there) {
  World& world = here->world();
  auto listener = world.network().Listen({"127.0.0.1", 0});
  EXPECT_TRUE(listener);
  if (!listener) co_return;
  auto client = co_await world.network().Connect((*listener)->local(), 10s);
  auto accepted = co_await (*listener)->Accept();
  EXPECT_TRUE(client && accepted);
  if (!client || !accepted) co_return;
  std::unique_ptr<Stream> stream = std::move(*accepted);
  const Address peer = stream->peer();
  Scope scope;
  for (int i = 0; i < 20; ++i) {
    if (i % 2 == 0) scope.Spawn(SayAndHear(client->get(), std::to_string(i)));
    auto moving = Depart(&stream, world, there->world());
    EXPECT_TRUE(moving != nullptr && stream == nullptr);
    if (i % 2 == 1) scope.Spawn(SayAndHear(client->get(), std::to_string(i)));
    auto back = co_await Ask<std::unique_ptr<MovingStream>>(
        here, there, Instant::max(), [there, &world, moving = std::move(moving)]() mutable {
          return AnswerOne(there, &world, std::move(moving));
        });
    EXPECT_TRUE(back);
    auto arrived = (*back)->Arrive(world);
    EXPECT_TRUE(arrived);
    stream = std::move(*arrived);
    EXPECT_EQ(stream->peer(), peer);
    while (!scope.empty()) co_await Sleep(world.executor(), 1ms);
  }
  // One that is given up on its way is closed.
  Depart(&stream, world, there->world()).reset();
  char nothing[1];
  const auto end = co_await (*client)->Read(nothing);
  EXPECT_TRUE(!end || *end == 0);
}

struct Kept {
  Kept(std::vector<std::string>* l, std::string n) : log(l), name(std::move(n)) {}
  ~Kept() { log->push_back(name); }
  std::vector<std::string>* log;
  std::string name;
};

void TryLanes(const NewGround& grounds, RealWorld& home, bool own) {
  std::vector<std::string> log;
  auto first = std::make_unique<Lane>(std::move(*grounds(false)));
  auto second = std::make_unique<Lane>(std::move(*grounds(own)));
  BlockOn(home, Converse(first.get(), second.get(), own));
  BlockOn(home, CancelCalls(first.get(), second.get()));
  BlockOn(home, MoveStream(first.get(), second.get()));
  for (const char* name : {"one", "two"}) {
    second->Post(
        [lane = second.get(), name, &log] { lane->Keep(std::make_shared<Kept>(&log, name)); });
  }
  BlockOn(home, Converse(first.get(), second.get(), own));
  second->End();
  EXPECT_EQ(log, (std::vector<std::string>{"two", "one"}));
  second->Post([] { ADD_FAILURE() << "it has ended"; });
}

TEST(Lane, EachOnItsReactor) {
  const auto home = RealWorld::Create();
  ASSERT_TRUE(home);
  TryLanes(ReactorGrounds(**home, {.pool_threads = 1}), **home, true);
}

TEST(Lane, SeveralOnOneReactor) {
  const auto home = RealWorld::Create();
  ASSERT_TRUE(home);
  TryLanes(ReactorGrounds(**home, {}), **home, false);
  TryLanes([&](bool) { return GroundHere(**home); }, **home, false);
}

}  // namespace
}  // namespace coterie::runtime
