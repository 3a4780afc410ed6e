#include "service/files/fragments.h"

#include <utility>

#include "model/files/redundancy.h"

#include "base/coding.h"
#include "runtime/span.h"

namespace coterie::files {
namespace {

/// The other node may itself be waiting for a slow client.
constexpr Duration kServerTimeout = std::chrono::minutes(10);
/// Between the frames of a write, as long as an upload's lease lasts: the rows of a SQL export may
/// come at any pace. TCP's keepalive notices a sender that has vanished.
constexpr Duration kNextFrameTimeout = std::chrono::hours(6);

Task<Status> SendNumber(net::TimedStream* connection, std::size_t number) {
  std::string bytes;
  PutFixed32(bytes, static_cast<std::uint32_t>(number));
  return connection->Write(std::move(bytes));
}

Task<Result<std::uint32_t>> ReceiveNumber(net::TimedStream* connection) {
  COT_CO_ASSIGN(const std::string bytes, co_await connection->Read(4));
  co_return LoadFixed32(bytes.data());
}

Task<Status> SendMessage(net::TimedStream* connection, std::string bytes) {
  COT_CO_TRY(co_await SendNumber(connection, bytes.size()));
  co_return co_await connection->Write(std::move(bytes));
}

Task<Result<std::string>> ReceiveMessage(net::TimedStream* connection) {
  COT_CO_ASSIGN(const std::uint32_t size, co_await ReceiveNumber(connection));
  if (size > chunks::kFrameBytes) co_return Fail(ErrorCode::kMalformed, "a frame of a fragment");
  co_return co_await connection->Read(size);
}

bool IsLocal(const Service& service, const FragmentRequest& request) {
  return !request.fragments().empty() && request.fragments(0).node() == service.self().value;
}

Task<Status> ServeWrite(Service* service, net::TimedStream* connection, FragmentRequest request) {
  Pipeline pipeline(*service, request);
  co_await pipeline.Open();
  // Without an acknowledgement the sender learns of a full disk while it can still choose again.
  if (pipeline.failed()) co_return Fail(ErrorCode::kIo);
  COT_CO_TRY(co_await SendNumber(connection, 0));
  connection->set_timeout(kNextFrameTimeout);
  for (std::uint32_t number = 0; !pipeline.failed(); ++number) {
    COT_CO_ASSIGN(std::string frame, co_await ReceiveMessage(connection));
    if (frame.empty()) {
      connection->set_timeout(kServerTimeout);
      const std::uint32_t durable = co_await pipeline.Seal();
      co_return co_await SendNumber(connection, durable);
    }
    if (!chunks::IsIntact(frame, {request.chunk(), request.role(), number})) break;
    co_await pipeline.Append(std::move(frame));
  }
  co_return Fail(ErrorCode::kIo);
}

/// `connection` null: the frames are only checked.
Task<Status> ServeRead(Service* service, net::TimedStream* connection, FragmentRequest request) {
  FragmentReader reader(*service, request);
  for (std::uint32_t left = request.frames(); left > 0; --left) {
    COT_CO_ASSIGN(std::string frame, co_await reader.Next());
    if (connection != nullptr) COT_CO_TRY(co_await SendMessage(connection, std::move(frame)));
    co_await runtime::Yield(service->world().executor());
  }
  co_return Ok();
}

Task<Status> ServeRequest(Service* service, net::TimedStream* connection) {
  COT_CO_ASSIGN(const std::string bytes, co_await ReceiveMessage(connection));
  COT_CO_ASSIGN(FragmentRequest request, ParseRow<FragmentRequest>(bytes));
  if (!IsLocal(*service, request) || request.chunk().empty() ||
      request.fragments(0).index() >= 32) {
    co_return Fail(ErrorCode::kMalformed, "a request for a fragment");
  }
  // The connection, the file, and the connection to the next node.
  const auto descriptors = co_await service->AdmitPeer(request.fragments_size() > 1 ? 3 : 2);
  if (descriptors == nullptr) co_return Fail(ErrorCode::kOverloaded);
  // The transfer was admitted where it began, and a refusal here would cost it a fragment.
  const runtime::MemoryCharge frames = service->world().memory().Charge(
      runtime::MemoryConsumer::kFiles,
      (request.fragments_size() > 1 ? 2 : 1) * chunks::kFrameBytes);
  if (request.operation() == FragmentRequest::WRITE)
    co_return co_await ServeWrite(service, connection, std::move(request));
  COT_CO_TRY(co_await SendNumber(connection, 0));
  if (request.operation() == FragmentRequest::READ)
    co_return co_await ServeRead(service, connection, std::move(request));
  COT_CO_TRY(co_await ServeRead(service, nullptr, std::move(request)));
  co_return co_await SendNumber(connection, 0);
}

}  // namespace

FragmentRequest RequestFor(const Service& service, std::string chunk_id, const Chunk& chunk,
                           const Fragment& fragment) {
  FragmentRequest request;
  request.set_generation(service.generation());
  request.set_chunk(std::move(chunk_id));
  request.set_role(RoleOf(chunk, fragment));
  request.set_frames(CountStripes(chunk));
  *request.add_fragments() = fragment;
  return request;
}

chunks::FragmentName NameOf(const FragmentRequest& request) {
  return {request.generation(), request.chunk(), request.fragments(0).id(), request.role()};
}

Task<void> Pipeline::Open() {
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span span(service_->world().executor(), waits, "chunk open");
  rest_.set_operation(FragmentRequest::WRITE);
  for (; !rest_.fragments().empty(); rest_.mutable_fragments()->DeleteSubrange(0, 1)) {
    if (IsLocal(*service_, rest_)) {
      local_index_ = rest_.fragments(0).index();
      auto file = co_await service_->store().Create(NameOf(rest_));
      if (file) file_ = std::move(*file);
    } else if (auto connection = co_await service_->Call(&rest_)) {
      next_ = std::move(*connection);
      break;
    }
  }
}

Task<void> Pipeline::Append(std::string frame) {
  COT_ASSERT(frame.size() <= chunks::kFrameBytes);
  if (next_ != nullptr) {
    std::string sent = file_ == nullptr ? std::exchange(frame, {}) : frame;
    if (const Status passed = co_await SendMessage(next_.get(), std::move(sent)); !passed)
      next_.reset();
  }
  if (file_ == nullptr) co_return;
  if (const Status written = co_await file_->Append(std::move(frame)); !written) file_.reset();
}

Task<std::uint32_t> Pipeline::Seal() {
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span span(service_->world().executor(), waits, "chunk sync");
  if (next_ != nullptr) std::ignore = co_await SendNumber(next_.get(), 0);
  std::uint32_t durable = 0;
  if (file_ != nullptr) {
    if (const Status sealed = co_await file_->Seal()) durable = 1u << local_index_;
  }
  if (next_ == nullptr) co_return durable;
  const Result<std::uint32_t> others = co_await ReceiveNumber(next_.get());
  if (others) service_->Release(NodeId(rest_.fragments(0).node()), std::move(next_));
  co_return durable | others.value_or(0);
}

Task<Result<std::string>> FragmentReader::Next() {
  COT_ASSERT(rest_.frames() > 0);
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span span(service_->world().executor(), waits, "chunk read");
  if (file_ == nullptr && IsLocal(*service_, rest_)) {
    COT_CO_ASSIGN(file_, co_await service_->store().Open(NameOf(rest_)));
  } else if (file_ == nullptr && connection_ == nullptr) {
    COT_CO_ASSIGN(connection_, co_await service_->Call(&rest_));
  }
  const std::uint32_t number = position();
  rest_.set_first_frame(number + 1);
  rest_.set_frames(rest_.frames() - 1);
  if (file_ != nullptr) co_return co_await file_->Read(number);
  COT_CO_ASSIGN(std::string frame, co_await ReceiveMessage(connection_.get()));
  if (!chunks::IsIntact(frame, {rest_.chunk(), rest_.role(), number}))
    co_return Fail(ErrorCode::kMalformed, "a frame of a fragment");
  if (rest_.frames() == 0)
    service_->Release(NodeId(rest_.fragments(0).node()), std::move(connection_));
  co_return frame;
}

Task<Status> VerifyFragment(Service* service, FragmentRequest request) {
  if (IsLocal(*service, request))
    co_return co_await ServeRead(service, nullptr, std::move(request));
  request.set_operation(FragmentRequest::VERIFY);
  COT_CO_ASSIGN(auto connection, co_await service->Call(&request));
  COT_CO_TRY(co_await ReceiveNumber(connection.get()));
  service->Release(NodeId(request.fragments(0).node()), std::move(connection));
  co_return Ok();
}

Task<Status> SendRequest(net::TimedStream* connection, const FragmentRequest* request) {
  COT_CO_TRY(co_await SendMessage(connection, request->SerializeAsString()));
  COT_CO_TRY(co_await ReceiveNumber(connection));
  co_return Ok();
}

Task<void> ServeFragments(Service* service, std::unique_ptr<runtime::Stream> stream) {
  net::TimedStream connection(service->world().executor(), std::move(stream), kServerTimeout);
  for (Status served; served;) served = co_await ServeRequest(service, &connection);
}

}  // namespace coterie::files
