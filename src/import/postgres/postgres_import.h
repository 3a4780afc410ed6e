#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace coterie::cli {

struct PostgresImportSpec {
  std::string source;    ///< a URL or a connection string, as libpq takes it
  std::string target;    ///< the same; its database is the one from which `database` is created
  std::string database;  ///< "": named as the source's
  std::string pg_dump = "pg_dump";
  enum class Mode : std::uint8_t { kCopy, kCheck, kFollow, kCutover, kAbort } mode = Mode::kCopy;
  bool ignores_locale = false;  ///< the target may sort text in another way than the source
  bool ignores_schema_changes = false;
  /// Asked about once a second while it follows the source.
  std::function<bool()> stops = [] { return false; };
};

struct PostgresImportResult {
  /// "": the import has done what was asked. It can be resumed after any failure.
  std::string failure{};
  std::vector<std::string> details{};  ///< the objects or tables that the failure is about
  std::string outcome{};               ///< a sentence for people, if it has not failed
  std::uint64_t tables = 0;            ///< these four count the work of this run
  std::uint64_t rows = 0;
  std::uint64_t changes = 0;
  std::uint64_t sequences = 0;
};

/// It blocks, and reports its progress on standard error. It reconnects for as long as it follows
/// the source, and otherwise for five minutes.
PostgresImportResult ImportPostgres(const PostgresImportSpec& spec);

}  // namespace coterie::cli
