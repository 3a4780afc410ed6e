#include "service/redis/key_reservations.h"

#include <algorithm>
#include <cstddef>
#include <set>

#include "base/coding.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"
#include "runtime/sync.h"
#include "service/redis/blocked_clients.h"
#include "service/redis/pipeline.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::string_view kPopAttemptMark = "pops";
/// Others wait this long for each loss of a client. So one that has gone delays them little, and
/// one on a slow node gets enough time in the end.
constexpr Duration kGracePerLoss = 50ms;
constexpr std::uint64_t kGraceLossesMax = 20;
constexpr Duration kReservationWaitMax = 2s;  // of one job, for all reservations together
constexpr Duration kReservationsKept = 600s;
constexpr std::size_t kReservedKeysMax = 1'024;
constexpr std::size_t kClaimantsMax = 256;  // of one key
constexpr std::size_t kReservedGroupBytesMax = 256;
/// Any script may push or pop, so to be safe from them they must run one at a time. That costs
/// throughput, and begins only when a client has lost this often.
constexpr std::uint64_t kLossesUntilExclusive = 3;

std::uint64_t HashOfReservedKey(std::string_view key) { return std::hash<std::string_view>()(key); }

enum class ElementUse : std::uint8_t { kPush, kPop, kOther };

ElementUse ElementUseOf(CommandId id, bool first_key) {
  switch (id) {
    case CommandId::kLpush:
    case CommandId::kRpush:
    case CommandId::kZadd:
    case CommandId::kZincrby:
    case CommandId::kXadd:
      return ElementUse::kPush;
    case CommandId::kXreadgroup:
      return ElementUse::kPop;
    case CommandId::kLmove:
    case CommandId::kBlmove:
    case CommandId::kRpoplpush:
    case CommandId::kBrpoplpush:
      return first_key ? ElementUse::kPop : ElementUse::kPush;
    default:
      return RowOf(id).name.contains("pop") ? ElementUse::kPop : ElementUse::kOther;
  }
}

/// The consumer group of an XREADGROUP; "" for other commands.
std::string GroupReadBy(const QueuedCommand& queued) {
  if (queued.command->id != CommandId::kXreadgroup) return "";
  const auto at =
      std::ranges::find_if(queued.words, [](const auto& word) { return IsWord(word, "group"); });
  return queued.words.end() - at < 2 ? "" : at[1];
}

/// Calls `visit(command, key, use)` for each key whose elements the job may add or take.
template <class Visit>
void VisitElementUses(const Job& job, const Visit& visit) {
  for (const QueuedCommand& queued : job.commands) {
    const auto& [command, words] = queued;
    if (command->group == "string" || !MayChange(*command) ||
        !command->AcceptsWords(words.size())) {
      continue;
    }
    const std::vector<std::string_view> views(words.begin(), words.end());
    const auto places = KeyPositions(*command, views);
    if (!places) continue;
    for (const std::size_t place : *places) {
      const ElementUse how = ElementUseOf(command->id, place == places->front());
      if (command->group == "stream" && how != ElementUse::kPush) {
        const std::size_t id = place + places->size();
        if (how == ElementUse::kOther || id >= words.size() || words[id] != ">") continue;
      }
      visit(queued, words[place], how);
    }
  }
}

}  // namespace

std::string EncodePopAttempt(const PopAttempt& attempt) {
  std::string out(kPopAttemptMark);
  PutVarint(out, attempt.claimant.id);
  PutVarint(out, attempt.claimant.losses);
  PutVarint(out, attempt.is_retry ? 1 : 0);
  return out;
}

std::optional<PopAttempt> DecodePopAttempt(std::string_view operation) {
  if (!operation.starts_with(kPopAttemptMark)) return std::nullopt;
  operation.remove_prefix(kPopAttemptMark.size());
  const auto id = GetVarint(operation);
  const auto losses = GetVarint(operation);
  const auto is_retry = GetVarint(operation);
  if (!id || !losses || !is_retry) return std::nullopt;
  return PopAttempt{.claimant = {.id = *id, .losses = *losses}, .is_retry = *is_retry != 0};
}

struct KeyReservations::Reservation {
  std::uint64_t claimant = 0;
  WantedElements wanted;
  std::uint64_t losses = 0;
};

