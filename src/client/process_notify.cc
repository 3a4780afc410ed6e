#include "client/process_notify.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <string>

#include "client/process.h"

namespace coterie::cli {

void NotifyService(std::string_view state) {
  const auto path = Environment("NOTIFY_SOCKET");
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (!path || path->empty() || path->size() >= sizeof address.sun_path) return;
  std::ranges::copy(*path, address.sun_path);
  if (address.sun_path[0] == '@') address.sun_path[0] = '\0';  // of the abstract names
  const int descriptor = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return;
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path->size());
  (void)::sendto(descriptor, state.data(), state.size(), MSG_NOSIGNAL,
                 reinterpret_cast<const sockaddr*>(&address), length);
  ::close(descriptor);
}

}  // namespace coterie::cli
