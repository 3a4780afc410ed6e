#include "door/kafka/transactions.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/coding.h"
#include "node/kind/stream_admin.h"
#include "resilience/backoff.h"
#include "runtime/sync.h"

namespace coterie::door::kafka {

using runtime::Task;
using State = Transaction::State;

namespace {

constexpr Duration kSweepPatience = 10s;
constexpr int kTries = 10;
/// Programs of Kafka Streams name their producers anew whenever they start.
constexpr std::int64_t kForgottenAfterMs = 7ll * 24 * 60 * 60 * 1000;

/// Whether that producer may act in the transaction's name.
KafkaError Check(const Transaction& transaction, node::Streams::Producer producer) {
  if (transaction.producer.id != producer.id) return KafkaError::kInvalidProducerIdMapping;
  return transaction.producer.epoch == producer.epoch ? KafkaError::kNone
                                                      : KafkaError::kProducerFenced;
}

/// The response when the previous transaction could not be finished. Only the coordinator can do
/// that, and after kConcurrentTransactions a producer retries on the same node.
KafkaError UnfinishedError(bool coordinates) {
  return coordinates ? KafkaError::kConcurrentTransactions : KafkaError::kNotCoordinator;
}

/// Tells a topic from earlier ones of its name. A pending offset has no time of commit yet, and
/// holds this in `committed_ms`. Earlier releases store 0 there, and ignore it.
std::int64_t IncarnationOf(const node::StreamInfo& topic) {
  const auto* const id = reinterpret_cast<const char*>(topic.id.data());
  return static_cast<std::int64_t>(LoadFixed64(id) ^ LoadFixed64(id + 8));
}

/// As in Kafka, deleting a topic also deletes the offsets that transactions have pending for it.
Task<Status> DropDeletedTopics(node::Streams* streams, node::Streams::Positions* pending,
                               Instant deadline) {
  const auto deleted = [streams](const auto& one) {
    const node::StreamInfo* const topic = streams->Find(one.first.stream);
    const std::int64_t incarnation = one.second.committed_ms;
    return topic == nullptr || (incarnation != 0 && incarnation != IncarnationOf(*topic));
  };
  if (std::ranges::none_of(*pending, deleted)) co_return Ok();
  COT_CO_TRY(co_await streams->CatchUp(deadline));  // this node may not know a new topic yet
  std::erase_if(*pending, deleted);
  co_return Ok();
}

/// As in Kafka, the offset that was sent last wins, in whatever order the transactions commit.
void AssignSequences(node::Streams::Positions& sent, const node::Streams::Positions& committed,
                     const OpenPositions& open) {
  for (auto& [partition, position] : sent) {
    const auto sequence_in = [&partition](const node::Streams::Positions& positions) {
      const auto found = positions.find(partition);
      return found == positions.end() ? 0 : found->second.sequence;
    };
    std::uint64_t last = sequence_in(committed);
    for (const auto& [producer, pending] : open) last = std::max(last, sequence_in(pending.second));
    position.sequence = last + 1;
  }
}

/// A removal leaves no stored sequence that could reject older offsets, so those that are pending
/// are dropped with it. Returns whether there were any.
bool DropSuperseded(const node::Streams::Positions& committed, OpenPositions& open) {
  const auto superseded = [&committed](const auto& one) {
    const auto found = committed.find(one.first);
    return found != committed.end() && found->second.offset < 0 &&
           found->second.sequence > one.second.sequence;
  };
  std::size_t dropped = 0;
  for (auto& [producer, pending] : open) dropped += std::erase_if(pending.second, superseded);
  return dropped > 0;
}

Task<KafkaError> DropSupersededInRow(node::Streams* streams, std::string name,
                                     const node::Streams::Positions* committed, Instant deadline) {
  for (int tries = 0; tries < kTries; ++tries) {
    const auto row = co_await streams->ReadGroup(name, deadline);
    if (!row) co_return CoordinatorErrorOf(row.error());
    auto open = DecodePositions(row->value);
    if (!open) break;
    if (!DropSuperseded(*committed, *open)) co_return KafkaError::kNone;
    const auto written =
        co_await streams->WriteGroup(name, {row->version, Encode(*open)}, deadline);
    if (written) co_return KafkaError::kNone;
    if (written.error().code != ErrorCode::kContended)
      co_return CoordinatorErrorOf(written.error());
  }
  co_return KafkaError::kCoordinatorNotAvailable;
}

/// Keeps an ID in a set until it is destroyed, so also if its task is cancelled.
class Membership {
 public:
  Membership(std::set<std::string>& set, const std::string& id)
      : set_(set), member_(set.insert(id).first) {}
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;
  ~Membership() { set_.erase(member_); }

