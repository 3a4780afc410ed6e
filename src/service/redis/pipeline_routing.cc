// Which commands may form a Pipeline, and where one runs.
#include <algorithm>
#include <iterator>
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

bool FitsPipeline(const Request& request) {
  const Command& command = *request.context.command;
  if (!OrderedCommands::MayPipeline(command) || !command.AcceptsWords(request.words.size())) {
    return false;
  }
  std::size_t bytes = 0;
  for (const std::string& word : request.words) bytes += sizeof(std::string_view) + word.size();
  return bytes <= kPipelinedRequestBytesMax;
}

runtime::Task<void> LeaveUnanswered() { co_return; }

}  // namespace

bool OrderedCommands::MayPipeline(const Command& command) {
  return command.first > 0 && (command.flags & (kBlocking | kMovable | kNoScript)) == 0 &&
         command.id != CommandId::kCopy && command.id != CommandId::kMove &&
         ordered::HandlerOf(command.id) != nullptr;
}

runtime::Task<void> OrderedCommands::RunPipeline(const std::shared_ptr<Pipeline>& pipeline) {
  return state_->RunPipeline(pipeline);
}

runtime::Task<void> OrderedCommands::State::RunPipeline(const std::shared_ptr<Pipeline>& pipeline) {
  const Context& context = pipeline->context;
  if (IsUnrouted(context) && !RouteToOneShard(*pipeline)) return LeaveUnanswered();
  node::KvKeyspace* const replica = ReplicaOf(context);
  if (replica == nullptr) return LeaveUnanswered();
  if (pipeline->may_change()) return SubmitPipeline(pipeline);
  return ordered::PipelineReads::Run(&Jobs(context), replica, pipeline.get());
}

runtime::Task<void> OrderedCommands::State::SubmitPipeline(std::shared_ptr<Pipeline> pipeline) {
  const kv::Revision revision = co_await Jobs(pipeline->context).SubmitPipeline(pipeline);
  if (pipeline->answered() > 0) NoteSubmitted(pipeline->context, revision);
}

runtime::Task<std::vector<std::string>> OrderedCommands::State::RunRouted(
    std::vector<Request> requests) {
  if (ReplicaOf(requests.front().context) == nullptr ||
      !std::ranges::all_of(requests, FitsPipeline)) {
    co_return co_await RunTogetherOnRaft(std::move(requests));
  }
  std::shared_ptr<Pipeline> pipeline = routed_pipelines.Acquire();
  pipeline->context = requests.front().context;
  std::vector<std::string_view> views;
  for (const Request& request : requests) {
    views.assign(request.words.begin(), request.words.end());
    pipeline->Add(*request.context.command, views);
  }
  co_await RunPipeline(pipeline);
  std::vector<std::string> replies;
  replies.reserve(requests.size());
  for (std::size_t i = 0; i < pipeline->answered(); ++i) replies.emplace_back(pipeline->reply(i));
  WorkingMemory memory(world, pipeline->context.memory);
  memory.Count(pipeline->out().size());
  for (std::size_t i = 0; i < pipeline->touched; ++i) requests[i].context.no_touch = true;
  routed_pipelines.Release(std::move(pipeline));
  requests.erase(requests.begin(), requests.begin() + std::ssize(replies));
  if (requests.empty()) co_return replies;
  std::vector<std::string> rest = co_await RunTogetherOnRaft(std::move(requests));
  std::ranges::move(rest, std::back_inserter(replies));
  co_return replies;
}

}  // namespace coterie::redis
