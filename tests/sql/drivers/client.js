// What users of node-postgres do. ../drivers_cases.py has the tables, and explains the arguments.
"use strict";

process.env.TZ = "UTC"; // the driver reads dates and timestamps without a zone as local times

const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { Readable } = require("node:stream");
const { text } = require("node:stream/consumers");
const { pipeline } = require("node:stream/promises");
const { Client, Pool } = require("pg");
const copy = require("pg-copy-streams");
const Cursor = require("pg-cursor");

const ADDRESS = { host: "127.0.0.1", port: Number(process.argv[2]), user: "ottla", database: "ottla" };
const ENDLESS = "select pg_sleep(1000)";
const NOON = new Date("2024-02-29T12:00:00.250Z");

async function column(client, query, values) {
  return (await client.query({ text: query, values, rowMode: "array" })).rows.flat();
}

async function types(client) {
  const row = {
    flag: true, small: -5, large: "9223372036854775807", single: 0.1, wide: -2.5, word: "é'", raw: Buffer.from([0, 255]),
    price: "-12.50", id: "123e4567-e89b-12d3-a456-426614174000", born: new Date("2024-02-29"), clock: "01:00:00.000001",
    seen: NOON, wall: NOON, list: ["a"],
  };
  const names = Object.keys(row);
  const values = Object.values({ ...row, list: JSON.stringify(row.list) });
  const inserted = await client.query(`insert into typed (${names}) values (${names.map((_, i) => `$${i + 1}`)})`, values);
  assert.equal(inserted.rowCount, 1);
  assert.deepEqual((await client.query(`select ${names} from typed`)).rows, [row]);

  // It decodes binary values as UTF-8 first, so only those without high bytes stay whole.
  const binary = await client.query({ text: "select flag, -small as n from typed where flag = $1", values: [true], binary: true });
  assert.deepEqual([binary.fields[0].format, binary.rows], ["binary", [{ flag: true, n: 5 }]]);
}

async function parameters(client) {
  assert.deepEqual(await column(client, "select id::int from orders where id = any($1) order by 1 limit $2", [[9, 5, 3], 2]), [3, 5]);
  assert.deepEqual(await column(client, "select id::int from orders where address @> $1 and id < 20", [{ zip: 1002, city: "city 2" }]), [2]);
  const [interval, list] = await column(client, "select $1::interval, array[$2, null]", ["1 day 2 hours", "a b"]);
  assert.deepEqual([interval.toISOString(), list], ["P0Y0M1DT2H0M0S", ["a b", null]]);

  for (const id of [0, 1]) {
    const { rows } = await client.query({ name: "country", text: "select country from orders where id = $1", values: [id] });
    assert.deepEqual(rows, [{ country: ["NO", "JP"][id] }]);
  }
  assert.deepEqual((await client.query("select 1 as n; select 2 as n")).map((result) => result.rows[0].n), [1, 2]);
}

async function cursors(client) {
  const cursor = client.query(new Cursor("select id::int from orders where id >= $1 order by id", [10]));
  assert.deepEqual(await cursor.read(2), [{ id: 10 }, { id: 11 }]);
  assert.deepEqual(await cursor.read(1), [{ id: 12 }]);
  await cursor.close();
}

async function copies(client) {
  await pipeline(Readable.from(['10,"a', ',b"\n11,\n']), client.query(copy.from("copy events (n, name) from stdin csv")));
  const out = client.query(copy.to("copy (select n, name from events where n >= 10 order by n) to stdout"));
  assert.equal(await text(out), "10\ta,b\n11\t\\N\n");
}

async function transactions(client) {
  await client.query("begin");
  await client.query("insert into events (n) values ($1)", [20]);
  await client.query("savepoint s");
  await client.query("insert into events (n) values ($1)", [21]);
  await assert.rejects(client.query("select nothing from orders"), { code: "42703", position: "8" });
  await client.query("rollback to savepoint s");
  await client.query("commit");
  assert.deepEqual(await column(client, "select n from events where n >= 20"), ["20"]);
}

async function pools() {
  const pool = new Pool({ ...ADDRESS, max: 2, statement_timeout: 500, idle_in_transaction_session_timeout: 60000 });
  await Promise.all([1, 2, 3].map(() => assert.rejects(pool.query(ENDLESS), { code: "57014" })));
  await pool.end();
}

async function login(authority) {
  const settings = { ...ADDRESS, user: "alice", ssl: { host: ADDRESS.host, ca: readFileSync(authority) } };
  const client = new Client({ ...settings, password: "secret" });
  await client.connect();
  console.log(...(await column(client, "select current_user")));
  await client.end();
  await assert.rejects(new Client({ ...settings, password: "wrong" }).connect(), { code: "28P01" });
}

async function main() {
  if (process.argv[3]) return login(process.argv[3]);

  const client = new Client(ADDRESS);
  await client.connect();
  for (const story of [types, parameters, cursors, copies, transactions, pools]) await story(client);
  await client.end();
  console.log("done");
}

main();
