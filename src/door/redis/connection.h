#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "door/common/input_buffer.h"
#include "door/redis/cluster_commands.h"
#include "door/redis/wire/namespace.h"
#include "door/redis/wire/request_parser.h"
#include "door/redis/write_epochs.h"
#include "net/stream_server.h"
#include "node/route/client_session.h"
#include "runtime/memory_budget.h"
#include "runtime/network.h"
#include "runtime/scope.h"
#include "runtime/send_queue.h"
#include "runtime/span.h"
#include "runtime/sync.h"
#include "service/redis/blocked_client.h"
#include "service/redis/executor.h"
#include "service/redis/pipeline.h"
#include "service/redis/transaction.h"

namespace coterie::door::redis {

class ConnectionUser;
struct DoorState;
class LaneCrossings;
struct Residence;
struct Traveller;
struct TrackingOptions;

/// One client: reads what came, begins every command of it in order, and writes their replies
/// together once each may go.
class Connection final : public net::StreamServer::Connection {
 public:
  Connection(DoorState& door, std::uint64_t id, std::unique_ptr<runtime::Stream> stream);
  ~Connection() override;
  Connection(const Connection&) = delete;

  runtime::Task<void> Run() override;
  void Drain() override;
  void Close() override;
  /// Ends it after what is in the output is written.
  void CloseAfterReply() { closing_ = true; }

  /// Writes a part of the reply of the command that is under way, and waits until the client has
  /// taken it. False: the connection is closed.
  runtime::Task<bool> SendAtOnce(std::string bytes);
  /// What REPLCONF has said.
  struct SyncOptions {
    bool takes_mark = false;  ///< a file may end with a mark, instead of beginning with its size
    bool only_file = false;
    bool only_functions = false;
  };
  SyncOptions sync;
  /// Queues a message that no command asked for; a client that does not take its messages is
  /// disconnected at push_bytes_max.
  void Push(const runtime::SharedMessage& message);
  /// As SendQueue::EndRun, for the messages that were pushed.
  void EndRunOfPushes();
  /// As Push, but behind the replies to the commands that are under way.
  /// A blocking command may never reply, so it holds back only a message about its `own_write`.
  void PushBehind(const runtime::SharedMessage& message, bool own_write = false);

  /// Follows the connection's database to the newest map; `context().keyspace` is null when no
  /// keyspace has that number.
  void RefreshKeyspace();
  /// False: no keyspace has that number, and nothing changed.
  bool SelectDatabase(std::uint32_t database);
  bool UseKeyspace(std::string_view name);
  /// Sets R and W of this connection, 0: the keyspace's own.
  void SetQuorums(std::uint32_t read, std::uint32_t write);
  /// Reads ask for this from now on. nullopt: as the keyspace's owner has said.
  void SetReadLevel(const std::optional<keyspace::ReadConsistency>& read);
  /// The client has chosen R: no level counts.
  void EndReadLevel();
  Context& context() { return context_; }
  ConnectionUser& user() { return *user_; }
  /// RESET: as it was when it connected.
  void Reset();
  /// Whether its command waits for keys to hold something.
  bool blocked() const { return blocked_.waits; }
  /// Ends that, with this error, or, "", as if its time were up.
  void Unblock(std::string error) { blocked_.End(std::move(error)); }
  /// After a change of users: ends a blocked command, or the connection if it gets messages, that
  /// its user may no longer have.
  void Reauthorize();
  bool subscribed() const {
    return !channels.empty() || !patterns.empty() || !shard_channels.empty();
  }
  /// Between MULTI and EXEC.
  bool queueing() const { return transaction_.queueing(); }
  std::size_t queued() const { return transaction_.queued() + locals_.size(); }
  std::size_t output_bytes() const {
    return sending_bytes_ + outbox_.size() + out_.size() + following_.size() + beside_output_;
  }
  std::size_t input_bytes() const { return input_.unread().size(); }
  std::size_t input_capacity() const { return input_.capacity() + beside_input_; }

