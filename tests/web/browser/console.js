// Stories of a person who uses the console (reader.js).
"use strict";
const fs = require("node:fs");
const { check, go, judge, tell } = require("./reader.js");

const stories = {
  /** New offsets are shown before they count. */
  async offsets(page) {
    await go(page, "#/groups/readers", "readers");
    await page.locator(".facts").getByText("0 records", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Reset offsets" }).click();
    await page.locator("select[name=how]").selectOption("start");
    await page.getByRole("region", { name: "New offsets" }).getByRole("cell", { name: "100", exact: true }).first().waitFor();
    await judge(page, "the dialog of new offsets");
    await page.getByRole("button", { name: "Reset", exact: true }).click();
    await page.locator(".facts").getByText("100 records").waitFor();
  },

  /** A time that is copied from the page means the record that it was copied from, wherever the web process is. */
  async pasted(page) {
    await go(page, "#/topics/hourly/messages?from=start", "hourly");
    const shown = await page.locator("summary time").nth(12).textContent();
    await page.getByLabel("Search records").fill(`timestamp < '${shown}'`);
    await page.keyboard.press("Enter");
    await page.getByText(/^12 records; \d+ read$/).waitFor();

    await go(page, "#/groups/readers", "readers");
    await page.getByRole("button", { name: "Reset offsets" }).click();
    await page.locator("select[name=how]").selectOption("at");
    await page.getByLabel("Time, offset, or number of records").fill(shown);
    await page.getByText(`The first records since ${shown} in your time zone, Asia/Tokyo`).waitFor();
    await page.getByText("0 records are skipped, 12 are read again").waitFor();

    await page.getByLabel("Time, offset, or number of records").fill("2026-01-31 12:00:00,250"); // as Kafka's log has it
    await page.getByText("The first records since 2026-01-31 12:00:00.250 in your time zone").waitFor();

    // Japan had summer time in 1950.
    for (const [text, why] of [["2026-11-31", "no such day"], ["1950-05-07 00:30", "does not exist"]]) {
      await page.getByLabel("Time, offset, or number of records").fill(text);
      await page.getByText(why).waitFor();
    }
  },

  /** Retention takes units, and a value that deletes records is set only after a second look. */
  async retention(page) {
    await go(page, "#/topics/hourly/configuration?q=retention.ms", "hourly");
    const set = async (value) => {
      await page.getByLabel("Value", { exact: true }).fill(value);
      await page.getByRole("button", { name: "Set", exact: true }).click();
    };
    const change = () => page.getByRole("button", { name: "change retention.ms", exact: true }).click();
    await change();
    await set("3d");
    await page.getByText("retention.ms is now 259200000 (3 d)").waitFor();

    await change();
    await set("7");
    await page.getByText("means 7 milliseconds").waitFor();
    await page.getByText("deletes up to 24 of 24 records").waitFor();
    await judge(page, "a warning of retention");
    await page.getByLabel("I understand").check();
    await set("10.5h"); // what was accepted was another value
    await page.getByText("deletes up to 14 of 24 records").waitFor();
    await page.getByLabel("I understand").check();
    await set("10.5h");
    await page.getByText(/retention.ms is now 37800000 .*it was/).waitFor();
  },

  /** "Choose all, Delete" spares ottla's own topics. On its own page one can be changed and deleted, after a warning. */
  async internal(page) {
    const button = (name) => page.getByRole("button", { name, exact: true }).click();
    const confirm = async (word) => {
      await page.getByLabel(`Type ${word} to confirm`).fill(word);
      await button("Delete permanently");
      await page.getByText(`Deleted ${word}`).waitFor();
    };
    await go(page, "#/topics?internal=1", "Topics");
    await page.getByRole("row").filter({ hasText: "_schemas" }).getByText("internal", { exact: true }).waitFor();
    await page.getByLabel("choose all that match").check();
    await button("Delete 1 topic");
    await confirm("orders");

    await go(page, "#/topics/_schemas/configuration?q=max.message.bytes", "_schemas");
    await button("change max.message.bytes");
    await page.getByLabel("Value", { exact: true }).fill("4m");
    await button("Set");
    await page.getByText("holds all schemas").waitFor();
    await page.getByLabel("I understand").check();
    await button("Set");
    await page.getByText("max.message.bytes is now 4194304").waitFor();

    await button("Delete");
    await page.getByText("Deleting it breaks what depends on it").waitFor();
    await judge(page, "the deletion of an internal topic");
    await confirm("_schemas");
  },

  /** A record that is no text, and one with the line ends of another system, arrive again as they were. */
  async resend(page) {
    await go(page, "#/topics/bytes/messages?from=start", "bytes");
    for (const i of [0, 1]) {
      await page.locator("summary").nth(i).click();
      await page.getByRole("button", { name: "Produce again" }).click();
      await page.getByRole("dialog").getByRole("button", { name: "Produce" }).click();
      await page.getByText(/Written: partition/).first().waitFor();
      await page.locator("summary").nth(i).click();
    }
  },

  /** What a page exports is what was found, also beyond what it draws. */
  async exports(page) {
    await go(page, "#/topics/orders/messages?from=start&limit=6000", "orders");
    await page.getByText("6,000 records").waitFor();
    check((await page.locator("summary").count()) === 5000, "more records are drawn than a page can bear");
    const [file] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: "Raw CSV" }).click()]);
    const lines = fs.readFileSync(await file.path(), "utf8").split("\r\n");
    check(lines.length === 6001, `${lines.length} lines`);
    check(lines[1].endsWith(`"0","k0","'=1+1",,`), `the first record: ${lines[1]}`);
  },

  /** The console asks who the reader is, and forgets it. */
  async login(page) {
    await page.getByRole("heading", { name: "Log in to Kafka" }).waitFor();
    await judge(page, "the login");
    await page.getByLabel("Name").fill("alice");
    await page.getByLabel("Password").fill("wrong");
    await page.keyboard.press("Enter");
    await page.locator(".note.error").waitFor();
    await page.getByLabel("Password").fill("secret");
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "Cluster" }).waitFor();
    await page.getByText("alice", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Log out" }).click();
    await page.getByRole("heading", { name: "Log in to Kafka" }).waitFor();
    check((await page.getByText("alice", { exact: true }).count()) === 0, "the name is still there");
  },

  /** The cluster dies: the console says so, and goes on when it is back. */
  async failing(page) {
    await page.getByText(/does not answer|refuse|cannot/i).first().waitFor();
    await judge(page, "a cluster that is away");
  },
};

tell(stories);
