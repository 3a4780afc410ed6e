#include "model/proven/asker.h"

#include <utility>

namespace coterie::proven {

std::string Asker::Sign(Request& request, std::uint64_t number) const {
  request.group = lineage_->current().KeyspaceId();
  request.number = number;
  proven::Sign(request, key_, session_);
  return Encode(request);
}

Result<Asker::Outcome> Asker::Judge(const Request& request, std::string_view answer) const {
  auto read = DecodeAnswer(answer);
  if (!read) return Fail(ErrorCode::kUnproven, "the answer cannot be read");
  COT_TRY(Check(*lineage_, request.client, request.key, *read));
  const auto self = DecodeClient(read->client.value_or(""));
  if (!self || !self->allowed) {
    return Fail(ErrorCode::kPermissionDenied, "the keyspace's owner has not allowed this client");
  }
  if (self->number < request.number) {
    return Fail(ErrorCode::kUnproven, "the answer is from before the request");
  }
  if (self->request != security::HashOf(Encode(request))) {
    return FailUnknown(ErrorCode::kContended, "another request of the same key came between");
  }
  if (!self->result.empty() && !read->result) {
    return Fail(ErrorCode::kUnproven, "the node does not tell what was read");
  }
  return Outcome{self->verdict, std::move(*read)};
}

}  // namespace coterie::proven