  // A connection that lives on another lane than the first is there, too: away, but known
  // (migration.h).
  bool away() const { return stream_ == nullptr; }
  /// On which it is served at the moment.
  std::size_t lane() const;
  /// What can be told of it is as it is there by now.
  void HearOfIt();
  /// Of a command that it has sent there.
  Context ContextOf(const Command& command);
  const std::shared_ptr<node::ClientSession>& session() const { return session_; }
  // On that lane: before Run, and after it.
  void Arrive(Traveller traveller);
  Traveller GoBack();

  // What CLIENT tells and sets.
  enum class ReplyMode : std::uint8_t { kOn, kOff, kSkipNext, kSkip };
  const std::uint64_t id;
  const Instant since;
  const std::string peer;
  std::string name, library_name, library_version;
  Instant last_command_at;
  const Command* last_command = nullptr;
  ReplyMode reply_mode = ReplyMode::kOn;
  std::uint32_t database = 0;
  std::string keyspace_name;  ///< COTERIE USE; "": by database
  std::set<std::string, std::less<>> channels, patterns, shard_channels;
  std::unique_ptr<TrackingOptions> tracking;  ///< null: off
  bool monitors = false;                      ///< it is told of all commands
  ClusterClient cluster;

 private:
  /// A reply in out_ that waits: for its acknowledgement, or for how many took a message elsewhere.
  struct Held {
    std::size_t begin, end;
    const Command* command;
    node::WriteTicket ticket;
    bool published = false;  ///< the next of published_
    bool crossed = false;    ///< the next of crossings_
  };
  struct Published {
    std::string channel;
    bool shard;        ///< SPUBLISH
    std::size_t here;  ///< took it on this node
  };
  /// A command of the connection between MULTI and EXEC, and how many of the keyspace's were
  /// before.
  struct Local {
    std::size_t place;
    const Command* command;
    OwnedWords words;
  };
  enum class Stop : std::uint8_t { kInputEnd, kBound, kSuspended, kClosing, kPaused, kLeaving };

