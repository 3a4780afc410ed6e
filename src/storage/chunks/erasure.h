#pragma once

#include <cstddef>
#include <span>
#include <string>

namespace coterie::chunks {

/// A stripe has `data` cells followed by its parity cells, all of one size. This computes the empty
/// ones among the first `wanted` from any `data` others, so it both encodes and decodes. One parity
/// cell is the XOR; more are a Reed-Solomon code with a Cauchy matrix, every square part of which
/// can be inverted. Requires: at least `data` cells are not empty.
void CompleteStripe(std::span<std::string> cells, std::size_t data, std::size_t wanted);

}  // namespace coterie::chunks