/// It is in `queues_` exactly while it has reservations.
struct KeyReservations::Queue {
  Queue(runtime::Executor& executor, std::uint64_t hash) : key_hash(hash), changed(executor) {}

  const std::uint64_t key_hash;
  std::vector<Reservation> reservations;  ///< by arrival
  int adding = 0;                         ///< running submissions that may add elements
  Instant last_reserved{};
  runtime::Notification changed;
};

bool KeyReservations::MayAffect(const Job& first) {
  if (!queues_.empty() && world_.Now() - last_reserved_ > kReservationsKept) {
    for (const auto& [hash, queue] : queues_) queue->reservations.clear();
    queues_.clear();
  }
  return !queues_.empty() || (first.awaited && first.claimant.id != 0);
}

bool KeyReservations::MayAffect(const Pipeline& pipeline) const {
  const auto is_reserved = [this](std::string_view word) {
    return queues_.contains(HashOfReservedKey(word));
  };
  for (std::size_t i = pipeline.answered(); i < pipeline.size() && !queues_.empty(); ++i) {
    if (pipeline.command(i).group == "string") continue;
    if (std::ranges::any_of(pipeline.words(i), is_reserved)) return true;
  }
  return false;
}

std::size_t KeyReservations::FirstPartOf(const std::vector<Job>& jobs) const {
  if (queues_.empty()) return jobs.size();
  std::set<std::string_view> added;
  for (std::size_t i = 0; i < jobs.size(); ++i) {
    bool takes = false;
    std::set<std::string_view> adds;
    VisitElementUses(jobs[i],
                     [&](const QueuedCommand& queued, const std::string& key, ElementUse how) {
                       if (!queues_.contains(HashOfReservedKey(key))) return;
                       takes = takes || (how != ElementUse::kPush && added.contains(key));
                       if (how == ElementUse::kPush || queued.command->group == "scripting")
                         adds.insert(key);
                     });
    if (takes) return i;
    added.merge(adds);
  }
  return jobs.size();
}

void KeyReservations::Reserve(std::string_view key, const WantedElements& wanted,
                              const Claimant& claimant) {
  // The losses of a consumer already include this retry, if there was an entry to lose.
  const bool is_stream = wanted.type == ObjectType::kStream;
  const std::uint64_t losses = std::min(claimant.losses + (is_stream ? 0 : 1), kGraceLossesMax);
  if (losses == 0 || wanted.group.size() > kReservedGroupBytesMax) return;
  const std::uint64_t hash = HashOfReservedKey(key);
  if (queues_.size() >= kReservedKeysMax && !queues_.contains(hash)) {
    const auto oldest = std::ranges::min_element(
        queues_, {}, [](const auto& entry) { return entry.second->last_reserved; });
    oldest->second->reservations.clear();
    queues_.erase(oldest);
  }
  auto& queue = queues_[hash];
  if (queue == nullptr) queue = std::make_shared<Queue>(world_.executor(), hash);
  queue->last_reserved = last_reserved_ = world_.Now();
  auto& all = queue->reservations;
  // A reservation for another type would stay in front, since nothing waits for it.
  std::erase_if(all, [&](const auto& other) { return other.wanted.type != wanted.type; });
  for (Reservation& own : all) {
    if (own.claimant != claimant.id || own.wanted.group != wanted.group) continue;
    // It did not help. Losses add up, also those of a client that times out and blocks again.
    own.losses = std::max(losses, std::min(own.losses + 1, kLossesUntilExclusive));
    return;
  }
  if (all.size() >= kClaimantsMax) return;
  all.push_back({.claimant = claimant.id, .wanted = wanted, .losses = losses});
}

void KeyReservations::Cancel(Queue& queue, std::uint64_t claimant, std::string_view group) {
  const auto is_own = [&](const Reservation& one) {
    return one.claimant == claimant && one.wanted.group == group;
  };
  if (std::erase_if(queue.reservations, is_own) == 0) return;
  queue.changed.NotifyAll();
  if (queue.reservations.empty()) queues_.erase(queue.key_hash);
}

