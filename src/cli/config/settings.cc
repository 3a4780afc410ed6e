#include "cli/config/settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>
#include <span>

#include "base/user_text.h"
#include "cli/config/keyspace_text.h"
#include "client/items.h"
#include "node/host/advertised.h"
#include "node/host/memory.h"
#include "node/settings/tunables.h"

namespace coterie::cli {
namespace {

using node::kGiB;
using node::kKiB;
using node::kMiB;
using node::NodeConfig;
using node::ParseBool;
using node::SetBytes;
using node::SetCount;
using node::SetDuration;
using user_text::Lowercase;

std::unexpected<Error> Bad(std::string message) {
  return Fail(ErrorCode::kInvalidConfig, std::move(message));
}

/// Names become parts of file names, log lines and URLs.
Status CheckName(std::string_view text) {
  const auto plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.';
  };
  if (text.empty() || text.size() > 63) return Bad("it must have 1 to 63 characters");
  if (!std::ranges::all_of(text, plain)) {
    return Bad("only letters, digits, '-', '_' and '.' are allowed");
  }
  return Ok();
}

/// ":2379" is that port on `default_host`.
Status SetAddress(std::string_view text, runtime::Address& address,
                  std::string_view default_host = "127.0.0.1") {
  const bool port_only = text.starts_with(':');
  Result<runtime::Address> parsed =
      runtime::ParseAddress(fmt::format("{}{}", port_only ? "host" : "", text));
  if (!parsed) return Bad("it must be an address and a port, such as 127.0.0.1:2379");
  address = std::move(*parsed);
  if (port_only) address.host = default_host;
  return Ok();
}

Status SetReactors(std::string_view text, std::uint32_t& reactors) {
  std::uint64_t count = 0;
  if (Lowercase(text) != "auto") COT_TRY((SetCount<1, node::kReactorsMax>(text, count)));
  reactors = static_cast<std::uint32_t>(count);
  return Ok();
}

Status SetRequestMemory(std::string_view text, std::size_t& bytes) {
  if (Lowercase(text) != "auto") return SetBytes<kGiB / 64, 1024 * kGiB>(text, bytes);
  bytes = 0;
  return Ok();
}

Status SetPackedCache(std::string_view text, std::size_t& bytes) {
  if (Lowercase(text) != "auto") return SetBytes<0, 1024 * kGiB>(text, bytes);
  bytes = SIZE_MAX;
  return Ok();
}

Status SetLogFormat(std::string_view text, LogFormat& format) {
  for (const LogFormat f : {LogFormat::kText, LogFormat::kJson}) {
    if (Lowercase(text) == NameOf(f)) {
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
  const std::string word = Lowercase(text);
  if (word == "clockbound") {
    config.clock_bound_file = "/var/run/clockbound/shm0";
  } else if (word.starts_with(kFile) && text.size() > kFile.size()) {
    config.clock_bound_file = text.substr(kFile.size());
  } else if (word != "kernel" && !SetDuration<1, 60'000>(text, config.clock_error_max)) {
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
  if (Lowercase(text) == kClosed) return Ok();
  runtime::Address address;
  COT_TRY(SetAddress(text, address, /*default_host=*/""));
  config.listen.emplace(door, std::move(address));
  return Ok();
}
std::string DoorText(const NodeConfig& config, std::string_view door) {
  const auto open = config.listen.find(door);
  return open == config.listen.end() ? std::string(kClosed) : ToText(open->second);
}

Status SetHealthListen(std::string_view text, NodeConfig& config) {
  config.health_listen = {};
  if (Lowercase(text) == kClosed) return Ok();
  COT_TRY(SetAddress(text, config.health_listen, /*default_host=*/""));
  return config.health_listen.port == 0 ? Status(Bad("the port must not be 0")) : Ok();
}
std::string HealthListenText(const NodeConfig& config) {
  return config.health_listen.port == 0 ? std::string(kClosed) : ToText(config.health_listen);
}

/// A DNS name or an IP address without a port. Brackets around an IPv6 address are dropped.
Status SetHost(std::string_view text, std::string& host) {
  constexpr std::size_t kHostBytesMax = 253;
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  const bool plain = Lowercase(text).find_first_not_of(
                         "abcdefghijklmnopqrstuvwxyz0123456789-_.:") == std::string::npos;
  if (!plain || text.size() > kHostBytesMax || std::ranges::count(text, ':') == 1) {
    return Bad("it must be a host name or an IP address, such as db1.example.com or 10.0.0.1");
  }
  host = text;
  return Ok();
}

Status SetAdvertisedHost(std::string_view text, std::string& host) {
  COT_TRY(SetHost(text, host));
  if (host.empty() || !node::IsWildcard(host)) return Ok();
  return Bad("it must be an address that others can connect to");
}

/// "HOST:PORT", "HOST", ":PORT" or "".
Status SetAdvertised(std::string_view text, runtime::Address& address) {
  address = {};
  const bool has_port = std::ranges::count(text, ':') == 1 || text.contains("]:");
  if (!has_port) return SetAdvertisedHost(text, address.host);
  runtime::Address parsed;
  COT_TRY(SetAddress(text, parsed, /*default_host=*/""));
  address.port = parsed.port;
  return SetAdvertisedHost(parsed.host, address.host);
}
std::string AdvertisedText(const runtime::Address& address) {
  return address.port == 0 ? address.host : ToText(address);
}

using security::Demand;
constexpr std::array<std::string_view, 3> kDemands = {"required", "optional", "none"};

Status SetDemand(std::string_view text, Demand most, Demand& demand) {
  const auto known = std::span(kDemands).first(static_cast<std::size_t>(most) + 1);
  const auto found = std::ranges::find(known, Lowercase(text));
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
    Setting{"id", "NUMBER", "this node's ID; not needed if members has its name",
            [](Text t, NodeConfig& c) { return SetCount<1, 1'000'000>(t, c.id.value); },
            [](const NodeConfig& c) { return fmt::to_string(c.id.value); }},
    Setting{"name", "NAME", "this node's name",
            [](Text t, NodeConfig& c) {
              c.name = t;
              return CheckName(t);
            },
            [](const NodeConfig& c) { return c.name; }},
    Setting{"cluster", "NAME", "the cluster's name; nodes with another cluster name are refused",
            [](Text t, NodeConfig& c) {
              c.cluster = t;
              return CheckName(t);
            },
            [](const NodeConfig& c) { return c.cluster; }},
    Setting{"data_dir", "PATH", "directory for this node's data; created if missing",
            [](Text t, NodeConfig& c) {
              c.data_dir = t;
              return t.empty() ? Status(Bad("it must name a directory")) : Ok();
            },
            [](const NodeConfig& c) { return c.data_dir; }},
    Setting{"listen_host", "HOST",
            "open every protocol and the peer port on this host, at the default ports",
            [](Text t, NodeConfig& c) { return SetHost(t, c.listen_host); },
            [](const NodeConfig& c) { return c.listen_host; }},
#define COT_DOOR(name, port, serves, examples)                             \
  Setting{#name "_listen", "HOST:PORT|none", "listen address for " serves, \
          [](Text t, NodeConfig& c) { return SetDoor(t, #name, c); },      \
          [](const NodeConfig& c) { return DoorText(c, #name); }},
#include "door/common/doors.inc"
#undef COT_DOOR
    Setting{"peer_listen", "HOST:PORT", "listen address for other nodes",
            [](Text t, NodeConfig& c) { return SetAddress(t, c.peer_listen, /*default_host=*/""); },
            [](const NodeConfig& c) { return ToText(c.peer_listen); }},
    Setting{"health_listen", "HOST:PORT|none",
            "listen address for /livez and /readyz, in plain HTTP without authentication",
            SetHealthListen, HealthListenText},
    Setting{"advertise_host", "HOST",
            "host name or IP address advertised to clients, if it is not the listen address",
            [](Text t, NodeConfig& c) { return SetAdvertisedHost(t, c.advertise_host); },
            [](const NodeConfig& c) { return c.advertise_host; }},
#define COT_DOOR(name, port, serves, examples)                                      \
  Setting{                                                                          \
      #name "_advertise", "HOST[:PORT]",                                            \
      "address to advertise instead of " #name "_listen; overrides advertise_host", \
      [](Text t, NodeConfig& c) { return SetAdvertised(t, c.advertise[#name]); },   \
      [](const NodeConfig& c) { return AdvertisedText(node::AddressOf(c.advertise, #name)); }},
#include "door/common/doors.inc"
#undef COT_DOOR
    Setting{"peer_advertise", "HOST[:PORT]",
            "address that other nodes connect to, if not peer_listen; resolved at start",
            [](Text t, NodeConfig& c) { return SetAdvertised(t, c.peer_advertise); },
            [](const NodeConfig& c) { return AdvertisedText(c.peer_advertise); }},
    Setting{"members", "ID/NAME/PEER[/ETCD/REDIS/ADMIN/DOMAIN],...",
            "all nodes of a new cluster, including this one; without it, a one-node cluster",
            [](Text t, NodeConfig& c) { return SetList(t, c.members, ParseMember); },
            [](const NodeConfig& c) { return ListText(c.members, MemberText); }},
    Setting{"join", "HOST:PORT,...",
            "peer addresses of a running cluster to join; replaces id and members",
            [](Text t, NodeConfig& c) { return SetList(t, c.join, ParsePeer); },
            [](const NodeConfig& c) { return ListText(c.join, PeerText); }},
    Setting{"failure_domain", "NAME",
            "rack or zone of this node; replicas are spread over failure domains",
            [](Text t, NodeConfig& c) { return SetDomain(t, c.failure_domain); },
            [](const NodeConfig& c) { return c.failure_domain; }},
    Setting{"data_center", "NAME",
            "data center of this node, by which data is placed; without one it is in datacenter1",
            [](Text t, NodeConfig& c) { return SetDomain(t, c.data_center); },
            [](const NodeConfig& c) { return c.data_center; }},
    Setting{"default_keyspaces", "NAME:PART=VALUE:...,...",
            "more keyspaces to create in a new cluster, with the options of `keyspace create`",
            [](Text t, NodeConfig& c) { return SetList(t, c.default_keyspaces, ParseKeyspace); },
            [](const NodeConfig& c) { return ListText(c.default_keyspaces, KeyspaceText); }},
    Setting{"certs", "DIRECTORY",
            "directory with ca.crt, tls.crt and tls.key; enables TLS for clients and nodes",
            [](Text t, NodeConfig& c) {
              c.security.certs = t;
              return Ok();
            },
            [](const NodeConfig& c) { return c.security.certs; }},
    Setting{"tls", "required|optional",
            "with certs: optional also accepts plain text, to migrate a running cluster to TLS",
            [](Text t, NodeConfig& c) { return SetDemand(t, Demand::kOptional, c.security.tls); },
            [](const NodeConfig& c) { return DemandText(c.security.tls); }},
    Setting{"client_certificates", "required|optional|none",
            "with certs: whether clients need a certificate (mTLS); optional and none allow "
            "passwords alone once authentication is enabled",
            [](Text t, NodeConfig& c) {
              return SetDemand(t, Demand::kNone, c.security.client_certificates);
            },
            [](const NodeConfig& c) { return DemandText(c.security.client_certificates); }},
    Setting{
        "insecure", kTrueOrFalse,
        "allow plain text and unauthenticated clients on non-loopback addresses",
        [](Text t, NodeConfig& c) -> Status {
          COT_ASSIGN(c.security.insecure, ParseBool(t));
          return Ok();
        },
        [](const NodeConfig& c) { return std::string(c.security.insecure ? "true" : "false"); }},
    Setting{"encryption_key_file", "PATH",
            "file with the master keys, the current one first; enables encryption at rest",
            [](Text t, NodeConfig& c) {
              c.encryption_key_file = t;
              return Ok();
            },
            [](const NodeConfig& c) { return c.encryption_key_file; }},
    Setting{"encryption_key_command", "COMMAND",
            "shell command that prints the master keys, instead of encryption_key_file",
            [](Text t, NodeConfig& c) {
              c.encryption_key_command = t;
              return Ok();
            },
            [](const NodeConfig& c) { return c.encryption_key_command; }},
    Setting{"demo", kTrueOrFalse, "allow fault injection with `coterie fault`",
            [](Text t, NodeConfig& c) -> Status {
              COT_ASSIGN(c.demo, ParseBool(t));
              return Ok();
            },
            [](const NodeConfig& c) { return std::string(c.demo ? "true" : "false"); }},
    Setting{"demo_delay", "DURATION",
            "with demo = true: round trip time that is added between data centers",
            [](Text t, NodeConfig& c) { return SetDuration<0, 400>(t, c.demo_delay); },
            [](const NodeConfig& c) { return DurationText(c.demo_delay); }},
    Setting{"heartbeat_interval", "DURATION", "interval between a leader's heartbeats",
            [](Text t, NodeConfig& c) { return SetDuration<1, 10'000>(t, c.heartbeat_interval); },
            [](const NodeConfig& c) { return DurationText(c.heartbeat_interval); }},
    Setting{"election_timeout", "DURATION",
            "time without a heartbeat before an election starts; at least 3 heartbeat intervals",
            [](Text t, NodeConfig& c) { return SetDuration<10, 60'000>(t, c.election_timeout); },
            [](const NodeConfig& c) { return DurationText(c.election_timeout); }},
    Setting{"leader_grace", "DURATION",
            "time added to election_timeout while a Raft leader is silent but still connected",
            [](Text t, NodeConfig& c) { return SetDuration<0, 60'000>(t, c.leader_grace); },
            [](const NodeConfig& c) { return DurationText(c.leader_grace); }},
    Live("request_timeout"),
    Setting{"request_bytes_max", "BYTES", "maximum size of a write request",
            [](Text t, NodeConfig& c) { return SetBytes<kKiB, 32 * kMiB>(t, c.request_bytes_max); },
            [](const NodeConfig& c) { return BytesText(c.request_bytes_max); }},
    Live("watch_progress_interval"),
    Setting{"wal_segment_bytes", "BYTES", "size of one write-ahead log file",
            [](Text t, NodeConfig& c) { return SetBytes<kMiB, 4 * kGiB>(t, c.wal_segment_bytes); },
            [](const NodeConfig& c) { return BytesText(c.wal_segment_bytes); }},
    Setting{"hold_version", "NUMBER",
            "format version that stays active until `coterie upgrade finalize`; 0 holds none",
            [](Text t, NodeConfig& c) {
              c.hold_version = 0;
              return t == "0" ? Ok()
                              : SetCount<kPreviousVersion, node::kNewestVersion>(t, c.hold_version);
            },
            [](const NodeConfig& c) { return fmt::to_string(c.hold_version); }},
    Live("disk_reserve"),
    Live("move_rate"),
    Live("replica_repair_delay"),
    Setting{"chunk_dirs", "DIRECTORY,...",
            "one directory on each disk for the chunks of files; without it, one in data_dir",
            [](Text t, NodeConfig& c) {
              c.chunk_dirs = ItemsIn(t);
              return Ok();
            },
            [](const NodeConfig& c) {
              return ListText(c.chunk_dirs, +[](const std::string& path) { return path; });
            }},
    Setting{"chunk_repair_rate", "BYTES", "bytes a second that this node repairs or rebalances",
            [](Text t, NodeConfig& c) { return SetBytes<kMiB, 64 * kGiB>(t, c.chunk_repair_rate); },
            [](const NodeConfig& c) { return BytesText(c.chunk_repair_rate); }},
    Setting{"chunk_repair_delay", "DURATION",
            "time that a node is unreachable before its chunks are rebuilt on others",
            [](Text t, NodeConfig& c) {
              return SetDuration<1000, 2'000'000'000>(t, c.chunk_repair_delay);
            },
            [](const NodeConfig& c) { return DurationText(c.chunk_repair_delay); }},
    Setting{"chunk_scrub_interval", "DURATION",
            "time in which all chunks on this node are read and verified once",
            [](Text t, NodeConfig& c) {
              return SetDuration<1000, 2'000'000'000>(t, c.chunk_scrub_interval);
            },
            [](const NodeConfig& c) { return DurationText(c.chunk_scrub_interval); }},
    Setting{
        "scrub_interval", "DURATION",
        "how often stored files are verified and Raft replicas compared; 0 means never",
        [](Text t, NodeConfig& c) { return SetDuration<0, 2'000'000'000>(t, c.scrub_interval); },
        [](const NodeConfig& c) { return DurationText(c.scrub_interval); }},
    Setting{"scrub_rate", "BYTES",
            "bytes a second that this node reads to verify files, and again to compare replicas",
            [](Text t, NodeConfig& c) { return SetBytes<kMiB, 64 * kGiB>(t, c.scrub_rate); },
            [](const NodeConfig& c) { return BytesText(c.scrub_rate); }},
    Setting{"rebuild_damaged", "BOOL",
            "whether this node restarts by itself to rebuild damaged data from other nodes",
            [](Text t, NodeConfig& c) -> Status {
              COT_ASSIGN(c.rebuild_damaged, ParseBool(t));
              return Ok();
            },
            [](const NodeConfig& c) { return fmt::to_string(c.rebuild_damaged); }},
    Setting{"chunk_delete_delay", "DURATION",
            "time that the chunks of a deleted object stay, for downloads in progress",
            [](Text t, NodeConfig& c) {
              return SetDuration<1000, 2'000'000'000>(t, c.chunk_delete_delay);
            },
            [](const NodeConfig& c) { return DurationText(c.chunk_delete_delay); }},
    Setting{"s3_domain", "DOMAIN", "domain for virtual-hosted S3 requests, as in BUCKET.DOMAIN",
            [](Text t, NodeConfig& c) {
              c.s3_domain = t;
              return Ok();
            },
            [](const NodeConfig& c) { return c.s3_domain; }},
    Setting{"snapshot_every_entries", "COUNT", "log entries applied between two snapshots",
            [](Text t, NodeConfig& c) {
              return SetCount<10, 100'000'000>(t, c.snapshot_every_entries);
            },
            [](const NodeConfig& c) { return fmt::to_string(c.snapshot_every_entries); }},
    Setting{
        "memory", "BYTES",
        "memory for caches, memtables and logs (default: a quarter of the available memory)",
        [](Text t, NodeConfig& c) { return SetBytes<node::kMemoryMin, 1024 * kGiB>(t, c.memory); },
        [](const NodeConfig& c) { return BytesText(c.memory); }},
    Setting{"request_memory", "BYTES|auto",
            "memory for requests, replies and intermediate results; auto means as much as memory",
            [](Text t, NodeConfig& c) { return SetRequestMemory(t, c.request_memory); },
            [](const NodeConfig& c) {
              return c.request_memory == 0 ? std::string("auto") : BytesText(c.request_memory);
            }},
    Setting{"packed_cache", "BYTES|auto",
            "limit of the cache of SQL rows and other range keys, within memory; 0 disables it",
            [](Text t, NodeConfig& c) { return SetPackedCache(t, c.packed_cache); },
            [](const NodeConfig& c) {
              return c.packed_cache == SIZE_MAX ? std::string("auto") : BytesText(c.packed_cache);
            }},
    Setting{"redis_history_kept", "DURATION",
            "how long a Raft keyspace that Redis clients write to keeps old revisions",
            [](Text t, NodeConfig& c) {
              return SetDuration<1'000, 86'400'000>(t, c.redis_history_kept);
            },
            [](const NodeConfig& c) { return DurationText(c.redis_history_kept); }},
    Setting{
        "redis_history_revisions", "COUNT",
        "maximum number of old revisions in such a keyspace; 0 keeps all until a client compacts",
        [](Text t, NodeConfig& c) {
          return SetCount<0, 1'000'000'000>(t, c.redis_history_revisions);
        },
        [](const NodeConfig& c) { return fmt::to_string(c.redis_history_revisions); }},
    Setting{"reactors", "COUNT|auto",
            "request threads; auto means one per CPU, but at most one per 256 MiB of memory",
            [](Text t, NodeConfig& c) { return SetReactors(t, c.reactors); },
            [](const NodeConfig& c) {
              return c.reactors == 0 ? std::string("auto") : fmt::to_string(c.reactors);
            }},
    Setting{
        "clock_source", "kernel|clockbound[:PATH]|DURATION",
        "source of the clock error bound: the kernel, the ClockBound daemon, or a fixed duration",
        SetClockSource, ClockSourceText},
    Setting{"knob_seed", "COUNT",
            "for tests: unless 0, internal batch and page sizes are tiny, as drawn from this seed",
            [](Text t, NodeConfig& c) { return SetCount<0, 1'000'000'000>(t, c.knob_seed); },
            [](const NodeConfig& c) { return fmt::to_string(c.knob_seed); }},
    Live("connections_max"),
    Live("slow_operation"),
    Setting{"trace_endpoint", "URL",
            "OpenTelemetry collector that receives traces as OTLP over HTTP; without it, none",
            // The server checks it, because an error here would repeat a password in the URL.
            [](Text t, NodeConfig& c) {
              c.trace_endpoint = t;
              return Ok();
            },
            [](const NodeConfig& c) { return c.trace_endpoint; }},
    Setting{"trace_headers_file", "FILE",
            "file with headers for the collector, one `Name: value` a line",
            [](Text t, NodeConfig& c) {
              c.trace_headers_file = t;
              return Ok();
            },
            [](const NodeConfig& c) { return c.trace_headers_file; }},
    Live("trace_sample_ratio"),
    Live("trace_rate_max"),
    Live("kafka_auto_create_topics"),
    Live("kafka_new_topic_partitions"),
    Live("kafka_new_topic_retention"),
    Live("kafka_offsets_retention"),
    Live("kafka_transaction_timeout_max"),
    Live("log_level"),
    Setting{"log_format", "FORMAT", "log format: text, or json with one object per line",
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
  constexpr std::size_t kNeeded = 3;
  std::array<std::string_view, 4 + kMemberDoors.size()> parts;
  std::size_t count = 0;
  for (bool more = true; more && count < parts.size(); ++count) {
    const std::size_t slash = text.find('/');
    more = slash != std::string_view::npos;
    parts[count] = user_text::Trimmed(text.substr(0, slash));
    text.remove_prefix(more ? slash + 1 : text.size());
  }
  if (count < kNeeded || !text.empty()) {
    return Bad(
        "a member must be ID/NAME/PEER, such as 1/n1/10.0.0.1:7071, or at most "
        "ID/NAME/PEER/ETCD/REDIS/ADMIN/DOMAIN");
  }
  node::MemberConfig member;
  COT_TRY((SetCount<1, 1'000'000>(parts[0], member.id.value)));
  COT_TRY(CheckName(parts[1]));
  member.name = parts[1];
  if (!SetAddress(parts[2], member.peer)) {
    return Bad("PEER in ID/NAME/PEER must be an address and a port, such as 10.0.0.1:7071");
  }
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
