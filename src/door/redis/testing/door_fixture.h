#pragma once

// For this room's tests: machines with doors in one world without a network, and clients of them.

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "door/redis/redis_door.h"
#include "door/redis/testing/peer_client.h"
#include "door/redis/testing/stand_in.h"
#include "net/test_world.h"
#include "node/host/transport.h"
#include "runtime/scope.h"

namespace coterie::door::redis {

using net::test::TestWorld;

/// One node: its control keyspace, replicas, connections to the others, and door.
struct Machine {
  Machine(TestWorld& world, NodeId self, const std::vector<node::MemberConfig>& members,
          placement::ClusterMapPtr map, RedisDoorLimits limits, node::KvKeyspace* kv,
          node::Registers* registers)
      : control(world, std::move(map)),
        leaderless(world, control, self),
        transport(world, self, 7, members, {}),
        routes(world, self, control, leaderless, &transport),
        door(world, {.router = &routes.router, .transport = &transport, .limits = limits}) {
    routes.ordered.store = kv;
    routes.ordered.of_all = registers;
    const std::string host = "10.0.0." + std::to_string(self.value);
    transport.Start(*world.network().Listen({host, 7071}));
    door.acceptor().Serve(*world.network().Listen({host, 6379}));
  }
  ~Machine() { transport.Stop(); }

  StandInControl control;  // nodes learn of a new map each in its own time
  StandInLeaderless leaderless;
  node::Transport transport;
  StandInRoutes routes;
  RedisDoor door;
};

/// A client on a pipe. Nothing happens but in Ask, Tell and Expect.
class Client {
 public:
  Client(TestWorld& world, NodeId node) : world_(world) {
    auto stream = world.network().Dial({"10.0.0." + std::to_string(node.value), 6379});
    COT_ASSERT(stream.has_value());
    stream_ = std::move(*stream);
    scope_.Spawn(Read());
  }

  /// Words of `line`, split at spaces.
  static std::vector<std::string> Split(std::string_view line) {
    std::vector<std::string> words;
    while (!line.empty()) {
      const std::size_t end = std::min(line.find(' '), line.size());
      words.emplace_back(line.substr(0, end));
      line.remove_prefix(std::min(end + 1, line.size()));
    }
    return words;
  }
  /// `last`: it ends its side.
  void Tell(std::string bytes, bool last = false) {
    scope_.Spawn(Write(std::move(bytes)));
    if (last) stream_->ShutdownWrite();
    Run();
  }
  /// Sends without letting anything run.
  void Post(std::string bytes) { scope_.Spawn(Write(std::move(bytes))); }
  void Run(Duration duration = 5ms) { world_.executor().RunFor(duration); }
  /// The command's reply as text; "(none)" if none came.
  std::string Ask(const std::vector<std::string>& words) {
    Tell(PeerClient::Encode(words));
    return Take();
  }
  std::string Ask(std::string_view line) { return Ask(Split(line)); }
  /// The next reply that has come; "(none)".
  std::string Take() {
    if (input_.empty()) return closed_ ? "(closed)" : "(none)";
    std::string_view in = input_;
    std::string text = PeerClient::Text(in);
    input_.erase(0, input_.size() - in.size());
    return text;
  }
  void StopReading() { reading_ = false; }
  void GoOnReading() {
    reading_ = true;
    scope_.Spawn(Read());
  }
  std::string& input() { return input_; }
  bool closed() const { return closed_; }

 private:
  runtime::Task<void> Write(std::string bytes) {
    Status written = co_await stream_->Write(std::move(bytes));
    if (!written) closed_ = true;
  }
  runtime::Task<void> Read() {
    std::vector<char> buffer(64u << 10);
    while (reading_) {
      Result<std::size_t> got = co_await stream_->Read(buffer);
      if (!got || *got == 0) {
        closed_ = true;
        co_return;
      }
      input_.append(buffer.data(), *got);
    }
  }

  TestWorld& world_;
  std::unique_ptr<runtime::Stream> stream_;
  std::string input_;
  bool closed_ = false;
  bool reading_ = true;
  runtime::Scope scope_;
};

class DoorTest : public testing::Test {
 protected:
  DoorTest() : control(world) {}

  /// Starts `n` machines on the keyspaces that were added to `control`.
  void Start(std::size_t n, RedisDoorLimits limits = {}) {
    std::vector<node::MemberConfig> members;
    for (std::size_t i = 1; i <= n; ++i)
      members.push_back({.id = NodeId(i),
                         .name = "n" + std::to_string(i),
                         .peer = {"10.0.0." + std::to_string(i), 7071}});
    for (const node::MemberConfig& member : members) {
      node::Registers* const own = registers ? registers(member.id) : nullptr;
      machines.push_back(
          std::make_unique<Machine>(world, member.id, members, control.map(), limits, kv, own));
    }
    world.executor().RunFor(2s);  // connections between them stand
    // This world's clock stands at 0, which no node says of its own.
    const auto date = world.date().Tell(world.BootNow(), world.WallNow());
    for (const node::MemberConfig& member : members)
      world.date().Hear(member.id, date, 0s, world.BootNow());
  }
  Machine& machine(std::size_t n) { return *machines[n - 1]; }

  TestWorld world;
  StandInControl control;
  node::KvKeyspace* kv = nullptr;                     ///< of all machines
  std::function<node::Registers*(NodeId)> registers;  ///< of each; empty: none has any
  std::vector<std::unique_ptr<Machine>> machines;
};

}  // namespace coterie::door::redis
