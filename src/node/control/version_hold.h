#pragma once

// A hold keeps the active format version from rising by itself, so that nodes can go back to the
// previous release. It ends once a higher version is active. It is an ordinary cluster setting,
// because the previous release stores and replicates settings that it does not know.

namespace coterie::node {

inline constexpr char kHeldVersionSetting[] = "held_version";

}  // namespace coterie::node
