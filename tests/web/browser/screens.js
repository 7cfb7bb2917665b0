// Stories of the overview, topics, nodes, moves and security (reader.js). All but `looks` use the keyboard alone.
"use strict";
const fs = require("node:fs");
const { HOSTILE, check, go, judge, meanwhile, reach, tell } = require("./reader.js");

/** What a reader does with a keyboard. While a dialog is open, only that is in reach. */
function hands(page) {
  const scope = async () => ((await page.locator("dialog[open]").count()) ? page.getByRole("dialog") : page);
  const press = async (locator, key) => {
    await reach(page, locator.first());
    await page.keyboard.press(key);
  };
  const button = async (name) => press((await scope()).getByRole("button", { name, exact: true }), "Enter");
  return {
    button,
    link: (name) => press(page.getByRole("link", { name, exact: true }), "Enter"),
    tick: async (name) => press((await scope()).getByRole("checkbox", { name }), "Space"),
    /** Types into a field, or chooses from a list by typing. */
    async type(label, text) {
      const at = await scope();
      const field = at.getByLabel(label, { exact: true }).or(at.getByRole("combobox", { name: label, exact: true })).first();
      await reach(page, field);
      if (await field.evaluate((e) => e.tagName === "SELECT")) return page.keyboard.type(text);
      await page.keyboard.press("Control+A");
      await page.keyboard.insertText(text);
    },
    /** Presses the dialog's button, and waits until the dialog has closed. */
    async confirm(name) {
      await judge(page, `dialog ${await page.getByRole("dialog").getAttribute("aria-label")}`.slice(0, 60));
      await button(name);
      await page.locator("dialog").waitFor({ state: "detached" });
    },
    sees: (text) => page.getByText(text).filter({ visible: true }).first().waitFor(),
    row: (text) => page.getByRole("row").filter({ hasText: text }),
  };
}

const loaded = (page) => page.waitForFunction(() => !document.querySelector(".busy"));

const VIEWS = [
  ["#/", "Cluster"], ["#/topics", "Topics"], ["#/transactions", "Transactions"],
  ...["messages", "write", "partitions", "groups", "configuration", "acls"].map((tab) => [`#/topics/orders/${tab}`, "orders"]),
  ["#/groups", "Consumer groups"], ["#/groups/readers", "readers"], ["#/nodes", "Nodes"], ["#/nodes/1", "Broker 1"], ["#/nodes/1/configuration?q=log.retention", "Broker 1"],
  ["#/moves", "Reassignments"], ...["acls", "check", "users", "quotas"].map((tab) => [`#/security/${tab}`, "Security"]),
];

// Other stories judge the looks of these.
const ALL_VIEWS = [...VIEWS, ...["history", "why"].flatMap((tab) => [[`#/topics/orders/${tab}`, "orders"], [`#/nodes/1/${tab}`, "Broker 1"]]), ["#/security/refusals", "Security"]];

const SERVICE_VIEWS = ["schemas", "connectors", "sql", "clients", "links", "backups", "alerts", "alerts/rules", "alerts/history", "audit"];

async function logInAsBob(page) {
  const { button, sees, type } = hands(page);
  await type("Name", "bob");
  await type("Password", "b");
  await button("Log in");
  await sees("Log out");
}

