#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "coterie/control.pb.h"

namespace coterie::node {

/// The limits of one batch, which is applied without a pause. A larger command goes alone.
inline constexpr std::size_t kBatchCommandsMax = 1000;
inline constexpr std::size_t kBatchBytesMax = 256u << 10;

/// Encodes `commands`, in their order, as few entries of the control log. A batch skips the
/// commands that are refused and succeeds anyway, so the proposer learns their effects from the
/// map. An entry with one command fails if that is refused.
std::vector<std::string> EncodeBatches(std::vector<control::Command> commands);

}  // namespace coterie::node
