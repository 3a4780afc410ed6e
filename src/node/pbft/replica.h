#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/pbft/pbft.h"
#include "model/proven/answer.h"
#include "model/proven/ledger.h"
#include "node/host/lost_memory.h"
#include "node/host/peers.h"
#include "node/kind/proven.h"
#include "node/pbft/shelf.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node::bft {

/// One replica of a pbft keyspace: it agrees on keys with the others, drives the core, and has the
/// state. Owned by shared pointers, since clients wait in it.
class Replica final : public pbft::Service {
 public:
  /// What it stands on; all of it outlives it.
  struct Host {
    runtime::World& world;
    NodeId self;
    Peers& transport;
    Shelf& shelf;
    const security::SigningKey& key;
    LostMemory& lost;
    bool forgotten;  ///< the journal has lost its end: what was signed is not known any more
  };
  /// What the cluster map says of it.
  struct Place {
    std::vector<NodeId> before;   ///< who is in it without having to join, by id
    std::vector<NodeId> planned;  ///< where it is to be, by id: machines that are there
    bool joins = false;           ///< this one
    friend bool operator==(const Place&, const Place&) = default;
  };
  Replica(Host host, std::string keyspace, ShardId shard, Place place, Found found);
  ~Replica() override;
  /// Its keyspace is dropped, or it is somewhere else: who waits is told so.
  void Stop();
  void SetPlace(Place place) { place_ = std::move(place); }
  /// Whether the keyspace has moved as far as this replica is to report: it is one of those who
  /// order, and none of `gone` is; or it `leaves`, and is none of them.
  bool HasMoved(bool leaves, const std::vector<NodeId>& gone) const;
  /// Whether clients may be sent here.
  bool serves() const { return core_ || !(found_.lineage || place_.joins); }

  /// As ProvenRegisters::Ask.
  static runtime::Task<Result<std::string>> Ask(std::shared_ptr<Replica> replica,
                                                std::string request, Instant deadline);
  Result<ProvenRegisters::Report> Tell() const;

  // gateway.cc: as ProvenRegisters, by this node's own key
  static runtime::Task<Result<std::optional<std::string>>> Transact(
      std::shared_ptr<Replica> replica, std::vector<proven::Step> steps, Instant deadline);
  static runtime::Task<Result<proven::Listing>> List(std::shared_ptr<Replica> replica,
                                                     std::string from, std::string to,
                                                     Instant deadline);
  std::optional<std::string> Peek(std::string_view key) const;

  // Of others
  void OnMessage(NodeId from, std::string_view body);
  /// The public key, and the id of the roster that it knows.
  std::string OnKeyAsked() const;
  Result<std::string> OnStateAsked(std::string_view body);
  Result<std::string> OnLineageAsked() const;
  /// `from` has another key than before, for it has forgotten what it signed with that.
  void OnOtherKey(NodeId from);
  /// The journal has got further.
  void OnDurable();

  /// Breaks it on purpose, or mends it. Error kInvalidArgument: there is no such behaviour.
  Status Misbehave(std::string_view behaviour);

  // Of who saves all replicas from time to time
  void Collect(storage::Batch& batch);
  /// What was collected is in the engine. Keeps all that the journal must still have.
  void OnSaved();
  bool changed() const { return executed() != saved_.executed; }

 private:
  /// A state that a quorum has signed.
  struct Proven {
    proven::State state;
    pbft::Certificate proof;
  };
  struct Waiting {
    LogIndex position;
    std::vector<pbft::Envelope> messages;
  };
  struct HeardKey {
    std::string key;
    Instant at{};
  };

  // pbft::Service
  bool IsSound(std::string_view request) const override;
  bool IsSettled(std::string_view request) const override;
  std::uint64_t DateMs() const override;
  pbft::Digest Execute(pbft::Sequence sequence, const pbft::Batch& batch) override;
  bool HasEnded() const override { return ledger_.ended(); }
  std::vector<std::string> Errands() override;
  bool IsKeptWaiting() const override;

