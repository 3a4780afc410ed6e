// Claim: behind every line that promises something there is a test, and that test is there.
#include "keyspace/proofs.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <string>

#include "keyspace/events.h"
#include "keyspace/explain.h"
#include "keyspace/pbft.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"

namespace coterie::keyspace {
namespace {

std::vector<Promise> Promises() {
  std::vector<Promise> all;
  const auto add = [&](Promise promise) {
    promise.name = "k";
    auto completed = Complete(std::move(promise));
    EXPECT_TRUE(completed.has_value());
    if (completed) all.push_back(std::move(*completed));
  };
  add({});
  add({.partition = Partition::kRange});
  add({.partition = Partition::kByStream});
  add({.partition = Partition::kByAggregate});
  add({.partition = Partition::kBySlot});
  add({.replication = Replication::kLeaderless, .partition = Partition::kByToken});
  add({.replication = Replication::kPaxos});
  add({.replication = Replication::kPbft, .replicas = 4});
  for (const Conflict conflict : {Conflict::kLww, Conflict::kSiblings, Conflict::kCrdt}) {
    add({.replication = Replication::kMultiLeader, .conflict = conflict});
    for (const std::uint32_t quorum : {1u, 2u}) {
      add({.replication = Replication::kLeaderless,
           .read = quorum,
           .write = quorum,
           .conflict = conflict});
    }
  }
  for (const Ack ack : {Ack::kSync, Ack::kSemiSync, Ack::kAsync})
    add({.replication = Replication::kPrimary, .ack = ack});
  add({.replication = Replication::kPrimary,
       .ack = Ack::kSemiSync,
       .on_timeout = OnTimeout::kDegrade});
  return all;
}

/// Lines that say what is not promised, or what a wrong clock does to times.
const std::set<std::string> kPromiseNothing = {
    "paxos on request",      "paxos several keys",    "leaderless writes under way",
    "raft a clock is wrong", "pbft a clock is wrong", "pbft Redis, `coterie kv`",
    "pbft not covered"};

bool IsThere(const Proof& proof) {
  static std::map<std::string, std::string> files;  // tests run at the root of the sources
  std::string& text = files[std::string(proof.file)];
  if (text.empty()) {
    std::stringstream all;
    all << std::ifstream(std::string(proof.file)).rdbuf();
    text = all.str();
  }
  const std::size_t dot = proof.test.find('.');
  if (dot == std::string_view::npos) return text.contains(fmt::format("def {}(", proof.test));
  const std::string name =
      fmt::format("({}, {})", proof.test.substr(0, dot), proof.test.substr(dot + 1));
  return text.contains("TEST" + name) || text.contains("TEST_F" + name) ||
         text.contains("TEST_P" + name);
}

TEST(Proofs, AreThereForEachPromise) {
  std::size_t proven = 0;
  for (const Promise& promise : Promises()) {
    for (const Explanation::Section& section : Explain(promise).sections) {
      for (const Explanation::Row& row : section.rows) {
        const std::vector<Proof> proofs = ProofsOf(promise, section.title, row.what);
        for (const Proof& proof : proofs) EXPECT_TRUE(IsThere(proof)) << proof.test;
        proven += !proofs.empty();
        if (section.title == "What it costs") continue;
        const std::string line = fmt::format("{} {}", ToText(promise.replication), row.what);
        EXPECT_TRUE(!proofs.empty() || kPromiseNothing.contains(line)) << line;
      }
    }
  }
  EXPECT_GT(proven, 200u);
}

TEST(Proofs, StandBehindTheLine) {
  const Promise promise = *Complete({.name = "k", .replication = Replication::kPrimary});
  Explanation explanation = Explain(promise);
  NameProofs(promise, explanation);
  const std::string text = ToText(explanation);
  EXPECT_TRUE(text.contains("[Primary.SyncLosesNothing]")) << text;
  EXPECT_TRUE(text.contains("[Guarantees.*]")) << text;
}

}  // namespace
}  // namespace coterie::keyspace
