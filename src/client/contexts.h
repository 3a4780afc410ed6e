#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/status.h"

namespace coterie::cli {

/// A cluster that a person calls by a name, and how it is reached.
struct Context {
  std::string name;
  std::vector<std::string> endpoints;  ///< admin addresses
  std::string certs;                   ///< a directory; "": plain text
  std::string user;                    ///< "": nobody; passwords are not kept
};

/// $XDG_CONFIG_HOME/coterie, or the same below ~/.config.
std::string ConfigDirectory();

/// All that this person has noted: $XDG_CONFIG_HOME/coterie/contexts.json, or the same below
/// ~/.config; for its owner alone.
struct Contexts {
  std::string in_use;  ///< "": none
  std::vector<Context> all;

  Context* Find(std::string_view name);
};
/// Errors: kInvalidConfig: the file is none.
Result<Contexts> ReadContexts();
Status WriteContexts(const Contexts& contexts);

/// The one called `named`, or COTERIE_CONTEXT, or the one in use; nullopt: none. Errors:
/// kInvalidArgument, naming those there are; those of ReadContexts.
Result<std::optional<Context>> ChooseContext(const std::string& named);

}  // namespace coterie::cli
