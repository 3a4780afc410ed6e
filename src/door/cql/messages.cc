#include "door/cql/messages.h"

#include <algorithm>
#include <utility>

#include "base/utf8.h"
#include "cql/system_tables.h"

namespace coterie::door::cql {
namespace {

using namespace ::coterie::cql;

enum QueryFlag : std::uint32_t {
  kHasValues = 0x01,
  kSkipMetadata = 0x02,
  kHasPageSize = 0x04,
  kHasPagingState = 0x08,
  kHasSerialConsistency = 0x10,
  kHasTimestamp = 0x20,
  kHasNames = 0x40,
  kHasKeyspace = 0x80,
  kHasNow = 0x100,
};
enum MetadataFlag : std::int32_t {
  kGlobalTable = 1,
  kHasMorePages = 2,
  kNoMetadata = 4,
  kMetadataChanged = 8
};

constexpr std::int32_t kUnsetLength = -2;
constexpr std::int32_t kPreparedResult = 4;
constexpr std::size_t kMessageBytesMax = 4096;
/// Of all statements of a batch. A value takes ten times more memory than its four bytes.
constexpr std::size_t kValuesMax = 1'000'000;

std::unexpected<CqlError> Malformed() {
  return Refuse(Code::kProtocol, "The body of the message is malformed");
}

/// What follows the custom payload.
BodyReader BodyOf(const Envelope& envelope) {
  BodyReader in(envelope.body);
  for (int count = (envelope.flags & kPayloadFlag) != 0 ? in.Short() : 0; count > 0 && in.ok();
       --count) {
    in.String();
    in.Bytes();
  }
  return in;
}

Consistency ReadConsistency(BodyReader& in) {
  const auto level = static_cast<Consistency>(in.Short());
  if (level > Consistency::kLocalOne) in.Fail();
  return level;
}

void ReadValues(BodyReader& in, bool named, Statement& statement) {
  const std::size_t count = in.Short();
  statement.bindings.values.reserve(std::min<std::size_t>(count, 64));
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    if (named) statement.names.push_back(in.String());
    const std::int32_t length = in.Int();
    if (length < kUnsetLength) in.Fail();
    statement.bindings.values.push_back(in.BytesOf(length));
    statement.bindings.unset.push_back(length == kUnsetLength);
  }
}

void ReadOptions(BodyReader& in, std::uint8_t version, DecodedRequest& decoded) {
  QueryOptions& options = decoded.request.options;
  options.consistency = ReadConsistency(in);
  const std::uint32_t flags = version >= 5 ? static_cast<std::uint32_t>(in.Int()) : in.Byte();
  if ((flags & (kHasValues | kHasNames)) != 0 && decoded.request.batch) return in.Fail();
  if ((flags & kHasValues) != 0)
    ReadValues(in, (flags & kHasNames) != 0, decoded.request.statements.front());
  decoded.skip_metadata = (flags & kSkipMetadata) != 0;
  if ((flags & kHasPageSize) != 0) options.page_size = in.Int();
  if ((flags & kHasPagingState) != 0) options.paging_state = in.Bytes();
  if ((flags & kHasSerialConsistency) != 0) options.serial_consistency = ReadConsistency(in);
  if ((flags & kHasTimestamp) != 0) options.timestamp = in.Long();
  if (options.timestamp == INT64_MIN) in.Fail();
  if ((flags & kHasKeyspace) != 0) options.keyspace = in.String();
  if ((flags & kHasNow) != 0) options.now_s = static_cast<std::uint32_t>(in.Int());
}

void AppendType(std::string& out, const Type& type) {
  const bool by_class = type.id == TypeId::kVector || type.lexical_uuid;
  AppendShort(out, by_class ? 0 : static_cast<std::size_t>(type.id));
  if (by_class) return AppendString(out, ClassOf(type));
  if (type.id == TypeId::kUser) {
    AppendString(out, type.keyspace);
    AppendString(out, type.name);
  }
  if (type.has_fields()) AppendShort(out, type.parts.size());
  for (std::size_t i = 0; i < type.parts.size(); ++i) {
    if (type.id == TypeId::kUser) AppendString(out, type.fields[i]);
    AppendType(out, type.parts[i]);
  }
}

bool AreOfOneTable(const ColumnSpecs& columns) {
  return !columns.empty() && std::ranges::all_of(columns, [&](const ColumnSpec& column) {
    return column.keyspace == columns.front().keyspace && column.table == columns.front().table;
  });
}

void AppendColumns(std::string& out, const ColumnSpecs& columns) {
  const bool global = AreOfOneTable(columns);
  for (const ColumnSpec& column : columns) {
    if (!global || &column == columns.data()) {
      AppendString(out, column.keyspace);
      AppendString(out, column.table);
    }
    AppendString(out, column.name);
    AppendType(out, column.type);
  }
}

void AppendChange(std::string& out, const SchemaChange& change) {
  AppendString(out, change.change);
  AppendString(out, change.target);
  AppendString(out, change.keyspace);
  if (!change.name.empty()) AppendString(out, change.name);
}

void AppendRows(std::string& out, const Response& response, const DecodedRequest& decoded) {
  const Prepared* const prepared =
      decoded.request.batch ? nullptr : decoded.request.statements.front().prepared.get();
  // The columns of a conditional statement's result vary, so they are always sent.
  const bool known =
      prepared != nullptr && !prepared->id.empty() && prepared->columns == response.columns;
  const bool changed = known && decoded.columns_id && decoded.columns_id != prepared->columns_id;
  const bool skips = known && !changed && decoded.skip_metadata;
  AppendInt(out, (skips                              ? kNoMetadata
                  : AreOfOneTable(*response.columns) ? kGlobalTable
                                                     : 0) |
                     (response.paging_state ? kHasMorePages : 0) |
                     (changed ? kMetadataChanged : 0));
  AppendInt(out, std::ssize(*response.columns));
  if (response.paging_state) AppendBytes(out, response.paging_state);
  if (changed) AppendString(out, prepared->columns_id);
  if (!skips) AppendColumns(out, *response.columns);
  AppendInt(out, std::ssize(response.rows));
  for (const Values& row : response.rows) {
    for (const Value& value : row) AppendBytes(out, value);
  }
}

void AppendStrings(std::string& out, const std::vector<std::string>& texts) {
  AppendShort(out, texts.size());
  for (const std::string& text : texts) AppendString(out, text);
}

}  // namespace

