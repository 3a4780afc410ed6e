#pragma once

// What the source files of Transport share.

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/host/bulk_connection.h"
#include "node/host/send_queue.h"
#include "node/host/transport.h"
#include "runtime/priority.h"
#include "runtime/scope.h"
#include "runtime/sync.h"

namespace coterie::node {

/// What a node is told that speaks plain text where TLS is needed: a code that every version knows.
inline constexpr ErrorCode kPlainTextRefused = ErrorCode::kPermissionDenied;

/// The `peer` label under which a node of a large cluster counts its traffic with all peers.
inline constexpr std::string_view kAllPeersLabel = "*";

/// Another node, and our connection to it.
struct Transport::Peer {
  Peer(runtime::Executor& executor, TransitMemory& memory, MemberConfig m)
      : member(std::move(m)), queue(memory), wake(executor) {}
  /// Where to look for it, in turn. `guess`: no peer at all has been reached for a while.
  std::vector<runtime::Address> Addresses(bool guess) const;
  /// How to open a further connection to it: as `stream` was opened, or would be.
  BulkConnection::Options ConnectOptions(const Transport& owner) const;
  std::string Hello(const Transport& owner) const;
  enum class Attempt : std::uint8_t { kOpened, kFailed, kRefused };
  /// Opens `stream` and does the handshake.
  runtime::Task<Attempt> Connect(Transport* owner, runtime::Address to);
  /// Whether a frame can be queued for it. In a large cluster this opens the connection.
  bool Acquire(Transport& owner);
  Traffic& CountersIn(Transport& owner) { return owner.sparse() ? owner.total_ : traffic; }
  /// Sends the body of a kCall frame on the bulk connection. False if it was dropped for sure.
  bool EnqueueBulk(Transport& owner, BufferChain call, std::uint32_t deadline_ms);
  runtime::Task<void> SendBulkLater(Transport* owner, BufferChain call, std::uint32_t deadline_ms);
  bool PushBulk(Transport& owner, const BufferChain& call, std::uint32_t deadline_ms);

  MemberConfig member;
  std::optional<runtime::Address> told;        // where it said to be
  std::optional<runtime::Address> configured;  // by this start's settings; the map may be older
  std::vector<runtime::Address> guesses;       // other addresses that it was given before Start
  std::uint32_t version = 1;                   // what it said to know
  std::unique_ptr<runtime::Stream> stream;     // our connection to it, while it stands
  SendQueue queue;                             // encoded frames not yet given to the stream
  runtime::PriorityNotification wake;          // queue filled, or connection lost
  std::size_t address_index = 0;               // into Addresses, modulo their number
  bool dialing = false;                        // ConnectLoop is running
  bool failed = false;  // its connection broke or could not be opened, and is being retried
  std::size_t pings_unanswered = 0;
  Instant last_used{};  // by a frame in either direction; kept only in a large cluster
  bool lost = false;
  bool refused = false;
  bool takes_tls = false;        // it refused plain text; asked where TLS is optional only
  std::string distrust;          // why there was no secure connection the last time; "": there was
  bool answered = false;         // a sign of life since the last ping
  bool spoke = false;            // one since it was connected
  Accepted* accepted = nullptr;  // its newest connection to us
  bool heard = false;
  Instant last_heard{};
  Traffic traffic;
  LinkFault fault;
  BulkConnection::Options bulk_options;  // to connect as `stream` did
  std::unique_ptr<BulkConnection> bulk;  // closes with `stream`
  Accepted* accepted_bulk = nullptr;     // its newest bulk connection to us
  runtime::Scope reader;
  runtime::Scope loop;  // goes before the reader, whose tasks it starts
};

/// A connection that another made to us.
struct Transport::Accepted {
  Accepted(Transport& t, std::unique_ptr<runtime::Stream> s)
      : owner(t), stream(std::move(s)), stranger(t.strangers_, stream) {
    ++owner.accepted_;
  }
  ~Accepted() {
    Uncount();
    const auto peer = owner.peers_.find(from);
    if (peer == owner.peers_.end()) return;
    Accepted*& newest = bulk ? peer->second->accepted_bulk : peer->second->accepted;
    if (newest == this) newest = nullptr;
  }
  /// From now on it uses a descriptor that is reserved for its peer.
  void Uncount() {
    if (std::exchange(counted, false)) --owner.accepted_;
  }
  Accepted(const Accepted&) = delete;
  Accepted& operator=(const Accepted&) = delete;

  Transport& owner;
  std::unique_ptr<runtime::Stream> stream;
  runtime::Newcomers::One stranger;
  NodeId from;  // 0 until its Hello came
  bool bulk = false;
  bool counted = true;  // against Limits::accepted_max
  bool heard = false;
  runtime::Scope watch;
};

}  // namespace coterie::node
