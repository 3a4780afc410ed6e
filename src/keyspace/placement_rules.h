#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"
#include "keyspace/placement.h"
#include "keyspace/promise.h"

// The meaning, validation and text form of a Placement.
namespace coterie::keyspace {

inline constexpr std::size_t kPlacementDataCentersMax = 64;
inline constexpr std::size_t kDataCenterNameBytesMax = 64;
/// The text that clears a part of a placement.
inline constexpr std::string_view kNoDataCenter = "none";

inline bool IsDefault(const Placement& placement) {
  return placement.confined_to.empty() && placement.leaders_in.empty() &&
         placement.non_voters.empty();
}
/// Whether a copy of any kind may be stored in the data center.
bool MayStore(const Placement& placement, std::string_view data_center);
/// Whether a voting replica may be there. A data center with non-voters has no voters, so that
/// writes never wait for it.
bool MayVote(const Placement& placement, std::string_view data_center);

/// Sorts the data centers, and checks the placement by itself and against the replication protocol
/// and data model of `promise`. Error kPromiseContradiction.
Result<Placement> CompletePlacement(const Promise& promise, Placement placement);

// These replace one part of the placement. "" and "none" clear it. Error kInvalidArgument.
/// "eu-west,eu-north".
Status SetConfinedTo(Placement& placement, std::string_view text);
/// "eu-west".
Status SetLeadersIn(Placement& placement, std::string_view text);
/// "us-east=2,asia"; a name alone means one replica.
Status SetNonVoters(Placement& placement, std::string_view text);

// The inverses of the above; "" if the part is not set.
std::string ConfinedToText(const Placement& placement);
std::string NonVotersText(const Placement& placement);
/// "confined to dc1,dc2, leaders in dc1, non-voters dc2=1"; "" for the default.
std::string ToText(const Placement& placement);

}  // namespace coterie::keyspace
