#pragma once

#include <cstddef>

#include "base/status.h"

namespace coterie::runtime {

/// How many descriptors are asked for at most: the kernel sizes tables by it.
inline constexpr std::size_t kDescriptorsWanted = 1u << 20;

/// Raises this process's soft limit of descriptors to the hard one. Answers what it is then.
std::size_t RaiseDescriptorsMax();
/// The soft limit that is in force.
std::size_t DescriptorsMaxNow();

/// How many bytes of memory this process may have: the machine's, or fewer by a limit on the
/// process or on its control group.
std::size_t MemoryMax();

/// Whether the system lets this process start `count` threads more. Error kNoThreads. For threads
/// of libraries that do not survive it when one cannot be started.
Status CheckThreads(int count);

/// Makes a failed allocation end the process with its error code and kCrashExitCode. It allocates
/// nothing, so it may run before the static constructors.
void ExitOnAllocationFailure();

/// For a process that serves: what would end it without a word ends it with one. Exceptions that
/// no adapter caught are told on stderr with their code
/// and hint, and the process ends at once with kCrashExitCode, as after a power cut. A file that
/// would grow over its limit is an error of its write (EFBIG), not SIGXFSZ.
void EndWithAWord();
inline constexpr int kCrashExitCode = 70;

/// For a process that encrypts its files: from now on neither a core dump nor the text that a
/// script logs can put its keys and users' data on a disk in plain text.
void MakeMemoryConfidential();
bool IsMemoryConfidential();

}  // namespace coterie::runtime
