#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/grant.h"
#include "base/buffer.h"
#include "door/kafka/acl.h"
#include "door/kafka/client.h"
#include "door/kafka/door_state.h"
#include "door/kafka/protocol/errors.h"
#include "door/kafka/protocol/messages.h"
#include "runtime/memory_budget.h"
#include "runtime/task.h"

namespace coterie::files {
struct Caller;
}

namespace coterie::door::kafka {

inline constexpr std::size_t kOffsetMetadataBytesMax = 4096;

/// One request on its way through the door.
struct Call {
  DoorState& door;
  Client& client;
  int version = 0;
  std::string_view client_id{};
  std::uint64_t place = 0;  ///< of a Produce, in client.produces
  Buffer bytes{};           ///< of the request, unless it was forwarded

  bool silent = false;     ///< no answer is wanted
  bool closes = false;     ///< the connection ends after the answer
  bool waits = false;      ///< for others: nothing is lost if it ends here
  bool waited = false;     ///< ever
  bool overflows = false;  ///< Reserve has failed
  /// CatchUp has failed, so a topic that this node does not know may exist.
  bool catalog_stale = false;
  runtime::MemoryAccount account{door.world, runtime::MemoryConsumer::kKafka};
  runtime::Reservation input{account};  ///< the request and its copies
  runtime::Reservation held{account};   ///< the response, until the client has it
  std::size_t reserved = 0;             ///< what Reserve was asked for
  /// `waits` of a forwarded request, for the connection's reactor to read.
  std::shared_ptr<std::atomic<bool>> waits_elsewhere{};

  bool IsWaiting() const { return waits || (waits_elsewhere != nullptr && *waits_elsewhere); }
  void SetWaiting(bool waiting) {
    waits = waiting;
    waited = waited || waiting;
    if (waiting && !account.large()) input.Resize(0);
    if (waits_elsewhere != nullptr) *waits_elsewhere = waiting;
  }

  /// Charges memory that the response is about to take, where that can be far more than the
  /// request's size. False: there is no room. The handler returns at once; as Kafka has no error
  /// for this, the connection is closed. Not for fetches, which return less instead.
  [[nodiscard]] bool Reserve(std::size_t bytes);
  /// After Reserve has failed, waits for the memory to handle the request again. False: it has not
  /// come, or the response is over its limit.
  runtime::Task<bool> AwaitMemory(Instant deadline);

  /// An error as the answer has it, and counted.
  std::int16_t Tell(KafkaError error) const;
  std::int16_t Tell(const Error& error) const { return Tell(ErrorOf(error)); }
  /// Until when a request may take that gives itself so long; 0 or less: it does not say.
  Instant Until(std::int32_t timeout_ms = 0) const;

  /// Answers when this node knows all topics that were made before, or a moment later without.
  runtime::Task<void> CatchUp();

  /// Whether a grant or an ACL gives the client that permission on the resource of that name.
  bool May(acl::Permission needed, std::string_view name) const;
  /// As access::Rights::BypassesPolicies; true without authentication.
  bool BypassesPolicies(std::string_view keyspace) const;
  /// Whether a request may be about that group at all.
  KafkaError CheckGroup(std::string_view group, acl::Permission needed = acl::kReadGroup) const;
  /// Whether it may manage the cluster's users.
  bool Administers() const;
  /// Whether it may do that with all there are.
  bool MayAll(access::Access access) const;
  /// "" while users are not asked for.
  std::string User() const;
  /// The client as a bucket's policy sees it. Requires `door.options.access`.
  files::Caller FileCaller() const;
  /// Changes whenever the result of May can.
  std::uint64_t UsersVersion() const;
  /// Counts the connection as one of its user's, if it has one by now. False: the user has too
  /// many.
  bool CountConnection();
  /// Whether the user's request rate allows one more request, which is then counted.
  bool AdmitRequest() const;
  /// Whether it needs to log in before anything else.
  bool IsStranger() const;
  /// Whether this node has been cut off for too long to know who may change what.
  bool IsCutOff() const;
  /// What it may do, as clients that ask for it read it: a bit for each of Kafka's operations.
  std::int32_t OperationsOn(std::string_view topic) const;
  std::int32_t ClusterOperations() const;
  /// For the audit log, while users are asked for: what was done to a topic, or refused.
  void Note(std::string_view action, std::string_view topic, std::int16_t error) const;
};

/// As long as it lives the call waits for others.
class Waiting {
 public:
  explicit Waiting(Call& call) : call_(call) { call.SetWaiting(true); }
  Waiting(const Waiting&) = delete;
  ~Waiting() { call_.SetWaiting(false); }

 private:
  Call& call_;
};

/// Answers the request whose fields follow `key`, call->version and `correlation`. nullopt: it
/// cannot be read, or is not served: as Kafka, the door closes the connection. `*call` and what
/// `body` shows outlive the answer. An empty answer is not sent.
runtime::Task<std::optional<BufferChain>> Answer(Call* call, std::int16_t key,
                                                 std::int32_t correlation, std::string_view body);
/// The same for what comes after a log-in was begun the old way: its bare words.
runtime::Task<std::optional<BufferChain>> AnswerBare(Call* call, std::string_view words);

// A handler for each row of protocol/apis.inc. What a request's texts show outlives the answer.
#define COT_KAFKA_API(name, key, oldest, newest) \
  runtime::Task<name##Response> Handle(Call* call, name##Request request);
#include "door/kafka/protocol/apis.inc"
#undef COT_KAFKA_API

}  // namespace coterie::door::kafka
