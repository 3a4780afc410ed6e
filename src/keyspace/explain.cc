#include "keyspace/explain.h"

#include <fmt/format.h>

#include <algorithm>

#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/placement_rules.h"
#include "keyspace/read_consistency.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"

namespace coterie::keyspace {
namespace {

using Row = Explanation::Row;
using Section = Explanation::Section;

std::string Count(std::uint32_t n, std::string_view one, std::string_view many) {
  return fmt::format("{} {}", n, n == 1 ? one : many);
}
std::string Replicas(std::uint32_t n) { return Count(n, "replica", "replicas"); }
std::string RoundTrips(std::uint32_t n) { return Count(n, "round trip", "round trips"); }

std::string Survives(std::uint32_t n) { return n == 0 ? "no replica loss" : Replicas(n) + " lost"; }

// -- what a reader may observe -------------------------------------------------------------------

Section ObservedInRanges() {
  return {"What a reader may observe",
          {{"reads",
            "the latest acknowledged write of each key, on any node and regardless of clock skew"},
           {"several keys",
            "serializable transactions across all shards; transactions that share no key may be "
            "ordered differently from real time, by up to the clock skew, unless `strict` is set"},
           {"SQL messaging",
            "the records and events that an SQL transaction publishes are "
            "stored exactly once if it commits, and otherwise never; they appear after its rows, "
            "and in commit order within a partition; at most one committed transaction consumes a "
            "record for a group"},
           {"the past",
            "any time in the last ten minutes, or in the configured period (`coterie set history "
            "24h --keyspace NAME`); any replica serves reads older than a few seconds"},
           {"concurrent writes",
            "ordered before they are acknowledged; the losing transaction is retried automatically "
            "until the request's deadline"},
           {"shards",
            "split when large or busy, and merge when small and idle, without failing requests"},
           {"clients", "Redis clients, `coterie kv` and the HTTP API all see the same strings"}}};
}

Section ObservedInOrder(const Promise& promise) {
  if (promise.partition == Partition::kRange) return ObservedInRanges();
  Section section{"What a reader may observe", {}};
  section.rows.push_back(
      {"reads", "linearizable: every read, on any node, returns the latest acknowledged write"});
  if (promise.replication == Replication::kRaft) {
    section.rows.push_back(
        {"on request",
         "serializable reads from one replica: possibly stale, but available without a majority"});
    section.rows.push_back(
        {"several keys", promise.shards == 1
                             ? "one order for the whole keyspace; transactions"
                             : "one order for each shard; transactions over the keys of one shard, "
                               "such as keys with the same {hash tag}"});
  } else {
    section.rows.push_back({"on request", "none"});
    section.rows.push_back(
        {"several keys", "each key is an independent register; no order between keys"});
  }
  section.rows.push_back(
      {"concurrent writes", "ordered before they are acknowledged; none is lost"});
  return section;
}

std::string ConcurrentWrites(Conflict conflict) {
  switch (conflict) {
    case Conflict::kSiblings:
      return "all values are kept as siblings, at most 100 per key, until a write that has read "
             "them replaces them";
    case Conflict::kCrdt:
      return "merged: counter increments add up, a set addition wins over a concurrent removal, "
             "hash fields merge individually; for one string or field, the latest timestamp wins";
    case Conflict::kLww:
    case Conflict::kNone:
      return "for one key or field, the latest timestamp wins and the other writes are dropped";
  }
  return "?";
}

/// SETNX and its like, which agree by ballots of a majority, whatever R and W are.
std::string ConditionalCommands(const Promise& promise, const Quorums& quorums) {
  const std::uint32_t majority = quorums.replicas / 2 + 1;
  std::string text =
      "SETNX, GETSET, GETDEL, SET with NX, XX or GET: linearizable with respect to each other, on "
      "every node and with any R and W; each sees the plain writes that ";
  text += quorums.write >= majority
              ? "were acknowledged before it began"
              : fmt::format(
                    "have reached {} replicas, and may miss one that was just "
                    "acknowledged",
                    majority);
  text +=
      "; a plain write that is concurrent, or stamped by a slow clock, wins or loses by its "
      "timestamp";
  if (promise.durability != Durability::kQuorumFsync)
    text += "; if a crash loses a write, its condition may succeed a second time";
  return text;
}

Section ObservedInMerge(const Promise& promise, const Quorums& quorums) {
  Section section{"What a reader may observe", {}};
  const std::string sum = fmt::format("R + W = {} + {} {} N = {}", quorums.read, quorums.write,
                                      quorums.ReadsMeetWrites() ? ">" : "<=", quorums.replicas);
  section.rows.push_back(
      {"reads", quorums.ReadsMeetWrites()
                    ? sum + ": a read overlaps every earlier acknowledged write, and returns that "
                            "write, its merge result or the write that superseded it"
                    : sum + ": a read may miss acknowledged writes that have not replicated yet; "
                            "without faults, replication takes milliseconds"});
  section.rows.push_back(
      {"writes under way", "one read may return them while a later read on another node does not"});
  section.rows.push_back({"several keys",
                          "one command's changes within a shard become visible atomically to reads "
                          "that name their keys; no order between shards"});
  section.rows.push_back({"concurrent writes", ConcurrentWrites(promise.conflict)});
  if (promise.conflict == Conflict::kLww)
    section.rows.push_back({"conditional commands", ConditionalCommands(promise, quorums)});
  section.rows.push_back({"in the end",
                          "replicas that have received the same writes hold the same "
                          "values (`coterie keyspace digest`)"});
  return section;
}

// -- who agrees ----------------------------------------------------------------------------------

std::string OnDisk(const Promise& promise, const Quorums& quorums) {
  switch (promise.durability) {
    case Durability::kQuorumFsync:
      return fmt::format(
          "on {} before the acknowledgement",
          quorums.write == 1 ? std::string("one disk") : fmt::format("{} disks", quorums.write));
    case Durability::kOneFsync:
      return quorums.write == 1
                 ? "on one disk before the acknowledgement"
                 : fmt::format(
                       "on the coordinator's disk before the acknowledgement; in memory on the "
                       "other {}",
                       quorums.write - 1);
    case Durability::kInterval:
      return "in memory before the acknowledgement, on disk within a second";
    case Durability::kMemory:
      return "in memory before the acknowledgement, on disk at an unspecified later time";
  }
  return "?";
}

Section WhoAgrees(const Promise& promise, const Quorums& quorums) {
  Section section{"Who agrees before an answer", {}};
  switch (promise.replication) {
    case Replication::kRaft:
      section.rows.push_back(
          {"a write", fmt::format("the leader appends it to the log; {} of {} replicas store it",
                                  quorums.write, quorums.replicas)});
      section.rows.push_back(
          {"a read", fmt::format("{} of {} replicas confirm the leader; if `leader_leases` is set, "
                                 "that holds for 20 ms on a leader with a synchronized clock",
                                 quorums.read, quorums.replicas)});
      break;
    case Replication::kPaxos:
      section.rows.push_back(
          {"a write", fmt::format("{} of {} replicas accept it under one ballot; no leader",
                                  quorums.write, quorums.replicas)});
      section.rows.push_back({"a read", fmt::format("{} of {} replicas return the same value; "
                                                    "otherwise the newest is written back first",
                                                    quorums.read, quorums.replicas)});
      break;
    case Replication::kLeaderless:
      section.rows.push_back(
          {"a write", quorums.write == 1
                          ? fmt::format("sent to all {}; 1 stores it", Replicas(quorums.replicas))
                          : fmt::format("sent to all {}; {} in distinct failure domains store it",
                                        Replicas(quorums.replicas), quorums.write)});
      section.rows.push_back(
          {"a read", quorums.read == 1 ? std::string("one replica")
                                       : fmt::format("{} of {} replicas are read and merged; the "
                                                     "responding replica is repaired first",
                                                     quorums.read, quorums.replicas)});
      break;
    case Replication::kPrimary:  // explain_primary.cc
    case Replication::kPbft:
    case Replication::kMultiLeader:
      break;
  }
  section.rows.push_back({"on disk", OnDisk(promise, quorums)});
  return section;
}

// -- faults --------------------------------------------------------------------------------------

std::string SideText(bool reads, bool writes, const Promise& promise) {
  const bool leaderless = promise.replication == Replication::kLeaderless;
  if (reads && writes) return "reads and writes";
  if (reads) return leaderless ? "reads; writes fail, outcome unknown (COT-1013)" : "reads";
  if (writes) return "writes; reads are refused (COT-1013)";
  if (promise.partition == Partition::kRange) return "neither: refused after the request timeout";
  return leaderless ? "neither: refused, or outcome unknown for writes (COT-1013)"
                    : "neither: refused immediately";
}

/// One row for each stretch of sides that behave alike: "1 of 3", "2 to 3 of 3".
void AppendSides(const Promise& promise, const Quorums& quorums, Section& section) {
  std::uint32_t first = 1;
  for (std::uint32_t side = 1; side <= quorums.replicas; ++side) {
    const auto answer = [&](std::uint32_t k) {
      return SideText(k >= quorums.read, k >= quorums.write, promise);
    };
    if (side < quorums.replicas && answer(side + 1) == answer(side)) continue;
    const std::string range =
        first == side ? fmt::format("{}", side) : fmt::format("{} to {}", first, side);
    section.rows.push_back(
        {fmt::format("a side with {} of {}", range, quorums.replicas), answer(side)});
    first = side + 1;
  }
}

// How long values with a time to live stay, whoever sets and whoever removes them.
constexpr const char* kExpiryClocks =
    "expiry uses the median of all nodes' clocks: if most are correct, keys expire at most 1 s "
    "early or late";
/// The end of a node's log is found damaged, or missing, at its start.
std::string DamagedLog(const Promise& promise, const Quorums& quorums) {
  const std::uint32_t others = quorums.replicas - 1;
  if (others == 0)
    return "the node continues with the intact part and reports it; the rest is lost";
  switch (promise.replication) {
    case Replication::kRaft:
      return fmt::format(
          "the replica does not vote or acknowledge until it has caught up; nothing is lost while "
          "a majority of the {} logs is intact",
          quorums.replicas);
    case Replication::kPaxos:
      return fmt::format(
          "the replica serves no requests until it has caught up from {} of the other {}",
          quorums.replicas - quorums.replicas / 2, others);
    case Replication::kLeaderless:
    case Replication::kPrimary:
    case Replication::kPbft:
    case Replication::kMultiLeader:
      break;
  }
  if (quorums.write > 1 || promise.conflict == Conflict::kLww) {
    return "the replica serves no requests until it has caught up from all others; until then, "
           "writes that it acknowledged have one copy fewer";
  }
  return "the replica serves no requests until it has caught up from one other; a write that was "
         "only in its log is lost";
}

Section Faults(const Promise& promise, const Quorums& quorums) {
  Section section{"Under which faults it stops answering", {}};
  section.rows.push_back({"reads survive", Survives(quorums.ReadsSurvive())});
  section.rows.push_back({"writes survive", Survives(quorums.WritesSurvive())});
  AppendSides(promise, quorums, section);
  switch (promise.replication) {
    case Replication::kRaft:
      section.rows.push_back({"the leader is lost",
                              "unavailable until a new leader is elected: one to two election "
                              "timeouts"});
      section.rows.push_back(
          {"a clock is wrong",
           fmt::format(
               "no effect on consensus and leases; {}; if `leader_leases` is set, reads can "
               "be stale when a leader's clock stops or is 20% slower than another",
               kExpiryClocks)});
      break;
    case Replication::kPaxos:
      section.rows.push_back({"any node is lost", "no pause: there is no leader to replace"});
      section.rows.push_back(
          {"a clock is wrong", fmt::format("no effect on consensus; {}", kExpiryClocks)});
      break;
    case Replication::kLeaderless:
      section.rows.push_back({"any node is lost", "no pause: any replica accepts requests"});
      if (promise.conflict == Conflict::kLww) {
        section.rows.push_back(
            {"conditional commands",
             fmt::format("need {} of {} replicas, regardless of R and W; otherwise refused "
                         "(COT-1013)",
                         std::max(quorums.write, quorums.replicas / 2 + 1), quorums.replicas)});
      }
      section.rows.push_back(
          {"a node has no replica",
           quorums.ReadsMeetWrites()
               ? "it forwards to a replica, and also to a second one after 100 ms"
               : "it forwards to a replica, and also to a second one after 100 ms; a connection "
                 "sees its own writes and earlier reads, unless no replica that has them responds "
                 "within 500 ms"});
      section.rows.push_back(
          {"a clock is wrong",
           fmt::format("timestamps use the same clock as expiry; {}", kExpiryClocks)});
      section.rows.push_back({"a node starts alone",
                              "it uses its own clock until it reaches other nodes; they accept a "
                              "write stamped over 10 s ahead only when their clocks catch up, and "
                              "until then the reconnected node refuses writes (COT-1015)"});
      break;
    case Replication::kPrimary:
    case Replication::kPbft:
    case Replication::kMultiLeader:
      break;
  }
  section.rows.push_back({"a log is damaged", DamagedLog(promise, quorums)});
  return section;
}

// -- costs ---------------------------------------------------------------------------------------

/// Fsyncs that one write waits for, one after the other and in all.
std::string WriteSyncs(const Promise& promise, const Quorums& quorums) {
  switch (promise.durability) {
    case Durability::kQuorumFsync:
      if (quorums.write == 1) return "waits for 1 fsync; concurrent writes share it";
      return fmt::format("waits for {} in parallel; concurrent writes share them",
                         fmt::format("{} fsyncs", quorums.write));
    case Durability::kOneFsync:
      return "waits for 1 fsync; concurrent writes share it";
    case Durability::kInterval:
      return "waits for none; each replica syncs about once a second";
    case Durability::kMemory:
      return "waits for none";
  }
  return "?";
}

Section Costs(const Promise& promise, const Quorums& quorums) {
  Section section{"What it costs", {}};
  const bool alone = quorums.replicas == 1;
  switch (promise.replication) {
    case Replication::kRaft:
      section.rows.push_back({"a write", alone ? "no round trip between nodes"
                                               : "1 round trip between nodes at the leader, 2 "
                                                 "elsewhere"});
      section.rows.push_back({"a read", alone ? "no round trip between nodes"
                                              : "1 round trip between nodes at the leader, 2 "
                                                "elsewhere; shared by concurrent reads"});
      break;
    case Replication::kPaxos:
      section.rows.push_back({"a write", alone ? "no round trip between nodes"
                                               : "2 round trips between nodes: prepare, accept; "
                                                 "more under contention for one key"});
      section.rows.push_back({"a read", alone ? "no round trip between nodes"
                                              : "1 round trip between nodes, 2 when replicas "
                                                "differ"});
      break;
    case Replication::kLeaderless: {
      const auto trips = [](std::uint32_t waits_for) {
        return waits_for == 1 ? std::string("no round trip between nodes at a replica, 1 elsewhere")
                              : RoundTrips(1) + " between nodes at a replica, 2 elsewhere";
      };
      section.rows.push_back({"a write", trips(quorums.write)});
      if (quorums.read > 1 && quorums.ReadsMeetWrites() && !HoldsTables(promise)) {
        section.rows.push_back(
            {"before a write",
             fmt::format(
                 "{} first read{} the key from {} replicas, in 1 round trip{}",
                 quorums.read > quorums.write ? "removals and changes of a TTL" : "the replica",
                 quorums.read > quorums.write ? "" : "s", quorums.read,
                 quorums.read <= quorums.write && promise.conflict == Conflict::kLww
                     ? "; not for a plain SET"
                     : "")});
      }
      section.rows.push_back({"a read", trips(quorums.read)});
      break;
    }
    case Replication::kPrimary:
    case Replication::kPbft:
    case Replication::kMultiLeader:
      break;
  }
  section.rows.push_back(
      {"a write's fsyncs", promise.replication == Replication::kPaxos
                               ? "one per round trip, in parallel on a majority of replicas"
                               : WriteSyncs(promise, quorums)});
  section.rows.push_back(
      {"space", Count(quorums.replicas, "copy", "copies") + " of each value" +
                    (promise.replication == Replication::kLeaderless
                         ? "; a deleted key leaves a tombstone until every replica has the deletion"
                         : "")});
  return section;
}

// -- losses --------------------------------------------------------------------------------------

std::string LostInCrash(const Promise& promise, const Quorums& quorums) {
  const bool one = quorums.write == 1;
  const std::string holders = one ? std::string("the one replica that has it")
                                  : fmt::format("all {} replicas that have it", quorums.write);
  const std::string crash =
      one ? "the one replica that has them crashes"
          : fmt::format("all {} replicas that have them crash at once", quorums.write);
  switch (promise.durability) {
    case Durability::kQuorumFsync:
      return fmt::format("nothing; a write is lost only with the {} of {}", one ? "disk" : "disks",
                         holders);
    case Durability::kOneFsync:
      if (one) return fmt::format("nothing; a write is lost only with the disk of {}", holders);
      return fmt::format(
          "nothing, unless the coordinator's disk is lost and the other {} crash before they have "
          "written it",
          quorums.write - 1);
    case Durability::kInterval:
      return fmt::format("writes of up to the last second, if {}", crash);
    case Durability::kMemory:
      return fmt::format("writes that are not on disk yet, if {}", crash);
  }
  return "?";
}

Section Losses(const Promise& promise, const Quorums& quorums) {
  Section section{"What is lost, and how it is counted", {}};
  section.rows.push_back({"in crashes", LostInCrash(promise, quorums)});
  if (promise.replication != Replication::kLeaderless) {
    section.rows.push_back({"in partitions", "nothing that was acknowledged"});
    section.rows.push_back({"counted", "each error says `not applied` or `outcome unknown`"});
    return section;
  }
  if (promise.conflict == Conflict::kSiblings) {
    section.rows.push_back({"in races",
                            "nothing: a write that would create the 101st sibling is "
                            "refused (COT-4010)"});
    section.rows.push_back(
        {"counted", "`coterie status` shows writes that have not replicated yet"});
    return section;
  }
  section.rows.push_back(
      {"in races",
       promise.conflict == Conflict::kCrdt
           ? "all but one of the concurrent writes to a string or field; no counter or set updates"
           : "all but one of the concurrent writes to a key or field"});
  section.rows.push_back(
      {"counted",
       fmt::format(
           "`coterie keyspace conflicts {}` lists each dropped write, its value and the winner",
           promise.name)});
  return section;
}

std::vector<std::string> NotesOn(const Promise& promise, const Quorums& quorums) {
  std::vector<std::string> notes;
  const bool majority = promise.replication != Replication::kLeaderless;
  if (HoldsRedis(promise)) {
    notes.emplace_back(
        "The Redis model stores only current values: it has no leases and no reads at earlier "
        "revisions.");
  }
  if (quorums.replicas == 1) {
    notes.push_back("One replica survives no failure.");
  } else if (majority && quorums.replicas % 2 == 0) {
    notes.push_back(
        fmt::format("{} replicas survive no more failures than {}: a majority of {} is {}.",
                    quorums.replicas, quorums.replicas - 1, quorums.replicas, quorums.write));
  }
  if (!majority && quorums.replicas > 1 && quorums.write == quorums.replicas) {
    notes.push_back("W = N: one slow or lost replica stops every write.");
  }
  if (!majority && quorums.replicas > 1 && quorums.read == quorums.replicas) {
    notes.push_back("R = N: one slow or lost replica stops every read.");
  }
  if (!majority && quorums.replicas > 1) {
    notes.push_back(
        "Streams: XREAD skips no entry, so it waits for every replica, even one that is down. "
        "COTERIE FRESH <milliseconds> limits that wait; a reader that continues from its last ID "
        "then misses entries that arrive later (XRANGE returns them).");
  }
  if (promise.conflict == Conflict::kLww) {
    notes.push_back(
        "lww drops acknowledged writes without notifying the client; crdt and siblings keep the "
        "writes that they can merge.");
  }
  return notes;
}

Section Reads(const Promise& promise) {
  Section section{"What a read may ask for, and its cost between nodes", {}};
  for (const ReadOffer& offer : ReadOffersOf(promise)) {
    section.rows.push_back(
        {std::string(ToText(offer.level)), offer.kept ? offer.how : "refused: " + offer.how});
  }
  return section;
}

std::string ReplicationSummary(const Promise& promise) {
  if (TraitsOf(promise).appointed) {
    std::string text = fmt::format("{}, N={}, ack {}", ToText(promise.replication),
                                   promise.replicas, ToText(promise.ack));
    if (promise.ack == Ack::kSemiSync) {
      text += fmt::format(" ({}, on timeout {})", Count(promise.copies, "copy", "copies"),
                          ToText(promise.on_timeout));
    }
    return text;
  }
  if (HasSites(promise)) {
    return fmt::format("{}, N={} in each site, conflict {}, durability {}",
                       ToText(promise.replication), promise.replicas, ToText(promise.conflict),
                       ToText(promise.durability));
  }
  if (promise.replication != Replication::kLeaderless) {
    return fmt::format("{}, N={}", ToText(promise.replication), promise.replicas);
  }
  return fmt::format("leaderless, N={} R={} W={}, conflict {}, durability {}", promise.replicas,
                     promise.read, promise.write, ToText(promise.conflict),
                     ToText(promise.durability));
}

}  // namespace

std::string Summary(const Promise& promise) {
  const std::string replication = ReplicationSummary(promise);
  return IsDefault(promise.placement) ? replication
                                      : replication + ", " + ToText(promise.placement);
}

Explanation Explain(const Promise& promise) {
  const Quorums quorums = QuorumsOf(promise);
  Explanation explanation{.heading = fmt::format("{}: {}, {}", promise.name, Summary(promise),
                                                 Count(promise.shards, "shard", "shards")),
                          .quorums = quorums};
  if (TraitsOf(promise).appointed) {
    explanation.sections = ExplainPrimary(promise);
    explanation.sections.push_back(Reads(promise));
    if (promise.replicas == 1) explanation.notes.push_back("One replica survives no failure.");
    return explanation;
  }
  if (promise.replication == Replication::kPbft) {
    explanation.sections = ExplainPbft(promise);
    return explanation;
  }
  if (HasSites(promise)) {
    explanation.sections = ExplainSites(promise);
    explanation.sections.push_back(Reads(promise));
    return explanation;
  }
  if (HoldsTables(promise)) {
    explanation.sections = ExplainTables(promise);
    return explanation;
  }
  if (HoldsEvents(promise)) {
    explanation.sections = ExplainEvents(promise);
    explanation.notes = NotesOn(promise, quorums);
    return explanation;
  }
  if (HoldsStreams(promise)) {
    explanation.sections = ExplainStreams(promise);
    explanation.notes = NotesOn(promise, quorums);
    return explanation;
  }
  explanation.sections = {promise.replication == Replication::kLeaderless
                              ? ObservedInMerge(promise, quorums)
                              : ObservedInOrder(promise),
                          WhoAgrees(promise, quorums),
                          Faults(promise, quorums),
                          Costs(promise, quorums),
                          Losses(promise, quorums),
                          Reads(promise)};
  explanation.notes = NotesOn(promise, quorums);
  return explanation;
}

}  // namespace coterie::keyspace
