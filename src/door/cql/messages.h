#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cql/session.h"
#include "cql/topology.h"
#include "door/cql/framing.h"

// The bodies of requests and responses. Decoding is total, and its errors are kProtocol.
namespace coterie::door::cql {

/// QUERY, EXECUTE or BATCH.
struct DecodedRequest {
  ::coterie::cql::Request request;
  bool skip_metadata = false;
  std::optional<std::string>
      columns_id;  ///< of the result that the client expects; since version 5
};
CqlResult<DecodedRequest> DecodeRequest(const Envelope& envelope, std::uint8_t version);

struct DecodedPrepare {
  std::string text;
  std::optional<std::string> keyspace;
};
CqlResult<DecodedPrepare> DecodePrepare(const Envelope& envelope, std::uint8_t version);
/// The value of a key of the request's custom payload; empty: it has none.
std::string CustomPayloadOf(const Envelope& envelope, std::string_view key);
CqlResult<std::map<std::string, std::string>> DecodeStartup(const Envelope& envelope);
CqlResult<std::vector<std::string>> DecodeRegister(const Envelope& envelope);
/// The user and the password of SASL PLAIN. Also kAuthentication.
CqlResult<std::pair<std::string, std::string>> DecodeCredentials(const Envelope& envelope);

// The caller sets the stream of each.
Envelope EncodeError(const CqlError& error, std::uint8_t version);
Envelope EncodeResult(const ::coterie::cql::Response& response, const DecodedRequest& request);
Envelope EncodePrepared(const ::coterie::cql::Prepared& prepared, std::uint8_t version);
Envelope EncodeSupported();

inline constexpr std::string_view kSchemaEvent = "SCHEMA_CHANGE";
inline constexpr std::string_view kStatusEvent = "STATUS_CHANGE";
inline constexpr std::string_view kTopologyEvent = "TOPOLOGY_CHANGE";
Envelope EncodeEvent(const ::coterie::cql::SchemaChange& change);
Envelope EncodeEvent(std::string_view type, std::string_view change,
                     const ::coterie::cql::Endpoint& node);

}  // namespace coterie::door::cql
