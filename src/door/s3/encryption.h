#pragma once

// S3's server-side encryption with AES256, which is the cluster's encryption at rest.

#include <string>

#include "door/s3/request.h"

namespace coterie::door::s3 {

/// Whether every node encrypts its files.
bool EncryptsAtRest(const Request& request);
/// Error NotImplemented: a node does not.
FileStatus CheckEncryption(const Request& request);
/// For the response to a write of an object's bytes.
void AddEncryptionHeader(const Request& request);

/// As the functions of documents.h.
FileStatus SetEncryption(Bucket& bucket, const std::string& text);
/// Empty if the bucket has no default encryption.
std::string EncryptionDocument(const Bucket& bucket);

}  // namespace coterie::door::s3
