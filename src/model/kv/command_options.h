#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace coterie::kv {

/// Options of a txn or a minitransaction. They follow the operation as fields 10 to 12 of Command.
struct CommandOptions {
  /// Any range deletion of the txn may span several Apply calls, not only its first operation.
  bool pausable = false;
  /// The command does nothing and answers `succeeded = false` unless its log entry has this term.
  /// Its comparisons then cannot match revisions that a new primary has reused. 0: any term.
  Term term;
  /// Not stored. Every replica hands it to its ReceiptListeners if the command succeeds.
  std::string_view receipt;
  /// It was decided on a store of the Redis model, and names the stored records. Without this, such
  /// a store applies a txn to its ClientView, and lets a minitransaction fail.
  bool stored = false;
};

/// Appends `options` to an encoded command that has none.
void AppendOptions(std::string& command, const CommandOptions& options);
/// Removes the options from the end of `command` and returns them.
CommandOptions TakeOptions(std::string_view& command);

}  // namespace coterie::kv
