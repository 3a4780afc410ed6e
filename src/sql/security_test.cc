#include <gtest/gtest.h>

#include <string>
#include <tuple>

#include "base/feature.h"
#include "door/common/testing/fake_access.h"
#include "sql/catalog/acl.h"
#include "sql/mutants.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

/// A database with users, and a table whose policy shows the role `north` its own rows.
struct SecuredBed : testing::Bed {
  SecuredBed() {
    database().host.access = &users.access;
    EXPECT_EQ(Ask("CREATE ROLE north; CREATE ROLE night; "
                  "CREATE TABLE note (id int PRIMARY KEY, tenant text, n int); "
                  "INSERT INTO note VALUES (1, 'north', 1), (2, 'south', 0), (3, 'north', 3); "
                  "GRANT ALL ON note TO north; ALTER TABLE note ENABLE ROW LEVEL SECURITY; "
                  "CREATE POLICY own ON note USING ((SELECT tenant = current_user LIMIT 1))")
                  .error,
              "");
  }
  SecuredBed(const SecuredBed&) = delete;
  SecuredBed& operator=(const SecuredBed&) = delete;
  ~SecuredBed() { database().host.access = nullptr; }

  door::FakeAccess users{database().world()};
};

// An older node would fail to call such a function, and would ignore the setting at a login.
TEST(StoredSettings, WaitUntilAllNodesKnowTheirNames) {
  SecuredBed db;
  ASSERT_EQ(db.Line("CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'"), "");
  for (const std::string owner : {"ALTER ROLE north ", "ALTER ROLE ALL ", "ALTER FUNCTION f() "}) {
    db.SetVersion(11);
    for (const char* known : {"SET jit = off", "SET hnsw.ef_search = 80", "RESET wal_level"})
      EXPECT_EQ(db.Ask(owner + known).error, "") << owner << known;
    for (const char* added :
         {"SET WAL_SENDER_TIMEOUT = '5s'", "SET autovacuum_naptime FROM CURRENT",
          "SET coterie.legacy_grants = off", "SET default_with_oids = off"}) {
      db.SetVersion(11);
      EXPECT_EQ(db.Ask(owner + added).state, "0A000") << owner << added;
      db.SetVersion(12);
      EXPECT_EQ(db.Ask(owner + added).error, "") << owner << added;
    }
  }
  db.SetVersion(11);
  EXPECT_EQ(db.Line("SET wal_sender_timeout = '5s'; SHOW wal_sender_timeout"), "5s");
}

std::string DivideByVisibleRows() {
  SecuredBed db;
  db.Ask("ALTER POLICY own ON note USING (tenant IN (SELECT current_user::text))");
  return db.Line("SET ROLE north; SELECT count(*) FROM note WHERE 3 / n > 0");
}

// A condition that can fail is not tested on a hidden row.
TEST(RowSecurity, IsABarrier) {
  EXPECT_EQ(DivideByVisibleRows(), "2");
  active_mutant = Mutant::kPolicyLeaks;
  EXPECT_NE(DivideByVisibleRows(), "2");
  active_mutant = Mutant::kNone;
}

std::string CountAfterNewMembership() {
  SecuredBed db;
  db.Ask("CREATE POLICY small ON note AS RESTRICTIVE TO night USING (n < 2)");
  const auto reader = db.Connect();
  db.Ask(*reader, "SET ROLE north");
  EXPECT_EQ(db.Line(*reader, "SELECT count(*) FROM note"), "2");
  db.Ask("GRANT night TO north");
  return db.Line(*reader, "SELECT count(*) FROM note");
}

// A cached plan is not used once its role has other policies.
TEST(RowSecurity, FollowsMemberships) {
  EXPECT_EQ(CountAfterNewMembership(), "1");
  active_mutant = Mutant::kPlanOutlivesRole;
  EXPECT_EQ(CountAfterNewMembership(), "2");
  active_mutant = Mutant::kNone;
}

