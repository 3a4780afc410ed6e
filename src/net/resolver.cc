#include "net/resolver.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netdb.h>

#include <algorithm>
#include <array>
#include <utility>

#include "resilience/backoff.h"
#include "runtime/sync.h"

namespace coterie::net {

struct Resolver::Lookup {
  bool running() { return gai_error(&request) == EAI_INPROGRESS; }

  /// The C library cannot cancel a running lookup and still writes to it, so that one is not freed.
  /// This happens only when the node stops.
  static void Release(Lookup* lookup) {
    if (gai_cancel(&lookup->request) == EAI_NOTCANCELED) return;
    if (lookup->request.ar_result != nullptr) freeaddrinfo(lookup->request.ar_result);
    delete lookup;
  }

  std::string host;
  addrinfo hints{};
  gaicb request{};
};

bool IsIpAddress(const std::string& host) {
  in6_addr bytes;
  return inet_pton(AF_INET, host.c_str(), &bytes) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &bytes) == 1;
}

Result<std::shared_ptr<Resolver::Lookup>> Resolver::Start(const std::string& host) {
  std::erase_if(lookups_, [](const auto& one) { return !one.second->running(); });
  if (const auto found = lookups_.find(host); found != lookups_.end()) return found->second;
  if (lookups_.size() >= kLookupsMax) {
    return Fail(ErrorCode::kOverloaded,
                fmt::format("{} host names are being resolved already.", kLookupsMax));
  }
  const std::shared_ptr<Lookup> lookup(new Lookup{.host = host}, Lookup::Release);
  lookup->hints.ai_socktype = SOCK_STREAM;
  lookup->request.ar_name = lookup->host.c_str();
  lookup->request.ar_request = &lookup->hints;
  gaicb* request = &lookup->request;
  if (const int error = getaddrinfo_a(GAI_NOWAIT, &request, 1, nullptr); error != 0) {
    return Fail(ErrorCode::kOverloaded, fmt::format("'{}': {}.", host, gai_strerror(error)));
  }
  return lookups_[host] = lookup;
}

runtime::Task<Result<std::vector<std::string>>> Resolver::Resolve(std::string host,
                                                                  Instant deadline) {
  if (IsIpAddress(host)) co_return std::vector<std::string>(1, host);
  COT_CO_ASSIGN(const std::shared_ptr<Lookup> lookup, Start(host));
  // The library reports completion only by a signal or on a thread that unblocks all signals.
  for (resilience::Backoff backoff(resilience::kConflictRetry); lookup->running();) {
    if (world_.Now() >= deadline) {
      co_return Fail(ErrorCode::kTimedOut, fmt::format("'{}' was not resolved in time.", host));
    }
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
  const int error = gai_error(&lookup->request);
  std::vector<std::string> addresses;
  for (const addrinfo* one = error == 0 ? lookup->request.ar_result : nullptr; one != nullptr;
       one = one->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                    NI_NUMERICHOST) == 0) {
      addresses.emplace_back(text.data());
    }
  }
  if (!addresses.empty()) co_return addresses;
  co_return Fail(ErrorCode::kUnknownHost, fmt::format("'{}': {}.", host, gai_strerror(error)));
}

}  // namespace coterie::net
