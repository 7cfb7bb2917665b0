<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- The oldest Apache Kafka that a link can copy. Its own ZooKeeper, 3.4, finds no host on Java 14 or later. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>ottla.tests</groupId>
  <artifactId>old-kafka</artifactId>
  <version>2.1.1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.12</artifactId><version>2.1.1</version></dependency>
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.5.10</version></dependency>
  </dependencies>
</project>
