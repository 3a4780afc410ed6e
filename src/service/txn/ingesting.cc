// Sending sorted blocks to their shards, and splitting shards ahead of them
// (model/ranges/README.md, "Ingestion").

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "clock/wall_interval.h"
#include "coterie/control.pb.h"
#include "node/control/borders.h"
#include "resilience/backoff.h"
#include "runtime/at_once.h"
#include "service/txn/session.h"
#include "service/txn/transactions.h"
#include "txn/sorted_block.h"

namespace coterie::node {

using runtime::Task;

namespace {

/// A block waits for those before it in the log, each of which is written as a file.
constexpr Duration kBlockAnswerWithin = 3s;
/// A new shard is empty until its blocks come, and must not be merged meanwhile.
constexpr std::uint64_t kKeptForLoadMs = std::uint64_t{10} * 60 * 1000;

bool EndsIngestion(ErrorCode code) {
  return code == ErrorCode::kDiskFull || code == ErrorCode::kQuota ||
         code == ErrorCode::kTooLarge || code == ErrorCode::kClockTooFarAhead ||
         code == ErrorCode::kMalformed;
}

}  // namespace

/// Sends some blocks at once, each until its shards have stored or refused all of its parts.
class BlockSender {
 public:
  BlockSender(Transactions& owner, std::string keyspace, Instant deadline)
      : owner_(owner), keyspace_(std::move(keyspace)), deadline_(deadline) {}

  /// Error: kMalformed.
  Status Add(std::string block) {
    COT_ASSIGN(Part part, PartOf(std::move(block), /*in_doubt=*/false));
    const txn::Span& span = part.summary.span;
    if (parts_.empty() || span.begin() < span_.begin()) span_.set_begin(span.begin());
    if (span.end() > span_.end()) span_.set_end(span.end());
    keys_ += part.summary.keys;
    parts_.push_back(std::move(part));
    return Ok();
  }
  /// Of all blocks.
  const txn::Span& span() const { return span_; }
  std::size_t keys() const { return keys_; }
  /// The latest time at which a part was stored.
  std::uint64_t at() const { return at_; }

  /// Returns the refused parts. `first_shard` tells the keyspace from a later one of its name.
  /// `intent`: as txn::Ingest has it.
  Task<Result<std::vector<std::string>>> Send(ShardId first_shard,
                                              std::optional<txn::Intent> intent) {
    first_shard_ = first_shard;
    intent_ = std::move(intent);
    const auto send = [this](std::size_t n) { return SendAndNote(std::move(parts_[n])); };
    co_await runtime::ForEachAtOnce(&world().executor(), parts_.size(), parts_.size(), &send);
    if (error_) co_return std::unexpected(*error_);
    co_return std::move(refused_);
  }

 private:
  struct Part {
    std::string block;
    txn::BlockSummary summary;
    bool in_doubt = false;  ///< an attempt has had no answer, and may still arrive
  };

  runtime::World& world() { return owner_.host_.world; }

  static Result<Part> PartOf(std::string block, bool in_doubt) {
    std::optional<txn::BlockSummary> summary = txn::Summarize(block);
    if (!summary) return Fail(ErrorCode::kMalformed, "a sorted block");
    return Part{std::move(block), std::move(*summary), in_doubt};
  }

  Task<void> SendAndNote(Part whole) {
    Status sent = co_await SendInOrder(std::move(whole));
    if (!sent && !error_) error_ = std::move(sent.error());
  }

  Task<Status> SendInOrder(Part whole) {
    std::deque<Part> left;
    left.push_back(std::move(whole));
    for (resilience::Backoff backoff(resilience::kRoutingRetry); !left.empty() && !error_;) {
      COT_CO_ASSIGN(const auto routes, owner_.RoutesOf(keyspace_));
      if (routes->first_shard() != first_shard_) {
        co_return Fail(ErrorCode::kNoKeyspace, keyspace_);
      }
      const txn::Span span = left.front().summary.span;
      const std::string border = routes->EndOf(span.begin());
      if (!border.empty() && border < span.end()) {
        auto [before, after] = txn::DivideBlock(left.front().block, border);
        const bool in_doubt = left.front().in_doubt;
        COT_CO_ASSIGN(left.front(), PartOf(std::move(after), in_doubt));
        COT_CO_ASSIGN(Part first, PartOf(std::move(before), in_doubt));
        left.push_front(std::move(first));
      }
      COT_CO_ASSIGN(const bool settled, co_await Try(routes->ShardOf(span.begin()), &left.front()));
      if (settled) {
        left.pop_front();
        backoff.Reset();
        continue;
      }
      const Instant next = world().Now() + backoff.Next();
      if (next >= deadline_) {
        co_return FailUnknown(ErrorCode::kTimedOut, "a shard has not stored a sorted block");
      }
      co_await runtime::SleepUntil(world().executor(), next);
    }
    co_return Ok();
  }

