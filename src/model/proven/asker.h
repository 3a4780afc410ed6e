#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "model/proven/answer.h"

namespace coterie::proven {

/// A client that believes no node: it signs what it asks, whoever passes that on, and judges what
/// it is told, whoever says so. Sends nothing itself: bytes go by POST to /keyspaces/NAME/bft of
/// any node, and to the next one if the answer proves nothing. One request at a time; each session
/// of a key may have one under way.
class Asker {
 public:
  /// `lineage`: whose signatures count; others may share it, on the same thread.
  Asker(security::SigningKey key, std::shared_ptr<Lineage> lineage, unsigned session = 0)
      : key_(std::move(key)), lineage_(std::move(lineage)), session_(session) {}

  /// Completes and signs the request: its bytes. `number` is greater than those of all requests
  /// before it: microseconds since 1970 are.
  std::string Sign(Request& request, std::uint64_t number) const;

  struct Outcome {
    Verdict verdict = Verdict::kDone;
    Answer answer;
  };
  /// What has come of the request. Errors: ErrorCode::kUnproven (the node says what is not so, or
  /// has not heard of it); kPermissionDenied (the keyspace's owner has not allowed this client);
  /// kContended (unknown: a later request of the same session came between).
  Result<Outcome> Judge(const Request& request, std::string_view answer) const;

  Lineage& lineage() const { return *lineage_; }
  const std::string& public_key() const { return key_.public_key(); }

 private:
  security::SigningKey key_;
  std::shared_ptr<Lineage> lineage_;
  unsigned session_;
};

}  // namespace coterie::proven
