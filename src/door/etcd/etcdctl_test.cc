// Debian's etcdctl against the door and against Debian's etcd: the same commands in the same order
// must print the same. What differs by nature is masked: addresses, ids, terms, versions, sizes,
// hashes.
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <optional>
#include <regex>

#include "door/common/testing/server_process.h"

namespace coterie::door::etcd {
namespace {

/// One server under test, and what its commands have printed that later ones need.
struct Peer {
  std::string endpoint;
  std::string lease;  // the last one granted

  std::string Run(std::string command) {
    const auto replace = [&](const std::string& what, const std::string& with) {
      for (std::size_t at = command.find(what); at != std::string::npos;
           at = command.find(what, at)) {
        command.replace(at, what.size(), with);
      }
    };
    // Its default timeouts are 5 and 2 s; these only end a hang. They are flags because put and get
    // set their deadline before they read the environment.
    const std::string etcdctl =
        "etcdctl --command-timeout 60s --dial-timeout 60s --keepalive-timeout 60s --endpoints " +
        endpoint;
    replace("(exec CTL", "(exec " + etcdctl);
    replace("CTL", "timeout 90 " + etcdctl);
    replace("URL", "http://" + endpoint);
    replace("LEASE", lease);
    std::string output = Shell("export ETCDCTL_API=3; " + command);
    std::smatch granted;
    if (std::regex_search(output, granted, std::regex("lease ([0-9a-f]{16}) granted")))
      lease = granted[1];
    return output;
  }
};

/// Reads the first COUNT lines that a command which does not end by itself prints, then kills it:
/// asked to end, it might or might not find the time to release what it holds.
std::string FirstLines(int count, const std::string& command) {
  return "exec 3< <(exec " + command + " 2>&1); timeout 90 head -n " + std::to_string(count) +
         " <&3; kill -9 $!; wait $! 2>/dev/null";
}

std::string Mask(std::string text) {
  static const std::vector<std::pair<std::regex, std::string>> masks = {
      // The client's own log of a failed call; what it says is printed again as the error.
      {std::regex(R"re(\{"level":"warn"[^\n]*\n)re"), ""},
      {std::regex(R"re(127\.0\.0\.\d+:\d+)re"), "<address>"},
      {std::regex(R"re("(cluster_id|member_id|ID|leader)":"?\d+"?)re"), "\"$1\":<id>"},
      {std::regex(R"re("raft_term":"?\d+"?)re"), "\"raft_term\":<term>"},
      {std::regex(R"re(\b[0-9a-f]{15,16}\b)re"), "<hex>"},
      // A random lease ID in a key has no leading zeros, so it may be shorter.
      {std::regex(R"re(\b(mutex|election)/[0-9a-f]+)re"), "$1/<hex>"},
      {std::regex(R"re(took = [^\s]+)re"), "took = <time>"},
      // A failed precondition has been HTTP's 400 since etcd 3.5.
      {std::regex(R"re(\} 412)re"), "} 400"},
      {std::regex(R"re("took":"[^"]+")re"), "\"took\":<time>"},
  };
  for (const auto& [pattern, with] : masks) text = std::regex_replace(text, pattern, with);
  return text;
}

class Etcdctl : public testing::Test {
 protected:
  static constexpr char kPeerAddress[] = "127.0.0.78:23790";
  static constexpr char kPeerRaftAddress[] = "127.0.0.78:23800";

  Etcdctl() : ours_server({Beside("door_etcd_single_node"), "127.0.0.1:0"}) {
    ours.endpoint = ours_server.FirstLine();
  }

  Peer ours;
  ServerProcess ours_server;
};

/// Every command of the comparison, in order: each may build on what the ones before it wrote.
std::vector<std::string> Commands() {
  return {
      "CTL get nothing",
      "CTL put a 1",
      "CTL put a 2 -w json",
      "CTL put a 3 --prev-kv",
      "CTL get a",
      "CTL get a -w json",
      "CTL get a --print-value-only",
      "CTL get a --rev 2",
      "CTL get a --rev 100",
      "CTL put b 1; CTL put ba 2; CTL put bb 3; CTL put c 1",
      "CTL get b --prefix",
      "CTL get b --prefix --keys-only",
      "CTL get b --prefix --limit 2 -w json",
      "CTL get b --prefix --count-only -w json",
      "CTL get b c",
      "CTL get b --from-key",
      "CTL get '' --prefix --sort-by MODIFY --order DESCEND",
      "CTL get '' --prefix --sort-by VALUE --order ASCEND",
      "CTL get '' --prefix --sort-by KEY --order DESCEND --limit 2 -w json",
      "CTL get a --consistency s",
      "CTL get ''",
      "CTL put '' 1",
      "printf 'with\\nnewline' | CTL put multi; CTL get multi",
      "CTL put a --ignore-value",
      "CTL put none --ignore-value",
      "CTL put none 1 --ignore-lease",
      "CTL put a 1 --lease 123",
      "CTL del none",
      "CTL del ba",
      "CTL del bb --prev-kv",
      "CTL put d1 1; CTL put d2 2; CTL del d --prefix -w json",
      "CTL put e1 1; CTL put e2 2; CTL del e --prefix --prev-kv",
      "CTL get a -w fields | grep -v -e ID -e RaftTerm",
      R"(printf 'value("a") = "3"\n\nput t 1\n\nput t 2\n\n' | CTL txn)",
      R"(printf 'value("a") = "none"\n\nput t 1\n\nput t 2\nget t\n\n' | CTL txn)",
      R"(printf 'mod("t") > "0"\nver("t") = "2"\n\nget t\ndel t\n\n\n' | CTL txn -w json)",
      R"(printf 'create("none") = "0"\n\nput created 1\n\n\n' | CTL txn)",
      R"(printf '\nput dup 1\nput dup 2\n\n\n' | CTL txn)",
      R"(printf 'val("a") != "3"\n\n\nget a\nget b\n\n' | CTL txn)",
      "CTL lease grant 0",
      "CTL lease revoke LEASE >/dev/null 2>&1",  // it lasts 2 s, and may have expired
      "CTL lease grant 600",
      "CTL lease grant 700",
      "CTL lease grant 9000000001",
      "CTL put leased 1 --lease LEASE; CTL get leased -w json | sed 's/\"lease\":[0-9]*/lease/'",
      "CTL lease list",
      "CTL lease timetolive LEASE --keys | sed 's/remaining([0-9]*s)/remaining/'",
      "CTL lease keep-alive LEASE --once",
      "CTL lease revoke LEASE; CTL get leased",
      "CTL lease revoke LEASE",
      "CTL lease timetolive LEASE",
      "CTL lease keep-alive LEASE --once",
      FirstLines(12, "CTL watch --rev 1 a"),
      FirstLines(8, "CTL watch --rev 1 --prev-kv a"),
      FirstLines(10, "CTL watch --rev 1 --prefix b"),
      FirstLines(1, "CTL watch --rev 2 a -w json"),
      FirstLines(6, "CTL watch --rev 1 e f"),
      "CTL compaction 5",
      "CTL compaction 5",
      "CTL compaction 1000",
      "CTL compaction 6 --physical",
      "CTL get a --rev 5",
      "CTL watch --rev 2 a",
      // What they leave behind goes with its lease, at a time of each server's own: it goes before.
      FirstLines(1, "CTL lock --ttl 600 mutex") + "; CTL lock another echo locked",
      FirstLines(2, "CTL elect election me"),
      "CTL del election --prefix; CTL del mutex --prefix",
      "CTL member list | cut -d, -f2,5-",
      "CTL endpoint health -w json",
      "CTL endpoint status -w json | sed -E 's/\"(version|dbSize|dbSizeInUse|raftIndex|raftTerm|"
      "raftAppliedIndex|revision)\":[\"0-9.]*/\\1/g'",
      "CTL endpoint hashkv -w json | sed -E 's/\"(hash|compact_revision)\":-?[0-9]*/\\1/g'",
      "CTL alarm list",
      "CTL alarm disarm",
      "CTL defrag",
      "CTL move-leader 1234",
      "CTL put x 1",
      "CTL user list; CTL role list",
      "CTL auth disable",
      "CTL auth enable",
      "CTL user get me; CTL user delete me; CTL user grant-role me us",
      "CTL role get us; CTL role delete us",
      "CTL --user root:secret get a",
      "curl -s -o /dev/null -w '%{content_type}' URL/health",
      "curl -s -o /dev/null -w '%{content_type}' URL/version",
      "head -c 1600000 /dev/zero | tr '\\0' v | CTL put big",
      "head -c 1500000 /dev/zero | tr '\\0' v | CTL put big; CTL get big | wc -c; CTL del big",
      "curl -s URL/health | sed 's/,\"reason\":\"\"//'",
      "curl -s -o /dev/null -w '%{http_code}' -X POST URL/version",
      "curl -s -o /dev/null -w '%{http_code}' URL/nothing",
      "CTL get '' --prefix --keys-only",
      "CTL get '' --from-key -w json",
  };
}

/// Users, roles and permissions, up to the end of authentication.
std::vector<std::string> AuthCommands() {
  return {
      "CTL user add root:r; CTL user add alice:a; CTL user add alice:a",
      "CTL user list; CTL user get alice; CTL user get nobody",
      "CTL role add app; CTL role add app; CTL role list",
      "CTL role grant-permission app readwrite a b; CTL role grant-permission app read w; CTL role "
      "get app",
      "CTL role grant-permission nosuch read x; CTL role get nosuch; CTL role delete nosuch",
      "CTL role revoke-permission app w; CTL role revoke-permission app w; CTL role get app",
      "CTL user grant-role alice app; CTL user grant-role alice nosuch; CTL user grant-role nobody "
      "app",
      "CTL user get alice --detail; CTL user revoke-role alice nosuch; CTL user delete nobody",
      "CTL auth enable",
      "CTL --user root:r user get root",
      "CTL get a",
      "CTL --user alice:a put a1 x; CTL --user alice:a put c x",
      "CTL --user alice:a get a b; CTL --user alice:a get a c; CTL --user alice:a get a --from-key",
      "CTL --user alice:wrong get a; CTL --user nobody:a get a",
      "CTL --user alice:a user list; CTL --user alice:a user get alice; CTL --user alice:a user "
      "get root",
      "CTL --user alice:a role get app; CTL --user alice:a role list",
      "CTL --user alice:a put a1 y --prev-kv; CTL --user alice:a del a1 --prev-kv",
      R"(printf 'value("c") = "x"\n\nput a1 1\n\n\n' | CTL --user alice:a txn)",
      "CTL --user root:r user delete root; CTL --user root:r role delete root",
      "CTL --user root:r role delete app; CTL --user alice:a get a1",
      "CTL --user root:r user delete alice; CTL --user root:r auth disable; CTL get a1",
  };
}

std::string Post(const std::string& path, const std::string& body) {
  return "curl -s -w ' %{http_code}' URL" + path + " -d '" + body + "'";
}

/// Without the code: etcd's Lock and Election answer 2, Unknown, whatever the cause.
std::string PostForText(const std::string& path, const std::string& body) {
  return Post(path, body) + R"( | sed 's/,"code".*//')";
}

/// The same for the JSON gateway.
std::vector<std::string> GatewayCommands() {
  return {
      Post("/v3/kv/put", R"({"key":"Zm9v","value":"YmFy"})"),
      Post("/v3/kv/put", R"({"key":"Zm9v","value":"","prev_kv":true})"),
      Post("/v3beta/kv/put", R"({"key":"Zm9w","value":"YmFy","lease":0})"),
      Post("/v3/kv/range", R"({"key":"Zm9v"})"),
      Post("/v3/kv/range", R"({"key":"bm9uZQ=="})"),
      Post("/v3/kv/range", R"({"key":"Zm8=","range_end":"ZnA=","sort_order":"DESCEND"})"),
      Post("/v3/kv/range", R"({"key":"Zm8=","rangeEnd":"ZnA=","sort_order":2,"limit":"1"})"),
      Post("/v3/kv/range", R"({"key":"Zm8=","range_end":"ZnA=","count_only":true})"),
      Post("/v3/kv/range", R"({"key":"Zm9v","revision":"100000"})"),
      Post("/v3/kv/range", "{}"),
      Post("/v3/kv/txn", R"({"compare":[{"key":"bA==","target":"CREATE","create_revision":"0"}],)"
                         R"("success":[{"request_put":{"key":"bA==","value":"bWU="}}]})"),
      Post("/v3/kv/txn", R"({"compare":[{"key":"bA==","target":"CREATE","create_revision":"0"}],)"
                         R"("success":[{"request_put":{"key":"bA==","value":"bWU="}}]})"),
      Post("/v3/kv/txn", R"({"compare":[{"key":"bA==","target":"VALUE","value":"eW91"}],"failure":)"
                         R"([{"request_txn":{"compare":[{"key":"bA==","result":"GREATER","target":)"
                         R"("VERSION","version":0}],"success":[{"request_delete_range":)"
                         R"({"key":"bA==","prev_kv":true}},{"request_range":{"key":"bA=="}}]}}]})"),
      Post("/v3/lease/grant", R"({"TTL":600,"ID":"77"})"),
      Post("/v3/lease/grant", R"({"TTL":600,"ID":77})"),
      Post("/v3/lease/keepalive", R"({"ID":77})"),
      Post("/v3/lease/keepalive", R"({"ID":78})"),
      Post("/v3/kv/lease/leases", ""),
      Post("/v3/lock/lock", R"({"name":"bG9jaw==","lease":77})"),
      Post("/v3/lock/unlock", R"({"key":"bG9jay80ZA=="})"),
      PostForText("/v3/lock/unlock", "{}"),
      PostForText("/v3/lock/lock", R"({"name":"bG9jaw==","lease":78})"),
      Post("/v3/election/leader", R"({"name":"ZQ=="})"),
      Post("/v3/election/campaign", R"({"name":"ZQ==","lease":77,"value":"bWU="})"),
      Post("/v3/election/leader", R"({"name":"ZQ=="})"),
      Post("/v3/election/proclaim", R"({"leader":{"name":"ZQ==","key":"ZS80ZA==","rev":1}})"),
      Post("/v3/election/proclaim", "{}"),
      Post("/v3/election/resign", "{}"),
      Post("/v3/election/resign",
           R"({"leader":{"name":"ZQ==","key":"ZS80ZA==","rev":1,"lease":77}})"),
      Post("/v3/lease/revoke", R"({"ID":77})"),
      Post("/v3/lease/revoke", R"({"ID":77})"),
      Post("/v3/cluster/member/list", "{}"),
      Post("/v3/auth/authenticate", R"({"name":"root","password":"secret"})"),
      Post("/v3/auth/user/list", "{}"),
      Post("/v3/auth/enable", "{}"),
      "curl -s -o /dev/null -w '%{http_code} %{content_type}' URL/v3/kv/range -d '{'",
      "curl -s -o /dev/null -w '%{http_code}' URL/v3/kv/nothing -d '{}'",
      FirstLines(2, R"(curl -sN URL/v3/watch -d '{"create_request":{"key":"Zm8=",)"
                    R"("range_end":"ZnA=","start_revision":"1","prev_kv":true}}')"),
      "CTL put foo/a 1",
      FirstLines(1, R"(curl -sN URL/v3/election/observe -d '{"name":"Zm9v"}')"),
      Post("/v3/kv/compaction", R"({"revision":"100000"})"),
      Post("/v3/kv/deleterange", R"({"key":"Zm8=","range_end":"ZnA=","prev_kv":true})"),
  };
}

/// A directory of this process, gone with this.
struct Directory {
  explicit Directory(const std::string& name)
      : path(testing::TempDir() + "coterie_" + name + "_" + std::to_string(::getpid())) {}
  Directory(const Directory&) = delete;
  ~Directory() { std::filesystem::remove_all(path); }
  const std::string path;
};

class Compared : public Etcdctl {
 protected:
  static std::string Url(const std::string& address) { return "http://" + address; }

  /// Starts an etcd of one member on what is in the directory.
  void StartPeer() {
    const std::string client = Url(kPeerAddress);
    const std::string raft = Url(kPeerRaftAddress);
    server_.emplace(std::vector<std::string>{"etcd",         "--name",
                                             "solo",         "--data-dir",
                                             dir_.path,      "--listen-client-urls",
                                             client,         "--advertise-client-urls",
                                             client,         "--listen-peer-urls",
                                             raft,           "--initial-advertise-peer-urls",
                                             raft,           "--initial-cluster",
                                             "solo=" + raft, "--log-level",
                                             "fatal",        "--log-outputs",
                                             "/dev/null",    "--logger",
                                             "zap"});
    const std::string up = etcd.Run(
        "for i in {1..600}; do CTL endpoint health >/dev/null 2>&1 && echo up "
        "&& break; sleep 0.1; done");
    ASSERT_EQ(up, "up\n") << "etcd did not start";
    ASSERT_FALSE(ours.endpoint.empty()) << "the door's test server did not start";
  }
  void Compare(const std::vector<std::string>& commands) {
    for (const std::string& command : commands) {
      const std::string expected = Mask(etcd.Run(command));
      EXPECT_EQ(Mask(ours.Run(command)), expected) << command;
    }
  }

  Peer etcd{kPeerAddress, ""};
  Directory dir_{"etcd"};

 private:
  std::optional<ServerProcess> server_;
};

// Claim: for every command, the door's answer through etcdctl is etcd's.
TEST_F(Compared, PrintsWhatEtcdPrints) {
  StartPeer();
  std::vector<std::string> commands = Commands();
  std::ranges::move(AuthCommands(), std::back_inserter(commands));
  Compare(commands);
}

// Claim: what the JSON gateway answers is what etcd's does.
TEST_F(Compared, GatewayAnswersWhatEtcdAnswers) {
  StartPeer();
  Compare(GatewayCommands());
}

// Claim: etcd's tools find a snapshot sound, and an etcd that starts from it holds the same keys at
// the same revisions: small ones, large ones, and enough of them for a tree of three levels.
TEST_F(Compared, EtcdStartsFromASnapshot) {
  const Directory saved("snapshot");
  std::filesystem::create_directory(saved.path);
  const std::string file = saved.path + "/db";
  const std::string filled = ours.Run(
      "python3 -c \"\n"
      "import base64, http.client, json\n"
      "code = lambda text: base64.b64encode(text.encode()).decode()\n"
      "put = lambda i, n: {'request_put': {'key': code(f'k{i}'), 'value': code('v' * n)}}\n"
      "at = http.client.HTTPConnection('" +
      ours.endpoint +
      "')\n"
      "for i in range(0, 3000, 100):\n"
      "  ops = [put(j, 300 if j % 500 else 9000) for j in range(i, i + 100)]\n"
      "  at.request('POST', '/v3/kv/txn', json.dumps({'success': ops}))\n"
      "  assert at.getresponse().read()\n"
      "\"; CTL del k1 k11; CTL lease grant 600; CTL put k5 changed; CTL del k7");
  ASSERT_NE(filled.find("granted"), std::string::npos) << filled;
  ours.Run("CTL put leased 1 --lease LEASE; CTL snapshot save " + file);
  const std::string status = ours.Run("etcdctl snapshot status " + file + " -w json");
  EXPECT_NE(status.find(R"("totalKey":2892,)"), std::string::npos) << status;
  const std::string raft = Url(kPeerRaftAddress);
  const std::string restored =
      etcd.Run("etcdctl snapshot restore " + file + " --name solo --data-dir " + dir_.path +
               " --initial-cluster solo=" + raft + " --initial-advertise-peer-urls " + raft);
  ASSERT_TRUE(std::filesystem::exists(dir_.path)) << restored;
  StartPeer();
  etcd.lease = ours.lease;
  Compare({"CTL get '' --prefix -w json", "CTL get k5 -w json", "CTL lease list",
           "CTL lease timetolive LEASE --keys | sed 's/remaining([0-9]*s)/remaining/'",
           "CTL put k5 more -w json"});
}

}  // namespace
}  // namespace coterie::door::etcd
