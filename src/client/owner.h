#pragma once

#include <string>

#include "base/status.h"
#include "runtime/network.h"

namespace coterie::cli {

/// From now on this process asks the node that has that data directory as its owner
/// (security::OwnerFile). Its admin address. Errors: kIo, kNotFound, kMalformed.
Result<runtime::Address> UseOwnerOf(const std::string& data_dir);

/// The data directory that --owner-of names; "": none.
std::string& OwnedDirectory();

}  // namespace coterie::cli
