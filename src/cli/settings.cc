#include "cli/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <span>

#include "cli/items.h"
#include "cli/keyspace_text.h"
#include "node/host/memory.h"
#include "node/settings/tunables.h"

namespace coterie::cli {
namespace {

using node::kGiB;
using node::kKiB;
using node::kMiB;
using node::NodeConfig;
using node::SetBytes;
using node::SetCount;
using node::SetDuration;

std::unexpected<Error> Bad(std::string message) {
  return Fail(ErrorCode::kInvalidConfig, std::move(message));
}

Result<bool> ParseBool(std::string_view text) {
  if (text == "true") return true;
  if (text == "false") return false;
  return Bad("it must be true or false");
}

/// Names become parts of file names, log lines and URLs.
Status CheckName(std::string_view text) {
  const auto plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.';
  };
  if (text.empty() || text.size() > 63) return Bad("it must have 1 to 63 characters");
  if (!std::ranges::all_of(text, plain)) {
    return Bad("only letters, digits, '-', '_' and '.' may stand in it");
  }
  return Ok();
}

Status SetAddress(std::string_view text, runtime::Address& address) {
  Result<runtime::Address> parsed = runtime::ParseAddress(text);
  if (!parsed) return Bad("it must be an address and a port, such as 127.0.0.1:2379");
  address = std::move(*parsed);
  return Ok();
}

Status SetReactors(std::string_view text, std::uint32_t& reactors) {
  std::uint64_t count = 0;
  if (text != "auto") COT_TRY((SetCount<1, node::kReactorsMax>(text, count)));
  reactors = static_cast<std::uint32_t>(count);
  return Ok();
}

Status SetLogFormat(std::string_view text, LogFormat& format) {
  for (const LogFormat f : {LogFormat::kText, LogFormat::kJson}) {
    if (text == NameOf(f)) {
      format = f;
      return Ok();
    }
  }
  return Bad("it must be text or json");
}

Status SetClockSource(std::string_view text, NodeConfig& config) {
  constexpr std::string_view kFile = "clockbound:";
  config.clock_error_max = {};
  config.clock_bound_file.clear();
  if (text == "clockbound") {
    config.clock_bound_file = "/var/run/clockbound/shm0";
  } else if (text.starts_with(kFile) && text.size() > kFile.size()) {
    config.clock_bound_file = text.substr(kFile.size());
  } else if (text != "kernel" && !SetDuration<1, 60'000>(text, config.clock_error_max)) {
    return Bad("it must be kernel, clockbound, clockbound:PATH, or a duration from 1ms to 60s");
  }
  return Ok();
}
std::string ClockSourceText(const NodeConfig& config) {
  if (config.clock_error_max != Duration()) return DurationText(config.clock_error_max);
  return config.clock_bound_file.empty() ? "kernel" : "clockbound:" + config.clock_bound_file;
}

/// A list with commas, each item read by `parse`.
template <class Item>
Status SetList(std::string_view text, std::vector<Item>& items,
               Result<Item> (*parse)(std::string_view)) {
  items.clear();
  for (const std::string& one : ItemsIn(text)) {
    Result<Item> item = parse(one);
    if (!item) return std::unexpected(std::move(item.error()));
    items.push_back(std::move(*item));
  }
  return Ok();
}

template <class Item>
std::string ListText(const std::vector<Item>& items, std::string (*text_of)(const Item&)) {
  std::string text;
  for (const Item& item : items) {
    if (!text.empty()) text += ',';
    text += text_of(item);
  }
  return text;
}

Result<runtime::Address> ParsePeer(std::string_view text) {
  runtime::Address address;
  COT_TRY(SetAddress(text, address));
  return address;
}
std::string PeerText(const runtime::Address& address) { return ToText(address); }

Status SetDomain(std::string_view text, std::string& domain) {
  if (!text.empty()) COT_TRY(CheckName(text));
  domain = text;
  return Ok();
}

constexpr std::string_view kClosed = "none";

Status SetDoor(std::string_view text, std::string_view door, NodeConfig& config) {
  config.listen.erase(std::string(door));
  if (text == kClosed) return Ok();
  runtime::Address address;
  COT_TRY(SetAddress(text, address));
  config.listen.emplace(door, std::move(address));
  return Ok();
}
std::string DoorText(const NodeConfig& config, std::string_view door) {
  const auto open = config.listen.find(door);
  return open == config.listen.end() ? std::string(kClosed) : ToText(open->second);
}

using security::Demand;
constexpr std::array<std::string_view, 3> kDemands = {"required", "optional", "none"};

Status SetDemand(std::string_view text, Demand most, Demand& demand) {
  const auto known = std::span(kDemands).first(static_cast<std::size_t>(most) + 1);
  const auto found = std::ranges::find(known, text);
  if (found == known.end()) {
    return Bad(fmt::format("it must be one of {}", fmt::join(known, ", ")));
  }
  demand = static_cast<Demand>(found - known.begin());
  return Ok();
}
std::string DemandText(Demand demand) {
  return std::string(kDemands[static_cast<std::size_t>(demand)]);
}

// The table below is read by people: one row a setting.
using Text = std::string_view;

/// One that may be changed while nodes run.
Setting Live(Text name) {
  const node::Tunable& row = *node::FindTunable(name);
  return {row.name, row.form, row.help, row.set, row.get};
}

const std::array kSettings = {
    Setting{"id", "NUMBER", "this node's number in the cluster, from 1",
            [](Text t, NodeConfig& c) { return SetCount<1, 1'000'000>(t, c.id.value); },
            [](const NodeConfig& c) { return fmt::to_string(c.id.value); }},
    Setting{"name", "NAME", "this node's name",
            [](Text t, NodeConfig& c) {
              c.name = t;
              return CheckName(t);
            },
            [](const NodeConfig& c) { return c.name; }},
    Setting{"cluster", "NAME", "the cluster's name; nodes of another cluster are not heard",
            [](Text t, NodeConfig& c) {
              c.cluster = t;
              return CheckName(t);
            },
            [](const NodeConfig& c) { return c.cluster; }},
    Setting{"data_dir", "PATH", "where this node keeps its log and its state",
            [](Text t, NodeConfig& c) {
              c.data_dir = t;
              return t.empty() ? Status(Bad("it must name a directory")) : Ok();
            },
            [](const NodeConfig& c) { return c.data_dir; }},
#define COT_DOOR(name, port, serves, examples)                              \
  Setting{#name "_listen", "HOST:PORT|none", "where " serves " are served", \
          [](Text t, NodeConfig& c) { return SetDoor(t, #name, c); },       \
          [](const NodeConfig& c) { return DoorText(c, #name); }},
#include "door/common/doors.inc"
#undef COT_DOOR
    Setting{"peer_listen", "HOST:PORT", "where the other nodes are heard",
            [](Text t, NodeConfig& c) { return SetAddress(t, c.peer_listen); },
            [](const NodeConfig& c) { return ToText(c.peer_listen); }},
    Setting{"members", "ID/NAME/PEER/ETCD[/REDIS/ADMIN/DOMAIN],...",
            "every node of a new cluster, this one included (empty: this node alone)",
            [](Text t, NodeConfig& c) { return SetList(t, c.members, ParseMember); },
            [](const NodeConfig& c) { return ListText(c.members, MemberText); }},
    Setting{"join", "HOST:PORT,...",
            "peer addresses of a running cluster that this node joins, instead of id and members",
            [](Text t, NodeConfig& c) { return SetList(t, c.join, ParsePeer); },
            [](const NodeConfig& c) { return ListText(c.join, PeerText); }},
    Setting{"failure_domain", "NAME",
            "machines that fail together share it (empty: this one fails by itself)",
            [](Text t, NodeConfig& c) { return SetDomain(t, c.failure_domain); },
            [](const NodeConfig& c) { return c.failure_domain; }},
    Setting{"default_keyspaces", "NAME:PART=VALUE:...,...",
            "made beside main when the cluster is new; parts as of `keyspace create`",
            [](Text t, NodeConfig& c) { return SetList(t, c.default_keyspaces, ParseKeyspace); },
            [](const NodeConfig& c) { return ListText(c.default_keyspaces, KeyspaceText); }},
    Setting{"certs", "DIRECTORY",
            "with ca.crt, tls.crt and tls.key: TLS at every port (empty: plain text)",
            [](Text t, NodeConfig& c) {
              c.security.certs = t;
              return Ok();
            },
            [](const NodeConfig& c) { return c.security.certs; }},
    Setting{"tls", "required|optional",
            "optional: plain text is taken, too, while a running cluster changes to TLS",
            [](Text t, NodeConfig& c) { return SetDemand(t, Demand::kOptional, c.security.tls); },
            [](const NodeConfig& c) { return DemandText(c.security.tls); }},
    Setting{"client_certificates", "required|optional|none",
            "whether clients must show a certificate of the cluster's authority",
            [](Text t, NodeConfig& c) {
              return SetDemand(t, Demand::kNone, c.security.client_certificates);
            },
            [](const NodeConfig& c) { return DemandText(c.security.client_certificates); }},
    Setting{
        "insecure", kTrueOrFalse, "listen beyond this machine though strangers are served",
        [](Text t, NodeConfig& c) -> Status {
          COT_ASSIGN(c.security.insecure, ParseBool(t));
          return Ok();
        },
        [](const NodeConfig& c) { return std::string(c.security.insecure ? "true" : "false"); }},
    Setting{"demo", kTrueOrFalse, "whether faults may be injected",
            [](Text t, NodeConfig& c) -> Status {
              COT_ASSIGN(c.demo, ParseBool(t));
              return Ok();
            },
            [](const NodeConfig& c) { return std::string(c.demo ? "true" : "false"); }},
    Setting{"heartbeat_interval", "DURATION", "how often a leader is heard when it has no news",
            [](Text t, NodeConfig& c) { return SetDuration<1, 10'000>(t, c.heartbeat_interval); },
            [](const NodeConfig& c) { return DurationText(c.heartbeat_interval); }},
    Setting{"election_timeout", "DURATION", "silence after which a leader is taken for dead",
            [](Text t, NodeConfig& c) { return SetDuration<10, 60'000>(t, c.election_timeout); },
            [](const NodeConfig& c) { return DurationText(c.election_timeout); }},
    Live("request_timeout"),
    Setting{"request_bytes_max", "BYTES", "the largest write that is taken",
            [](Text t, NodeConfig& c) { return SetBytes<kKiB, 32 * kMiB>(t, c.request_bytes_max); },
            [](const NodeConfig& c) { return BytesText(c.request_bytes_max); }},
    Live("watch_progress_interval"),
    Setting{"wal_segment_bytes", "BYTES", "the size of one file of the write-ahead log",
            [](Text t, NodeConfig& c) { return SetBytes<kMiB, 4 * kGiB>(t, c.wal_segment_bytes); },
            [](const NodeConfig& c) { return BytesText(c.wal_segment_bytes); }},
    Live("disk_reserve"),
    Setting{"snapshot_every_entries", "COUNT", "entries applied between two snapshots",
            [](Text t, NodeConfig& c) {
              return SetCount<10, 100'000'000>(t, c.snapshot_every_entries);
            },
            [](const NodeConfig& c) { return fmt::to_string(c.snapshot_every_entries); }},
    Setting{
        "memory", "BYTES",
        "that this process may take: caches, logs, requests (default: a quarter)",
        [](Text t, NodeConfig& c) { return SetBytes<node::kMemoryMin, 1024 * kGiB>(t, c.memory); },
        [](const NodeConfig& c) { return BytesText(c.memory); }},
    Setting{"redis_history_kept", "DURATION",
            "the past of a raft keyspace that Redis commands change",
            [](Text t, NodeConfig& c) {
              return SetDuration<1'000, 86'400'000>(t, c.redis_history_kept);
            },
            [](const NodeConfig& c) { return DurationText(c.redis_history_kept); }},
    Setting{"redis_history_revisions", "COUNT", "and at most so much of it; 0: all",
            [](Text t, NodeConfig& c) {
              return SetCount<0, 1'000'000'000>(t, c.redis_history_revisions);
            },
            [](const NodeConfig& c) { return fmt::to_string(c.redis_history_revisions); }},
    Setting{"reactors", "COUNT|auto",
            "threads that requests run on, those on crdt keyspaces so far; auto: one a processor",
            [](Text t, NodeConfig& c) { return SetReactors(t, c.reactors); },
            [](const NodeConfig& c) {
              return c.reactors == 0 ? std::string("auto") : fmt::to_string(c.reactors);
            }},
    Setting{"clock_source", "kernel|clockbound[:PATH]|DURATION",
            "who says how wrong the date may be; a duration: you do", SetClockSource,
            ClockSourceText},
    Live("connections_max"),
    Live("slow_operation"),
    Live("log_level"),
    Setting{"log_format", "FORMAT", "text, or json: one object a line",
            [](Text t, NodeConfig& c) { return SetLogFormat(t, c.log_format); },
            [](const NodeConfig& c) { return std::string(NameOf(c.log_format)); }},
};

/// Damerau's distance with adjacent swaps (optimal string alignment), three rows at a time.
std::size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> before(b.size() + 1), above(b.size() + 1), row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) above[j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    row[0] = i;
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t replace = above[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      row[j] = std::min({above[j] + 1, row[j - 1] + 1, replace});
      const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (swapped) row[j] = std::min(row[j], before[j - 2] + 1);
    }
    std::swap(before, above);
    std::swap(above, row);
  }
  return above[b.size()];
}

}  // namespace

std::span<const Setting> Settings() { return kSettings; }

const Setting* FindSetting(std::string_view name) {
  const auto* row = std::ranges::find(kSettings, name, &Setting::name);
  return row == kSettings.end() ? nullptr : row;
}

std::vector<std::string_view> SettingNames() {
  std::vector<std::string_view> names;
  for (const Setting& setting : kSettings) names.push_back(setting.name);
  return names;
}

std::string_view NearestName(std::string_view wrong, std::span<const std::string_view> names) {
  constexpr std::size_t kLengthMax = 64;  // the distance costs length times length
  if (wrong.size() > kLengthMax) return "";
  std::string_view nearest;
  std::size_t fewest = std::numeric_limits<std::size_t>::max();
  for (const std::string_view name : names) {
    const std::size_t edits = EditDistance(wrong, name);
    if (edits <= std::max<std::size_t>(name.size() / 3, 1) && edits < fewest) {
      fewest = edits;
      nearest = name;
    }
  }
  return nearest;
}

Result<node::MemberConfig> ParseMember(std::string_view text) {
  constexpr std::size_t kNeeded = 4;
  std::array<std::string_view, 4 + kMemberDoors.size()> parts;
  std::size_t count = 0;
  for (bool more = true; more && count < parts.size(); ++count) {
    const std::size_t slash = text.find('/');
    more = slash != std::string_view::npos;
    parts[count] = text.substr(0, slash);
    text.remove_prefix(more ? slash + 1 : text.size());
  }
  if (count < kNeeded || !text.empty()) {
    return Bad(
        "a member is ID/NAME/PEER/ETCD and may go on /REDIS/ADMIN/DOMAIN, such as "
        "1/n1/127.0.0.1:7071/127.0.0.1:2379");
  }
  node::MemberConfig member;
  COT_TRY((SetCount<1, 1'000'000>(parts[0], member.id.value)));
  COT_TRY(CheckName(parts[1]));
  member.name = parts[1];
  COT_TRY(SetAddress(parts[2], member.peer));
  for (std::size_t i = 0; i < kMemberDoors.size(); ++i) {
    if (parts[3 + i].empty()) continue;
    COT_TRY(SetAddress(parts[3 + i], member.addresses[std::string(kMemberDoors[i])]));
  }
  COT_TRY(SetDomain(parts.back(), member.failure_domain));
  return member;
}

std::string MemberText(const node::MemberConfig& member) {
  std::string text = fmt::format("{}/{}/{}/", member.id.value, member.name, ToText(member.peer));
  const std::size_t needed = text.size();
  for (const std::string_view door : kMemberDoors) {
    const auto known = member.addresses.find(door);
    if (known != member.addresses.end()) text += ToText(known->second);
    text += '/';
  }
  text += member.failure_domain;
  while (text.size() > needed && text.ends_with('/')) text.pop_back();
  return text;
}

}  // namespace coterie::cli
