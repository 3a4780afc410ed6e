#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "net/stream_server.h"
#include "node/host/reactors.h"
#include "runtime/moving_stream.h"
#include "runtime/network.h"
#include "runtime/newcomers.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::security {
class Credentials;
}

namespace coterie::door {

/// The way in through a door: accepts its clients, as many as the World's Connections have room
/// for, finds out who they are, tells those that are not served why, in their protocol, and lets
/// all of them go when the door closes.
class Acceptor {
 public:
  using From = runtime::Connections::From;

  /// `door`, its name, and `server`, which speaks the protocol, outlive it.
  Acceptor(runtime::World& world, std::string_view door, net::StreamServer& server,
           From from = From::kClient);
  Acceptor(const Acceptor&) = delete;

  /// Accepts from `listener` until drained or destroyed. May be called for several, with the same
  /// `credentials`, which outlive it; nullptr: plain text.
  void Serve(std::unique_ptr<runtime::Listener> listener,
             security::Credentials* credentials = nullptr);
  /// Deals clients to the active reactors, each to the one that has the fewest of this door's,
  /// after their TLS handshake. `make` is called on each of the other reactors with its index, and
  /// returns the acceptor that serves there, which lives as long as the lane. Before Serve;
  /// `reactors` outlives this.
  using MakeOnReactor = std::function<Acceptor*(const node::Reactor& reactor, std::size_t index)>;
  void SpreadOver(const node::Reactors& reactors, const MakeOnReactor& make);
  /// Accepts no more, and ends each connection as soon as nothing is under way on it.
  void Drain();
  /// Answers when no connection is left; at `deadline` those that are left are cut off.
  runtime::Task<void> Drained(Instant deadline);

  std::string_view door() const { return door_; }
  std::size_t clients() const { return client_count_; }
  std::uint64_t accepted() const { return accepted_; }  ///< ever, those refused included
  std::uint64_t refused() const { return refused_; }    ///< for want of room

 private:
  using Connection = net::StreamServer::Connection;
  using Slot = runtime::Connections::Slot;
  struct Client;
  struct Branch {
    runtime::Lane* lane = nullptr;
    std::shared_ptr<Acceptor*> acceptor;  // set and followed on that lane; null on the first
    std::size_t clients = 0;
  };

  runtime::Task<void> AcceptFrom(std::unique_ptr<runtime::Listener> listener);
  runtime::Task<void> ServeClient(std::unique_ptr<runtime::Stream> stream, Slot slot);
  runtime::Task<void> Deal(std::unique_ptr<runtime::Stream> stream);
  runtime::Task<Status> ServeMoved(std::unique_ptr<runtime::MovingStream> moving);
  runtime::Task<void> Run(std::unique_ptr<runtime::Stream> stream);
  void CloseAll();
  void OnBranches(void (Acceptor::*action)());
  runtime::Task<void> RefuseClient(std::unique_ptr<runtime::Stream> stream, Slot slot);
  runtime::Task<bool> Know(std::unique_ptr<runtime::Stream>* stream);
  runtime::Task<void> Tell(std::unique_ptr<runtime::Stream> stream, Error why);
  std::size_t NewcomersMax() const;
  void Admit(std::unique_ptr<runtime::Stream> stream);
  template <class Do>
  void ForEachClient(Do what);

  runtime::World& world_;
  const std::string_view door_;
  net::StreamServer& server_;
  const From from_;
  security::Credentials* credentials_ = nullptr;
  bool draining_ = false;
  std::uint64_t accepted_ = 0;
  std::uint64_t refused_ = 0;
  runtime::ListNode clients_;  // of Client, in order of arrival
  std::size_t client_count_ = 0;  // those on other reactors included
  std::vector<Branch> branches_;
  runtime::Newcomers newcomers_;
  runtime::Notification ended_;
  runtime::Scope serving_;  // these last: their tasks use everything above
  runtime::Scope accepting_;
};

}  // namespace coterie::door
