<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- Aiven's plug-in for tiered storage, which the reference loads in tests/copies. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>ottla.tests</groupId>
  <artifactId>tiered-plugin</artifactId>
  <version>1.0.0</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>io.aiven</groupId><artifactId>tiered-storage-for-apache-kafka-core</artifactId><version>1.0.0</version></dependency>
  </dependencies>
</project>
