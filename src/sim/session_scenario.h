#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace coterie::sim {

/// Five whole processes with a keyspace of three replicas, R = W = 1. One client of one node writes
/// and reads while replicas are held back for moments and links between them are cut. Tells each
/// read that showed less than the same client had written or was shown before.
std::vector<std::string> RunSession(std::uint64_t seed);

/// A node forwards to the replica that responded last, so a read rarely reaches one that lacks the
/// session's write. Here each write stays at its replica, which then stalls during the read.
std::vector<std::string> RunReadAtLaggingReplica(std::uint64_t seed);

/// The same cluster; one node stops for long. Tells which commands of the client of another were
/// not answered within three seconds.
std::vector<std::string> RunSilentNode(std::uint64_t seed);

/// The same cluster; one node stops, and goes on when the client has been told of its writes that
/// their outcome is unknown, and has written anew. Tells which keys do not show the newer value.
std::vector<std::string> RunLateWrites(std::uint64_t seed);

/// The same at R = W = 2, where the node stops after a write has arrived, while it reads the key
/// from another replica.
std::vector<std::string> RunWritesThatWait(std::uint64_t seed);

/// As RunLateWrites, where all nodes lost their power, and one takes long to start.
std::vector<std::string> RunSlowStart(std::uint64_t seed);

}  // namespace coterie::sim
