#include "cli/config/config.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "base/assert.h"
#include "base/contains.h"
#include "base/user_text.h"
#include "cli/config/settings.h"
#include "door/common/doors.h"
#include "node/host/advertised.h"

namespace coterie::cli {
namespace {

constexpr std::string_view kPrefix = "COTERIE_";
constexpr std::string_view kPeerListen = "peer_listen";
constexpr std::string_view kHealthListen = "health_listen";
constexpr const char* kLoopbackHost = "127.0.0.1";
constexpr std::size_t kMembersMax = 100;
constexpr std::array<std::string_view, 3> kRemovedSettings = {
    "engine_cache_bytes", "engine_memtable_bytes", "log_entries_kept"};

/// Builds a configuration one layer at a time.
class Layers {
 public:
  Layers() {
    config_.id = NodeId(1);
    config_.name = "n1";
    config_.data_dir = "coterie-data";
    config_.reactors = 0;
    for (const door::DoorInfo& door : door::kDoors) {
      config_.listen.emplace(door.name, runtime::Address{kLoopbackHost, door.port});
    }
    config_.peer_listen = {kLoopbackHost, 7071};
    for (const Setting& setting : Settings()) origins_[std::string(setting.name)] = "default";
  }

  Status Set(const std::string& name, const std::string& value, const std::string& origin) {
    const Setting* setting = FindSetting(name);
    if (RangeContains(kRemovedSettings, name)) {
      return Fail(ErrorCode::kUnknownConfigKey,
                  fmt::format("{}: '{}' no longer exists. Remove it: 'memory' sizes the caches, "
                              "the memtables and the logs.",
                              origin, name));
    }
    if (setting == nullptr) {
      const std::string_view nearest = NearestName(name, SettingNames());
      return Fail(ErrorCode::kUnknownConfigKey,
                  fmt::format("{}: there is no setting '{}'{}.", origin, name,
                              nearest.empty() ? "" : fmt::format("; did you mean '{}'?", nearest)));
    }
    const bool path = name == "data_dir" || name == "certs";  // spaces may be part of it
    const Status taken = setting->set(path ? value : user_text::Trimmed(value), config_);
    if (!taken) return Complaint(name, value, origin, taken.error().message);
    origins_[name] = origin;
    return Ok();
  }

  /// Complains about the value in force of one setting.
  std::unexpected<Error> Refuse(std::string_view name, std::string_view why) const {
    const Setting* setting = FindSetting(name);
    COT_ASSERT(setting != nullptr);
    return Complaint(name, setting->get(config_), origins_.at(std::string(name)), why);
  }

  /// "--etcd-listen (db1.example)": what was said where the value in force was made of it.
  void AddToOrigin(std::string_view name, std::string_view said) {
    origins_.at(std::string(name)) += fmt::format(" ({})", said);
  }

  /// Records that the value of `name` was derived from the setting `from`.
  void CopyOrigin(std::string_view name, std::string_view from) {
    origins_.at(std::string(name)) = origin(from);
  }

  node::NodeConfig& config() { return config_; }
  const node::NodeConfig& config() const { return config_; }
  /// Of what the node starts in spite of.
  void Warn(Error about) { warnings_.push_back(std::move(about)); }
  std::vector<Error> TakeWarnings() { return std::move(warnings_); }
  const std::string& origin(std::string_view name) const { return origins_.at(std::string(name)); }

 private:
  static std::unexpected<Error> Complaint(std::string_view name, std::string_view value,
                                          std::string_view origin, std::string_view why) {
    return Fail(ErrorCode::kInvalidConfig,
                fmt::format("{}: {} = '{}': {}.", origin, name, value, why));
  }

  node::NodeConfig config_;
  std::map<std::string, std::string> origins_;
  std::vector<Error> warnings_;
};

bool IsLiteral(const std::string& host) {
  in6_addr parsed;
  return inet_pton(AF_INET, host.c_str(), &parsed) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &parsed) == 1;
}

/// Puts an address in the place of each name.
class Resolution {
 public:
  Resolution(Layers& layers, const ConfigSources& sources) : layers_(layers), sources_(sources) {}

  Status Own(std::string_view setting, runtime::Address& address) {
    if (address.host.empty() || IsLiteral(address.host)) return Ok();
    const std::string name = address.host;
    COT_TRY(Replace(setting, address.host));
    layers_.AddToOrigin(setting, name);
    return Ok();
  }
  /// Of another node: in a cluster that has begun the map says where it is, and a name that is gone
  /// with its machine must not keep this one from starting.
  Status Other(std::string_view setting, runtime::Address& address) {
    if (address.host.empty() || IsLiteral(address.host)) return Ok();
    Status replaced = Replace(setting, address.host);
    if (replaced) return Ok();
    const bool begun = sources_.begun != nullptr && sources_.begun(layers_.config().data_dir);
    if (!begun || replaced.error().code != ErrorCode::kUnknownHost) return replaced;
    replaced.error().message += " Using the address in the cluster map.";
    layers_.Warn(std::move(replaced.error()));
    return Ok();
  }

