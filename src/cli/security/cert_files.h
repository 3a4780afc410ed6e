#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "security/authority.h"

namespace coterie::cli {

// An authority is a directory: `ca.crt`, `ca.key`, and for each holder of a certificate a directory
// of its name, with all that it needs (`ca.crt`, `tls.crt`, `tls.key`) and nothing else: it is
// copied to where it is used. Blocking, as all files of the command; they are their user's alone.

/// Makes the authority of `dir`. Errors: kInvalidArgument (it has one), kIo.
Status InitAuthority(const std::string& dir, const std::string& name, Duration valid_for);

/// Makes a certificate for `wanted.name`, or makes it anew: then it stays a client's if it is one,
/// and without `wanted.hosts` it keeps its own. Answers what was made. Errors: kInvalidArgument (no
/// authority there, or as security::Issue), kIo.
Result<security::Certificate> IssueCertificate(const std::string& dir, security::Certificate wanted,
                                               Duration valid_for);

/// The authority's certificate, then those that it has issued, by name. Error kInvalidArgument:
/// there is no authority in `dir`.
Result<std::vector<security::Certificate>> ListCertificates(const std::string& dir);

}  // namespace coterie::cli
