<?xml version="1.0" encoding="UTF-8"?>
<!-- `mvn dependency:unpack` puts Apicurio Registry into build/apicurio. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>mandate.test</groupId>
  <artifactId>apicurio</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <build>
    <directory>../../build/apicurio</directory>
    <plugins>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.8.1</version>
        <configuration>
          <artifact>io.apicurio:apicurio-registry-app:3.3.3:tar.gz:all</artifact>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
