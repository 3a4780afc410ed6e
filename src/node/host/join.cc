#include "node/host/join.h"

#include <fmt/format.h>

#include <charconv>

#include "base/coding.h"
#include "coterie/peer.pb.h"
#include "net/frame.h"
#include "node/control/codec.h"
#include "node/host/advertised.h"
#include "node/host/call_codec.h"
#include "node/host/handshake.h"
#include "node/host/peer_types.h"
#include "node/host/summed_text.h"
#include "resilience/backoff.h"
#include "runtime/sync.h"
#include "security/credentials.h"

namespace coterie::node {

namespace {
constexpr Duration kConnectTimeout = 1s;
constexpr Duration kAnswerPatience = 6s;
constexpr std::size_t kBookBytesMax = 8u << 20;

std::string TextOf(const runtime::Address& address) {
  return address.port == 0 ? std::string() : ToText(address);
}

placement::DoorAddresses TextsOf(const DoorAddresses& addresses) {
  placement::DoorAddresses texts;
  for (const auto& [door, address] : addresses) {
    if (address.port != 0) texts.emplace(door, ToText(address));
  }
  return texts;
}

Result<std::string> ReplyToGuestIn(const net::Frame& frame) {
  if (frame.type == static_cast<std::uint16_t>(FrameType::kRefusal)) {
    peer::Refusal refusal;
    if (!refusal.ParseFromString(std::string(frame.body))) return Fail(ErrorCode::kMalformed);
    return Fail(static_cast<ErrorCode>(refusal.error()), refusal.message());
  }
  const auto reply = DecodePeerReply(frame.body);
  if (!reply) return Fail(ErrorCode::kMalformed);
  if (!reply->body) return std::unexpected(reply->body.error());
  return std::string(*reply->body);
}
}  // namespace

placement::NodeInfo SelfInfo(const NodeConfig& config) {
  return {.id = config.id,
          .name = config.name,
          .peer = TextOf(AdvertisedPeer(config)),
          .addresses = TextsOf(AdvertisedDoors(config)),
          .failure_domain = config.failure_domain};
}

placement::NodeInfo InfoOf(const MemberConfig& member) {
  return {.id = member.id,
          .name = member.name,
          .peer = TextOf(member.peer),
          .addresses = TextsOf(member.addresses),
          .failure_domain = member.failure_domain};
}

std::optional<MemberConfig> MemberOf(const placement::NodeInfo& info) {
  const auto peer = runtime::ParseAddress(info.peer);
  if (!peer) return std::nullopt;
  return MemberConfig{.id = info.id, .name = info.name, .peer = *peer};
}

std::uint64_t NameIdOf(std::string_view cluster) {
  const std::uint64_t low = Crc32c(cluster);
  const std::uint64_t high = Crc32c(cluster, 0x636f7465);
  return (high << 32 | low) | 1;
}

runtime::Task<Result<std::uint64_t>> DrawnToken(runtime::World* world, std::string data_dir,
                                                std::string file) {
  const std::string path = data_dir + "/" + file;
  COT_CO_ASSIGN(const bool exists, co_await world->disk().Exists(path));
  if (!exists) {
    const std::uint64_t token = world->random().Next() | 1;
    COT_CO_TRY(co_await runtime::ReplaceFile(world->disk(), path,
                                             WithSum(fmt::format("{:016x}\n", token))));
    co_return token;
  }
  COT_CO_ASSIGN(const std::string content, co_await runtime::ReadFile(world->disk(), path, 64));
  const std::string_view text = CheckSum(content).value_or("");
  std::uint64_t token = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), token, 16);
  const bool sound = parsed.ec == std::errc() && token != 0 && text.size() == 17 &&
                     parsed.ptr == text.data() + 16 && text.back() == '\n';
  if (!sound) co_return Fail(ErrorCode::kCorruptState, path);
  // A process that died before the directory was synced left a name that may not last.
  COT_CO_TRY(co_await world->disk().SyncDir(data_dir));
  co_return token;
}

runtime::Task<Result<std::string>> AskAsGuest(runtime::World* world, runtime::Address to,
                                              const NodeConfig* config, Method method,
                                              std::string body, PeerKeys* keys) {
  COT_CO_ASSIGN(auto stream,
                co_await security::Connect(world, to, kConnectTimeout, config->credentials.get()));
  peer::Hello hello;
  hello.set_cluster_id(NameIdOf(config->cluster));
  peer::Call call;
  call.set_id(1);
  call.set_method(static_cast<std::uint32_t>(method));
  call.set_body(std::move(body));
  std::string out;
  net::EncodeFrame({.type = static_cast<std::uint16_t>(FrameType::kCall)}, call.SerializeAsString(),
                   out);
  Greeting greeting{.hello = hello.SerializeAsString(), .guest_call = out};
  COT_CO_ASSIGN(const auto early, co_await Greet(world, keys, &stream, std::move(greeting)));
  if (early) co_return ReplyToGuestIn(*early);
  COT_CO_TRY(co_await stream->Write(std::move(out)));
  net::FrameDecoder decoder;
  std::string bytes(4096, '\0');
  for (;;) {
    auto next = decoder.Next();
    if (!next) co_return std::unexpected(std::move(next.error()));
    if (*next) co_return ReplyToGuestIn(**next);
    COT_CO_ASSIGN(const std::size_t read, co_await stream->Read(bytes));
    if (read == 0) co_return FailUnknown(ErrorCode::kConnectionClosed);
    decoder.Feed(std::string_view(bytes.data(), read));
  }
}

