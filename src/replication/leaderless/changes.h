#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "clock/dot.h"

// What who follows a shard's changes asks one of its replicas, and is told.
namespace coterie::leaderless {

using clock::VersionVector;

struct ChangesRequest {
  /// As `since_ms`: from now on.
  static constexpr std::uint64_t kNow = UINT64_MAX;

  ShardId shard;
  VersionVector told{};  ///< by which mutations, if `since_ms` is 0
  /// Else those that every replica had at that date, in milliseconds since 1970.
  std::uint64_t since_ms = 0;
  VersionVector seen{};               ///< what was told rests on these: nothing older may follow
  std::optional<std::string> scan{};  ///< instead all that is there, from this cell on
  std::uint64_t bytes = 0;            ///< about so many at most
  friend bool operator==(const ChangesRequest&, const ChangesRequest&) = default;
};

struct ChangesReply {
  /// Of a wide-column table it is a record, with the fields that one mutation wrote.
  struct Change {
    std::string cell;                 ///< its key
    std::optional<std::string> text;  ///< what is there now; nullopt: nothing
    std::uint64_t at = 0;             ///< the hybrid time of its last change; 0: it was there
    friend bool operator==(const Change&, const Change&) = default;
  };
  std::vector<Change> changes{};
  VersionVector told{};               ///< by which mutations, with those of before
  VersionVector seen{};               ///< what is told rests on these
  bool more = false;                  ///< there is more at once
  std::optional<std::string> scan{};  ///< of all that is there, what comes next
  friend bool operator==(const ChangesReply&, const ChangesReply&) = default;
};

std::string Encode(const ChangesRequest& request);
std::string Encode(const ChangesReply& reply);
/// Total: nullopt on anything malformed.
std::optional<ChangesRequest> DecodeChangesRequest(std::string_view bytes);
std::optional<ChangesReply> DecodeChangesReply(std::string_view bytes);

}  // namespace coterie::leaderless
