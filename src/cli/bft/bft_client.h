#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "client/cluster_nodes.h"
#include "model/proven/asker.h"

namespace coterie::cli {

/// A proven answer, with all that is needed to check it again anywhere.
struct ProofFile {
  std::string key;
  std::string client;       ///< a public key
  proven::Lineage lineage;  ///< who signed it, and since when
  proven::Answer answer;
};
Status WriteProof(const std::string& path, const ProofFile& proof);
/// Errors: kNotFound, kIo, kMalformed. Says nothing of whether it proves anything.
Result<ProofFile> ReadProof(const std::string& path);

/// Who asks pbft keyspaces, and believes no node: its key, and the keys of the replicas that it
/// knows, are files in a directory. Blocks.
class BftClient {
 public:
  /// Makes the key the first time; with "" for the directory nothing is kept. Errors: kIo,
  /// kInvalidArgument (a file there is damaged).
  static Result<BftClient> Open(ClusterChoice cluster, std::string dir);
  const std::string& public_key() const { return key_.public_key(); }

  /// Who orders a keyspace: as it is known here, or, the first time, as a quorum of its replicas
  /// and all others that answer tell it; it is remembered. Errors: as CallAdmin;
  /// ErrorCode::kUnproven: they tell different things.
  Result<proven::Lineage> LineageOf(const std::string& keyspace);
  /// As it is known here.
  Result<proven::Lineage> KnownLineage(const std::string& keyspace) const;

  struct Outcome {
    proven::Verdict verdict = proven::Verdict::kDone;
    ProofFile proof;
  };
  /// Signs the request, has one node after the other order it until an answer proves itself, and
  /// says what came of it. Who answers otherwise is named on stderr. Errors: as CallAdmin;
  /// kPermissionDenied; kContended (unknown): a later request of the same key came between.
  Result<Outcome> Ask(const std::string& keyspace, proven::Request request);

  struct Told {
    std::string node;
    Json report;
  };
  /// GET /keyspaces/NAME/bft of every node that answers.
  Result<std::vector<Told>> AskAll(const std::string& keyspace) const;

 private:
  BftClient(ClusterChoice cluster, std::string dir, security::SigningKey key)
      : cluster_(std::move(cluster)), dir_(std::move(dir)), key_(std::move(key)) {}
  Result<Outcome> Judge(const proven::Asker& asker, const proven::Request& request,
                        const Json& answer);
  static proven::Lineage WithPast(const std::vector<Told>& all, proven::Roster current);
  bool FollowRosters(const std::string& keyspace, proven::Lineage& lineage) const;
  Status Remember(const proven::Lineage& lineage) const;

  ClusterChoice cluster_;
  std::string dir_;
  security::SigningKey key_;
};

}  // namespace coterie::cli
