// MONITOR, MEMORY, LATENCY and the harmless parts of DEBUG: what tools ask of a node.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "clock/wall_interval.h"
#include "door/redis/door_state.h"
#include "keyspace/redis_database.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

// Quoting blocks the reactor, so arguments are shortened once a line has the first of these sizes.
constexpr std::size_t kMonitoredLineBytes = std::size_t{4} << 20;
constexpr std::size_t kMonitoredArgumentBytesMin = 4096;

/// As MONITOR writes a word: in quotes, and what cannot be seen as an escape.
void AppendQuoted(std::string& out, std::string_view word) {
  constexpr std::string_view kPlain = "\\\"\n\r\t\a\b", kNamed = "\\\"nrtab";
  constexpr std::string_view kDigits = "0123456789abcdef";
  out += '"';
  for (std::size_t i = 0; i < word.size(); ++i) {
    if (i >= kMonitoredArgumentBytesMin && out.size() >= kMonitoredLineBytes) {
      out += fmt::format("... ({} more bytes)", word.size() - i);
      break;
    }
    const char c = word[i];
    if (c >= ' ' && c <= '~' && c != '\\' && c != '"') {
      out += c;
    } else if (const std::size_t named = kPlain.find(c); named != kPlain.npos) {
      out += {'\\', kNamed[named]};
    } else {
      const auto byte = static_cast<unsigned char>(c);
      out += {'\\', 'x', kDigits[byte / 16], kDigits[byte % 16]};
    }
  }
  out += '"';
}

/// What users should not see of each other, or what is about the node.
bool IsHidden(const Command& command) {
  switch (command.id) {
    case CommandId::kAcl:
    case CommandId::kAuth:
    case CommandId::kConfig:
    case CommandId::kHello:
      return true;
    default:
      return (command.flags & kAdmin) != 0;
  }
}

}  // namespace

void DoorState::TellMonitors(const redis::Connection& from, const Command& command, Words words) {
  if (IsHidden(command)) return;
  const std::int64_t us = clock::MiddleUs(world.DateNow());
  std::string line = fmt::format("+{}.{:06} [{} {}]", us / 1'000'000, us % 1'000'000,
                                 keyspace::SignedRedisDatabase(from.database), from.peer);
  for (const std::string_view word : words) {
    line += ' ';
    AppendQuoted(line, word);
  }
  line += "\r\n";
  const runtime::SharedMessage message = world.memory().messages().Share(std::move(line));
  for (const auto& [id, client] : connections)
    if (client->monitors && client != &from) client->PushBehind(message);
}

// -- MEMORY

namespace {

void MemoryStats(DoorState& door, Reply& reply) {
  const std::uint64_t used = MemoryOf(door);
  std::uint64_t buffers = 0, keys = 0;
  for (const auto& [id, client] : door.connections)
    buffers += client->input_capacity() + client->output_bytes();
  for (const auto& [name, count] : door.key_counts) keys += count.keys;
  const std::pair<std::string_view, std::uint64_t> numbers[] = {
      {"peak.allocated", door.memory_peak},
      {"total.allocated", used},
      {"replication.backlog", 0},
      {"clients.slaves", 0},
      {"clients.normal", buffers},
      {"aof.buffer", 0},
      {"overhead.total", buffers},
      {"keys.count", keys},
      {"keys.bytes-per-key", keys == 0 ? 0 : used / keys},
      {"dataset.bytes", used - std::min(used, buffers)}};
  reply.Map(std::size(numbers));
  for (const auto& [name, number] : numbers) {
    reply.Bulk(name);
    reply.Integer(static_cast<std::int64_t>(number));
  }
}

}  // namespace

