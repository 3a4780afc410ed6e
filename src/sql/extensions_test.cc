// What the scripts about extensions cannot show: stored OIDs, earlier releases, limits, other nodes
// and the binary forms.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <utility>

#include "base/feature.h"
#include "sql/testing/bed.h"
#include "sql/testing/old_catalog.h"
#include "sql/types/extensions/extension.h"

namespace coterie::sql {
namespace {

// Claim: members keep the OIDs that stored definitions contain. A new member must come after these.
TEST(Extensions, KeepTheOidsOfTheirMembers) {
  const std::pair<Oid, std::string_view> last_functions[] = {{14089, "citext"},
                                                             {14278, "hstore_send"},
                                                             {14517, "_ltxtq_extract_exec"},
                                                             {14744, "pgp_armor_headers"},
                                                             {15232, "tstz_dist"}};
  for (const auto& [oid, name] : last_functions) {
    const Function* const function = FindExtensionFunction(oid);
    EXPECT_EQ(function == nullptr ? "" : function->name, name) << oid;
  }
}

// Claim: beside pgcrypto, users' functions with its names are created, called and dropped as they
// were when it had only gen_random_uuid.
TEST(Extensions, YieldToUsersFunctions) {
  testing::Bed db;
  const auto create = [&db](std::string_view signature) {
    return db.Ask(fmt::format("CREATE FUNCTION {} RETURNS text RETURN 'own'", signature)).state;
  };
  ASSERT_EQ(create("digest(text, text)"), "");
  ASSERT_EQ(db.Ask("CREATE EXTENSION pgcrypto").state, "");
  EXPECT_EQ(db.Ask("DROP FUNCTION IF EXISTS crypt").state, "2BP01");
  ASSERT_EQ(create("crypt(varchar, varchar)"), "");
  testing::AgeCatalog(db, 11);
  ASSERT_EQ(create("gen_salt(text)"), "");
  ASSERT_EQ(create("similarity(text, text)"), "");
  EXPECT_EQ(db.Line("SELECT digest('a', 'md5'), crypt('a', 'b'::text), gen_salt('bf'),"
                    " similarity('a', 'b'), length(digest('a'::bytea, 'md5'))"),
            "own,own,own,own,16");
  EXPECT_EQ(db.Ask("CREATE EXTENSION pg_trgm").state, "42723");
  EXPECT_EQ(db.Line("DROP FUNCTION digest; SELECT length(digest('a', 'md5'))"), "16");
  EXPECT_EQ(db.Ask("DROP FUNCTION digest(text, text)").state, "2BP01");
}

// Claim: a user's substitute for a function or a system view that format version 10 lacks keeps its
// name if it is older than version 12, and the built-in one is reached through pg_catalog.
TEST(NewBuiltIns, YieldToUsersSubstitutes) {
  testing::Bed db;
  const std::pair<std::string_view, std::string_view> substitutes[] = {
      {"hashtext(text)", "hashtext('a')"},
      {"txid_current()", "txid_current()"},
      {"daterange(date, date)", "daterange('2020-01-01', '2020-01-02')"}};
  for (const auto& [signature, call] : substitutes) {
    ASSERT_EQ(db.Ask(fmt::format("CREATE FUNCTION {} RETURNS text RETURN 'own'", signature)).error,
              "");
    testing::AgeCatalog(db, 11);
    EXPECT_EQ(db.Line(fmt::format("SELECT {}", call)), "own") << call;
    EXPECT_EQ(db.Line(fmt::format("SELECT * FROM {}", call)), "own") << call;
  }
  EXPECT_EQ(db.Line("SELECT pg_typeof(pg_catalog.hashtext('a'))"), "integer");
  ASSERT_EQ(db.Ask("CREATE VIEW pg_available_extensions AS SELECT 'own'::text AS name").error, "");
  testing::AgeCatalog(db, 11);
  EXPECT_EQ(db.Line("TABLE pg_available_extensions"), "own");
  EXPECT_EQ(db.Line("SELECT name FROM pg_catalog.pg_available_extensions WHERE name = 'ltree'"),
            "ltree");
  EXPECT_EQ(db.Ask("DROP VIEW pg_available_extensions; DROP FUNCTION hashtext(text)").error, "");
  EXPECT_EQ(db.Line("SELECT pg_typeof(hashtext('a'))"), "integer");
}

// Claim: other nodes follow an extension's members as it is created, changed, moved and dropped.
TEST(Extensions, ReachOtherNodes) {
  testing::Bed db;
  const auto other = db.ConnectElsewhere();
  constexpr std::string_view kQuery =
      "SELECT nlevel('a.b'), obj_description('ltree'::regtype, 'pg_type')";
  EXPECT_EQ(db.Ask(*other, kQuery).state, "42883");
  db.Ask("CREATE SCHEMA s; CREATE EXTENSION ltree");
  EXPECT_EQ(db.Line(*other, kQuery), "2,NULL");
  db.Ask("COMMENT ON TYPE ltree IS 'path'");
  EXPECT_EQ(db.Line(*other, kQuery), "2,path");
  db.Ask("ALTER EXTENSION ltree SET SCHEMA s");
  EXPECT_EQ(db.Ask(*other, kQuery).state, "42883");
  db.Ask("DROP EXTENSION ltree; CREATE EXTENSION ltree");
  EXPECT_EQ(db.Line(*other, kQuery), "2,NULL");
}

// Claim: an inline view compares citext by its own operators, in whichever schema those are.
TEST(Extensions, ServeInlineViews) {
  testing::Bed db;
  ASSERT_EQ(db.Ask("CREATE SCHEMA s; CREATE EXTENSION citext SCHEMA s; SET search_path = public, s;"
                   "CREATE TABLE t (id int PRIMARY KEY, c citext);"
                   "CREATE MATERIALIZED VIEW v WITH (inline) AS"
                   "  SELECT c, count(*) FROM t WHERE c <> 'b' GROUP BY c")
                .error,
            "");
  db.Ask("RESET search_path; INSERT INTO t VALUES (1, 'a'), (2, 'A'), (3, 'B')");
  EXPECT_EQ(db.Line("SELECT lower(c), count FROM v"), "a,2");
  db.Ask("DELETE FROM t WHERE id = 1");
  EXPECT_EQ(db.Line("SELECT lower(c), count FROM v"), "a,1");
}

// Claim: a password hash gives up the reactor, and what is too costly or not built is refused.
TEST(Extensions, BoundPasswordHashes) {
  testing::Bed db;
  db.Ask("CREATE EXTENSION pgcrypto");
  ASSERT_EQ(db.Ask("CREATE DOMAIN d AS text CHECK (crypt(VALUE, 'xy') <> '');"
                   "CREATE TABLE t (p text PRIMARY KEY); CREATE TABLE indexed (p text);"
                   "CREATE INDEX ON indexed (crypt(p, 'xy'))")
                .error,
            "");
  for (const char* const statement :
       {"SELECT crypt('a', 'xy')", "SELECT 'a'::d", "SELECT * FROM t WHERE p = crypt('a', 'xy')",
        "INSERT INTO indexed VALUES ('a')"}) {
    EXPECT_EQ(db.Ask(statement).error, "") << statement;
    db.session().Cancel();
    EXPECT_EQ(db.Ask(statement).state, "57014") << statement;
  }
  EXPECT_EQ(
      db.Ask("CREATE MATERIALIZED VIEW v WITH (inline) AS SELECT p, crypt(p, 'xy') FROM t").state,
      "0A000");
  EXPECT_EQ(db.Ask("SELECT crypt('a', gen_salt('bf', 17))").state, "54000");
  EXPECT_EQ(db.Ask("SELECT crypt(repeat('a', 512), gen_salt('md5'))").state, "54000");
  EXPECT_EQ(db.Ask("SELECT pgp_sym_encrypt('a', 'b')").state, "0A000");
  EXPECT_EQ(db.Ask("SELECT encrypt('a', 'b', 'bf')").state, "0A000");
}

// Claim: patterns that make a backtracking matcher exponential, or a recursive one overflow its
// stack, are matched.
TEST(Extensions, MatchHardPatterns) {
  testing::Bed db;
  db.Ask("CREATE EXTENSION ltree");
  EXPECT_EQ(
      db.Line("SELECT (repeat('a.', 200) || 'a')::ltree ~ (repeat('*.a{,}.', 100) || 'b')::lquery"),
      "f");
  EXPECT_EQ(
      db.Line("SELECT (repeat('a.', 65534) || 'b')::ltree ~ (repeat('a.', 65534) || '*')::lquery"),
      "t");
  EXPECT_EQ(db.Line("SELECT 'a'::ltree @ (repeat('!', 20000) || 'a')::ltxtquery"), "t");
  EXPECT_EQ(db.Line("SELECT 'a'::ltree @ (repeat('b|', 10000) || 'a')::ltxtquery"), "t");
  EXPECT_EQ(db.Ask("SELECT (repeat('b|', 20000) || 'a')::ltxtquery").state, "54001");
  EXPECT_EQ(db.Ask("SELECT 'a'::ltree ? array_fill(repeat('b', 255)::lquery, '{9000}')").state,
            "54000");
  EXPECT_EQ(db.Ask("SELECT (repeat(repeat('x', 255) || '.', 999) || 'a')::ltree @"
                   " (repeat(repeat('y', 255) || '%|', 99) || 'a')::ltxtquery")
                .state,
            "54000");
}

// Claim: the binary forms are PostgreSQL's, and one that is cut anywhere is refused.
TEST(Extensions, ReadTheirBinaryForms) {
  using namespace std::string_view_literals;
  const std::string_view pairs = "\0\0\0\2\0\0\0\1b\377\377\377\377\0\0\0\1a\0\0\0\2xy"sv;
  const SqlResult<Datum> hstore = FromBinary(type_oid::kHstore, -1, pairs);
  ASSERT_TRUE(hstore);
  EXPECT_EQ(ToText(type_oid::kHstore, *hstore, {}), R"("a"=>"xy", "b"=>NULL)");
  for (std::size_t size = 0; size < pairs.size(); ++size)
    EXPECT_FALSE(FromBinary(type_oid::kHstore, -1, pairs.substr(0, size))) << size;
  EXPECT_EQ(FromBinary(type_oid::kLtree, -1, "\1a.b").value().text(), "a.b");
  EXPECT_EQ(FromBinary(type_oid::kLtree, -1, "\1a..b").error().state, "42601");
  EXPECT_FALSE(FromBinary(type_oid::kLtree, -1, "\2a"));
}

}  // namespace
}  // namespace coterie::sql