  /// False: it is to be sent again.
  Task<Result<bool>> Try(ShardId shard, Part* part) {
    txn::Request request;
    txn::Ingest& ingest = *request.mutable_ingest();
    ingest.set_block(part->block);
    *ingest.mutable_span() = part->summary.span;
    if (intent_) *ingest.mutable_intent() = *intent_;
    const Instant until = std::min(deadline_, world().Now() + kBlockAnswerWithin);
    const Result<txn::Reply> reply = co_await owner_.AskLeader(shard, std::move(request), until);
    if (!reply) {
      if (EndsIngestion(reply.error().code)) co_return std::unexpected(reply.error());
      part->in_doubt = part->in_doubt || reply.error().outcome != Outcome::kNotApplied;
      co_return false;
    }
    if (reply->result() == txn::Reply::DONE) {
      at_ = std::max(at_, reply->at());
      co_return true;
    }
    if (reply->result() != txn::Reply::CHANGED) co_return false;
    // The lost attempt could still leave intents, even after a rollback to a savepoint.
    if (intent_ && part->in_doubt) co_return Fail(ErrorCode::kContended);
    refused_.push_back(std::move(part->block));
    co_return true;
  }

  Transactions& owner_;
  const std::string keyspace_;
  const Instant deadline_;
  std::vector<Part> parts_;
  txn::Span span_;
  std::size_t keys_ = 0;
  ShardId first_shard_;
  std::optional<txn::Intent> intent_;
  std::uint64_t at_ = 0;
  std::vector<std::string> refused_;
  std::optional<Error> error_;
};

Task<Result<std::vector<std::string>>> Transactions::Ingest(std::string keyspace,
                                                            std::vector<std::string> blocks,
                                                            Instant deadline) {
  COT_CO_ASSIGN(const RoutesPtr routes, RoutesOf(keyspace));
  BlockSender sender(*this, std::move(keyspace), deadline);
  for (std::string& block : blocks) COT_CO_TRY(sender.Add(std::move(block)));
  co_return co_await sender.Send(routes->first_shard(), std::nullopt);
}

Task<Result<std::vector<std::string>>> Session::Ingest(std::vector<std::string> blocks) {
  COT_CO_TRY(Usable());
  if (blocks.empty()) co_return blocks;
  BlockSender sender(owner_, keyspace_, deadline_);
  for (std::string& block : blocks) COT_CO_TRY(sender.Add(std::move(block)));
  txn::Intent intent = core_.BeginIngest(sender.span(), sender.keys(), owner_.Tick());
  if (!std::exchange(beats_, true)) scope_.Spawn(BeatLoop());
  // Until each block has its answer, nobody knows what a commit would include. This also holds if
  // the caller goes away.
  failed_ = true;
  auto refused = co_await sender.Send(core_.routes().first_shard(), std::move(intent));
  if (!refused) {
    core_.Abandon();
    Dispatch();
    refused.error().outcome = Outcome::kNotApplied;
    co_return refused;
  }
  failed_ = false;
  core_.OnIngested(sender.at());
  COT_CO_TRY(Usable());
  co_return refused;
}

Task<Result<std::uint64_t>> Transactions::SplitBytesOf(std::string keyspace, Instant deadline) {
  txn::Request request;
  request.mutable_tell()->set_keyspace(std::move(keyspace));
  COT_CO_ASSIGN(const txn::Reply told,
                co_await host_.shards.Call(ShardId(), std::move(request), {.deadline = deadline}));
  co_return SplitBytesInCluster(told.limits().split_bytes(), host_.control.map()->nodes.size());
}

Task<Status> Transactions::SplitBeforeLoad(std::string keyspace, std::string at, Instant deadline) {
  control::Command command;
  control::ChangeBorder& change = *command.mutable_change_border();
  change.set_keyspace(std::move(keyspace));
  change.set_at(std::move(at));
  change.set_kept_until_ms(clock::MiddleMs(host_.world.WallNow()) + kKeptForLoadMs);
  txn::Request request;
  request.mutable_change()->set_command(command.SerializeAsString());
  COT_CO_TRY(co_await host_.shards.Call(ShardId(), std::move(request), {.deadline = deadline}));
  co_return Ok();
}

}  // namespace coterie::node
