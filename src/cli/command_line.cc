#include "cli/command_line.h"

#include <CLI/CLI.hpp>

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
  return this;
}

Option* Option::InRange(std::uint64_t min, std::uint64_t max) {
  option_->check(CLI::Range(min, max));
  return this;
}

Option* Option::Number() {
  option_->check(CLI::Number);
  return this;
}

Option* Option::Positive() {
  option_->check(CLI::PositiveNumber);
  return this;
}

Option* Option::NonNegative() {
  option_->check(CLI::NonNegativeNumber);
  return this;
}

Option* Option::OneOf(std::vector<std::string> values) {
  option_->check(CLI::IsMember(std::move(values)));
  return this;
}

Option* Option::ByteSize() {
  option_->transform(CLI::AsSizeValue(/*kb_is_1000=*/false));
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
  app_->set_version_flag("--version", version, "Print the version");
}

Command* Command::AddSubcommand(const std::string& name, const std::string& description) {
  CLI::App* const added = app_->add_subcommand(name, description);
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

Option* Command::BindChoice(const std::string& name, const std::function<void(const int&)>& take,
                            const std::map<std::string, int>& numbers, const std::string& help,
                            ChoiceHelp listed) {
  CLI::CheckedTransformer to_number(numbers);
  if (listed == ChoiceHelp::kHidden) to_number.description("");
  return Keep(
      app_->add_option_function<int>(name, take, help)->type_name("ENUM")->transform(to_number));
}

Option* Command::Keep(CLI::Option* option) {
  return options_.emplace_back(std::make_unique<Option>(option)).get();
}

Command::Parsed Command::Parse(std::span<char*> arguments) {
  std::vector<std::string> reversed;  // as CLI11 takes them: without the program's name
  for (std::size_t i = arguments.size(); i > 1; --i)
    reversed.push_back(MarkArgument(arguments[i - 1]));
  try {
    app_->parse(std::move(reversed));
  } catch (const CLI::ParseError& error) {
    return app_->exit(error) == 0 ? Parsed::kHelpShown : Parsed::kUsageError;
  }
  return Parsed::kRun;
}

std::string Command::name() const { return app_->get_name(); }

std::string Command::description() const { return app_->get_description(); }

std::string Command::footer() const { return app_->get_footer(); }

std::string Command::Help() const { return app_->help(); }

std::vector<OptionHelp> Command::Options() const {
  std::vector<OptionHelp> all;
  for (const CLI::Option* option : app_->get_options()) {
    all.push_back({.long_names = option->get_lnames(),
                   .names = option->get_name(/*positional=*/false, /*all_options=*/true),
                   .value = option->get_type_size() == 0 ? "" : option->get_type_name(),
                   .description = option->get_description()});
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
    if (each->name() == name) return each.get();
  }
  return nullptr;
}

}  // namespace coterie::cli
