#include "import/postgres/schema.h"

#include <fmt/format.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstdio>

#include "base/text.h"
#include "client/process.h"

namespace coterie::cli::postgres {
namespace {

/// A row for each column. The key is the replica identity's index, or with FULL the primary key.
/// Generated columns are not replicated, so an index with one is no key.
constexpr const char* kColumnsOfTables = R"(
SELECT c.oid, format('%I.%I', n.nspname, c.relname), a.attname,
       format_type(a.atttypid, a.atttypmod),
       a.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1]),
       c.relreplident = 'f' OR i.indrelid IS NOT NULL, c.relpersistence = 'u'
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN pg_index i ON i.indrelid = c.oid AND i.indimmediate AND i.indisvalid
  AND CASE c.relreplident WHEN 'i' THEN i.indisreplident WHEN 'n' THEN false ELSE i.indisprimary END
  AND NOT EXISTS (SELECT FROM pg_attribute g WHERE g.attrelid = c.oid AND g.attgenerated <> ''
                  AND g.attnum = ANY ((i.indkey::int2[])[0:i.indnkeyatts - 1]))
LEFT JOIN pg_attribute a
  ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
WHERE c.relkind = 'r' AND c.relpersistence <> 't'
  AND n.nspname NOT IN ('pg_catalog', 'information_schema')
  AND NOT EXISTS (SELECT FROM pg_depend d
                  WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e')
ORDER BY c.oid, a.attnum)";

constexpr const char* kWarnings = R"(
SELECT format('PostgreSQL cannot follow the updates of table %s on the way back, because it has no '
              'primary key and its column %I has no equality.', c.oid::regclass, attname)
FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND NOT attisdropped
WHERE relkind = 'r' AND atttypid = ANY ('{json,json[],xml,xml[],jsonpath}'::regtype[])
  AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND (indisprimary OR indisreplident))
)";

/// A connection string with its secrets taken out, since other users see a program's arguments.
struct DumpConnection {
  std::string dbname;
  std::string password{};
  /// The other secrets, such as `sslpassword`, as lines of a service file: they have no variable.
  std::string service_lines{};
};

PgResult<DumpConnection> SplitSecrets(const std::string& url) {
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> options(
      PQconninfoParse(url.c_str(), nullptr), PQconninfoFree);
  if (options == nullptr) return DumpConnection{.dbname = url};  // the name of a database
  DumpConnection out{.dbname = ""};
  bool has_service = Environment("PGSERVICE").has_value();
  for (const PQconninfoOption* one = options.get(); one->keyword != nullptr; ++one) {
    if (one->val == nullptr) continue;
    const std::string_view keyword = one->keyword;
    const std::string_view value = one->val;
    has_service = has_service || keyword == "service";
    if (keyword == "password") {
      out.password = value;
    } else if (one->dispchar[0] == '*' || keyword.starts_with("scram_")) {
      if (value.contains('\n')) return Stop(fmt::format("{} contains a line break", keyword));
      out.service_lines += fmt::format("{}={}\n", keyword, value);
    } else {
      out.dbname += fmt::format("{}='", keyword);
      for (const char c : value) {
        if (c == '\'' || c == '\\') out.dbname += '\\';
        out.dbname += c;
      }
      out.dbname += "' ";
    }
  }
  if (has_service && !out.service_lines.empty())
    return Stop("with a service, secrets such as sslpassword must be in the service file");
  return out;
}

PgResult<std::string> RunPgDump(std::vector<std::string> words, const DumpConnection& connection) {
  words.push_back("--dbname=" + connection.dbname);
  std::vector<std::string> variables;
  if (!connection.password.empty()) variables.push_back("PGPASSWORD=" + connection.password);
  // The file is only in memory, and pg_dump inherits it.
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(nullptr, std::fclose);
  if (!connection.service_lines.empty()) {
    file.reset(fdopen(memfd_create("service", 0), "w"));
    const std::string text = "[import]\n" + connection.service_lines;
    if (file == nullptr || std::fputs(text.c_str(), file.get()) < 0 || std::fflush(file.get()) != 0)
      return Stop("cannot create a service file for pg_dump");
    variables.emplace_back("PGSERVICE=import");
    variables.push_back(fmt::format("PGSERVICEFILE=/proc/self/fd/{}", fileno(file.get())));
  }
  Result<std::string> out = OutputOfProgram(std::move(words), std::move(variables));
  if (out) return std::move(*out);
  if (out.error().code != ErrorCode::kNotFound) return Stop(out.error().message);
  return Stop(out.error().message +
              ". Install PostgreSQL's client programs, or name the program with --pg-dump.");
}