 private:
  Status Replace(std::string_view setting, std::string& host) {
    if (sources_.resolve == nullptr) {
      return layers_.Refuse(setting, fmt::format("'{}' is not an IP address", host));
    }
    Result<std::string> address = sources_.resolve(host);
    if (!address) {
      return Fail(address.error().code, fmt::format("{}: {}: {}", layers_.origin(setting), setting,
                                                    address.error().message));
    }
    host = std::move(*address);
    return Ok();
  }

  Layers& layers_;
  const ConfigSources& sources_;
};

/// Where this node listens, by setting, in the order in which they are shown.
std::vector<std::pair<std::string, runtime::Address*>> ListensOf(node::NodeConfig& config) {
  std::vector<std::pair<std::string, runtime::Address*>> listens;
  for (const door::DoorInfo& door : door::kDoors) {
    const auto open = config.listen.find(door.name);
    if (open == config.listen.end()) continue;
    listens.emplace_back(std::string(door.name) + "_listen", &open->second);
  }
  listens.emplace_back(kPeerListen, &config.peer_listen);
  if (config.health_listen.port != 0) listens.emplace_back(kHealthListen, &config.health_listen);
  return listens;
}

/// Who says where a node listens need not know every protocol that it has learnt since: those open
/// where they are told to, and no port is taken that nobody thought of.
void CloseUnasked(Layers& layers) {
  constexpr std::string_view kAlways[] = {"etcd", "redis", "admin"};
  const auto asked = [&](const auto& listen) {
    return listen.first != kHealthListen && layers.origin(listen.first) != "default";
  };
  node::NodeConfig& config = layers.config();
  if (!config.listen_host.empty() || std::ranges::none_of(ListensOf(config), asked)) return;
  std::erase_if(config.listen, [&](const auto& open) {
    return std::ranges::find(kAlways, open.first) == std::end(kAlways) &&
           layers.origin(open.first + "_listen") == "default";
  });
}

/// Gives a host to the listeners that were not set, or were set as ":PORT".
void FillListenHosts(Layers& layers) {
  node::NodeConfig& config = layers.config();
  for (const auto& [door, address] : config.listen) {
    // Commands find a node by its admin port, so there a conflict must stop the start.
    if (door != "admin" && layers.origin(door + "_listen") == "default") {
      config.listen_if_free.push_back(door);
    }
  }
  // ":PORT" usually means all interfaces, which only these two settings permit.
  const bool exposed = config.security.insecure || !config.security.certs.empty();
  const std::string host =
      !config.listen_host.empty() ? config.listen_host : (exposed ? "0.0.0.0" : kLoopbackHost);
  const bool alone = config.members.empty() && config.join.empty() &&
                     config.advertise_host.empty() && config.peer_advertise.host.empty();
  for (auto& [setting, address] : ListensOf(config)) {
    const bool inherits = layers.origin(setting) == "default" && !config.listen_host.empty();
    if (!inherits && !address->host.empty()) continue;
    // A single node has no peers, and no address is known that it could give to any.
    address->host =
        setting == kPeerListen && alone && node::IsWildcard(host) ? kLoopbackHost : host;
    if (inherits) layers.CopyOrigin(setting, "listen_host");
  }
}

/// Lets all nodes share one configuration but for their names, as the pods of a StatefulSet must.
void TakeIdFromMembers(Layers& layers) {
  node::NodeConfig& config = layers.config();
  const auto self = std::ranges::find(config.members, config.name, &node::MemberConfig::name);
  if (self == config.members.end() || layers.origin("id") != "default") return;
  config.id = self->id;
  layers.CopyOrigin("id", "members");
}

/// Other nodes cannot connect to "all interfaces", so such a peer listener advertises another host.
void FillPeerAdvertise(Layers& layers) {
  node::NodeConfig& config = layers.config();
  runtime::Address& advertised = config.peer_advertise;
  if (!advertised.host.empty() || !node::IsWildcard(config.peer_listen.host)) return;
  const auto self = std::ranges::find(config.members, config.id, &node::MemberConfig::id);
  const bool member = self != config.members.end();
  advertised.host = member ? self->peer.host : config.advertise_host;
  if (member && advertised.port == 0) advertised.port = self->peer.port;
  layers.CopyOrigin("peer_advertise", member ? "members" : "advertise_host");
}

Status Resolve(Layers& layers, const ConfigSources& sources) {
  CloseUnasked(layers);
  FillListenHosts(layers);
  TakeIdFromMembers(layers);
  FillPeerAdvertise(layers);
  node::NodeConfig& config = layers.config();
  Resolution resolution(layers, sources);
  for (auto& [setting, address] : ListensOf(config)) COT_TRY(resolution.Own(setting, *address));
  COT_TRY(resolution.Own("peer_advertise", config.peer_advertise));
  for (runtime::Address& seed : config.join) COT_TRY(resolution.Other("join", seed));
  for (node::MemberConfig& member : config.members) {
    COT_TRY(resolution.Other("members", member.peer));
    for (auto& [door, address] : member.addresses) {
      COT_TRY(resolution.Other("members", address));
    }
  }
  return Ok();
}

/// Plain text is limited to loopback addresses, unless `insecure` is set.
Status CheckListen(const Layers& layers, std::string_view name, const runtime::Address& address) {
  if (name == kHealthListen) return Ok();  // it serves no data
  const security::Config& security = layers.config().security;
  const bool nodes = name == kPeerListen;
  if (nodes && node::IsWildcard(node::AdvertisedPeer(layers.config()).host)) {
    return layers.Refuse(name,
                         "other nodes cannot connect to this address; set peer_advertise or "
                         "advertise_host to one that they can reach");
  }
  if (security.insecure || !security.AnswersStrangers(address.host, nodes)) return Ok();
  return layers.Refuse(
      name, security.certs.empty()
                ? "without TLS a node listens only on loopback addresses; enable TLS with --certs "
                  "(see `coterie cert issue`), use 127.0.0.x or [::1], or allow plain text with "
                  "--insecure"
                : "tls = optional accepts plain text; set tls to required, or allow plain text on "
                  "this address with --insecure");
}

/// Of a node that joins, the cluster tells who it is and who the others are.
Status CheckJoin(Layers& layers) {
  node::NodeConfig& config = layers.config();
  if (!config.members.empty()) {
    return layers.Refuse("members", "a node that joins learns the members from the cluster");
  }
  if (layers.origin("id") != "default") {
    return layers.Refuse("id", "a node that joins is given its id by the cluster");
  }
  if (!config.default_keyspaces.empty()) {
    return layers.Refuse("default_keyspaces",
                         "a node that joins finds the keyspaces of the cluster");
  }
  config.id = NodeId();
  return Ok();
}

Status CheckMembers(Layers& layers) {
  node::NodeConfig& config = layers.config();
  if (config.members.empty()) {
    config.members.push_back({config.id, config.name, node::AdvertisedPeer(config),
                              node::AdvertisedDoors(config), config.failure_domain});
  }
  if (config.members.size() > kMembersMax) {
    return layers.Refuse("members", fmt::format("a cluster has at most {} nodes", kMembersMax));
  }
  std::set<NodeId> ids;
  std::set<std::string> names;
  std::set<runtime::Address> addresses;
  node::MemberConfig* self = nullptr;
  for (node::MemberConfig& member : config.members) {
    if (!ids.insert(member.id).second) {
      return layers.Refuse("members", fmt::format("two nodes have id {}", member.id.value));
    }
    if (!names.insert(member.name).second) {
      return layers.Refuse("members", fmt::format("two nodes have the name {}", member.name));
    }
    std::vector<runtime::Address> own = {member.peer};
    for (const auto& [door, address] : member.addresses) own.push_back(address);
    for (const runtime::Address& address : own) {
      if (address.port != 0 && !addresses.insert(address).second) {
        return layers.Refuse("members", fmt::format("{} is listed twice", ToText(address)));
      }
    }
    if (member.id == config.id) self = &member;
  }
  if (self == nullptr) {
    return layers.Refuse("members", fmt::format("this node, id {}, is missing", config.id.value));
  }
  if (self->name != config.name) {
    return layers.Refuse("name",
                         fmt::format("'members' names node {} '{}'", config.id.value, self->name));
  }
  if (config.failure_domain.empty()) config.failure_domain = self->failure_domain;
  if (self->failure_domain.empty()) self->failure_domain = config.failure_domain;
  if (self->failure_domain == config.failure_domain) return Ok();
  return layers.Refuse("failure_domain", fmt::format("'members' puts node {} into '{}'",
                                                     config.id.value, self->failure_domain));
}

Status CheckTogether(Layers& layers) {
  node::NodeConfig& config = layers.config();
  const auto listens = ListensOf(config);
  for (std::size_t i = 0; i < listens.size(); ++i) {
    const auto& [name, address] = listens[i];
    COT_TRY(CheckListen(layers, name, *address));
    for (std::size_t j = 0; j < i; ++j) {
      if (*address == *listens[j].second && address->port != 0) {
        return layers.Refuse(name, fmt::format("{} is the same address", listens[j].first));
      }
    }
  }
  // Fewer, and one lost heartbeat starts an election [Raft §5.6].
  if (config.election_timeout < 3 * config.heartbeat_interval) {
    return layers.Refuse("election_timeout",
                         fmt::format("it must be at least 3 times heartbeat_interval, which is {}",
                                     DurationText(config.heartbeat_interval)));
  }
  return config.join.empty() ? CheckMembers(layers) : CheckJoin(layers);
}

std::string SettingOfVariable(std::string_view variable) {
  return user_text::Lowercase(variable.substr(kPrefix.size()));
}

/// Whether Kubernetes injected the variable for a Service whose name starts with "coterie":
/// NAME_SERVICE_HOST, NAME_SERVICE_PORT[_ETCD], NAME_PORT=tcp://... or NAME_PORT_2379_TCP[_ADDR].
/// COTERIE_ETCD_PORT=2379 is none of these: it is a mistyped setting, and still reported.
bool IsServiceLink(std::string_view variable, std::string_view value) {
  if (variable.contains("_SERVICE_") || variable == "COTERIE_PORT") return true;
  if (variable.ends_with("_PORT") && value.contains("://")) return true;
  return variable.contains("_PORT_") &&
         (variable.contains("_TCP") || variable.contains("_UDP") || variable.contains("_SCTP"));
}

std::string FlagOfSetting(std::string name) {
  std::ranges::replace(name, '_', '-');
  return "--" + name;
}

std::string Quoted(std::string_view text) {
  std::string quoted = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return quoted + '"';
}

}  // namespace

