#include "cli/config/etcd_flags.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <optional>
#include <utility>

#include "cli/config/settings.h"
#include "client/items.h"
#include "runtime/network.h"

namespace coterie::cli {
namespace {

using Flags = std::map<std::string, std::string, std::less<>>;

std::unexpected<Error> Bad(std::string message) {
  return Fail(ErrorCode::kInvalidArgument, std::move(message));
}

/// What etcd has and a node here has not, or does by itself.
struct Heedless {
  std::string_view begin;  ///< of the flag's name
  std::string_view why;
};
constexpr std::array kHeedless = {
    Heedless{"advertise-client-urls", "ignored, since it has no address that clients can reach"},
    Heedless{"auto-compaction", "ignored; history is kept until a client compacts it"},
    Heedless{"backend-", "ignored; there is no bbolt file"},
    Heedless{"client-cert-auth", "ignored; see --client-certificates"},
    Heedless{"cors", "ignored; requests from browsers are refused"},
    Heedless{"enable-", "ignored; there is no such feature"},
    Heedless{"experimental-", "ignored; there is no such feature"},
    Heedless{"grpc-keepalive-", "ignored; keepalive intervals are fixed"},
    Heedless{"initial-cluster-token", "ignored; each cluster generates a random ID"},
    Heedless{"listen-metrics-urls", "ignored; /metrics is on the client port"},
    Heedless{"log-outputs", "ignored; logs go to stderr"},
    Heedless{"logger", "ignored; see --log-format"},
    Heedless{"max-snapshots", "ignored; old files are removed automatically"},
    Heedless{"max-txn-ops", "ignored; the limit is 128 operations"},
    Heedless{"max-wals", "ignored; old files are removed automatically"},
    Heedless{"metrics", "ignored; all metrics are always exported"},
    Heedless{"peer-client-cert-auth", "ignored; with TLS, nodes always need certificates"},
    Heedless{"pre-vote", "ignored; always on"},
    Heedless{"quota-backend-bytes", "ignored; use `coterie set bytes_max 8GiB --keyspace main`"},
    Heedless{"snapshot-count", "ignored; see --snapshot-every-entries"},
    Heedless{"strict-reconfig-check", "ignored; always on"},
    Heedless{"wal-dir", "ignored; the log is in the data directory"},
};

/// What would be wrong to pass over.
constexpr std::array kRefused = {
    Heedless{"auth-token", "tokens are signed by the cluster itself"},
    Heedless{"config-file", "name its settings as flags, or as ETCD_ variables"},
    Heedless{"discovery", "name all members with --initial-cluster"},
    Heedless{"force-new-cluster", "`coterie recover` saves what is left of a cluster"},
    Heedless{"proxy", "every member takes every request"},
};

const Heedless* Find(std::span<const Heedless> rows, std::string_view flag) {
  const auto found = std::ranges::find_if(
      rows, [flag](const Heedless& row) { return flag.starts_with(row.begin); });
  return found == rows.end() ? nullptr : &*found;
}

/// --name=x, -name x, and of those that need no value --name alone.
Result<Flags> Read(const std::vector<std::string>& words, const NamedTexts& environment) {
  Flags flags;
  for (const auto& [variable, value] : environment) {
    std::string name = variable.substr(std::string_view("ETCD_").size());
    std::ranges::transform(name, name.begin(), [](char c) {
      return c == '_' ? '-' : static_cast<char>(c >= 'A' && c <= 'Z' ? c + ('a' - 'A') : c);
    });
    flags[name] = value;
  }
  for (std::size_t i = 0; i < words.size(); ++i) {
    std::string_view word = words[i];
    if (!word.starts_with('-')) return Bad(fmt::format("'{}' is no flag of etcd's.", word));
    word.remove_prefix(word.starts_with("--") ? 2 : 1);
    const std::size_t equals = word.find('=');
    const std::string name(word.substr(0, equals));
    if (equals != std::string_view::npos) {
      flags[name] = word.substr(equals + 1);
    } else if (i + 1 < words.size() && !words[i + 1].starts_with('-')) {
      flags[name] = words[++i];
    } else {
      flags[name] = "true";
    }
  }
  return flags;
}

/// The addresses in a list of URLs.
Result<std::vector<std::string>> AddressesOf(std::string_view flag, std::string_view urls) {
  std::vector<std::string> addresses;
  for (std::string_view url : ItemsIn(urls)) {
    const std::size_t scheme = url.find("://");
    if (scheme == std::string_view::npos || url.starts_with("unix")) {
      return Bad(fmt::format("--{}: '{}' is no URL such as http://10.0.0.1:2379.", flag, url));
    }
    url.remove_prefix(scheme + 3);
    addresses.emplace_back(url.substr(0, url.find('/')));
  }
  if (addresses.empty()) return Bad(fmt::format("--{} names nothing.", flag));
  return addresses;
}

bool IsLocal(std::string_view address) {
  return address.starts_with("127.") || address.starts_with("localhost") ||
         address.starts_with("[::1]");
}

/// A node listens at one address: of several, one that others reach.
Result<std::string> AddressOf(std::string_view flag, std::string_view urls) {
  COT_ASSIGN(const std::vector<std::string> all, AddressesOf(flag, urls));
  const auto outside = std::ranges::find_if_not(all, IsLocal);
  return outside == all.end() ? all.front() : *outside;
}

/// "n1=http://10.0.0.1:2380,...", by name. A name that is there twice has several URLs: the first
/// counts.
Result<std::map<std::string, std::string>> ClusterOf(std::string_view text) {
  constexpr std::string_view kFlag = "initial-cluster";
  std::map<std::string, std::string> members;
  for (const std::string_view one : ItemsIn(text)) {
    const std::size_t equals = one.find('=');
    if (equals == std::string_view::npos) {
      return Bad(fmt::format("--{}: '{}' is not NAME=URL.", kFlag, one));
    }
    COT_ASSIGN(std::string peer, AddressOf(kFlag, one.substr(equals + 1)));
    members.emplace(one.substr(0, equals), std::move(peer));
  }
  return members;
}

/// As where etcd's clients are, `by` further: several nodes of one machine differ there.
Result<std::string> Beside(const std::string& address, int by) {
  const std::size_t colon = address.rfind(':');
  int port = 0;
  if (colon != std::string::npos) {
    std::from_chars(address.data() + colon + 1, address.data() + address.size(), port);
  }
  if (port <= 0 || port + by > 65535) return Bad(fmt::format("'{}' has no usual port.", address));
  return fmt::format("{}:{}", address.substr(0, colon), port + by);
}

class Mapping {
 public:
  Mapping(Flags flags, Flags words) : flags_(std::move(flags)), words_(std::move(words)) {}

