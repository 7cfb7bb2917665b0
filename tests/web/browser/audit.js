// Stories of an operator who looks back (reader.js).
"use strict";
const { check, go, judge, meanwhile, tell } = require("./reader.js");

tell({
  /**
   * The audit log, the history of alerts, and a test alert.
   * @param {import("playwright-core").Page} page
   */
  async trail(page) {
    const cell = (/** @type {string} */ name) => page.getByRole("cell", { name, exact: true });
    await go(page, "#/audit", "Audit log");
    await cell("<img src=x>").waitFor();
    check(!(await cell("topic-0000").count()), "the first page has the oldest change");
    await page.getByRole("button", { name: "Show older changes" }).click();
    await cell("topic-0000").waitFor();

    await page.getByRole("searchbox").fill("create topic-010");
    await page.keyboard.press("Enter");
    await cell("topic-0000").waitFor({ state: "detached" });
    await judge(page, "audit log");
    await page.getByLabel("From").fill("soon");
    await page.keyboard.press("Enter");
    await page.getByText("must be a time").waitFor();

    await go(page, "#/alerts/history", "Alerts");
    await page.getByRole("row", { name: /not resolved.*DiskLow/ }).waitFor();
    await judge(page, "history of alerts");

    await go(page, "#/alerts", "Alerts");
    const send = async () => {
      await page.getByRole("button", { name: "Send a test alert" }).click();
      await page.getByRole("button", { name: "Send", exact: true }).click();
    };
    await send();
    await page.getByText("2 receivers accepted the test alert").waitFor();
    await meanwhile("refuse");
    await send();
    await page.getByRole("dialog").getByText(/^slack .* status 400/).waitFor();
    await judge(page, "a test alert that fails");
  },
});
