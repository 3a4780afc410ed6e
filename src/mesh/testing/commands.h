#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include "mesh/draft.h"
#include "mesh/registration.h"

namespace coterie::mesh::testing {

/// Applies a command and commits it.
inline Result<Reply> Commit(Registry& registry, const Command& command) {
  std::optional<Draft> draft(std::in_place, registry);
  Result<Reply> reply = draft->Apply(command);
  const Changes changes = draft->changes();
  const std::uint64_t index = draft->index();
  draft.reset();
  registry.Commit(changes, index);
  return reply;
}

inline Command OnAgent() {
  Command command;
  command.mutable_host()->set_name("n1");
  command.mutable_host()->set_address("10.0.0.1");
  command.mutable_host()->set_agent(true);
  return command;
}

/// Requires: `json` is valid.
inline Command Registering(const std::string& json) {
  Command command = OnAgent();
  *command.mutable_registration() = ReadRegistration(*Field::Parse(json));
  return command;
}

inline Command Applying(const std::string& service, const std::string& json) {
  Command command;
  command.mutable_policy()->set_service(service);
  command.mutable_policy()->set_json(json);
  return command;
}

}  // namespace coterie::mesh::testing
