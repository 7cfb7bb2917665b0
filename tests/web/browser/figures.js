// Figures that count only what is the user's (reader.js). figures_slow_cases.py prepares the cluster.
"use strict";
const { go, judge, tell } = require("./reader.js");

tell({
  async markers(page) {
    await go(page, "#/topics", "Topics");
    await page.getByRole("row", { name: /ledger/ }).getByText("≤ 7", { exact: true }).waitFor();
    await page.getByRole("row", { name: /plain/ }).getByText("5", { exact: true }).waitFor();
    await go(page, "#/topics/ledger", "ledger");
    await page.locator(".facts > div", { hasText: "Records" }).getByText("3", { exact: true }).waitFor();
    await judge(page, "a topic with transactions");
  },
});