// Comparisons of the query and of the policy still bound an index.
TEST(RowSecurity, KeepsIndexLookups) {
  SecuredBed db;
  db.Ask("ALTER POLICY own ON note USING (tenant = current_setting('app.tenant'))");
  db.Ask("CREATE INDEX by_tenant ON note (tenant); SET app.tenant = north; SET ROLE north");
  for (const char* text :
       {"SELECT n FROM note WHERE id = 1", "UPDATE note SET n = 2 WHERE id = 1"}) {
    const std::string plan = db.Line(std::string("EXPLAIN ") + text);
    EXPECT_TRUE(plan.contains("note_pkey")) << plan;
  }
  const std::string plan = db.Line("EXPLAIN TABLE note");
  EXPECT_TRUE(plan.contains("by_tenant")) << plan;
}

// Neither an error's detail nor EXPLAIN ANALYZE tells of a hidden row.
TEST(RowSecurity, HidesDetails) {
  SecuredBed db;
  db.Ask("SET ROLE north");
  const testing::Seen duplicate = db.Ask("INSERT INTO note VALUES (2, 'north', 1)");
  EXPECT_EQ(duplicate.state, "23505");
  EXPECT_EQ(duplicate.detail, "");
  const std::string plan = db.Line("EXPLAIN ANALYZE SELECT FROM note WHERE n = 0");
  EXPECT_TRUE(plan.contains("actual") && !plan.contains("Rows Re")) << plan;
}

// A REVOKE reaches a transaction whose snapshot has the older catalog.
TEST(Revoke, ReachesOlderSnapshots) {
  SecuredBed db;
  db.Ask("GRANT SELECT ON note TO night");
  const auto reader = db.Connect();
  db.Ask(*reader, "SET ROLE north; BEGIN ISOLATION LEVEL REPEATABLE READ");
  EXPECT_EQ(db.Line(*reader, "SELECT count(*) FROM note"), "2");
  db.Ask("REVOKE SELECT ON note FROM north");
  EXPECT_EQ(db.Ask(*reader, "SELECT count(*) FROM note").state, "42501");
}

// That holds for a cached plan with an inlined function, and after the reader's own schema change.
TEST(Revoke, OfExecuteReachesOlderSnapshots) {
  for (const char* first : {"SELECT FROM note", "CREATE TABLE own ()"}) {
    SecuredBed db;
    db.Ask("CREATE FUNCTION f() RETURNS int RETURN 7; GRANT CREATE ON SCHEMA public TO north");
    const auto reader = db.Connect();
    db.Ask(*reader, "SET ROLE north");
    db.Ask(*reader, "BEGIN ISOLATION LEVEL REPEATABLE READ");
    EXPECT_EQ(db.Ask(*reader, first).error, "");
    EXPECT_EQ(db.Line(*reader, "SELECT f()"), "7");
    EXPECT_EQ(db.Ask("REVOKE EXECUTE ON FUNCTION f FROM PUBLIC").error, "");
    EXPECT_EQ(db.Ask(*reader, "SELECT f()").state, "42501") << first;
  }
}

