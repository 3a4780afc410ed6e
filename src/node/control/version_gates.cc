// Which commands of the control keyspace a format version can apply.

#include <google/protobuf/message.h>

#include <algorithm>
#include <vector>

#include "base/feature.h"
#include "keyspace/traits.h"
#include "node/control/apply.h"
#include "node/control/apply_ranges.h"
#include "node/control/expected.h"
#include "node/control/founding.h"

namespace coterie::node {
namespace {

bool HasUnknownFields(const google::protobuf::Message& message) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (!reflection.GetUnknownFields(message).empty()) return true;
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const google::protobuf::FieldDescriptor* field : fields) {
    if (field->cpp_type() != google::protobuf::FieldDescriptor::CPPTYPE_MESSAGE) continue;
    const int count = field->is_repeated() ? reflection.FieldSize(message, field) : 1;
    for (int i = 0; i < count; ++i) {
      const auto& part = field->is_repeated() ? reflection.GetRepeatedMessage(message, field, i)
                                              : reflection.GetMessage(message, field);
      if (HasUnknownFields(part)) return true;
    }
  }
  return false;
}

bool IsAppointed(const control::Promise& promise) {
  const auto kind =
      std::ranges::find(keyspace::AllTraits(), promise.replication(),
                        [](const auto& k) { return static_cast<std::uint32_t>(k.replication); });
  return kind != keyspace::AllTraits().end() && kind->appointed;
}

bool IsOf(const control::Promise& promise, keyspace::Replication kind) {
  return promise.replication() == static_cast<std::uint32_t>(kind);
}

bool HasUnknownKinds(const control::Promise& promise) {
  const auto above = [](std::uint32_t value, auto last) {
    return value > static_cast<std::uint32_t>(last);
  };
  return above(promise.replication(), keyspace::AllTraits().back().replication) ||
         above(promise.conflict(), keyspace::Conflict::kCrdt) ||
         above(promise.durability(), keyspace::Durability::kMemory) ||
         above(promise.ack(), keyspace::Ack::kAsync) ||
         above(promise.on_timeout(), keyspace::OnTimeout::kDegrade) ||
         above(promise.partition(), keyspace::Partition::kBySlot);
}

bool UsesPlacement(const control::Command& command) {
  return command.has_place_span() || command.has_set_non_voters() ||
         command.create_keyspace().has_placement() ||
         std::ranges::any_of(command.bootstrap().keyspaces(), &control::Promise::has_placement);
}

/// Whether the command uses a feature that version 11 has added and `version` lacks.
bool LacksFeatureOfVersion11(const control::Command& command, std::uint32_t version) {
  const auto lacks = [version](Feature feature) { return !HasFeature(version, feature); };
  return (lacks(Feature::kRedisModel) &&
          (DeclaresRedisModel(command.create_keyspace()) ||
           std::ranges::any_of(command.bootstrap().keyspaces(), DeclaresRedisModel))) ||
         (lacks(Feature::kLeaderlessSplits) && command.has_change_split()) ||
         (lacks(Feature::kDefaultReplicas) && command.create_keyspace().default_replicas()) ||
         (lacks(Feature::kPlacement) && UsesPlacement(command)) ||
         (lacks(Feature::kKafkaAdministration) &&
          (command.has_assign_replicas() || !command.change_users().quotas().empty())) ||
         (lacks(Feature::kBackupSchedules) && command.has_change_backup_schedule()) ||
         (lacks(Feature::kEncryptionAtRest) && command.add_node().node().encrypts());
}

}  // namespace

Status Understands(const control::Command& command, std::uint32_t version) {
  if (command.has_batch() && HasFeature(version, Feature::kMapDeltas) &&
      !HasUnknownFields(command)) {
    for (const control::Command& part : command.batch().commands()) {
      COT_TRY(Understands(part, version));
    }
    return Ok();
  }
  bool newer = command.has_batch() || HasUnknownFields(command) ||
               std::max(command.raise_version(), command.bootstrap().version()) > version ||
               (version < 2 && command.operation_case() == control::Command::kRaiseVersion) ||
               HasUnknownKinds(command.create_keyspace());
  for (const control::Promise& promise : command.bootstrap().keyspaces()) {
    newer = newer || (IsMainEntry(promise) ? !HasFeature(version, Feature::kOptionalRedisDatabase)
                                           : HasUnknownKinds(promise));
  }
  if (!HasFeature(version, Feature::kAppointedLeaders)) {
    newer = newer || command.has_change_leadership() || IsAppointed(command.create_keyspace());
    for (const control::Promise& promise : command.bootstrap().keyspaces()) {
      newer = newer || IsAppointed(promise);
    }
  }
  if (!HasFeature(version, Feature::kPbft)) {
    newer = newer || IsOf(command.create_keyspace(), keyspace::Replication::kPbft);
  }
  if (!HasFeature(version, Feature::kMultiLeader)) {
    newer = newer || IsOf(command.create_keyspace(), keyspace::Replication::kMultiLeader);
  }
  if (!HasFeature(version, Feature::kUsers)) newer = newer || command.has_change_users();
  if (!HasFeature(version, Feature::kRangeShards)) {
    newer = newer || command.create_keyspace().partition() != 0 || command.has_change_border() ||
            command.has_end_border_work() || command.has_limit_ranges();
  }
  if (!HasFeature(version, Feature::kStreams)) {
    newer = newer || command.create_keyspace().partition() >=
                         static_cast<std::uint32_t>(keyspace::Partition::kByStream);
  }
  if (!HasFeature(version, Feature::kPolicies)) {
    newer = newer || command.operation_case() >= control::Command::kUndrainNode ||
            !command.add_node().join_token().empty();
  }
  if (!HasFeature(version, Feature::kTables)) {
    const auto holds_tables = [](const control::Promise& promise) {
      return promise.partition() == static_cast<std::uint32_t>(keyspace::Partition::kByToken);
    };
    newer = newer || command.has_change_schema() ||
            !command.add_node().node().data_center().empty() ||
            holds_tables(command.create_keyspace()) ||
            std::ranges::any_of(command.bootstrap().keyspaces(), holds_tables);
  }
  newer = newer || LacksFeatureOfVersion11(command, version);
  if (!HasFeature(version, Feature::kNodeKeys))
    newer = newer || !command.add_node().node().public_key().empty();
  if (!HasFeature(version, Feature::kDeadNodes)) newer = newer || command.has_mark_node_dead();
  if (!HasFeature(version, Feature::kIndivisibleShards))
    newer = newer || (command.end_border_work() & kEndsOnlySplit) != 0;
  if (!HasFeature(version, Feature::kExpectations))
    newer = newer || IsExpectation(command.change_setting());
  if (!HasFeature(version, Feature::kAnyDoor)) {
    newer = newer || !command.add_node().node().doors().empty();
    for (const control::Node& node : command.bootstrap().nodes()) {
      newer = newer || !node.doors().empty();
    }
  }
  if (!newer) return Ok();
  return Fail(ErrorCode::kNewerCommand, "a change of the cluster map");
}

}  // namespace coterie::node
