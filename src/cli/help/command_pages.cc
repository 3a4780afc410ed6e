// Completion for shells and manual pages, made from the command tree: they know what the parser
// does.
#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/release.h"
#include "cli/common/command_help.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "client/listed.h"
#include "client/process.h"

namespace coterie::cli {
namespace {

/// A command with the words that lead to it: {"keyspace", "create"}.
struct NamedCommand {
  std::vector<std::string> words;
  const Command* app = nullptr;

  std::string path() const { return fmt::format("{}", fmt::join(words, " ")); }
};

/// All commands, each before those below it and once for each of its names; the first is the
/// program.
std::vector<NamedCommand> CommandsOf(const Command& root) {
  std::vector<NamedCommand> all{{{}, &root}};
  for (std::size_t i = 0; i < all.size(); ++i) {
    for (const Command* each : all[i].app->Subcommands()) {
      for (const std::string& name : each->names()) {
        std::vector<std::string> words = all[i].words;
        words.push_back(name);
        all.push_back({std::move(words), each});
      }
    }
  }
  return all;
}

std::vector<std::string> FlagsOf(const Command& app) {
  std::vector<std::string> flags;
  for (const OptionHelp& option : app.Options()) {
    for (const std::string& name : option.long_names) flags.push_back("--" + name);
  }
  return flags;
}

/// What may come next after a command: its commands and its flags.
std::vector<std::string> NextOf(const Command& app) {
  std::vector<std::string> next;
  for (const Command* each : app.Subcommands()) {
    std::ranges::move(each->names(), std::back_inserter(next));
  }
  std::ranges::move(FlagsOf(app), std::back_inserter(next));
  return next;
}

/// The arms of a `case` over the path so far: what leads further, and what may come next.
std::pair<std::string, std::string> CasesOf(const Command& root) {
  std::string known, next;
  for (const NamedCommand& command : CommandsOf(root)) {
    if (!command.words.empty()) known += (known.empty() ? "" : "|") + ("'" + command.path() + "'");
    next += fmt::format("    '{}') words='{}' ;;\n", command.path(),
                        fmt::join(NextOf(*command.app), " "));
  }
  return {known, next};
}

std::string BashCompletion(const Command& root) {
  const auto [known, next] = CasesOf(root);
  return fmt::format(R"(# bash completion for coterie, made by `coterie completion bash`
_coterie() {{
  local path='' word words=''
  for word in "${{COMP_WORDS[@]:1:COMP_CWORD-1}}"; do
    case "${{path:+$path }}$word" in
    {}) path="${{path:+$path }}$word" ;;
    esac
  done
  case "$path" in
{}  esac
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "${{COMP_WORDS[COMP_CWORD]}}")
}}
complete -o default -F _coterie coterie
)",
                     known, next);
}

std::string ZshCompletion(const Command& root) {
  const auto [known, next] = CasesOf(root);
  return fmt::format(R"(#compdef coterie
# made by `coterie completion zsh`
local at='' word words_next=''
for word in "${{(@)words[2,CURRENT-1]}}"; do
  case "${{at:+$at }}$word" in
  {}) at="${{at:+$at }}$word" ;;
  esac
done
case "$at" in
{}esac
compadd -- ${{=words_next}} || _files
)",
                     known, [&] {
                       std::string arms = next;
                       for (std::size_t at = 0; (at = arms.find(") words=", at)) != arms.npos;) {
                         arms.replace(at, 8, ") words_next=");
                       }
                       return arms;
                     }());
}

std::string Quoted(const std::string& text) {
  std::string out = "'";
  for (const char c : text)
    out += c == '\'' || c == '\\' ? fmt::format("\\{}", c) : std::string(1, c);
  return out + "'";
}

std::string FishCompletion(const Command& root) {
  std::string out =
      "# fish completion for coterie, made by `coterie completion fish`\n"
      "function __coterie_at\n"
      "  set -l words (commandline -opc)\n"
      "  set -e words[1]\n"
      "  set -l plain (string match -v -- '-*' $words)\n"
      "  test \"$plain\" = \"$argv\"\n"
      "end\n";
  for (const NamedCommand& command : CommandsOf(root)) {
    const std::string at = fmt::format("complete -c coterie -n '__coterie_at {}'", command.path());
    for (const Command* each : command.app->Subcommands()) {
      out += fmt::format("{} -f -a {} -d {}\n", at, each->name(), Quoted(each->description()));
    }
    for (const OptionHelp& option : command.app->Options()) {
      for (const std::string& name : option.long_names) {
        out += fmt::format("{} -l {} -d {}\n", at, name, Quoted(option.description));
      }
    }
  }
  return out;
}

