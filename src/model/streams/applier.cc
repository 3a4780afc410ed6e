#include "model/streams/applier.h"

#include "model/streams/layout.h"

namespace coterie::streams {

Reply Refused(ErrorCode code, std::string message) {
  Reply reply;
  reply.set_error(static_cast<std::uint32_t>(code));
  reply.set_message(std::move(message));
  return reply;
}

Reply Refused(const Error& error) { return Refused(error.code, error.message); }

bool Applier::IsFirst(const Request& command) {
  return command.has_trim() || command.has_drop() || command.has_replace_batch() ||
         command.receive().late() || command.has_redrive() || command.has_move_queue() ||
         command.has_compact_batches() || command.has_expire_positions();
}

Result<Reply> Applier::Run(Request& command, LogIndex index, Term term) {
  const std::string name = layout::PartitionName(command.partition());
  switch (command.ask_case()) {
    case Request::kTrim:
      return Run(command.trim(), name);
    case Request::kEndTransaction:
      return Run(command.end_transaction(), name, term, command.at_ms());
    case Request::kDrop:
      return Run(command.drop());
    case Request::kForgetProducers:
      return Run(command.forget_producers(), name);
    case Request::kReplaceBatch:
      return Run(*command.mutable_replace_batch(), name);
    case Request::kCompactBatches:
      return Run(*command.mutable_compact_batches(), name);
    case Request::kReceive:
      return Run(command.receive(), name, index, command.at_ms());
    case Request::kSettle:
      return Run(command.settle(), name, command.at_ms());
    case Request::kRedrive:
      return Run(command.redrive(), name);
    case Request::kMoveQueue:
      return Run(command.move_queue(), name);
    case Request::kCreateStream:
      return Run(*command.mutable_create_stream(), index);
    case Request::kChangeStream:
      return Run(command.change_stream(), index);
    case Request::kRemoveStream:
      return Run(command.remove_stream(), index);
    case Request::kNewProducer:
      return Run(command.new_producer(), index);
    case Request::kWriteGroup:
      return Run(*command.mutable_write_group(), index);
    case Request::kCommitPositions:
      return Run(*command.mutable_commit_positions(), index, command.at_ms());
    case Request::kExpirePositions:
      return Run(command.expire_positions(), command.at_ms());
    case Request::kForgetProducerName:
      return Run(command.forget_producer_name());
    default:
      return Fail(ErrorCode::kNewerCommand, "a command of a stream shard");
  }
}

// What is removed in one go was there before this batch; rows come after it.
storage::Batch Applier::Finish() {
  PutGiven();
  for (const std::string& name : changed_) {
    const auto found = state_.partitions.find(name);
    if (found != state_.partitions.end())
      Put(layout::Key(layout::kPartitions, name), found->second);
  }
  for (auto& [key, value] : rows_) {
    if (value) {
      batch_.Put(key, std::move(*value));
    } else {
      batch_.Delete(key);
    }
  }
  return std::move(batch_);
}

}  // namespace coterie::streams
