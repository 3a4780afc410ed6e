#include "client/s3_protocol.h"

#include <gtest/gtest.h>

#include <string>

namespace coterie::cli {
namespace {

S3Document DocumentWithKey(const std::string& key) {
  return S3Document("<List><Key>" + key + "</Key></List>");
}

// Stores differ in how they escape the names in a listing.
TEST(S3, CharacterReferencesAreResolvedOnce) {
  EXPECT_EQ(DocumentWithKey("a&#39;b&#x27;&apos;&amp;lt;&#38;gt;&#9;").Text("Key"),
            "a'b''&lt;&gt;\t");
  EXPECT_EQ(DocumentWithKey("&#252;&#x20AC;&#x1F600;").Text("Key"), "\u00fc\u20ac\U0001F600");
}

TEST(S3, KeysKeepTheirBlanksAndStrayAmpersands) {
  for (const char* key : {" ", " a ", "a\r\nb", "&;&#;&#x;&x"})
    EXPECT_EQ(DocumentWithKey(key).Text("Key"), key);
}

TEST(S3, AReferenceToNoCharacterIsMalformed) {
  for (const char* key : {"a&#0;b", "a&#x00;b", "&#x110000;", "&#4294967296;"})
    EXPECT_FALSE(DocumentWithKey(key).well_formed()) << key;
}

TEST(S3, EveryTruncatedDocumentIsMalformed) {
  const std::string xml = " \n<?xml version=\"1.0\"?>\n <List xmlns=\"a\"><Key>k</Key></List>";
  EXPECT_TRUE(S3Document(xml).well_formed());
  for (std::size_t size = 0; size < xml.size(); ++size)
    EXPECT_FALSE(S3Document(xml.substr(0, size)).well_formed()) << size;
}

TEST(S3, TheSignatureCoversTheHostAndAllHeaders) {
  net::HttpRequest http{.method = "PUT",
                        .path = "/bucket/key",
                        .query = EncodeS3Query({{"uploadId", "a/b"}, {"partNumber", "1"}}),
                        .headers = {{"if-match", "tag"}},
                        .body = "bytes"};
  EXPECT_EQ(http.query, "partNumber=1&uploadId=a%2Fb");
  SignS3Request(http, "store", 1'700'000'000, {"id", "secret", "region", "s3"});
  http.headers.emplace_back("host", "store");
  const security::AwsRequest sent{http.method, http.path, http.query, http.headers, http.body};
  const auto signature = security::ReadAwsSignature(sent).value_or(security::AwsSignature());
  EXPECT_EQ(signature.signed_headers, "host;if-match;x-amz-content-sha256;x-amz-date");
  EXPECT_TRUE(security::IsSigned(sent, signature, "secret"));
}

}  // namespace
}  // namespace coterie::cli