  // misbehaviour.cc
  enum class Behaviour : std::uint8_t {
    kHonest,
    kSilent,         ///< the others hear nothing of it
    kEquivocate,     ///< half of the others is told other things
    kSlow,           ///< what it orders comes late, but before anybody's timer runs out
    kLieState,       ///< it signs, and gives out, states that never were
    kBadViewChange,  ///< it gives views up for nothing, and forgets what they have prepared
    kReplay,         ///< it says again what it and others have said before
    kCensor,         ///< it leaves one client's requests out
  };
  void SendAsTold(const pbft::Envelope& envelope, const std::string& header);
  void Overhear(std::string_view bytes);
  runtime::Task<void> SendLate(NodeId to, std::string header, std::string bytes);
  void Disturb(const std::string& header);
  /// What is sent in the message's place.
  pbft::Message Twisted(const pbft::Envelope& envelope) const;
  bool Censors(const proven::Request& request) const;

  // founding.cc
  runtime::Task<void> FoundAndRun();
  runtime::Task<bool> AgreeOnKeys();

  runtime::Task<void> Run();
  void Begin();
  void Pump();
  void Deliver(const std::vector<pbft::Envelope>& messages);
  std::string Header() const;
  void NoteProven();
  void Accuse(const pbft::Contradiction& contradiction);
  bool IsBehind() const;
  bool HasNothingAfter(std::string_view number) const;
  /// Whether the client may not ask, as far as this replica knows.
  bool Denies(const proven::Request& request) const;
  Status CheckMayAsk(const proven::Request& request) const;
  pbft::Sequence executed() const { return core_ ? core_->executed() : found_.executed; }

  // succession.cc: another roster takes over
  runtime::Task<void> KeepRoster();
  runtime::Task<void> AskForKeys();
  std::optional<proven::Roster> Next() const;
  runtime::Task<void> HandOver();
  runtime::Task<void> CatchUp();
  runtime::Task<bool> LearnLineage();
  runtime::Task<bool> FollowOne(NodeId from);
  void Enter(proven::Lineage lineage, Proven state);
  void MakeOwnKey();
  std::vector<NodeId> Others() const;

  // gateway.cc
  runtime::Task<Result<unsigned>> TakeSession(Instant deadline);
  static runtime::Task<Result<proven::Answer>> Perform(std::shared_ptr<Replica> replica,
                                                       proven::Request request, Instant deadline);

  // state_copy.cc
  runtime::Task<void> FetchState(bool damaged);
  /// One that `lineage` has signed, after batch `since` or a later one.
  runtime::Task<Result<Proven>> FetchStateFrom(NodeId from, proven::Lineage lineage,
                                               pbft::Sequence since);
  runtime::Task<Status> SaveState(Proven state);
  runtime::Task<Status> TakeStateFrom(NodeId from, bool damaged);

  const Host host_;
  const std::string keyspace_;
  const ShardId shard_;
  Place place_;
  Found found_;  ///< once it runs, all but its memory and its state
  proven::Roster candidate_;
  security::SigningKey key_;  ///< the node's, or one that was made when this replica had forgotten

  proven::Ledger ledger_;
  std::map<pbft::Sequence, proven::State> states_;  ///< that may yet be signed
  std::optional<Proven> proven_;
  std::map<pbft::Sequence, Proven> served_;  ///< to replicas that copy them
  std::optional<proven::RosterKeys> keys_;
  std::string keyspace_id_;  ///< the lineage's, while there is a core
  std::optional<pbft::Pbft> core_;
  std::uint64_t cores_ = 0;      ///< that there have been: requests wait in one of them
  std::deque<Waiting> waiting_;  ///< for the journal
  Saved saved_;
  std::optional<Saved> collected_;
  Instant began_at_{};
  Behaviour behaviour_ = Behaviour::kHonest;
  mutable std::string censored_;
  std::deque<std::string> overheard_;
  bool fetching_ = false;
  bool late_ = false;  ///< another roster has taken over, and this replica has not followed
  bool stopped_ = false;

  std::map<NodeId, HeardKey> heard_;     ///< of those who are to join, or have another one
  std::map<NodeId, Instant> other_key_;  ///< who said so, and when
  std::optional<Instant> wanted_since_;  ///< in that view
  pbft::View wanted_in_;
  Instant errand_at_{};

  std::uint32_t sessions_ = 0;  ///< of this node as a client: a bit for each that is in use
  std::uint64_t number_ = 0;
  runtime::Notification work_;
  runtime::Notification progress_;
  runtime::Notification session_;
  runtime::Scope scope_;  // last: its tasks use everything above
};

}  // namespace coterie::node::bft
