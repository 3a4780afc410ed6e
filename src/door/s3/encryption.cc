#include "door/s3/encryption.h"

#include "placement/cluster_map.h"
#include "service/files/encryption_header.h"

namespace coterie::door::s3 {
namespace {

constexpr std::string_view kEncryptionRoot = "ServerSideEncryptionConfiguration";

}  // namespace

bool EncryptsAtRest(const Request& request) {
  return placement::AllNodesEncrypt(*request.service->directory().map());
}

FileStatus CheckEncryption(const Request& request) {
  if (EncryptsAtRest(request)) return {};
  return Refuse(kNotImplemented,
                "Server-side encryption needs encryption at rest on every node; see `coterie "
                "encryption status`.");
}

void AddEncryptionHeader(const Request& request) {
  if (EncryptsAtRest(request)) request.http.Add(kEncryptionHeader, kAes256);
}

FileStatus SetEncryption(Bucket& bucket, const std::string& text) {
  COT_ASSIGN(const pugi::xml_document document, ParseXml(text, kEncryptionRoot));
  const pugi::xml_node rule = document.first_child().child("Rule");
  const pugi::xml_node by_default = rule.child("ApplyServerSideEncryptionByDefault");
  if (by_default.child("SSEAlgorithm").empty() || !rule.next_sibling("Rule").empty()) {
    return MalformedXml();
  }
  if (by_default.child_value("SSEAlgorithm") != kAes256) {
    return Refuse(kNotImplemented, "The only supported server-side encryption is AES256.");
  }
  if (!std::string_view(by_default.child_value("KMSMasterKeyID")).empty()) {
    return Refuse(kInvalidArgument, "A KMS key cannot be used with AES256.");
  }
  bucket.set_encrypted(true);
  return {};
}

std::string EncryptionDocument(const Bucket& bucket) {
  if (!bucket.encrypted()) return "";
  return Document(kEncryptionRoot, Wrap("Rule", Wrap("ApplyServerSideEncryptionByDefault",
                                                     Element("SSEAlgorithm", kAes256)) +
                                                    Flag("BucketKeyEnabled", false)));
}

}  // namespace coterie::door::s3
