#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "node/host/config.h"

namespace coterie::cli {

using NamedTexts = std::vector<std::pair<std::string, std::string>>;

/// Where settings come from. A later one wins: default, file, environment, command line.
struct ConfigSources {
  /// Looks a machine's name up: an address that others can reach. Literals are not asked for.
  using Resolver = Result<std::string> (*)(const std::string& name);
  /// Whether a directory is one that a node has begun in.
  using Begun = bool (*)(const std::string& data_dir);

  std::optional<std::string> file_path;
  std::string file_text;            ///< TOML; read by the caller
  NamedTexts environment;           ///< the variables that start with COTERIE_, by their full names
  NamedTexts flags;                 ///< settings named on the command line, by setting name
  Resolver resolve = nullptr;       ///< nullptr: addresses must be literals
  Begun begun = nullptr;            ///< nullptr: none is
  std::size_t memory = 512u << 20;  ///< the default of this machine
};

/// One setting in force and who said so.
struct SettingInForce {
  std::string name;
  std::string value;
  std::string origin;  ///< "default", "/etc/coterie.toml:3", "COTERIE_NAME", "--name"
};

struct Configuration {
  node::NodeConfig node;
  std::vector<SettingInForce> settings;  ///< every setting, in Settings() order
  /// What a node starts in spite of, for its user to hear: unknown names of other nodes (the
  /// cluster's map knows better).
  std::vector<Error> warnings;
};

/// Puts the sources together, resolves the names of machines, and checks each value and their
/// combination: what is in force, and what other nodes are told, are addresses. Errors:
/// kUnknownConfigKey (naming the nearest key), kInvalidConfig and kUnknownHost (naming the setting,
/// its origin and what is wrong). Names of other nodes are needed where none has begun yet.
Result<Configuration> Configure(const ConfigSources& sources);

/// The value of a setting that no source sets; "" if it has none or it depends on the machine.
std::string DefaultOf(std::string_view setting);

/// The configuration file that says exactly `config`.
std::string ConfigFileText(const node::NodeConfig& config);

/// One setting as a file gave it; `where` is "path:line".
struct FileSetting {
  std::string name;
  std::string value;
  std::string where;
};
/// The settings in a TOML text, with `[[members]]` tables folded into one "members" value. Errors:
/// kInvalidConfig (not TOML), kUnknownConfigKey (in a member).
Result<std::vector<FileSetting>> ReadTomlSettings(const std::string& file_text,
                                                  const std::string& path);

}  // namespace coterie::cli