/// The value of a field in the comment before an object: "Name: film; Type: TABLE; Schema: public".
std::string_view FieldOfHeading(std::string_view heading, std::string_view field,
                                std::string_view next) {
  const std::size_t begin =
      std::min(heading.find(field), heading.size() - field.size()) + field.size();
  return heading.substr(begin, heading.rfind(next) - begin);
}

void AddDefinitions(std::string_view dump, Definition::Stage stage, std::vector<Definition>& out) {
  constexpr std::string_view kHeading = "\n--\n-- Name: ";
  dump = dump.substr(0, dump.rfind("\n--\n-- PostgreSQL database dump complete"));
  for (std::size_t at = dump.find(kHeading); at != std::string_view::npos;) {
    const std::size_t body = dump.find("\n--\n", at + kHeading.size());
    const std::string_view heading = dump.substr(at, body - at);
    at = dump.find(kHeading, body + 1);
    const std::string_view type = FieldOfHeading(heading, "; Type: ", "; Schema: ");
    const std::string_view schema = FieldOfHeading(heading, "; Schema: ", "; Owner: ");
    Definition one{.name = fmt::format("{} {}{}{}", type, schema == "-" ? "" : schema,
                                       schema == "-" ? "" : ".",
                                       FieldOfHeading(heading, "-- Name: ", "; Type: ")),
                   .sql = std::string(dump.substr(std::min(body, dump.size()), at - body)),
                   .stage = stage};
    // Rows are stored under their primary key, so adding one later would write them all again.
    if (type == "CONSTRAINT" && one.sql.contains(" PRIMARY KEY ("))
      one.stage = Definition::Stage::kBeforeRows;
    const bool is_of_constraint = type == "COMMENT" && heading.contains("Name: CONSTRAINT ");
    if (stage != Definition::Stage::kBeforeRows && (type == "FK CONSTRAINT" || is_of_constraint))
      one.stage = Definition::Stage::kWhenConsistent;
    out.push_back(std::move(one));
  }
}

PgStatus AddObstaclesToFollowing(PgConnection& source, std::vector<std::string>& out) {
  COT_ASSIGN(const auto server,
             source.Query("SELECT current_setting('wal_level'), pg_is_in_recovery(), "
                          "(SELECT count(*) + 2 FROM pg_replication_slots) <= "
                          "current_setting('max_replication_slots')::int"));
  if (server[0][0] != "logical")
    out.emplace_back("the source needs wal_level = logical, which takes a restart");
  if (server[0][1] == "t") out.emplace_back("the source is a standby; import from its primary");
  if (server[0][2] != "t") out.emplace_back("the source needs two free replication slots");
  COT_ASSIGN(const std::vector<SourceTable> tables, ListTables(source));
  for (const SourceTable& table : tables) {
    if (table.has_identity || table.unlogged) continue;
    out.push_back(fmt::format(
        "TABLE {0}: its updates cannot be followed without a primary key that is neither "
        "deferrable nor generated. Run there: ALTER TABLE {0} REPLICA IDENTITY FULL",
        table.name));
  }
  COT_ASSIGN(const auto triggers,
             source.Query("SELECT tgrelid::regclass, quote_ident(tgname) FROM pg_trigger WHERE "
                          "tgenabled IN ('A', 'R')"));
  for (const std::vector<std::string>& row : triggers) {
    out.push_back(
        fmt::format("TRIGGER {0} {1}: it would also fire for the imported changes. Run "
                    "there: ALTER TABLE {0} ENABLE TRIGGER {1}",
                    row[0], row[1]));
  }
  return {};
}

}  // namespace

std::string SourceTable::ColumnList() const {
  std::string out;
  for (const std::string& column : columns) out += (out.empty() ? "" : ", ") + QuoteName(column);
  return out;
}

PgResult<std::vector<SourceTable>> ListTables(PgConnection& source) {
  COT_ASSIGN(const auto rows, source.Query(kColumnsOfTables));
  std::vector<SourceTable> out;
  for (const std::vector<std::string>& row : rows) {
    const auto oid = static_cast<std::uint32_t>(text::ParseUnsigned(row[0]).value_or(0));
    if (out.empty() || out.back().oid != oid) {
      out.push_back(
          {.oid = oid, .name = row[1], .has_identity = row[5] == "t", .unlogged = row[6] == "t"});
    }
    if (row[2].empty()) continue;
    out.back().columns.push_back(row[2]);
    out.back().types.push_back(row[3]);
    if (row[4] == "t") out.back().key.push_back(row[2]);
  }
  return out;
}

