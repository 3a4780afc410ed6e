// Which commands may form a Pipeline, and where one runs.
#include <memory>
#include <utility>

#include "model/redis/words/command_slot.h"
#include "service/redis/commands_state.h"
#include "service/redis/pipeline.h"
#include "service/redis/pipeline_reads.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::redis {
namespace {

/// Sets the pipeline's shard if all its commands have the same one. Requires: IsUnrouted.
bool RouteToOneShard(Pipeline& pipeline) {
  ShardId shard;
  for (std::size_t i = 0; i < pipeline.size(); ++i) {
    const CommandSlot found = SlotOfCommand(pipeline.command(i), pipeline.words(i));
    const ShardId next = ShardOfSlot(*pipeline.context.keyspace, found.slot.value_or(0));
    if (!found.error.empty() || (i > 0 && next != shard)) return false;
    shard = next;
  }
  pipeline.context.shard = shard;
  return true;
}

runtime::Task<void> LeaveUnanswered() { co_return; }

}  // namespace

bool OrderedCommands::MayPipeline(const Command& command) {
  return command.first > 0 && (command.flags & (kBlocking | kMovable | kNoScript)) == 0 &&
         command.id != CommandId::kCopy && command.id != CommandId::kMove &&
         ordered::HandlerOf(command.id) != nullptr;
}

runtime::Task<void> OrderedCommands::RunPipeline(const std::shared_ptr<Pipeline>& pipeline) {
  const Context& context = pipeline->context;
  if (IsUnrouted(context) && !RouteToOneShard(*pipeline)) return LeaveUnanswered();
  node::KvKeyspace* const replica = state_->ReplicaOf(context);
  if (replica == nullptr) return LeaveUnanswered();
  if (pipeline->may_change()) return state_->SubmitPipeline(pipeline);
  return ordered::PipelineReads::Run(&state_->Jobs(context), replica, pipeline.get());
}

runtime::Task<void> OrderedCommands::State::SubmitPipeline(std::shared_ptr<Pipeline> pipeline) {
  const kv::Revision revision = co_await Jobs(pipeline->context).SubmitPipeline(pipeline);
  if (pipeline->answered() > 0) NoteSubmitted(pipeline->context, revision);
}

}  // namespace coterie::redis
