#include <fmt/format.h>

#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "cli/backup/import_command.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "client/admin_client.h"
#include "client/cluster_nodes.h"
#include "client/json.h"
#include "client/process.h"
#include "import/redis_follow.h"
#include "import/redis_import.h"
#include "runtime/real/real_world.h"
#include "runtime/scope.h"

namespace coterie::cli {
namespace {

struct ImportOptions {
  std::string source;
  bool source_tls = false;
  std::string source_certs;
  ImportSpec spec;
  FollowSpec follow;
  std::vector<std::string> to = {"127.0.0.1:6379"};
  OutputFormat format = OutputFormat::kText;
};

void PrintText(const ImportOptions& options, const ImportResult& result) {
  fmt::print("Imported {} keys and {} function libraries into {}\n", result.keys, result.libraries,
             options.spec.keyspace);
  if (result.changes > 0) fmt::print("Applied {} later changes\n", result.changes);
  if (result.other_databases > 0)
    fmt::print("Skipped {} keys of other databases (see --database)\n", result.other_databases);
  for (const auto& [error, count] : result.refused)
    fmt::print("{} commands were refused: {}\n", count, error);
  if (!result.first_refused.empty()) fmt::print("first refused: {}\n", result.first_refused);
}

/// The first signal ends an import in good order, the second one at once.
runtime::Task<void> StopWhenTold(runtime::RealWorld* world, bool* stop) {
  co_await world->WaitSignal();
  *stop = true;
  co_await world->WaitSignal();
  std::_Exit(kExitServer);
}

/// Tells how far it is every other second.
void TellProgress(runtime::World& world, ImportOptions& options) {
  const auto now = [&world, told = std::make_shared<Instant>(world.Now())] {
    if (world.Now() - *told < Duration(2s)) return false;
    *told = world.Now();
    return true;
  };
  options.spec.progress = [now](std::uint64_t done, std::uint64_t size, std::uint64_t keys) {
    if (now()) fmt::print(stderr, "{} % of {} kB, {} keys\n", done * 100 / size, size >> 10, keys);
  };
  options.follow.progress = [now, last = std::make_shared<std::uint64_t>(0)](
                                std::uint64_t changes, std::uint64_t waiting) {
    if (changes == *last || !now()) return;
    *last = changes;
    fmt::print(stderr, "{} changes, {} kB pending\n", changes, waiting >> 10);
  };
}

Status LoadSourceTls(runtime::RealWorld& world, const ImportOptions& options,
                     RedisSource::Login& login) {
  using security::Credentials;
  if (!options.source_certs.empty()) {
    auto load = Credentials::Load(&world, {.certs = options.source_certs}, security::Role::kClient);
    COT_ASSIGN(login.tls, runtime::BlockOn(world, std::move(load)));
  } else if (options.source_tls) {
    COT_ASSIGN(login.tls, Credentials::ForServices(world, ""));
  }
  COT_ASSIGN(const runtime::Address named, runtime::ParseAddress(options.source));
  login.tls_host = named.host;
  return Ok();
}

/// A file, or else a running server.
Result<ImportResult> ImportFrom(runtime::RealWorld& world, const ImportOptions& options) {
  const Result<bool> file = runtime::BlockOn(world, world.disk().Exists(options.source));
  if (file.value_or(false) || options.source.find(':') == std::string::npos)
    return runtime::BlockOn(world, ImportRedisFile(&world, options.spec));
  FollowSpec follow = options.follow;
  Result<runtime::Address> from = ResolveEndpoint(options.source);
  if (!from) return std::unexpected(std::move(from.error()));
  follow.from.at = std::move(*from);
  COT_TRY(LoadSourceTls(world, options, follow.from));
  follow.from.password = Environment("REDISCLI_AUTH").value_or("");
  return runtime::BlockOn(world, ImportRedisServer(&world, options.spec, std::move(follow)));
}

int Import(ImportOptions options) {
  for (const std::string& node : options.to) {
    Result<runtime::Address> to = ResolveEndpoint(node);
    if (!to) return Complain(to.error());
    options.spec.to.push_back(std::move(*to));
  }
  options.spec.file = options.source;
  Result<std::unique_ptr<runtime::RealWorld>> world =
      runtime::RealWorld::Create({.log_minimum = LogLevel::kError, .handle_signals = true});
  if (!world) return Complain(world.error());
  bool stop = false;
  options.spec.stop = &stop;
  TellProgress(**world, options);
  runtime::Scope signals;
  signals.Spawn(StopWhenTold(world->get(), &stop));
  const Result<ImportResult> result = ImportFrom(**world, options);
  if (!result) return Complain(result.error());
  if (options.format == OutputFormat::kJson) {
    Json refused = Json::Object();
    for (const auto& [error, count] : result->refused) refused.Set(error, count);
    Json report = Json::Object();
    report.Set("keys", result->keys)
        .Set("libraries", result->libraries)
        .Set("changes", result->changes)
        .Set("other_databases", result->other_databases)
        .Set("refused", std::move(refused));
    fmt::print("{}\n", report.ToText(/*indented=*/true));
  } else {
    PrintText(options, *result);
  }
  return result->refused.empty() ? kExitOk : kExitRefused;
}

}  // namespace

void AddImport(Command& app, Run& run) {
  Command* command = app.AddSubcommand("import", "Import data from PostgreSQL, Redis or etcd.");
  command->RequireSubcommand();
  AddImportEtcd(*command, run);
  AddImportPostgres(*command, run);
  Command* redis = command->AddSubcommand(
      "redis", "Import an RDB file or a running server of Redis 6 to 8 or Valkey.");
  const auto options = std::make_shared<ImportOptions>();
  redis
      ->AddOption(
          "source", options->source,
          "an RDB file such as dump.rdb, or a server's HOST:PORT (password in REDISCLI_AUTH)")
      ->Required();
  redis->AddFlag("--follow", options->follow.follow,
                 "keep replicating the server's changes until interrupted");
  redis->AddOption("--source-user", options->follow.from.user, "user name on the source server");
  redis->AddFlag("--source-tls", options->source_tls,
                 "connect to the source server with TLS, trusting the system's CAs");
  redis
      ->AddOption("--source-certs", options->source_certs,
                  "connect to the source server with TLS; the directory has ca.crt and, for a "
                  "client certificate, tls.crt and tls.key")
      ->TypeName("DIRECTORY");
  redis
      ->AddOption("--scratch", options->follow.directory,
                  "directory for a temporary copy of the server's RDB file")
      ->TypeName("DIRECTORY")
      ->ShowDefault();
  redis
      ->AddOption("--keyspace", options->spec.keyspace,
                  "target keyspace; existing keys of the same name are overwritten")
      ->Required();
  redis->AddOption("--database", options->spec.database, "Redis database number in the source")
      ->ShowDefault();
  redis->AddOption("--to", options->to, "Redis addresses of the target nodes, tried in order")
      ->TypeName("HOST:PORT,...")
      ->Delimiter(',')
      ->ShowDefault();
  AddCertificates(*redis, options->spec.certs);
  AddOutput(*redis, options->format);
  redis->OnChosen([&run, options] { run = [options] { return Import(*options); }; });
}

}  // namespace coterie::cli
