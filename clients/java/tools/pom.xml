<?xml version="1.0" encoding="UTF-8"?>
<!-- Only names Checkstyle for test.sh, in the version that Debian 12 has. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.nexadb</groupId>
  <artifactId>nexadb-client-tools</artifactId>
  <version>0</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>com.puppycrawl.tools</groupId>
      <artifactId>checkstyle</artifactId>
      <version>8.36.1</version>
    </dependency>
  </dependencies>
</project>
