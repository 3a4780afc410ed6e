#pragma once

#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "mesh/xds/resource.h"

namespace coterie::xds {

/// Translates one stream of incremental (delta) xDS for a Subscriber, which decides what is sent
/// and when. A response then has only the clusters and listeners that have changed.
class DeltaTranslator {
 public:
  /// One request or more, to be handled in order. Error kInvalidArgument.
  Result<std::vector<DiscoveryRequest>> Translate(const DeltaDiscoveryRequest& request);
  DeltaDiscoveryResponse Translate(DiscoveryResponse response);

 private:
  struct State {
    bool requested = false;
    std::set<std::string> names;
    std::map<std::string, std::string> hashes;  // of what the client has; "": it is not known
    std::vector<std::string> removed;           // by the last response
  };
  static Result<std::string> Resume(const DeltaDiscoveryRequest& request, Type type, State& state);

  std::array<State, kTypes.size()> types_;
};

}  // namespace coterie::xds
