#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/buffer.h"
#include "base/ids.h"

namespace coterie::raft {

enum class EntryKind : std::uint8_t {
  kNoop = 0,           ///< a leader's first entry of its term [Raft §5.4.2, §8]
  kCommand = 1,        ///< for the state machine
  kConfiguration = 2,  ///< a Configuration, in force from the moment it is appended [Raft §6]
};

/// One entry of the replicated log. Shared between the log, messages and the driver; never changed.
struct Entry {
  Term term;
  LogIndex index;
  EntryKind kind = EntryKind::kCommand;
  Buffer payload;
};
using EntryPtr = std::shared_ptr<const Entry>;

/// Who votes and who only learns. While `outgoing` is not empty the configuration is joint:
/// agreement needs a majority of both sets [Raft §6].
struct Configuration {
  std::vector<NodeId> voters;
  std::vector<NodeId> outgoing;
  std::vector<NodeId> learners;
  /// Leaders may read under a lease, so each waits for that of its predecessor: see read_lease.h.
  bool leases = false;
  friend bool operator==(const Configuration&, const Configuration&) = default;
};
/// Of an appointed leader's group: an entry is committed once `needed` of `members` have it
/// durably.
struct Counted {
  std::vector<NodeId> members;
  std::size_t needed = 0;
  friend bool operator==(const Counted&, const Counted&) = default;
};
std::string Encode(const Configuration& configuration);
/// nullopt if `bytes` is not an encoded Configuration.
std::optional<Configuration> DecodeConfiguration(std::string_view bytes);

/// Asks for a vote, or with `pre_vote` whether one would be given [Raft §5.2, §9.6].
struct RequestVote {
  Term term;
  LogIndex last_log_index;
  Term last_log_term;
  bool pre_vote = false;
  bool leadership_transfer =
      false;  ///< set after TimeoutNow: voters do not wait for a silent leader
};
struct RequestVoteReply {
  Term term;
  bool pre_vote = false;
  bool granted = false;
};

/// Replicates entries and, empty, keeps leadership; carries the newest read round [Raft §5.3,
/// §6.4].
struct AppendEntries {
  Term term;
  LogIndex prev_log_index;
  Term prev_log_term;
  LogIndex leader_commit;
  std::uint64_t read_round = 0;
  std::vector<EntryPtr> entries;
  bool quiesce = false;  ///< nothing more comes for long: see Config::quiesce_after
  NodeId leader{};       ///< whose words these are, where a relay passes them on; 0: the sender's
  /// Says the same from the same log: entries are compared by identity.
  friend bool operator==(const AppendEntries&, const AppendEntries&) = default;
};
struct AppendEntriesReply {
  Term term;
  bool success = false;
  LogIndex match_index;     ///< success: the log agrees up to here and is durable
  LogIndex rejected_index;  ///< failure: the prev_log_index that did not match
  LogIndex hint_index;      ///< failure: where the follower's log may agree
  Term hint_term;
  std::uint64_t read_round = 0;
  bool recovering = false;  ///< counts for nothing: see Restored::forgotten
};

/// "Pass these words on, with the entries up to `last`, which you have": see relay.cc.
struct Relay {
  Term term;
  std::vector<NodeId> to;
  AppendEntries words{};  ///< without entries
  LogIndex last;
  Term last_term;
};

/// The driver has streamed a state up to `last_index` to the receiver, which has it complete beside
/// its own state and now asks its core whether to take it [Raft §7].
struct InstallSnapshot {
  Term term;
  LogIndex last_index;
  Term last_term;
  Configuration configuration;
};

/// "Campaign now": leadership transfer [Raft §3.10 of the thesis].
struct TimeoutNow {
  Term term;
};

using Message = std::variant<RequestVote, RequestVoteReply, AppendEntries, AppendEntriesReply,
                             InstallSnapshot, TimeoutNow, Relay>;

/// Who says it: the sender, or the leader whose words it passes on.
NodeId SpeakerOf(NodeId from, const Message& message);

struct Envelope {
  NodeId to;
  Message message;
};

}  // namespace coterie::raft