namespace {

/// Asking anybody again would be answered the same.
bool IsFinal(const Error& error) {
  return error.outcome == Outcome::kNotApplied &&
         (error.code == ErrorCode::kWrongCluster || error.code == ErrorCode::kNewerCommand ||
          error.code == ErrorCode::kInvalidArgument || error.code == ErrorCode::kPermissionDenied ||
          error.code == ErrorCode::kOldFormat);
}

/// "": it has none.
runtime::Task<Result<std::string>> JoinTokenIn(runtime::Disk* disk, std::string path) {
  COT_CO_ASSIGN(const bool exists, co_await disk->Exists(path));
  if (!exists) co_return std::string();
  auto token = co_await runtime::ReadFile(*disk, path, kJoinTokenBytesMax);
  co_return token;
}

runtime::Task<Result<std::string>> SendJoinRequest(runtime::World* world, const NodeConfig* config,
                                                   runtime::Address to, std::string body) {
  const Instant deadline = world->Now() + kAnswerPatience;
  auto asked = co_await runtime::WithDeadline(
      world->executor(), AskAsGuest(world, to, config, Method::kControl, std::move(body)),
      deadline);
  if (!asked) co_return FailUnknown(ErrorCode::kTimedOut);
  co_return std::move(*asked);
}

/// An old cluster would admit this node, and then keep a member that it cannot talk to. It tells
/// its version only by refusing a node that is older. This request has no name, so it is refused
/// in any case.
runtime::Task<Status> CheckClusterVersion(runtime::World* world, const NodeConfig* config,
                                          runtime::Address to) {
  control::AddNode request;
  request.set_token(1);
  request.set_version(kPreviousVersion - 1);
  const auto answer = co_await SendJoinRequest(world, config, to, request.SerializeAsString());
  if (answer) co_return Fail(ErrorCode::kMalformed, "join reply");
  if (answer.error().code == ErrorCode::kNewerCommand) co_return Ok();
  if (answer.error().code != ErrorCode::kInvalidArgument) co_return std::unexpected(answer.error());
  co_return Fail(
      ErrorCode::kOldFormat,
      fmt::format("A node can join only once format version {} is active.", kPreviousVersion));
}

}  // namespace

runtime::Task<Result<Joined>> JoinCluster(runtime::World* world, const NodeConfig* config,
                                          std::string public_key) {
  COT_CO_ASSIGN(const std::uint64_t token, co_await DrawnToken(world, config->data_dir, "joining"));
  control::AddNode request;
  placement::NodeInfo self = SelfInfo(*config);
  if (!config->data_center.empty()) self.addresses[kJoinDataCenterEntry] = config->data_center;
  if (HasEncryptionKey(*config)) self.addresses[kJoinEncryptsEntry] = "yes";
  self.public_key = std::move(public_key);
  ToProto(self, request.mutable_node());
  request.set_token(token);
  request.set_version(config->version);
  const std::string token_path = config->data_dir + kJoinTokenFile;
  COT_CO_ASSIGN(*request.mutable_join_token(), co_await JoinTokenIn(&world->disk(), token_path));
  const std::string body = request.SerializeAsString();
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (std::size_t i = 0;; ++i) {
    const runtime::Address to = config->join[i % config->join.size()];
    const Status current = co_await CheckClusterVersion(world, config, to);
    Result<std::string> answer = std::string();
    if (current) {
      answer = co_await SendJoinRequest(world, config, to, body);
    } else {
      answer = std::unexpected(current.error());
    }
    if (answer) {
      control::JoinReply reply;
      if (!reply.ParseFromString(*answer)) co_return Fail(ErrorCode::kMalformed, "join reply");
      auto map = FromProto(reply.map());
      if (!map || reply.node() == 0) co_return Fail(ErrorCode::kMalformed, "join reply");
      if (!request.join_token().empty()) (void)co_await world->disk().Remove(token_path);
      co_return Joined{NodeId(reply.node()), reply.cluster_id(), std::move(*map), reply.vouchers()};
    }
    if (IsFinal(answer.error())) co_return std::unexpected(answer.error());
    world->log().Warn("node", "{} does not take this node in yet: {}", ToText(to),
                      Describe(answer.error()));
    co_await runtime::Sleep(world->executor(), backoff.Next());
  }
}

runtime::Task<Status> WriteBook(runtime::Disk& disk, std::string data_dir,
                                placement::ClusterMap map, std::string file) {
  control::Map message;
  ToProto(map, &message);
  const std::string body = message.SerializeAsString();
  std::string content;
  PutFixed32(content, Crc32c(body));
  content += body;
  auto written = co_await runtime::ReplaceFile(disk, data_dir + "/" + file, std::move(content));
  co_return written;
}

runtime::Task<Result<placement::ClusterMap>> ReadBook(runtime::Disk& disk, std::string data_dir,
                                                      std::string file) {
  const std::string path = data_dir + "/" + file;
  COT_CO_ASSIGN(const bool exists, co_await disk.Exists(path));
  if (!exists) co_return placement::ClusterMap{};
  COT_CO_ASSIGN(const std::string content, co_await runtime::ReadFile(disk, path, kBookBytesMax));
  std::string_view body = content;
  const auto checksum = GetFixed32(body);
  control::Map message;
  const bool sound = checksum && *checksum == Crc32c(body) &&
                     message.ParseFromArray(body.data(), static_cast<int>(body.size()));
  auto map = sound ? FromProto(message) : std::nullopt;
  if (!map) co_return Fail(ErrorCode::kCorruptState, path);
  co_return std::move(*map);
}

}  // namespace coterie::node
