// What `coterie bft` does with several keys, or tells of a whole keyspace.
#include <fmt/format.h>

#include <cstdio>
#include <set>
#include <utility>

#include "base/coding.h"
#include "cli/bft/bft_asking.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "consensus/pbft/codec.h"
#include "consensus/pbft/text.h"
#include "model/proven/reads.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

using proven::Op;
using proven::Step;

/// "put alice 10": a value is all that follows the key. Error kInvalidArgument.
Result<Step> StepOf(const std::string& text) {
  std::string_view rest = text;
  const auto next = [&rest] {
    const std::size_t end = std::min(rest.find(' '), rest.size());
    const std::string word(rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
    return word;
  };
  const std::string verb = next();
  Step step{.key = next()};
  if (verb == "put" || !rest.empty()) step.value = rest;
  if (verb == "put") step.kind = Step::Kind::kPut;
  if (verb == "delete") step.kind = Step::Kind::kDelete;
  const bool known = verb == "put" || verb == "expect" || (verb == "delete" && !step.value);
  if (known && !step.key.empty()) return step;
  return Fail(
      ErrorCode::kInvalidArgument,
      fmt::format(
          "Invalid step '{}': expected 'expect K VALUE', 'expect K', 'put K VALUE' or 'delete K'.",
          text));
}

int Transact(const BftOptions& options) {
  std::vector<Step> steps;
  for (const std::string& text : options.steps) {
    Result<Step> step = StepOf(text);
    if (!step) return Complain(step.error());
    steps.push_back(std::move(*step));
  }
  if (steps.size() > proven::kStepsMax) {
    return Complain(Error{ErrorCode::kTooManyOperations, Outcome::kNotApplied,
                          "A transaction can have at most 64 steps."});
  }
  const Result<ProofFile> done = AskFor(options, Op::kTransact, "", proven::Encode(steps));
  if (done) return kExitOk;
  if (done.error().code != ErrorCode::kCancelled) return Complain(done.error());
  fmt::print(stderr, "{}\n", done.error().message);
  return kExitRefused;
}

int List(const BftOptions& options) {
  std::string from = options.key;
  for (bool more = true; more;) {
    const Result<ProofFile> read = AskFor(options, Op::kRange, from, options.end);
    if (!read) return Complain(read.error());
    const auto listing = proven::DecodeListing(read->answer.result.value_or(""));
    if (!listing) return Complain(Error{ErrorCode::kMalformed, Outcome::kNotApplied, {}});
    for (const auto& [key, value] : listing->items) fmt::print("{} {}\n", key, value);
    more = listing->more;
    if (more) from = listing->items.back().first + '\0';
  }
  return kExitOk;
}

/// Until it is ended, or has told --count changes.
int Follow(const BftOptions& options) {
  std::string after = options.value;
  for (std::uint64_t told = 0; options.count == 0 || told < options.count;) {
    const Result<ProofFile> read = AskFor(options, Op::kFollow, after);
    if (!read) return Complain(read.error());
    const auto changes = proven::DecodeChanges(read->answer.result.value_or(""));
    if (!changes) return Complain(Error{ErrorCode::kMalformed, Outcome::kNotApplied, {}});
    const bool gap = !after.empty() && std::stoull(after) + 1 < changes->first;
    if (gap) fmt::print(stderr, "Changes before {} are no longer retained.\n", changes->first);
    after = std::to_string(changes->last);
    for (const proven::Moment& moment : changes->moments) {
      after = std::to_string(moment.number);
      for (const proven::Change& change : moment.changes) {
        fmt::print("{} {} {}{}\n", moment.number, change.value ? "put" : "delete", change.key,
                   change.value ? " " + *change.value : "");
        ++told;
      }
    }
    std::fflush(stdout);
  }
  return kExitOk;
}

}  // namespace

/// Whoever reports them cannot make them up: both signatures are checked here.
int ShowEvidence(const BftOptions& options) {
  Result<BftClient> client = BftClient::Open(options.cluster, options.keys);
  if (!client) return Complain(client.error());
  const auto lineage = client->LineageOf(options.keyspace);
  if (!lineage) return Complain(lineage.error());
  const auto all = client->AskAll(options.keyspace);
  if (!all) return Complain(all.error());
  const proven::Roster& current = lineage->current();
  fmt::print("{} replicas, tolerating {} faulty; --replicas {}\n", current.keys.size(),
             current.group().faults(), Hex(current.Id()));
  std::set<std::string> shown;
  for (const BftClient::Told& told : *all) {
    fmt::print("{}: view {}, primary {}, {} batches\n", told.node, told.report["view"].Int(),
               told.report["primary"].Text(), told.report["executed"].Int());
    for (const Json& one : told.report["contradictions"].items()) {
      const std::string bytes = security::FromBase64(one.Text()).value_or("");
      const auto found = pbft::DecodeContradiction(bytes);
      for (const proven::Roster& roster : lineage->rosters()) {
        if (!found || !pbft::IsProven(roster.group(), proven::RosterKeys(roster), *found)) continue;
        const std::string line = fmt::format(
            "node {} equivocated: it signed both {} and {}", found->first.replica.value,
            pbft::ToText(found->first.statement), pbft::ToText(found->second.statement));
        if (shown.insert(line).second) fmt::print("{}\n", line);
      }
    }
  }
  if (shown.empty()) fmt::print("No replica has signed conflicting statements.\n");
  return kExitOk;
}

void AddSeveral(Command& parent, Run& run, const std::shared_ptr<BftOptions>& options) {
  Command& txn =
      AddAsking(parent, run, "txn", "Change several keys atomically.", Transact, options);
  txn.AddOption("steps", options->steps,
                "quoted steps: 'put K VALUE', 'delete K', 'expect K VALUE' (abort unless K has "
                "that value) or 'expect K' (abort if K exists)")
      ->Required();
  Command& list =
      AddAsking(parent, run, "list", "List keys and values in key order.", List, options);
  list.AddOption("--from", options->key, "first key (inclusive)");
  list.AddOption("--to", options->end, "end key (exclusive)");
  Command& follow = AddAsking(parent, run, "follow",
                              "Print changes in order as they are committed.", Follow, options);
  follow.AddOption("--after", options->value, "start after the change with this number")
      ->NonNegative();
  follow.AddOption("--count", options->count, "stop after this many changes");
}

}  // namespace coterie::cli