 private:
  std::set<std::string>& set_;
  std::set<std::string>::iterator member_;
};

struct Ending {
  explicit Ending(runtime::Executor& executor) : all(executor) {}
  std::size_t left = 0;
  KafkaError error = KafkaError::kNone;
  runtime::Notification all;
};

Task<void> EndOn(node::Streams* streams, node::StreamPartition partition,
                 node::Streams::Producer producer, node::Streams::Decision decision,
                 Instant deadline, Ending* ending) {
  const Status ended =
      co_await streams->EndTransaction(std::move(partition), producer, decision, deadline);
  // A partition that is gone has nothing to end, and where a later epoch was it has ended.
  const bool done = ended || ended.error().code == ErrorCode::kNoStream ||
                    ended.error().code == ErrorCode::kProducerFenced;
  if (!done) ending->error = CoordinatorErrorOf(ended.error());
  if (--ending->left == 0) ending->all.NotifyAll();
}

}  // namespace

Transactions::Transactions(runtime::World& world, node::Streams& streams, NodeId self,
                           node::ReactorShare share)
    : world_(world), streams_(streams), self_(self), share_(share) {
  std::string subject = "kafka transactions";
  if (share_.index != 0) subject += " on reactor " + std::to_string(share_.index);
  scope_.Spawn(runtime::RunJob(
      &world, {.kind = runtime::JobKind::kExpiry, .subject = std::move(subject)},
      [this] { return Sweep(); }, kSweep));
}

// ---- rows

Task<Transactions::Answer<Transactions::Row>> Transactions::Read(std::string id, Instant deadline) {
  Row row{.id = std::move(id)};
  auto read = co_await streams_.ReadGroup(RowOfTransaction(row.id), deadline);
  if (!read) co_return std::unexpected(CoordinatorErrorOf(read.error()));
  row.version = read->version;
  if (read->version == 0) co_return row;
  auto transaction = Transaction::Decode(read->value);
  if (!transaction) co_return std::unexpected(KafkaError::kCoordinatorNotAvailable);
  row.transaction = std::move(*transaction);
  co_return row;
}

bool Transactions::Coordinates(const std::string& id) const {
  return streams_.PlaceOfGroup(RowOfTransaction(id)).leader == self_;
}

Task<KafkaError> Transactions::Write(Row* row, Instant deadline) {
  if (!Coordinates(row->id)) co_return KafkaError::kNotCoordinator;
  const auto version = co_await streams_.WriteGroup(
      RowOfTransaction(row->id), {row->version, row->transaction.Encode()}, deadline);
  if (version) {
    row->version = *version;
    co_return KafkaError::kNone;
  }
  // Another request for the same id was faster: the client asks again.
  co_return version.error().code == ErrorCode::kContended ? KafkaError::kConcurrentTransactions
                                                          : CoordinatorErrorOf(version.error());
}

// ---- ends

/// The row has not changed since it was decided: its version says which decision this is.
Task<KafkaError> Transactions::EndOnPartitions(const Row* row, Instant deadline) {
  Ending ending(world_.executor());
  runtime::Scope scope;  // destroyed before what its tasks write to
  const Transaction& transaction = row->transaction;
  const node::Streams::Decision decision{row->version, transaction.commits()};
  ending.left = transaction.partitions.size();
  for (const node::StreamPartition& partition : transaction.partitions)
    scope.Spawn(EndOn(&streams_, partition, transaction.producer, decision, deadline, &ending));
  while (ending.left > 0) co_await ending.all.Wait();
  co_return ending.error;
}

// If two ran at once, the slower could commit its positions after those of the next transaction.
Task<KafkaError> Transactions::Finish(Row* row, Instant deadline) {
  if (finishing_.contains(row->id)) co_return KafkaError::kConcurrentTransactions;
  const Membership finishing(finishing_, row->id);
  const KafkaError error = co_await FinishOnce(row, deadline);
  if (error != KafkaError::kNone && !retrying_.contains(row->id))
    scope_.Spawn(RetryFinish(row->id));
  co_return error;
}

// Consumers of committed records wait meanwhile, and the producer may never send another request.
Task<void> Transactions::RetryFinish(std::string id) {
  const Membership retrying(retrying_, id);
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (const Instant until = world_.Now() + kSweep; world_.Now() < until;) {
    co_await runtime::Sleep(world_.executor(), backoff.Next());
    const Instant deadline = world_.Now() + kSweepPatience;
    auto row = co_await Read(id, deadline);
    if (!row) continue;
    if (!row->transaction.decided()) break;
    const KafkaError error = co_await Finish(&*row, deadline);
    const NodeId coordinator = streams_.PlaceOfGroup(RowOfTransaction(id)).leader;
    if (error == KafkaError::kNone || (coordinator != self_ && coordinator != NodeId())) break;
  }
}

Task<KafkaError> Transactions::FinishOnce(Row* row, Instant deadline) {
  Transaction& transaction = row->transaction;
  KafkaError error = co_await EndOnPartitions(row, deadline);
  for (const std::string& group : transaction.groups) {
    if (error != KafkaError::kNone) break;
    error = co_await Release(group, row, deadline);
  }
  if (error != KafkaError::kNone) co_return error;
  transaction.state = transaction.commits() ? State::kCommitted : State::kAborted;
  transaction.partitions.clear();
  transaction.groups.clear();
  co_return co_await Write(row, deadline);
}

/// `by`: the producer with a new epoch, by which partitions know that the old one is over.
Task<KafkaError> Transactions::Abort(Row* row, Producer by, Instant deadline) {
  row->transaction.state = State::kAborting;
  if (by.id == row->transaction.producer.id) row->transaction.producer = by;
  const KafkaError decided = co_await Write(row, deadline);
  if (decided != KafkaError::kNone) co_return decided;
  co_return co_await Finish(row, deadline);
}

// ---- what producers ask

Task<Transactions::Answer<Transactions::Producer>> Transactions::Begin(std::string id,
                                                                       std::int32_t timeout_ms,
                                                                       Producer before,
                                                                       Instant deadline) {
  auto row = co_await Read(id, deadline);
  if (!row) co_return std::unexpected(row.error());
  Transaction& transaction = row->transaction;
  const bool known = row->version != 0 && before.id >= 0;
  const bool repeats = before.id == transaction.producer.id && before.epoch == transaction.replaced;
  if (known && !repeats && Check(transaction, before) != KafkaError::kNone)
    co_return std::unexpected(KafkaError::kProducerFenced);
  // A copy of the request that comes late must not fence the epoch that its retry got.
  if (known && repeats && transaction.state == State::kNone) co_return transaction.producer;
  transaction.replaced = before.epoch;
  KafkaError error = KafkaError::kNone;
  if (transaction.decided()) error = co_await Finish(&*row, deadline);
  if (error != KafkaError::kNone) co_return std::unexpected(UnfinishedError(Coordinates(id)));
  const auto producer = co_await streams_.NewProducer(id, deadline);
  if (!producer) co_return std::unexpected(CoordinatorErrorOf(producer.error()));
  if (transaction.state == State::kOngoing) error = co_await Abort(&*row, *producer, deadline);
  if (error != KafkaError::kNone) co_return std::unexpected(UnfinishedError(Coordinates(id)));
  transaction = {.producer = *producer,
                 .replaced = before.epoch,
                 .timeout_ms = timeout_ms,
                 .began_ms = NowMs()};
  error = co_await Write(&*row, deadline);
  if (error != KafkaError::kNone) co_return std::unexpected(error);
  co_return *producer;
}

Task<KafkaError> Transactions::Add(std::string id, Producer producer,
                                   std::set<node::StreamPartition> partitions,
                                   std::set<std::string> groups, std::uint64_t connection,
                                   Instant deadline) {
  auto row = co_await Read(id, deadline);
  if (!row) co_return row.error();
  Transaction& transaction = row->transaction;
  KafkaError error = Check(transaction, producer);
  if (error != KafkaError::kNone) co_return error;
  if (transaction.decided()) error = co_await Finish(&*row, deadline);
  if (error != KafkaError::kNone) co_return UnfinishedError(Coordinates(id));
  const std::size_t before = transaction.partitions.size() + transaction.groups.size();
  transaction.partitions.merge(partitions);
  transaction.groups.merge(groups);
  const bool begins = transaction.state != State::kOngoing;
  if (begins) {
    transaction.state = State::kOngoing;
    transaction.began_ms = NowMs();
    transaction.replaced = -1;  // whoever begins one has heard of its epoch
  }
  if (begins || transaction.partitions.size() + transaction.groups.size() > before)
    error = co_await Write(&*row, deadline);
  if (error == KafkaError::kNone) connections_[id] = std::max(connections_[id], connection);
  co_return error;
}

Task<KafkaError> Transactions::End(std::string id, Producer producer, Verdict verdict,
                                   std::uint64_t connection, Instant deadline) {
  const bool commit = verdict == Verdict::kCommit;
  auto row = co_await Read(id, deadline);
  if (!row) co_return row.error();
  Transaction& transaction = row->transaction;
  const KafkaError refused = Check(transaction, producer);
  if (refused != KafkaError::kNone) co_return refused;
  const auto newest = connections_.find(id);
  if (newest != connections_.end() && connection < newest->second)
    co_return KafkaError::kInvalidTxnState;
  if (transaction.state == State::kOngoing) {
    transaction.state = commit ? State::kCommitting : State::kAborting;
    const KafkaError decided = co_await Write(&*row, deadline);
    if (decided != KafkaError::kNone) co_return decided;
  } else if (transaction.commits() != commit && verdict != Verdict::kAbortUncommitted) {
    co_return KafkaError::kInvalidTxnState;
  }
  if (transaction.decided() && co_await Finish(&*row, deadline) != KafkaError::kNone) {
    // The next coordinator would find it only in its sweep, unless the producer asks it. So the
    // producer gets no response for as long as it can wait.
    resilience::Backoff backoff(resilience::kRoutingRetry);
    while ((finishing_.contains(id) || retrying_.contains(id)) && Coordinates(id) &&
           world_.Now() < deadline) {
      co_await runtime::Sleep(world_.executor(), backoff.Next());
    }
    if (!Coordinates(id)) co_return KafkaError::kNotCoordinator;
  }
  // Its retry may have been faster, and the next transaction be under way.
  const auto last = connections_.find(id);
  if (last != connections_.end() && last->second <= connection) connections_.erase(last);
  co_return KafkaError::kNone;
}

Task<Transactions::Answer<Transaction>> Transactions::Find(std::string id, Instant deadline) {
  auto row = co_await Read(std::move(id), deadline);
  if (!row) co_return std::unexpected(row.error());
  if (row->version == 0) co_return std::unexpected(KafkaError::kInvalidTxnState);
  co_return std::move(row->transaction);
}

// ---- positions

Task<KafkaError> Transactions::Keep(std::string group, Producer producer,
                                    node::Streams::Positions positions, Instant deadline) {
  for (auto& [partition, position] : positions) {
    const node::StreamInfo* const topic = streams_.Find(partition.stream);
    if (topic == nullptr) co_return KafkaError::kUnknownTopicOrPartition;
    position.committed_ms = IncarnationOf(*topic);
    position.sequence = 0;
  }
  const std::string name = RowOfPositions(group);
  for (int tries = 0; tries < kTries; ++tries) {
    const auto row = co_await streams_.ReadGroup(name, deadline);
    if (!row) co_return CoordinatorErrorOf(row.error());
    auto open = DecodePositions(row->value);
    if (!open) co_return KafkaError::kCoordinatorNotAvailable;
    // An offset leaves the row only after its commit, so reading in this order misses none.
    const auto committed = co_await streams_.PositionsOf(group, deadline);
    if (!committed) co_return CoordinatorErrorOf(committed.error());
    AssignSequences(positions, *committed, *open);
    auto& [epoch, kept] = (*open)[producer.id];
    if (epoch != producer.epoch) kept.clear();
    epoch = producer.epoch;
    for (const auto& [partition, position] : positions) kept[partition] = position;
    const auto written =
        co_await streams_.WriteGroup(name, {row->version, Encode(*open)}, deadline);
    if (written) co_return KafkaError::kNone;
    if (written.error().code != ErrorCode::kContended)
      co_return CoordinatorErrorOf(written.error());
  }
  // Java's producers give up for good at kConcurrentTransactions: here it tells them nothing.
  co_return KafkaError::kCoordinatorNotAvailable;
}

/// First the positions, then the row that says that they are undecided. Their sequences keep a
/// repeated or delayed commit from undoing a later one.
Task<KafkaError> Transactions::Release(std::string group, const Row* decided, Instant deadline) {
  const Producer producer = decided->transaction.producer;
  const std::string name = RowOfPositions(group);
  for (int tries = 0; tries < kTries; ++tries) {
    const auto row = co_await streams_.ReadGroup(name, deadline);
    if (!row) co_return CoordinatorErrorOf(row.error());
    auto open = DecodePositions(row->value);
    if (!open) co_return KafkaError::kCoordinatorNotAvailable;
    const auto kept = open->find(producer.id);
    if (kept == open->end()) co_return KafkaError::kNone;
    // If the decision was carried out meanwhile, these are the positions of the next transaction.
    const auto current = co_await Read(decided->id, deadline);
    if (!current) co_return current.error();
    if (current->version != decided->version) co_return KafkaError::kConcurrentTransactions;
    if (!Coordinates(decided->id)) co_return KafkaError::kNotCoordinator;
    auto [epoch, offsets] = std::move(kept->second);
    open->erase(kept);
    const bool commits = decided->transaction.commits() && epoch == producer.epoch;
    if (commits) DropSuperseded(offsets, *open);
    if (commits && tries == 0) {
      // Nothing may suspend between this and the commit, which looks the topics up by name.
      const Status dropped = co_await DropDeletedTopics(&streams_, &offsets, deadline);
      if (!dropped) co_return CoordinatorErrorOf(dropped.error());
      const Status committed =
          co_await streams_.CommitPositions(group, std::move(offsets), deadline);
      if (!committed) co_return CoordinatorErrorOf(committed.error());
    }
    const auto written =
        co_await streams_.WriteGroup(name, {row->version, Encode(*open)}, deadline);
    if (written) co_return KafkaError::kNone;
    if (written.error().code != ErrorCode::kContended)
      co_return CoordinatorErrorOf(written.error());
  }
  co_return KafkaError::kConcurrentTransactions;
}

Task<Transactions::Answer<std::set<node::StreamPartition>>> PendingPartitions(
    node::Streams* streams, std::string group, Instant deadline) {
  const auto row = co_await streams->ReadGroup(RowOfPositions(group), deadline);
  if (!row) co_return std::unexpected(CoordinatorErrorOf(row.error()));
  auto open = DecodePositions(row->value);
  if (!open) co_return std::unexpected(KafkaError::kCoordinatorNotAvailable);
  std::set<node::StreamPartition> partitions;
  for (auto& [producer, pending] : *open) {
    const Status dropped = co_await DropDeletedTopics(streams, &pending.second, deadline);
    if (!dropped) co_return std::unexpected(CoordinatorErrorOf(dropped.error()));
    for (const auto& [partition, position] : pending.second) partitions.insert(partition);
  }
  co_return partitions;
}

Task<KafkaError> CommitOffsets(node::Streams* streams, std::string group,
                               node::Streams::Positions offsets, Instant deadline) {
  if (std::ranges::any_of(offsets, [](const auto& one) { return one.second.offset < 0; })) {
    const KafkaError error =
        co_await DropSupersededInRow(streams, RowOfPositions(group), &offsets, deadline);
    if (error != KafkaError::kNone) co_return error;
  }
  const Status committed =
      co_await streams->CommitPositions(std::move(group), std::move(offsets), deadline);
  co_return committed ? KafkaError::kNone : CoordinatorErrorOf(committed.error());
}

// ---- what is left behind

Task<Result<runtime::JobStep>> Transactions::Sweep() {
  if (unswept_.empty()) {
    COT_CO_ASSIGN(const auto rows, co_await streams_.Groups(world_.Now() + kSweepPatience));
    for (const std::string& row : rows) {
      const auto id = TransactionOf(row);
      if (id && share_.Owns(*id)) unswept_.emplace_back(*id);
    }
  }
  runtime::JobProgress progress;
  if (!unswept_.empty()) {
    co_await SweepOne(unswept_.front());
    unswept_.pop_front();
    progress = {.backlog = unswept_.size(),
                .position = std::to_string(unswept_.size()) + " IDs left"};
  }
  if (unswept_.empty()) co_return runtime::JobStep::IdleFor(kSweep);
  co_return runtime::JobStep::Continue(std::move(progress));
}

Task<void> Transactions::SweepOne(std::string id) {
  const Instant deadline = world_.Now() + kSweepPatience;
  auto row = co_await Read(id, deadline);
  if (!row) co_return;
  const Transaction& transaction = row->transaction;
  if (transaction.decided()) {
    co_await Finish(&*row, deadline);
  } else if (transaction.state == State::kOngoing &&
             transaction.began_ms + transaction.timeout_ms < NowMs()) {
    const auto producer = co_await streams_.NewProducer(id, deadline);
    if (producer) co_await Abort(&*row, *producer, deadline);
  } else if (transaction.state != State::kOngoing && transaction.began_ms != 0 &&
             transaction.began_ms + kForgottenAfterMs < NowMs()) {
    connections_.erase(id);
    const auto removed =
        co_await streams_.WriteGroup(RowOfTransaction(id), {row->version, ""}, deadline);
    if (node::PartitionAdmin* const admin = streams_.partition_admin(); removed && admin != nullptr)
      (void)co_await admin->ForgetProducerName(id, transaction.producer, deadline);
  }
}

}  // namespace coterie::door::kafka
