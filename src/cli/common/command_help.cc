#include "cli/common/command_help.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/command_groups.h"
#include "client/listed.h"

namespace coterie::cli {
namespace {

constexpr std::size_t kHelpWidth = 100;
constexpr std::size_t kOptionColumn = 30;

/// A term and its description, which starts at `column` or, after a long term, on the next line.
std::string HelpRow(const std::string& term, const std::string& description, std::size_t column) {
  const std::string margin = "\n" + std::string(column, ' ');
  std::string row = "  " + term;
  row += row.size() + 2 <= column ? std::string(column - row.size(), ' ') : margin;
  for (const char c : Wrapped(description, 0, kHelpWidth - column)) {
    row += c == '\n' ? margin : std::string(1, c);
  }
  return row + "\n";
}

std::string UsageLine(const Command& command) {
  std::string line = command.path();
  if (!command.Subcommands().empty()) return line + " COMMAND";
  line += " [OPTIONS]";
  for (const OptionHelp& option : command.Options()) {
    if (option.required) {
      line += " " + option.synopsis();
    } else if (option.positional) {
      line += " [" + option.synopsis() + "]";
    }
  }
  return line;
}

std::string OptionSections(const Command& command) {
  std::vector<std::pair<std::string, std::string>> sections{{"Arguments", ""}, {"Options", ""}};
  for (const OptionHelp& option : command.Options()) {
    auto section =
        std::ranges::find(sections, option.section, [](const auto& one) { return one.first; });
    if (section == sections.end()) section = sections.insert(section, {option.section, ""});
    section->second += HelpRow(option.synopsis(), FullDescription(option), kOptionColumn);
  }
  std::string text;
  for (const auto& [title, rows] : sections) {
    if (!rows.empty()) text += fmt::format("\n{}:\n{}", title, rows);
  }
  return text;
}

std::string CommandSections(const Command& parent) {
  std::size_t longest = 0;
  for (const Command* command : parent.Subcommands()) {
    longest = std::max(longest, Listed(command->names()).size());
  }
  std::string text;
  for (const CommandGroup& group : GroupedCommands(parent)) {
    text += fmt::format("\n{}:\n", group.title);
    for (const Command* command : group.commands) {
      text += HelpRow(Listed(command->names()), command->description(), longest + 4);
    }
  }
  return text;
}

Json OptionDocument(const OptionHelp& option) {
  Json names = Json::Array();
  for (const std::string& name : option.long_names) names.Push("--" + name);
  Json document = Json::Object();
  document.Set("synopsis", option.synopsis())
      .Set("flags", std::move(names))
      .Set("value", option.value)
      .Set("section", option.section)
      .Set("description", option.description)
      .Set("full_description", FullDescription(option));
  return document;
}

}  // namespace

std::string FullDescription(const OptionHelp& option) {
  std::vector<std::string> notes;
  if (option.required && !option.positional) notes.emplace_back("required");
  if (!option.range.empty()) notes.push_back(option.range);
  if (!option.default_value.empty()) notes.push_back("default: " + option.default_value);
  if (!option.description.contains(option.variable)) notes.push_back("env: " + option.variable);
  if (notes.empty()) return option.description;
  std::string text = option.description;
  const bool states_default = text.ends_with(')') && text.contains("(default: ");
  if (states_default) text.pop_back();  // the notes share its parentheses
  return fmt::format("{}{}{})", text, states_default ? "; " : " (", fmt::join(notes, "; "));
}

std::string HelpText(const Command& command) {
  std::string text =
      fmt::format("{}\n\nUsage: {}\n{}{}", Wrapped(command.description(), 0, kHelpWidth),
                  UsageLine(command), CommandSections(command), OptionSections(command));
  if (!command.footer().empty()) text += "\n" + command.footer() + "\n";
  return text;
}

Json HelpDocument(const Command& command) {
  Json names = Json::Array();
  for (const std::string& name : command.names()) names.Push(name);
  Json options = Json::Array();
  for (const OptionHelp& option : command.Options()) options.Push(OptionDocument(option));
  Json commands = Json::Array();
  for (const CommandGroup& group : GroupedCommands(command)) {
    for (const Command* each : group.commands) {
      commands.Push(std::move(HelpDocument(*each).Set("group", group.title)));
    }
  }
  Json document = Json::Object();
  document.Set("path", command.path())
      .Set("names", std::move(names))
      .Set("description", command.description())
      .Set("usage", UsageLine(command))
      .Set("options", std::move(options))
      .Set("notes", command.footer())
      .Set("commands", std::move(commands));
  return document;
}

}  // namespace coterie::cli
