// Stories of topics' contents, transactions, disabled actions, the incident card and the marks in charts (reader.js).
"use strict";
const { HOSTILE, check, drawn, go, judge, meanwhile, tell } = require("./reader.js");

const sees = (scope, text) => scope.getByText(text).filter({ visible: true }).first().waitFor();
const button = (scope, name, disabled) => scope.getByRole("button", { name, exact: true, disabled }).first();
const row = (scope, name) => scope.getByRole("row", { name }).first();

async function confirm(page, name) {
  await judge(page, `dialog ${name}`);
  await button(page.getByRole("dialog"), name).click();
  await page.locator("dialog").waitFor({ state: "detached" });
}

/** A disabled button gives its reason, and does nothing else. */
async function refuses(page, name, reason) {
  await button(page, name, true).press("Enter");
  await page.locator("#notes").getByText(reason).click();
  check(!(await page.locator("dialog").count()), `${name} has opened its dialog`);
}

tell({
  async topic(page, version) {
    await sees(page.getByRole("banner"), HOSTILE);
    await sees(page.getByRole("banner"), version);
    await go(page, "#/topics", "Topics");
    await row(page, /orders 1 1 10 .* \d+ B 3 d Avro v1/).waitFor();
    await row(page, /compacted none/).waitFor();
    await go(page, "#/topics/compacted", "compacted");
    await refuses(page, "Purge", "cleanup.policy");

    await go(page, "#/topics/orders/produce", "orders");
    await page.locator(".tabs [aria-current]").getByText("Produce").waitFor();
    await button(page, "Purge").click();
    await sees(page, "deletes up to 10 records");
    await sees(page, "readers (6)");
    await page.getByLabel("Type orders to confirm").fill("order");
    await page.keyboard.press("Enter");
    await sees(page, "nothing was deleted");
    await meanwhile("write");
    await page.getByLabel("Type orders to confirm").fill("orders");
    await confirm(page, "Purge");
    await sees(page.locator(".facts"), /^2$/);

    await button(page, "Validation").click();
    await page.getByRole("combobox", { name: "Keys" }).selectOption("id");
    await sees(page, "No schema was found under orders-key");
    await button(page, "Save").click(); // not without "I understand"
    await page.getByRole("combobox", { name: "Keys" }).selectOption("none");
    await page.getByRole("combobox", { name: "Values" }).selectOption("schema");
    await confirm(page, "Save");
    await sees(page, "validated");

    await page.goto(new URL("#/groups/readers?reset=1", page.url()).href);
    await page.getByRole("dialog", { name: "Reset offsets of readers" }).waitFor();
  },

  async notLoaded(page) {
    await page.route("**/ui/transactions.js", (route) => route.abort());
    await go(page, "#/transactions", "This screen could not be loaded");
    await page.unroute("**/ui/transactions.js");
    await button(page, "Reload").click();
    await sees(page, "No transaction is open");
  },

  async transactions(page) {
    await page.keyboard.press("t");
    await sees(page, "1 transaction hangs");
    await row(page, /^orders:0 producer \d+ ?hanging 1 7 /).waitFor();
    await row(page, `orders:0 ${HOSTILE} 2 6`).waitFor();
    await judge(page, "transactions");

    await button(page, "abort orders:0").click();
    await confirm(page, "Abort");
    await page.getByText("1 transaction hangs").waitFor({ state: "detached" });
    await button(page, `abort ${HOSTILE}`).click();
    await confirm(page, "Abort");
    await sees(page, "No transaction is open");
    await sees(page, "None was found");
  },

  async readOnly(page) {
    const actions = {
      topics: ["Create topic", "clone orders"],
      "topics/orders/partitions": ["Validation", "Clone", "Purge", "Delete", "Add partitions", "move partition 0"],
      "topics/orders/produce": ["Produce", "Import"],
      "topics/orders/configuration": ["change retention.ms"],
      "groups/readers": ["Reset offsets", "Delete"],
      transactions: ["abort open"],
      schemas: ["Register schema"],
      connectors: ["New connector"],
      nodes: ["Elect preferred leaders"],
      links: ["New link"],
      alerts: ["Add a silence"],
      "alerts/rules": ["Change NodeDown"],
      "security/acls": ["Add an ACL", "remove: User:bob may read topic orders"],
      "security/users": ["Add a user"],
      "security/quotas": ["Set quotas"],
    };
    for (const [view, names] of Object.entries(actions)) {
      await go(page, `#/${view}`, /./);
      for (const name of names) await refuses(page, name, "This console is read-only.");
    }
    await judge(page, "a read-only console");
  },

  async incident(page) {
    const card = page.getByRole("region", { name: "Health" });
    await card.getByText("still throttled").click();
    await button(card, "Remove the throttle").click();
    await confirm(page, "Remove");
    await card.getByText("still throttled").waitFor({ state: "detached" });

    await meanwhile("kill");
    await card.getByRole("heading", { level: 2, name: "Broker 2 is down" }).waitFor();
    await card.locator("summary", { hasText: /^a has 1 partition without a leader.*and 2 more like it/ }).click();
    await sees(card, /^c has 1 partition/);
    await sees(page.getByRole("region", { name: "Events in this time" }), "Broker 2 was fenced");
    await judge(page, "an incident");
  },

  async colour(page) {
    await sees(page, "3/3");
    await meanwhile("kill");
    await page.locator("#sign .bad").waitFor();
    await page.locator(".incident.bad").getByRole("heading", { level: 2, name: /^(Broker|Node) 2/ }).waitFor();
  },

  async quorum(page) {
    await sees(page, "3/3");
    await meanwhile("kill");
    await page.getByRole("region", { name: "Health" }).getByRole("heading", { level: 2, name: /controller|quorum/ }).waitFor();
    await sees(page, "1/3");
    await page.getByRole("link", { name: "– without a leader" }).waitFor();
    check((await page.getByRole("region", { name: "Brokers" }).locator(".good").count()) === 1, "a dead node is green");
    await judge(page, "a lost quorum");
  },

  /** The answers are fixed ones, so that every time is known. */
  async marks(page) {
    const start = Date.UTC(2026, 0, 5, 12), at = (minute) => start + minute * 60000;
    const once = (minute) => ({ first_ms: at(minute), last_ms: at(minute), count: 1 });
    const answers = {
      "history?*": { start, step: 60000, series: { lag_records: [5, 5, null, null] }, at_least: { lag_records: [null, null, 3, 0] }, allowed: true, nodes: [], topics: [] },
      events: [...[-9, 0, 0, 1].map((minute) => ({ group: HOSTILE, ...once(minute) })), { broker: 2, cause: "fenced", text: "broker 2 was fenced", ...once(2) }],
      "alerts/history?*": { alerts: [{ since: at(3), summary: "node 2 is down", labels: { node: "2" } }] },
    };
    for (const [path, json] of Object.entries(answers)) await page.route(`**/api/${path}`, (route) => route.fulfill({ json }));
    await page.reload();
    await page.getByRole("listitem").filter({ hasText: `Group ${HOSTILE} rebalanced` }).getByText("3 times").waitFor();

    const chart = page.getByRole("slider", { name: "Consumer lag" });
    for (const [kind, n] of [["rebalance", 2], ["down", 1], ["alert", 1]]) {
      await chart.locator(`.event.${kind}`).first().waitFor();
      check((await chart.locator(`.event.${kind}`).count()) === n, `the chart does not have ${n} marks of the kind ${kind}`);
    }
    for (const [key, text] of [["End", "no figure. Alert: node 2 is down"], ["ArrowLeft", "≥ 3. Broker 2 was fenced"]]) {
      await chart.press(key);
      const told = await chart.getAttribute("aria-valuetext");
      check(told.endsWith(text), told);
    }
    await judge(page, "marks");
  },

  async queue(page) {
    await go(page, "#/groups/workers", "workers");
    await sees(page, "Waiting for a retry");
    await sees(page, "1 failed record will be retried");
    for (const [name, figures] of [["Records written", /^jobs: .* highest (?!0\/s)/], [/^Backlog/, /Waiting for a retry: lowest 1,/]]) {
      await drawn(page, name, figures);
    }
    await page.getByRole("region", { name: "Dead letters" }).getByRole("row", { name: /jobs, partition 0, offset 1 1 Offset rejected by client. poison$/ }).waitFor();
    check(!(await page.getByText("of another group").count()), "the letter of another group is shown");
    await page.setViewportSize({ width: 1280, height: 1400 });
    await judge(page, "queue");

    await page.getByRole("link", { name: "Show all, or replay" }).click();
    await page.getByText(/^1 record; 2 read$/).waitFor();
    await page.getByText("Offset rejected by client.").click();
    await button(page, "Replay to jobs").click();
    await button(page, "Replay 1 record to jobs").click();
    await sees(page, "Wrote 1 of 1 record");
  },
});
