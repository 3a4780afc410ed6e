#include <gtest/gtest.h>

#include <string>
#include <tuple>
#include <utility>

#include "door/common/testing/fake_access.h"
#include "sql/catalog/acl.h"
#include "sql/mutants.h"
#include "sql/serve/sql_session.h"
#include "sql/state/stored_settings.h"
#include "sql/testing/bed.h"
#include "sql/testing/old_catalog.h"

namespace coterie::sql {
namespace {

runtime::Task<void> ApplyEdit(node::AccessControl* access, node::AccessControl::Edit edit) {
  const auto changed = co_await access->Change(std::move(edit), Instant::max());
  EXPECT_TRUE(changed && *changed == access::Refusal::kNone);
}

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

  /// Changes the users as another protocol would.
  void EditUsers(node::AccessControl::Edit edit) {
    runtime::Scope scope;
    scope.Spawn(ApplyEdit(&users.access, std::move(edit)));
    sim().RunFor(1s);
  }
  /// As `coterie user grant ROLE ACCESS postgres`.
  void GrantKeyspace(const std::string& role, std::uint8_t access) {
    EditUsers([=](access::Users& all) {
      return AddGrant(all, {.role = true, .name = role},
                      {.keyspace = "postgres", .keys = access::AllKeys(), .access = access});
    });
  }
  /// The SQLSTATE of the statements if the role runs them; "": they succeed.
  std::string StateAs(const std::string& role, const std::string& text) {
    return Ask("SET LOCAL ROLE " + role + "; " + text).state;
  }

