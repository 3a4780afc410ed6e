#include "cli/common/command_line.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>

#include "base/user_text.h"
#include "cli/common/command_groups.h"
#include "cli/common/command_help.h"
#include "client/listed.h"

namespace coterie::cli {
namespace {

// CLI11 reads "[a,b]" as a list of two values and "++" as the end of a subcommand, and has no
// switch for either. Such an argument gets a final zero byte, which no real argument has.

std::string MarkArgument(std::string argument) {
  if (argument.ends_with(']') || argument == "++") argument += '\0';
  return argument;
}

std::string UnmarkArgument(std::string value) {
  if (value.ends_with('\0')) value.pop_back();
  return value;
}

/// The placeholder of an option's value. CLI11 appends its validators to it, after a colon.
std::string PlaceholderOf(const CLI::Option& option) {
  if (option.get_expected_max() == 0) return "";
  const std::string type = option.get_type_name();
  const std::string plain = type.substr(0, type.find(':'));
  return plain == "INT" || plain == "UINT" || plain == "FLOAT" ? "NUMBER" : type;
}

OptionHelp HelpOfOption(const CLI::Option& option) {
  OptionHelp help;
  help.long_names = option.get_lnames();
  help.description = option.get_description();
  help.default_value = option.get_default_str();
  help.variable = option.get_envname();
  help.positional = option.get_positional();
  help.required = option.get_required();
  help.section = help.positional ? "Arguments" : option.get_group();
  if (help.positional) {
    help.names = user_text::Uppercase(option.get_name(/*positional=*/true));
    if (option.get_type_name().contains(' ') && !option.get_type_name().contains(':')) {
      help.names = option.get_type_name();  // several values with different meanings
    } else if (option.get_expected_max() > 1) {
      help.names += "...";
    }
    return help;
  }
  std::vector<std::string> names;
  for (const std::string& name : option.get_snames()) names.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) names.push_back("--" + name);
  help.names = Listed(names);
  help.value = PlaceholderOf(option);
  // CLI11 shows a list in brackets.
  if (help.default_value.starts_with('[') && option.get_expected_max() > 1) {
    help.default_value = help.default_value.substr(1, help.default_value.size() - 2);
  }
  return help;
}

/// While it exists, only the subcommands that the arguments name read the environment. CLI11 reads
/// it for all, so a sibling that shares a variable would replace the value of an explicit option.
class ChosenCommandEnvironment {
 public:
  explicit ChosenCommandEnvironment(CLI::App& root) { HideBelow(root); }
  ChosenCommandEnvironment(const ChosenCommandEnvironment&) = delete;
  ~ChosenCommandEnvironment() {
    for (const auto& [command, restore] : hidden_) {
      restore(0);
      command->preparse_callback({});
    }
  }

 private:
  void HideBelow(CLI::App& parent) {
    for (CLI::App* const command : parent.get_subcommands({})) {
      std::vector<std::pair<CLI::Option*, std::string>> variables;
      for (CLI::Option* const option : command->get_options()) {
        if (option->get_envname().empty()) continue;
        variables.emplace_back(option, option->get_envname());
        option->envname("");
      }
      hidden_.emplace_back(command, [variables = std::move(variables)](std::size_t) {
        for (const auto& [option, name] : variables) option->envname(name);
      });
      command->preparse_callback(hidden_.back().second);
      HideBelow(*command);
    }
  }

  std::vector<std::pair<CLI::App*, std::function<void(std::size_t)>>> hidden_;
};

}  // namespace

Option* Option::Required() {
  option_->required();
  return this;
}

Option* Option::ShowDefault() {
  option_->capture_default_str();
  return this;
}

Option* Option::TypeName(const std::string& name) {
  option_->type_name(name);
  return this;
}

Option* Option::Section(const std::string& title) {
  option_->group(title);
  return this;
}

Option* Option::Delimiter(char delimiter) {
  option_->delimiter(delimiter);
  return this;
}

Option* Option::FromEnvironment(const std::string& variable) {
  option_->envname(variable);
  return this;
}

Option* Option::ValueCount(int count) {
  option_->expected(count);
  return this;
}

Option* Option::ValueCount(int count_min, int count_max) {
  option_->expected(count_min, count_max);
  return this;
}

Option* Option::Excludes(const std::string& name) {
  option_->excludes(name);
  return this;
}

Option* Option::Excludes(const Option* other) {
  option_->excludes(other->option_);
  return this;
}

Option* Option::Needs(const Option* other) {
  option_->needs(other->option_);
  return this;
}

Option* Option::InRange(int min, int max) {
  option_->check(CLI::Range(min, max));
  range_ = fmt::format("{} to {}", min, max);
  return this;
}

Option* Option::InRange(std::uint64_t min, std::uint64_t max) {
  option_->check(CLI::Range(min, max));
  range_ = fmt::format("{} to {}", min, max);
  return this;
}

Option* Option::Number() {
  option_->type_name("INT")->check(CLI::Number);
  return this;
}

Option* Option::Positive() {
  option_->check(CLI::PositiveNumber);
  return this;
}

Option* Option::NonNegative() {
  option_->type_name("INT")->check(CLI::NonNegativeNumber);
  return this;
}

Option* Option::OneOf(std::vector<std::string> values) {
  TypeName(fmt::format("{{{}}}", fmt::join(values, ",")));
  Keywords(values);
  return Validate([values = std::move(values)](const std::string& value) {
    if (std::ranges::find(values, value) != values.end()) return std::string();
    return fmt::format("'{}' is not one of: {}", UnmarkArgument(value), Listed(values));
  });
}