void RunMemory(DoorState& door, Words words, Reply& reply) {
  if (IsWord(words[1], "stats")) return MemoryStats(door, reply);
  if (IsWord(words[1], "purge")) return reply.Ok();  // the allocator gives back by itself
  if (IsWord(words[1], "malloc-stats"))
    return reply.Verbatim(fmt::format("resident: {} bytes\n", MemoryOf(door)));
  if (IsWord(words[1], "doctor"))
    return reply.Verbatim(
        fmt::format("This node uses {} bytes, of what its setting `memory` lets it. Keys are on "
                    "disk, and those that are used in caches of a fixed size: `coterie status` "
                    "tells when something is wrong.\n",
                    MemoryOf(door)));
  reply.Error(
      "ERR MEMORY USAGE is not served here: a leaderless keyspace keeps a key's cells on disk, and "
      "in a cache that all keys share");
}

// -- LATENCY: what SLOWLOG notes, as Redis's latency monitor tells it

namespace {

using runtime::SlowOperation;

/// Commands that took as long as `latency-monitor-threshold` says, the oldest first; none if it is
/// 0.
std::vector<const SlowOperation*> Spikes(const DoorState& door) {
  const auto found = door.config.find("latency-monitor-threshold");
  const std::int64_t least =
      found == door.config.end() ? 0 : ParseInteger(found->second).value_or(0);
  std::vector<const SlowOperation*> spikes;
  if (least <= 0) return spikes;
  for (const SlowOperation& one : door.world.slow().kept()) {
    const bool slow = one.took >= std::chrono::milliseconds(least);
    if (one.door == "redis" && one.id >= door.latency_since && slow) spikes.push_back(&one);
  }
  return spikes;
}

std::int64_t MillisecondsOf(const SlowOperation& one) {
  return one.took / std::chrono::milliseconds(1);
}

void LatencyLatest(const std::vector<const SlowOperation*>& spikes, Reply& reply) {
  reply.Array(spikes.empty() ? 0 : 1);
  if (spikes.empty()) return;
  reply.Array(4);
  reply.Bulk("command");
  reply.Integer(spikes.back()->at_ms / 1000);
  reply.Integer(MillisecondsOf(*spikes.back()));
  reply.Integer(MillisecondsOf(**std::ranges::max_element(spikes, {}, &SlowOperation::took)));
}

void LatencyHistory(const std::vector<const SlowOperation*>& spikes, Reply& reply) {
  reply.Array(spikes.size());
  for (const SlowOperation* one : spikes) {
    reply.Array(2);
    reply.Integer(one->at_ms / 1000);
    reply.Integer(MillisecondsOf(*one));
  }
}

/// A bar for each, as long as it took in comparison.
std::string LatencyGraph(const std::vector<const SlowOperation*>& spikes) {
  constexpr std::int64_t kWidth = 60;
  const std::int64_t most = std::max<std::int64_t>(
      MillisecondsOf(**std::ranges::max_element(spikes, {}, &SlowOperation::took)), 1);
  std::string text = fmt::format("command - high {} ms\n", most);
  for (const SlowOperation* one : spikes) {
    const auto bar = static_cast<std::size_t>(MillisecondsOf(*one) * kWidth / most);
    text += fmt::format("{:>8} ms {}\n", MillisecondsOf(*one), std::string(bar, '#'));
  }
  return text;
}

void LatencyHistogram(const DoorState& door, Words names, Reply& reply) {
  std::vector<const Command*> commands;
  for (const Command& command : AllCommands()) {
    const bool asked = names.empty() || std::ranges::any_of(names, [&](std::string_view name) {
                         return IsWord(name, command.name);
                       });
    if (asked && door.records.DurationOf(command.id) != nullptr) commands.push_back(&command);
  }
  reply.Map(commands.size());
  for (const Command* command : commands) {
    const Histogram& took = *door.records.DurationOf(command->id);
    std::vector<std::pair<std::int64_t, std::uint64_t>> steps;  // up to so many us; so many calls
    std::uint64_t calls = 0;
    for (std::size_t i = 0; i <= Histogram::kBounds; ++i) {
      if (took.CountIn(i) == 0) continue;
      calls += took.CountIn(i);
      steps.emplace_back(Histogram::BoundOf(i) / std::chrono::microseconds(1), calls);
    }
    reply.Bulk(command->name);
    reply.Map(2);
    reply.Bulk("calls");
    reply.Integer(static_cast<std::int64_t>(calls));
    reply.Bulk("histogram_usec");
    reply.Map(steps.size());
    for (const auto& [bound, count] : steps) {
      reply.Integer(bound);
      reply.Integer(static_cast<std::int64_t>(count));
    }
  }
}

}  // namespace