  /// Begins commands until there is a reason to stop.
  Stop RunBatch();
  Stop BeginAll();
  /// Tells the executor of the commands that came behind the present one; how many they are.
  std::size_t LookAhead(std::string_view input) const;
  /// Begins one; true: it must be Run.
  bool BeginOne(Words words);
  /// The door's own checks: false, and the error in `reply`, if the command is refused.
  bool Admits(const Command* row, Words words, Reply& reply);
  bool BeginOnKeyspace(const Command& row, Words words, Reply& reply);
  /// Writes MOVED if the command is for another node. Requires: cluster.redirected().
  bool Redirects(const Command& row, Words words, Reply& reply);
  void InvalidateIfFlushing(const Command& row);
  /// One of the connection's own; true: it must be Run.
  bool BeginOnDoor(const Command& row, Words words, Reply& reply);
  void BeginPublish(const Command& row, Words words, Reply& reply);
  /// Who runs one of the connection's own that must wait. Null: it is answered at once.
  Executor* ExecutorOfDoor(const Command& row, Words words);
  /// A line of HTTP came: whoever made a browser send it is not served.
  void EndHttp();
  /// The keyspace cannot run it. What follows a refused MULTI is not run either.
  void Refused(const Command& row);
  /// Whether a refused MULTI stops this one as well; then it is answered.
  bool Discards(const Command& row, Reply& reply);
  void EndTransaction();
  /// Queues a command of the connection between MULTI and EXEC.
  void QueueLocal(const Command& row, Words words, Reply& reply);
  /// The answer of EXEC with those of the connection's own commands in their places.
  runtime::Task<std::string> WithLocals(std::string exec, std::vector<Local> locals);
  /// Whether a command may begin while others wait: the executor says so.
  bool MayBeginBeside(Words words) const;
  /// Runs the commands that suspended.
  runtime::Task<void> RunSuspended();
  /// Runs those in suspended_.
  runtime::Task<void> RunRequests(runtime::Waits* waits, runtime::Span* span);
  /// Runs one that may wait for long: until it answers, or the client is gone.
  runtime::Task<std::string> RunWhileThere(runtime::Task<std::string> run);
  /// Keeps what the client sends meanwhile, and tells when it is gone.
  runtime::Task<void> ReadOn(bool* gone, runtime::Notification* changed);
  /// Applies CLIENT REPLY to the reply that begins at `begin` in out_.
  void FilterReply(std::size_t begin);
  /// Waits for every held reply, replacing those that failed, and begins to write all of out_; then
  /// waits while more is untaken than may be.
  runtime::Task<void> Settle();
  /// Waits until the client has taken more; false: it did not, and is disconnected.
  runtime::Task<bool> AwaitTaken();
  /// Whether the node has memory for another batch of replies beside those that are unread.
  bool HasRoomForReplies();
  /// Waits until it has, or until the client has read nearly all.
  runtime::Task<void> AwaitRoomForReplies();
  /// Without the bodies of shared messages, which count by themselves.
  std::size_t HeldOutputBytes() const;
  /// Makes sure that so many bytes beside HeldOutputBytes() are reserved. False: they are not.
  bool ReserveOutput(std::size_t more);
  /// Whether the client's limit and the budget allow it to queue `message`.
  bool HasRoomForPush(const runtime::SharedMessage& message);
  void AccountOutput();
  void ExpectReading();
  /// Replaces the reply to `command`, which begins at `begin` in `out`, with an error if it is too
  /// large, or if it is a read's and the node has no memory for it. `before`: bytes of this
  /// batch's earlier replies, including all of out_ if that is not `out`.
  void LimitReply(const Command& command, std::string& out, std::size_t begin, std::size_t before);
  /// Adds a reply from another lane to `settled`, within LimitReply.
  void AppendCrossed(const Command& command, std::string_view reply, std::string& settled);
  /// Takes what a client still sends after its last reply: it would not see that otherwise.
  runtime::Task<void> Linger();
  /// The same for the replies before those of suspended commands.
  runtime::Task<void> SettleEarlier();
  runtime::Task<void> Acknowledge();
  /// An error that is the reply of a held command: counted, with what else is wrong with the node.
  std::string Failed(const Command* command, std::string reply);
  runtime::Task<void> Flush();
  runtime::Task<void> FlushPushes();

  // connection_pipeline.cc. Suspended commands are either all in pipeline_ or all in suspended_.
  bool has_suspended() const { return !suspended_at_.empty(); }
  const Context& first_suspended() const {
    return pipeline_ != nullptr ? pipeline_->context : suspended_.front().context;
  }
  /// Adds the current command to suspended_.
  void Suspend(Executor* executor, Words words);
  /// For a command of OrderedCommands on a keyspace of kind kKv. False: it needs Executor::Begin.
  bool AddToPipeline(const Command& row, Words words);
  /// Moves the commands that have no reply to suspended_.
  void DissolvePipeline();
  /// Requires: the replies belong at the end of out_.
  runtime::Task<void> StartPipeline();
  /// Counts the replies, moves them to out_, and dissolves the pipeline.
  void FinishPipeline(Duration took, const runtime::Waits& waits, runtime::Span& span);

  // connection_input.cc
  /// Before a read, releases what the finished commands held. False: the request that is being
  /// received is large, and needs AdmitLargeRequest.
  bool SettleInput();
  /// After a read.
  void CountInput();
  /// Reserves for as much of the request as is known. False: it was skipped and refused.
  runtime::Task<bool> AdmitLargeRequest();
  runtime::Task<void> SkipRequest(Error why);
  void ExpectRequest(std::size_t bytes);
  std::size_t QueuedBytes() const;
  /// For a command between MULTI and EXEC. False, with the error in `reply`: there is no memory.
  bool ReserveQueued(const Command& row, Words words, Reply& reply);
  void ReleaseInputWhileBlocked();

