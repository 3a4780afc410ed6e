#include "door/redis/lanes.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "door/redis/door_state.h"
#include "door/redis/migration.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/types/gather.h"
#include "node/kind/lanes.h"
#include "node/route/client_session.h"

namespace coterie::door::redis {

using runtime::Task;

std::unique_ptr<const LaneDoors> OpenLaneDoors(const RedisDoorOptions& options, DoorState* state) {
  auto doors = std::make_unique<LaneDoors>();
  const node::Reactors& reactors = options.lanes->reactors();
  doors->push_back(std::make_unique<LaneDoor>(LaneDoor{reactors.front().lane, state}));
  for (std::size_t i = 1; i < reactors.size(); ++i) {
    doors->push_back(std::make_unique<LaneDoor>(
        LaneDoor{.lane = reactors[i].lane, .own_reactor = reactors[i].active}));
  }
  for (std::size_t i = 1; i < doors->size(); ++i) {
    const node::Reactor& beside = reactors[i];
    RedisDoorOptions there = options;
    there.router = beside.shards;
    there.peers = beside.peers;
    there.transport = nullptr;
    there.lanes = nullptr;
    there.access = nullptr;  // clients are asked on the first lane
    there.policy = nullptr;
    there.read_default = nullptr;  // whoever is there asks its own replicas only
    there.place = std::make_shared<const LanePlace>(LanePlace{i, doors.get(), beside.cell_lanes});
    beside.lane->Post([door = doors->at(i).get(), there = std::move(there)] {
      auto made = std::make_shared<DoorState>(door->lane->world(), there);
      door->state = made.get();
      door->lane->Keep(std::move(made));
    });
  }
  return doors;
}

namespace {

using Batch = LaneCrossings::Batch;
using Answers = LaneCrossings::Answers;

/// Of the words or replies of what crosses: many pipelines need no more.
constexpr std::size_t kBatchBytes = 4096;
/// With more replies than this, the remaining commands are run one by one.
constexpr Knob kBatchReplyBytesMax{"redis.crossing_reply_bytes", 4u << 20, 16};

/// Commands as a LaneCrossings has written them.
class WrittenWords {
 public:
  WrittenWords(std::string_view bytes, std::size_t commands) {
    words_.reserve(4 * commands);
    for (std::size_t i = 0; i < commands; ++i) {
      begins_.push_back(words_.size());
      for (std::uint64_t n = *GetVarint(bytes); n > 0; --n) {
        words_.push_back(*GetLengthPrefixed(bytes));
      }
    }
    begins_.push_back(words_.size());
  }
  std::size_t size() const { return begins_.size() - 1; }
  Words operator[](std::size_t i) const {
    return Words(words_).subspan(begins_[i], begins_[i + 1] - begins_[i]);
  }

