#include "service/redis/transaction.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "model/redis/reply/text.h"
#include "service/redis/long_exec.h"
#include "service/redis/transaction_state.h"

namespace coterie::redis {

Transaction::Transaction() : state_(std::make_unique<State>()) {}
Transaction::~Transaction() = default;

bool Transaction::queueing() const { return state_->open; }
std::size_t Transaction::queued() const { return state_->queued.size(); }
void Transaction::OnRefused() { state_->aborted = state_->open; }
void Transaction::Reset() { state_->Close(); }

std::size_t Transaction::bytes() const {
  std::size_t bytes = state_->memory_bytes;
  for (const ordered::Watched& one : state_->watched) bytes += one.key.size();
  return bytes;
}

std::size_t Transaction::BytesOf(Words words) {
  std::size_t bytes = sizeof(ordered::QueuedCommand);
  for (const std::string_view word : words) bytes += sizeof(std::string) + word.size();
  return bytes;
}

std::string Transaction::Limits::ErrorText() const {
  return fmt::format("ERR a transaction may have {} commands and {} bytes", commands, bytes);
}

Transaction::Limits Transaction::LimitsOf(const Context& context) {
  const bool large = context.keyspace != nullptr && KindOf(context.keyspace->promise) == kKv;
  return large ? Limits{kLargeCommandsMax, kLargeBytesMax} : Limits{};
}

bool Transaction::State::Begin(const Context& context, Words words, Reply& reply) {
  switch (context.command->id) {
    case CommandId::kMulti:
      if (open) {
        reply.Error("ERR MULTI calls can not be nested");
      } else {
        open = true;
        reply.Ok();
      }
      return true;
    case CommandId::kDiscard:
      if (open) {
        Close();
        reply.Ok();
      } else {
        reply.Error("ERR DISCARD without MULTI");
      }
      return true;
    case CommandId::kExec:
      if (open) return false;
      reply.Error("ERR EXEC without MULTI");
      return true;
    case CommandId::kWatch:
      if (!open) return false;
      reply.Error("ERR WATCH inside MULTI is not allowed");
      return true;
    case CommandId::kUnwatch:
      if (open) break;
      watched.clear();
      reply.Ok();
      return true;
    default:
      if (!open) return false;
      break;
  }
  Queue(context, words, reply);
  return true;
}

void Transaction::State::Queue(const Context& context, Words words, Reply& reply) {
  std::size_t size = 0;
  for (const auto word : words) size += word.size();
  if (ordered::HandlerOf(context.command->id) == nullptr) {
    aborted = true;
    return reply.Error(
        fmt::format("ERR {} is not served inside MULTI", ToUpper(context.command->name)));
  }
  const Limits limits = LimitsOf(context);
  if (queued.size() >= limits.commands || bytes + size > limits.bytes) {
    aborted = true;
    return reply.Error(limits.ErrorText());
  }
  bytes += size;
  memory_bytes += BytesOf(words);
  queued.push_back({context.command, OwnedWords(words.begin(), words.end())});
  reply.Simple("QUEUED");
}

namespace ordered {
namespace {

constexpr std::size_t kVersionParts = 4;

constexpr Knob kEncodedInStep{"redis.encoded_commands", 10'000};

void PutWatched(std::string& out, const std::vector<Watched>& watched) {
  PutVarint(out, watched.size());
  for (const Watched& one : watched) {
    PutLengthPrefixed(out, one.key);
    PutLengthPrefixed(out, EncodeVersion(one.version));
  }
}

void PutCommand(std::string& out, const QueuedCommand& queued) {
  PutVarint(out, queued.words.size());
  for (const std::string& word : queued.words) PutLengthPrefixed(out, word);
}

bool DecodeCommand(std::string_view& bytes, Job& job) {
  const auto size = GetVarint(bytes);
  if (!size || *size == 0) return false;
  QueuedCommand queued;
  queued.words.reserve(std::min<std::uint64_t>(*size, bytes.size()));
  for (std::uint64_t i = 0; i < *size; ++i) {
    const auto word = GetLengthPrefixed(bytes);
    if (!word) return false;
    queued.words.emplace_back(*word);
  }
  queued.command = FindCommand(queued.words.front());
  if (queued.command == nullptr || HandlerOf(queued.command->id) == nullptr) return false;
  job.commands.push_back(std::move(queued));
  return true;
}

}  // namespace

std::string EncodeVersion(const Objects::Version& version) {
  std::string out;
  for (const std::int64_t part : {version.string, version.header, version.expiry}) {
    PutVarint(out, static_cast<std::uint64_t>(part));
  }
  PutVarint(out, version.exists ? 1 : 0);
  if (version.term != 0) PutVarint(out, version.term);
  return out;
}

std::optional<Objects::Version> DecodeVersion(std::string_view bytes) {
  std::int64_t parts[kVersionParts];
  for (std::int64_t& part : parts) {
    const auto number = GetVarint(bytes);
    if (!number) return std::nullopt;
    part = static_cast<std::int64_t>(*number);
  }
  return Objects::Version{parts[0], parts[1], parts[2], parts[3] != 0,
                          GetVarint(bytes).value_or(0)};
}

std::string EncodeExec(const std::vector<QueuedCommand>& commands,
                       const std::vector<Watched>& watched) {
  std::string out;
  PutWatched(out, watched);
  PutVarint(out, commands.size());
  for (const QueuedCommand& queued : commands) PutCommand(out, queued);
  return out;
}

bool IsLongExec(std::span<const Job> jobs) {
  return jobs.size() == 1 && jobs.front().commands.size() > kEncodedInStep.value();
}

runtime::Task<std::string> EncodeLongExec(runtime::World* world, const Job* job) {
  std::string out;
  PutWatched(out, job->watched);
  PutVarint(out, job->commands.size());
  for (std::size_t i = 0; i < job->commands.size(); ++i) {
    // A timer fires only after the sockets were looked at.
    if (i > 0 && i % kEncodedInStep.value() == 0) {
      co_await runtime::SleepUntil(world->executor(), world->Now());
    }
    PutCommand(out, job->commands[i]);
  }
  co_return out;
}

runtime::Task<bool> DecodeLongExec(runtime::World* world, std::string bytes, Job* job) {
  if (bytes.size() <= kDecodedInlineBytesMax.value()) co_return DecodeExec(bytes, *job);
  const Instant began = world->Now();
  const auto decoded = std::make_shared<std::optional<Job>>(std::in_place);
  std::function<void()> decode = [decoded, encoded = std::move(bytes)] {
    if (!DecodeExec(encoded, **decoded)) decoded->reset();
  };
  co_await world->Offload(std::move(decode));
  if (!decoded->has_value()) co_return false;
  job->commands = std::move((*decoded)->commands);
  job->watched = std::move((*decoded)->watched);
  job->exec = true;
  job->deadline += world->Now() - began;
  co_return true;
}

bool DecodeExec(std::string_view bytes, Job& job) {
  const auto watched = GetVarint(bytes);
  if (!watched) return false;
  for (std::uint64_t i = 0; i < *watched; ++i) {
    const auto key = GetLengthPrefixed(bytes);
    const auto encoded = key ? GetLengthPrefixed(bytes) : std::nullopt;
    const auto version = encoded ? DecodeVersion(*encoded) : std::nullopt;
    if (!version) return false;
    job.watched.push_back({std::string(*key), *version});
  }
  const auto commands = GetVarint(bytes);
  if (!commands) return false;
  for (std::uint64_t i = 0; i < *commands; ++i) {
    if (!DecodeCommand(bytes, job)) return false;
  }
  job.exec = true;
  return bytes.empty();
}

}  // namespace ordered
}  // namespace coterie::redis
