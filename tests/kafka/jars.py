"""The jars of Apache Kafka's integration tests, from Maven, and the adapter compiled against them. Both are kept beside the reference."""

import fcntl
import glob
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "reference"))
import reference  # noqa: E402

QUICK = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]

# The artifacts whose tests run, by release. The tests of the clients and of Streams could not be had for the newest.
TESTED = {
    reference.VERSION: ["kafka_2.13", "kafka-server", "kafka-tools"],
    reference.PREVIOUS: ["kafka-clients-integration-tests", "kafka-streams-integration-tests"],
}
OF_STREAMS = "org.apache.kafka.streams."  # these tests run whole applications, and some methods take many minutes
KAFKA = ["kafka_2.13", "kafka-tools", "kafka-streams", "kafka-streams-test-utils", "kafka-test-common-runtime", "kafka-test-common-internal-api"]
TEST_HELPERS = ["kafka-clients", "kafka-server-common", "kafka-metadata", "kafka-server"]
MORE_TEST_HELPERS = ["kafka_2.13", "kafka-group-coordinator", "kafka-tools", "kafka-streams"]
MORE_FIXTURES = ["kafka-group-coordinator", "kafka-streams", "kafka-storage", "kafka-storage-api"]
LIBRARIES = [
    "org.junit.jupiter:junit-jupiter:5.14.5",
    "org.junit.platform:junit-platform-launcher:1.14.5",
    "org.mockito:mockito-junit-jupiter:5.20.0",
    "junit:junit:4.13.2",
    "org.hamcrest:hamcrest:3.0",
    "org.bouncycastle:bcpkix-jdk18on:1.84",
    "org.apache.logging.log4j:log4j-core:2.25.4",
    "org.apache.logging.log4j:log4j-slf4j-impl:2.25.4",
]
# For the KDC in the tests of SASL, which are all of the newest release.
KDC = ["org.apache.directory.api:api-all:1.0.2"] + [
    f"org.apache.directory.server:apacheds-{part}:2.0.0-M24"
    for part in ("core-api", "interceptor-kerberos", "protocol-shared", "protocol-kerberos", "protocol-ldap", "ldif-partition",
                 "mavibot-partition", "jdbm-partition")
]
DUPLICATES = "api-ldap-schema-data,bcprov-jdk15on,xml-apis"


def artifacts(release):
    """GROUP:ARTIFACT:VERSION[:CLASSIFIER]"""
    tests = dict.fromkeys(TEST_HELPERS + MORE_TEST_HELPERS + TESTED[release])
    wanted = [f"org.apache.kafka:{name}:{release}" for name in KAFKA] + [f"org.apache.kafka:{name}:{release}:test" for name in tests] + LIBRARIES
    if release == reference.VERSION:
        wanted += [f"org.apache.kafka:{name}:{release}:test-fixtures" for name in TEST_HELPERS + MORE_FIXTURES] + KDC
    else:
        wanted.append(f"org.apache.kafka:kafka-streams-scala_2.13:{release}")
    return wanted


def pom(release):
    def dependency(artifact, more=""):
        parts = zip(("groupId", "artifactId", "version", "classifier"), artifact.split(":"), strict=False)
        return "<dependency>" + "".join(f"<{tag}>{value}</{tag}>" for tag, value in parts) + more + "</dependency>"

    junit = dependency("org.junit:junit-bom:5.14.5", "<type>pom</type><scope>import</scope>")
    return (
        "<project><modelVersion>4.0.0</modelVersion><groupId>ottla.tests</groupId><artifactId>suite</artifactId><version>1</version>"
        f"<dependencyManagement><dependencies>{junit}</dependencies></dependencyManagement>"
        f"<dependencies>{''.join(map(dependency, artifacts(release)))}</dependencies></project>"
    )


def call(*command):
    got = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if got.returncode:
        raise RuntimeError(f"{command[0]} has failed: {(got.stdout + got.stderr)[:3000]}")
    return got.stdout


def make_once(name, inputs, make):
    """A folder that make(folder) has filled. It is made again when the text `inputs` changes."""
    folder = os.path.join(reference.HOME, "suite", f"{name}-{hashlib.sha256(inputs.encode()).hexdigest()[:12]}")
    os.makedirs(os.path.dirname(folder), exist_ok=True)
    with open(folder + ".lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(folder):
            with tempfile.TemporaryDirectory(dir=os.path.dirname(folder)) as work:
                os.mkdir(f"{work}/made")
                make(f"{work}/made")
                os.rename(f"{work}/made", folder)
    return folder


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


class Release:
    """One release's tests, ready to run. `methods` has them as CLASS#METHOD. Raises reference.Unavailable."""

    def __init__(self, version):
        for program in ("java", "javac", "mvn"):
            if not shutil.which(program):
                raise reference.Unavailable(f"{program} is not installed")
        self.version = version
        self.libs = make_once(f"libs-{version}", pom(version) + DUPLICATES, self.fetch)
        self.jars = sorted(glob.glob(f"{self.libs}/*.jar"))

        self.sources = sorted(glob.glob(f"{HERE}/adapter/*.java"))
        self.adapter = make_once(f"adapter-{version}", self.libs + "".join(map(read, self.sources)), self.compile)
        catalog = make_once(f"catalog-{version}", self.libs + read(f"{HERE}/adapter/Catalog.java"), self.list_methods)
        self.methods = read(f"{catalog}/methods").split()

    def fetch(self, folder):
        with open(f"{folder}/pom.xml", "w", encoding="ascii") as out:
            out.write(pom(self.version))
        try:
            options = [f"-DoutputDirectory={folder}", f"-DexcludeArtifactIds={DUPLICATES}"]
            call("mvn", "-q", "-B", "-f", out.name, "dependency:copy-dependencies", *options)
        except RuntimeError as e:
            raise reference.Unavailable(f"cannot fetch the tests of Apache Kafka {self.version}: {e}"[:600]) from None

    def compile(self, folder):
        path = os.pathsep.join([f"{folder}/classes", *self.jars])
        warnings = ["-Xlint:all,-classfile,-path,-serial,-try", "-Werror"]
        call("javac", *(f"-J{option}" for option in QUICK), *warnings, "-proc:none", "-cp", path, "-d", f"{folder}/classes", *self.sources)
        call("java", *QUICK, "-cp", path, "ottla.suite.Rewrite", f"{folder}/rewritten")

    def list_methods(self, folder):
        path = os.pathsep.join([f"{self.adapter}/classes", *self.jars])
        tested = [f"{self.libs}/{name}-{self.version}-test.jar" for name in TESTED[self.version]]
        with open(f"{folder}/methods", "w", encoding="ascii") as out:
            out.write(call("java", *QUICK, "-cp", path, "ottla.suite.Catalog", *tested))

    def runner(self, server, temporary, logs):
        """The command line of adapter/Runner.java. server: the path of ottla, or "kafka"."""
        (mockito_agent,) = glob.glob(f"{self.libs}/byte-buddy-agent-*.jar")
        return [
            "java", *QUICK, "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", "-XX:-UsePerfData", "-Xmx1500m",
            "--add-exports=java.security.jgss/sun.security.krb5=ALL-UNNAMED",  # for the tests' KDC
            f"-javaagent:{mockito_agent}", f"-Djava.io.tmpdir={temporary}", f"-Dsuite.server={server}",
            f"-Dlog4j2.configurationFile={HERE}/adapter/log4j2.properties",
            "-cp", os.pathsep.join([f"{self.adapter}/rewritten", f"{self.adapter}/classes", *self.jars]), "ottla.suite.Runner", logs,
        ]