tell({
  /** Opens every view, and those that are named, so that the case can see what that has left in the cluster. */
  async tour(page, ...named) {
    for (const hash of [...ALL_VIEWS.map(([view]) => view), ...[...SERVICE_VIEWS, ...named].map((view) => `#/${view}`)]) {
      await go(page, hash, /./);
      await loaded(page);
    }
  },

  /** The same as bob, who also looks at the columns of his topic. */
  async tourOfBob(page) {
    const { sees } = hands(page);
    await logInAsBob(page);
    await this.tour(page, "schemas/orders-value", "sql/running", "sql");
    await page.getByRole("button", { name: "Columns of orders" }).click();
    await sees("_offset");
  },

  /** Bob opens the views that have something to show without a right on the cluster. */
  async strollOfBob(page) {
    await logInAsBob(page);
    const ofCluster = /acls|moves|users|quotas|1\/configuration|connectors|clients|audit/;
    for (const hash of [...ALL_VIEWS.map(([view]) => view), ...SERVICE_VIEWS.map((view) => `#/${view}`), "#/schemas/orders-value", "#/sql/running"]) {
      if (ofCluster.test(hash)) continue;
      await go(page, hash, /./);
      await loaded(page);
    }
  },

  /** Every view, in both colours, on a phone and on a wall. */
  async looks(page) {
    for (const [hash, heading] of VIEWS) {
      await go(page, hash, heading);
      await loaded(page);
      check(!(await page.locator(".note.error, .incident.bad").count()), `${hash} shows an error`);
      for (const [width, colorScheme] of [[390, "dark"], [2560, "light"]]) {
        await page.setViewportSize({ width, height: 900 });
        await page.emulateMedia({ colorScheme });
        await judge(page, `${hash} (${width}, ${colorScheme})`);
      }
    }
  },

  /** The records begin in the upper half of a phone's screen, and all that is folded away for that can be reached. */
  async phone(page) {
    const { button, link, sees } = hands(page);
    await page.setViewportSize({ width: 375, height: 667 });
    await button("Menu");
    await judge(page, "the menu of a phone");
    await link("Topics");
    await page.getByRole("heading", { name: "Topics" }).waitFor();
    await link("orders");

    const { y } = await page.locator(".record").first().boundingBox();
    check(y < 667 / 2, `the first record is ${y} pixels down`);
    for (const [name, text] of [["Details", "Purge"], ["More", "Decoded CSV"]]) {
      await button(name);
      await sees(text);
    }
    await judge(page, "a topic on a phone, unfolded");
  },

  /** The life of a topic. */
  async topics(page) {
    const { button, confirm, link, row, sees, tick, type } = hands(page);
    await page.getByRole("heading", { name: /^Healthy$|of its disk left/ }).waitFor(); // other tests share the disk
    await page.keyboard.press("?");
    await confirm("Close");
    await page.keyboard.press("2");
    await sees("No topics yet");
    await button("Create topic");
    await type("Name", "typed");
    await type("Replication factor", "9");
    await button("Create");
    await page.getByRole("dialog").getByRole("alert").getByText(/replication factor/i).waitFor();
    await type("Replication factor", "1");
    await type("Partitions", "1");
    await type("Retention", "3d");
    await type("Cleanup policy", "compact and");
    for (const [line, complaint] of [["retention.ms", "needs the form key=value"], ["retention.ms=1d", "is set twice"]]) {
      await type("Other settings, one per line", line);
      await button("Create");
      await sees(complaint);
    }
    await type("Other settings, one per line", "min.insync.replicas=1");
    await confirm("Create");
    await sees("compacted, 3 d");

    await link("Produce");
    for (const label of ["Key", "Value"]) await type(label, HOSTILE);
    await type("Headers, one per line", `<b>=${HOSTILE}`);
    await button("Produce");
    await link("partition 0, offset 0");
    await reach(page, page.locator("summary").filter({ hasText: HOSTILE }));
    await page.keyboard.press("Enter");
    await sees(`<b>: ${HOSTILE}`);
    await judge(page, "an open record");

    await link("Partitions");
    await button("Add partitions");
    await sees("begin a new partition at its start");
    await confirm("Add");
    await page.getByRole("button", { name: "move partition 1" }).waitFor();

    await link("Configuration");
    await type("Search the configuration", "max.message.bytes");
    await button("change max.message.bytes");
    await type("Value", "7777");
    await confirm("Set");
    await row("7777").getByText("default: 1048588").waitFor();
    await button("Clone");
    await confirm("Create");
    await page.getByRole("heading", { name: "typed-copy 2 partitions" }).waitFor();
    await link("Configuration");
    await row("7777").waitFor();
    await button("change max.message.bytes");
    await tick("Back to the default");
    await confirm("Set");
    await row("7777").waitFor({ state: "detached" });

    await meanwhile("more");
    await link("Topics");
    await sees("4 topics");
    await page.keyboard.press("/");
    await page.keyboard.type("typed");
    await sees("2 topics");
    await tick("choose all that match");
    await button("Delete 2 topics");
    await type("Type delete to confirm", "delete");
    await confirm("Delete permanently");
    await sees("Deleted 2 topics");
    await sees("No topic matches");
    await go(page, "#/topics/other", "other");
    await button("Delete");
    await type("Type other to confirm", "other");
    await confirm("Delete permanently");
    await page.getByRole("heading", { name: "Topics 1 topic" }).waitFor();
    await go(page, "#/topics/other", "This does not exist");
  },

  /** Exports the topic `from` in both formats, and imports each file into the topic of the format's name. */
  async files(page) {
    const { button, sees, tick } = hands(page);
    const choose = (name, buffer) => page.getByLabel("File").setInputFiles({ name, buffer, mimeType: "text/plain" });
    for (const kind of ["csv", "json"]) {
      await go(page, "#/topics/from/messages?from=start&limit=5000", "from");
      await sees(/^1,012 records; [\d,]+ read$/);
      const [file] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: kind === "csv" ? "Raw CSV" : "JSON" }).press("Enter")]);
      const bytes = fs.readFileSync(await file.path());
      check(kind !== "csv" || !/(^|,)"[=+\-@]/m.test(bytes.toString()), "a cell is a formula");
      await go(page, `#/topics/${kind}/write`, kind);
      await choose("cut", bytes.subarray(0, bytes.indexOf("plain-500")));
      await sees("cut cannot be imported");
      await choose("whole", bytes);
      await sees("1,012 records, with 1 tombstone, will be written");
      await tick("partition");
      await tick("time");
      await button("Import");
      await sees("Imported 1,012 records");
    }
    await go(page, "#/topics/compacted/write", "compacted");
    await choose("own.csv", Buffer.from("key,value\na,1\n,2\nb,3\n"));
    await button("Import");
    await sees(/Record 2 was refused.* 2 were written/);
    await judge(page, "an import that fails");
  },

  /** Balances three brokers, empties one, and sees it die. */
  async moves(page) {
    const { button, confirm, link, row, sees, type } = hands(page);
    await link("Reassignments");
    await type("Replication factor", "4");
    await button("Preview");
    await sees("there are not enough brokers");
    await type("Replication factor", "1");
    await button("Preview");
    await sees("4 partitions will change");
    await page.reload();
    await page.getByRole("region", { name: "Brokers after the moves" }).getByText("6 → 2").first().waitFor();
    await judge(page, "a plan");
    await button("Start");
    await confirm("Start");
    await meanwhile("balanced");

    await link("Nodes");
    await button("Elect preferred leaders");
    await confirm("Elect");
    await sees(/\d+ leaders? elected/);
    await link("broker 3");
    await button("Start maintenance");
    await page.getByRole("checkbox", { name: /^Force/ }).check();
    await confirm("Start");
    await sees("running, in maintenance");
    await button("End maintenance");
    await page.getByRole("button", { name: "Start maintenance" }).waitFor();
    await link("Decommission");
    await sees("2 partitions will change");
    await button("Start");
    await confirm("Start");
    await sees("Broker 3 has no replicas left");
    await meanwhile("emptied");
    await link("its page");
    await button("Take replicas again");
    await page.getByRole("button", { name: "Take replicas again" }).waitFor({ state: "detached" });

    await link("Overview");
    await sees("3/3");
    await meanwhile("kill");
    await sees("2/3"); // without a key being pressed
    await row("down").waitFor();
    await judge(page, "a broker is down");

    for (const [partition, cancel, sure] of [[0, "cancel the move of t:0", "Cancel the move"], [1, "Cancel all", "Cancel the moves"]]) {
      await go(page, "#/topics/t/partitions", "t");
      await button(`move partition ${partition}`);
      await type("Brokers, the preferred leader first", "3");
      await confirm("Move");
      await sees("1 partition cannot continue until a broker is back");
      if (partition === 0) {
        await button("Throttle");
        await type("Throttle per broker, in MiB/s", "2");
        await confirm("Set");
        await sees("at most 2.0 MiB a second.");
        await judge(page, "a move that waits");
      }
      await button(cancel);
      await confirm(sure);
      await sees("Nothing is moving. Make a plan");
      await meanwhile("emptied");
    }

    await meanwhile("throttle");
    await page.keyboard.press("r");
    await sees("A throttle of 1.0 KiB a second is still set");
    await button("Remove it");
    await page.getByText("is still set").waitFor({ state: "detached" });

    await go(page, "#/nodes/3", "Broker 3");
    await button("Unregister");
    await confirm("Unregister");
    await sees("2 of 2 brokers running");

    await page.context().setOffline(true);
    await page.keyboard.press("r");
    await sees("This page is out of date");
    await judge(page, "the server is away");
    await page.context().setOffline(false);
    await page.keyboard.press("r");
    await page.locator("#stale").waitFor({ state: "hidden" });
  },

  /** A user with a hostile name gets a password, a right and a quota, and loses them. */
  async security(page) {
    const { button, confirm, link, row, sees, type } = hands(page);
    await link("Security");
    await button("Add an ACL");
    await type("Principal", `User:${HOSTILE}`);
    await type("Name", "orders*");
    await confirm("Add");
    await row(HOSTILE).getByText("prefix").waitFor();
    await link("Check access");
    await type("Principal", `User:${HOSTILE}`);
    await type("Name", "orders-eu");
    await button("Check");
    await sees("Yes: a rule allows it");
    await type("Operation", "w");
    await button("Check");
    await sees("No: no rule allows it");
    await page.reload();
    await sees(`ottla acl add '${HOSTILE}' write topic orders-eu`);
    await judge(page, "a check of access");
    await go(page, "#/topics/orders/acls", "orders");
    await button(`remove: User:${HOSTILE} may read topic orders*`);
    await confirm("Remove");
    await sees("No ACLs.");

    await go(page, "#/security/users", "Security");
    await button("Add a user");
    await type("Name", HOSTILE);
    await type("Password", "c");
    await confirm("Add");
    await button(`new password for ${HOSTILE}`);
    await type("Password", "d");
    await confirm("Set");
    await button(`delete ${HOSTILE}`);
    await confirm("Delete");
    await sees("keeps no passwords");

    await link("Quotas");
    await button("Set quotas");
    await type("Name", HOSTILE);
    await type("Bytes written per second", "1000000");
    await confirm("Set");
    await row(HOSTILE).getByText("1,000,000").waitFor();
    await button(`change the quotas of user ${HOSTILE}`);
    await type("Bytes written per second", "5");
    await confirm("Set");
    await row(HOSTILE).getByText("5", { exact: true }).waitFor();
  },

  /** bob may read one topic. Every view says what it cannot show, and none names another topic or a group. */
  async little(page) {
    const { button, sees, type } = hands(page);
    await type("Name", "bob");
    await type("Password", "b");
    await button("Log in");
    await sees("Log out");
    for (const [hash] of ALL_VIEWS) {
      await go(page, hash, /./);
      await loaded(page);
      const text = await page.locator("body").innerText();
      check(!/secret/.test(text) && (hash.endsWith("readers") || !/readers/.test(text)), `${hash} tells too much: ${text}`);
      check(!/cannot be shown now|does not answer|Log in to Kafka/.test(text), `${hash} takes a refusal for a failure: ${text}`);
      if (["#/", "#/nodes", "#/moves", "#/security/acls"].includes(hash)) await judge(page, `${hash} of bob`);
    }
    await go(page, "#/topics/orders/messages", "orders");
    await sees("k99");
    await page.getByRole("button", { name: "Delete", disabled: true }).waitFor();
    await button("Delete");
    await sees("You need the Delete permission on the topic orders.");
    check(!(await page.locator("dialog").count()), "a disabled button has opened its dialog");

    // If the cluster does not tell the rights, the button works, and the cluster refuses.
    await page.route("**/api/rights/**", (route) => route.abort());
    await page.reload();
    await button("Delete");
    await type("Type orders to confirm", "orders");
    await button("Delete permanently");
    await sees("1 topic was not deleted");
  },

  /** Every view works in front of Apache Kafka. */
  async apache(page) {
    for (const [hash, heading] of ALL_VIEWS) {
      await go(page, hash, heading);
      await loaded(page);
      const errors = await page.locator(".note.error, .incident.bad").allInnerTexts();
      check(!errors.length, `${hash}: ${errors}`);
    }
    await go(page, "#/", "Cluster");
    await page.getByRole("region", { name: "Groups behind" }).getByRole("row", { name: "readers Empty 3" }).waitFor();
    await page.getByText(/Apache Kafka keeps none/).waitFor();
    await go(page, "#/moves?balance=1", "Reassignments");
    await page.getByText("Nothing needs to move").waitFor();
  },

  /** The overview names a group that is behind and a topic that is being written. A live search ends with its screen; offsets and times are whole. */
  async overview(page) {
    await page.getByRole("region", { name: "Groups behind" }).getByRole("row", { name: `${HOSTILE} Empty 3` }).getByText("gone").waitFor();
    const busy = page.getByRole("region", { name: "Top talkers" }).getByRole("link", { name: "orders" });
    for (let tries = 0; !(await busy.isVisible()); tries++) {
      check(tries < 2000, "orders is never among the top talkers");
      await meanwhile("write");
      await page.keyboard.press("r");
    }
    await judge(page, "a busy cluster");

    const live = (request) => request.url().includes("live=true");
    await Promise.all([page.waitForRequest(live), go(page, "#/topics/orders/messages?live=true", "orders")]);
    await Promise.all([page.waitForEvent("requestfailed", live), go(page, "#/topics", "Topics")]);

    const record = { partition: 0, offset: "9223372036854775807", timestamp: 0, key: null, value: null, headers: [] };
    await page.route("**/messages?*", (route) => route.fulfill({ body: `${JSON.stringify(record)}\n` }));
    await (await page.context().newCDPSession(page)).send("Emulation.setTimezoneOverride", { timezoneId: "Asia/Tokyo" });
    await go(page, "#/topics/orders/messages", "orders");
    check(await page.getByText("9,223,372,036,854,775,807").evaluate((e) => e.scrollWidth <= e.clientWidth), "an offset is cut");
    await page.getByTitle("1970-01-01T00:00:00.000Z").getByText("1970-01-01 09:00:00.000").waitFor();
  },

  /** The first page of a new node has the records that were written before it was opened, and counts what the lists show. */
  async first(page) {
    const { link, sees } = hands(page);
    for (const name of ["Traffic", "Records", "Produce latency", "Consumer lag", "CPU, of one core", "Fullest disk"]) {
      await page.waitForFunction((label) => /highest (0\.0*)?[1-9]/.test(document.querySelector(`.plot[aria-label="${label}"]`)?.ariaDescription), name);
    }
    await page.getByRole("region", { name: "Top talkers" }).getByRole("link", { name: "orders" }).waitFor();
    const behind = [/^readers .*Empty .*3/, /^queue .*Empty .*7/];
    for (const name of behind) await page.getByRole("row", { name }).waitFor();
    await judge(page, "the first page");

    await page.getByRole("link", { name: /^4 partitions \(\+\d+\sinternal\)$/ }).waitFor();
    await page.getByRole("link", { name: /^2 topics \(\+\d+\sinternal\)$/ }).press("Enter");
    await sees("2 topics, 4 partitions");
    await link("Consumer groups");
    await sees("2 groups");
    for (const name of behind) await page.getByRole("row", { name }).waitFor();
  },

  /** Of 10,000 topics only those near the window are drawn; a link keeps the search and the order. */
  async many(page) {
    const { button, sees, type } = hands(page);
    await go(page, "#/topics", "Topics 10,000 topics");
    await page.keyboard.press("End");
    await page.waitForFunction(() => scrollY + innerHeight >= document.documentElement.scrollHeight - 1);
    await page.getByRole("link", { name: "topic-9999" }).waitFor();
    check((await page.locator("tbody tr").count()) < 300, "too many rows are drawn");
    await page.evaluate(() => scrollTo(0, document.documentElement.scrollHeight / 2));
    await page.getByRole("link", { name: "topic-5005" }).waitFor();
    await judge(page, "10,000 topics");
    await page.keyboard.press("/");
    await type("Search topics", "topic-299");
    await sees("10 topics");
    await button("Topic");
    await button("Topic");
    await page.reload();
    await page.locator("tbody tr:first-child").getByRole("link", { name: "topic-2999" }).waitFor();
  },
});