/// Text as roff takes it.
std::string Roff(const std::string& text) {
  std::string out;
  bool line_start = true;
  for (const char c : text) {
    if (line_start && (c == '.' || c == '\'')) out += "\\&";
    if (c == '\\') {
      out += "\\e";
    } else if (c == '-') {
      out += "\\-";
    } else {
      out += c;
    }
    line_start = c == '\n';
  }
  return out;
}

std::string OptionsRoff(const Command& app) {
  std::string out;
  for (const OptionHelp& option : app.Options()) {
    const std::string& form = option.value;
    out += fmt::format(".TP\n.B {}{}\n{}\n", Roff(option.names),
                       form.empty() ? "" : "\\fR " + Roff(form), Roff(FullDescription(option)));
  }
  return out;
}

/// The page of a command and of all below it.
std::string PageOf(const NamedCommand& command) {
  const std::string name =
      command.words.empty() ? "coterie" : fmt::format("coterie-{}", command.words.front());
  std::string description = command.app->description();
  std::string out = fmt::format(
      ".TH {} 1 \"\" \"coterie {}\" \"Coterie\"\n.SH NAME\n{} \\- {}\n.SH SYNOPSIS\n.B coterie "
      "{}\n",
      name, kReleaseVersion, Roff(name), Roff(description),
      command.words.empty() ? "\\fIcommand\\fR" : Roff(command.path()));
  if (command.words.empty()) out += ".SH COMMANDS\n";
  for (const Command* each : command.app->Subcommands()) {
    if (command.words.empty()) {
      out += fmt::format(".TP\n.B {}\n{}\n", Roff(each->name()), Roff(each->description()));
      continue;
    }
    out += fmt::format(".SH {} {}\n{}\n", Roff(command.path()), Roff(Listed(each->names())),
                       Roff(each->description()));
    out += OptionsRoff(*each);
    if (!each->footer().empty()) out += ".PP\n.nf\n" + Roff(each->footer()) + "\n.fi\n";
  }
  out += ".SH OPTIONS\n" + OptionsRoff(*command.app);
  if (!command.app->footer().empty()) {
    out += ".SH NOTES\n.nf\n" + Roff(command.app->footer()) + "\n.fi\n";
  }
  return out;
}

/// `coterie.1`, `coterie-keyspace.1` and so on.
Status WritePages(const Command& root, const std::string& dir) {
  COT_TRY(MakeDirectories(dir));
  for (const NamedCommand& command : CommandsOf(root)) {
    if (command.words.size() > 1) continue;
    const std::string name = command.words.empty() ? "" : "-" + command.words.front();
    COT_TRY(WriteTextFile(fmt::format("{}/coterie{}.1", dir, name), PageOf(command)));
  }
  return Ok();
}

}  // namespace

void AddCommandPages(Command& app, Run& run) {
  Command* completion = app.AddSubcommand("completion", "Print a shell completion script.");
  completion->SetFooter(R"(Examples:
  coterie completion bash
  source <(coterie completion bash))");
  const auto shell = std::make_shared<std::string>();
  completion->AddOption("shell", *shell, "bash, zsh or fish")
      ->Required()
      ->OneOf({"bash", "zsh", "fish"});
  completion->OnChosen([&app, &run, shell] {
    run = [&app, shell] {
      fmt::print("{}", *shell == "bash"  ? BashCompletion(app)
                       : *shell == "zsh" ? ZshCompletion(app)
                                         : FishCompletion(app));
      return static_cast<int>(kExitOk);
    };
  });
  Command* man = app.AddSubcommand("man", "Write the manual pages into a directory.");
  man->SetFooter(R"(Examples:
  coterie man /tmp/coterie-man)");
  const auto dir = std::make_shared<std::string>();
  man->AddOption("directory", *dir, "output directory; created if missing")->Required();
  man->OnChosen([&app, &run, dir] {
    run = [&app, dir] {
      const Status written = WritePages(app, *dir);
      return written ? static_cast<int>(kExitOk) : static_cast<int>(Complain(written.error()));
    };
  });
}

}  // namespace coterie::cli
