// What a pbft keyspace promises, and what follows from it.

#include <fmt/format.h>

#include "keyspace/pbft.h"

namespace coterie::keyspace {

Status CompletePbft(Promise& promise) {
  const std::uint32_t n = promise.replicas;
  if (n != 4 && n != 7 && n != 10) {
    return Fail(ErrorCode::kPromiseContradiction,
                fmt::format("replicas {} conflicts with replication pbft: use 4, 7 or 10 replicas "
                            "to tolerate 1, 2 or 3 Byzantine faults.",
                            n));
  }
  if (promise.write == 0) promise.write = n;
  if (promise.write == 1 || promise.write == n) return Ok();
  return Fail(ErrorCode::kPromiseContradiction,
              fmt::format("write {} conflicts with replication pbft: omit it to give each replica "
                          "its own failure domain, or use 1 to let replicas share domains.",
                          promise.write));
}

std::vector<Explanation::Section> ExplainPbft(const Promise& promise) {
  const std::uint32_t n = promise.replicas;
  const std::uint32_t liars = LiarsOf(promise);
  const std::uint32_t quorum = 2 * liars + 1;
  const std::string may_lie = fmt::format("{} of {}", liars, n);
  return {
      {"What a reader may observe",
       {{"reads",
         "linearizable: a read is ordered like a write, and served from the state at that point"},
        {"proof", fmt::format("every response carries the signatures of {} replicas; `coterie bft` "
                              "verifies them, and can save them in a file for others to verify",
                              quorum)},
        {"concurrent writes",
         "one order for the whole keyspace; `coterie bft swap` is a compare-and-swap, and `txn` "
         "changes up to 64 keys atomically"},
        {"changes",
         "`coterie bft follow` returns them in order, starting when a client first followed the "
         "keyspace"}}},
      {"Who agrees before an answer",
       {{"a write, a read", fmt::format("{} of {} replicas, each with its signature", quorum, n)},
        {"on disk", "everything that a replica signs, before it is sent"},
        {"who may ask",
         "clients are identified by their keys; the first to claim the keyspace owns it and grants "
         "access to others"}}},
      {"What may lie",
       {{"replicas",
         fmt::format("{} may behave arbitrarily: forge, withhold, equivocate or serve false state; "
                     "two conflicting signatures identify a faulty replica (`coterie bft "
                     "evidence`)",
                     may_lie)},
        {"the node that is asked",
         "may be faulty too: it cannot alter a request or response of `coterie bft`"},
        {"Redis, `coterie kv`",
         "these clients trust their node to sign and verify for them; the keyspace's owner must "
         "allow that (`coterie bft allow NAME NODE`)"},
        {"not covered",
         "the control keyspace (Raft), which places replicas and drops keyspaces; a bug shared by "
         "all replicas; eavesdropping; request floods"}}},
      {"Under which faults it stops answering",
       {{"it survives", fmt::format("{} replicas faulty or lost, in total", may_lie)},
        {"the primary is silent",
         "a request waits for about a second, until a view change replaces the primary"},
        {"the primary is unfair",
         "the other replicas measure request delays and replace it after a few seconds; at least "
         "half of the peak throughput remains"},
        {"a machine is drained",
         "another node takes over its replica; the old members sign the new membership, and "
         "clients verify it"},
        {"replicas are added",
         "`coterie keyspace alter` grows it to 7 or 10: three join at once, and writes wait for "
         "about a second"},
        {"a log is damaged",
         "the replica may have lost what it signed, so it signs nothing until the others accept "
         "its new key, which takes seconds"},
        {"a clock is wrong",
         "a primary whose clock is 10 s off is replaced; safety does not depend on clocks"}}},
      {"What it costs",
       {{"a write, a read",
         "4 message delays between nodes (order, prepare, commit, sign the state), with 2 fsyncs "
         "between them; concurrent requests share them"},
        {"processor", "70 us per signature check; every replica checks every request"},
        {"space",
         fmt::format("{} copies of each value, in memory and on disk; 64 MiB at most", n)}}},
      {"What is lost, and how it is counted",
       {{"in crashes", fmt::format("nothing, while {} of {} disks are intact", quorum, n)},
        {"in partitions", "nothing that was acknowledged"},
        {"counted",
         "each error says `not applied` or `outcome unknown`; retries are safe because requests "
         "are deduplicated"}}}};
}

}  // namespace coterie::keyspace
