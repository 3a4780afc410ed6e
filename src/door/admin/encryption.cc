// Encryption at rest of this node: its state, and rotating its keys.
#include "door/admin/call.h"
#include "encryption/node_encryption.h"

namespace coterie::door::admin {
namespace {

json::Object EncryptionJson(const encryption::NodeEncryption* node_encryption) {
  if (node_encryption == nullptr) return json::Object().Add("state", "off");
  const encryption::EncryptionReport report = node_encryption->report();
  return {{"state", NameOf(report.state)},
          {"percent", report.percent},
          {"pending_files", report.progress.pending_files},
          {"pending_bytes", report.progress.pending_bytes},
          {"master_key", report.master_key},
          {"data_key", json::OrNull(report.data_key)},
          {"data_key_age_s", report.data_key_age_s},
          {"error", json::OrNull(report.error)}};
}

}  // namespace

json::Object EncryptionStatus(const Call& call) {
  json::Object status;
  if (call.parts.encryption != nullptr) {
    status.Add("encryption", EncryptionJson(call.parts.encryption));
  }
  return status;
}

AsyncResponse GetEncryption(Call* call) {
  co_return JsonReply(EncryptionJson(call->parts.encryption));
}

AsyncResponse RotateEncryptionKey(Call* call) {
  if (call->parts.encryption == nullptr) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   "This node has no encryption key. Restart it with encryption_key_file or "
                   "encryption_key_command.");
  }
  COT_CO_TRY(co_await call->parts.encryption->Rotate());
  co_return JsonReply(EncryptionJson(call->parts.encryption));
}

}  // namespace coterie::door::admin
