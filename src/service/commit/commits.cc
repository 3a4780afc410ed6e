#include "service/commit/commits.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "clock/wall_interval.h"
#include "keyspace/traits.h"
#include "net/http_url.h"

namespace coterie::node {

using commit::Record;
using keyspace::Model;
using runtime::Task;

namespace {

constexpr std::size_t kAskAtMax = 3;

std::unexpected<Error> Bad(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

/// What was asked for, not what has become of it.
bool IsSameRequest(const Record& a, const Record& b) {
  if (a.protocol() != b.protocol() || a.operations() != b.operations()) return false;
  return std::ranges::equal(a.participants(), b.participants(), [](const auto& x, const auto& y) {
    return x.url() == y.url() && x.payload() == y.payload();
  });
}

}  // namespace

Status CheckTransactionId(std::string_view id) {
  const auto good = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.';
  };
  if (!id.empty() && id.size() <= CommitLimits::kIdBytesMax && std::ranges::all_of(id, good)) {
    return Ok();
  }
  return Bad(fmt::format("An id has 1 to {} letters, digits, '-', '_' and '.'.",
                         CommitLimits::kIdBytesMax));
}

Result<std::shared_ptr<CommitRecords>> Commits::RecordsOf(const std::string& name) const {
  const View view = host_.directory.Find(name);
  if (view.keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, name);
  const Model model = keyspace::TraitsOf(view.keyspace->promise).model;
  Ranges* const ranges = host_.directory.ranges();
  if (model == Model::kRanges && ranges != nullptr) return RecordsInRanges(*ranges, name);
  Registers* const registers = host_.directory.registers(name);
  if (model == Model::kRegisters && registers != nullptr) return RecordsInRegisters(*registers);
  return Fail(ErrorCode::kUnimplemented,
              "Keyspace '" + name +
                  "' keeps no records of transactions: one partitioned by range does, or a paxos "
                  "one.");
}

Result<std::shared_ptr<CommitRecords>> Commits::Check(const std::string& keyspace,
                                                      const Record& wanted,
                                                      Duration vote_within) const {
  COT_TRY(CheckTransactionId(wanted.id()));
  const int participants = wanted.participants_size();
  if (participants == 0 || participants > CommitLimits::kParticipantsMax) {
    return Bad(fmt::format("There must be 1 to {} participants.", CommitLimits::kParticipantsMax));
  }
  for (const commit::Participant& participant : wanted.participants()) {
    COT_TRY(net::ParseHttpUrl(participant.url()));
  }
  if (vote_within < 100ms || vote_within > CommitLimits::kVoteWithinMax) {
    return Bad("Votes are waited for between 100 ms and an hour.");
  }
  if (wanted.ByteSizeLong() > CommitLimits::kRecordBytesMax) {
    return Fail(ErrorCode::kTooLarge,
                fmt::format("A transaction's payloads and operations may have {} bytes together.",
                            CommitLimits::kRecordBytesMax));
  }
  const bool two_phase =
      wanted.protocol() == static_cast<std::uint32_t>(txn::CommitProtocol::kTwoPhase);
  const View view = host_.directory.Find(keyspace);
  const bool in_ranges = view.keyspace != nullptr &&
                         keyspace::TraitsOf(view.keyspace->promise).model == Model::kRanges;
  if (view.keyspace != nullptr && !wanted.operations().empty() && !(two_phase && in_ranges)) {
    return Bad(
        "Operations are done with 2pc, in a keyspace partitioned by range: elsewhere no one "
        "write decides.");
  }
  return RecordsOf(keyspace);
}

/// A record that has no run yet because its first coordinator has not heard that it is there.
struct Commits::Beginning {
  Beginning(std::multiset<Name>& all, const Name& name) : all_(all), place_(all.insert(name)) {}
  Beginning(const Beginning&) = delete;
  ~Beginning() { all_.erase(place_); }