Option* Option::Keywords(std::vector<std::string> words) {
  option_->transform([words = std::move(words)](const std::string& value) {
    const auto word = std::ranges::find(words, user_text::Lowercase(value));
    return word == words.end() ? value : *word;
  });
  return this;
}

Option* Option::ByteSize() {
  option_->type_name("BYTES")->transform(CLI::AsSizeValue(/*kb_is_1000=*/false).description(""));
  return this;
}

Option* Option::Validate(std::function<std::string(const std::string&)> check) {
  option_->check(CLI::Validator(std::move(check), ""));
  return this;
}

Option* Option::OnValue(std::function<void(const std::string&)> observe) {
  option_->each(std::move(observe));
  return this;
}

Command::Command(const std::string& name, const std::string& description,
                 const std::string& version)
    : app_(std::make_shared<CLI::App>(description, name)) {
  app_->set_help_flag("-h,--help", "print this help");
  app_->set_version_flag("--version", version, "print the version");
}

Command* Command::AddSubcommand(const std::string& name, const std::string& description) {
  CLI::App* const added = app_->add_subcommand(name, description);
  for (const std::string& alias : CommandAliases(app_->get_name(), name)) added->alias(alias);
  subcommands_.emplace_back(new Command(app_->get_subcommand_ptr(added)));
  return subcommands_.back().get();
}

void Command::RequireSubcommand() { app_->require_subcommand(1); }

void Command::SetFooter(const std::string& footer) { app_->footer(footer); }

void Command::OnChosen(std::function<void()> chosen) { app_->callback(std::move(chosen)); }

void Command::KeepUnparsed() { app_->prefix_command(); }

std::vector<std::string> Command::Unparsed() const {
  std::vector<std::string> rest = app_->remaining();
  for (std::string& argument : rest) argument = UnmarkArgument(std::move(argument));
  return rest;
}

Option* Command::AddFlag(const std::string& name, bool& variable, const std::string& help) {
  return Keep(app_->add_flag(name, variable, help));
}

Option* Command::AddOptionFunction(const std::string& name,
                                   const std::function<void(const std::string&)>& take,
                                   const std::string& help) {
  return Keep(app_->add_option_function<std::string>(name, take, help)->transform(UnmarkArgument));
}

Option* Command::Bind(const std::string& name, Variable variable, const std::string& help) {
  const auto add = [&](auto* bound) { return app_->add_option(name, *bound, help); };
  return Keep(std::visit(add, variable)->transform(UnmarkArgument));
}

Option* Command::Keep(CLI::Option* option) {
  return options_.emplace_back(std::make_unique<Option>(option)).get();
}

Command::Parsed Command::Parse(std::span<char*> arguments) {
  std::vector<std::string> reversed;  // as CLI11 takes them: without the program's name
  for (std::size_t i = arguments.size(); i > 1; --i)
    reversed.push_back(MarkArgument(arguments[i - 1]));
  try {
    const ChosenCommandEnvironment environment(*app_);
    app_->parse(std::move(reversed));
  } catch (const CLI::CallForHelp&) {
    fmt::print("{}", HelpText(Named()));
    return Parsed::kHelpShown;
  } catch (const CLI::CallForVersion& version) {
    fmt::print("{}\n", version.what());
    return Parsed::kHelpShown;
  } catch (const CLI::ParseError& error) {
    fmt::print(stderr, "coterie: {}\nRun `{} --help` for usage.\n",
               Named().UsageError(error.what()), Named().path());
    return Parsed::kUsageError;
  }
  return Parsed::kRun;
}

const Command& Command::Named() const {
  for (const auto& each : subcommands_) {
    if (each->app_->parsed()) return each->Named();
  }
  return *this;
}

std::string Command::UsageError(const std::string& parser_message) const {
  if (subcommands_.empty()) return parser_message;
  const std::vector<std::string> rest = Unparsed();
  if (!rest.empty() && !rest.front().starts_with('-')) {
    return fmt::format("unknown command '{}'", rest.front());
  }
  if (is_root()) return "a command is required";
  // A command that also runs by itself has failed on its own options.
  if (app_->get_require_subcommand_min() == 0) return parser_message;
  std::vector<std::string> choices;
  choices.reserve(subcommands_.size());
  for (const auto& each : subcommands_) choices.push_back(each->name());
  return fmt::format("a command is required: {}", Listed(choices));
}

std::string Command::name() const { return app_->get_name(); }

std::vector<std::string> Command::names() const {
  std::vector<std::string> all = app_->get_aliases();
  all.insert(all.begin(), name());
  return all;
}

std::string Command::path() const {
  std::string path = name();
  for (const CLI::App* above = app_->get_parent(); above != nullptr; above = above->get_parent()) {
    path.insert(0, above->get_name() + " ");
  }
  return path;
}

bool Command::is_root() const { return app_->get_parent() == nullptr; }

std::string Command::description() const { return app_->get_description(); }

std::string Command::footer() const { return std::string(user_text::Trimmed(app_->get_footer())); }

std::vector<OptionHelp> Command::Options() const {
  std::vector<OptionHelp> all;
  for (const CLI::Option* option : app_->get_options()) {
    all.push_back(HelpOfOption(*option));
    for (const auto& own : options_) {
      if (own->option_ == option) all.back().range = own->range_;
    }
  }
  return all;
}

std::vector<const Command*> Command::Subcommands() const {
  std::vector<const Command*> all;
  all.reserve(subcommands_.size());
  for (const auto& each : subcommands_) all.push_back(each.get());
  return all;
}

const Command* Command::FindSubcommand(const std::string& name) const {
  for (const auto& each : subcommands_) {
    if (each->app_->check_name(name)) return each.get();
  }
  return nullptr;
}

}  // namespace coterie::cli
