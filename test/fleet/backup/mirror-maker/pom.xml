<?xml version="1.0" encoding="UTF-8"?>
<!-- `mvn dependency:copy-dependencies` puts MirrorMaker 2 into build/mirror-maker, in the default version of the brokers. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>mandate.test</groupId>
    <artifactId>kafka</artifactId>
    <version>1</version>
    <relativePath>../../../../tools/brokers/pom.xml</relativePath>
  </parent>
  <artifactId>mirror-maker</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-mirror</artifactId>
      <version>${kafka.version}</version>
    </dependency>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>connect-runtime</artifactId>
      <version>${kafka.version}</version>
    </dependency>
  </dependencies>
  <build>
    <directory>../../../../build/mirror-maker/${kafka.version}</directory>
  </build>
</project>