CqlResult<DecodedRequest> DecodeRequest(const Envelope& envelope, std::uint8_t version) {
  BodyReader in = BodyOf(envelope);
  DecodedRequest decoded;
  Request& request = decoded.request;
  if (envelope.opcode == Opcode::kBatch) {
    request.batch = static_cast<ast::BatchType>(in.Byte());
    if (request.batch > ast::BatchType::kCounter) in.Fail();
    std::size_t values = 0;
    for (int count = in.Short(); count > 0 && in.ok(); --count) {
      Statement& statement = request.statements.emplace_back();
      const std::uint8_t kind = in.Byte();
      if (kind > 1) in.Fail();
      statement.is_prepared = kind == 1;
      statement.text = statement.is_prepared ? in.String() : in.LongString();
      ReadValues(in, false, statement);
      values += statement.bindings.values.size();
      if (values > kValuesMax) return Invalid("A batch may have at most {} values", kValuesMax);
    }
  } else {
    Statement& statement = request.statements.emplace_back();
    statement.is_prepared = envelope.opcode == Opcode::kExecute;
    statement.text = statement.is_prepared ? in.String() : in.LongString();
    if (statement.is_prepared && version >= 5) decoded.columns_id = in.String();
  }
  ReadOptions(in, version, decoded);
  if (!in.ok()) return Malformed();
  return decoded;
}

std::string CustomPayloadOf(const Envelope& envelope, std::string_view key) {
  if ((envelope.flags & kPayloadFlag) == 0) return "";
  BodyReader in(envelope.body);
  for (int count = in.Short(); count > 0 && in.ok(); --count) {
    const std::string name = in.String();
    const Value value = in.Bytes();
    if (name == key) return value.value_or("");
  }
  return "";
}

CqlResult<DecodedPrepare> DecodePrepare(const Envelope& envelope, std::uint8_t version) {
  BodyReader in = BodyOf(envelope);
  DecodedPrepare prepare{.text = in.LongString()};
  if (version >= 5 && (in.Int() & 1) != 0) prepare.keyspace = in.String();
  if (!in.ok()) return Malformed();
  return prepare;
}

CqlResult<std::map<std::string, std::string>> DecodeStartup(const Envelope& envelope) {
  BodyReader in = BodyOf(envelope);
  std::map<std::string, std::string> options;
  for (int count = in.Short(); count > 0 && in.ok(); --count) {
    std::string& value = options[in.String()];
    value = in.String();
  }
  if (!in.ok()) return Malformed();
  return options;
}

CqlResult<std::vector<std::string>> DecodeRegister(const Envelope& envelope) {
  BodyReader in = BodyOf(envelope);
  std::vector<std::string> types;
  for (int count = in.Short(); count > 0 && in.ok(); --count) {
    const std::string& type = types.emplace_back(in.String());
    if (type != kSchemaEvent && type != kStatusEvent && type != kTopologyEvent) in.Fail();
  }
  if (!in.ok()) return Malformed();
  return types;
}

