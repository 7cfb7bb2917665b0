"""The commands and settings of docs/security.md. Each block of settings starts a node, and a client gets in with the block for clients."""

import re

from lib.case import case, check, main
from lib.certificates import Authority
from lib.identity import Provider
from lib.realm import REALM, Realm
from pages import text_of
from reader import Reader

page = case(needs=(), seconds=300)
NODE = "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=h1:9093\nlog.dirs=/srv/a\n"
LIST_TOPICS = "ottla topic list --config-file client.properties -b h1:"


def start_node(reader, *examples):
    """With the settings for TLS, and those of the examples after them. Every secret is `secret`."""
    etc = reader.write("etc/ottla/h1.pem", "", "h1").parent
    Authority(str(etc)).sign("/CN=h1", [reader.localize("IP:h1")], to=str(etc / "h1.pem"))
    reader.write("server.properties", "".join((NODE, reader.example("listeners=SECURE"), *examples)).replace("…", "secret"), "h1")

    users = " ".join(f"--add-scram 'SCRAM-SHA-512=[name={name},password=secret]'" for name in ("node", "alice"))
    reader.shell(f"ottla storage format -c server.properties -t MkU3OEVBNTcwNTJENDM2Qk --standalone {users}", host="h1")
    reader.serve("server.properties", "h1")


def log_in(reader, *settings):
    """From the test's own host, with the files of h1."""
    reader.write("client.properties", "".join((reader.example("security.protocol=SASL_SSL\n"), *settings)).replace("…", "secret"), "h1")
    reader.shell("ottla topic list --config-file */client.properties -b h1:9092")


@page
def quick_start_and_acls():
    with Reader("security.md") as reader:
        said = reader.types("ottla secure h1", host="h1")
        cluster_id = re.search(r"-t (\S+)", said)[1]

        # There is no package here, so neither its user nor its service. Each host has its own /etc/ottla.
        steps = reader.example("install -o root").replace("-o root -g ottla", "").replace("runuser -u ottla --", "")
        for host in "h1", "h2", "h3":
            copy, format_storage, _ = steps.replace("security/h1", f"../*/security/{host}").replace(" ID ", f" {cluster_id} ").splitlines()
            reader.shell(f"mkdir -p /etc/ottla; {copy}", host=host)
            file = reader.folder / host / "etc/ottla/server.properties"
            file.write_text(file.read_text().replace(str(reader.folder / "h1"), str(reader.folder / host)))
            reader.shell(format_storage, host=host)
            reader.serve("/etc/ottla/server.properties", host, waits=False)

        reader.variables |= {"OTTLA_BOOTSTRAP": reader.localize("h1:9092"), "OTTLA_CONFIG": "security/clients/admin.properties"}
        reader.shell("ottla cluster health --wait 100", host="h1")
        reader.shell(f"echo her-password | ({reader.example('ottla user add alice')})", host="h1")
        reader.types("--deny app", host="h1")

        table = text_of("security.md").partition("| `ottla acl` |")[2].partition("\n\n")[0]
        rows = re.findall(r"^\| `([^`]+)`", table, re.M)
        check(len(rows) > 5, f"the table of ACLs has {len(rows)} rows")
        reader.shell("\n".join(f"ottla acl {row}" for row in rows), host="h1")


@page
def tls():
    with Reader("security.md") as reader:
        start_node(reader)
        reader.write("client.properties", reader.example("security.protocol=SSL\n"), "h1")
        reader.shell(LIST_TOPICS + "9094", host="h1")
        reader.types("kcat -b h1:9094", "1 brokers", host="h1")


@page
def scram_and_delegation_tokens():
    with Reader("security.md") as reader:
        start_node(reader, reader.example("listeners=CLIENTS"), reader.example("token.secret.key"))
        log_in(reader)

        reader.shell('"$OTTLA" install-kafka-names bin')
        token_id, hmac = re.search(r"^(\S{22}) +(\S{80,})", reader.types("kafka-delegation-tokens", host="h1"), re.M).groups()
        login = reader.example("tokenauth=").replace("TOKENID", token_id).replace("HMAC", hmac)
        with open(reader.folder / "h1/client.properties", "a", encoding="ascii") as file:
            file.write(login)
        reader.shell(LIST_TOPICS + "9092", host="h1")


@page
def oauth():
    with Reader("security.md") as reader:
        provider = Provider(str(reader.folder), first="ES256")
        reader.write("etc/ottla/token", provider.token("first", iss="https://id.example.com"), "h1", localize=False)
        reader.write("etc/ottla/keys.json", text_of(provider.publish("first")), "h1", localize=False)

        settings = reader.example("jwks.endpoint.url=").replace("https://id.example.com/keys", "file:/etc/ottla/keys.json")
        start_node(reader, reader.example("listeners=CLIENTS"), settings)
        log_in(reader, reader.example("token.endpoint.url="))


@page
def kerberos():
    with Reader("security.md") as reader, Realm(str(reader.folder), reader.localize("kafka/h1")) as realm:
        reader.variables["KRB5_CONFIG"] = realm.config
        reader.shell("mkdir -p /etc/ottla; cp ../keytab /etc/ottla/h1.keytab", host="h1")
        start_node(reader, reader.example("listeners=CLIENTS"), reader.example("Krb5LoginModule").replace("EXAMPLE.COM", REALM))
        module = reader.example("Krb5LoginModule").replace("EXAMPLE.COM", REALM).partition(".gssapi.")[2]
        log_in(reader, "sasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n", module)


if __name__ == "__main__":
    main()
