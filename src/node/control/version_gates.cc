// Which commands of the control keyspace a format version can apply.

#include <google/protobuf/message.h>

#include <algorithm>
#include <vector>

#include "base/feature.h"
#include "keyspace/traits.h"
#include "node/control/apply.h"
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

}  // namespace

Status Understands(const control::Command& command, std::uint32_t version) {
  for (const control::Command& part : command.batch().commands()) {
    COT_TRY(Understands(part, version));
  }
  bool newer = HasUnknownFields(command) ||
               std::max(command.raise_version(), command.bootstrap().version()) > version ||
               HasUnknownKinds(command.create_keyspace());
  for (const control::Promise& promise : command.bootstrap().keyspaces()) {
    newer = newer || (!IsMainEntry(promise) && HasUnknownKinds(promise));
  }
  if (!HasFeature(version, Feature::kNodeKeys))
    newer = newer || !command.add_node().node().public_key().empty();
  if (!newer) return Ok();
  return Fail(ErrorCode::kNewerCommand, "a change of the cluster map");
}

}  // namespace coterie::node
