#pragma once

// For this room's tests: random commands with every option that ordered keyspaces serve.

#include <algorithm>
#include <string>

#include "base/random.h"
#include "model/redis/reply/text.h"
#include "service/redis/testing/fixture.h"
#include "service/redis/testing/redis8_templates.h"

namespace coterie::redis {

// What is drawn: K keys, T those on which streams grow, @ new ids, # known ones, % bounds of them,
// G groups, C consumers, P
// keys of HyperLogLogs, J of places, Q longitudes, U latitudes, W distances, M members, V values, N
// indices, S scores, F floats, B bounds of scores, L bounds of bytes, O offsets, E seconds.
inline constexpr const char* kTemplates[] = {
    "SET K V",
    "SET K V",
    "SET K V NX",
    "SET K V XX",
    "SET K V GET",
    "SET K V EX E",
    "SET K V KEEPTTL",
    "SET K V XX GET",
    "SET K V NX GET",
    "SETNX K V",
    "SETEX K E V",
    "GET K",
    "GETSET K V",
    "GETDEL K",
    "GETEX K EX E",
    "GETEX K PERSIST",
    "GETEX K",
    "APPEND K V",
    "STRLEN K",
    "GETRANGE K N N",
    "SETRANGE K O V",
    "INCR K",
    "DECR K",
    "INCRBY K N",
    "DECRBY K N",
    "INCRBYFLOAT K F",
    "MGET K K K",
    "MSET K V K V",
    "MSETNX K V K V",
    "SETBIT K O 1",
    "SETBIT K O 0",
    "GETBIT K O",
    "BITCOUNT K",
    "BITCOUNT K N N",
    "BITCOUNT K N N BIT",
    "DEL K",
    "DEL K K K",
    "UNLINK K",
    "EXISTS K K",
    "TYPE K",
    "EXPIRE K E",
    "EXPIRE K E NX",
    "EXPIRE K E XX",
    "EXPIRE K E GT",
    "EXPIRE K E LT",
    "EXPIRE K -1",
    "PERSIST K",
    "TTL K",
    "RENAME K K",
    "RENAMENX K K",
    "COPY K K",
    "COPY K K REPLACE",
    "DBSIZE",
    "KEYS *",
    "TOUCH K K",
    "HSET K M V",
    "HSET K M V M V",
    "HSETNX K M V",
    "HGET K M",
    "HMGET K M M",
    "HDEL K M M",
    "HGETALL K",
    "HKEYS K",
    "HVALS K",
    "HLEN K",
    "HEXISTS K M",
    "HSTRLEN K M",
    "HINCRBY K M N",
    "HINCRBYFLOAT K M F",
    "HMSET K M V",
    "LPUSH K V",
    "LPUSH K M M M",
    "RPUSH K M M M M",
    "RPUSH K V V",
    "LPUSHX K M",
    "RPUSHX K M M",
    "LPOP K",
    "RPOP K",
    "LPOP K 2",
    "RPOP K O",
    "LLEN K",
    "LRANGE K N N",
    "LRANGE K 0 -1",
    "LINDEX K N",
    "LSET K N M",
    "LINSERT K BEFORE M V",
    "LINSERT K AFTER M M",
    "LREM K N M",
    "LTRIM K N N",
    "LTRIM K 0 O",
    "LPOS K M",
    "LPOS K M RANK N COUNT O",
    "LPOS K M RANK -1 MAXLEN O",
    "LMOVE K K LEFT RIGHT",
    "LMOVE K K RIGHT RIGHT",
    "RPOPLPUSH K K",
    "LMPOP 2 K K LEFT",
    "LMPOP 2 K K RIGHT COUNT 2",
    "BLPOP K K 0.001",
    "BRPOP K 0.001",
    "BLMPOP 0.001 2 K K LEFT COUNT 2",
    "SADD K M M M",
    "SREM K M",
    "SMEMBERS K",
    "SISMEMBER K M",
    "SMISMEMBER K M M",
    "SCARD K",
    "SMOVE K K M",
    "SINTER K K",
    "SUNION K K",
    "SDIFF K K",
    "SINTERSTORE K K K",
    "SUNIONSTORE K K K",
    "SDIFFSTORE K K K",
    "SINTERCARD 2 K K",
    "SINTERCARD 2 K K LIMIT 1",
    "ZADD K S M S M",
    "ZADD K NX S M",
    "ZADD K XX CH S M",
    "ZADD K GT CH S M",
    "ZADD K LT S M",
    "ZADD K INCR S M",
    "ZADD K GT INCR S M",
    "ZINCRBY K S M",
    "ZREM K M M",
    "ZSCORE K M",
    "ZMSCORE K M M",
    "ZCARD K",
    "ZCOUNT K B B",
    "ZRANK K M",
    "ZREVRANK K M",
    "ZRANGE K N N",
    "ZRANGE K N N WITHSCORES",
    "ZRANGE K N N REV",
    "ZREVRANGE K N N",
    "ZRANGE K B B BYSCORE",
    "ZRANGE K B B BYSCORE REV LIMIT 1 2",
    "ZRANGEBYSCORE K B B WITHSCORES",
    "ZRANGEBYSCORE K B B LIMIT N N",
    "ZREVRANGEBYSCORE K B B",
    "ZPOPMIN K",
    "ZPOPMAX K",
    "ZPOPMIN K 2",
    "ZMPOP 2 K K MIN COUNT 2",
    "ZMPOP 1 K MAX",
    "BZPOPMIN K K 0.001",
    "BZPOPMAX K 0.001",
    "BZMPOP 0.001 1 K MAX COUNT 2",
    "ZREMRANGEBYRANK K N N",
    "ZREMRANGEBYSCORE K B B",
    "ZRANGESTORE K K N N",
    "ZADD lex 0 M 0 M",
    "ZRANGEBYLEX lex L L",
    "ZRANGEBYLEX lex L L LIMIT 0 2",
    "ZREVRANGEBYLEX lex L L",
    "ZLEXCOUNT lex L L",
    "ZREMRANGEBYLEX lex L L",
    "ZRANGE lex L L BYLEX",
    "XADD T @ M V",
    "XADD T @ M V",
    "XADD T @ M V M V",
    "XADD T @ M V",
    "XADD K @ M V",
    "XADD T # M V",
    "XADD T NOMKSTREAM @ M V",
    "XADD T MAXLEN O @ M V",
    "XADD T MAXLEN ~ O LIMIT O @ M V",
    "XADD T MINID = # @ M V",
    "XADD T MINID ~ # @ M",
    "XTRIM T MAXLEN O",
    "XTRIM T MAXLEN ~ O",
    "XTRIM T MINID #",
    "XTRIM T MINID ~ # LIMIT O",
    "XTRIM T MAXLEN 1 LIMIT 2",
    "XDEL T # #",
    "XSETID T #",
    "XSETID T @ ENTRIESADDED O MAXDELETEDID #",
    "XLEN T",
    "XRANGE T % %",
    "XRANGE T - + COUNT O",
    "XREVRANGE T + -",
    "XREVRANGE T % % COUNT 2",
    "XREAD STREAMS T #",
    "XREAD COUNT 2 STREAMS T K # #",
    "XREAD BLOCK 1 STREAMS T $",
    "XGROUP CREATE T G # MKSTREAM",
    "XGROUP CREATE T G $ ENTRIESREAD O",
    "XGROUP CREATE T G 0",
    "XGROUP SETID T G #",
    "XGROUP SETID T G - ENTRIESREAD O",
    "XGROUP DESTROY T G",
    "XGROUP CREATECONSUMER T G C",
    "XGROUP DELCONSUMER T G C",
    "XREADGROUP GROUP G C COUNT 2 STREAMS T >",
    "XREADGROUP GROUP G C COUNT 1 STREAMS T >",
    "XREADGROUP GROUP G C STREAMS T T > #",
    "XREADGROUP GROUP G C NOACK COUNT 3 STREAMS T >",
    "XREADGROUP GROUP G C COUNT 2 STREAMS T 0",
    "XACK T G # #",
    "XACK T G #",
    "XPENDING T G",
    "XPENDING T G % % 5",
    "XPENDING T G IDLE 0 - + O C",
    "XCLAIM T G C 0 # # #",
    "XCLAIM T G C 0 # RETRYCOUNT O JUSTID",
    "XCLAIM T G C 0 # # FORCE TIME 5 LASTID #",
    "XCLAIM T G C 3600000 # IDLE 7",
    "XAUTOCLAIM T G C 0 % COUNT 2",
    "XAUTOCLAIM T G C 0 - JUSTID",
    "XINFO STREAM T",
    "XINFO STREAM T FULL",
    "XINFO STREAM T FULL COUNT 1",
    "XINFO GROUPS T",
    "XINFO CONSUMERS T G",
    "PFADD P V V",
    "PFADD P M M M",
    "PFADD K M",
    "PFCOUNT P",
    "PFCOUNT K P",
    "PFMERGE P P K",
    "PFMERGE K P",
    "PFDEBUG ENCODING P",
    "PFDEBUG DECODE P",
    "PFDEBUG TODENSE P",
    "BITPOS K 1",
    "BITPOS K 0 N",
    "BITPOS K 1 N N",
    "BITPOS K 0 N N BIT",
    "BITOP AND K K K",
    "BITOP OR K K K",
    "BITOP XOR K K K",
    "BITOP NOT K K",
    "BITFIELD K SET u8 O N GET i5 O",
    "BITFIELD K OVERFLOW SAT INCRBY i5 O N OVERFLOW FAIL INCRBY u3 #1 N",
    "BITFIELD K GET u63 O INCRBY i64 #0 N SET i3 O N",
    "BITFIELD_RO K GET i9 O",
    "ZUNION 2 K K WITHSCORES",
    "ZUNION 3 K K K WEIGHTS N F S AGGREGATE MAX WITHSCORES",
    "ZINTER 2 K K WITHSCORES",
    "ZINTER 2 K K AGGREGATE MIN",
    "ZDIFF 2 K K WITHSCORES",
    "ZUNIONSTORE K 2 K K",
    "ZINTERSTORE K 2 K K WEIGHTS S S",
    "ZDIFFSTORE K 2 K K",
    "ZINTERCARD 2 K K LIMIT O",
    "GEOADD J Q U M",
    "GEOADD J Q U M Q U M",
    "GEOADD J XX CH Q U M",
    "GEOPOS J M M",
    "GEODIST J M M km",
    "GEOHASH J M M",
    "GEOSEARCH J FROMLONLAT Q U BYRADIUS W km ASC WITHDIST WITHCOORD WITHHASH",
    "GEOSEARCH J FROMMEMBER M BYBOX W W km",
    "GEOSEARCH J FROMMEMBER M BYRADIUS W mi COUNT 2 ANY",
    "GEOSEARCHSTORE K J FROMMEMBER M BYRADIUS W mi STOREDIST",
    "GEORADIUS J Q U W m DESC COUNT 3 WITHDIST",
    "GEORADIUSBYMEMBER J M W km STORE K",
    "GEORADIUSBYMEMBER_RO J M W km",
    "SORT K ALPHA",
    "SORT K",
    "SORT K DESC LIMIT O 2 ALPHA",
    "SORT K BY k* GET # GET k*",
    "SORT K BY nosort STORE K",
    "SORT_RO K ALPHA GET k*->a",
    "LCS K K",
    "LCS K K LEN",
    "LCS K K IDX WITHMATCHLEN MINMATCHLEN 2",
    "MULTI",
    "EXEC",
    "EXEC",
    "DISCARD",
    "WATCH K",
    "UNWATCH",
    "GET",
    "HSET K M",
    "ZADD K X M",
    "SET K V EX 0",
    "ZRANGE K X 1",
    "EXPIRE K X",
    "INCRBY K X",
    "SINTERCARD 0 K",
    "ZADD K NX XX S M",
    "FLUSHDB",
};

/// Commands as clients send them, on few keys so that all types meet on them.
class Generator {
 public:
  /// `redis8`: also the commands that Redis 7.0 lacks.
  explicit Generator(std::uint64_t seed, bool redis8 = false) : random_(seed), redis8_(redis8) {}
  OwnedWords Next() {
    const std::size_t older = std::size(kTemplates);
    const std::size_t pick = random_.Below(older + (redis8_ ? std::size(kRedis8Templates) : 0));
    std::string_view line = pick < older ? kTemplates[pick] : kRedis8Templates[pick - older];
    // CLAIM takes entries of one delivery time in another order than Redis.
    if (redis8_ && line.contains("TIME 5")) line = "XCLAIM T G C 0 # FORCE TIME E LASTID #";
    // Redis 8 refuses weights that Redis 7 and Coterie accept, such as an empty one.
    if (redis8_ && (line == "SORT K" || line.starts_with("SORT K BY k*")))
      line = "SORT K ALPHA GET # GET k*";
    OwnedWords words = Split(line);
    // Seldom, or nothing would ever grow.
    if (words[0] == "FLUSHDB" && !random_.Chance(0.1)) words = {"PERSIST", "K"};
    for (std::size_t i = 1; i < words.size(); ++i) words[i] = Draw(words[i]);
    return words;
  }

