<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 https://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <groupId>io.nexadb</groupId>
  <artifactId>nexadb-client</artifactId>
  <version>1.1.0</version>
  <name>NexaDB client</name>
  <description>The Java client for NexaDB, with blocking and CompletableFuture interfaces.</description>
  <licenses>
    <license>
      <name>MIT</name>
    </license>
  </licenses>

  <properties>
    <maven.compiler.release>17</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <nexadb.target>${project.basedir}/target</nexadb.target>
    <msgpack.version>0.9.12</msgpack.version>
    <!-- The maintained fork of org.lz4, with the same Java packages. -->
    <lz4.group>at.yawk.lz4</lz4.group>
    <lz4.version>1.14.1</lz4.version>
    <jackson.version>2.21.9</jackson.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>org.msgpack</groupId>
      <artifactId>msgpack-core</artifactId>
      <version>${msgpack.version}</version>
    </dependency>
    <!-- Only for compress=lz4. -->
    <dependency>
      <groupId>${lz4.group}</groupId>
      <artifactId>lz4-java</artifactId>
      <version>${lz4.version}</version>
      <optional>true</optional>
    </dependency>
    <dependency>
      <groupId>junit</groupId>
      <artifactId>junit</artifactId>
      <version>4.13.2</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>com.fasterxml.jackson.core</groupId>
      <artifactId>jackson-databind</artifactId>
      <version>${jackson.version}</version>
      <scope>test</scope>
    </dependency>
    <!-- The version that Debian has. The client recognizes its classes by name. -->
    <dependency>
      <groupId>org.mongodb</groupId>
      <artifactId>mongo-java-driver</artifactId>
      <version>3.6.3</version>
      <scope>test</scope>
      <exclusions>
        <exclusion>
          <groupId>*</groupId>
          <artifactId>*</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
  </dependencies>

  <build>
    <directory>${nexadb.target}</directory>
    <resources>
      <resource>
        <directory>${project.basedir}</directory>
        <includes>
          <include>LICENSE</include>
        </includes>
        <targetPath>META-INF</targetPath>
      </resource>
    </resources>
    <plugins>
      <plugin>
        <artifactId>maven-resources-plugin</artifactId>
        <version>3.3.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.10.1</version>
      </plugin>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <version>3.3.0</version>
        <configuration>
          <archive>
            <manifestEntries>
              <Automatic-Module-Name>io.nexadb</Automatic-Module-Name>
            </manifestEntries>
          </archive>
        </configuration>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <!-- Builds offline from Debian's /usr/share/maven-repo. Users of the jar get the versions above. -->
    <profile>
      <id>debian</id>
      <properties>
        <msgpack.version>debian</msgpack.version>
        <lz4.group>org.lz4</lz4.group>
        <lz4.version>debian</lz4.version>
        <jackson.version>2.x</jackson.version>
      </properties>
    </profile>
  </profiles>
</project>
