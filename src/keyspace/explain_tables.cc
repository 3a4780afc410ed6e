// What each consistency level gives on a wide-column keyspace.

#include <fmt/format.h>

#include "keyspace/tables.h"

namespace coterie::keyspace {

std::vector<Explanation::Section> ExplainTables(const Promise& promise) {
  const std::uint32_t majority = promise.replicas / 2 + 1;
  const std::string quorum = fmt::format("{} of {} replicas", majority, promise.replicas);
  const bool synced = promise.durability == Durability::kQuorumFsync;
  std::vector<Explanation::Section> sections{
      {"What a reader may observe",
       {{"at ONE", "one replica's state, which may lack acknowledged writes"},
        {"at QUORUM",
         "every write that was acknowledged at QUORUM or ALL, unless a greater timestamp hides it"},
        {"at ALL", "every acknowledged write that is still on a replica"},
        {"at SERIAL", "the lightweight transactions of a partition, in one order"},
        {"concurrent writes", "the greater timestamp wins, column by column"},
        {"a batch",
         "atomic and isolated in one partition; a logged batch is completed eventually"}}},
      {"Who agrees before an answer",
       {{"a write", fmt::format("1 replica at ONE, {} at QUORUM, and all of them at ALL", quorum)},
        {"a lightweight transaction", fmt::format("{}, by Paxos", quorum)},
        {"on disk", synced ? "on each of those replicas, before the acknowledgement"
                           : fmt::format("as durability {} says", ToText(promise.durability))}}},
      {"Under which faults it stops answering",
       {{"it survives", fmt::format("the loss of {} replicas at ONE, {} at QUORUM and SERIAL, and "
                                    "none at ALL",
                                    promise.replicas - 1, promise.replicas - majority)}}},
      {"What it costs",
       {{"a write", "1 round trip between nodes above ONE, and no read"},
        {"a read", "1 round trip between nodes above ONE; 2 if it races with a write"},
        {"a lightweight transaction", "3 or 4 round trips between nodes"}}},
      {"What is lost, and how it is counted",
       {{"in crashes", synced ? "nothing, while one of the replicas that acknowledged has its disk"
                              : "the writes that no replica had on disk yet"},
        {"to a wrong clock",
         "a write whose timestamp is below a stored one; the client gets a warning if that one is "
         "in the future"}}}};
  if (promise.data_centers.empty()) return sections;
  std::string majorities;
  for (const auto& [name, replicas] : promise.data_centers) {
    majorities += fmt::format("{}{} of {} in {}", majorities.empty() ? "" : ", ", replicas / 2 + 1,
                              replicas, name);
  }
  sections.push_back(
      {"Data centers",
       {{"a local quorum", majorities},
        {"at LOCAL_QUORUM",
         "a read sees what was acknowledged at LOCAL_QUORUM in the same data center, or at "
         "EACH_QUORUM; no other data center is needed"},
        {"at EACH_QUORUM", "a local quorum in every data center is needed"},
        {"at LOCAL_SERIAL", "the lightweight transactions of one data center are in one order"}}});
  return sections;
}

}  // namespace coterie::keyspace