  Result<EtcdFlags> Run() {
    const std::string name = Take("name", "default");
    Set("name", name);
    Set("data_dir", Take("data-dir", name + ".etcd"));
    COT_ASSIGN(const std::string client,
               AddressOf("listen-client-urls", Take("listen-client-urls", kClientUrl)));
    Set("etcd_listen", client);
    SetAdvertised();
    // What others reach it by, where it listens everywhere.
    const std::string listen = Take("listen-peer-urls", kPeerUrl);
    COT_ASSIGN(const std::string peer, AddressOf("initial-advertise-peer-urls",
                                                 Take("initial-advertise-peer-urls", listen)));
    Set("peer_listen", peer);
    COT_ASSIGN(const std::string admin, Beside(client, kAdminBeside));
    if (!flags_.contains("admin-listen")) Set("admin_listen", admin);
    COT_TRY(SetMembers(name, peer, client));
    COT_TRY(SetTimes());
    COT_TRY(SetCertificates());
    COT_TRY(SetRest());
    return std::move(result_);
  }

 private:
  static constexpr const char* kClientUrl = "http://127.0.0.1:2379";
  static constexpr const char* kPeerUrl = "http://127.0.0.1:2380";
  static constexpr int kAdminBeside = 7070 - 2379;

  std::string Take(std::string_view flag, std::string otherwise = "") {
    const auto found = flags_.find(flag);
    if (found == flags_.end()) return otherwise;
    std::string value = std::move(found->second);
    flags_.erase(found);
    return value;
  }
  void Set(std::string setting, std::string value) {
    result_.settings.emplace_back(std::move(setting), std::move(value));
  }

  /// Scripts often advertise 0.0.0.0, which etcd accepts; then the flag is reported as ignored.
  void SetAdvertised() {
    const auto urls = flags_.find("advertise-client-urls");
    if (urls == flags_.end()) return;
    const Result<std::string> address = AddressOf(urls->first, urls->second);
    node::NodeConfig checked;
    if (!address || !FindSetting("etcd_advertise")->set(*address, checked)) return;
    Set("etcd_advertise", *address);
    flags_.erase(urls);
  }