 private:
  std::vector<std::string_view> words_;
  std::vector<std::size_t> begins_;
};

Context ContextOf(const Batch& batch, const node::View& view) {
  Context context;
  context.keyspace = view.keyspace.get();
  context.map = view.map;
  context.protocol = batch.protocol;
  context.deadline = batch.deadline;
  context.fresh_ms = batch.fresh_ms;
  context.forwarded = true;
  return context;
}

void Expect(CellCommands& cells, const Context& context, const WrittenWords& commands,
            std::size_t from) {
  std::array<std::string_view, cells::Store::kExpectedMax> keys;
  const std::size_t n = std::min(commands.size() - from, keys.size());
  for (std::size_t i = 0; i < n; ++i) keys[i] = commands[from + i][1];
  cells.Expect(context, std::span(keys.data(), n));
}

/// Puts errors in the places of replies.
void Replace(Answers& answers, const std::map<std::size_t, std::string>& errors) {
  if (errors.empty()) return;
  Answers now;
  for (std::size_t i = 0, begin = 0; i < answers.ends.size(); begin = answers.ends[i++]) {
    const auto error = errors.find(i);
    now.replies += error != errors.end() ? error->second
                                         : answers.replies.substr(begin, answers.ends[i] - begin);
    now.ends.push_back(now.replies.size());
  }
  answers = std::move(now);
}

/// On the lane: begins them in order, as a connection would, and waits for all that must be
/// acknowledged.
Task<Result<Answers>> RunHere(LaneDoor* door, Batch batch) {
  DoorState& state = *door->state;
  node::Cells& cells = *state.directory.cells();
  Answers answers;
  answers.replies.reserve(kBatchBytes);
  answers.ends.reserve(batch.commands.size());
  const node::View view = state.directory.Find(batch.keyspace);
  std::map<std::size_t, node::WriteTicket> tickets;
  if (view.keyspace != nullptr) {
    const WrittenWords commands(batch.words, batch.commands.size());
    Context context = ContextOf(batch, view);
    for (std::size_t i = 0; i < commands.size(); ++i) {
      if (i % cells::Store::kExpectedMax == 0) {
        Expect(*state.cells, context, commands, i);
      }
      context.command = batch.commands[i];
      if (!cells.Serves(context.keyspace->ShardOf(commands[i][1]))) break;
      if (answers.replies.size() > kBatchReplyBytesMax.value()) break;
      node::WriteTicket ticket;
      const Step step = state.cells->Begin(context, commands[i], answers.replies, ticket);
      if (step == Step::kSuspend) break;
      answers.ends.push_back(answers.replies.size());
      if (step == Step::kAcked && !cells.IsAcknowledged(ticket)) tickets[i] = ticket;
    }
  }
  std::map<std::size_t, std::string> errors;
  for (const auto& [i, ticket] : tickets) {
    const Status acknowledged = co_await cells.Acknowledged(ticket, batch.deadline);
    if (!acknowledged) Reply(errors[i], batch.protocol).Error(acknowledged.error());
  }
  Replace(answers, errors);
  if (answers.ends.size() < batch.commands.size()) answers.words = std::move(batch.words);
  co_return answers;
}

}  // namespace

bool LaneCrossings::Add(const Context& context, Words words) {
  const Command& command = *context.command;
  const bool one_key = command.first == 1 && command.last == 1 && (command.flags & kMovable) == 0;
  // With an R or a W, or a name, of its own it is a matter of more than the lane.
  const bool plain = context.read == 0 && context.write == 0 && context.operation.empty() &&
                     context.keyspace->promise.read <= 1;
  // A crossing does not note what the session has seen.
  const bool in_session = context.session != nullptr && context.session->read;
  if (!one_key || !plain || in_session || full()) return false;
  const LanePlace& place = *door_.place;
  const std::size_t lane = place.shards->LaneOf(context.keyspace->ShardOf(words[1]).id);
  if (lane == place.number) return false;
  if (order_.empty()) {
    context_ = context;
    batches_.resize(place.doors->size());
  }
  const bool alike = context.keyspace == context_.keyspace &&
                     context.protocol == context_.protocol && context.fresh_ms == context_.fresh_ms;
  if (!alike) return false;
  order_.push_back(lane);
  Batch& batch = batches_[lane];
  if (batch.commands.empty()) {
    batch.commands.reserve(order_.capacity());
    batch.words.reserve(kBatchBytes);
  }
  batch.commands.push_back(&command);
  PutVarint(batch.words, words.size());
  for (const std::string_view word : words) PutLengthPrefixed(batch.words, word);
  return true;
}

Task<Answers> LaneCrossings::RunOn(std::size_t lane, Context context, Batch batch) {
  const std::vector<const Command*> commands = batch.commands;
  const LanePlace& place = *door_.place;
  LaneDoor* const there = place.doors->at(lane).get();
  Result<Answers> answers = co_await runtime::Ask<Answers>(
      place.here().lane, there->lane, context.deadline,
      [there, batch = std::move(batch)]() mutable { return RunHere(there, std::move(batch)); });
  if (!answers) {
    Answers refused;
    for (std::size_t i = 0; i < commands.size(); ++i) {
      Reply(refused.replies, context.protocol).Error(answers.error());
      refused.ends.push_back(refused.replies.size());
    }
    co_return refused;
  }
  if (answers->ends.size() == commands.size()) co_return std::move(*answers);
  const WrittenWords words(answers->words, commands.size());
  Executor* const rest =
      place.number == 0 ? static_cast<Executor*>(door_.cells.get()) : door_.first_lane.get();
  WorkingMemory memory(door_.world, context.memory);
  for (std::size_t i = answers->ends.size(); i < commands.size(); ++i) {
    context.command = commands[i];
    if (answers->replies.size() > kPipelineReplyBytesMax) {
      Reply(answers->replies, context.protocol).Error(PipelineTooLarge());
    } else if (const Status room = memory.Reserve(answers->replies.size()); !room) {
      Reply(answers->replies, context.protocol).Error(room.error());
    } else {
      answers->replies += co_await rest->Run(context, OwnedWords(words[i].begin(), words[i].end()));
    }
    answers->ends.push_back(answers->replies.size());
  }
  co_return std::move(*answers);
}

Task<std::vector<std::string_view>> LaneCrossings::Run() {
  const std::vector<std::size_t> order = std::exchange(order_, {});
  const Context context = std::exchange(context_, {});
  std::vector<Task<Answers>> tasks;
  std::vector<std::size_t> place(batches_.size());  // of a lane's answer among those of all
  for (std::size_t lane = 0; lane < batches_.size(); ++lane) {
    if (batches_[lane].commands.empty()) continue;
    Batch batch = std::exchange(batches_[lane], {});
    batch.keyspace = context.keyspace->promise.name;
    batch.protocol = context.protocol;
    batch.deadline = context.deadline;
    batch.fresh_ms = context.fresh_ms;
    place[lane] = tasks.size();
    tasks.push_back(RunOn(lane, context, std::move(batch)));
  }
  if (tasks.size() == 1) {  // of two lanes there is one other
    answers_.resize(1);
    answers_.front() = co_await std::move(tasks.front());
  } else {
    answers_ = co_await All(door_.world.executor(), std::move(tasks));
  }
  std::vector<std::size_t> next(answers_.size());
  std::vector<std::string_view> replies;
  replies.reserve(order.size());
  for (const std::size_t lane : order) {
    const Answers& answers = answers_[place[lane]];
    const std::size_t i = next[place[lane]]++;
    const std::size_t begin = i == 0 ? 0 : answers.ends[i - 1];
    replies.push_back(std::string_view(answers.replies).substr(begin, answers.ends[i] - begin));
  }
  co_return replies;
}

}  // namespace coterie::door::redis
