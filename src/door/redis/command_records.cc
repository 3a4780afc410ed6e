#include "door/redis/command_records.h"

#include <algorithm>
#include <utility>

namespace coterie::door::redis {
namespace {

constexpr std::string_view kDoorName = "redis";
constexpr std::size_t kKeyBytesMax = 128;  // kept of it
constexpr std::size_t kCodesMax = 128;     // of errors: scripts may make up any

/// "OK", or an error's first word, which says of what kind it is.
std::string_view CodeOf(std::string_view reply) {
  if (!reply.starts_with('-')) return "OK";
  const std::string_view word = reply.substr(1, reply.find_first_of(" \r") - 1);
  const bool known = std::ranges::all_of(word, [](char c) { return c >= 'A' && c <= 'Z'; });
  return known && !word.empty() ? word : "other";
}

}  // namespace

Histogram& CommandRecords::First(const Command& command) {
  Metrics& metrics = note_slow_ ? untold_ : world_.metrics();
  return metrics.histogram(Metric::kRequestDuration, {kDoorName, command.name});
}

CommandCounts CommandRecords::Take() {
  CommandCounts counts;
  for (const Command& command : AllCommands()) {
    const auto i = static_cast<std::size_t>(command.id);
    if (durations_[i] == nullptr && failures_[i] == 0) continue;
    if (durations_[i] != nullptr && CallsIn(*durations_[i]) > 0) {
      counts.durations.emplace_back(command.id, std::exchange(*durations_[i], {}));
    }
    if (failures_[i] > 0) counts.failures.emplace_back(command.id, std::exchange(failures_[i], 0));
  }
  counts.errors = std::exchange(errors_, {});
  counts.hits = std::exchange(hits_, 0);
  counts.misses = std::exchange(misses_, 0);
  return counts;
}

void CommandRecords::Add(const CommandCounts& counts) {
  for (const auto& [id, took] : counts.durations) {
    Histogram*& duration = durations_[static_cast<std::size_t>(id)];
    if (duration == nullptr) duration = &First(RowOf(id));
    duration->Add(took);
  }
  for (const auto& [id, n] : counts.failures) failures_[static_cast<std::size_t>(id)] += n;
  for (const auto& [code, n] : counts.errors) {
    if (errors_.size() < kCodesMax || errors_.contains(code)) errors_[code] += n;
  }
  hits_ += counts.hits;
  misses_ += counts.misses;
}

std::vector<CommandRecords::Waited> CommandRecords::Of(const std::vector<Request>& requests) {
  std::vector<Waited> waited;
  waited.reserve(requests.size());
  for (const Request& request : requests) {
    const Command& command = *request.context.command;
    const auto first = static_cast<std::size_t>(command.first);
    const bool keyed = command.first > 0 && first < request.words.size();
    waited.push_back({&command, keyed ? request.words[first].substr(0, kKeyBytesMax) : ""});
  }
  return waited;
}

void CommandRecords::Answered(const Waited& waited, Duration took, const runtime::Waits& waits,
                              std::string_view reply, std::string_view client) {
  Answered(*waited.command, took);
  if (world_.slow().IsSlow(took)) Note(waited, took, waits, reply, client);
}

void CommandRecords::Answered(const Command& command, Words words, Duration took,
                              const runtime::Waits& waits, std::string_view reply,
                              std::string_view client) {
  Answered(command, took);
  if (!world_.slow().IsSlow(took)) return;
  const std::string_view key = words[static_cast<std::size_t>(command.first)];
  Note({&command, std::string(key.substr(0, kKeyBytesMax))}, took, waits, reply, client);
}

void CommandRecords::NoteAcknowledged(const Command& command, Duration took, std::string_view reply,
                                      std::string_view client) {
  runtime::Waits waits;
  waits.Begin(runtime::Waits::For::kQuorum, world_.Now() - took);
  waits.Begin(runtime::Waits::For::kNothing, world_.Now());
  Note({&command}, took, waits, reply, client);
}

void CommandRecords::Note(const Waited& waited, Duration took, const runtime::Waits& waits,
                          std::string_view reply, std::string_view client) {
  runtime::SlowOperation slow;
  slow.door = kDoorName;
  slow.verb = waited.command->name;
  slow.words.emplace_back(waited.command->name);
  if (!waited.key.empty()) slow.words.push_back(waited.key);
  slow.took = took;
  slow.waits = waits;
  slow.outcome = CodeOf(reply);
  slow.client = client;
  note_slow_ ? note_slow_(std::move(slow)) : world_.slow().Note(std::move(slow));
}

void CommandRecords::Error(const Command* command, std::string_view reply) {
  const std::string_view code = CodeOf(reply);
  world_.metrics().counter(Metric::kRequestErrors, {kDoorName, code}).Add();
  if (command != nullptr) ++failures_[static_cast<std::size_t>(command->id)];
  const auto found = errors_.find(code);
  if (found != errors_.end()) {
    ++found->second;
  } else if (errors_.size() < kCodesMax) {
    errors_.emplace(code, 1);
  }
}

std::uint64_t CommandRecords::CallsIn(const Histogram& durations) {
  std::uint64_t calls = 0;
  for (std::size_t i = 0; i <= Histogram::kBounds; ++i) calls += durations.CountIn(i);
  return calls;
}

std::int64_t CommandRecords::MicrosecondsOf(const Histogram& durations, double part) {
  const double wanted = part * static_cast<double>(CallsIn(durations));
  std::uint64_t seen = 0;
  std::size_t bucket = 0;
  for (; bucket < Histogram::kBounds; ++bucket) {
    seen += durations.CountIn(bucket);
    if (static_cast<double>(seen) >= wanted) break;
  }
  return Histogram::BoundOf(bucket) / std::chrono::microseconds(1);
}

}  // namespace coterie::door::redis
