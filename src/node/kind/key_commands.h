#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "node/kind/ranges.h"
#include "runtime/task.h"

namespace coterie::access {
class Rights;
}

namespace coterie::node {

/// Commands on keys as a part of somebody else's transaction. The door whose commands they are is
/// one of these, so that others need not know it.
class KeyCommands {
 public:
  struct Asked {
    std::string keyspace;  ///< that of the transaction
    std::vector<std::string> words;
    const access::Rights* rights = nullptr;  ///< null: all; not looked at after a suspension
  };
  /// Its answer as a text, a list as JSON; nullopt: nil. `transaction` is serializable, or
  /// null: the command runs alone, in any keyspace. Errors, after which that must not be committed
  /// as it is: kUnimplemented (not such a command), kPermissionDenied, kInvalidArgument (it is
  /// answered with an error, which is the message), and those of RangeTransaction.
  virtual runtime::Task<Result<std::optional<std::string>>> RunIn(RangeTransaction* transaction,
                                                                  Asked asked) = 0;

 protected:
  ~KeyCommands() = default;
};

}  // namespace coterie::node
