// The KV service but for its ranges (range.cc). A write is checked, put into the log as the
// client's own bytes, and answered with what applying it gave. A read waits until this node's state
// is what it asks for.
#include <google/protobuf/arena.h>

#include <utility>

#include "door/etcd/answer_memory.h"
#include "door/etcd/read_level.h"
#include "door/etcd/services.h"
#include "model/kv/command_codec.h"
#include "model/kv/command_options.h"

namespace coterie::door::etcd {
namespace {

using net::GrpcContext;
using net::GrpcReply;
using runtime::Task;

std::unexpected<net::GrpcStatus> Fails(const Error& error) {
  return std::unexpected(StatusOf(error));
}

/// What a write's bytes are refused for before they reach the log.
template <class Request, class... Limits>
std::optional<net::GrpcStatus> RefusalOfWrite(Shared& shared, const GrpcContext& context,
                                              const std::string& bytes, std::string_view type,
                                              Limits... limits) {
  if (auto refusal = Refusal(shared, context)) return refusal;
  google::protobuf::Arena arena;
  auto& request = *google::protobuf::Arena::CreateMessage<Request>(&arena);
  if (!Decode(bytes, request)) return MalformedRequest(type);
  const Status valid = kv::Store::Validate(request, limits...);
  if (!valid) return StatusOf(valid.error());
  if (bytes.size() > shared.options.request_bytes_max) return StatusOf(EtcdError::kRequestTooLarge);
  return std::nullopt;
}

Task<GrpcReply> Put(Shared& shared, const GrpcContext& context, std::string bytes) {
  auto refusal = RefusalOfWrite<etcdserverpb::PutRequest>(shared, context, bytes, "PutRequest");
  if (refusal) return Ready(std::unexpected(std::move(*refusal)));
  return Propose<etcdserverpb::PutResponse>(&shared, kv::EncodePut(bytes),
                                            PatienceOf(shared, context));
}

/// Proposes a command whose response is that of `request`, once there is memory for the response.
template <class Response>
Task<GrpcReply> ProposeReserved(Shared* shared, const GrpcContext* context, std::string command,
                                std::unique_ptr<etcdserverpb::TxnRequest> request) {
  runtime::Reservation memory = net::ReserveIn(context->memory);
  auto failure =
      co_await ReserveAnswer(shared, request.get(), &memory, DeadlineOf(*shared, *context));
  if (failure) co_return std::unexpected(std::move(*failure));
  co_return co_await Propose<Response>(shared, std::move(command), PatienceOf(*shared, *context));
}

Task<GrpcReply> DeleteRange(Shared& shared, const GrpcContext& context, std::string bytes) {
  auto refusal = RefusalOfWrite<etcdserverpb::DeleteRangeRequest>(shared, context, bytes,
                                                                  "DeleteRangeRequest");
  if (refusal) return Ready(std::unexpected(std::move(*refusal)));
  if (etcdserverpb::DeleteRangeRequest request;
      Decode(bytes, request) && request.prev_kv() && !request.range_end().empty()) {
    auto txn = std::make_unique<etcdserverpb::TxnRequest>();
    *txn->add_success()->mutable_request_delete_range() = std::move(request);
    return ProposeReserved<etcdserverpb::DeleteRangeResponse>(
        &shared, &context, kv::EncodeDeleteRange(bytes), std::move(txn));
  }
  return Propose<etcdserverpb::DeleteRangeResponse>(&shared, kv::EncodeDeleteRange(bytes),
                                                    PatienceOf(shared, context));
}

Task<GrpcReply> ReadTxn(Shared& shared, const GrpcContext& context,
                        std::unique_ptr<etcdserverpb::TxnRequest> request) {
  auto failure = co_await AwaitState(&shared, &context, kv::Store::IsSerializable(*request));
  if (failure) co_return std::unexpected(std::move(*failure));
  const Instant deadline = DeadlineOf(shared, context);
  runtime::Reservation memory = net::ReserveIn(context.memory);
  if (MayReturnMuch(*request))
    failure = co_await ReserveAnswer(&shared, request.get(), &memory, deadline);
  if (failure) co_return std::unexpected(std::move(*failure));
  for (;;) {
    auto response = co_await shared.keyspace.ReadTxn(*request);
    if (!response) co_return Fails(response.error());
    const std::size_t size = response->ByteSizeLong();
    if (CoverAnswer(memory, size)) co_return Encode(shared, *response);
    etcdserverpb::TxnResponse().Swap(&*response);
    const Status reserved = co_await AwaitAnswerMemory(&memory, kAnswerCopies * size, deadline);
    if (!reserved) co_return Fails(reserved.error());
  }
}

Task<GrpcReply> Txn(Shared& shared, const GrpcContext& context, std::string bytes) {
  auto refusal = Refusal(shared, context);
  if (refusal) return Ready(std::unexpected(std::move(*refusal)));
  google::protobuf::Arena arena;
  auto& request = *google::protobuf::Arena::CreateMessage<etcdserverpb::TxnRequest>(&arena);
  if (!Decode(bytes, request)) return Ready(std::unexpected(MalformedRequest("TxnRequest")));
  const Status valid = kv::Store::Validate(request, shared.options.txn_operations_max);
  if (!valid) return Ready(Fails(valid.error()));
  if (kv::Store::IsReadOnly(request)) {
    return ReadTxn(shared, context, std::make_unique<etcdserverpb::TxnRequest>(request));
  }
  if (bytes.size() > shared.options.request_bytes_max)
    return Ready(Refuse(EtcdError::kRequestTooLarge));
  std::string command = kv::EncodeTxn(bytes);
  kv::AppendOptions(command, {.pausable = true, .term = {}});
  if (MayReturnMuch(request)) {
    return ProposeReserved<etcdserverpb::TxnResponse>(
        &shared, &context, std::move(command), std::make_unique<etcdserverpb::TxnRequest>(request));
  }
  return Propose<etcdserverpb::TxnResponse>(&shared, std::move(command),
                                            PatienceOf(shared, context));
}

Task<GrpcReply> Compact(Shared& shared, const GrpcContext& context, std::string bytes) {
  auto refusal = Refusal(shared, context);
  if (refusal) return Ready(std::unexpected(std::move(*refusal)));
  etcdserverpb::CompactionRequest request;
  if (!Decode(bytes, request)) return Ready(std::unexpected(MalformedRequest("CompactionRequest")));
  return Propose<etcdserverpb::CompactionResponse>(&shared, kv::EncodeCompaction(bytes),
                                                   PatienceOf(shared, context));
}

}  // namespace

void RegisterKv(Shared& shared, net::GrpcMethods& methods) {
  const auto add = [&](std::string_view method,
                       Task<GrpcReply> (*handler)(Shared&, const GrpcContext&, std::string)) {
    methods.Unary("/etcdserverpb.KV/" + std::string(method),
                  [&shared, handler](const GrpcContext& context, std::string request) {
                    return handler(shared, context, std::move(request));
                  });
  };
  add("Put", Put);
  add("DeleteRange", DeleteRange);
  add("Txn", Txn);
  add("Compact", Compact);
}

}  // namespace coterie::door::etcd
