// kafkajs's client of the registry, as cases.py describes. Arguments: the registry, the folder of order.proto.
"use strict";

const assert = require("node:assert");
const fs = require("node:fs");
const path = require("node:path");
const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry");

const [host, folder] = process.argv.slice(2);

// It reads a new subject's configuration, and sets it if there is none.
async function registerOwn(registry) {
  const schema = (fields) => ({ type: "AVRO", schema: JSON.stringify({ type: "record", name: "A", namespace: "own", fields }) });
  const first = schema([{ name: "a", type: "int" }]);
  const { id } = await registry.register(first, { compatibility: "FULL" });
  assert.strictEqual(await registry.getRegistryIdBySchema("own.A", first), id);
  assert.strictEqual((await registry.decode(await registry.encode(id, { a: 1 }))).a, 1);
  await assert.rejects(registry.register(schema([]), { compatibility: "FULL" }), /incompatible/);
}

async function main() {
  const registry = new SchemaRegistry({ host });
  await registerOwn(registry);
  for (const line of fs.readFileSync(0, "utf8").trim().split("\n")) {
    const [format, record] = line.split(" ");
    const order = await registry.decode(Buffer.from(record, "hex"));
    let id = await registry.getLatestSchemaId(`${format}-value`);
    if (format === "protobuf") {
      // The file's text must be taken for the descriptor that Python has registered.
      const schema = fs.readFileSync(path.join(folder, "order.proto"), "utf8");
      const references = [{ name: "customer.proto", subject: "customer.proto", version: 1 }];
      ({ id } = await registry.register({ type: "PROTOBUF", schema, references }, { subject: "protobuf-value" }));
    }
    const answer = (await registry.encode(id, { id: order.id + 1, customer: order.customer })).toString("hex");
    // This client leaves out Protobuf's message indexes, which all others need.
    console.log(format === "protobuf" ? `${answer.slice(0, 10)}00${answer.slice(10)}` : answer);
  }
}

main();
