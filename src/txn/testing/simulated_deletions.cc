// Clients of SimulatedRanges move amounts between keys. Some move all that a span holds, and delete
// the span. The sum of all keys stays 0, whatever commits.
#include <fmt/format.h>

#include <utility>

#include "base/assert.h"
#include "coterie/pushdown.pb.h"
#include "txn/testing/simulated_ranges.h"

namespace coterie::txn::testing {

struct SimulatedRanges::Transfer {
  enum class Kind : std::uint8_t { kAudit, kBetweenKeys, kFromSpan } kind{};
  std::string target{};
  Span source{};
  std::int64_t target_amount = 0;
  clock::HybridTime read_at{};
  std::map<std::string, std::string> found{};  // in the source
};

namespace {

std::int64_t SumOfAmounts(const std::map<std::string, std::string>& amounts) {
  std::int64_t sum = 0;
  for (const auto& [key, amount] : amounts) sum += amount.empty() ? 0 : std::stoll(amount);
  return sum;
}

void SetAmount(Transaction& transaction, const std::string& key, std::int64_t amount) {
  const Status set =
      amount == 0 ? transaction.Remove(key) : transaction.Put(key, std::to_string(amount));
  COT_ASSERT(set.has_value());
}

/// `step` runs when the transaction has done what it was asked for, unless that has ended it.
template <class Client>
void ThenIfOpen(Client& running, std::function<void()> step) {
  running.next = [&running, step = std::move(step)] {
    if (running.transaction.fate() == Fate::kOpen) step();
  };
}

/// Writes a key that it has read at `read_at` as a large UPDATE does: after its statement has taken
/// a new time, so that only the page's time is checked. `end` commits.
template <class Client>
void SetUnderPageLock(Client& running, const Span& key, std::int64_t amount,
                      clock::HybridTime read_at, std::function<void()> end) {
  pushdown::Program program;
  program.set_keys(true);
  running.transaction.Read(
      {.begin = key.begin(),
       .end = key.end(),
       .program = std::make_shared<const std::string>(program.SerializeAsString()),
       .lock = LockMode::kExclusive});
  ThenIfOpen(running,
             [&transaction = running.transaction, key, amount, read_at, end = std::move(end)] {
               if (transaction.at() == read_at && transaction.UsePageLock(key.begin()))
                 transaction.BeginStatement();
               SetAmount(transaction, key.begin(), amount);
               end();
             });
}

}  // namespace

std::string SimulatedRanges::CheckSum(const std::map<std::string, std::string>& amounts) {
  const std::int64_t sum = SumOfAmounts(amounts);
  return sum == 0 ? "" : fmt::format("the keys add up to {}", sum);
}

void SimulatedRanges::BeginTransfer(std::size_t client) {
  using Kind = Transfer::Kind;
  const auto transfer = std::make_shared<Transfer>();
  const std::uint64_t choice = random_.Below(10);
  transfer->kind = choice < 3 ? Kind::kAudit : choice < 8 ? Kind::kBetweenKeys : Kind::kFromSpan;
  const std::uint64_t first = transfer->kind == Kind::kAudit ? 0 : random_.Below(kKeys);
  const std::uint64_t keys = transfer->kind == Kind::kAudit ? kKeys
                             : transfer->kind == Kind::kBetweenKeys
                                 ? 1
                                 : 1 + random_.Below(kKeys - first);
  transfer->source.set_begin(KeyAt(first));
  transfer->source.set_end(KeyAt(first + keys));
  const std::uint64_t apart = transfer->kind == Kind::kBetweenKeys ? 1 : 0;
  transfer->target = KeyAt((first + apart + random_.Below(kKeys - apart)) % kKeys);

  const std::size_t node = random_.Below(nodes_.size());
  Id id = NewId(node);
  options_.coordinator = node + 1;
  const std::uint64_t number = id.number();
  auto running = std::make_shared<Running>(
      Running{.transaction = Transaction(std::move(id), routes_, options_),
              .record = {.process = client, .steps = {}}});
  running_[number] = running;
  running->client = client;
  running->node = node;
  running->in_steps = true;
  running->transaction.Read({.begin = transfer->target, .end = transfer->target + '\0'});
  ThenIfOpen(*running, [this, &own = *running, transfer] {
    const ScanPage page = own.transaction.TakePage();
    if (!page.items.empty()) transfer->target_amount = std::stoll(page.items.front().value());
    transfer->read_at = own.transaction.at();
    ScanForTransfer(own, transfer,
                    {.begin = transfer->source.begin(),
                     .end = transfer->source.end(),
                     .limit = static_cast<std::uint32_t>(random_.Below(3)),
                     .reverse = random_.Chance(0.3)});
  });
  Start(std::move(running));
}

void SimulatedRanges::ScanForTransfer(Running& running, const TransferPtr& transfer,
                                      ScanPart part) {
  running.transaction.Read(part);
  ThenIfOpen(running, [this, &running, transfer, part = std::move(part)] {
    const ScanPage page = running.transaction.TakePage();
    for (const Item& item : page.items) transfer->found[item.key()] = item.value();
    if (page.next.empty()) return MoveAmounts(running, transfer);
    ScanPart rest = part;
    (rest.reverse ? rest.end : rest.begin) = page.next;
    ScanForTransfer(running, transfer, std::move(rest));
  });
}

void SimulatedRanges::MoveAmounts(Running& running, const TransferPtr& transfer) {
  using Kind = Transfer::Kind;
  Transaction& transaction = running.transaction;
  const bool is_of_one_time =
      options_.isolation != Isolation::kReadCommitted || transaction.at() == transfer->read_at;
  if (is_of_one_time && transfer->kind == Kind::kFromSpan)
    return DeleteForTransfer(running, transfer);
  if (is_of_one_time && transfer->kind == Kind::kAudit && too_long_.empty())
    too_long_ = CheckSum(transfer->found);
  if (transfer->kind == Kind::kBetweenKeys) {
    const std::int64_t amount = random_.Between(1, 1'000'000);
    const std::int64_t left = SumOfAmounts(transfer->found) - amount;
    SetAmount(transaction, transfer->target, transfer->target_amount + amount);
    if (is_of_one_time && options_.isolation == Isolation::kReadCommitted) {
      return SetUnderPageLock(running, transfer->source, left, transfer->read_at,
                              [this, &running] { running.transaction.Commit(Tick(running.node)); });
    }
    SetAmount(transaction, transfer->source.begin(), left);
  }
  transaction.Commit(Tick(running.node));
}

void SimulatedRanges::DeleteForTransfer(Running& running, const TransferPtr& transfer) {
  Transaction& transaction = running.transaction;
  const std::uint64_t savepoint = transaction.Mark();
  transaction.DeleteSpans({transfer->source}, Tick(running.node));
  ThenIfOpen(running, [this, &running, &transaction, transfer, savepoint] {
    if (!transaction.has_deleted_spans() || random_.Chance(0.2)) {
      transaction.UndoSpanDeletions(savepoint);
      return ThenIfOpen(running,
                        [this, &running] { running.transaction.Commit(Tick(running.node)); });
    }
    const bool inside =
        transfer->target >= transfer->source.begin() && transfer->target < transfer->source.end();
    SetAmount(transaction, transfer->target,
              SumOfAmounts(transfer->found) + (inside ? 0 : transfer->target_amount));
    transaction.Commit(Tick(running.node));
    running.next = [this, &transaction] {
      if (transaction.fate() == Fate::kCommitted) ++deleted_spans_;
    };
  });
}

}  // namespace coterie::txn::testing