 private:
  std::string Draw(const std::string& word) {
    if (word == "K") return "k" + std::to_string(random_.Below(6));
    if (word == "T")
      return random_.Chance(0.9) ? "t" + std::to_string(random_.Below(2)) : Draw("K");
    if (word == "H" || word == "A") {
      return random_.Chance(0.9) ? ToLower(word) + std::to_string(random_.Below(2)) : Draw("K");
    }
    if (word == "I") return "i" + std::to_string(random_.Below(2));
    if (word == "Y") return Integer(4'000'000'000, 4'000'000'005);
    if (word == "P") return "p" + std::to_string(random_.Below(2));
    if (word == "J") return "j" + std::to_string(random_.Below(2));
    if (word == "Q" || word == "U") {
      const std::int64_t most = word == "Q" ? 180 : 85;
      const bool far = random_.Chance(0.3);
      return Integer(far ? -most : 10, far ? most : 12) + "." + Integer(0, 99999);
    }
    if (word == "W") return Integer(0, random_.Chance(0.5) ? 300 : 30'000);
    if (word == "G") return random_.Chance(0.8) ? "g" : "h";
    if (word == "C") return random_.Chance(0.5) ? "x" : "y";
    if (word == "@") {
      id_ += random_.Below(3);
      if (random_.Chance(0.2)) return std::to_string(id_) + "-*";
      return std::to_string(id_) + "-" + std::to_string(random_.Below(4));
    }
    if (word == "#") {  // of those that a stream may have
      const std::uint64_t back = random_.Below(40);
      const std::string ms = std::to_string(id_ - std::min(back, id_));
      return random_.Chance(0.2) ? ms : ms + "-" + std::to_string(random_.Below(4));
    }
    if (word == "%") {
      if (random_.Chance(0.3)) return random_.Chance(0.5) ? "-" : "+";
      return (random_.Chance(0.3) ? "(" : "") + Draw("#");
    }
    if (word == "M") return std::string(1, static_cast<char>('a' + random_.Below(6)));
    if (word == "V") return random_.Chance(0.5) ? Integer(-20, 20) : Text();
    if (word == "N") return Integer(-6, 6);
    if (word == "O") return Integer(0, 40);
    // No two alike and all far apart: their clock moves while ours stands still.
    if (word == "E") return std::to_string(100 * (1 + drawn_++ * 7919 % 10'007));
    if (word == "S") return Integer(-8, 8) + (random_.Chance(0.3) ? ".5" : "");
    if (word == "F") return Integer(-30, 30) + "." + Integer(0, 99);
    if (word == "B") {
      const char* const edges[] = {"-inf", "+inf", "inf"};
      if (random_.Chance(0.2)) return edges[random_.Below(3)];
      return (random_.Chance(0.4) ? "(" : "") + Integer(-6, 6);
    }
    if (word != "L") return word;
    if (random_.Chance(0.3)) return random_.Chance(0.5) ? "-" : "+";
    return (random_.Chance(0.5) ? "(" : "[") + Draw("M");
  }
  std::string Integer(std::int64_t low, std::int64_t high) {
    return std::to_string(random_.Between(low, high));
  }
  std::string Text() {
    const char* const texts[] = {"", "hello", "3.25", "1e3", " 1", "x\r\ny", "0x10", "-0"};
    return texts[random_.Below(std::size(texts))];
  }
  Random random_;
  const bool redis8_;
  std::uint64_t drawn_ = 0;
  std::uint64_t id_ = 1;
};

}  // namespace coterie::redis
