#pragma once

/// Adds to the 64-bit counter of a preloaded library, which is in the file $SHIM_COUNTERS/PID.
__attribute__((visibility("hidden"))) void Count(unsigned long amount);
