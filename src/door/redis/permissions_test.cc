#include "door/redis/permissions.h"

#include <gtest/gtest.h>

#include <unistd.h>

#include <filesystem>
#include <string>
#include <vector>

#include "door/common/testing/server_process.h"
#include "door/redis/acl_rules.h"
#include "door/redis/testing/peer_client.h"

namespace coterie::door::redis {
namespace {

// Keys are K.
constexpr const char* kLines[] = {"GET K",
                                  "SET K v",
                                  "SET K get",
                                  "SET K v GET",
                                  "SET get K",
                                  "GETEX K PERSIST",
                                  "GETDEL K",
                                  "GETSET K v",
                                  "APPEND K v",
                                  "INCR K",
                                  "STRLEN K",
                                  "SETRANGE K 1 v",
                                  "MSET K v K v",
                                  "MGET K K",
                                  "DEL K K",
                                  "UNLINK K",
                                  "EXISTS K K",
                                  "TYPE K",
                                  "TTL K",
                                  "TOUCH K",
                                  "EXPIRE K 9",
                                  "PERSIST K",
                                  "RENAME K K",
                                  "RENAMENX K K",
                                  "COPY K K",
                                  "DUMP K",
                                  "RESTORE K 0 x",
                                  "OBJECT ENCODING K",
                                  "MEMORY USAGE K",
                                  "WATCH K",
                                  "HSET K f v",
                                  "HGET K f",
                                  "HDEL K f",
                                  "HINCRBY K f 1",
                                  "HLEN K",
                                  "SADD K m",
                                  "SREM K m",
                                  "SPOP K",
                                  "SMOVE K K m",
                                  "SISMEMBER K m",
                                  "SMISMEMBER K m",
                                  "SINTER K K",
                                  "SINTERCARD 2 K K",
                                  "SUNIONSTORE K K K",
                                  "SINTERSTORE K K",
                                  "ZADD K 1 m",
                                  "ZINCRBY K 1 m",
                                  "ZPOPMIN K",
                                  "ZRANGE K 0 -1",
                                  "ZRANGESTORE K K 0 -1",
                                  "ZUNION 2 K K",
                                  "ZUNIONSTORE K 2 K K",
                                  "ZMPOP 2 K K MIN",
                                  "BZPOPMIN K K 1",
                                  "PFADD K a",
                                  "PFCOUNT K K",
                                  "PFMERGE K K",
                                  "XADD K * f v",
                                  "XLEN K",
                                  "XREAD STREAMS K K 0 0",
                                  "XREADGROUP GROUP g c STREAMS K >",
                                  "XACK K g 1-1",
                                  "XCLAIM K g c 1 1-1",
                                  "XAUTOCLAIM K g c 1 0",
                                  "XTRIM K MAXLEN 1",
                                  "XPENDING K g",
                                  "XINFO STREAM K",
                                  "XGROUP CREATE K g 0",
                                  "XGROUP SETID K g 0",
                                  "XGROUP DESTROY K g",
                                  "LPUSH K a",
                                  "LPOP K",
                                  "LMOVE K K LEFT LEFT",
                                  "RPOPLPUSH K K",
                                  "BLMOVE K K LEFT LEFT 1",
                                  "LMPOP 1 K LEFT",
                                  "BLPOP K K 1",
                                  "LSET K 0 v",
                                  "LREM K 0 v",
                                  "LTRIM K 0 1",
                                  "LINSERT K BEFORE a b",
                                  "LRANGE K 0 1",
                                  "SETBIT K 1 1",
                                  "BITOP AND K K K",
                                  "BITFIELD K GET u8 0",
                                  "BITFIELD K SET u8 0 1",
                                  "BITFIELD K OVERFLOW FAIL GET u8 0",
                                  "GEOADD K 1 1 m",
                                  "GEOSEARCHSTORE K K FROMMEMBER m BYRADIUS 1 m",
                                  "GEORADIUS K 1 1 1 m",
                                  "GEORADIUS K 1 1 1 m STORE K",
                                  "SORT K",
                                  "SORT K STORE K",
                                  "SORT_RO K"};

/// The line's words; its first key begins with `first`, all others with `others`.
OwnedWords WordsOf(std::string_view line, char first, char others) {
  OwnedWords words;
  char prefix = first;
  for (std::size_t at = 0; at < line.size();) {
    const std::size_t end = std::min(line.find(' ', at), line.size());
    words.emplace_back(line.substr(at, end - at));
    if (words.back() == "K") words.back() = {std::exchange(prefix, others), 'k'};
    at = end + 1;
  }
  return words;
}

// Who may only read some keys, and only write others, may use exactly the commands that Redis lets
// it use on them.
TEST(Permissions, KeysAreJudgedAsRedisJudgesThem) {
  if (::access("/usr/bin/redis-server", X_OK) != 0) GTEST_SKIP() << "redis-server is not installed";
  char made[] = "/tmp/permissions-XXXXXX";
  const std::string directory = ::mkdtemp(made);
  const std::string port = std::to_string(20'000 + ::getpid() % 10'000);
  {
    const ServerProcess server({"redis-server", "--port", port, "--bind", "127.0.0.1", "--save", "",
                                "--logfile", "/dev/null", "--dir", directory});
    PeerClient redis("127.0.0.1:" + port);
    ASSERT_TRUE(redis.connected());
    access::User user = NewAclUser();
    OwnedWords set = {"ACL", "SETUSER", "u"};
    for (const char* rule : {"on", "+@all", "%R~r*", "%W~w*", "~b*"}) {
      set.emplace_back(rule);
      ASSERT_EQ(ApplyRule(user, rule), "");
    }
    ASSERT_EQ(redis.Ask(set), "+OK");
    const access::Rights rights(access::Users(), user, {.all = {"redis"}, .defaults = {}});
    const AclRules rules(user.redis_rules);
    constexpr std::string_view kPrefixes = "rwbn";
    for (std::size_t i = 0; i < std::size(kLines) * kPrefixes.size() * kPrefixes.size(); ++i) {
      const OwnedWords words = WordsOf(kLines[i / 16], kPrefixes[i / 4 % 4], kPrefixes[i % 4]);
      const std::vector<std::string_view> views(words.begin(), words.end());
      const std::string told =
          Judge(rights, rules, "redis", *FindCommand(words[0]), views).DryRunText();
      OwnedWords dry = {"ACL", "DRYRUN", "u"};
      dry.insert(dry.end(), words.begin(), words.end());
      EXPECT_EQ(told == "OK" ? "+OK" : '"' + told + '"', redis.Ask(dry))
          << testing::PrintToString(words);
    }
  }
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace coterie::door::redis
