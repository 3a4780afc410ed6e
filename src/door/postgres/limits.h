#pragma once

#include <cstddef>

#include "base/time.h"

namespace coterie::door::postgres {

/// Bounds and times of the door.
struct PostgresDoorLimits {
  /// Of one message with a text or data. A longer one is passed over, and refused with 54000. A
  /// bytea of 64 MiB takes 128 MiB as text.
  std::size_t message_bytes_max = 130u << 20;
  std::size_t statements_max = 10'000;  ///< prepared, of one connection
  std::size_t portals_max = 1'000;      ///< open, of one connection
  /// Texts and parameters of both, of one connection.
  std::size_t kept_bytes_max = 272u << 20;
  /// What a client has not taken: over it, nothing more is asked of its session.
  std::size_t unsent_bytes_max = 1u << 20;
  Duration login_patience = 60s;  ///< from the first byte until it is known who it is
};

}  // namespace coterie::door::postgres