 private:
  std::multiset<Name>& all_;
  const std::multiset<Name>::iterator place_;
};

/// This node's door first, then others'.
std::vector<std::string> Commits::AskAt(const std::string& keyspace, const std::string& id) const {
  const placement::ClusterMapPtr map = host_.directory.map();
  std::vector<std::string> urls;
  for (const auto& [node, info] : map->nodes) {
    const auto admin = info.addresses.find("admin");
    if (admin == info.addresses.end() || admin->second.empty()) continue;
    urls.push_back(fmt::format("http{}://{}/keyspaces/{}/transactions/{}",
                               host_.credentials == nullptr ? "" : "s", admin->second, keyspace,
                               id));
    if (node == host_.directory.self()) std::rotate(urls.begin(), urls.end() - 1, urls.end());
  }
  if (urls.size() > kAskAtMax) urls.resize(kAskAtMax);
  return urls;
}

std::shared_ptr<CommitRun> Commits::Run(const std::string& keyspace,
                                        std::shared_ptr<CommitRecords> records, Record record) {
  const Name name(keyspace, record.id());
  CommitRun::Host host{.world = host_.world,
                       .client = &client_,
                       .records = std::move(records),
                       .transaction = keyspace + "/" + record.id(),
                       .ask = AskAt(keyspace, record.id()),
                       .calls = calls_};
  const auto run = std::make_shared<CommitRun>(std::move(host), std::move(record));
  running_[name] = run;
  scope_.Spawn(DriveToEnd(name, run));
  return run;
}

Task<void> Commits::DriveToEnd(Name name, std::shared_ptr<CommitRun> run) {
  co_await run->Drive();
  running_.erase(name);
  if (run->Seen().ended_ms() == 0) look_soon_ = true;  // it may be this node's again
}

Task<Result<Record>> Commits::Begin(std::string keyspace, Record wanted, Duration vote_within,
                                    Instant deadline) {
  COT_CO_ASSIGN(auto records, Check(keyspace, wanted, vote_within));
  if (running_.size() >= CommitLimits::kRunningMax) {
    co_return Fail(ErrorCode::kOverloaded, "This node coordinates as many transactions as it may.");
  }
  const auto within_ms = std::chrono::duration_cast<std::chrono::milliseconds>(vote_within).count();
  wanted.set_begun_ms(clock::MiddleMs(host_.world.DateNow()));
  wanted.set_vote_until_ms(wanted.begun_ms() + static_cast<std::uint64_t>(within_ms));
  wanted.set_coordinator(host_.directory.self().value);
  wanted.set_ballot(1);
  const Name name(keyspace, wanted.id());
  const Beginning here(beginning_, name);
  auto begun = co_await records->Begin(wanted, deadline);
  if (!begun) {
    look_soon_ = true;  // it may be there
    co_return std::unexpected(std::move(begun.error()));
  }
  if (!IsSameRequest(begun->record, wanted)) {
    co_return Fail(ErrorCode::kTransactionExists, wanted.id());
  }
  const auto found = running_.find(name);
  std::shared_ptr<CommitRun> run = found == running_.end() ? nullptr : found->second;
  if (run == nullptr && !begun->created) co_return std::move(begun->record);
  if (run == nullptr) run = Run(keyspace, std::move(records), std::move(begun->record));
  while (!run->over() && !DecisionOf(run->Seen())) {
    const bool notified = co_await run->changed().WaitUntil(deadline);
    if (!notified) break;
  }
  co_return run->Seen();
}

Task<Result<Record>> Commits::Find(std::string keyspace, std::string id, Instant deadline) {
  const auto running = running_.find(Name(keyspace, id));
  if (running != running_.end()) co_return running->second->Seen();
  COT_CO_TRY(CheckTransactionId(id));
  COT_CO_ASSIGN(const auto records, RecordsOf(keyspace));
  auto found = co_await records->Find(std::move(id), deadline);
  co_return found;
}

Task<Result<std::vector<Record>>> Commits::List(std::string keyspace, bool ended, std::string after,
                                                Instant deadline) {
  COT_CO_ASSIGN(const auto records, RecordsOf(keyspace));
  auto listed = co_await records->List(ended, std::move(after), CommitLimits::kListedMax, deadline);
  co_return listed;
}

Task<Result<Record>> Commits::GiveUp(std::string keyspace, std::string id, Instant deadline) {
  COT_CO_TRY(CheckTransactionId(id));
  COT_CO_ASSIGN(const auto records, RecordsOf(keyspace));
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.DateNow());
  Record none;
  none.set_id(id);
  none.set_protocol(static_cast<std::uint32_t>(txn::CommitProtocol::kTwoPhase));
  none.add_chosen()->set_yes(false);
  none.set_reason("it was given up before it began.");
  none.set_begun_ms(now_ms);
  none.set_ended_ms(now_ms);
  COT_CO_TRY(co_await records->Begin(std::move(none), deadline));
  const auto end = [now_ms](Record& record) {
    if (!DecisionOf(record)) return false;
    record.set_ended_ms(now_ms);
    record.set_ballot(record.ballot() + 1);  // whoever coordinates it finds that it does not
    return true;
  };
  COT_CO_ASSIGN(Record record, co_await records->Change(std::move(id), end, deadline));
  if (record.ended_ms() == 0) {
    co_return Bad(
        "It is not decided yet; it will be when its votes are in, or their time is over.");
  }
  co_return std::move(record);
}

}  // namespace coterie::node
