"""Files of properties are read as Apache Kafka reads them, and what their writers may not have meant gets a warning."""

import os
import random
import subprocess

from lib import wire
from lib.broker import ottla_binary
from lib.case import case, check, equal, main
from lib.starts import Site, kafka_reads, lines

FILES = 150
STATIC, BROKER = 4, 4  # a value's source, and the kind of resource, in DescribeConfigs
KEYS = ["sasl.kerberos.kinit.cmd", "sasl.kerberos.service.name", "ssl.secure.random.implementation"]  # any text is good for these
PIECES = ["=", ":", " ", "  ", "\t", "\f", "\\", "\\\\", "\\\n", "\\\r\n  ", "\n", "\r", "#", " #", "!", '"', "'", ",", "a", "b c", "\\t",
          "\\n", "\\ ", "\\=", "\\u0041", "\\u20ac", "\\ud83d\\ude00", "\xe9."]  # fmt: skip
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def random_text(dice):
    def noise(most):
        return "".join(dice.choices(PIECES, k=dice.randint(0, most)))

    entries = [
        noise(dice.choice([0, 0, 2])) + dice.choice([*KEYS, "x"]) + dice.choice(["=", " = ", ":", " ", "\t:", noise(2)]) + noise(6)
        for _ in range(dice.randint(1, 6))
    ]

    # A last line that has only a backslash gives Java an empty key without a value, which ottla does not imitate. So a key ends the file.
    last = dice.choice(["y=z\n", "y=z", "y=z\\", "y=z\\\n", "y=\\u12"])
    return "".join(entry + dice.choice(["\n", "\r\n", "\r"]) for entry in entries) + last


def described(address):
    """{key: (its value, its text in the file)} of what the node's file sets. Values of unknown keys are hidden."""
    with wire.Connection(address) as connection:
        resource = {"resourceType": BROKER, "resourceName": "1", "configurationKeys": None}
        rows = connection.call("DescribeConfigs", 4, resources=[resource], includeSynonyms=True)["results"][0]["configs"]
    return {row["name"]: (row["value"], row["synonyms"][0]["value"]) for row in rows if row["configSource"] == STATIC}


@case(seconds=600, needs=())
def java_judges_random_files():
    site, seed = Site(), int(os.environ.get("SEED") or random.randrange(1 << 30))
    dice = random.Random(seed)
    texts = [(lines(site.settings) + random_text(dice)).encode("latin-1") for _ in range(FILES)]
    trimmed = "".join(map(chr, range(33)))  # by String.trim

    site.write(lines(site.settings))
    with site.server():
        usual = set(described(site.address))

    for text, javas in zip(texts, kafka_reads("properties", texts), strict=True):
        what = f"SEED={seed}: {text[len(lines(site.settings)):]!r}"
        site.write(text)
        site.reset()
        with site.server() as started:
            equal(started.status, int(javas is None), f"{what}: the status")
            if javas is None:
                continue
            ours = described(site.address)

        equal(set(ours) - usual, set(javas) - set(site.settings), f"{what}: the keys")
        for key in set(KEYS) & set(javas):
            equal(ours[key], (javas[key].strip(trimmed), javas[key]), f"{what}: {key}")


def stderr_of(*words, name=None, stdin=b""):
    """The command must succeed. name: one of Kafka's tools, under which the program is started."""
    got = subprocess.run([name or "ottla", *map(str, words)], executable=ottla_binary(), input=stdin, capture_output=True, timeout=60,
                         check=False)  # fmt: skip
    equal(got.returncode, 0, f"the status of {name or ''} {words}, which says {got.stderr}")
    return got.stderr.decode()


@case(needs=())
def spaces_end_the_lines_of_a_clients_file():
    site = Site()
    login = {"sasl.enabled.mechanisms": "PLAIN", "listener.name.secure.plain.sasl.jaas.config": f'{MODULE} user_a="b" user_c="d ";'}
    site.write(lines(site.secured("SASL_PLAINTEXT") | login))
    file = site.folder / "client.properties"
    file.write_text(f"security.protocol=SASL_PLAINTEXT \nsasl.mechanism = PLAIN\t\r\nsasl.jaas.config={MODULE} username=a password=b; \nacks=all \n")

    with site.server():
        stderr_of("topic", "create", "t", "-b", site.spare, "--config-file", file)
        stderr_of("produce", "t", "-b", site.spare, "--config-file", file, stdin=b"one\n")
        stderr_of("topic", "list", "-b", site.spare, "--config-file", file, "-X", "sasl.mechanism=PLAIN ")
        stderr_of("--list", "--bootstrap-server", site.spare, "--command-config", file, name="kafka-topics.sh")
        stderr_of("--topic", "t", "--bootstrap-server", site.spare, "--command-config", file, name="kafka-console-producer.sh", stdin=b"two\n")

        # librdkafka's key, which Kafka does not have.
        file.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=c\nsasl.password=d \n")
        stderr_of("topic", "list", "-b", site.spare, "--config-file", file)


@case(needs=())
def traps_are_named_without_their_values():
    site = Site()
    traps = "ssl.key.password=secret # the old one\nssl.keystore.password='secret' \n"
    traps += "ssl.truststore.password=secret\nssl.truststore.password=secret2\n"
    meant = f'ssl.keystore.key=a#b \\# c\nssl.keystore.certificate.chain=\\"a"\nsasl.jaas.config={MODULE} password="a #b";\n'
    site.write(traps + meant + lines(site.settings))

    with site.server() as started:
        for said in (
            started.said,
            stderr_of("storage", "info", "-c", site.file),
            stderr_of("topic", "list", "-b", site.address, "--config-file", site.file),
            stderr_of("--list", "--bootstrap-server", site.address, "--command-config", site.file, name="kafka-topics.sh"),
        ):
            warnings = [line.partition("server.properties:")[2] for line in said.splitlines() if "server.properties:" in line]
            wanted = ["1: ssl.key.password has a #", "2: ssl.keystore.password has quotes", "4: ssl.truststore.password is also set in line 3"]
            check(len(warnings) == len(wanted) and all(map(str.startswith, warnings, wanted)), said)
            check("secret" not in said, said)


if __name__ == "__main__":
    main()
