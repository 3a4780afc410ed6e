#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/redis/types/object_type.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::redis {
class Pipeline;
}

namespace coterie::redis::ordered {

struct Job;

/// The origin of a blocking pop or XREADGROUP.
struct Claimant {
  std::uint64_t id = 0;      ///< of its BlockedClients; 0: the job is no such pop
  std::uint64_t losses = 0;  ///< earlier retries of its client that found nothing
};
/// The `operation` of a claimant's pop. A retry has the meaning of kTakes.
struct PopAttempt {
  Claimant claimant;
  bool is_retry = false;
};
std::string EncodePopAttempt(const PopAttempt& attempt);
/// nullopt: it is another operation.
std::optional<PopAttempt> DecodePopAttempt(std::string_view operation);
/// The reply to a claimant's pop that had to wait. It has not run, because its client may have
/// disconnected meanwhile.
inline constexpr std::string_view kPopDeferred = "+DEFERRED\r\n";

/// What a blocked client takes from a key.
struct WantedElements {
  ObjectType type = ObjectType::kNone;
  std::string group = {};  ///< of a stream
};

/// Keeps blocked clients from starving. A retry that finds nothing reserves the key's next element,
/// behind earlier reservations. Once that element arrives, other jobs wait until the claimant has
/// popped it, or for a short time. Reservations only delay jobs, so they may be lost at any time.
class KeyReservations {
  struct Queue;
  struct Reservation;

 public:
  /// Represents the jobs of one submission until they have run.
  class Ticket {
   public:
    Ticket(KeyReservations& owner, const std::vector<Job>& jobs);
    Ticket(const Ticket&) = delete;
    Ticket& operator=(const Ticket&) = delete;
    ~Ticket();

    /// Waits behind the reservations of others. False: reply kPopDeferred instead of running.
    runtime::Task<bool> AwaitTurn(Instant deadline);
    /// Takes the reply of the first job.
    void Finish(std::string_view reply);

   private:
    struct Use {
      std::shared_ptr<Queue> queue;
      bool pops = false;
      bool may_add = false;
      bool may_remove = false;
      bool by_script = false;
      std::vector<std::string> groups;  ///< whose new entries it reads
    };
    /// A reservation that goes before these jobs, and its queue; nulls: none.
    std::pair<Queue*, const Reservation*> FindObstacle() const;

    KeyReservations& owner_;
    const Claimant claimant_;
    std::optional<std::string> awaited_;
    WantedElements wanted_;
    std::map<std::string, Use> uses_;  // of reserved keys
    bool running_ = false;
  };

  /// Reads the applied state.
  using HasElements = std::function<bool(std::string_view key, const WantedElements& wanted)>;
  KeyReservations(runtime::World& world, HasElements has_elements)
      : world_(world), has_elements_(std::move(has_elements)) {}

  /// False: the submission that begins with `first` needs no ticket.
  bool MayAffect(const Job& first);
  /// False: none of its commands adds or takes elements of a reserved key.
  bool MayAffect(const Pipeline& pipeline) const;

  /// The number of jobs before the first that may take what an earlier one added to a reserved key.
  std::size_t FirstPartOf(const std::vector<Job>& jobs) const;

 private:
  void Reserve(std::string_view key, const WantedElements& wanted, const Claimant& claimant);
  void Cancel(Queue& queue, std::uint64_t claimant, std::string_view group);

  runtime::World& world_;
  const HasElements has_elements_;
  // By the hash of the key, which bounds their size. A collision costs only a delay.
  std::map<std::uint64_t, std::shared_ptr<Queue>> queues_;
  Instant last_reserved_{};
};

}  // namespace coterie::redis::ordered
