#include "replication/leaderless/changes.h"

#include "replication/leaderless/wire.h"

namespace coterie::leaderless {

namespace {
void PutText(std::string& out, const std::optional<std::string>& text) {
  PutVarint(out, text ? 1 : 0);
  if (text) PutLengthPrefixed(out, *text);
}
std::optional<std::string> GetText(wire::Reader& in) {
  if (!in.Flag()) return std::nullopt;
  return in.Bytes();
}
}  // namespace

std::string Encode(const ChangesRequest& request) {
  std::string out;
  PutVarint(out, request.shard.value);
  clock::Put(out, request.told);
  PutVarint(out, request.since_ms);
  clock::Put(out, request.seen);
  PutText(out, request.scan);
  PutVarint(out, request.bytes);
  return out;
}

std::optional<ChangesRequest> DecodeChangesRequest(std::string_view bytes) {
  wire::Reader in(bytes);
  ChangesRequest request{.shard = in.Shard()};
  request.told = in.Vector();
  request.since_ms = in.Varint();
  request.seen = in.Vector();
  request.scan = GetText(in);
  request.bytes = in.Varint();
  if (!in.Finished()) return std::nullopt;
  return request;
}

std::string Encode(const ChangesReply& reply) {
  std::string out;
  PutList(out, reply.changes, [&](const ChangesReply::Change& change) {
    PutLengthPrefixed(out, change.cell);
    PutText(out, change.text);
    PutVarint(out, change.at);
  });
  clock::Put(out, reply.told);
  clock::Put(out, reply.seen);
  PutVarint(out, reply.more ? 1 : 0);
  PutText(out, reply.scan);
  return out;
}

std::optional<ChangesReply> DecodeChangesReply(std::string_view bytes) {
  wire::Reader in(bytes);
  ChangesReply reply;
  reply.changes = in.List([&] {
    ChangesReply::Change change;
    change.cell = in.Bytes();
    change.text = GetText(in);
    change.at = in.Varint();
    return change;
  });
  reply.told = in.Vector();
  reply.seen = in.Vector();
  reply.more = in.Flag();
  reply.scan = GetText(in);
  if (!in.Finished()) return std::nullopt;
  return reply;
}

}  // namespace coterie::leaderless