CqlResult<std::pair<std::string, std::string>> DecodeCredentials(const Envelope& envelope) {
  BodyReader in = BodyOf(envelope);
  const std::string token = in.Bytes().value_or("");
  if (!in.ok()) return Malformed();
  const std::size_t user = token.find('\0');
  const std::size_t password = token.find('\0', user + 1);
  if (password == std::string::npos)
    return Refuse(Code::kAuthentication, "Expected a user name and a password");
  return std::pair(token.substr(user + 1, password - user - 1), token.substr(password + 1));
}

Envelope EncodeError(const CqlError& error, std::uint8_t version) {
  Envelope envelope{.opcode = Opcode::kError};
  std::string& out = envelope.body;
  AppendInt(out, static_cast<std::int32_t>(error.code));
  AppendString(out, utf8::Repaired(error.message, kMessageBytesMax));
  const bool timed_out = error.code == Code::kWriteTimeout || error.code == Code::kReadTimeout;
  if (timed_out || error.code == Code::kUnavailable) {
    AppendShort(out, static_cast<std::size_t>(error.consistency));
    AppendInt(out, timed_out ? error.alive : error.required);
    AppendInt(out, timed_out ? error.required : error.alive);
  }
  if (error.code == Code::kReadTimeout) out.push_back(0);  // no data has arrived
  if (error.code == Code::kAlreadyExists || error.code == Code::kFunctionFailure)
    AppendString(out, error.keyspace);
  if (error.code == Code::kWriteTimeout || error.code == Code::kAlreadyExists ||
      error.code == Code::kUnprepared || error.code == Code::kFunctionFailure) {
    AppendString(out, error.subject);
  }
  // The argument types of a function, or the contentions of a transaction.
  if (error.code == Code::kFunctionFailure ||
      (error.code == Code::kWriteTimeout && error.subject == "CAS" && version >= 5)) {
    AppendShort(out, 0);
  }
  return envelope;
}

Envelope EncodeResult(const Response& response, const DecodedRequest& request) {
  Envelope envelope{.opcode = Opcode::kResult};
  std::string& out = envelope.body;
  if (!response.warnings.empty()) {
    envelope.flags = kWarningsFlag;
    AppendStrings(out, response.warnings);
  }
  AppendInt(out, static_cast<std::int32_t>(response.kind));
  if (response.kind == Response::Kind::kRows) AppendRows(out, response, request);
  if (response.kind == Response::Kind::kSetKeyspace) AppendString(out, response.change.keyspace);
  if (response.kind == Response::Kind::kSchemaChange) AppendChange(out, response.change);
  return envelope;
}

Envelope EncodePrepared(const Prepared& prepared, std::uint8_t version) {
  Envelope envelope{.opcode = Opcode::kResult};
  std::string& out = envelope.body;
  AppendInt(out, kPreparedResult);
  AppendString(out, prepared.id);
  if (version >= 5) AppendString(out, prepared.columns_id);
  AppendInt(out, AreOfOneTable(prepared.variables) ? kGlobalTable : 0);
  AppendInt(out, std::ssize(prepared.variables));
  AppendInt(out, std::ssize(prepared.partition_key));
  for (const std::uint16_t marker : prepared.partition_key) AppendShort(out, marker);
  AppendColumns(out, prepared.variables);
  AppendInt(out, prepared.columns == nullptr ? kNoMetadata : kGlobalTable);
  AppendInt(out, prepared.columns == nullptr ? 0 : std::ssize(*prepared.columns));
  if (prepared.columns != nullptr) AppendColumns(out, *prepared.columns);
  return envelope;
}

Envelope EncodeSupported() {
  Envelope envelope{.opcode = Opcode::kSupported};
  const std::map<std::string, std::vector<std::string>> options{
      {"COMPRESSION", {"snappy", "lz4"}},
      {"CQL_VERSION", {std::string(kCqlVersion)}},
      {"PROTOCOL_VERSIONS", {"4/v4", "5/v5"}}};
  AppendShort(envelope.body, options.size());
  for (const auto& [name, values] : options) {
    AppendString(envelope.body, name);
    AppendStrings(envelope.body, values);
  }
  return envelope;
}

Envelope EncodeEvent(const SchemaChange& change) {
  Envelope envelope{.stream = -1, .opcode = Opcode::kEvent};
  AppendString(envelope.body, kSchemaEvent);
  AppendChange(envelope.body, change);
  return envelope;
}

Envelope EncodeEvent(std::string_view type, std::string_view change, const Endpoint& node) {
  Envelope envelope{.stream = -1, .opcode = Opcode::kEvent};
  AppendString(envelope.body, type);
  AppendString(envelope.body, change);
  envelope.body.push_back(static_cast<char>(node.address.size()));
  envelope.body += node.address;
  AppendInt(envelope.body, node.port);
  return envelope;
}

}  // namespace coterie::door::cql
