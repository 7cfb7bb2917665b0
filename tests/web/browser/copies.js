// Stories of an operator who looks after links and tiered storage (reader.js).
"use strict";
const { HOSTILE, go, judge, meanwhile, tell } = require("./reader.js");

const button = (within, name) => within.getByRole("button", { name, exact: true });
const state = (page, name) => page.locator("h1 .tag", { hasText: name }).waitFor();
const row = (page, ...texts) => texts.reduce((rows, hasText) => rows.filter({ hasText }), page.getByRole("row"));

tell({
  /** A link is made, one mirror stops, and the failover of the paused link first says what it costs. */
  async links(page, source) {
    const box = page.getByRole("dialog");
    await page.keyboard.press("l");
    await page.getByText("There are no links yet").waitFor();
    await button(page, "New link").click();
    await page.getByLabel("Name").fill("east");
    await page.getByLabel("Source", { exact: true }).fill(source);
    await page.getByLabel(/^Topics/).fill("(");
    await button(box, "Create").click();
    await box.getByRole("alert").waitFor();
    await judge(page, "links, the form");
    await page.getByLabel(/^Topics/).fill(`orders|payments|${HOSTILE}`);
    await button(box, "Create").click();

    await state(page, "running");
    await row(page, "payments", "following").waitFor();
    await meanwhile("delete_payments");
    await row(page, "payments", "stopped", "deleted").waitFor();
    await judge(page, "links, one mirror has stopped");
    await go(page, "#/links", "Links");
    await row(page, "east", "1 stopped").waitFor();
    await judge(page, "links, the list");

    await page.getByRole("link", { name: "east" }).click();
    await button(page, "Pause").click();
    await button(box, "Pause").click();
    await state(page, "paused");
    await meanwhile("write_more");
    await button(page, "Fail over").click();
    await box.getByText("At least 7 records would be lost").waitFor();
    await judge(page, "links, the preview of a failover");
    await box.getByLabel("Type east").fill("west");
    await button(box, "Fail over").click();
    await box.getByText("nothing was changed").waitFor();
    await box.getByLabel("Type east").fill("east");
    await button(box, "Fail over").click();
    await state(page, "ended");
    await page.setViewportSize({ width: 390, height: 900 });
    await page.emulateMedia({ colorScheme: "dark" });
    await judge(page, "links, ended, on a phone");
  },

  async tiers(page) {
    await go(page, "#/topics", "Topics");
    await page.getByRole("columnheader", { name: "In the store" }).waitFor();
    await page.getByRole("cell", { name: "1.8 KiB" }).waitFor();
    await judge(page, "tiers, the topics");
    await meanwhile("lose_the_store");
    await go(page, "#/topics/t/partitions", "t");
    await page.getByText("Tiered storage fails in 1 partition").waitFor();
    await page.getByRole("cell", { name: /KiB, for / }).waitFor();
    await judge(page, "tiers, a store that is away");
  },
});
