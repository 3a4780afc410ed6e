#include "model/events/applier.h"

#include <utility>

#include "model/events/layout.h"

namespace coterie::events {

Reply Refused(ErrorCode code, std::string message) {
  Reply reply;
  reply.set_error(static_cast<std::uint32_t>(code));
  reply.set_message(std::move(message));
  return reply;
}

bool Applier::IsFirst(const Request& command) {
  return command.has_trim() || command.has_receive() || command.has_redrive() ||
         command.has_put_subscription() || command.has_drop_subscription() || command.has_encrypt();
}

Result<Reply> Applier::Run(Request& command, LogIndex index, Term term) {
  switch (command.ask_case()) {
    case Request::kAppend:
      return Run(*command.mutable_append(), command.at_ms());
    case Request::kSnapshot:
      return KeepSnapshot(*command.mutable_snapshot(), command.at_ms());
    case Request::kEncrypt:
      return Run(command.encrypt());
    case Request::kTrim:
      return Run(command.trim());
    case Request::kPutSubscription:
      return Run(*command.mutable_put_subscription());
    case Request::kDropSubscription:
      return Drop(command.group(), index, term, command.at_ms());
    case Request::kReceive:
    case Request::kSettle:
    case Request::kRedrive:
      return Deliver(command, index, term);
    default:
      return Fail(ErrorCode::kNewerCommand, "a command of a keyspace of events");
  }
}

std::vector<std::string> Applier::ChangedStreams() const {
  std::vector<std::string> names;
  for (const auto& [name, stream] : streams_) {
    if (stream.changed) names.push_back(name);
  }
  return names;
}

storage::Batch Applier::Finish() {
  for (const auto& [name, stream] : streams_) {
    if (!stream.changed) continue;
    rows_.Put(layout::NameKey(layout::kStreams, name), stream.record.SerializeAsString());
  }
  ids_.AddTo(batch_);
  rows_.MoveTo(batch_);
  for (storage::Batch::Change& change : delivery_.Finish().TakeChanges()) {
    switch (change.kind) {
      case storage::Batch::Kind::kPut:
        batch_.Put(std::move(change.key), std::move(change.value));
        break;
      case storage::Batch::Kind::kDelete:
        batch_.Delete(std::move(change.key));
        break;
      case storage::Batch::Kind::kMerge:
        batch_.Merge(std::move(change.key), std::move(change.value));
        break;
      case storage::Batch::Kind::kDeleteRange:
        batch_.DeleteRange(std::move(change.key), std::move(change.value));
    }
  }
  return std::move(batch_);
}

}  // namespace coterie::events
