#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/redis/commands/stream_group.h"

namespace coterie::redis::ordered {

/// How the deletion of an entry treats the consumer groups.
enum class DeletePolicy : std::uint8_t {
  kKeepReferences,    ///< KEEPREF: it stays pending
  kDeleteReferences,  ///< DELREF: it is no longer pending in any group
  kAcknowledged,      ///< ACKED: it is deleted only if every group has read and acknowledged it
};
/// nullopt: `word` is not KEEPREF, DELREF or ACKED.
std::optional<DeletePolicy> DeletePolicyOf(std::string_view word);

/// Applies a DeletePolicy to all consumer groups of one stream.
class GroupReferences {
 public:
  GroupReferences(Objects& objects, std::string_view key, DeletePolicy policy);
  GroupReferences(const GroupReferences&) = delete;

  /// Entries behind it may not be deleted.
  StreamId last_deletable() const { return last_deletable_; }
  /// Whether the entry may be deleted. With DELREF, this removes it from the groups.
  bool Release(StreamId id);

 private:
  const DeletePolicy policy_;
  std::vector<std::string> names_;
  std::vector<StreamGroup> groups_;  // they refer to names_
  StreamId last_deletable_ = kLastStreamId;
};

}  // namespace coterie::redis::ordered
