#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "model/kv/minitransaction.h"

// A minitransaction that is too large for one log entry or one turn. Stage commands store its items
// in parts. A commit command fixes its place in the order of writes. Step commands then check the
// comparisons and write the changes at the next revision, which nobody reads until the last step.
// Any other command first takes all remaining steps, so a commit never has to be undone.
namespace coterie::kv {

class Store;

/// Stage and commit commands answer a TxnResponse whose `succeeded` says that they were accepted.
struct StagedCommand {
  enum Kind : std::uint8_t { kStage = 1, kCommit, kStep };

  Kind kind = kStage;
  std::uint64_t id = 0;  ///< of the transaction
  /// kStage: the number of its first part; 0 replaces what was staged. kCommit: how many parts
  /// there are. kStep: the part before which it stops.
  std::uint64_t part = 0;
  // Of kCommit:
  std::uint64_t compare_parts = 0;  ///< the first parts hold only comparisons
  Revision decided_at = 0;          ///< as in Minitransaction
  bool then_only = false;
  std::string_view parts;  ///< of kStage: the items of each part, with their length before
};
std::string EncodeStaged(const StagedCommand& staged);
/// nullopt: the command is another. Views are into `command`.
std::optional<StagedCommand> DecodeStaged(std::string_view command);

/// The value of a staged kSpliced item, in the Redis model.
struct Patch {
  /// The key whose value before the transaction is spliced; empty: the item's own.
  std::string_view base;
  std::string_view splices;
};
std::string EncodePatch(const Patch& patch);
/// nullopt: it is malformed. Views are into `bytes`.
std::optional<Patch> DecodePatch(std::string_view bytes);

/// Cuts items into parts and stage commands.
class StagedTxnBuilder {
 public:
  explicit StagedTxnBuilder(std::uint64_t id) : id_(id) {}

  /// Requires: no write was added yet.
  void Compare(std::string_view key, Revision revision);
  /// `value` nullopt: a deletion. Requires: each key once.
  void Write(std::string_view key, std::optional<std::string_view> value);
  /// Write, of the `value_bytes` that an encoded Patch gives. Requires: it fits its base, which is
  /// compared.
  void WritePatch(std::string_view key, std::string_view patch, std::size_t value_bytes);
  /// The stage commands, in order.
  std::vector<std::string> TakeStages();
  /// Requires: after TakeStages.
  std::string Commit(Revision decided_at, bool then_only) const;

 private:
  void Add(const MiniItem& item);
  void BeginWrites();
  void EndPart();
  void EndStage();

  const std::uint64_t id_;
  std::string items_;  // of the open part
  std::size_t item_count_ = 0;
  std::size_t patched_bytes_ = 0;  // that its patches give
  std::string parts_;              // of the open stage command
  std::uint64_t part_count_ = 0;
  std::uint64_t staged_parts_ = 0;
  std::optional<std::uint64_t> compare_parts_;
  std::vector<std::string> stages_;
};

/// The last transaction that was staged in a store.
struct StagedTxn {
  enum Phase : std::uint8_t { kNone, kStaging, kCommitting, kCommitted, kFailed };

  Phase phase = kNone;
  std::uint64_t id = 0;
  Term term;  ///< of its first stage command; a later term drops it unless it is committing
  std::uint64_t parts = 0;
  std::uint64_t compare_parts = 0;
  std::uint64_t next = 0;     ///< the first part that is still stored
  std::uint32_t changes = 0;  ///< written so far
  Revision revision = 0;      ///< the store's, when it ended
};
const StagedTxn& StagedTxnOf(const Store& store);
/// The command that advances a transaction that is committing.
std::string EncodeNextStep(const StagedTxn& txn);
/// The newest revision, since the process started, whose events are too many to poll in one turn.
Revision LastLargeRevision(const Store& store);

inline constexpr std::string_view kStagedTxnRecord = "mstaged";
std::optional<StagedTxn> ParseStagedTxn(std::string_view bytes);

}  // namespace coterie::kv
