// How a call on HTTP/2 gets the memory for its request.
#include <algorithm>
#include <utility>

#include "net/server_call.h"

namespace coterie::net {

std::size_t ServerCall::AnnouncedBytes() const {
  if (kind_ == Kind::kHttp) return std::max(content_length_, request_.size());
  // The claim is unchecked, and that of the last message, until the prefix is whole.
  return held_whole_ + (reader_.partial_bytes() > 0 ? reader_.claimed_bytes() : 0);
}

bool ServerCall::Admit() {
  const std::size_t bytes = AnnouncedBytes();
  // A stream's handler takes one message at a time, so those in the inbox exist only once.
  const std::size_t needed =
      kind_ == Kind::kStreaming ? bytes : RequestBytes(connection_.shared_.limits, bytes);
  if (admission_.Cover(needed, bytes)) return true;
  if (admission_.refusal()) RefuseForMemory(*admission_.refusal());
  return false;
}

void ServerCall::OnAdmission() {
  if (!Admit()) return;
  AwaitRest();
  if (remote_ended || kind_ == Kind::kStreaming) OnRemoteEnded();
  connection_.StartReady();
}

void ServerCall::AwaitRest() {
  const bool owes = kind_ != Kind::kStreaming || !reader_.between_messages();
  if (owes && !remote_ended && !finished_) admission_.AwaitClient(AnnouncedBytes());
}

void ServerCall::RefuseForMemory(const Error& why) {
  const HttpLimits& limits = connection_.shared_.limits;
  if (kind_ != Kind::kHttp) return Refuse(GrpcRefusalOf(limits, why));
  HttpResponse response = HttpRefusalOf(limits, why);
  Stop();
  DropRequest();
  FinishHttp(std::move(response));
}

}  // namespace coterie::net
