#include "door/common/acceptor.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "resilience/backoff.h"
#include "runtime/lane.h"
#include "security/credentials.h"

namespace coterie::door {

namespace {
// For one that is refused: to ask, where the protocol wants that, and to take the answer.
constexpr Duration kRefusalPatience = 2s;
// For a client to prove who it is.
constexpr Duration kHandshakePatience = 10s;
// Of clients that have not, and never more than a part of those for which there is room.
constexpr std::size_t kNewcomersMax = 1024;
constexpr std::size_t kNewcomersPart = 2;
}  // namespace

/// A client that is served, for as long as its frame lives.
struct Acceptor::Client final : runtime::ListNode {
  Client(Acceptor& the_owner, Connection& the_connection)
      : owner(the_owner), connection(the_connection) {
    owner.clients_.PushBack(*this);
    if (owner.branches_.size() <= 1) ++owner.client_count_;  // else Deal has counted it
  }
  ~Client() {
    Unlink();
    if (owner.branches_.size() <= 1) --owner.client_count_;
    owner.ended_.NotifyAll();
  }
  Acceptor& owner;
  Connection& connection;
};

template <class Do>
void Acceptor::ForEachClient(Do what) {
  for (runtime::ListNode* node = clients_.front(); node != nullptr; node = clients_.after(*node)) {
    what(static_cast<Client*>(node)->connection);
  }
}

Acceptor::Acceptor(runtime::World& world, std::string_view door, net::StreamServer& server,
                   From from)
    : world_(world), door_(door), server_(server), from_(from), ended_(world.executor()) {}

void Acceptor::Serve(std::unique_ptr<runtime::Listener> listener,
                     security::Credentials* credentials) {
  credentials_ = credentials;
  accepting_.Spawn(AcceptFrom(std::move(listener)));
}

runtime::Task<void> Acceptor::AcceptFrom(std::unique_ptr<runtime::Listener> listener) {
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    Result<std::unique_ptr<runtime::Stream>> stream = co_await listener->Accept();
    if (stream) {
      backoff.Reset();
      Admit(std::move(*stream));
      if (credentials_ != nullptr) co_await credentials_->Turn();
      continue;
    }
    if (!world_.connections().MayAcceptAfter(stream.error(), door_)) co_return;
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

void Acceptor::Admit(std::unique_ptr<runtime::Stream> stream) {
  ++accepted_;
  stream = server_.Settle(std::move(stream), credentials_ != nullptr);
  if (std::optional<Slot> slot = world_.connections().Admit(door_, from_)) {
    serving_.Spawn(ServeClient(std::move(stream), std::move(*slot)));
    return;
  }
  ++refused_;
  // Of many at once some are told, the others are turned away.
  if (std::optional<Slot> slot = world_.connections().AdmitRefusal()) {
    serving_.Spawn(RefuseClient(std::move(stream), std::move(*slot)));
  }
}

// Every client of every door comes through here, before a word of its protocol is read.
runtime::Task<void> Acceptor::ServeClient(std::unique_ptr<runtime::Stream> stream, Slot) {
  if (credentials_ != nullptr) {
    const bool known = co_await Know(&stream);
    if (!known || draining_) co_return;
  }
  co_await (branches_.size() > 1 ? Deal(std::move(stream)) : Run(std::move(stream)));
}

void Acceptor::SpreadOver(const node::Reactors& reactors, const MakeOnReactor& make) {
  branches_.push_back({.lane = reactors.front().lane});
  for (std::size_t i = 1; i < node::CountActive(reactors); ++i) {
    branches_.push_back({.lane = reactors[i].lane, .acceptor = std::make_shared<Acceptor*>()});
    reactors[i].lane->Post([make, reactor = &reactors[i], i, acceptor = branches_.back().acceptor] {
      *acceptor = make(*reactor, i);
    });
  }
}

// This task lasts as long as the connection, so the client keeps its place among the node's.
runtime::Task<void> Acceptor::Deal(std::unique_ptr<runtime::Stream> stream) {
  Branch& branch = *std::ranges::min_element(branches_, {}, &Branch::clients);
  struct Counted {
    Acceptor& owner;
    Branch& branch;
    ~Counted() {
      --branch.clients;
      --owner.client_count_;
      owner.ended_.NotifyAll();
    }
  } const counted{*this, branch};
  ++branch.clients;
  ++client_count_;
  auto moving =
      branch.acceptor == nullptr ? nullptr : runtime::Depart(&stream, world_, branch.lane->world());
  if (moving == nullptr) co_return co_await Run(std::move(stream));
  auto serve = [acceptor = branch.acceptor, moving = std::move(moving)]() mutable {
    return (*acceptor)->ServeMoved(std::move(moving));
  };
  (void)co_await runtime::Ask<void>(branches_.front().lane, branch.lane, Instant::max(),
                                    std::move(serve));
}

runtime::Task<Status> Acceptor::ServeMoved(std::unique_ptr<runtime::MovingStream> moving) {
  COT_CO_ASSIGN(auto stream, moving->Arrive(world_));
  co_await Run(std::move(stream));
  co_return Ok();
}

void Acceptor::OnBranches(void (Acceptor::*action)()) {
  for (const Branch& branch : branches_) {
    if (branch.acceptor == nullptr) continue;
    branch.lane->Post([acceptor = branch.acceptor, action] { ((*acceptor)->*action)(); });
  }
}

runtime::Task<void> Acceptor::Run(std::unique_ptr<runtime::Stream> stream) {
  const std::unique_ptr<Connection> connection = server_.Open(std::move(stream));
  const Client client(*this, *connection);
  co_await connection->Run();
}

namespace {
runtime::Task<bool> RunWhole(net::StreamServer::Connection* connection) {
  co_await connection->Run();
  co_return true;
}
}  // namespace

runtime::Task<void> Acceptor::RefuseClient(std::unique_ptr<runtime::Stream> stream, Slot) {
  if (credentials_ != nullptr) {
    const bool known = co_await Know(&stream);
    if (!known) co_return;
  }
  co_await Tell(std::move(stream), {.code = ErrorCode::kTooManyClients});
}

std::size_t Acceptor::NewcomersMax() const {
  const runtime::Connections& all = world_.connections();
  const std::size_t free = all.max() - std::min(all.clients(), all.max());
  const std::size_t places =
      from_ == From::kOperator ? runtime::Connections::kOperatorsMax + free : all.max();
  return std::min(kNewcomersMax, places / kNewcomersPart + 1);
}

/// Whether the client may be served; it is told if not. Then `*stream` is the one to serve it on.
runtime::Task<bool> Acceptor::Know(std::unique_ptr<runtime::Stream>* stream) {
  const Instant deadline = world_.Now() + kHandshakePatience;
  Result<bool> known = false;
  {
    const runtime::Newcomers::One newcomer(newcomers_, *stream);
    if (newcomers_.size() > NewcomersMax()) newcomers_.SendOldestAway();
    // Operators must get in while another reactor is stuck.
    const security::Credentials::Entrance entrance{
        .name = door_, .protocols = server_.protocols(), .pooled = from_ == From::kClient};
    known = co_await credentials_->Accept(stream, entrance, deadline);
  }
  if (known) co_return true;
  const ErrorCode why = known.error().code;
  if (why == ErrorCode::kNeedsTls || why == ErrorCode::kPermissionDenied) {
    co_await Tell(std::move(*stream), std::move(known.error()));
  }
  co_return false;
}

runtime::Task<void> Acceptor::Tell(std::unique_ptr<runtime::Stream> stream, Error why) {
  const std::unique_ptr<Connection> connection = server_.Refuse(std::move(stream), why);
  const Instant deadline = world_.Now() + kRefusalPatience;
  (void)co_await runtime::WithDeadline(world_.executor(), RunWhole(connection.get()), deadline);
}

void Acceptor::Drain() {
  accepting_.Cancel();
  draining_ = true;
  while (newcomers_.size() > 0) newcomers_.SendOldestAway();
  ForEachClient([](Connection& connection) { connection.Drain(); });
  OnBranches(&Acceptor::Drain);
}

runtime::Task<void> Acceptor::Drained(Instant deadline) {
  while (client_count_ > 0) {
    const bool in_time = co_await ended_.WaitUntil(deadline);
    if (!in_time) break;
  }
  CloseAll();
}

void Acceptor::CloseAll() {
  ForEachClient([](Connection& connection) { connection.Close(); });
  OnBranches(&Acceptor::CloseAll);
}

}  // namespace coterie::door
