#include "runtime/connections.h"

#include <fmt/format.h>

#include "base/assert.h"
#include "runtime/world.h"

namespace coterie::runtime {

namespace {
constexpr std::string_view kClients = "clients";
constexpr std::string_view kProcess = "process";
constexpr Duration kFailedFor = 10s;
}  // namespace

Connections::Slot::~Slot() {
  if (owner_ == nullptr) return;
  COT_ASSERT(*count_ > 0);
  --*count_;
  if (door_ == nullptr) return;
  --door_->open;
  owner_->Judge();
}

void Connections::SetMax(std::size_t max) {
  max_ = max;
  Judge();
}

std::optional<Connections::Slot> Connections::Admit(std::string_view door, From from) {
  auto found = doors_.find(door);
  if (found == doors_.end()) found = doors_.emplace(door, Door{}).first;
  Door& at = found->second;
  // Programs come in where operators do. Beyond half of what is kept they are clients like others;
  // the other half is for when there is no room for those.
  const bool kept = from == From::kOperator && (operators_ < kOperatorsMax / 2 || clients_ >= max_);
  std::size_t& count = kept ? operators_ : clients_;
  if (count >= (kept ? kOperatorsMax : max_)) {
    ++at.refused;
    return std::nullopt;
  }
  ++count;
  ++at.open;
  Judge();
  return Slot(this, &count, &at);
}

std::optional<Connections::Slot> Connections::AdmitRefusal() {
  if (refusals_ >= kRefusalsMax) return std::nullopt;
  ++refusals_;
  return Slot(this, &refusals_, nullptr);
}

bool Connections::MayAcceptAfter(const Error& error, std::string_view door) {
  if (error.code == ErrorCode::kConnectionClosed) return false;
  ++doors_[std::string(door)].refused;
  failed_ = world_.Now();
  world_.Raise(ConditionKind::kDescriptors, kProcess, error.message);
  return true;
}

void Connections::Judge() {
  if (clients_ >= max_) {
    world_.Raise(ConditionKind::kDescriptors, kClients,
                 fmt::format("{} clients are connected; the limit is {}", clients_, max_));
  } else if (clients_ <= max_ - max_ / 10 - 1) {
    world_.Clear(ConditionKind::kDescriptors, kClients);
  }
  if (world_.Now() - failed_ < kFailedFor) return;
  world_.Clear(ConditionKind::kDescriptors, kProcess);
}

}  // namespace coterie::runtime
