#pragma once

// The client's side of S3's protocol: signed requests and XML responses. Callers send the requests,
// because backups must retry and `verify` must not.

#include <ctime>
#include <map>
#include <pugixml.hpp>
#include <string>
#include <string_view>

#include "net/http.h"
#include "security/aws_signature.h"

namespace coterie::cli {

/// The query string, without '?'.
std::string EncodeS3Query(const std::map<std::string, std::string>& parameters);
/// Adds the headers with the body's hash, the date and the signature. The signature covers `host`,
/// which the caller sends as the Host header.
void SignS3Request(net::HttpRequest& request, const std::string& host, std::time_t now,
                   const security::AwsKey& key);

/// A response body. Of one that is not well-formed, it has the elements before the fault.
class S3Document {
 public:
  explicit S3Document(std::string_view xml);

  bool well_formed() const { return well_formed_; }
  /// Valid as long as the document.
  pugi::xml_node root() const { return document_.document_element(); }
  /// The text of the first element with that name at any depth, or "".
  std::string Text(std::string_view name) const;

 private:
  pugi::xml_document document_;
  bool well_formed_ = false;
};

}  // namespace coterie::cli
