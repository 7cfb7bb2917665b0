// Stories of an operator who looks after links and tiered storage (reader.js).
"use strict";
const { HOSTILE, check, go, judge, meanwhile, tell } = require("./reader.js");

const button = (within, name) => within.getByRole("button", { name, exact: true });
const state = (page, name) => page.locator("h1 .tag", { hasText: name }).waitFor();
const row = (page, ...texts) => texts.reduce((rows, hasText) => rows.filter({ hasText }), page.getByRole("row"));

/** Waits until the screen offers these verbs, and no others. */
const offers = (page, ...verbs) => page.waitForFunction((all) => [...document.querySelectorAll("main :is(.bar, td) > button")].map((b) => b.textContent).join() === all, verbs.join());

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
    await page.getByLabel(/^Topics/).fill(`orders|payments|new|${HOSTILE}`);
    await button(box, "Create").click();

    await row(page, "payments", "following").waitFor();
    await state(page, "running");
    await button(page, "Promote").waitFor();
    await judge(page, "links, all is well");
    await meanwhile("delete_payments");
    await row(page, "payments", "stopped", "deleted").waitFor();
    await offers(page, "Pause", "Fail over", "Delete", "Resume", "Fail over", "Promote", "Fail over");
    await judge(page, "links, one mirror has stopped");
    await button(page, "Resume payments").click();
    await box.getByText("stays stopped").waitFor();
    await judge(page, "links, the preview of a resume");
    await go(page, "#/links", "Links");
    await row(page, "east", "1 stopped", "unknown").waitFor();
    await judge(page, "links, the list");

    await page.getByRole("link", { name: "east" }).click();
    await button(page, "Pause").click();
    await button(box, "Pause").click();
    await row(page, "orders", "paused").waitFor();
    await offers(page, "Resume", "Fail over", "Delete", "Fail over", "Fail over");
    await judge(page, "links, paused");
    await meanwhile("write_more");
    await button(page, "Fail over").click();
    await box.getByText("At least 7 records would be lost").waitFor();
    await box.getByText("topic 'new' has no mirror").waitFor();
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

  /** The source is gone. No screen says that all is well, and a mirror takes writes only after the failover. */
  async disaster(page) {
    const box = page.getByRole("dialog"), write = page.getByRole("link", { name: "Produce", exact: true });
    await page.getByText("Healthy", { exact: true }).waitFor();
    await meanwhile("lose_the_source");
    await page.getByRole("region", { name: "Health" }).filter({ hasText: "The source cannot be reached" }).getByRole("heading", { name: "Link east" }).waitFor();
    await judge(page, "disaster, the overview");
    await go(page, "#/topics", "Topics");
    await row(page, "orders", "mirror").waitFor();
    await judge(page, "disaster, the topics");

    await go(page, "#/topics/orders/write", "orders");
    await page.getByText("This topic is a read-only mirror of the link east").waitFor();
    await page.locator(".record summary").first().click();
    await page.locator(".record .inside").waitFor();
    check(!(await write.count()) && !(await button(page, "Produce again").count()), "a mirror offers to write");
    await judge(page, "disaster, a mirror");
    await page.getByRole("link", { name: "Partitions" }).click();
    await button(page, "move partition 0").waitFor();
    check(!(await button(page, "Add partitions").count()), "a mirror offers more partitions");

    await page.getByRole("link", { name: "Show the link" }).click();
    await state(page, "failing");
    await row(page, "orders", "not copying", "unknown").waitFor();
    await offers(page, "Pause", "Fail over", "Delete", "Fail over", "Fail over");
    await judge(page, "disaster, the link");
    await page.setViewportSize({ width: 390, height: 900 });
    await judge(page, "disaster, the link on a phone");
    await page.setViewportSize({ width: 1280, height: 720 });

    await button(page, "Fail over").click();
    await box.getByText("For 2 topics the loss is unknown").waitFor();
    await judge(page, "disaster, the preview");
    await box.getByLabel("Type east").fill("east");
    await button(box, "Fail over").click();
    await state(page, "ended");
    await page.getByRole("link", { name: "orders" }).click();
    await write.waitFor();

    await meanwhile("bring_the_source_back");
    await go(page, "#/links/east", "east");
    await button(page, "Reverse").click();
    await box.getByText("5 records would be cut off").waitFor();
    await judge(page, "disaster, the way back");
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