  void AskFor(const std::optional<keyspace::ReadConsistency>& read);

  bool MayRunOnAnyLane(const Command& command);
  // On the first of several lanes:
  bool HasCellsOnOtherLanes(const placement::Keyspace& keyspace) const;

  /// All that came was begun.
  void NoteRead();
  /// Whether it is to go on on another one now.
  bool MayMigrate();
  /// Until it has to come back, with what it sent, or has ended: then it is closing.
  runtime::Task<void> LiveElsewhere();
  void EndElsewhere(bool drain);

  // On another:

  bool MustGoBack() const;
  void TellSighting();

  DoorState& door_;
  std::unique_ptr<runtime::Stream> stream_;
  RequestParser parser_;
  InputBuffer input_;
  // A connection that moves to another lane is another object there, with an account of that lane.
  runtime::MemoryAccount account_;
  runtime::Reservation input_memory_{account_};
  runtime::Reservation queue_memory_{account_};
  runtime::Reservation output_memory_{account_};
  std::optional<runtime::ClientWait> request_wait_;
  std::optional<runtime::ClientWait> reply_wait_;
  std::size_t admitted_bytes_ =
      0;  // of a large request, when request_wait_ began; 0: there is none
  std::size_t output_accounted_ = 0;
  Context context_;
  Transaction transaction_;
  const std::unique_ptr<ConnectionUser> user_;
  const std::shared_ptr<node::ClientSession> session_ = std::make_shared<node::ClientSession>();
  std::unique_ptr<LaneCrossings> crossings_;          // null: the node has one lane
  std::unique_ptr<Residence> residence_;              // null: it has, or this is not the first
  std::unique_ptr<Traveller> traveller_;              // null: it has, or this is the first
  std::size_t beside_input_ = 0, beside_output_ = 0;  // of buffers on another lane
  BlockedClient blocked_;
  WriteEpochs write_epochs_;
  const Command* begun_ = nullptr;  // the last that came; null: it is none
  std::vector<Local> locals_;
  std::size_t locals_bytes_ = 0;
  bool flush_queued_ = false;  // in the open transaction
  bool in_blocking_command_ = false;
  OwnedWords blocking_words_;  // of that command
  bool reads_chosen_ = false;  // by the client: a level, or R
  bool discarding_ = false;    // MULTI was refused, and neither EXEC nor DISCARD has come
  std::shared_ptr<const placement::Keyspace> adjusted_;  // with the connection's own R and W
  std::string out_;                                      // replies of the present batch
  runtime::SendQueue following_;  // messages after out_; no command begins while there are any
  std::vector<Held> held_;
  std::vector<Published> published_;
  std::string pushed_;    // while replies are left out: messages that came meanwhile
  std::string behind_;    // messages for behind the replies of what is under way
  bool running_ = false;  // commands that suspended, of which the replies will come soon
  std::shared_ptr<Pipeline> pipeline_;
  std::size_t mean_reply_bytes_ = 0;  // of the last pipeline
  std::vector<Request> suspended_;
  std::vector<std::size_t> suspended_at_;  // where in out_ their replies belong
  Executor* suspended_in_ = nullptr;
  Instant unsent_since_;       // when the oldest reply in out_ was begun
  runtime::SendQueue outbox_;  // may be written as it is
  std::size_t sending_bytes_ = 0;
  std::size_t sending_buffer_bytes_ = 0;  // held until all of it is written
  bool writing_ = false;
  bool reading_ = false;  // nothing is under way: it may be ended
  bool closing_ = false;
  bool leaving_ = false;    // for the first lane
  bool lingering_ = false;  // the client may be in the middle of sending
  bool filtering_ = false;  // a command is being begun whose reply is left out
  bool beginning_ = false;  // a command is being begun
  bool push_scheduled_ = false;
  runtime::Notification written_;
  runtime::Scope writers_;  // last: its tasks use everything above
};

}  // namespace coterie::door::redis
