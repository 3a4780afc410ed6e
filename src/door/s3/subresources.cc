#include "door/s3/subresources.h"

#include "base/contains.h"

namespace coterie::door::s3 {

bool NamesSubresource(std::string_view name) {
  static constexpr std::string_view kNames[] = {"abac",
                                                "accelerate",
                                                "acl",
                                                "analytics",
                                                "attributes",
                                                "cors",
                                                "delete",
                                                "encryption",
                                                "intelligent-tiering",
                                                "inventory",
                                                "legal-hold",
                                                "lifecycle",
                                                "location",
                                                "logging",
                                                "metadataConfiguration",
                                                "metadataTable",
                                                "metrics",
                                                "notification",
                                                "object-lock",
                                                "ownershipControls",
                                                "policy",
                                                "policyStatus",
                                                "publicAccessBlock",
                                                "renameObject",
                                                "replication",
                                                "requestPayment",
                                                "restore",
                                                "retention",
                                                "select",
                                                "session",
                                                "tagging",
                                                "torrent",
                                                "uploadId",
                                                "uploads",
                                                "versioning",
                                                "versions",
                                                "website"};
  return RangeContains(kNames, name) || name.starts_with("coterie-");
}

}  // namespace coterie::door::s3
