"""The examples of the pages for developers, on a single node."""

from lib import s3
from lib.case import case, main
from pages import block
from reader import Reader

page = case(needs=(), seconds=300)
ORDER = '{"type": "record", "name": "Order", "namespace": "com.acme", "fields": [%s]}'
ID = '{"name": "id", "type": "int"}'


@page
def readme():
    with Reader("../README.md") as reader:
        reader.make_run()
        reader.shell("ln -s bin build")
        reader.types("topic create hello", "world")


@page
def clients():
    with Reader("clients.md") as reader:
        reader.make_run()
        reader.write("order.avsc", ORDER % (ID + ', {"name": "price", "type": "double"}'))
        reader.types("topic create orders", "world")
        reader.types("schema register", '"valueSchemaId":1')
        reader.types("kcat -b", "some-key some value")


@page
def settings_alerts_and_validation():
    with Reader("settings.md") as reader:
        reader.make_run(*block("alerts.md", "alertmanagers=").replace("//alertmanager:9093", "//127.0.0.1:8080").split())
        reader.shell("ottla topic create orders")
        reader.types("config describe broker", "log.retention.ms")
        reader.shell(block("alerts.md", "alert set NodeDown"), "GroupBehind")
        reader.shell(block("alerts.md", "alert silence all"), "new disk")
        reader.shell(block("validation.md", "value.validation=schema"))
        reader.shell(block("history.md", "api/history"))


@page
def find():
    with Reader("find.md") as reader:
        reader.make_run()
        reader.write("key.avsc", ORDER % ID)
        reader.shell("""ottla topic create orders; ottla schema register orders-key key.avsc
                        echo '{"total": 101, "country": "NO"}' | ottla produce orders --key 4711 --header trace-id=7f3a
                        echo found | ottla produce orders --key '{"id": 4711}' --key-schema latest""")
        reader.types("--history", '"country": "NO"')
        reader.types("--key-schema", "found")


@page
def rest():
    with Reader("rest.md") as reader:
        reader.make_run()
        reader.types("v3/clusters |", '"error_code":200')
        reader.shell("ottla topic delete orders --force")
        reader.types("localhost:8080/topics/orders", '"offset":0')
        reader.types("consumers/billing", '"price":0.1')
        reader.types("messages?from=start", "price")


@page
def schemas():
    with Reader("schemas.md") as reader:
        reader.make_run()
        reader.types("schemas/ids/1", "string")

        reader.write("order.avsc", ORDER % '{"name": "card", "type": "string"}')
        reader.shell("""curl -X DELETE localhost:8080/subjects/orders-value
                        for subject in orders-value com.acme.Order; do ottla schema register $subject order.avsc; done""")
        reader.types("tagsToAdd")
        reader.shell("ottla schema get orders-value", "PII")
        reader.types("/associations", "4711")


@page
def sql():
    with Reader("sql.md") as reader:
        reader.make_run()
        reader.types("ottla produce orders", "12.5")
        reader.types("psql -h", "12.5")
        reader.shell(block("continuous-queries.md", "topic create per_minute"), "revenue")


@page
def collect():
    with Reader("collect.md") as reader:
        reader.make_run("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
        reader.types("--once", "the first line")
        reader.types("acl add collect")


@page
def connectors():
    with Reader("connectors.md") as reader:
        reader.types("mkdir -p", "hello", ends=False)


@page
def connectors_for_files():
    with Reader("connectors/files.md") as reader:
        reader.types("mkdir -p", "hello", ends=False)


@page
def converters():
    with Reader("connectors/converters.md") as reader:
        reader.types("mkdir -p", '"subject":"lines-value"')


@page
def settings_of_connectors():
    with Reader("connectors.md") as reader:
        reader.shell("mkdir -p /etc/ottla/connect")
        reader.make_run(*reader.example("group.id=").split(), *reader.example("config.providers=").split())
        reader.shell("curl --retry 9 --retry-all-errors 127.0.0.1:8080/connectors", "[]")


def start_two_clusters(reader):
    for host in "h1", "h2":
        reader.serve(f"--override listeners=PLAINTEXT://{host}:9092", host)
    reader.shell("ottla topic create orders -b h1:9092; echo copied | ottla produce orders -b h1:9092")


@page
def links():
    with Reader("links.md") as reader:
        start_two_clusters(reader)
        reader.shell(reader.example("link promote dr").rpartition("ottla link failover")[0])  # one or the other
        reader.shell("ottla consume orders -e -b h2:9092", "copied")


@page
def backup():
    with Reader("backup.md") as reader, s3.S3Mock() as store:
        start_two_clusters(reader)
        reader.variables |= s3.environment(store.url)
        reader.shell(reader.example("backup create").replace("//backups", f"//{s3.BUCKET}"))
        reader.shell("ottla consume orders -e -b h2:9092", "copied")


@page
def tiered_storage():
    with Reader("tiered-storage.md") as reader, s3.S3Mock() as store:
        reader.variables |= s3.environment(store.url)
        reader.make_run(*reader.example("storage.url=").replace("my-bucket", s3.BUCKET).split())
        reader.types("remote.storage.enable=true", "local.retention.ms")


if __name__ == "__main__":
    main()
