<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>coterie.test</groupId><artifactId>zipkin</artifactId><version>1</version>
  <dependencies>
    <dependency>
      <groupId>io.zipkin</groupId><artifactId>zipkin-server</artifactId><version>3.6.1</version><classifier>exec</classifier>
      <exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>
    </dependency>
  </dependencies>
</project>
