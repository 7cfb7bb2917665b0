"""Tests with JUnit and Apache Kafka's client: the main job, the clock, three nodes, the log of a server under a failed test; and a program
without JUnit."""

import os

from lib.case import ROOT, case, check, equal, main, run
from project import LOGGED, MISSING, Project

POM = """
    <project xmlns="http://maven.apache.org/POM/4.0.0">
      <modelVersion>4.0.0</modelVersion>
      <groupId>example</groupId>
      <artifactId>shop</artifactId>
      <version>1</version>
      <properties>
        <maven.compiler.release>11</maven.compiler.release>
        <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
      </properties>
      <dependencies>
        <dependency><groupId>ottla</groupId><artifactId>ottla-junit</artifactId><version>VERSION</version><scope>test</scope></dependency>
        <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>4.3.1</version></dependency>
        <dependency>
          <groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter-engine</artifactId><version>5.11.4</version><scope>test</scope>
        </dependency>
      </dependencies>
      <build>
        <plugins>
          <plugin><artifactId>maven-resources-plugin</artifactId><version>3.3.1</version></plugin>
          <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.13.0</version></plugin>
          <plugin><artifactId>maven-surefire-plugin</artifactId><version>3.5.2</version></plugin>
        </plugins>
      </build>
    </project>
"""
CLIENT = """
    import java.time.Duration;
    import java.util.List;
    import java.util.Map;
    import org.apache.kafka.clients.admin.Admin;
    import org.apache.kafka.clients.admin.NewTopic;
    import org.apache.kafka.clients.consumer.ConsumerRecords;
    import org.apache.kafka.clients.consumer.KafkaConsumer;
    import org.apache.kafka.clients.producer.KafkaProducer;
    import org.apache.kafka.clients.producer.ProducerRecord;
    import org.apache.kafka.common.serialization.StringDeserializer;
    import org.apache.kafka.common.serialization.StringSerializer;

    final class Client {
        static void create(String bootstrap, String topic, int copies) throws Exception {
            try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
                NewTopic wanted = new NewTopic(topic, 1, (short) copies).configs(Map.of("retention.ms", "3600000"));
                admin.createTopics(List.of(wanted)).all().get();
            }
        }

        static void send(String bootstrap, String topic, String value) throws Exception {
            Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                producer.send(new ProducerRecord<>(topic, value)).get();
            }
        }

        /** The first value that a new group gets. */
        static String first(String bootstrap, String topic, String group) {
            Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", group, "auto.offset.reset", "earliest",
                "fetch.max.wait.ms", 10);
            try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(topic));
                ConsumerRecords<String, String> got = ConsumerRecords.empty();
                while (got.isEmpty()) got = consumer.poll(Duration.ofSeconds(1));
                return got.iterator().next().value();
            }
        }
    }
"""
TEST = """
    import static org.junit.jupiter.api.Assertions.assertEquals;

    import java.time.Duration;
    import java.util.Map;
    import org.junit.jupiter.api.Test;
    import org.junit.jupiter.api.extension.RegisterExtension;
    import ottla.OttlaKafka;

    class MainJobTest {
        @RegisterExtension
        static final OttlaKafka kafka = new OttlaKafka(1, Map.of("auto.create.topics.enable", false));

        @Test
        void mainJob() throws Exception {
            Client.create(kafka.bootstrap(), "orders", 1);
            Client.send(kafka.bootstrap(), "orders", "old");
            assertEquals("old", Client.first(kafka.bootstrap(), "orders", "shop"));
            kafka.advance(Duration.ofMinutes(61));
            Client.send(kafka.bootstrap(), "orders", "new");
            assertEquals("new", Client.first(kafka.bootstrap(), "orders", "other"));
            try (var subjects = java.net.URI.create(kafka.registry() + "/subjects").toURL().openStream()) {
                assertEquals("[]", new String(subjects.readAllBytes()));
            }
        }
    }
"""
CLUSTER = """
    import static org.junit.jupiter.api.Assertions.assertEquals;

    import org.junit.jupiter.api.Test;
    import org.junit.jupiter.api.extension.RegisterExtension;
    import ottla.OttlaKafka;

    class ClusterTest {
        @RegisterExtension
        final OttlaKafka kafka = new OttlaKafka(3);

        @Test
        void threeNodes() throws Exception {
            Client.create(kafka.bootstrap(), "t", 3);
            kafka.killNode(1);
            Client.send(kafka.bootstrap(), "t", "x");
            assertEquals("x", Client.first(kafka.bootstrap(), "t", "g"));
            kafka.startNode(1);
        }
    }
"""
FAILS = """
    import static org.junit.jupiter.api.Assertions.assertEquals;

    import org.junit.jupiter.api.Test;
    import org.junit.jupiter.api.extension.ExtendWith;
    import ottla.OttlaKafka;
    import ottla.OttlaServer;

    @ExtendWith(OttlaKafka.class)
    class FailsTest {
        @Test
        void parameter(OttlaServer kafka) {
            kafka.clear();
            assertEquals("", kafka.bootstrap());
        }
    }
"""
ALONE = """
    import ottla.OttlaServer;

    class Alone {
        public static void main(String[] arguments) {
            try (OttlaServer kafka = new OttlaServer().start()) {
                System.out.println(kafka.bootstrap());
            }
        }
    }
"""


def repository(folder: str) -> str:
    """A local repository of Maven that has what the user's has, and keeps what these tests install for itself."""
    own = os.path.expanduser("~/.m2/repository")
    os.makedirs(os.path.join(own, "org"), exist_ok=True)
    os.mkdir(folder)
    for name in os.listdir(own):
        if name != "ottla" and os.path.isdir(os.path.join(own, name)):
            os.symlink(os.path.join(own, name), os.path.join(folder, name))
    return folder


@case(needs=(), seconds=900)
def installs_and_tests() -> None:
    with Project("java") as project:
        maven = ["mvn", "-q", "-B", f"-Dmaven.repo.local={repository(os.path.join(project.folder, 'repository'))}"]
        project.env["MAVEN_OPTS"] = "-XX:TieredStopAtLevel=1"  # half the time for programs that live for seconds
        for name, text in (("Client", CLIENT), ("MainJobTest", TEST), ("ClusterTest", CLUSTER), ("FailsTest", FAILS)):
            project.write(f"src/test/java/{name}.java", text)
        jar = project.package("ottla-junit-VERSION.jar")
        project.write("pom.xml", POM.replace("VERSION", jar.rsplit("-", 1)[1].removesuffix(".jar")))
        project.do(*maven, "org.apache.maven.plugins:maven-install-plugin:3.1.3:install-file", f"-Dfile={jar}")
        printed = project.do(*maven, "test", "-Dmaven.test.failure.ignore")
        check("Tests run: 3, Failures: 1, Errors: 0, Skipped: 0" in printed and LOGGED in printed, printed)
        alone = ["java", "-cp", jar, project.write("Alone.java", ALONE)]
        check(project.do(*alone).startswith("127.0.0.1:"), "a program without JUnit")

        run(["git", "clone", "-q", "--depth", "1", f"file://{ROOT}", os.path.join(project.folder, "ottla")])
        project.do(*maven, "-f", "ottla/packages/java", "install", "-Dmaven.compiler.failOnWarning")
        alone[2] = "ottla/packages/java/target/classes"
        project.shows(MISSING, *alone)
        project.install_program()
        project.do(*maven, "test", "-Dtest=MainJobTest")
        equal(os.listdir(os.path.join(project.folder, "repository", "ottla")), ["ottla-junit"], "what is installed")


if __name__ == "__main__":
    main()
