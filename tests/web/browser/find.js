// A person who looks for a record, by keyboard (reader.js).
"use strict";
const { check, go, judge, reach, tell } = require("./reader.js");

tell({
  async find(page) {
    const search = async (text, result) => {
      for (const chip of (await page.getByRole("button", { name: /^Remove / }).all()).reverse()) await chip.press("Enter");
      await page.getByLabel("Search records").fill(text);
      await page.keyboard.press("Enter");
      await page.getByText(result).waitFor();
    };
    await go(page, "#/topics/t/messages?key=4711&newest=true", "t");
    await page.getByText(/This key was deleted at/).waitFor();
    check((await page.locator("summary").count()) === 1, "more than the newest record is shown");
    await page.locator("summary").press("Enter");
    await reach(page, page.getByRole("button", { name: "History of this key" }));
    await page.keyboard.press("Enter");
    await page.getByText(/^3 records; \d+ read$/).waitFor();
    await judge(page, "the history of a key");
    await search("key:4712", "No record has this key; the topic is not compacted");
    await search("value.total >", "where: expected a number");
    await search("value.total > 100 header:step", /^1 record; 3,006 read$/);
    check(page.url().includes("where=value.total"), "a link does not have the condition");
    await search("binary", /^3 records; 3,006 read$/);
    await page.locator("summary").first().press("Enter");
    await page.getByRole("button", { name: "History of this key" }).press("Enter");
    await page.getByText(/^3 records; \d+ read$/).waitFor();
    await page.reload();
    await page.getByText("key64: AP8=").waitFor();
    await page.getByLabel("Order").selectOption("live");
    await page.getByRole("button", { name: "Stop" }).press("Enter");
    await page.getByText("0 records; stopped").waitFor();
    await page.setViewportSize({ width: 390, height: 800 });
    await judge(page, "a stopped search on a phone");
  },
});
