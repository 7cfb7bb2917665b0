// Figures that count only what is the user's (reader.js). figures_slow_cases.py prepares the cluster.
"use strict";
const { check, go, judge, tell } = require("./reader.js");

tell({
  /** The overview has no charts until they have lines. */
  async begun(page) {
    let values = [null, null, 512];
    await page.route("**/api/history?*", (route) => route.fulfill({ json: { start: Date.UTC(2026, 0), step: 10000, series: { bytes_in: values }, allowed: true, nodes: [], topics: [] } }));
    await page.reload();
    await page.getByText("The nodes have just begun to record").waitFor();
    check(!(await page.getByRole("slider").count()), "empty charts are shown");
    await judge(page, "a history that has just begun");

    values = [null, 512, 1024];
    await page.keyboard.press("r");
    await page.getByRole("slider", { name: "Traffic" }).waitFor();
  },

  async groups(page) {
    const own = page.getByRole("row", { name: /^ottla-sql-totals-1/ });
    await own.getByText("internal", { exact: true }).waitFor(); // among the groups that are behind
    await go(page, "#/groups", "Consumer groups 1 group");
    await page.getByRole("link", { name: "readers" }).waitFor();
    check(!(await own.count()), "a group of ottla's is listed");
    await page.getByLabel("Show internal").check();
    await page.reload();
    await own.getByText("internal", { exact: true }).waitFor();
    await judge(page, "internal groups");
  },

  async markers(page) {
    await go(page, "#/topics", "Topics");
    await page.getByRole("row", { name: /ledger/ }).getByText("≤ 7", { exact: true }).waitFor();
    await page.getByRole("row", { name: /plain/ }).getByText("5", { exact: true }).waitFor();
    await go(page, "#/topics/ledger", "ledger");
    await page.locator(".facts > div", { hasText: "Records" }).getByText("3", { exact: true }).waitFor();
    await judge(page, "a topic with transactions");
  },
});