// A snapshot has its own rows and the newest policies. Without table locks, it fails instead.
TEST(RowSecurity, ReachesOlderSnapshots) {
  for (const unsigned version : {11U, 12U}) {
    SecuredBed db;
    db.database().host.has_feature = [version](Feature one) { return HasFeature(version, one); };
    db.Ask("CREATE TABLE other (); GRANT SELECT ON other TO north");
    const auto reader = db.Connect();
    db.Ask(*reader, "SET ROLE north");
    db.Ask(*reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE other");
    EXPECT_EQ(db.Ask("ALTER POLICY own ON note USING (id > 2)").error, "");
    db.Ask("INSERT INTO note VALUES (4, 'north', 4)");
    EXPECT_EQ(db.Line(*reader, "SELECT id FROM note").substr(0, 5), version == 11 ? "40001" : "3");
  }
}

// What format version 11 has granted or created keeps its access, until that is revoked.
TEST(LegacyGrants, OutliveTheUpgrade) {
  SecuredBed db;
  db.database().host.has_feature = [](Feature feature) { return HasFeature(11, feature); };
  EXPECT_EQ(db.Ask("CREATE TABLE log (id serial); GRANT INSERT ON log TO north; "
                   "CREATE TEMP TABLE own (); GRANT ALL ON DATABASE postgres TO night")
                .error,
            "");
  db.database().host.has_feature = [](Feature) { return true; };
  constexpr std::string_view kInsert = "SET LOCAL ROLE north; INSERT INTO log DEFAULT VALUES";
  constexpr std::string_view kList =
      "SET LOCAL ROLE night; SELECT count(*) FROM information_schema.tables WHERE table_name = "
      "'log'";
  EXPECT_EQ(db.Ask(kInsert).error, "");
  EXPECT_EQ(db.Ask("SET LOCAL ROLE north; TABLE own").error, "");
  EXPECT_EQ(db.Line("SET LOCAL ROLE night; SELECT count(*) FROM note"), "3");
  EXPECT_EQ(db.Line(kList), "1");
  EXPECT_EQ(db.Ask("SET LOCAL ROLE night; SET coterie.legacy_grants = on").state, "42501");
  db.Ask("REVOKE ALL ON DATABASE postgres FROM night");
  db.Ask("SET coterie.legacy_grants = off; REVOKE USAGE ON log_id_seq FROM PUBLIC");
  EXPECT_EQ(db.Ask(kInsert).state, "42501");
  EXPECT_EQ(db.Line(kList), "0");
}

// An inline view has all rows of its table, so it cannot be read once its owner may not see them.
TEST(RowSecurity, ClosesInlineViewsOfFormerOwners) {
  SecuredBed db;
  db.Ask("GRANT CREATE ON SCHEMA public TO north; SET ROLE north");
  const std::string create =
      "CREATE MATERIALIZED VIEW v WITH (inline) AS SELECT count(*) FROM note";
  EXPECT_EQ(db.Ask(create).state, "42501");
  db.Ask("RESET ROLE; ALTER TABLE note OWNER TO north; SET ROLE north");
  EXPECT_EQ(db.Line(create + "; TABLE v"), "3");
  db.Ask("RESET ROLE; ALTER TABLE note OWNER TO night; GRANT SELECT ON note TO north");
  EXPECT_EQ(db.Ask("SET ROLE north; TABLE v").state, "42501");
}

// What a role has created with ALL on the database keeps working without that role.
TEST(Ownership, OutlivesRolesWithTheWholeDatabase) {
  SecuredBed db;
  EXPECT_EQ(db.Ask("CREATE ROLE maker; GRANT ALL ON DATABASE postgres TO maker").error, "");
  EXPECT_EQ(db.Ask("SET ROLE maker; CREATE TABLE made (id serial); CREATE VIEW ids AS SELECT id "
                   "FROM note; RESET ROLE; GRANT SELECT ON ids TO night")
                .error,
            "");
  EXPECT_EQ(db.Ask("REVOKE ALL ON DATABASE postgres FROM maker").error, "");
  db.Ask("SET ROLE night");
  EXPECT_EQ(db.Line("SELECT count(*) FROM ids"), "3");
  db.Ask("SET ROLE maker");
  EXPECT_EQ(db.Ask("SELECT count(*) FROM ids").state, "42501");
  db.Ask("RESET ROLE");
  EXPECT_EQ(db.Ask("DROP ROLE maker").error, "");
  db.Ask("SET ROLE night");
  EXPECT_EQ(db.Line("SELECT count(*) FROM ids"), "3");
}

// Before format version 11, grants are on keys and nothing new is stored. Those grants count
// afterwards too, until they are revoked.
TEST(Ownership, WaitsForTheUpgrade) {
  testing::Bed db;
  door::FakeAccess users(db.database().world());
  db.database().host.access = &users.access;
  db.database().host.has_feature = [](Feature feature) { return HasFeature(10, feature); };
  users.store.upgraded = false;
  EXPECT_EQ(db.Ask("CREATE USER ann; CREATE ROLE staff ROLE ann; CREATE TABLE t (n int); "
                   "CREATE VIEW v AS TABLE t; CREATE SCHEMA s; GRANT SELECT ON v TO staff")
                .error,
            "");
  for (const char* text :
       {"CREATE POLICY p ON t", "ALTER TABLE t ENABLE ROW LEVEL SECURITY", "DROP OWNED BY ann",
        "GRANT SELECT (n) ON t TO ann", "GRANT SELECT ON t TO ann WITH GRANT OPTION",
        "ALTER ROLE ann BYPASSRLS", "CREATE ROLE r IN ROLE staff",
        "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO ann", "ALTER ROLE ann RENAME TO b",
        "REVOKE USAGE ON SCHEMA s FROM ann"}) {
    EXPECT_EQ(db.Ask(text).state, "0A000") << text;
  }
  EXPECT_EQ(db.Ask("ALTER TABLE t OWNER TO ann; CREATE SCHEMA AUTHORIZATION ann").error, "");
  for (const auto& [oid, schema] : db.database().catalog()->schemas()) {
    EXPECT_FALSE(schema.name() == "ann" && schema.has_security());
  }
  EXPECT_FALSE(db.database().catalog()->Find(kPublic, "t")->stored.has_security());
  db.database().host.has_feature = [](Feature) { return true; };
  users.store.upgraded = true;
  constexpr std::string_view kRead = "SET LOCAL ROLE ann; SELECT count(*) FROM v";
  EXPECT_EQ(db.Line(kRead), "0");
  EXPECT_EQ(db.Line("SELECT relacl, has_schema_privilege('ann', 's', 'usage') FROM pg_class "
                    "WHERE relname = 'v'"),
            "{postgres=arwdDxt/postgres,staff=r/postgres},t");
  db.Ask("REVOKE SELECT ON v FROM staff");
  EXPECT_EQ(db.Ask(kRead).state, "42501");
}

// After any sequence of grants and revocations with CASCADE, exactly those roles have the privilege
// that a chain of grant options connects with the owner.
TEST(Acl, KeepsOnlyWhatTheOwnerHasPassedOn) {
  constexpr RoleId kOwner = 1, kRoles = 6;
  const RoleSetOf alone = [](RoleId role) { return RoleSet{role}; };
  testing::Bed db;
  auto& random = db.database().world().random();
  catalog::Acl acl;
  for (int step = 0; step < 3000; ++step) {
    const auto grantor = static_cast<RoleId>(1 + (random.Next() % kRoles));
    if ((HeldBy({grantor}, acl, kOwner).grantable & privilege::kSelect) == 0) continue;
    catalog::Acl next = acl;
    const AclEdit edit{.grantee = static_cast<RoleId>(2 + (random.Next() % (kRoles - 1))),
                       .grantor = grantor,
                       .privileges = privilege::kSelect,
                       .is_grant = random.Next() % 3 != 0,
                       .grant_option = random.Next() % 2 == 0,
                       .cascade = true};
    // Two roles could otherwise keep each other's options alive, as they can in PostgreSQL.
    if (edit.grantee <= grantor || !EditAcl(edit, kOwner, alone, &next)) continue;
    acl = next;
    RoleSet grantors = {kOwner};
    for (RoleId round = 0; round < kRoles; ++round) {
      for (const catalog::AclItem& item : acl.items()) {
        if (item.grantable() != 0 && grantors.contains(item.grantor()))
          grantors.insert(item.grantee());
      }
    }
    for (const catalog::AclItem& item : acl.items()) ASSERT_TRUE(grantors.contains(item.grantor()));
  }
  EXPECT_FALSE(acl.items().empty());
}

}  // namespace
}  // namespace coterie::sql