KeyReservations::Ticket::Ticket(KeyReservations& owner, const std::vector<Job>& jobs)
    : owner_(owner), claimant_(jobs.front().claimant) {
  if (const auto& awaited = jobs.front().awaited; awaited && claimant_.id != 0) {
    awaited_ = awaited->key;
    wanted_.type = awaited->type;
  }
  const auto note = [this](const QueuedCommand& queued, const std::string& key, ElementUse how) {
    if (claimant_.id != 0) wanted_.group = GroupReadBy(queued);
    const auto found = owner_.queues_.find(HashOfReservedKey(key));
    if (found == owner_.queues_.end()) return;
    Use& use = uses_[key];
    use.queue = found->second;
    use.pops = use.pops || how == ElementUse::kPop;
    use.may_add = use.may_add || how != ElementUse::kPop;
    use.may_remove = use.may_remove || how != ElementUse::kPush;
    use.by_script = use.by_script || queued.command->group == "scripting";
    if (queued.command->id == CommandId::kXreadgroup) use.groups.push_back(GroupReadBy(queued));
  };
  for (const Job& job : jobs) VisitElementUses(job, note);
}

KeyReservations::Ticket::~Ticket() {
  if (!running_) return;
  for (const auto& [key, use] : uses_) {
    if (use.may_add) --use.queue->adding;
    use.queue->changed.NotifyAll();
  }
}

auto KeyReservations::Ticket::FindObstacle() const -> std::pair<Queue*, const Reservation*> {
  std::pair<Queue*, const Reservation*> obstacle;
  for (const auto& [key, use] : uses_) {
    if (!use.may_remove) continue;
    std::set<std::string_view> groups;  // each has its own order
    for (const Reservation& first : use.queue->reservations) {
      const auto& [type, group] = first.wanted;
      const bool competes =
          type != ObjectType::kStream || use.by_script || std::ranges::count(use.groups, group) > 0;
      if (!competes || !groups.insert(group).second) continue;
      const bool awaits_pushes =
          use.pops || (use.by_script && first.losses >= kLossesUntilExclusive);
      if (first.claimant == claimant_.id) {
        if (key == awaited_) return {};  // others wait for it, so it must not wait for them
      } else if ((awaits_pushes && use.queue->adding > 0) ||
                 owner_.has_elements_(key, first.wanted)) {
        obstacle = {use.queue.get(), &first};
      }
    }
  }
  return obstacle;
}

runtime::Task<bool> KeyReservations::Ticket::AwaitTurn(Instant deadline) {
  if (claimant_.losses == kWithdrawn) {
    for (const auto& [key, use] : uses_) owner_.Cancel(*use.queue, claimant_.id, wanted_.group);
    co_return false;
  }
  runtime::World& world = owner_.world_;
  // The jobs keep half of their time, so a reservation does not make them fail.
  const Instant limit = world.Now() + std::min((deadline - world.Now()) / 2, kReservationWaitMax);
  std::uint64_t waited_for = 0;
  Instant due{};
  for (auto obstacle = FindObstacle(); obstacle.first != nullptr; obstacle = FindObstacle()) {
    Queue* const queue = obstacle.first;
    const Reservation first = *obstacle.second;
    if (std::exchange(waited_for, first.claimant) != first.claimant) {
      due = std::min(world.Now() + (static_cast<int>(first.losses) * kGracePerLoss), limit);
    }
    if (world.Now() < due) {
      co_await queue->changed.WaitUntil(due);
    } else {
      owner_.Cancel(*queue, first.claimant, first.wanted.group);
    }
  }
  if (waited_for != 0 && claimant_.id != 0) {
    // Only a loss reserves, or the consumers of a long list would go on taking turns.
    if (awaited_ && !owner_.has_elements_(*awaited_, wanted_)) {
      owner_.Reserve(*awaited_, wanted_, claimant_);
    }
    co_return false;
  }
  running_ = true;
  for (const auto& [key, use] : uses_) {
    if (use.may_add) ++use.queue->adding;
  }
  co_return true;
}

void KeyReservations::Ticket::Finish(std::string_view reply) {
  if (claimant_.id == 0) return;
  if (reply == "*-1\r\n" || reply == "$-1\r\n" || reply == "_\r\n") {
    if (awaited_) owner_.Reserve(*awaited_, wanted_, claimant_);
    return;
  }
  for (const auto& [key, use] : uses_) {
    if (use.pops) owner_.Cancel(*use.queue, claimant_.id, wanted_.group);
  }
}

}  // namespace coterie::redis::ordered
