#include "service/redis/forwarded_jobs.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "base/coding.h"
#include "service/redis/long_exec.h"
#include "service/redis/transaction_state.h"

namespace coterie::redis::ordered {
namespace {

enum ForwardedFlag : std::uint16_t {
  kFlagExec = 1,
  kFlagGuardsKeys = 2,
  kFlagAwaited = 4,
  kFlagResp3 = 8,
  kFlagScriptRead = 16,
  kFlagNoTouch = 32,
  kFlagAcquiresKey = 64,
  kFlagReleasesKey = 128,
  kFlagClaimant = 256,
};
constexpr char kRepliesMark = '=';
constexpr std::uint64_t kForwardedTimeoutMsMax = 86'400'000;

void PutOrigin(std::string& out, const JobOrigin& origin) {
  for (const std::uint64_t number :
       {std::uint64_t{origin.node.value}, origin.client, origin.request, origin.index}) {
    PutVarint(out, number);
  }
}

std::optional<JobOrigin> GetOrigin(std::string_view& in) {
  const auto node = GetVarint(in);
  const auto client = GetVarint(in);
  const auto request = GetVarint(in);
  const auto index = GetVarint(in);
  if (!node || !client || !request || !index) return std::nullopt;
  return JobOrigin{.node = NodeId(*node), .client = *client, .request = *request, .index = *index};
}

void PutJobHead(std::string& out, const Job& job, Instant now) {
  PutVarint(out, (job.exec ? kFlagExec : 0) | (job.guards_keys ? kFlagGuardsKeys : 0) |
                     (job.awaited ? kFlagAwaited : 0) | (job.protocol == 3 ? kFlagResp3 : 0) |
                     (job.script_read ? kFlagScriptRead : 0) |
                     (job.accesses.no_touch ? kFlagNoTouch : 0) |
                     (job.hold == KeyHold::kAcquire ? kFlagAcquiresKey : 0) |
                     (job.hold == KeyHold::kRelease ? kFlagReleasesKey : 0) |
                     (job.claimant.id != 0 ? kFlagClaimant : 0));
  PutVarint(out, std::max(job.deadline - now, Duration::zero()) / Duration(1ms));
  if (job.claimant.id == 0) return;
  PutVarint(out, job.claimant.id);
  PutVarint(out, job.claimant.losses);
}

std::optional<Job> GetForwardedJob(std::string_view& in, Instant now) {
  const auto flags = GetVarint(in);
  const auto timeout_ms = GetVarint(in);
  Job job;
  if (flags && (*flags & kFlagClaimant) != 0) {
    const auto id = GetVarint(in);
    const auto losses = GetVarint(in);
    if (!id || !losses) return std::nullopt;
    job.claimant = {.id = *id, .losses = *losses};
  }
  const auto commands = GetLengthPrefixed(in);
  if (!flags || !timeout_ms || !commands || !DecodeExec(*commands, job)) return std::nullopt;
  job.exec = (*flags & kFlagExec) != 0;
  if (!job.exec && job.commands.size() != 1) return std::nullopt;
  job.protocol = (*flags & kFlagResp3) != 0 ? 3 : 2;
  job.deadline = now + std::chrono::milliseconds(std::min(*timeout_ms, kForwardedTimeoutMsMax));
  job.accesses.no_touch = (*flags & kFlagNoTouch) != 0;
  if ((*flags & kFlagAcquiresKey) != 0) job.hold = KeyHold::kAcquire;
  if ((*flags & kFlagReleasesKey) != 0) job.hold = KeyHold::kRelease;
  job.guards_keys = (*flags & kFlagGuardsKeys) != 0;
  if ((*flags & kFlagScriptRead) != 0) job.script_read = std::make_shared<bool>(true);
  if (!job.exec) {
    const QueuedCommand& only = job.commands.front();
    if (!only.command->AcceptsWords(only.words.size())) return std::nullopt;
    if ((*flags & kFlagAwaited) != 0) job.awaited = AwaitedBy(*only.command, only.words);
  }
  return job;
}

/// How EncodeExec begins for one command without watched keys.
constexpr std::string_view kOnePlainCommand("\0\1", 2);

/// A pipeline travels as a job for each command, which any leader can decode.
void PutPipeline(std::string& out, const Job& job, Instant now) {
  std::string head;
  PutJobHead(head, job, now);
  std::string command;
  for (std::size_t i = job.first_command; i < job.pipeline->size(); ++i) {
    const Words words = job.pipeline->words(i);
    command = kOnePlainCommand;
    PutVarint(command, words.size());
    for (const std::string_view word : words) PutLengthPrefixed(command, word);
    out += head;
    PutLengthPrefixed(out, command);
  }
}

/// False: `in` is not one plain command.
bool GetPlainCommand(std::string_view in, std::vector<std::string_view>& words) {
  if (!in.starts_with(kOnePlainCommand)) return false;
  in.remove_prefix(kOnePlainCommand.size());
  const auto count = GetVarint(in);
  words.clear();
  while (!in.empty()) {
    const auto word = GetLengthPrefixed(in);
    if (!word) return false;
    words.push_back(*word);
  }
  return !words.empty() && count == words.size();
}

void PutReceiptItem(std::string& out, const JobOrigin& origin, std::string_view reply) {
  PutOrigin(out, origin);
  PutLengthPrefixed(out, reply.size() <= kReceiptReplyBytesMax ? reply : std::string_view());
}

}  // namespace

std::string EncodeForwardedJobs(const JobOrigin& origin, std::string_view key,
                                std::span<const std::string> scripts, std::span<const Job> jobs,
                                Instant now) {
  std::string out;
  PutOrigin(out, origin);
  PutVarint(out, origin.term.value);
  PutLengthPrefixed(out, key);
  PutVarint(out, scripts.size());
  for (const std::string& text : scripts) PutLengthPrefixed(out, text);
  for (const Job& job : jobs) {
    if (job.pipeline) {
      PutPipeline(out, job, now);
      continue;
    }
    PutJobHead(out, job, now);
    PutLengthPrefixed(out, EncodeExec(job.commands, job.watched));
  }
  return out;
}

runtime::Task<std::string> EncodeForwardedLongExec(runtime::World* world, JobOrigin origin,
                                                   std::string key,
                                                   std::vector<std::string> scripts,
                                                   const Job* job) {
  std::string out = EncodeForwardedJobs(origin, key, scripts, {}, world->Now());
  PutJobHead(out, *job, world->Now());
  const std::string commands = co_await EncodeLongExec(world, job);
  PutLengthPrefixed(out, commands);
  co_return out;
}

std::optional<ForwardedJobs> DecodeForwardedJobs(std::string_view bytes, Instant now) {
  auto origin = GetOrigin(bytes);
  const auto term = GetVarint(bytes);
  const auto key = GetLengthPrefixed(bytes);
  const auto scripts = GetVarint(bytes);
  if (!origin || !term || *term == 0 || !key || !scripts) return std::nullopt;
  origin->term = Term(*term);
  ForwardedJobs request{.key = std::string(*key)};
  for (std::uint64_t i = 0; i < *scripts; ++i) {
    const auto text = GetLengthPrefixed(bytes);
    if (!text) return std::nullopt;
    request.scripts.emplace_back(*text);
  }
  while (!bytes.empty()) {
    auto job = GetForwardedJob(bytes, now);
    if (!job) return std::nullopt;
    origin->index = request.jobs.size();
    job->origin = origin;
    request.jobs.push_back(std::move(*job));
  }
  if (request.jobs.empty()) return std::nullopt;
  return request;
}

std::optional<Job> DecodeForwardedPipeline(std::string_view bytes, Instant now,
                                           const std::shared_ptr<Pipeline>& pipeline) {
  auto origin = GetOrigin(bytes);
  const auto term = GetVarint(bytes);
  const auto key = GetLengthPrefixed(bytes);
  if (!origin || !term || *term == 0 || !key || GetVarint(bytes) != 0U) return std::nullopt;
  origin->term = Term(*term);
  std::string_view first = bytes;
  const auto flags = GetVarint(first);
  const auto timeout_ms = GetVarint(first);
  constexpr std::uint64_t kPlainFlags = kFlagResp3 | kFlagNoTouch;
  if (!flags || !timeout_ms || (*flags & ~kPlainFlags) != 0) return std::nullopt;
  const std::string_view head = bytes.substr(0, bytes.size() - first.size());
  std::vector<std::string_view> words;
  while (bytes.starts_with(head)) {
    bytes.remove_prefix(head.size());
    const auto encoded = GetLengthPrefixed(bytes);
    if (!encoded || !GetPlainCommand(*encoded, words)) return std::nullopt;
    const Command* const command = FindCommand(words.front());
    // OBJECT first collects the accesses of all replicas.
    if (command == nullptr || command->first <= 0 || command->id == CommandId::kObject ||
        (command->flags & kBlocking) != 0 || HandlerOf(command->id) == nullptr ||
        !command->AcceptsWords(words.size())) {
      return std::nullopt;
    }
    pipeline->Add(*command, words);
  }
  if (!bytes.empty()) return std::nullopt;
  return Job{
      .protocol = (*flags & kFlagResp3) != 0 ? 3 : 2,
      .deadline = now + std::chrono::milliseconds(std::min(*timeout_ms, kForwardedTimeoutMsMax)),
      .origin = origin,
      .accesses = {.no_touch = (*flags & kFlagNoTouch) != 0},
      .pipeline = pipeline};
}

std::string EncodeForwardedReplies(const ForwardedReplies& replies) {
  std::string out(1, kRepliesMark);
  PutVarint(out, static_cast<std::uint64_t>(replies.revision));
  for (const ForwardedReplies::Item& item : replies.items) {
    PutVarint(out, item.script_read ? 1 : 0);
    PutLengthPrefixed(out, item.reply);
  }
  return out;
}

std::optional<ForwardedReplies> DecodeForwardedReplies(std::string_view bytes) {
  if (!bytes.starts_with(kRepliesMark)) return std::nullopt;
  bytes.remove_prefix(1);
  const auto revision = GetVarint(bytes);
  if (!revision) return std::nullopt;
  ForwardedReplies replies{.revision = static_cast<kv::Revision>(*revision)};
  while (!bytes.empty()) {
    const auto script_read = GetVarint(bytes);
    const auto reply = GetLengthPrefixed(bytes);
    if (!script_read || !reply) return std::nullopt;
    replies.items.push_back({std::string(*reply), *script_read != 0});
  }
  return replies;
}

std::string EncodeReceipt(std::span<const Job* const> jobs, std::span<const std::string> replies) {
  const std::optional<JobOrigin>& first = jobs.front()->origin;
  bool one_client = true;
  std::string items;
  for (std::size_t i = 0; i < replies.size(); ++i) {
    const std::optional<JobOrigin>& origin = jobs[i]->origin;
    one_client = one_client && first && origin && origin->node == first->node &&
                 origin->client == first->client;
    if (!origin || replies[i] == kJobNotRun) continue;
    const Pipeline* const pipeline = jobs[i]->pipeline.get();
    if (pipeline == nullptr) {
      PutReceiptItem(items, *origin, replies[i]);
      continue;
    }
    JobOrigin each = *origin;
    for (each.index = jobs[i]->first_command; each.index < pipeline->answered(); ++each.index) {
      PutReceiptItem(items, each, pipeline->reply(each.index));
    }
  }
  if (!items.empty()) items.insert(items.begin(), one_client ? '\1' : '\0');
  return items;
}

std::string EncodeReceiptInDoubt(const Job& job) {
  if (!job.origin) return "";
  std::string out(1, '\0');
  PutOrigin(out, *job.origin);
  PutLengthPrefixed(out, "");
  return out;
}

// A term that is set already is that of the state which was read, and so no later than the job's.
kv::CommandOptions OptionsFor(kv::CommandOptions options, const Job& job,
                              std::string_view receipt) {
  if (job.origin && options.term == Term()) options.term = job.origin->term;
  options.receipt = receipt;
  return options;
}

std::optional<Receipt> DecodeReceipt(std::string_view bytes) {
  const auto one_client = GetVarint(bytes);
  if (!one_client) return std::nullopt;
  Receipt receipt{.one_client = *one_client != 0};
  while (!bytes.empty()) {
    const auto origin = GetOrigin(bytes);
    const auto reply = GetLengthPrefixed(bytes);
    if (!origin || !reply) return std::nullopt;
    receipt.items.push_back({*origin, *reply});
  }
  return receipt;
}

}  // namespace coterie::redis::ordered
