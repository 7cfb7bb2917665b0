"""Tests with node:test and kafkajs: the main job, the clock, three nodes, the log of a server under a failed test, and the types."""

import json
import os

from lib.case import ROOT, case, main
from project import LOGGED, MISSING, Project

TEST = """
    import assert from 'node:assert/strict';
    import { after, test } from 'node:test';
    import kafkajs from 'kafkajs';
    import * as ottla from 'ottla';

    const HOUR = 3600000;
    const kafka = await ottla.start({ settings: { 'auto.create.topics.enable': false } });
    after(() => kafka.stop());

    function client(server) {
      return new kafkajs.Kafka({ brokers: server.bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING, retry: { initialRetryTime: 50 } });
    }

    async function create(server, topic, replicationFactor) {
      const admin = client(server).admin();
      await admin.connect();
      const configEntries = [{ name: 'retention.ms', value: String(HOUR) }];
      await admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor, configEntries }] });
      await admin.disconnect();
    }

    async function send(server, topic, value) {
      const producer = client(server).producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
      await producer.connect();
      await producer.send({ topic, messages: [{ value }] });
      await producer.disconnect();
    }

    // The first value that a new group gets.
    async function first(server, topic, groupId) {
      const consumer = client(server).consumer({ groupId });
      await consumer.connect();
      await consumer.subscribe({ topic, fromBeginning: true });
      const value = await new Promise((resolve, reject) => {
        consumer.run({ eachMessage: async ({ message }) => resolve(message.value.toString()) }).catch(reject);
      });
      await consumer.disconnect();
      return value;
    }

    test('main job, and time that moves', async () => {
      await create(kafka, 'orders', 1);
      await send(kafka, 'orders', 'old');
      assert.equal(await first(kafka, 'orders', 'shop'), 'old');
      await kafka.advance(HOUR + 1000);
      await send(kafka, 'orders', 'new');
      assert.equal(await first(kafka, 'orders', 'other'), 'new');
      assert.deepEqual(await (await fetch(`${await kafka.registry()}/subjects`)).json(), []);
    });
"""
CLUSTER = """
    test('three nodes', async () => {
      const cluster = await ottla.start({ nodes: 3 });
      await create(cluster, 't', 3);
      await cluster.killNode(1);
      await send(cluster, 't', 'x');
      assert.equal(await first(cluster, 't', 'g'), 'x');
      await cluster.startNode(1);
      await assert.rejects(cluster.startNode(1), /this node is running/);
      await cluster.stop();
    });
"""
FAILS = """
    import assert from 'node:assert/strict';
    import { test } from 'node:test';
    import * as ottla from 'ottla';

    test('fails and never stops its server', async () => {
      const kafka = await ottla.start();
      assert.equal(kafka.bootstrap, '');
    });
"""
TYPES = """
    import * as ottla from 'ottla';

    const kafka: ottla.Kafka = await ottla.start({ nodes: 3, settings: { 'message.max.bytes': 1000 } });
    const addresses: string[] = kafka.nodes.map((node) => node.bootstrap);
    const registry: string = await kafka.registry();
    await kafka.advance(1000);
    // @ts-expect-error: it is a number
    await kafka.advance('1000');
    await kafka.stop();
    export default addresses.concat(registry, kafka.log());
"""


def client() -> str:
    """The exact version that all tests use."""
    with open(os.path.join(ROOT, "tests", "clients", "kafkajs", "package.json"), encoding="utf-8") as f:
        return f"kafkajs@{json.load(f)['dependencies']['kafkajs']}"


@case(needs=(), seconds=900)
def installs_and_tests() -> None:
    with Project("node") as project:
        project.write("package.json", '{"private": true, "type": "module"}')
        project.do("npm", "install", "--silent", "--no-package-lock", project.package("ottla-VERSION.tgz"), client(), "typescript@5.9.3")
        project.do("node", "--test", project.write("all.test.js", TEST + CLUSTER))
        project.shows(LOGGED, "node", "--test", project.write("fails.test.js", FAILS))
        project.do("node_modules/.bin/tsc", "--noEmit", "--strict", "--target", "es2022", "--module", "node16", "--lib", "es2022",
                   project.write("types.ts", TYPES))  # fmt: skip
        project.do("npm", "install", "--silent", "--no-package-lock", f"git+file://{ROOT}")
        project.shows(MISSING, "node", "fails.test.js")
        project.install_program()
        project.do("node", "--test", project.write("main.test.js", TEST))


if __name__ == "__main__":
    main()
