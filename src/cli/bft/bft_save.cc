// All that a pbft keyspace holds, into a file and back. No backup has it: its nodes may not read it
// by themselves, its clients may.
#include "cli/bft/bft_save.h"

#include <fmt/format.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "client/process.h"
#include "model/proven/reads.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

using proven::Op;
using proven::Step;

using Items = std::map<std::string, std::string>;

/// Of the steps that are written together.
constexpr std::size_t kBytesTogether = proven::kValueBytesMax / 2;

std::unexpected<Error> Malformed() {
  return Fail(ErrorCode::kMalformed, "The node's response is malformed.");
}

Result<proven::Changes> ChangesAfter(const BftOptions& options, const std::string& after) {
  COT_ASSIGN(const ProofFile read, AskFor(options, Op::kFollow, after));
  auto changes = proven::DecodeChanges(read.answer.result.value_or(""));
  if (!changes) return Malformed();
  return std::move(*changes);
}

/// Each page is of a moment of its own: `items` may have a later change without an earlier one.
Status ReadPages(const BftOptions& options, Items& items) {
  std::string from;
  for (bool more = true; more;) {
    COT_ASSIGN(const ProofFile read, AskFor(options, Op::kRange, from, ""));
    auto page = proven::DecodeListing(read.answer.result.value_or(""));
    if (!page || (page->more && page->items.empty())) return Malformed();
    more = page->more;
    if (more) from = page->items.back().first + '\0';
    for (auto& [key, value] : page->items) items.insert_or_assign(key, std::move(value));
  }
  return Ok();
}

/// The keyspace after its change `*number`: the pages, and over them all that was changed since
/// before the first one. Errors: those of asking; kContended: it changes faster than it is read.
Result<Items> ReadAll(const BftOptions& options, std::uint64_t* number) {
  COT_ASSIGN(const proven::Changes begun, ChangesAfter(options, ""));
  *number = begun.last;
  Items items;
  COT_TRY(ReadPages(options, items));
  for (;;) {
    COT_ASSIGN(const proven::Changes changes, ChangesAfter(options, std::to_string(*number)));
    if (changes.first > *number + 1) {
      return Fail(
          ErrorCode::kContended,
          "The keyspace changed faster than its change history is kept. Retry the command.");
    }
    for (const proven::Moment& moment : changes.moments) {
      *number = moment.number;
      for (const proven::Change& change : moment.changes) {
        if (change.value) items.insert_or_assign(change.key, *change.value);
        if (!change.value) items.erase(change.key);
      }
    }
    if (changes.moments.empty() || *number >= changes.last) return items;
  }
}

int Save(const BftOptions& options) {
  if (ReadTextFile(options.value)) {
    return Complain(Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                          fmt::format("{} already exists. Choose another file.", options.value)});
  }
  std::uint64_t number = 0;
  const Result<Items> items = ReadAll(options, &number);
  if (!items) return Complain(items.error());
  Json list = Json::Array();
  for (const auto& [key, value] : *items) {
    Json item = Json::Object();
    item.Set("key", security::ToBase64(key)).Set("value", security::ToBase64(value));
    list.Push(std::move(item));
  }
  Json document = Json::Object();
  document.Set("keyspace", options.keyspace).Set("change", number).Set("items", std::move(list));
  const Status written = WriteTextFile(options.value, document.ToText() + "\n");
  if (!written) return Complain(written.error());
  fmt::print("{} keys, as of change {}.\n", items->size(), number);
  return kExitOk;
}

Result<std::vector<Step>> ReadSteps(const std::string& path) {
  COT_ASSIGN(const std::string text, ReadTextFile(path));
  const Json document = Json::Parse(text).value_or(Json());
  const auto other =
      Fail(ErrorCode::kMalformed, fmt::format("{} was not written by `coterie bft save`.", path));
  if (document["items"].IsNull()) return other;
  std::vector<Step> steps;
  for (const Json& item : document["items"].items()) {
    auto key = security::FromBase64(item["key"].Text());
    auto value = security::FromBase64(item["value"].Text());
    if (!key || !value) return other;
    steps.push_back({.kind = Step::Kind::kPut, .key = std::move(*key), .value = std::move(*value)});
  }
  return steps;
}

Status Write(const BftOptions& options, std::vector<Step>& steps) {
  if (steps.empty()) return Ok();
  const Result<ProofFile> done =
      steps.size() == 1
          ? AskFor(options, Op::kPut, steps.front().key, std::move(steps.front().value))
          : AskFor(options, Op::kTransact, "", proven::Encode(steps));
  steps.clear();
  return done ? Ok() : Status(std::unexpected(done.error()));
}

int Load(const BftOptions& options) {
  Result<std::vector<Step>> all = ReadSteps(options.value);
  if (!all) return Complain(all.error());
  std::vector<Step> together;
  std::size_t bytes = 0;
  Status done = Ok();
  for (Step& step : *all) {
    const std::size_t size = step.key.size() + step.value->size() + 16;
    if (together.size() == proven::kStepsMax || bytes + size > kBytesTogether) {
      done = Write(options, together);
      bytes = 0;
    }
    if (!done) return Complain(done.error());
    bytes += size;
    together.push_back(std::move(step));
  }
  done = Write(options, together);
  if (!done) return Complain(done.error());
  fmt::print("Loaded {} keys into {}.\n", all->size(), options.keyspace);
  return kExitOk;
}

}  // namespace

void AddSaving(Command& parent, Run& run, const std::shared_ptr<BftOptions>& options) {
  AddAsking(parent, run, "save", "Save a consistent snapshot of all keys and values to a file.",
            Save, options)
      .AddOption("file", options->value, "file to create")
      ->Required();
  AddAsking(parent, run, "load", "Load a file written by `bft save`. Other keys are kept.", Load,
            options)
      .AddOption("file", options->value, "file written by `bft save`")
      ->Required();
}

}  // namespace coterie::cli
