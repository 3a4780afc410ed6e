#pragma once

#include <string>

// A deletion may have to put a key, such as a version number. Its command is marked, so that a full
// disk or a quota does not refuse it. Only the leader's admission reads the mark: a replica that
// does not know it applies the command in the same way.
namespace coterie::kv {

/// Of Command. Import, minitransactions, options and staged transactions use 7 to 13.
inline constexpr int kReclaimsField = 15;

/// `command` is a result of EncodeTxn.
inline std::string MarkReclaiming(std::string command) {
  command += static_cast<char>(kReclaimsField << 3);  // a varint
  command += '\1';
  return command;
}

}  // namespace coterie::kv
