#pragma once

#include <string>

#include "base/status.h"
#include "security/session.h"

namespace coterie::security {

/// Of PEM texts: the authorities that are believed (each certificate in `authorities`, be it a root
/// or not), and own certificate, with what leads from it to them, and key. Error kInvalidConfig,
/// whose message says which of them is wrong.
Result<Context> MakeContext(const std::string& authorities, const std::string& certificate,
                            const std::string& key);

/// For connections to services that are not the cluster's: believed is whom this machine believes,
/// or whom the PEM file `authorities` names; nothing is shown. Blocks. Error kInvalidConfig.
Result<Context> MakeServiceContext(const std::string& authorities);

/// As MakeContext, for a client that has no certificate.
Result<Context> MakeAnonymousContext(const std::string& authorities);

}  // namespace coterie::security
