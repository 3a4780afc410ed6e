#pragma once

// What each command may cost, with each of its options. `command_costs_test.cc` creates the keys.
// Elements, scores and IDs are numbers from 100000 on. Commands end with a semicolon, and in them
//   @m is the middle element, @e one near the end, @v the middle one with the padding of a list,
//   @i the middle index, @k the size less 5, @t a date in seconds, @T in milliseconds,
//   @d the DUMP of a short string, and @s the SHA1 of a script.

#include <cstddef>
#include <string_view>

namespace coterie::redis {

struct CostLimit {
  std::size_t records = 0;  ///< that are read, or taken from packs
  std::size_t read_bytes = 0;
  std::size_t written_bytes = 0;  ///< with the whole value of each record
  std::string_view commands;
};

/// The limits hold at every size.
inline constexpr CostLimit kConstantCosts[] = {
    {8, 1'000, 0, R"(
        GET n; GETEX n; MGET n none; STRLEN text; DIGEST n; LCS n n; LCS n n LEN;
        LCS n n IDX MINMATCHLEN 1 WITHMATCHLEN; SETNX text v; SET text v NX; MSETNX text v;
        SET text v IFEQ x; DELEX text IFEQ x; DELIF text x; PEXPIREIF text x 9;
        EXISTS text h l; TOUCH text z; TYPE x; TTL text; PTTL h; EXPIRETIME z; PEXPIRETIME l;
        EXPIRE h 9 XX; EXPIRE h 9 GT; COPY h z; RENAMENX h z; DBSIZE; UNWATCH;
        OBJECT ENCODING text; OBJECT ENCODING h; OBJECT ENCODING s; OBJECT ENCODING z;
        OBJECT REFCOUNT l; OBJECT IDLETIME x; MEMORY USAGE text; MEMORY USAGE h;
        MEMORY USAGE z SAMPLES 2; CONFIG GET notify-keyspace-events;
        HGET h @m; HMGET h @m @e; HEXISTS h @m; HSTRLEN h @m; HLEN h; HSETNX h @m v;
        HTTL timed FIELDS 1 @m; HPTTL timed FIELDS 1 @m; HEXPIRETIME timed FIELDS 1 @m;
        HPEXPIRETIME timed FIELDS 1 @m; HGETEX h FIELDS 1 @m;
        HKEYS long; HSCAN long 0 NOVALUES; HSCAN long 0 MATCH short; HGET long short;
        SCARD s; SISMEMBER s @m; SMISMEMBER s @m @e; ZCARD z; ZSCORE z @m; ZMSCORE z @m @e;
        ZRANK z @m; ZRANK z @m WITHSCORE; ZREVRANK z @m; ZCOUNT z (@m +inf; ZLEXCOUNT lex [@m +;
        GEOPOS geo @m; GEOHASH geo @m; GEODIST geo @m @e km; LLEN l; XLEN x;
        ARGET a @m; ARMGET a @m @e; ARLEN a; ARCOUNT a; ARNEXT a; ARINFO a; ARINFO a FULL;
        EVAL 'return 1' 0; EVAL_RO 'return 1' 0; EVALSHA @s 0; EVALSHA_RO @s 0; SCRIPT EXISTS @s;
        FCALL one 0; FCALL_RO one 0; FUNCTION LIST;)"},
    {16, 1'000, 600, R"(
        SET text v; SET h v XX; SET n 1 GET; SET l v EX 9; SET x v KEEPTTL; SET n 1 IFNE 2;
        SETEX z 9 v; PSETEX s 9 v; GETSET n 1; GETDEL n; GETEX n PX 9; MSET h 1 z 2;
        MSETEX 1 text v XX EX 9; INCR n; DECR n; INCRBY n 2; DECRBY n 2; INCRBYFLOAT n 1.5;
        INCREX n BYINT 1 UBOUND 99 SATURATE EX 9 ENX; DEL text h s; UNLINK z l x; DEL a long timed;
        DELEX text IFNE x; EXPIRE text 9; EXPIRE h 9 NX; PEXPIRE z 9 LT; EXPIREAT l @t;
        PEXPIREAT x @T; EXPIRE s -1; PERSIST timed; RENAME h z; RENAME text new; RENAMENX l new;
        COPY n h REPLACE; RESTORE h 0 @d REPLACE; RESTORE-ASKING new 9 @d;
        HSET h @m v new v; HMSET h @m v; HDEL h @m; HINCRBY h @m 1; HINCRBYFLOAT h @m 1.5;
        HEXPIRE h 9 NX FIELDS 1 @m; HPEXPIRE timed 9 LT FIELDS 1 @m;
        HEXPIREAT timed @t XX FIELDS 1 @m; HPEXPIREAT timed @T GT FIELDS 1 @m;
        HPERSIST timed FIELDS 1 @m; HGETDEL timed FIELDS 1 @m; HGETEX timed EX 9 FIELDS 1 @m;
        HGETEX timed PERSIST FIELDS 1 @m; HSETEX timed FXX KEEPTTL FIELDS 1 @m v;
        HSETEX h FNX PX 9 FIELDS 1 new v; SADD s new; SREM s @m; SMOVE s few @m;
        ZADD z @m new; ZADD z NX 1 new; ZADD z XX LT CH 1 @m; ZADD z GT INCR 9 @m; ZINCRBY z 9 @m;
        ZREM z @m; ZPOPMIN z; ZPOPMAX z 2; BZPOPMIN none z 0; BZPOPMAX z 0; ZMPOP 1 z MIN COUNT 2;
        BZMPOP 0 2 none z MAX; ZREMRANGEBYSCORE z @m @m; ZREMRANGEBYLEX lex [@m [@m;
        ZREMRANGEBYRANK z @i @i; ZREMRANGEBYRANK z 0 1; GEOADD geo XX CH 1 1 @m;
        ARSET a @m v w; ARMSET a 1 v @m w; ARDEL a @m; ARDELRANGE a 0 100002; ARINSERT a v;
        ARSEEK a @m; ARRING a 999999 v;)"},
    // A few elements of a range.
    {32, 3'000, 600, R"(
        HSCAN h 0; HSCAN h 0 MATCH none COUNT 5 NOVALUES; SSCAN s 0 MATCH 1*; ZSCAN z 0 COUNT 5;
        SCAN 0; SCAN 0 MATCH none COUNT 5; SCAN 0 TYPE stream;
        ZRANGE z 0 4; ZRANGE z -5 -1 WITHSCORES; ZRANGE z @i @i REV; ZREVRANGE z 0 4;
        ZRANGE z @m +inf BYSCORE LIMIT 2 5; ZRANGE z @m -inf BYSCORE REV LIMIT 0 5;
        ZRANGE lex [@m + BYLEX LIMIT 0 5; ZRANGEBYSCORE z @e +inf; ZRANGEBYLEX z - + LIMIT 0 5;
        ZRANGEBYSCORE z -inf +inf LIMIT @i 5; ZREVRANGEBYSCORE z +inf -inf LIMIT @k -1;
        ZRANGEBYLEX lex - + LIMIT @i 5; ZREVRANGEBYLEX lex (@m - LIMIT 0 5;
        ZRANGESTORE h z @i @i; ZRANGESTORE new z +inf -inf BYSCORE REV LIMIT @i 5;
        SORT z BY nosort LIMIT @i 5; SORT_RO z BY nosort DESC LIMIT 0 5 GET k* GET #;
        ARGETRANGE a 100000 100004; ARSCAN a @m 999999 LIMIT 5; ARSCAN a @m 0 LIMIT 5;
        ARGREP a - + MATCH 1 LIMIT 5 WITHVALUES; ARLASTITEMS a 5; ARLASTITEMS a 5 REV;
        AROP a @e 999999 SUM; AROP a 0 100004 USED;)"},
    // A small set against a huge one.
    {64, 3'000, 600, R"(
        SINTER s few; SINTER s none; SINTERSTORE h few s; SINTERCARD 2 s few;
        SINTERCARD 2 s twin LIMIT 5; SDIFF few s; SDIFF few s twin; SDIFF none s;
        SDIFFSTORE h few s;
        SUNIONSTORE s few none; ZINTER 2 z few WEIGHTS 1 2 AGGREGATE MAX WITHSCORES;
        ZINTERSTORE h 3 z lex few; ZINTERCARD 2 z few; ZINTERCARD 2 z lex LIMIT 5; ZDIFF 3 few z s;
        ZDIFFSTORE h 2 few z; ZUNIONSTORE z 1 few;)"},
    {64, 3'000, 600, R"(
        GEOSEARCH geo FROMLONLAT 1 1 BYRADIUS 900 km COUNT 3 ANY;
        GEOSEARCH geo FROMMEMBER @m BYBOX 900 900 km COUNT 3 ANY DESC WITHDIST;
        GEOSEARCH geo FROMMEMBER @m BYRADIUS 9 m ASC WITHCOORD WITHHASH;
        GEOSEARCHSTORE h geo FROMMEMBER @m BYRADIUS 900 km COUNT 3 ANY STOREDIST;
        GEORADIUS geo 1 1 900 km COUNT 3 ANY STORE new; GEORADIUS_RO geo 1 1 9 m;
        GEORADIUSBYMEMBER geo @m 9 m STOREDIST new;
        GEORADIUSBYMEMBER_RO geo @m 900 km COUNT 3 ANY;)"},
    // A draw reads up to one block of a count.
    {160, 8'000, 600, R"(
        SRANDMEMBER s; SRANDMEMBER s 2; SPOP s; SPOP s 2; HRANDFIELD h; HRANDFIELD h -2 WITHVALUES;
        ZRANDMEMBER z; ZRANDMEMBER z 2 WITHSCORES;)"},
    {160, 24'000, 0, "RANDOMKEY;"},  // the block may have the HyperLogLog
    {4'000, 160'000, 0,
     "SRANDMEMBER s -50; HRANDFIELD h -50; ZRANDMEMBER z -50; SRANDMEMBER s 50;"},
    // One chunk of a string.
    {8, 18'000, 13'000, R"(
        GETRANGE text @i @i; SUBSTR text -5 -1; SETRANGE text @i v; APPEND text v; GETBIT text @m;
        SETBIT text @m 1; SETBIT text 400000000 1; BITCOUNT text -9 -1; BITCOUNT text 0 @i BIT;
        BITCOUNT text 9 99 BYTE; BITPOS text 1; BITPOS text 0 @m; BITPOS text 1 -99 -1 BIT;
        BITFIELD text OVERFLOW SAT INCRBY u8 @m 1 GET i4 0; BITFIELD_RO text GET u8 #@m;
        BITOP OR text n n;)"},
    // Reading all registers counts as 16 records.
    {24, 13'000, 13'000, R"(
        PFADD sketch a b c; PFCOUNT sketch; PFCOUNT sketch none; PFMERGE new sketch;
        PFDEBUG ENCODING sketch;)"},
    // One chunk of a long value.
    {8, 300'000, 0, "HSTRLEN long f; HEXISTS long f; MEMORY USAGE long; OBJECT ENCODING long;"},
    // A few chunks of a list or a stream.
    {128, 40'000, 13'000, R"(
        LPUSH l v; RPUSH l v w; LPUSHX l v; RPUSHX l v; LPOP l; RPOP l 5; BLPOP none l 0; BRPOP l 0;
        LMPOP 1 l LEFT COUNT 5; BLMPOP 0 1 l RIGHT; LMOVE l l LEFT RIGHT; BLMOVE l new RIGHT LEFT 0;
        RPOPLPUSH l gaps; BRPOPLPUSH gaps l 0; LINDEX l @i; LINDEX gaps -1; LSET l @i v;
        LRANGE l 0 4; LRANGE gaps -5 -1; LRANGE l @i @i; LTRIM l 2 -3; LTRIM gaps 0 @k; LTRIM l 1 0;
        LPOS gaps mark; LPOS gaps mark RANK -1; LPOS gaps mark RANK 2; LPOS gaps mark COUNT 2;
        LPOS l none MAXLEN 5; LPOS l none RANK -1 COUNT 0 MAXLEN 5; LREM gaps 1 mark;
        LREM gaps -1 mark; LINSERT gaps BEFORE mark v; LINSERT gaps AFTER mark v;
        SORT l BY nosort LIMIT @i 5; SORT l BY nosort DESC LIMIT 0 5 STORE h; MEMORY USAGE l;
        XADD x * f v; XADD x NOMKSTREAM MAXLEN @k * f v; XADD x MAXLEN ~ @k * f v;
        XADD x MINID 100005 * f v; XADD x MINID ~ 100005 * f v; XADD x IDMP p 1 * f v;
        XADD x IDMPAUTO p * f v; XTRIM x MAXLEN = @k; XTRIM x MINID 100005 DELREF;
        XTRIM x MINID 100005 ACKED; XDEL x @m; XDELEX x DELREF IDS 1 @m; XDELEX x ACKED IDS 1 @m;
        XACKDEL x g KEEPREF IDS 1 @m; XSETID x 999999 ENTRIESADDED 999999; XCFGSET x IDMP-MAXSIZE 5;
        XIDMPRECORD x p 1 @m-0; XRANGE x @m + COUNT 5; XRANGE x @e +; XREVRANGE x @m - COUNT 5;
        XREAD COUNT 5 STREAMS x @m; XREAD STREAMS x $; XREAD STREAMS x +; XINFO STREAM x;
        XINFO STREAM x FULL COUNT 2; XINFO GROUPS x; XINFO CONSUMERS x g; MEMORY USAGE x;
        XGROUP CREATE x new @m ENTRIESREAD 5; XGROUP SETID x g 0; XGROUP CREATECONSUMER x g new;
        XGROUP DELCONSUMER x g late; XREADGROUP GROUP g early COUNT 5 STREAMS x >;
        XREADGROUP GROUP g new NOACK STREAMS x >; XREADGROUP GROUP g late COUNT 5 STREAMS x 0;
        XREADGROUP GROUP g early COUNT 5 STREAMS x @m;
        XREADGROUP GROUP g new COUNT 2 CLAIM 0 STREAMS x >;
        XACK x g @m; XNACK x g FAIL IDS 1 @m; XPENDING x g; XPENDING x g @m + 5;
        XPENDING x g - + 5 late; XPENDING x g IDLE 1 - + 5;
        XPENDING x g IDLE 999999999999 - + 5 late;
        XCLAIM x g late 0 @m JUSTID; XCLAIM x g new 0 @e FORCE RETRYCOUNT 2;
        XAUTOCLAIM x g new 0 @m COUNT 5; XAUTOCLAIM x g new 999999999999 0 COUNT 2 JUSTID;)"},
    {400, 80'000, 13'000, R"(
        XTRIM x MAXLEN ~ 0 LIMIT 100; XTRIM x MINID ~ @m LIMIT 100; OBJECT ENCODING l;
        LINDEX gaps @i;)"},
    // What was removed earlier costs nothing.
    {32, 20'000, 5'000, R"(
        ZPOPMIN window; ZCOUNT window -inf +inf; ZREMRANGEBYSCORE window -inf @e; LPOP queue;
        LRANGE queue 0 -1;)"},
};

/// The limits are for each element, or for each 100 bytes of a string.
inline constexpr CostLimit kLinearCosts[] = {
    {2, 200, 0, R"(
        GET text; DIGEST text; BITCOUNT text; KEYS k*; HGETALL h; HKEYS h; HVALS h; SMEMBERS s;
        ZRANGE z 0 -1; LRANGE l 0 -1; XRANGE x - +; LPOS l @v; SORT s LIMIT 0 5; SORT l ALPHA DESC;
        MEMORY USAGE h SAMPLES 0; DUMP z; AROP a 0 999999 MAX; XPENDING x g IDLE 999999999999 - + 5;
        GEOSEARCH geo FROMLONLAT 1 1 BYRADIUS 900 km COUNT 3;)"},
    {5, 400, 300, R"(
        SUNION s twin; SINTER s twin; SDIFF s few; ZUNION 2 z lex; ZINTERSTORE new 2 z lex;
        SORT s BY k* STORE new; COPY z new; COPY l new; DUMP x; BITOP NOT new text; LREM l 0 @v;
        LTRIM l 0 0; XTRIM x MAXLEN 1; SPOP s @i; ZREMRANGEBYRANK z 0 @i; XGROUP DESTROY x g;
        XGROUP DELCONSUMER x g early;)"},
};

}  // namespace coterie::redis
