#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "consensus/pbft/group.h"
#include "model/proven/trie.h"
#include "security/signing.h"

namespace coterie::proven {

class State;

/// Who orders a keyspace, and by which keys they are known: all that a client has to trust. It is
/// known by its hash.
struct Roster {
  std::string keyspace;
  ShardId shard;
  std::vector<std::pair<NodeId, std::string>> keys;  ///< by id: public keys
  std::uint64_t number = 0;                          ///< how many there were before it
  std::string founding{};                            ///< the first one's id; "": it is the first
  friend bool operator==(const Roster&, const Roster&) = default;

  std::string Id() const;
  /// The first one's id: by it clients' requests name the keyspace, whoever orders it.
  std::string KeyspaceId() const { return founding.empty() ? Id() : founding; }
  pbft::Group group() const;
  bool Has(NodeId replica) const;
};
std::string Encode(const Roster& roster);
/// nullopt: it is none, or not of 3f + 1 replicas.
std::optional<Roster> DecodeRoster(std::string_view bytes);

/// Whether `next` may take over from `roster`: the same keyspace, and as many replicas, at most one
/// of them another; or the same and more.
bool MayFollow(const Roster& roster, const Roster& next);

// The request by which a roster ends itself; no client signs it. nullopt: it is none.
std::string RequestFor(const Roster& next);
std::optional<Roster> DecodeRosterRequest(std::string_view bytes);

/// The keys of a roster, for the core.
class RosterKeys final : public pbft::Keys {
 public:
  /// `own`: null for who only checks.
  explicit RosterKeys(const Roster& roster, const security::SigningKey* own = nullptr);
  pbft::Digest Hash(std::string_view bytes) const override { return security::HashOf(bytes); }
  std::string Sign(std::string_view bytes) const override { return own_->Sign(bytes); }
  bool IsSigned(NodeId by, std::string_view bytes, std::string_view signature) const override;

 private:
  std::vector<std::pair<NodeId, std::string>> keys_;
  const security::SigningKey* own_;
};

/// The last state of a roster, signed by its quorum, names the next one.
struct Succession {
  pbft::Certificate proof;
  std::uint64_t time_ms = 0;
  std::string next;  ///< Roster, encoded
  Path path;
};
/// Requires: the state names one.
Succession SuccessionFrom(const State& last, pbft::Certificate proof);

/// The rosters of a keyspace, from one that is trusted to the present one, each proven by the one
/// before. The latest kRostersMax are kept.
class Lineage {
 public:
  static constexpr std::size_t kRostersMax = 64;
  explicit Lineage(Roster trusted) : rosters_{std::move(trusted)} {}

  const Roster& current() const { return rosters_.back(); }
  const std::vector<Roster>& rosters() const { return rosters_; }
  /// Where the present roster took over; the first one's is no checkpoint.
  pbft::Statement origin() const;
  /// When that was, by the keyspace's time; 0: it is the first.
  std::uint64_t since_ms() const;

  /// Error ErrorCode::kUnproven: the present roster has not decided that.
  Status Add(Succession succession);
  /// All that `told` knows to come after the present roster. Errors: ErrorCode::kUnproven, also if
  /// it does not know this one.
  Status Follow(const Lineage& told);

  /// Whether a quorum of one of its rosters has signed the statement. What was found to be so is
  /// remembered for a while.
  bool IsProven(const pbft::Certificate& certificate);

  friend std::string Encode(const Lineage& lineage);
  /// Believes what it reads: whoever does not Follows it. nullopt: it is none.
  friend std::optional<Lineage> DecodeLineage(std::string_view bytes);

 private:
  std::vector<Roster> rosters_;
  std::vector<Succession> successions_;  ///< to each but the first
  std::vector<pbft::Statement> proven_;  ///< the latest
};
std::string Encode(const Lineage& lineage);
std::optional<Lineage> DecodeLineage(std::string_view bytes);

// Texts of paths, for whoever stores or sends them.
void Put(std::string& out, const Path& path);
bool Get(std::string_view& in, Path& path);

}  // namespace coterie::proven