  door::FakeAccess users{database().world()};
};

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

TEST(Privileges, ConnectIsNeededForTheSizeOfADatabase) {
  SecuredBed db;
  db.database().host.databases = [] { return std::vector<std::string>{"postgres"}; };
  EXPECT_EQ(db.Ask("REVOKE CONNECT ON DATABASE postgres FROM PUBLIC").error, "");
  EXPECT_EQ(db.StateAs("night", "SELECT pg_database_size('postgres')"), "42501");
}

TEST(Ownership, IsNeededToAnalyze) {
  SecuredBed db;
  const std::string analyzed = "SELECT count(*) FROM pg_stats WHERE tablename = 'note'";
  EXPECT_EQ(db.StateAs("north", "ANALYZE note"), "");
  EXPECT_EQ(db.Line(analyzed), "0");
  db.Ask("ALTER TABLE note OWNER TO north");
  EXPECT_EQ(db.StateAs("north", "ANALYZE note"), "");
  EXPECT_EQ(db.Line(analyzed), "3");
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

// A snapshot has its own rows and the newest policies.
TEST(RowSecurity, ReachesOlderSnapshots) {
  SecuredBed db;
  db.Ask("CREATE TABLE other (); GRANT SELECT ON other TO north");
  const auto reader = db.Connect();
  db.Ask(*reader, "SET ROLE north");
  db.Ask(*reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE other");
  EXPECT_EQ(db.Ask("ALTER POLICY own ON note USING (id > 2)").error, "");
  db.Ask("INSERT INTO note VALUES (4, 'north', 4)");
  EXPECT_EQ(db.Line(*reader, "SELECT id FROM note"), "3");
}

// A stored value of a setting that no longer exists is neither applied nor shown.
TEST(StoredSettings, OfEarlierReleasesAreIgnored) {
  SecuredBed db;
  db.EditUsers([](access::Users& all) {
    catalog::DatabaseSecurity record;
    catalog::DatabaseSecurity::Setting& stored = *record.add_settings();
    stored.set_name("coterie.legacy_grants");
    stored.set_value("on");
    StoreDatabaseRecord(kAllDatabases, record, &all);
    return access::Refusal::kNone;
  });
  SqlSession session(db.database(), {.user = "postgres", .database = "postgres"});
  ApplyStoredSettings(session.state());
  EXPECT_TRUE(session.TakeTold().notices.empty());
  EXPECT_EQ(db.Line("SELECT count(*) FROM pg_db_role_setting"), "0");
  EXPECT_EQ(db.Ask("ALTER ROLE ALL RESET coterie.legacy_grants").error, "");
}

// The functions of a rebuilt index have the database's path and time zone, as its clients do.
TEST(StoredSettings, ApplyToTheMigration) {
  SecuredBed db;
  ASSERT_EQ(db.Ask(R"(CREATE SCHEMA app; SET search_path = app; SET TimeZone = 'Asia/Tokyo';
      CREATE FUNCTION as_date(timestamptz) RETURNS date IMMUTABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN $1::date; END';
      CREATE FUNCTION day_of(timestamptz) RETURNS date IMMUTABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN as_date($1); END';
      CREATE TABLE t (a timestamptz); CREATE UNIQUE INDEX u ON t (day_of(a));
      INSERT INTO t VALUES ('2026-01-02 03:00');
      ALTER ROLE ALL SET search_path = app; ALTER ROLE ALL SET TimeZone = 'Asia/Tokyo';
      ALTER ROLE ALL SET default_transaction_read_only = on)")
                .error,
            "");
  testing::AgeCatalog(db, 11);
  EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES ('2026-01-02 20:00')").state, "23505");
}

// Each table's functions have its own owner's settings.
TEST(StoredSettings, OfTheOwnerApplyToTheMigration) {
  SecuredBed db;
  ASSERT_EQ(db.Ask(R"(CREATE FUNCTION day_of(timestamptz) RETURNS date IMMUTABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN $1::date; END';
      CREATE TABLE t (a timestamptz); CREATE UNIQUE INDEX ON t (day_of(a));
      CREATE TABLE utc (a timestamptz); CREATE UNIQUE INDEX ON utc (day_of(a));
      INSERT INTO utc VALUES ('2026-01-02 20:00');
      SET LOCAL TimeZone = 'Asia/Tokyo'; INSERT INTO t VALUES ('2026-01-02 03:00');
      ALTER TABLE t OWNER TO north; ALTER ROLE north SET TimeZone = 'Asia/Tokyo')")
                .error,
            "");
  testing::AgeCatalog(db, 11);
  EXPECT_EQ(testing::Migrate(db).unconverted, 0U);
  EXPECT_EQ(db.Ask("INSERT INTO utc VALUES ('2026-01-02 03:00')").state, "23505");
  EXPECT_EQ(db.Ask("SET TimeZone = 'Asia/Tokyo'; INSERT INTO t VALUES ('2026-01-02 20:00')").state,
            "23505");
}

// An expression may reveal any column, so its value is shown only to who may read them all.
TEST(DuplicateKeys, ShowExpressionsOnlyToReaders) {
  SecuredBed db;
  ASSERT_EQ(db.Ask("CREATE TABLE t (a text, b text); CREATE UNIQUE INDEX ON t (lower(a));"
                   "INSERT INTO t VALUES ('x'); GRANT INSERT, SELECT (b) ON t TO north")
                .error,
            "");
  EXPECT_EQ(db.Ask("INSERT INTO t VALUES ('X')").detail, "Key (lower(a))=(x) already exists.");
  const auto hidden = db.Ask("SET LOCAL ROLE north; INSERT INTO t VALUES ('X')");
  EXPECT_EQ(hidden.state, "23505");
  EXPECT_EQ(hidden.detail, "");
}

// Policies bind a role that has the keyspace, and without `admin` it cannot get around them.
TEST(RowSecurity, BindsHoldersOfTheKeyspace) {
  SecuredBed db;
  db.Ask("CREATE VIEW v AS SELECT 1 AS n; CREATE TABLE plain (n int)");
  const std::string count = "SET LOCAL ROLE night; SELECT count(*) FROM note";
  db.GrantKeyspace("night", access::kRead);
  EXPECT_EQ(db.Line(count), "0");
  db.GrantKeyspace("night", access::kWrite);
  EXPECT_EQ(db.Line(count), "0");
  EXPECT_EQ(db.StateAs("night", "INSERT INTO plain VALUES (1); CREATE TABLE own (id serial)"), "");
  for (const char* text :
       {"ALTER TABLE note DISABLE ROW LEVEL SECURITY", "DROP POLICY own ON note", "TRUNCATE note",
        "ALTER TABLE note OWNER TO night", "ALTER TABLE own OWNER TO postgres",
        "CREATE OR REPLACE VIEW v AS SELECT n FROM note",
        "CREATE MATERIALIZED VIEW m WITH (inline) AS SELECT count(*) FROM note"}) {
    EXPECT_EQ(db.StateAs("night", text), "42501") << text;
  }
  db.Ask("ALTER TABLE note DISABLE ROW LEVEL SECURITY");
  EXPECT_EQ(db.StateAs("night", "ALTER TABLE note ENABLE ROW LEVEL SECURITY"), "");
  EXPECT_EQ(db.StateAs("night", "DROP TABLE plain"), "42501");
  db.GrantKeyspace("night", access::kAdmin);
  EXPECT_EQ(db.StateAs("night", "DROP TABLE plain"), "");
  EXPECT_EQ(db.Line(count), "0");
  db.Ask("ALTER ROLE night BYPASSRLS");
  EXPECT_EQ(db.Line(count), "3");
}

// A REVOKE that a grant on the keyspace would override fails, and names that grant.
TEST(Revoke, FailsIfItHasNoEffect) {
  SecuredBed db;
  db.GrantKeyspace("north", access::kRead);
  const testing::Seen refused = db.Ask("REVOKE ALL ON note FROM north");
  EXPECT_EQ(refused.state, "2BP01");
  EXPECT_EQ(refused.detail, "It has read on keyspace \"postgres\".");
  EXPECT_EQ(db.Ask("REVOKE INSERT ON note FROM north").error, "");
  EXPECT_EQ(db.Ask("REVOKE CONNECT ON DATABASE postgres FROM PUBLIC").error, "");
  EXPECT_EQ(db.Ask("REVOKE CONNECT ON DATABASE postgres FROM north").state, "2BP01");
  EXPECT_EQ(db.Ask("REVOKE ALL ON DATABASE postgres FROM north").error, "");
  EXPECT_EQ(db.Ask("REVOKE ALL ON note FROM north").error, "");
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

// A view has the current privileges of its owner, whatever that had when it created the view.
TEST(Ownership, OfAViewDoesNotOutliveAGrant) {
  SecuredBed db;
  db.Ask("CREATE ROLE maker; CREATE TABLE pay (n int)");
  db.GrantKeyspace("maker", access::kRead | access::kWrite);
  EXPECT_EQ(db.StateAs("maker", "CREATE VIEW v AS TABLE pay; GRANT SELECT ON v TO night"), "");
  EXPECT_EQ(db.StateAs("night", "TABLE v"), "");
  EXPECT_EQ(db.Ask("REVOKE ALL ON DATABASE postgres FROM maker").error, "");
  for (const char* role : {"night", "maker", "postgres"})
    EXPECT_EQ(db.StateAs(role, "TABLE v"), "42501") << role;
  EXPECT_EQ(db.Ask("DROP ROLE maker").state, "2BP01");
  EXPECT_EQ(db.Ask("REASSIGN OWNED BY maker TO postgres; DROP ROLE maker").error, "");
  EXPECT_EQ(db.StateAs("night", "TABLE v"), "");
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
