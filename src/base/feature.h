#pragma once

// What the unreleased format version adds to commands, records and messages. Writers have one
// format otherwise: a release deletes the rows of feature_table.inc with their gates, and raises
// kPreviousVersion. The next new feature raises kNewestVersion (node/host/config.h).

#include <cstdint>

namespace coterie {

/// The format version of the previous release, which is the oldest that a serving cluster has.
inline constexpr std::uint32_t kPreviousVersion = 12;

/// Something that the previous release cannot read. The enumerators' values are never stored.
enum class Feature : std::uint8_t {
#define COT_FEATURE(name, version) name,
#include "base/feature_table.inc"
#undef COT_FEATURE
};

/// Indexed by Feature.
inline constexpr std::uint32_t kFeatureVersions[] = {
#define COT_FEATURE(name, version) version,
#include "base/feature_table.inc"
#undef COT_FEATURE
};

/// The first format version that has `feature`.
constexpr std::uint32_t MinVersionOf(Feature feature) {
  return kFeatureVersions[static_cast<int>(feature)];
}

/// Whether format `version` has `feature`. A node may write or send a feature only if the cluster's
/// active version has it.
constexpr bool HasFeature(std::uint32_t version, Feature feature) {
  return version >= MinVersionOf(feature);
}

constexpr bool HasAllFeatures(std::uint32_t version) {
  for (const std::uint32_t needed : kFeatureVersions) {
    if (version < needed) return false;
  }
  return true;
}

}  // namespace coterie
