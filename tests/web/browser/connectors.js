// Stories of an operator who sets up connectors (reader.js).
"use strict";
const { HOSTILE, check, drawn, go, judge, meanwhile, tell } = require("./reader.js");

const key = (page, name) => page.getByLabel(new RegExp(`^(\\w[\\w ]* )?${name.replaceAll(".", "\\.")}( required)?$`));
const button = (page, name) => page.getByRole("button", { name, exact: true });
const state = (page, name) => page.locator("h1 .tag", { hasText: name }).waitFor();

const visibleKeys = async (page) => (await page.locator(".connector .caption:visible").allTextContents()).map((text) => text.replace(/ required$/, "").split(" ").at(-1));

async function begin(page, label) {
  await go(page, "#/connectors", "Connectors");
  await button(page, "New connector").click();
  await page.getByLabel("Class").selectOption({ label });
  await button(page, "Continue").click();
  await page.getByRole("heading", { name: /^New connector \w/ }).waitFor();
}

/** The form blames a key as it is typed, and grows with a transformation. The connector then runs, fails, and is deleted. */
async function aConnectorsLife(page, file) {
  await begin(page, "FileStreamSinkConnector (sink)");
  check(!(await page.locator("[aria-invalid]").count()), "an untouched field is blamed");
  await key(page, "name").fill(HOSTILE);
  await key(page, "topics").fill("lines");
  await key(page, "file").fill("/not/allowed");
  await page.locator(".bad", { hasText: "allowed.paths" }).waitFor();
  await key(page, "file").fill(file);
  await page.locator("[aria-invalid]").waitFor({ state: "detached" });
  for (const [name, value] of [["_comment", "mine"], ["value.converter", "StringConverter"], ["transforms", "route"]]) {
    await page.getByLabel("Another key").fill(name);
    await page.keyboard.press("Enter");
    await key(page, name).and(page.locator(":focus")).fill(value);
  }
  await key(page, "transforms.route.type").waitFor();
  await page.getByText("_comment has no effect").waitFor();
  await button(page, "Create").click();
  await page.getByText("The configuration has 1 error.").waitFor();
  await judge(page, "connectors, the form");
  await key(page, "transforms").fill("");
  await button(page, "Create").click();

  await state(page, "running");
  await page.getByRole("link", { name: "lines" }).waitFor();
  await page.getByText("_comment has no effect").waitFor();
  await page.getByRole("row", { name: "lines:0 2" }).waitFor();
  await button(page, "Stop").click();
  await state(page, "stopped");
  await button(page, "Reset").click();
  await page.getByRole("dialog").getByRole("button", { name: "Reset" }).click();
  await page.getByText("No offsets are stored.").waitFor();

  await page.getByRole("link", { name: "Edit" }).click();
  await key(page, "value.converter").fill("JsonConverter");
  await button(page, "Save and restart").click();
  await button(page, "Resume").click();
  await page.getByText("Task 0 has failed").waitFor();
  await judge(page, "connectors, one that has failed");
  await page.keyboard.press("0");
  await page.getByRole("cell", { name: /errors.tolerance is none/ }).waitFor();
  await judge(page, "connectors, the list");

  await page.getByRole("link", { name: HOSTILE }).click();
  await button(page, "Delete").click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await page.getByText("There are no connectors yet").waitFor();
}

/** A whole configuration is validated as it is typed, and only the button reaches the database. */
async function typingLogsInNowhere(page, port) {
  await begin(page, "PostgresConnector (source)");
  const needed = "name database.hostname database.port database.user database.password database.dbname topic.prefix";
  check((await visibleKeys(page)).join(" ") === needed, `the form begins with ${await visibleKeys(page)}`);
  await judge(page, "connectors, a new form");
  const keys = { name: "shop", "database.hostname": "127.0.0.1", "database.port": port, "database.user": "u", "database.dbname": "d", "topic.prefix": "shop" };
  for (const [name, value] of Object.entries(keys)) await key(page, name).fill(value);
  const validated = page.waitForResponse((answer) => answer.request().postData()?.includes("half"));
  await key(page, "database.password").fill("half");
  check((await (await validated).json()).error_count === 0, "the keys are not complete");
  check((await key(page, "database.password").getAttribute("type")) === "password", "the password is shown");
  await meanwhile("nobody_has_called");
  await button(page, "Test the connection").click();
  await page.getByText(/The configuration has \d/).waitFor();
  await page.setViewportSize({ width: 390, height: 900 });
  await page.emulateMedia({ colorScheme: "dark" });
  await judge(page, "connectors, the form on a phone");
}

/** The keys of S3 come forward with a bucket, and a wrong key opens its fold. */
async function keysComeForward(page) {
  await begin(page, "IcebergSink (sink)");
  check((await visibleKeys(page)).sort().join(" ") === "directory name s3.bucket.name topics", `the form begins with ${await visibleKeys(page)}`);
  await key(page, "s3.bucket.name").fill("lake");
  await key(page, "aws.access.key.id").waitFor();

  await page.getByText("More settings").click();
  await key(page, "tasks.max").fill("many");
  await page.getByText("More settings").click();
  await key(page, "name").fill("lake");
  await page.locator("[aria-invalid]").and(key(page, "tasks.max")).waitFor();
}

tell({
  async connectors(page, file, port) {
    await aConnectorsLife(page, file);
    await typingLogsInNowhere(page, port);
  },
  async tables(page, directory) {
    await keysComeForward(page);
    await begin(page, "IcebergSink (sink)");
    await page.getByText("More settings").click();
    const shown = { name: "lake", topics: "orders", directory, "iceberg.control.commit.interval-ms": "200" };
    for (const [name, value] of Object.entries(shown)) await key(page, name).fill(value);
    for (const [name, value] of [["value.converter", "JsonConverter"], ["value.converter.schemas.enable", "false"]]) {
      await page.getByLabel("Another key").fill(name);
      await page.keyboard.press("Enter");
      await key(page, name).and(page.locator(":focus")).fill(value);
    }
    await button(page, "Create").click();

    await page.getByRole("row", { name: /^kafka\.orders 3 \d .*\d:\d\d.* 1$/ }).waitFor();
    await page.getByText("A misfit has a value").waitFor();
    await judge(page, "a sink's tables");
    await button(page, "Stop").click();
    await button(page, "Reset").click();
    await page.getByRole("dialog").getByText("continues where its tables end").waitFor();
  },
  async charts(page) {
    await go(page, "#/connectors/in?range=5m", /^in/);
    await drawn(page, "Records written, by all producers", /^lines: .* highest (?!0\/s)/);
    await judge(page, "the charts of a source");
    await go(page, "#/connectors/out?range=5m", /^out/);
    await drawn(page, "Lag", /^Records: lowest \d/);
    await judge(page, "the charts of a sink");
  },
  async scheduler(page) {
    await go(page, "#/connectors/later", /^later/);
    const fact = (name, value) => page.locator(".facts > div", { hasText: name }).getByText(value);
    await fact("Waiting", /^2$/).waitFor();
    await fact("Next", /\d:\d\d/).waitFor();
    await fact("Late by", /^0 ms$/).waitFor();
    await judge(page, "a scheduler");
    await fact("Dead letters", /^1$/).click();
    await page.getByText("no time").first().waitFor();
    check(page.url().includes("jobs.later.dlq"), "the link does not lead to the letters");
  },
});
