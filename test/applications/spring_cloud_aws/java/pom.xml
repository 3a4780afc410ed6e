<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>coterie.test</groupId><artifactId>spring-cloud-aws</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>io.awspring.cloud</groupId><artifactId>spring-cloud-aws-starter-sqs</artifactId><version>3.4.0</version></dependency>
  </dependencies>
</project>
