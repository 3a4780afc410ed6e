#pragma once

#include <cstddef>
#include <string>

namespace coterie::runtime {

/// A World that is also this supplies the bytes of keys and nonces from its seed, so that a run can
/// be replayed. Only the simulated World is; a real process uses the system's entropy.
class SeededEntropy {
 public:
  virtual std::string SeededBytes(std::size_t count) = 0;

 protected:
  ~SeededEntropy() = default;
};

}  // namespace coterie::runtime
