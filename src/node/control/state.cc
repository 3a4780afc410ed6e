#include "node/control/state.h"

#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "node/control/apply.h"
#include "node/control/records.h"
#include "storage/engine_incremental.h"

namespace coterie::node {

namespace {
constexpr std::string_view kAppliedKey = "applied";
}  // namespace

ControlState::ControlState(runtime::Executor& executor, std::uint32_t version)
    : data_(std::make_unique<ControlData>()),
      records_(std::make_unique<ControlRecords>()),
      published_(std::make_shared<const ControlData>()),
      map_(published_, &published_->map),
      version_(version),
      changed_(executor),
      applied_more_(executor) {}

ControlState::~ControlState() = default;

storage::EngineFactory ControlState::EngineFactory() const {
  return storage::IncrementalEngineFactory([this] { return records_->stores_deltas(); });
}

std::shared_ptr<const ControlData> ControlState::unpublished() const {
  if (data_->map.version <= map_->version) return nullptr;
  return std::make_shared<const ControlData>(*data_);
}

access::UsersPtr ControlState::users() const { return published_->users; }
PolicyPtr ControlState::policy() const { return published_->policy; }

std::uint64_t ControlState::applied_version() const { return data_->map.version; }

void ControlState::Publish(std::shared_ptr<const ControlData> durable) {
  if (durable->map.version < map_->version) return;
  published_ = std::move(durable);
  map_ = placement::ClusterMapPtr(published_, &published_->map);
  changed_.NotifyAll();
}

void ControlState::PublishShared(std::shared_ptr<const ControlData> durable) {
  const ControlData* const data = durable.get();
  Publish({std::make_shared<std::shared_ptr<const ControlData>>(std::move(durable)), data});
}

Status ControlState::Load(storage::Engine& engine) {
  COT_ASSIGN(const auto applied, engine.Get(kAppliedKey));
  LogIndex index;
  if (applied) {
    std::string_view rest = *applied;
    const auto number = GetFixed64(rest);
    if (!number || !rest.empty()) return Fail(ErrorCode::kCorruptState, "control: applied index");
    index = LogIndex(*number);
  }
  COT_TRY(records_->Load(engine, version_));
  if (!applied && records_->data().map.version != 0) {
    return Fail(ErrorCode::kCorruptState, "control: cluster map");
  }
  const bool at_start = std::exchange(engine_, &engine) == nullptr;
  applied_ = index;
  *data_ = records_->data();
  // A snapshot is published as any change is, because other reactors must get it too.
  if (at_start) Publish(std::make_shared<const ControlData>(*data_));
  if (!at_start) applied_more_.NotifyAll();
  return Ok();
}

Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> ControlState::Apply(
    std::span<const Command> commands, LogIndex upto, Term) {
  COT_ASSERT(engine_ != nullptr);
  std::vector<std::unique_ptr<model::StateMachine::Answer>> answers;
  bool changed = false;
  for (const Command& entry : commands) {
    control::Command command;
    ControlOutcome outcome{.status = Fail(ErrorCode::kMalformed, "control command")};
    const auto& bytes = entry.payload;
    if (command.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      COT_TRY(Understands(command, version_));
      outcome = ApplyControl(*data_, command);
    }
    changed = changed || outcome.changed;
    auto answer = entry.answer_wanted ? std::make_unique<Answer>() : nullptr;
    if (answer) {
      answer->status = std::move(outcome.status);
      answer->node = outcome.node;
      answer->version = data_->map.version;
    }
    answers.push_back(std::move(answer));
  }
  storage::Batch batch;
  std::string index;
  PutFixed64(index, upto.value);
  batch.Put(std::string(kAppliedKey), std::move(index));
  if (changed) records_->Write(*data_, batch);
  COT_TRY(engine_->Write(std::move(batch)));
  applied_ = upto;
  if (changed) applied_more_.NotifyAll();
  return answers;
}

Founders ControlState::FoundersOf(ShardId shard) const {
  const auto found = published_->founders.find(shard);
  return found == published_->founders.end() ? Founders() : found->second;
}

const Borders& ControlState::borders() const { return published_->borders; }

RangeLimits ControlState::RangeLimitsOf(const std::string& keyspace) const {
  const auto found = published_->range_limits.find(keyspace);
  return found == published_->range_limits.end() ? RangeLimits() : found->second;
}

}  // namespace coterie::node