Result<Configuration> Configure(const ConfigSources& sources) {
  Layers layers;
  layers.config().memory = sources.memory;
  if (sources.file_path) {
    COT_ASSIGN(const std::vector<FileSetting> settings,
               ReadTomlSettings(sources.file_text, *sources.file_path));
    for (const FileSetting& setting : settings) {
      COT_TRY(layers.Set(setting.name, setting.value, setting.where));
    }
  }
  for (const auto& [variable, value] : sources.environment) {
    COT_ASSERT(variable.starts_with(kPrefix));
    // What other commands are about.
    if (variable == "COTERIE_ENDPOINTS" || variable == "COTERIE_CONTEXT") continue;
    if (IsServiceLink(variable, value)) continue;
    COT_TRY(layers.Set(SettingOfVariable(variable), value, variable));
  }
  for (const auto& [name, value] : sources.flags) {
    COT_TRY(layers.Set(name, value, FlagOfSetting(name)));
  }
  COT_TRY(Resolve(layers, sources));
  COT_TRY(CheckTogether(layers));

  Configuration configuration;
  for (const Setting& setting : Settings()) {
    configuration.settings.push_back(
        {std::string(setting.name), setting.get(layers.config()), layers.origin(setting.name)});
  }
  configuration.warnings = layers.TakeWarnings();
  configuration.node = std::move(layers.config());
  return configuration;
}

