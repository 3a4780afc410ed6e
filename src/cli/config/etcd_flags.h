#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "cli/config/config.h"

// What starts an etcd starts a node of ours: its flags and ETCD_ variables, as settings.
namespace coterie::cli {

struct EtcdFlags {
  NamedTexts settings;                ///< of `coterie start`, by name
  std::vector<std::string> heedless;  ///< flags that change nothing here, each with the reason
};

/// `words`: a command line of etcd's, without the program's name. `environment`: the variables that
/// begin with ETCD_; a flag wins. Settings of `coterie start` that etcd has no word for may stand
/// among them (--certs). Errors, which name the flag: kInvalidArgument, kUnimplemented.
Result<EtcdFlags> FromEtcd(const std::vector<std::string>& words, const NamedTexts& environment);

}  // namespace coterie::cli
