#pragma once

#include <cstddef>

// The limits of an entry in Consul's key-value store, for every front end that writes one.
namespace coterie::mesh {

inline constexpr std::size_t kKeyBytesMax = 4096;
inline constexpr std::size_t kValueBytesMax = 512U << 10;

}  // namespace coterie::mesh
