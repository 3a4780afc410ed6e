#include "sql/replication/commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

constexpr std::string_view kCommandSpaces = " \t\n\r\f";

/// Takes the words, quoted names and strings of a command one after another.
class CommandScanner {
 public:
  explicit CommandScanner(std::string_view text) : rest_(text) {}

  /// Keywords are in upper case.
  bool Take(std::string_view keyword) {
    if (PeekWord() != keyword) return false;
    rest_.remove_prefix(keyword.size());
    return true;
  }

  /// A word in lower case, or what is between double quotes.
  std::optional<std::string> TakeName() {
    const std::string_view word = PeekWord();
    if (word == "\"") return TakeQuoted('"');
    if (word.empty() || !IsInWord(word.front())) return std::nullopt;
    rest_.remove_prefix(word.size());
    return ToLower(word);
  }

  std::optional<std::string> TakeValue() {
    return PeekWord() == "'" ? TakeQuoted('\'') : TakeName();
  }

  bool TakeEnd() {
    Take(";");
    return PeekWord().empty();
  }

  /// Or a single other character.
  std::string_view PeekWord() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(kCommandSpaces), rest_.size()));
    const auto length = std::ranges::find_if_not(rest_, IsInWord) - rest_.begin();
    return rest_.substr(0, std::max<std::size_t>(1, static_cast<std::size_t>(length)));
  }

 private:
  static bool IsInWord(char c) {
    const auto byte = static_cast<unsigned char>(c);
    return std::isalnum(byte) != 0 || c == '_' || c == '$' || c == '/' || byte >= 0x80;
  }

  std::optional<std::string> TakeQuoted(char quote) {
    std::string out;
    for (std::size_t i = 1; i < rest_.size(); ++i) {
      if (rest_[i] == quote && !rest_.substr(i + 1).starts_with(quote)) {
        rest_.remove_prefix(i + 1);
        return out;
      }
      out += rest_[i];
      if (rest_[i] == quote) ++i;
    }
    return std::nullopt;
  }

  std::string_view rest_;
};

std::unexpected<SqlError> BadReplicationCommand() {
  return Refuse("42601", "syntax error in replication command");
}

std::unexpected<SqlError> NoPhysicalReplication() {
  return Refuse("0A000", "physical replication is not supported");
}

SqlResult<std::string> TakeCommandName(CommandScanner& scanner) {
  std::optional<std::string> name = scanner.TakeName();
  if (!name) return BadReplicationCommand();
  return std::move(*name);
}

/// None if no parenthesis follows.
SqlResult<PluginOptions> TakeCommandOptions(CommandScanner& scanner) {
  PluginOptions out;
  if (!scanner.Take("(")) return out;
  for (bool more = true; more; more = scanner.Take(",")) {
    COT_ASSIGN(std::string name, TakeCommandName(scanner));
    out.emplace_back(std::move(name), scanner.TakeValue().value_or("true"));
  }
  if (!scanner.Take(")")) return BadReplicationCommand();
  return out;
}

SqlStatus ParseCreateSlot(CommandScanner& scanner, ReplicationCommand* out) {
  using Snapshot = ReplicationCommand::Snapshot;
  COT_ASSIGN(out->slot, TakeCommandName(scanner));
  out->temporary = scanner.Take("TEMPORARY");
  if (scanner.Take("PHYSICAL")) return NoPhysicalReplication();
  if (!scanner.Take("LOGICAL")) return BadReplicationCommand();
  COT_ASSIGN(out->plugin, TakeCommandName(scanner));
  COT_ASSIGN(PluginOptions options, TakeCommandOptions(scanner));
  // The syntax before PostgreSQL 15.
  if (scanner.Take("EXPORT_SNAPSHOT")) options.emplace_back("snapshot", "export");
  if (scanner.Take("NOEXPORT_SNAPSHOT")) options.emplace_back("snapshot", "nothing");
  if (scanner.Take("USE_SNAPSHOT")) options.emplace_back("snapshot", "use");
  if (scanner.Take("TWO_PHASE")) options.emplace_back("two_phase", "true");
  for (const auto& option : options) {
    const auto& [name, value] = option;
    if (name == "two_phase") {
      COT_ASSIGN(const bool on, IsPluginOptionOn(option));
      if (on) return Refuse("0A000", "decoding of prepared transactions is not supported");
    } else if (name == "snapshot" && value == "use") {
      out->snapshot = Snapshot::kUse;
    } else if (name == "snapshot" && value == "nothing") {
      out->snapshot = Snapshot::kNothing;
    } else if (name != "snapshot" || value != "export") {
      return UnknownPluginOption(option);
    }
  }
  return {};
}

SqlStatus ParseStartReplication(CommandScanner& scanner, ReplicationCommand* out) {
  if (!scanner.Take("SLOT")) return NoPhysicalReplication();
  COT_ASSIGN(out->slot, TakeCommandName(scanner));
  if (!scanner.Take("LOGICAL")) return NoPhysicalReplication();
  COT_ASSIGN(const std::string position, TakeCommandName(scanner));
  const SqlResult<Datum> start = FromText(type_oid::kPgLsn, -1, position, {});
  if (!start) return BadReplicationCommand();
  out->start = LsnOfDatum(*start);
  COT_ASSIGN(out->options, TakeCommandOptions(scanner));
  return {};
}

}  // namespace

bool IsReplicationCommand(std::string_view text) {
  constexpr std::string_view kCommands[] = {"BASE_BACKUP",           "CREATE_REPLICATION_SLOT",
                                            "DROP_REPLICATION_SLOT", "IDENTIFY_SYSTEM",
                                            "READ_REPLICATION_SLOT", "START_REPLICATION",
                                            "TIMELINE_HISTORY"};
  return std::ranges::count(kCommands, CommandScanner(text).PeekWord()) > 0;
}

SqlResult<ReplicationCommand> ParseReplicationCommand(std::string_view text) {
  using Kind = ReplicationCommand::Kind;
  CommandScanner scanner(text);
  ReplicationCommand out;
  if (scanner.Take("IDENTIFY_SYSTEM")) {
    out.kind = Kind::kIdentifySystem;
  } else if (scanner.Take("CREATE_REPLICATION_SLOT")) {
    out.kind = Kind::kCreateSlot;
    COT_TRY(ParseCreateSlot(scanner, &out));
  } else if (scanner.Take("DROP_REPLICATION_SLOT")) {
    out.kind = Kind::kDropSlot;
    COT_ASSIGN(out.slot, TakeCommandName(scanner));
    out.waits = scanner.Take("WAIT");
  } else if (scanner.Take("START_REPLICATION")) {
    out.kind = Kind::kStart;
    COT_TRY(ParseStartReplication(scanner, &out));
  } else {
    return NoPhysicalReplication();
  }
  if (!scanner.TakeEnd()) return BadReplicationCommand();
  return out;
}

}  // namespace coterie::sql
