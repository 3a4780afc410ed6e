#include "cli/config/config.h"

#include <gtest/gtest.h>

#include "cli/config/settings.h"
#include "door/common/doors.h"
#include "node/host/advertised.h"

namespace coterie::cli {
namespace {

ConfigSources FileSources(std::string text) {
  ConfigSources sources;
  sources.file_path = "n.toml";
  sources.file_text = "data_dir = \"/d\"\n" + std::move(text);
  return sources;
}

std::string OriginOf(const Configuration& configuration, std::string_view name) {
  for (const SettingInForce& setting : configuration.settings) {
    if (setting.name == name) return setting.origin;
  }
  return "no such setting";
}

/// The code and message with which a file's text is refused.
Error Refusal(std::string text) {
  Result<Configuration> configuration = Configure(FileSources(std::move(text)));
  return configuration ? Error{ErrorCode::kStopped, Outcome::kNotApplied, "it was accepted"}
                       : configuration.error();
}

// Claim: a later source wins, and every setting in force tells who set it, down to the file's line.
TEST(Config, LaterSourceWinsAndOriginIsKept) {
  ConfigSources sources =
      FileSources("name = \"file\"\ncluster = \"file\"\nlog_level = \"warn\"\n");
  sources.environment = {{"COTERIE_CLUSTER", "environment"}, {"COTERIE_LOG_LEVEL", "error"}};
  sources.flags = {{"log_level", "debug"}};
  const Result<Configuration> configuration = Configure(sources);
  ASSERT_TRUE(configuration) << configuration.error().message;
  EXPECT_EQ(configuration->node.name, "file");
  EXPECT_EQ(configuration->node.cluster, "environment");
  EXPECT_EQ(configuration->node.log_level, LogLevel::kDebug);
  EXPECT_EQ(OriginOf(*configuration, "name"), "n.toml:2");
  EXPECT_EQ(OriginOf(*configuration, "cluster"), "COTERIE_CLUSTER");
  EXPECT_EQ(OriginOf(*configuration, "log_level"), "--log-level");
  EXPECT_EQ(OriginOf(*configuration, "peer_listen"), "default");
}

// Claim: a fraction needs no quotes.
TEST(Config, AFractionIsADecimalNumber) {
  for (const std::string number : {"0.00001", "1e-5", "\"0.00001\""}) {
    const auto configuration = Configure(FileSources("trace_sample_ratio = " + number));
    ASSERT_TRUE(configuration) << configuration.error().message;
    EXPECT_EQ(configuration->node.trace_sample_ratio, 0.00001);
  }
  for (const std::string number : {"1.5", "-0.5", "nan", "inf", "1e308"})
    EXPECT_EQ(Refusal("trace_sample_ratio = " + number).code, ErrorCode::kInvalidConfig) << number;
}

// Claim: a setting of several takes a list or one text with commas, and only such a setting does.
TEST(Config, ListsInTheFile) {
  const auto list = Configure(FileSources("join = [\"127.0.0.1:7071\", \"127.0.0.2:7071\"]\n"));
  ASSERT_TRUE(list) << list.error().message;
  const auto text = Configure(FileSources("join = \"127.0.0.1:7071,127.0.0.2:7071\"\n"));
  ASSERT_TRUE(text) << text.error().message;
  EXPECT_EQ(list->node.join.size(), 2u);
  EXPECT_EQ(list->node.join, text->node.join);
  EXPECT_TRUE(Configure(FileSources("default_keyspaces = [\"a:replication=raft\"]\n")));
  EXPECT_TRUE(Configure(FileSources("members = [\"1/n1/127.0.0.1:7071/127.0.0.1:2379\"]\n")));
  EXPECT_NE(Refusal("join = [1]\n").message.find("a string without commas"), std::string::npos);
  EXPECT_NE(Refusal("join = [\"a,b\"]\n").message.find("a string without commas"),
            std::string::npos);
  EXPECT_NE(Refusal("name = [\"n1\"]\n").message.find("must be a string"), std::string::npos);
}

// Claim: a key that does not exist is refused, naming its line and the key that was probably meant.
TEST(Config, UnknownKeyNamesTheNearest) {
  const Error error = Refusal("hearbeat_interval = \"50ms\"\n");
  EXPECT_EQ(error.code, ErrorCode::kUnknownConfigKey);
  EXPECT_NE(error.message.find("n.toml:2"), std::string::npos) << error.message;
  EXPECT_NE(error.message.find("did you mean 'heartbeat_interval'"), std::string::npos)
      << error.message;
  EXPECT_EQ(Refusal("[section]\nx = 1\n").code, ErrorCode::kUnknownConfigKey);

  ConfigSources sources = FileSources("");
  sources.environment = {{"COTERIE_DATADIR", "/x"}};
  const Result<Configuration> configuration = Configure(sources);
  ASSERT_FALSE(configuration);
  EXPECT_NE(configuration.error().message.find("'data_dir'"), std::string::npos);
}

// Claim: a value that cannot be used is refused with its place and what is wrong with it.
TEST(Config, BadValuesAreRefused) {
  struct Case {
    std::string text;
    std::string says;
  };
  const Case cases[] = {
      {"id = 0", "from 1 to"},
      {"id = \"x\"", "start with a number"},
      {"id = 3.5", "whole number"},
      {"name = \"a b\"", "only letters"},
      {"etcd_listen = \"2379\"", "127.0.0.1:2379"},
      {"demo = \"perhaps\"", "true or false"},
      {"heartbeat_interval = 100", "needs a unit"},
      {"request_bytes_max = \"1TX\"", "unit must be"},
      {"request_bytes_max = \"1GiB\"", "from 1KiB to 32MiB"},
      {"wal_segment_bytes = 99999999999999999999", "n.toml:2"},
      {"memory = \"18446744073709551615GiB\"", "too large"},
      {"memory = \"64MiB\"", "from 128MiB"},
      {"log_level = \"loud\"", "debug, info, warn or error"},
      {"log_format = \"xml\"", "text or json"},
      {"clock_source = \"sundial\"", "kernel, clockbound"},
      {"clock_source = \"0ms\"", "from 1ms to 60s"},
      {"slow_operation = 0", "needs a unit"},
      {"election_timeout = \"200ms\"", "at least 3 times heartbeat_interval"},
      {"admin_listen = \"127.0.0.1:2379\"", "the same address"},
      {"members = [1]", "must be a table"},
      {"[[members]]\nid = 1\nname = \"n1\"", "needs 'peer'"},
      {"redis_listen = \"127.0.0.1:2379\"", "the same address"},
      {"redis_listen = \"no\"", "127.0.0.1:2379"},
      {"redis_listen = \"10.0.0.1:6379\"", "without TLS"},
      {"tls = \"none\"", "one of required, optional"},
      {"client_certificates = \"maybe\"", "one of required, optional, none"},
      {"peer_listen = \"0.0.0.0:7071\"", "set peer_advertise"},
      {"advertise_host = \"0.0.0.0\"", "others can connect to"},
      {"advertise_host = \"db:1\"", "a host name or an IP address"},
      {"kafka_advertise = \"http://db\"", "an address and a port"},
      {"listen_host = \"10.0.0.1\"", "without TLS"},
      {"health_listen = \":2379\"", "the same address"},
      {"memory = \"1,5 GB\"", "without a comma"},
      {"join = \"127.0.0.2\"", "an address and a port"},
      {"id = 2\njoin = \"127.0.0.2:7071\"", "given its id by the cluster"},
      {"join = \"127.0.0.2:7071\"\nmembers = \"1/n1/127.0.0.1:1/127.0.0.1:2\"",
       "learns the members"},
      {"join = \"127.0.0.2:7071\"\ndefault_keyspaces = \"a\"", "finds the keyspaces"},
      {"failure_domain = \"a b\"", "only letters"},
      {"failure_domain = \"a\"\nmembers = \"1/n1/127.0.0.1:1/127.0.0.1:2///b\"",
       "puts node 1 into 'b'"},
      {"default_keyspaces = \"a:replication=raft:write=2\"",
       "replication raft conflicts with write 2"},
      {"default_keyspaces = \"a:colour=red\"", "no 'colour'"},
      {"[[members]]\nid = 2\nname = \"n2\"\npeer = \"127.0.0.1:7071\"\netcd = \"127.0.0.1:1\"",
       "id 1, is missing"},
      {"members = \"1/n1/127.0.0.1:1/127.0.0.1:2,1/n2/127.0.0.1:3/127.0.0.1:4\"", "have id 1"},
      {"members = \"1/n1/127.0.0.1:1/127.0.0.1:2,2/n2/127.0.0.1:1/127.0.0.1:4\"", "listed twice"},
      {"members = \"1/other/127.0.0.1:1/127.0.0.1:2\"", "names node 1 'other'"},
      {"name = ", "not TOML"},
      {"\xc6\xa5+", "2: not TOML"},
      {"[ \x01\r", "2: not TOML"},
      {"[\\", "not TOML"},
      {"name = \"n\" # \xc6\xa5\nn\xc3\xa4me = 1", "3: not TOML"},
  };
  for (const Case& c : cases) {
    const Error error = Refusal(c.text + "\n");
    EXPECT_EQ(error.code, ErrorCode::kInvalidConfig) << c.text << ": " << error.message;
    EXPECT_NE(error.message.find(c.says), std::string::npos) << c.text << ": " << error.message;
  }
  EXPECT_EQ(Refusal("[[members]]\nid = 1\nnmae = \"n1\"\n").code, ErrorCode::kUnknownConfigKey);
}

// Claim: without TLS a node listens on loopback only.
TEST(Config, ListensOnLoopbackOnly) {
  for (const char* address : {"0.0.0.0:2379", "10.0.0.1:2379", "[::]:2379"}) {
    const Error error = Refusal(std::string("etcd_listen = \"") + address + "\"\n");
    EXPECT_EQ(error.code, ErrorCode::kInvalidConfig) << address;
    EXPECT_NE(error.message.find("without TLS"), std::string::npos) << address;
  }
  EXPECT_TRUE(Configure(FileSources("etcd_listen = \"[::1]:2379\"\n")));
  EXPECT_TRUE(Configure(FileSources("etcd_listen = \"127.9.9.9:2379\"\n")));
}

// Claim: beyond its machine a node listens where nobody is served but holders of a certificate; or
// if it is told that strangers may be.
TEST(Config, ListensBeyondLoopbackWithCertificates) {
  const std::string door = "etcd_listen = \"10.0.0.1:2379\"\n";
  const std::string peers = "peer_listen = \"10.0.0.1:7071\"\n";
  const std::string certs = "certs = \"/c\"\n";
  EXPECT_TRUE(Configure(FileSources(door + peers + certs)));
  EXPECT_TRUE(Configure(FileSources(door + peers + "insecure = true\n")));
  EXPECT_NE(Refusal(peers).message.find("without TLS"), std::string::npos);
  const std::string asked = certs + "client_certificates = \"optional\"\n";
  EXPECT_TRUE(Configure(FileSources(door + asked)));   // passwords; see LimitAnonymousClients
  EXPECT_TRUE(Configure(FileSources(peers + asked)));  // a node is always asked
  const std::string both = certs + "tls = \"optional\"\n";
  EXPECT_NE(Refusal(peers + both).message.find("set tls to required"), std::string::npos);
  EXPECT_TRUE(Configure(FileSources(door + both + "insecure = true\n")));
}

Result<std::string> Hosts(const std::string& name) {
  if (name == "here") return std::string("127.0.0.7");
  if (name == "there") return std::string("::1");
  if (name == "far") return std::string("10.0.0.7");
  return Fail(ErrorCode::kUnknownHost, "'" + name + "': no such name.");
}
bool InMemory(const std::string& data_dir) { return data_dir == "/d"; }

// Claim: a machine's name stands wherever an address may; what is in force, and so what others are
// told, is the address, and the setting's origin says which name it was.
TEST(Config, NamesOfMachinesAreResolved) {
  ConfigSources sources = FileSources(
      "etcd_listen = \"here:2379\"\nredis_listen = \"there:6379\"\nadmin_listen = \"[::1]:7070\"\n"
      "[[members]]\nid = 1\nname = \"n1\"\npeer = \"here:1\"\netcd = \"there:2\"\nadmin = "
      "\"far:3\"\n");
  EXPECT_EQ(Configure(sources).error().code, ErrorCode::kInvalidConfig);  // nobody looks names up
  sources.resolve = Hosts;
  const Result<Configuration> configuration = Configure(sources);
  ASSERT_TRUE(configuration) << configuration.error().message;
  EXPECT_EQ(configuration->node.listen.at("etcd"), (runtime::Address{"127.0.0.7", 2379}));
  EXPECT_EQ(configuration->node.listen.at("redis"), (runtime::Address{"::1", 6379}));
  EXPECT_EQ(OriginOf(*configuration, "etcd_listen"), "n.toml:2 (here)");
  EXPECT_EQ(OriginOf(*configuration, "admin_listen"), "n.toml:4");
  const node::MemberConfig& member = configuration->node.members.front();
  EXPECT_EQ(member.peer, (runtime::Address{"127.0.0.7", 1}));
  EXPECT_EQ(member.addresses.at("etcd"), (runtime::Address{"::1", 2}));
  EXPECT_EQ(member.addresses.at("admin"), (runtime::Address{"10.0.0.7", 3}));
  sources.file_text += "redis = \"10.0.0.7:6379\"\n";
  sources.flags = {{"etcd_listen", "far:2379"}};
  const Result<Configuration> open = Configure(sources);
  EXPECT_NE(open.error().message.find("without TLS"), std::string::npos) << open.error().message;
}

// A file of an earlier release is refused with the line to remove.
TEST(Config, RemovedSettings) {
  const Error removed = Refusal("name = \"n1\"\nengine_cache_bytes = \"64MiB\"\n");
  EXPECT_EQ(removed.code, ErrorCode::kUnknownConfigKey);
  EXPECT_TRUE(removed.message.contains("n.toml:3: 'engine_cache_bytes' no longer exists"))
      << removed.message;
  EXPECT_EQ(Refusal("hold_version = 11").code, ErrorCode::kInvalidConfig);
}

// Claim: a name that nobody knows is refused with its code and place; but the names of other nodes
// are not needed where this one has begun before.
TEST(Config, UnknownNamesOfMachines) {
  ConfigSources sources = FileSources("peer_listen = \"nowhere:7071\"\n");
  sources.resolve = Hosts;
  const Result<Configuration> own = Configure(sources);
  ASSERT_FALSE(own);
  EXPECT_EQ(own.error().code, ErrorCode::kUnknownHost);
  EXPECT_NE(own.error().message.find("n.toml:2: peer_listen: 'nowhere'"), std::string::npos)
      << own.error().message;
  sources.begun = InMemory;
  EXPECT_FALSE(Configure(sources));  // it must listen
  sources = FileSources("join = [\"nowhere:7071\", \"here:7071\"]\n");
  sources.resolve = Hosts;
  EXPECT_EQ(Configure(sources).error().code, ErrorCode::kUnknownHost);
  sources.begun = InMemory;
  const Result<Configuration> again = Configure(sources);
  ASSERT_TRUE(again) << again.error().message;
  ASSERT_EQ(again->warnings.size(), 1u);
  EXPECT_EQ(again->node.join[1], (runtime::Address{"127.0.0.7", 7071}));
}

// Claim: a node that joins has no id and no members of its own; its file says so again.
TEST(Config, JoiningNode) {
  const Result<Configuration> joining = Configure(FileSources(
      "name = \"n4\"\nfailure_domain = \"r2\"\njoin = \"127.0.0.2:7071,[::1]:7071\"\n"));
  ASSERT_TRUE(joining) << joining.error().message;
  EXPECT_EQ(joining->node.id, NodeId());
  EXPECT_TRUE(joining->node.members.empty());
  ASSERT_EQ(joining->node.join.size(), 2u);
  EXPECT_EQ(joining->node.join[1], (runtime::Address{"::1", 7071}));
  ConfigSources again;
  again.file_path = "again.toml";
  again.file_text = ConfigFileText(joining->node);
  const Result<Configuration> second = Configure(again);
  ASSERT_TRUE(second) << second.error().message << "\n" << again.file_text;
  EXPECT_EQ(ConfigFileText(second->node), again.file_text);
}

// Claim: what a member may have beside its addresses is read from a table and from a word alike,
// and a node finds its own failure domain there.
TEST(Config, MembersTellMore) {
  const Result<Configuration> table = Configure(
      FileSources("[[members]]\nid = 1\nname = \"n1\"\npeer = \"127.0.0.1:1\"\n"
                  "etcd = \"127.0.0.1:2\"\nredis = \"127.0.0.1:3\"\nfailure_domain = \"r1\"\n"));
  ASSERT_TRUE(table) << table.error().message;
  EXPECT_EQ(MemberText(table->node.members[0]), "1/n1/127.0.0.1:1/127.0.0.1:2/127.0.0.1:3//r1");
  EXPECT_EQ(table->node.failure_domain, "r1");
  for (const char* text : {"1/a/h:1/h:2", "1/a/h:1/h:2/h:3", "1/a/h:1/h:2//h:4", "1/a/h:1/h:2///d",
                           "1/a/h:1/h:2/h:3/h:4/d", "1/a/h:1/", "1/a/h:1//h:3"}) {
    const auto member = ParseMember(text);
    ASSERT_TRUE(member) << text;
    EXPECT_EQ(MemberText(*member), text);
  }
  for (const char* text : {"", "1/a", "1/a/h:1/h:2/h:3/h:4/d/e", "1/a/h:1/h:2/x"}) {
    EXPECT_FALSE(ParseMember(text)) << text;
  }
}

// Claim: every door has a setting by its name, is at its own port unless told otherwise, and can be
// left closed; a file says all of that again.
TEST(Config, EveryDoorHasItsSetting) {
  const Result<Configuration> defaults = Configure(FileSources(""));
  ASSERT_TRUE(defaults) << defaults.error().message;
  std::string all_closed;
  for (const door::DoorInfo& door : door::kDoors) {
    const std::string setting = std::string(door.name) + "_listen";
    EXPECT_EQ(defaults->node.listen.at(std::string(door.name)),
              (runtime::Address{"127.0.0.1", door.port}));
    const Result<Configuration> closed = Configure(FileSources(setting + " = \"none\"\n"));
    ASSERT_TRUE(closed) << closed.error().message;
    EXPECT_FALSE(closed->node.listen.contains(door.name));
    EXPECT_EQ(closed->node.listen.size(), std::size(door::kDoors) - 1);
    all_closed += setting + " = \"none\"\n";
  }
  const Result<Configuration> none = Configure(FileSources(all_closed));
  ASSERT_TRUE(none) << none.error().message;
  EXPECT_TRUE(none->node.listen.empty());
  ConfigSources again;
  again.file_path = "again.toml";
  again.file_text = ConfigFileText(none->node);
  const Result<Configuration> second = Configure(again);
  ASSERT_TRUE(second) << second.error().message << "\n" << again.file_text;
  EXPECT_EQ(ConfigFileText(second->node), again.file_text);
}

// Claim: a node needs no settings, and alone it is a cluster of one.
TEST(Config, AloneIsAClusterOfOne) {
  const Result<Configuration> without = Configure({});
  ASSERT_TRUE(without);
  EXPECT_EQ(without->node.data_dir, "coterie-data");
  EXPECT_EQ(without->node.listen.size(), std::size(door::kDoors));
  const Result<Configuration> alone = Configure(FileSources("id = 4\nname = \"x\"\n"));
  ASSERT_TRUE(alone);
  ASSERT_EQ(alone->node.members.size(), 1u);
  EXPECT_EQ(alone->node.members[0].id, NodeId(4));
  EXPECT_EQ(alone->node.members[0].peer, alone->node.peer_listen);
}

// Claim: the file written for a configuration reads back as the same configuration.
TEST(Config, FileTextRoundTrips) {
  ConfigSources sources = FileSources(
      "id = 2\nname = \"n2\"\ndemo = true\nheartbeat_interval = \"1500us\"\n"
      "request_bytes_max = 70001\nmemory = \"3GiB\"\n"
      "members = \"1/n1/127.0.0.1:1/127.0.0.1:2,2/n2/[::1]:1/127.0.0.2:2\"\n");
  sources.flags = {{"data_dir", "/a \"quoted\\path\""}};
  const Result<Configuration> first = Configure(sources);
  ASSERT_TRUE(first) << first.error().message;
  ConfigSources again;
  again.file_path = "again.toml";
  again.file_text = ConfigFileText(first->node);
  const Result<Configuration> second = Configure(again);
  ASSERT_TRUE(second) << second.error().message << "\n" << again.file_text;
  for (std::size_t i = 0; i < first->settings.size(); ++i) {
    EXPECT_EQ(first->settings[i].value, second->settings[i].value) << first->settings[i].name;
  }
}

/// The value in force of one setting under a file, or why the file is refused.
std::string InForce(std::string text, std::string_view name) {
  ConfigSources sources = FileSources(std::move(text));
  sources.resolve = Hosts;
  const Result<Configuration> configuration = Configure(sources);
  return configuration ? FindSetting(name)->get(configuration->node)
                       : configuration.error().message;
}

// Claim: sizes and durations are exact in all common spellings, and ambiguous ones are refused.
TEST(Settings, SizesAndDurations) {
  const std::pair<std::string_view, std::uint64_t> sizes[] = {
      {"2GB", 2'000'000'000}, {"2g", 2'000'000'000},     {"2.3GB", 2'300'000'000},
      {"2Gi", 2ULL << 30},    {" 1.5 GiB ", 3ULL << 29}, {"512mib", 512ULL << 20},
      {"1TiB", 1ULL << 40},   {"0.1KiB", 102},           {"65536", 65536}};
  for (const auto& [text, bytes] : sizes) EXPECT_EQ(ParseBytes(text).value_or(1), bytes) << text;
  for (const char* text :
       {"", "GB", "-1GB", "1.5", "1,5GB", "1 000", "1GB2", "1.2.3GB", "1e9", "16777216TiB"}) {
    EXPECT_FALSE(ParseBytes(text)) << text;
  }
  const std::pair<std::string_view, Duration> durations[] = {{"1m30s", 90s},
                                                             {"1h 30m", 5400s},
                                                             {"1.5s", 1500ms},
                                                             {"90 S", 90s},
                                                             {"0.29s", 290ms},
                                                             {"5min", 300s},
                                                             {"250\xc2\xb5s", Duration(250'000)}};
  for (const auto& [text, duration] : durations) {
    EXPECT_EQ(ParseDuration(text).value_or(Duration()), duration) << text;
  }
  for (const char* text : {"", "5", "1m30", "-1s", "1,5s", "1w", "106751d1d"}) {
    EXPECT_FALSE(ParseDuration(text)) << text;
  }
}

// Claim: letter case, spaces and a byte order mark do not change what a file means.
TEST(Config, ValuesAsPeopleWriteThem) {
  EXPECT_EQ(InForce("log_level = 'INFO'", "log_level"), "info");
  EXPECT_EQ(InForce("log_level = 'Warning'", "log_level"), "warn");
  EXPECT_EQ(InForce("log_format = 'JSON '", "log_format"), "json");
  EXPECT_EQ(InForce("demo = 'True'", "demo"), "true");
  EXPECT_EQ(InForce("tls = 'Optional'", "tls"), "optional");
  EXPECT_EQ(InForce("reactors = 'AUTO'", "reactors"), "auto");
  EXPECT_EQ(InForce("clock_source = 'ClockBound:/A'", "clock_source"), "clockbound:/A");
  EXPECT_EQ(InForce("redis_listen = 'None'", "redis_listen"), "none");
  EXPECT_EQ(InForce("join = '127.0.0.2:1, :2, '", "join"), "127.0.0.2:1,127.0.0.1:2");
  ConfigSources sources = FileSources("name = 'x'\r\n");
  sources.file_text.insert(0, "\xef\xbb\xbf");
  const Result<Configuration> marked = Configure(sources);
  ASSERT_TRUE(marked) << marked.error().message;
  EXPECT_EQ(marked->node.data_dir, "/d");
}

// Claim: listen_host opens every protocol, an old configuration opens no new port, and ":PORT" is
// reachable from outside only where the configuration permits that.
TEST(Config, ListenHost) {
  const std::string moved = "etcd_listen = ':1'\n";
  EXPECT_EQ(InForce(moved, "etcd_listen"), "127.0.0.1:1");
  EXPECT_EQ(InForce(moved, "kafka_listen"), "none");
  EXPECT_EQ(InForce(moved + "insecure = true", "etcd_listen"), "0.0.0.0:1");
  EXPECT_EQ(InForce(moved + "insecure = true", "redis_listen"), "127.0.0.1:6379");
  EXPECT_EQ(InForce("health_listen = '0.0.0.0:1'", "kafka_listen"), "127.0.0.1:9092");
  const std::string all = moved + "listen_host = 'here'\nredis_listen = 'none'\n";
  EXPECT_EQ(InForce(all, "etcd_listen"), "127.0.0.7:1");
  EXPECT_EQ(InForce(all, "kafka_listen"), "127.0.0.7:9092");
  EXPECT_EQ(InForce(all, "peer_listen"), "127.0.0.7:7071");
  EXPECT_EQ(InForce(all, "redis_listen"), "none");
  const Result<Configuration> chosen = Configure(FileSources(moved + "listen_host = '[::1]'"));
  ASSERT_TRUE(chosen) << chosen.error().message;
  EXPECT_EQ(chosen->node.listen_if_free,
            (std::vector<std::string>{"consul", "cql", "dns", "kafka", "kurrent", "postgres",
                                      "queues", "redis", "s3", "webhdfs", "xds"}));
}

// Claim: clients are told names as they were written, and other nodes are told an IP address.
TEST(Config, AdvertisedAddresses) {
  const std::string everywhere = "insecure = true\nlisten_host = '0.0.0.0'\n";
  EXPECT_EQ(InForce(everywhere, "members"),
            "1/n1/127.0.0.1:7071/127.0.0.1:2379/127.0.0.1:6379/127.0.0.1:7070");
  EXPECT_EQ(InForce(everywhere + "advertise_host = 'far'\netcd_advertise = ':1'\n"
                                 "redis_advertise = 'lb'\nadmin_advertise = '[::2]:3'",
                    "members"),
            "1/n1/10.0.0.7:7071/far:1/lb:6379/[::2]:3");
  EXPECT_NE(InForce(everywhere + "join = 'far:1'", "id").find("set peer_advertise"),
            std::string::npos);
  const std::string second = everywhere + "name = 'b'\nmembers = '1/a/here:1, 2/b/far:2'\n";
  EXPECT_EQ(InForce(second, "id"), "2");
  EXPECT_EQ(InForce(second + "advertise_host = 'lb'", "peer_advertise"), "10.0.0.7:2");
  const auto joining =
      Configure(FileSources(everywhere + "join = ':1'\npeer_advertise = '10.0.0.9'"));
  ASSERT_TRUE(joining) << joining.error().message;
  EXPECT_EQ(ToText(node::AdvertisedPeer(joining->node)), "10.0.0.9:7071");
  EXPECT_EQ(ToText(node::AdvertisedDoors(joining->node).at("kafka")), "10.0.0.9:9092");
}

// Claim: the variables of a Kubernetes Service are ignored, and mistyped settings are not.
TEST(Config, KubernetesServiceVariables) {
  ConfigSources sources;
  sources.environment = {
      {"COTERIE_PORT", "tcp://10.96.0.7:2379"},  {"COTERIE_SERVICE_HOST", "10.96.0.7"},
      {"COTERIE_SERVICE_PORT_ETCD", "2379"},     {"COTERIE_0_PORT", "tcp://10.96.0.8:2379"},
      {"COTERIE_HEADLESS_SERVICE_PORT", "2379"}, {"COTERIE_PORT_2379_TCP_PROTO", "tcp"}};
  EXPECT_TRUE(Configure(sources));
  sources.environment.emplace_back("COTERIE_ETCD_PORT", "2379");
  EXPECT_FALSE(Configure(sources));
}

// Claim: each setting's value in force is accepted by that setting again, defaults included.
TEST(Settings, GetAndSetAreInverse) {
  const Result<Configuration> defaults = Configure(FileSources(""));
  ASSERT_TRUE(defaults);
  for (const Setting& setting : Settings()) {
    node::NodeConfig config;
    const std::string value = setting.get(defaults->node);
    ASSERT_TRUE(setting.set(value, config)) << setting.name << " = " << value;
    EXPECT_EQ(setting.get(config), value) << setting.name;
  }
}

// Claim: the nearest name is the one with the fewest edits, a swap of neighbours being one, and
// nothing is suggested for a word that resembles none.
TEST(Settings, NearestName) {
  const std::string_view names[] = {"status", "start", "demo", "fault"};
  EXPECT_EQ(NearestName("statsu", names), "status");
  EXPECT_EQ(NearestName("strat", names), "start");
  EXPECT_EQ(NearestName("dmeo", names), "demo");
  EXPECT_EQ(NearestName("keyspace", names), "");
  EXPECT_EQ(NearestName(std::string(1'000'000, 'x'), names), "");
}

}  // namespace
}  // namespace coterie::cli
