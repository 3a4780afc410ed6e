#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/control/apply.h"

namespace coterie::node {

// Settings of a keyspace that the log itself understands.

/// What it promises from now on: not kept as a setting, but made so. See AlterationText.
inline constexpr char kPromiseSetting[] = "promise";
/// Whom its primary is to wait for from soon on: that prepares for it, and then has the promise
/// changed, with which this setting goes.
inline constexpr char kWantedAck[] = "wanted_ack";
/// What it is called from now on: not kept as a setting, but made so. See RenamingText.
inline constexpr char kNameSetting[] = "name";
/// The same, and its grants go with it. See RenameWithGrants.
inline constexpr char kNameWithGrantsSetting[] = "name_with_grants";
/// Drops the keyspace and keeps those grants, for a successor of the same name. Its value is
/// ignored, and it is not stored.
inline constexpr char kDropKeepingGrantsSetting[] = "drop_keeping_grants";

/// What differs between two promises, as a value of kPromiseSetting: "replicas=5 write=3". Whom a
/// primary waits for is only changed by itself, as of that `revision` of who leads.
std::string AlterationText(const keyspace::Promise& from, const keyspace::Promise& to,
                           std::uint64_t revision = 0);

/// "semi-sync 2 degrade".
std::string AckText(const keyspace::Promise& promise);
/// What `now` is to become by kWantedAck; nullopt: it stays.
std::optional<keyspace::Promise> WantedOf(const Policy& policy, const keyspace::Promise& now);

/// A keyspace that exists promises otherwise from now on. Errors: kNoKeyspace, kTooFewNodes,
/// kPromiseContradiction, kMalformed; kStaleEpoch: who leads it, or what is wanted, has changed.
ControlOutcome AlterPromise(ControlData& data, const control::Setting& command);

/// A value of kNameSetting. `replaces`: the first shard of the keyspace that has the name, and is
/// dropped with the same step; 0: nobody has it.
std::string RenamingText(std::string_view name, ShardId replaces);
/// A keyspace that is partitioned by range takes a name, with the Redis database and the settings
/// that go with that; its own settings come before those. Errors: kNoKeyspace, kMalformed,
/// kPromiseContradiction, kUnimplemented; kStaleEpoch: another keyspace has the name.
ControlOutcome RenameKeyspace(ControlData& data, const control::Setting& command);
/// The same for a free name. The value is the RenamingText of that name and the keyspace's own
/// first shard. The keyspace's grants replace those that the name had.
ControlOutcome RenameWithGrants(ControlData& data, const control::Setting& command);
/// What is wanted of a keyspace's primary has changed: what it asks for because of what was wanted
/// before is refused.
void PrepareAnew(ControlData& data, const std::string& keyspace);

/// Called before the map's version rises to `version`. Releases before version 13 gave a copy of
/// `main` a Redis database number, and left no trace of which keyspaces are such copies.
void CloseEarlierKeyspacesToRedisPatterns(placement::ClusterMap& map, std::uint32_t version);

}  // namespace coterie::node
