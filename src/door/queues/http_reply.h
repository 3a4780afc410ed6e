#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "json/writer.h"
#include "net/http.h"

namespace coterie::door::queues {

net::HttpResponse JsonReply(const json::Object& body);
/// {"message":..}, with the status that says the same.
net::HttpResponse Refuse(const Error& error);
net::HttpResponse Refuse(ErrorCode code, std::string message);
net::HttpResponse WrongMethod(std::string allowed);

/// The value of `name` in "a=1&b=x%20y", decoded; nullopt: it is not there.
std::optional<std::string> Parameter(std::string_view query, std::string_view name);
/// A decimal number; nullopt: it is none.
std::optional<std::uint64_t> Number(std::string_view text);

}  // namespace coterie::door::queues