  /// Founders are numbered by their names: each of them comes to the same.
  Status SetMembers(const std::string& name, const std::string& peer, const std::string& client) {
    // Who joins later is not told the token (`etcdctl member add`).
    Set("cluster", "etcd-cluster");
    COT_ASSIGN(auto members, ClusterOf(Take("initial-cluster", name + "=http://" + peer)));
    const std::string state = Take("initial-cluster-state", "new");
    if (!members.contains(name)) {
      return Bad(fmt::format("--initial-cluster does not name this member, '{}'.", name));
    }
    std::string list;
    if (state == "existing") {
      members.erase(name);
      for (const auto& [other, at] : members) list += (list.empty() ? "" : ",") + at;
      Set("join", list);
      return Ok();
    }
    int id = 0;
    for (const auto& [member, at] : members) {
      ++id;
      if (member == name) Set("id", fmt::to_string(id));
      list += fmt::format("{}{}/{}/{}/{}", list.empty() ? "" : ",", id, member, at,
                          member == name ? client : "");
    }
    Set("members", list);
    return Ok();
  }

  /// In milliseconds there.
  Status SetTimes() {
    for (const auto& [flag, setting] : {std::pair{"heartbeat-interval", "heartbeat_interval"},
                                        std::pair{"election-timeout", "election_timeout"}}) {
      const std::string value = Take(flag);
      if (!value.empty()) Set(setting, value + "ms");
    }
    return Ok();
  }

  /// Ours are three files of one directory, for clients and nodes.
  Status SetCertificates() {
    std::string directory;
    for (const auto& [flag, file] :
         {std::pair{"cert-file", "/tls.crt"}, std::pair{"key-file", "/tls.key"},
          std::pair{"trusted-ca-file", "/ca.crt"}, std::pair{"peer-cert-file", "/tls.crt"},
          std::pair{"peer-key-file", "/tls.key"}, std::pair{"peer-trusted-ca-file", "/ca.crt"}}) {
      const std::string path = Take(flag);
      if (path.empty()) continue;
      const std::string in = path.substr(0, path.rfind('/') + 1);
      const bool fits = path.ends_with(file) && (directory.empty() || directory == in);
      if (!fits) {
        return Bad(
            fmt::format("--{} {}: a node's certificate is ca.crt, tls.crt and tls.key in one "
                        "directory, which --certs names (`coterie cert issue`).",
                        flag, path));
      }
      directory = in;
    }
    if (!directory.empty()) Set("certs", directory);
    return Ok();
  }

  Status SetRest() {
    const std::string level = Take("log-level");
    if (!level.empty()) Set("log_level", level == "panic" || level == "fatal" ? "error" : level);
    const std::string request = Take("max-request-bytes");
    if (!request.empty()) Set("request_bytes_max", request + "B");
    for (const std::string_view door : {
#define COT_DOOR(name, port, serves, examples) std::string_view(#name),
#include "door/common/doors.inc"
#undef COT_DOOR
         }) {
      if (door == "etcd" || door == "admin") continue;
      if (!flags_.contains(std::string(door) + "-listen"))
        Set(std::string(door) + "_listen", "none");
    }
    for (const auto& [flag, value] : flags_) {
      std::string setting = flag;
      std::ranges::replace(setting, '-', '_');
      if (FindSetting(setting) != nullptr) {
        Set(setting, value);
      } else if (const Heedless* row = Find(kHeedless, flag)) {
        result_.heedless.push_back(fmt::format("--{}: {}", flag, row->why));
      } else if (const Heedless* refused = Find(kRefused, flag)) {
        return Fail(ErrorCode::kUnimplemented, fmt::format("--{}: {}.", flag, refused->why));
      } else if (!words_.contains(flag)) {
        // As etcd does: Kubernetes sets ETCD_PORT and more wherever a service is called etcd.
        result_.heedless.push_back(fmt::format("a variable for --{}: there is no such flag", flag));
      } else {
        return Bad(
            fmt::format("--{} is neither a flag of etcd's nor one of `coterie start`.", flag));
      }
    }
    return Ok();
  }

  Flags flags_;        // that are not done yet
  const Flags words_;  // of the command line alone
  EtcdFlags result_;
};

}  // namespace

Result<EtcdFlags> FromEtcd(const std::vector<std::string>& words, const NamedTexts& environment) {
  COT_ASSIGN(Flags flags, Read(words, environment));
  COT_ASSIGN(Flags given, Read(words, {}));
  return Mapping(std::move(flags), std::move(given)).Run();
}

}  // namespace coterie::cli
