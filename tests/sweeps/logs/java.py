"""logback, log4j2 and java.util.logging, in one JVM for each worker (Loggers.java)."""

import functools
import hashlib
import os
import pathlib
import subprocess
import tempfile

from lib import bound
from lib.case import equal, run
from lib.conda import CACHE
from sweeps.logs.logger import ENCODINGS, Logger

POM, SOURCE = (pathlib.Path(__file__).with_name(name) for name in ("pom.xml", "Loggers.java"))


def build():
    """Fetches the libraries and compiles the driver, unless the cache has them. Returns the class path."""
    folder = os.path.join(CACHE, "loggers-" + hashlib.sha256(POM.read_bytes() + SOURCE.read_bytes()).hexdigest()[:12])
    if not os.path.exists(folder):
        os.makedirs(CACHE, exist_ok=True)
        built = tempfile.mkdtemp(dir=CACHE)
        run(["mvn", "-q", "-B", "-f", POM, "dependency:copy-dependencies", f"-DoutputDirectory={built}"], seconds=600)
        run(["javac", "-proc:none", "-cp", f"{built}/*", "-d", built, SOURCE], seconds=300)
        os.rename(built, folder)
    return f"{folder}:{folder}/*"


@functools.cache
def jvm():
    options = ["-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
    return bound.popen(["java", *options, "-cp", build(), "Loggers"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")


def command(*words):
    print(*words, sep="\t", file=jvm().stdin, flush=True)
    equal(jvm().stdout.readline(), "done\n", f"the JVM's answer to {words[0]}")


def patterns_for(archive, has_fixed_name):
    """archive: the library's pattern for the names of rotated files."""
    if not has_fixed_name:
        return ["**/app*", "**/*.log"] if archive.endswith(".log") else ["**/app*"]
    return ["app.log", "app.log", "app.log*", "*.log", "*", "**/*"]


class JavaLogger(Logger):
    days_skipped = 20  # so that most rotations by time reach another month

    def __init__(self, dice, folder):
        super().__init__(dice, folder)
        self.pick_encoding()
        self.charset = ENCODINGS[self.encoding]

    def log(self, lines):
        command("log", *lines)

    def pass_time(self):
        command("skip", self.days_skipped)

    def close(self):
        command("close")


class Logback(JavaLogger):
    ARCHIVES = {
        "spring-boot": "app.log.%d{yyyy-MM-dd}.%i",
        "daily": "app.%d.log",
        "daily-and-size": "app-%d.%i.log",
        "archive-folder": "archived/app-%d.%i.log",
        "month-folders": "%d{yyyy-MM,aux}/app.%d.log",
        "day-folders": "%d{yyyy/MM/dd}/app.log",
        "day-first": "app_%d{dd-MM-yyyy}.log",
        "window": "app.%i.log",
        "window-suffix": "app.log.%i",
    }

    def __init__(self, dice, folder):
        super().__init__(dice, folder)
        layout = dice.pick("layout", [*self.ARCHIVES, "spring-boot", "spring-boot", "one-file"])
        if layout == "one-file":
            self.patterns, self.rotates = ["app.log"], False
            appender, settings = "FileAppender", f"<file>{folder}/app.log</file><prudent>{dice.chance('prudent', 5)}</prudent>"
        else:
            appender, settings = "rolling.RollingFileAppender", self.rolling_settings(self.ARCHIVES[layout])

        command("open", "logback", self.write_configuration("logback.xml", f"""<configuration>
            <property scope="context" name="slow" value="{dice.chance("slow", 6)}"/>
            <appender name="file" class="ch.qos.logback.core.{appender}">
              {settings}<encoder><pattern>%m%n</pattern><charset>{self.charset}</charset></encoder>
            </appender>
            <root level="info"><appender-ref ref="file"/></root></configuration>"""))

    def rolling_settings(self, archive):
        compression = self.dice.pick("compression", ["", ".gz", ".gz", ".gz", ".zip", ".xz"] if "%d" in archive else ["", ".gz", ".zip"])
        has_fixed_name = "%d" not in archive or self.dice.chance("fixed-name", 8)
        self.patterns = patterns_for(archive, has_fixed_name)

        def element(tag, policy, body):
            return f'<{tag} class="ch.qos.logback.core.rolling.{policy}">{body}</{tag}>'

        file = f"<file>{self.folder}/app.log</file>" if has_fixed_name else ""
        names = f"<fileNamePattern>{self.folder}/{archive}{compression}</fileNamePattern>"
        size = f"<maxFileSize>{self.file_bytes()}</maxFileSize>"
        if "%i" not in archive:
            return file + element("rollingPolicy", "TimeBasedRollingPolicy", names)
        if "%d" in archive:
            return file + element("rollingPolicy", "SizeAndTimeBasedRollingPolicy", names + size)
        return (file + element("rollingPolicy", "FixedWindowRollingPolicy", names + "<maxIndex>20</maxIndex>")
                + element("triggeringPolicy", "SizeBasedTriggeringPolicy", size + "<checkIncrement>0</checkIncrement>"))


class Log4j2(JavaLogger):
    ARCHIVES = {
        "numbers": "app-%i.log",
        "numbers-suffix": "app.log.%i",
        "daily": "app.log.%d{yyyy-MM-dd}",
        "daily-and-size": "app-%d{yyyy-MM-dd}-%i.log",
        "month-folders": "%d{yyyy-MM}/app-%d{MM-dd-yyyy}-%i.log",
        "month-names": "archive/%d{yyyy-MMM}/app-%d{dd-MMMM-yyyy}-%i.log",
        "only-dates": "%d{yyyy-MM-dd}-%i.log",
    }

    def __init__(self, dice, folder):
        super().__init__(dice, folder)
        appender = dice.pick("appender", ["RollingFile", "RollingRandomAccessFile"] * 5 + ["File", "RandomAccessFile", "MemoryMappedFile"])
        self.patterns, self.rotates = ["app.log"], appender.startswith("Rolling")
        attributes, policies = self.rolling_settings() if self.rotates else (f'fileName="{folder}/app.log"', "")
        if appender == "MemoryMappedFile":
            attributes += f' regionLength="{dice.pick("region", [8 << 10, 32 << 20])}"'

        command("open", "log4j2", self.write_configuration("log4j2.xml", f"""<Configuration shutdownHook="disable">
            <Appenders><{appender} name="file" {attributes}>
              <PatternLayout pattern="%m%n" charset="{self.charset}"/>{policies}
            </{appender}></Appenders>
            <Loggers><Root level="info"><AppenderRef ref="file"/></Root></Loggers></Configuration>"""))

    def rolling_settings(self):
        layout = self.dice.pick("layout", list(self.ARCHIVES))
        archive = self.ARCHIVES[layout]
        compression = self.dice.pick("compression", ["", "", ".gz", ".gz", ".gz", ".zip", ".bz2", ".xz", ".zst", ".deflate"])
        has_fixed_name = layout != "daily-and-size" or self.dice.chance("fixed-name", 5)
        self.patterns = patterns_for(archive, has_fixed_name)

        by_time = "<TimeBasedTriggeringPolicy/>" if "%d" in archive else ""
        by_size = f'<SizeBasedTriggeringPolicy size="{self.file_bytes()}"/>' if "%i" in archive else ""
        attributes, policies = f'filePattern="{self.folder}/{archive}{compression}"', f"<Policies>{by_time}{by_size}</Policies>"
        if has_fixed_name:
            attributes += f' fileName="{self.folder}/app.log"'
            policies += f'<DefaultRolloverStrategy max="50" fileIndex="{self.dice.pick("index", ["max", "min", "nomax"])}"/>'
        else:
            self.days_skipped = 0  # it names its files by the real clock, and would overwrite them
        return attributes, policies


class JavaUtilLogging(JavaLogger):
    """The file that it writes has the number 0."""

    def __init__(self, dice, folder):
        super().__init__(dice, folder)
        names = dice.pick("layout", ["app.log.%g", "app.log.%g", "app%g.log", "app.%g.log", "app-%u-%g.log"])
        live = names.replace("%g", "0").replace("%u", "0")
        self.patterns = [live, live, "app*"]

        settings = {"pattern": self.path(names), "limit": self.file_bytes(), "count": 50, "encoding": self.charset,
                    "formatter": "java.util.logging.SimpleFormatter"}
        text = "".join(f"java.util.logging.FileHandler.{key}={value}\n" for key, value in settings.items())
        command("open", "jul", self.write_configuration("logging.properties", text + "java.util.logging.SimpleFormatter.format=%5$s%n\n"))
