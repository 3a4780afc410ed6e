#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/status.h"
#include "base/time.h"
#include "client/demo_state.h"

namespace coterie::cli {

struct DemoOptions {
  int nodes = 3;
  std::optional<std::string> dir;  ///< nullopt: a temporary one
  std::string first_address;  ///< node i listens on the i-th from it; "": as before, or 127.0.0.1
  std::string executable;     ///< of the nodes; "" is this program
  bool tls = false;
  bool production_defaults = false;  ///< the keyspaces of `coterie start`, not the demo's own
  int sites = 0;  ///< failure domains s1, s2, ... that the nodes are dealt to, in order; 0: none
  int data_centers = 0;  ///< the same for data centers dc1, dc2, ...
  Duration delay{};      ///< the round trip time that is added between data centers
  bool end_with_parent = false;
  Duration ready_within = 30s;
  LogLevel log_level = LogLevel::kInfo;
};

/// Starts the nodes and answers when all of them are ready. On an error, which names the node and
/// what its log says, nothing is left running. Asks `interrupted` while it waits; true ends the
/// start with kCancelled. Errors: kInvalidArgument, kAddressInUse, kTimedOut, kStopped (a node
/// ended), kIo.
Result<DemoState> StartDemo(const DemoOptions& options, const std::function<bool()>& interrupted);

/// Of the first node.
std::string ConsoleUrl(const DemoState& state);

/// Stops every node, and removes a temporary directory.
Status StopDemo(const std::string& dir);

/// Starts the process of one node that has ended, and records it in `state` and its file.
Status RestartNode(DemoState& state, std::string_view name);

/// Starts one more node at the address after the last one ever used, which joins the cluster, and
/// answers when it serves; records it in `state` and its file. The demo is not locked meanwhile. A
/// node that ended by itself is forgotten. Errors: as StartDemo; unknown, and the node stays
/// recorded: kTimedOut (it runs on), kCancelled (it was stopped).
Result<DemoNode> AddDemoNode(DemoState& state, Duration ready_within,
                             const std::function<bool()>& interrupted);

/// Stops the process of a node that is no longer in the cluster, and forgets it; its data stays.
Status RetireDemoNode(const std::string& dir, std::string_view name);

/// Why a node exited while starting, under the error code that its log names, if any.
Error EndedError(const DemoNode& node);

/// What a node's log gives as its reason to end: its last line that names an error code, else its
/// last; without the outcome and the hint.
std::string LastWords(const std::string& log_path);

/// Commands that work against the demo, one per protocol, for people to copy.
std::string DemoBanner(const DemoState& state);

}  // namespace coterie::cli
