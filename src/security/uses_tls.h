#pragma once

#include "runtime/network.h"

namespace coterie::security {

/// Whether a connection that Credentials::Accept has admitted is encrypted.
bool UsesTls(const runtime::Stream& stream);

}  // namespace coterie::security
