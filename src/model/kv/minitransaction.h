#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "model/kv/layout.h"

// A minitransaction [Sinfonia §3.2] as a command of the log: if all keys that it compares are as
// they were, everything that it writes happens, else nothing. A Txn with a comparison of
// mod_revision, a put or a deletion for each key answers and leaves the same, and costs several
// times as much to write, read and check.
namespace coterie::kv {

/// One key of it.
struct MiniItem {
  /// kSpliced is only for effects and staged transactions.
  enum Fate : std::uint8_t { kKept, kPut, kDeleted, kSpliced };

  std::string_view key;
  std::optional<Revision> compared;  ///< what its mod_revision has to be; 0: it is not there
  bool absent = false;               ///< it was not there when the transaction was decided
  Fate fate = kKept;
  std::string_view value;  ///< of a put, or the splices
  /// Only in effects: the live version that it replaces, so that a replica need
  /// not read it.
  std::optional<Head> replaced = {};
};

/// Appends to the value of a kSpliced item. Each splice applies to the result of those before it.
void AppendSplice(std::string& splices, std::size_t offset, std::size_t erased,
                  std::string_view inserted);
/// Whether they are well formed, and stay within a value that has `value_bytes` at first.
bool SplicesFit(std::string_view splices, std::size_t value_bytes);
/// Requires: SplicesFit.
void ApplySplices(std::string_view splices, std::string& value);

/// Appends to the items of a minitransaction. Requires: keys come in order, each once.
void AppendItem(std::string& items, const MiniItem& item);
struct Minitransaction {
  /// The store's when everything was read that it rests on. While that is the newest one, nothing
  /// needs to be compared. 0: no store is ever there, so all comparisons are made.
  Revision decided_at = 0;
  bool then_only = false;        ///< later it does not happen, whatever its items say
  bool events_together = false;  ///< they become one record of the store (event_reader.h)
  std::string_view items;
};
std::string EncodeMinitransaction(const Minitransaction& transaction);
/// Makes an encoded one's events go together; leaves any other command alone.
void PutEventsTogether(std::string& command);
/// nullopt: the command is another. Views are into `command`.
std::optional<Minitransaction> DecodeMinitransaction(std::string_view command);
/// Takes the next one; nullopt: no AppendItem made it.
std::optional<MiniItem> NextItem(std::string_view& items);

}  // namespace coterie::kv
