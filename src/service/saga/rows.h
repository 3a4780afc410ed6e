#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace coterie::node::saga_rows {

// Where sagas are in a keyspace partitioned by range: below "\0saga/". Numbers are hexadecimal and
// of one length, so that their order is that of the keys.

std::string Instance(std::string_view id);
/// When an open saga must be looked at, among those of its coordinator.
std::string Due(NodeId coordinator, std::uint64_t ms, std::string_view id);
/// All of a coordinator's up to a time, or of all coordinators from one on.
std::string DueFrom(NodeId coordinator, std::uint64_t ms = 0);
/// Of a key that Due has made.
struct DueParts {
  NodeId coordinator;
  std::uint64_t ms = 0;
  std::string id;
};
DueParts ParseDue(std::string_view key);
std::string Ended(std::uint64_t ms, std::string_view id);
std::string Stuck(std::string_view id);
/// The newest version of a definition, as a number that a mark may follow; and each, as JSON.
std::string Newest(std::string_view definition);
std::string Definition(std::string_view definition, std::uint32_t version);
/// What workers that poll `queue` get from `ms` on.
std::string Task(std::string_view queue, std::uint64_t ms, std::string_view rest);
/// "QUEUE/TIME/REST" of such a key, and the key again. What is no such text is a key that there is
/// not.
std::string ReceiptOf(std::string_view key);
std::string TaskOf(std::string_view receipt);
/// The same receipt from another time on; "": it is none.
std::string At(std::string_view receipt, std::uint64_t ms);

/// The end of all keys that begin with `prefix`, which does not end with '\xff'.
std::string After(std::string prefix);

}  // namespace coterie::node::saga_rows
