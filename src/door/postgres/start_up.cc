#include "door/postgres/start_up.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "door/postgres/messages.h"

namespace coterie::door::postgres {
namespace {

using Settings = std::vector<std::pair<std::string, std::string>>;

/// Words of `options`, between spaces; a backslash protects one [PG15 §34.1.2].
std::vector<std::string> Words(std::string_view options) {
  std::vector<std::string> words;
  bool inside = false;
  for (std::size_t i = 0; i < options.size(); ++i) {
    if (options[i] == ' ' || (options[i] >= '\t' && options[i] <= '\r')) {
      inside = false;
      continue;
    }
    if (!std::exchange(inside, true)) words.emplace_back();
    if (options[i] == '\\' && i + 1 < options.size()) ++i;
    words.back() += options[i];
  }
  return words;
}

/// Of `-c name=value`, `-cname=value` and `--name=value`.
sql::SqlStatus ReadOptions(std::string_view options, Settings& settings) {
  const std::vector<std::string> words = Words(options);
  for (std::size_t i = 0; i < words.size(); ++i) {
    std::string_view word = words[i];
    const bool separate = word == "-c" && i + 1 < words.size();
    if (separate) word = words[++i];
    const bool named = separate || word.starts_with("-c") || word.starts_with("--");
    if (named && !separate) word.remove_prefix(2);
    const std::size_t equals = word.find('=');
    if (!named || equals == 0 || equals == word.npos) {
      return sql::Refuse(
          "42601", fmt::format("invalid command-line argument for server process: {}", words[i]));
    }
    std::string name(word.substr(0, equals));
    std::ranges::replace(name, '-', '_');
    settings.emplace_back(std::move(name), word.substr(equals + 1));
  }
  return {};
}

/// Whether it asks for a stream of the write-ahead log.
bool IsReplication(std::string_view value) {
  constexpr std::string_view kNo[] = {"false", "off", "no", "0", "f", "n"};
  return std::ranges::find(kNo, value) == std::end(kNo);
}

}  // namespace

sql::SqlResult<StartUp> ReadStartUp(std::string_view packet) {
  FieldReader fields(packet);
  StartUp start{.version = fields.Int32()};
  if (start.version >> 16 != 3) {
    return sql::Refuse("0A000", fmt::format("unsupported frontend protocol {}.{}: server supports "
                                            "3.0 to 3.0",
                                            static_cast<std::uint32_t>(start.version) >> 16,
                                            start.version & 0xffff));
  }
  for (;;) {
    const std::string_view name = fields.Text();
    if (name.empty()) break;
    const std::string value(fields.Text());
    if (name == "user") {
      start.user = value;
    } else if (name == "database") {
      start.database = value;
    } else if (name == "options") {
      Settings settings;
      if (auto read = ReadOptions(value, settings); !read) return std::unexpected(read.error());
      start.settings.insert(start.settings.begin(), settings.begin(), settings.end());
    } else if (name == "replication") {
      start.replicates = value == "database";
      if (!start.replicates && IsReplication(value)) {
        return sql::Refuse("0A000",
                           "physical replication is not supported; use replication=database");
      }
    } else if (name.starts_with("_pq_.")) {
      start.unknown.emplace_back(name);
    } else {
      start.settings.emplace_back(name, value);
    }
  }
  if (!fields.problem().empty()) {
    return sql::Refuse("08P01", "invalid startup packet layout: expected terminator as last byte");
  }
  if (start.user.empty()) {
    return sql::Refuse("28000", "no PostgreSQL user name specified in startup packet");
  }
  if (start.database.empty()) start.database = start.user;
  return start;
}

void AppendNegotiation(std::string& out, const StartUp& start) {
  if (start.version == kVersion3 && start.unknown.empty()) return;
  MessageWriter message(out, 'v');
  message.Int32(kVersion3).Int32(static_cast<std::int64_t>(start.unknown.size()));
  for (const std::string& name : start.unknown) message.Text(name);
}

}  // namespace coterie::door::postgres