PgResult<std::vector<Definition>> DumpSchema(const DumpOptions& options) {
  COT_ASSIGN(const DumpConnection connection, SplitSecrets(options.url));
  std::vector<Definition> all;
  for (const auto stage : {Definition::Stage::kBeforeRows, Definition::Stage::kAfterRows}) {
    std::vector<std::string> words{
        options.program,
        "--schema-only",
        "--encoding=UTF8",
        "--no-password",
        "--no-publications",
        "--no-subscriptions",
        "--no-tablespaces",
        stage == Definition::Stage::kBeforeRows ? "--section=pre-data" : "--section=post-data"};
    COT_ASSIGN(const std::string dump, RunPgDump(std::move(words), connection));
    AddDefinitions(dump, stage, all);
  }
  std::vector<Definition> ordered;
  for (const auto stage : {Definition::Stage::kBeforeRows, Definition::Stage::kAfterRows,
                           Definition::Stage::kWhenConsistent}) {
    std::ranges::copy_if(all, std::back_inserter(ordered),
                         [stage](const Definition& one) { return one.stage == stage; });
  }
  return ordered;
}

// TRUNCATE and a rewrite hide a table's rows even from older snapshots.
PgStatus LockTables(PgConnection& source, const std::vector<SourceTable>& tables) {
  for (const SourceTable& table : tables)
    COT_TRY(source.Execute(fmt::format("LOCK TABLE ONLY {} IN ACCESS SHARE MODE", table.name)));
  COT_ASSIGN(const auto changed,
             source.Query("SELECT oid::regclass FROM pg_class WHERE relkind = 'r' AND relfilenode "
                          "NOT IN (0, pg_relation_filenode(oid)) AND relpersistence <> 't'"));
  if (changed.empty()) return {};
  return std::unexpected(ImportError{
      .message =
          fmt::format("source: table {} has just been truncated or rewritten", changed[0][0]),
      .is_transient = true});
}

PgResult<std::vector<std::string>> FindWarnings(PgConnection& source) {
  COT_ASSIGN(const auto rows, source.Query(kWarnings));
  std::vector<std::string> out;
  for (const std::vector<std::string>& row : rows) out.push_back(row[0]);
  return out;
}

PgResult<std::vector<std::string>> FindObstacles(PgConnection& source, PgConnection& target,
                                                 const std::vector<Definition>& definitions,
                                                 const std::vector<std::string>& missing_roles,
                                                 bool follows) {
  std::vector<std::string> out;
  if (follows) COT_TRY(AddObstaclesToFollowing(source, out));
  COT_ASSIGN(const auto objects, source.Query("SELECT count(*) FROM pg_largeobject_metadata"));
  if (objects[0][0] != "0")
    out.push_back(fmt::format("{} large objects: convert them to bytea", objects[0][0]));
  COT_ASSIGN(const std::vector<SourceTable> tables, ListTables(source));
  for (const SourceTable& table : tables) {
    const auto read = source.Query(fmt::format("SELECT * FROM ONLY {} LIMIT 0", table.name));
    if (!read && read.error().is_transient) return std::unexpected(read.error());
    if (!read) out.push_back(fmt::format("TABLE {}: {}", table.name, read.error().message));
  }
  COT_TRY(target.Execute(std::string("BEGIN; ") + kDefinitionSettings));
  for (const std::string& role : missing_roles) {
    if (!target.Execute("SAVEPOINT one; CREATE ROLE " + QuoteName(role) + "; RELEASE one"))
      COT_TRY(target.Execute("ROLLBACK TO one; RELEASE one"));
  }
  for (const Definition& one : definitions) {
    const auto ran = target.Execute("SAVEPOINT one; " + one.sql + "\n; RELEASE one");
    if (ran) continue;
    if (ran.error().is_transient) return std::unexpected(ran.error());
    const std::string& message = ran.error().message;
    out.push_back(one.name + message.substr(message.find(':')));
    COT_TRY(target.Execute("ROLLBACK TO one; RELEASE one"));
  }
  COT_TRY(target.Execute("ROLLBACK"));
  return out;
}

}  // namespace coterie::cli::postgres
