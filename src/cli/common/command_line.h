#pragma once

// The command-line parser. CLI11 does the work, and only command_line.cc includes it: its header
// takes several seconds to compile.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace CLI {  // NOLINT(readability-identifier-naming)
class App;
class Option;
}  // namespace CLI

namespace coterie::cli {

/// An option, flag or positional argument. Its command owns it. Every method returns `this`.
class Option {
 public:
  explicit Option(CLI::Option* option) : option_(option) {}

  Option* Required();
  /// Shows the variable's current value in the help.
  Option* ShowDefault();
  /// Replaces the placeholder of the value in the help.
  Option* TypeName(const std::string& name);
  /// Lists the option under this heading in the help.
  Option* Section(const std::string& title);
  /// Splits each argument into several values.
  Option* Delimiter(char delimiter);
  /// Reads this environment variable if the option is absent.
  Option* FromEnvironment(const std::string& variable);
  Option* ValueCount(int count);
  Option* ValueCount(int count_min, int count_max);

  /// `name` is an option that was added to the same command earlier.
  Option* Excludes(const std::string& name);
  Option* Excludes(const Option* other);
  Option* Needs(const Option* other);

  /// Both bounds are inclusive.
  Option* InRange(int min, int max);
  Option* InRange(std::uint64_t min, std::uint64_t max);
  Option* Number();
  Option* Positive();
  Option* NonNegative();
  /// Accepts only these lower-case words, typed in any letter case.
  Option* OneOf(std::vector<std::string> values);
  /// Accepts these lower-case words in any letter case, and leaves other values as they are.
  Option* Keywords(std::vector<std::string> words);
  /// Accepts a unit such as KB or MiB; both kinds are powers of 1024.
  Option* ByteSize();
  /// `check` returns the error message, or "" for a valid value.
  Option* Validate(std::function<std::string(const std::string&)> check);
  /// Calls `observe` with each value that is given.
  Option* OnValue(std::function<void(const std::string&)> observe);

 private:
  friend class Command;

  CLI::Option* option_;
  std::string range_;  // for the help
};

/// An option as the help, completions and manual pages describe it.
struct OptionHelp {
  std::vector<std::string> long_names;  // without dashes
  std::string names;                    // "-h, --help"; "KEY" for a positional argument
  std::string value;                    // the placeholder; empty for a flag
  std::string description;
  std::string section;
  std::string range;          // "1 to 7", or empty
  std::string default_value;  // empty if it is not shown
  std::string variable;       // of the environment, or empty
  bool positional = false;
  bool required = false;

  /// "--timeout DURATION"
  std::string synopsis() const { return value.empty() ? names : names + " " + value; }
};

/// The program or one of its subcommands. Variables that are bound to options must outlive `Parse`.
/// A name without leading dashes declares a positional argument.
class Command {
 public:
  enum class Parsed { kRun, kHelpShown, kUsageError };

  /// The root of a command tree. `--version` prints `version`.
  Command(const std::string& name, const std::string& description, const std::string& version);

  /// This command owns the result, which also has the names that `CommandAliases` gives it.
  Command* AddSubcommand(const std::string& name, const std::string& description);
  void RequireSubcommand();
  void SetFooter(const std::string& footer);
  /// Called after a successful parse if this command was named.
  void OnChosen(std::function<void()> chosen);
  /// Stops parsing at the first unknown argument and leaves the rest to `Unparsed`.
  void KeepUnparsed();
  std::vector<std::string> Unparsed() const;

  template <typename T>
  Option* AddOption(const std::string& name, T& variable, const std::string& help = "") {
    return Bind(name, &variable, help);
  }
  Option* AddFlag(const std::string& name, bool& variable, const std::string& help);
  Option* AddOptionFunction(const std::string& name,
                            const std::function<void(const std::string&)>& take,
                            const std::string& help);
  /// An option whose value names an enumerator.
  template <typename Enum>
  Option* AddChoice(const std::string& name, Enum& variable,
                    const std::map<std::string, Enum>& choices, const std::string& help) {
    std::vector<std::string> words;
    words.reserve(choices.size());
    for (const auto& choice : choices) words.push_back(choice.first);
    const auto take = [&variable, choices](const std::string& word) {
      variable = choices.at(word);
    };
    return AddOptionFunction(name, take, help)->OneOf(std::move(words));
  }

  /// Of the root only. Prints the help, the version or the usage error itself.
  Parsed Parse(std::span<char*> arguments);

  std::string name() const;
  /// The name, then the aliases.
  std::vector<std::string> names() const;
  /// "coterie keyspace create"
  std::string path() const;
  bool is_root() const;
  std::string description() const;
  std::string footer() const;

  std::vector<OptionHelp> Options() const;
  /// In the order in which they were added.
  std::vector<const Command*> Subcommands() const;
  /// Null if there is none with that name or alias.
  const Command* FindSubcommand(const std::string& name) const;

 private:
  using Variable = std::variant<std::string*, std::optional<std::string>*, std::int32_t*,
                                std::uint32_t*, std::int64_t*, std::uint64_t*, double*,
                                std::vector<std::string>*, std::vector<int>*>;

  explicit Command(std::shared_ptr<CLI::App> app) : app_(std::move(app)) {}

  Option* Bind(const std::string& name, Variable variable, const std::string& help);

  Option* Keep(CLI::Option* option);
  /// The innermost command that the parsed arguments named.
  const Command& Named() const;
  /// Describes the arguments that this command, the innermost one named, could not parse.
  std::string UsageError(const std::string& parser_message) const;

  std::shared_ptr<CLI::App> app_;
  std::vector<std::unique_ptr<Command>> subcommands_;
  std::vector<std::unique_ptr<Option>> options_;
};

}  // namespace coterie::cli
