#include "door/kafka/forwarder.h"

#include <memory>
#include <string>
#include <utility>

namespace coterie::door::kafka {

using runtime::Task;

/// The connection as the first reactor knows it, with its share sessions.
struct Forwarder::Counterpart {
  struct Request {
    std::int16_t key = 0;
    int version = 0;
    std::int32_t correlation = 0;
    std::string body;
    std::size_t reserved = 0;  // for it, on the connection's reactor until now
    std::optional<node::Identity> identity;
    bool resumes_commits = false;
    std::shared_ptr<std::atomic<bool>> waits;
  };
  struct Response {
    std::optional<Pieces> pieces;
    bool closes = false;
    bool waited = false;
  };

  explicit Counterpart(DoorState& the_door) : door(the_door), client(door.world.executor()) {
    client.number = door.next_client++;
  }

  Task<Result<Response>> Serve(Request request) {
    client.identity = std::move(request.identity);
    client.resumes_commits = request.resumes_commits;
    Call call{.door = door, .client = client, .version = request.version};
    call.input.Resize(request.reserved);
    call.waits_elsewhere = std::move(request.waits);
    auto pieces = co_await kafka::Answer(&call, request.key, request.correlation, request.body);
    co_return Response{std::move(pieces), call.closes, call.waited};
  }

  DoorState& door;
  Client client;
};

Forwarder::Forwarder(DoorState& door, const Client& client)
    : counterpart_(door.options.first->here, door.options.first->there,
                   [first = door.options.first->door, address = client.address, host = client.host,
                    certificate = client.certificate] {
                     auto made = std::make_unique<Counterpart>(*first);
                     made->client.address = address;
                     made->client.host = host;
                     made->client.certificate = certificate;
                     return made;
                   }) {}

Forwarder::~Forwarder() = default;

Task<std::optional<Pieces>> Forwarder::Answer(Call* call, std::int16_t key,
                                              std::int32_t correlation, std::string_view body) {
  call->waits_elsewhere = std::make_shared<std::atomic<bool>>(false);
  Counterpart::Request request{.key = key,
                               .version = call->version,
                               .correlation = correlation,
                               .body = std::string(body),
                               .reserved = call->input.bytes(),
                               .identity = call->client.identity,
                               .resumes_commits = call->client.resumes_commits,
                               .waits = call->waits_elsewhere};
  call->input.Resize(0);  // the request and its response must be in one account
  auto serve = [request = std::move(request)](Counterpart& there) mutable {
    return there.Serve(std::move(request));
  };
  auto response =
      co_await counterpart_.Call<Counterpart::Response>(Instant::max(), std::move(serve));
  if (!response || !response->pieces) co_return std::nullopt;
  call->closes = response->closes;
  call->waited = response->waited;
  // The response counts against this reactor's budget until the client has taken it.
  std::size_t bytes = 0;
  for (const std::string& piece : *response->pieces) bytes += piece.size();
  call->held.Resize(bytes);
  co_return std::move(response->pieces);
}

}  // namespace coterie::door::kafka