void RunLatency(DoorState& door, Words words, Reply& reply) {
  if (IsWord(words[1], "histogram")) return LatencyHistogram(door, words.subspan(2), reply);
  const auto spikes = Spikes(door);
  if (IsWord(words[1], "latest")) return LatencyLatest(spikes, reply);
  if (IsWord(words[1], "doctor"))
    return reply.Verbatim(
        fmt::format("{} commands took as long as `latency-monitor-threshold` says (0: none is "
                    "noted). SLOWLOG GET names them, and the node's log what each waited for.\n",
                    spikes.size()));
  const bool known = words.size() == 2 || IsWord(words[2], "command");
  if (IsWord(words[1], "reset")) {
    const bool any = known && !spikes.empty();
    if (any) door.latency_since = spikes.back()->id + 1;
    return reply.Integer(any ? 1 : 0);
  }
  if (IsWord(words[1], "history"))
    return LatencyHistory(known ? spikes : std::vector<const SlowOperation*>(), reply);
  if (!known || spikes.empty())
    return reply.Error(fmt::format("ERR No samples available for event '{:.128}'", words[2]));
  reply.Verbatim(LatencyGraph(spikes));
}

// -- DEBUG

namespace {

/// DEBUG PROTOCOL: one value of each kind, for who writes a client.
bool Sample(std::string_view type, Reply& reply) {
  const bool newer = reply.protocol() == 3;
  const auto numbers = [&](bool pairs) {
    for (int i = 0; i < 3; ++i) {
      reply.Integer(i);
      if (pairs) reply.Boolean(i == 1);
    }
  };
  if (IsWord(type, "string")) return reply.Bulk("Hello World"), true;
  if (IsWord(type, "integer")) return reply.Integer(12345), true;
  if (IsWord(type, "double")) return reply.Double(3.141), true;
  if (IsWord(type, "null")) return reply.Null(), true;
  if (IsWord(type, "true")) return reply.Boolean(true), true;
  if (IsWord(type, "false")) return reply.Boolean(false), true;
  if (IsWord(type, "array")) return reply.Array(3), numbers(false), true;
  if (IsWord(type, "set")) return reply.Set(3), numbers(false), true;
  if (IsWord(type, "map")) return reply.Map(3), numbers(true), true;
  if (IsWord(type, "verbatim")) return reply.Verbatim("This is a verbatim\nstring"), true;
  constexpr std::string_view kBig = "1234567999999999999999999999999999999";
  if (IsWord(type, "bignum")) {
    newer ? static_cast<void>(reply.out().append("(").append(kBig).append("\r\n"))
          : reply.Bulk(kBig);
    return true;
  }
  if (IsWord(type, "attrib")) {
    if (newer) reply.out() += "|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n";
    return reply.Bulk("Some real reply following the attribute"), true;
  }
  if (IsWord(type, "push") && newer) {
    reply.Push(2);
    reply.Bulk("server-cpu-usage");
    reply.Integer(42);
    return true;
  }
  return false;
}

}  // namespace

void RunDebug(Words words, Reply& reply) {
  if (IsWord(words[1], "error") && words.size() == 3) return reply.Error(words[2]);
  if (IsWord(words[1], "sleep") && words.size() == 3) return reply.Ok();
  if (IsWord(words[1], "protocol") && words.size() == 3) {
    if (Sample(words[2], reply)) return;
    return reply.Error(
        "ERR Wrong protocol type name. Please use one of the following: "
        "string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false");
  }
  reply.Error(
      "ERR DEBUG command not allowed. This node serves DEBUG PROTOCOL, ERROR and SLEEP, which harm "
      "nobody.");
}

}  // namespace coterie::door::redis