std::string DefaultOf(std::string_view setting) {
  const Setting* const found = FindSetting(setting);
  return found == nullptr || setting == "memory" ? "" : found->get(Layers().config());
}

std::string ConfigFileText(const node::NodeConfig& config) {
  std::string text;
  for (const Setting& setting : Settings()) {
    if (setting.name == "members") continue;
    if (setting.name == "id" && config.id == NodeId()) continue;  // it joins
    // Earlier releases refuse this setting, and must be able to read the file after a rollback.
    if (setting.name == "leader_grace" && config.leader_grace == Duration::zero()) continue;
    const bool bare =
        setting.form == kTrueOrFalse || setting.form == "NUMBER" || setting.form == "COUNT";
    const std::string value = setting.get(config);
    text += fmt::format("{} = {}\n", setting.name, bare ? value : Quoted(value));
  }
  for (const node::MemberConfig& member : config.members) {
    text += fmt::format("\n[[members]]\nid = {}\nname = {}\npeer = {}\n", member.id.value,
                        Quoted(member.name), Quoted(ToText(member.peer)));
    for (const std::string_view door : kMemberDoors) {
      const auto known = member.addresses.find(door);
      const std::string at = known == member.addresses.end() ? "" : ToText(known->second);
      const bool needed = door == kMemberDoors.front();
      if (needed || !at.empty()) text += fmt::format("{} = {}\n", door, Quoted(at));
    }
    if (member.failure_domain.empty()) continue;
    text += fmt::format("failure_domain = {}\n", Quoted(member.failure_domain));
  }
  return text;
}

}  // namespace coterie::cli
