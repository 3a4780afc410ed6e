#include <utility>
#include "door/common/door.h"
#include "door/common/host.h"
#include "door/dns/responder.h"
#include "net/timed_stream.h"
#include "node/host/advertised.h"
#include "runtime/memory_budget.h"
#include "service/mesh/control_plane.h"

namespace coterie::door::dns {
namespace {

using runtime::Task;

constexpr char kName[] = "dns";
/// DNS has no credentials, so all its clients have the permissions of the user with this name.
constexpr char kUser[] = "dns";
constexpr Duration kIdleTimeout = 10s;
constexpr int kQueriesInOneTurn = 16;

class DnsDoor final : public Door, net::StreamServer {
 public:
  explicit DnsDoor(const Host& host)
      : host_(host),
        address_(node::AddressOf(node::AdvertisedDoors(host.config), kName).host),
        acceptor_(host.world, kName, *this) {}
  Acceptor& acceptor() override { return acceptor_; }

  // Resolvers do not speak TLS, also where all other listeners require it.
  void Serve(std::unique_ptr<runtime::Listener> listener,
             security::Credentials* /*credentials*/) override {
    if (auto socket = host_.world.network().Bind(listener->local())) {
      scope_.Spawn(ServeDatagrams(std::move(*socket)));
    } else {
      host_.world.log().Warn(kName, "not listening on UDP: {}", Describe(socket.error()));
    }
    acceptor_.Serve(std::move(listener));
  }

 private:
  /// Messages over TCP, each after its length.
  class Client final : public Connection {
   public:
    Client(DnsDoor& door, std::unique_ptr<runtime::Stream> stream, bool refused)
        : door_(door),
          stream_(door.host_.world.executor(), std::move(stream), kIdleTimeout),
          refused_(refused) {}
    Task<void> Run() override {
      for (Status served; served;) served = co_await ServeQuery();
    }
    void Drain() override { Close(); }
    void Close() override { stream_.stream().Close(); }

   private:
    Task<Status> ServeQuery() {
      co_await runtime::Yield(door_.host_.world.executor());
      COT_CO_ASSIGN(const std::string length, co_await stream_.Read(2));
      const std::size_t size =
          static_cast<std::uint8_t>(length[0]) << 8 | static_cast<std::uint8_t>(length[1]);
      runtime::World& world = door_.host_.world;
      const runtime::MemoryAccount account(world, runtime::MemoryConsumer::kMesh);
      runtime::Reservation memory(account);
      if (!memory.TryAdmit(size))
        COT_CO_TRY(co_await memory.Admit(size, world.Now() + kIdleTimeout));
      const runtime::ClientWait wait(account, size, [this] { Close(); });
      COT_CO_ASSIGN(const std::string query, co_await stream_.Read(size));
      Zone zone = door_.ZoneFor(stream_.stream().peer());
      zone.refused = zone.refused || refused_;
      std::string response = Respond(zone, query, /*tcp=*/true);
      if (response.empty()) co_return Fail(ErrorCode::kMalformed);
      response.insert(response.begin(), {static_cast<char>(response.size() >> 8),
                                         static_cast<char>(response.size())});
      memory.Resize(size + response.size());
      co_return co_await stream_.Write(std::move(response));
    }

    DnsDoor& door_;
    net::TimedStream stream_;
    const bool refused_;
  };

  std::unique_ptr<Connection> Open(std::unique_ptr<runtime::Stream> stream) override {
    return std::make_unique<Client>(*this, std::move(stream), false);
  }
  std::unique_ptr<Connection> Refuse(std::unique_ptr<runtime::Stream> stream,
                                     const Error& /*why*/) override {
    return std::make_unique<Client>(*this, std::move(stream), true);
  }

  Zone ZoneFor(const runtime::Address& client) const {
    mesh::Mirror& mirror = host_.mesh->mirror();
    Zone zone{mirror.registry(), host_.world.random(), host_.mesh->site(), address_,
              mirror.ready()};
    if (mirror.cut_off()) zone.stale = mirror.age();
    if (host_.access.on()) {
      const mesh::Caller caller{host_.access, host_.access.ByCertificate(kUser)};
      zone.refused = !caller.identity;
      zone.visible = [caller](const mesh::Record& record) { return caller.MayRead(record); };
    } else {
      // A cluster that relies on client certificates must not answer everybody here.
      const security::Config& security = host_.config.security;
      zone.refused =
          !security.certs.empty() && !security.insecure && !runtime::IsLoopback(client.host);
    }
    return zone;
  }

  Task<void> ServeDatagrams(std::unique_ptr<runtime::DatagramSocket> socket) {
    for (std::uint64_t count = 1;; ++count) {
      const Result<runtime::Datagram> query = co_await socket->Receive();
      if (!query) co_return;
      const std::string response = Respond(ZoneFor(query->from), query->payload, /*tcp=*/false);
      if (!response.empty()) std::ignore = socket->Send(query->from, response);
      if (count % kQueriesInOneTurn == 0) co_await runtime::Yield(host_.world.executor());
    }
  }

  const Host& host_;
  const std::string address_;
  Acceptor acceptor_;
  runtime::Scope scope_;
};

}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) { return std::make_unique<DnsDoor>(host); }

}  // namespace coterie::door::dns
