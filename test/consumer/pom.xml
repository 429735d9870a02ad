<?xml version="1.0" encoding="UTF-8"?>
<!-- The jar of Kafka Streams for StreamsMember.java, in the version of the tests' Java client. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>mandate.test</groupId>
    <artifactId>kafka</artifactId>
    <version>1</version>
    <relativePath>../../tools/brokers/pom.xml</relativePath>
  </parent>
  <artifactId>streams</artifactId>
  <packaging>pom</packaging>
  <properties>
    <artifact>org.apache.kafka:kafka-streams:${kafka.version}</artifact>
    <outputDirectory>${project.basedir}/../../build/streams</outputDirectory>
  </properties>
</project>
