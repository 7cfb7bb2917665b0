// The charts of the console (console/history.js, console/charts.js).
"use strict";
const { check, drawn, go, judge, reach, tell } = require("./reader.js");

const chart = (page, name) => page.getByRole("slider", { name, exact: true });
const told = async (locator) => locator.getAttribute("aria-valuetext");

/** An answer of the web process in which a node was away for a while, and another one is no ottla. */
function withGap() {
  const line = [1024, 2048, null, null, 4096, 3072];
  const nodes = [{ id: 1, state: "ok", series: { cpu: [0.5, 0.5, null, null, 0.25, 0.25] } }, { id: 2, state: "unsupported", series: {} }, { id: 3, state: "away", series: {} }];
  return { start: Date.UTC(2026, 0, 5, 12), step: 60000, series: { bytes_in: line, bytes_out: line.map(() => null) }, partial: false, allowed: true, nodes, topics: [] };
}

tell({
  async charts(page) {
    for (const [hash, heading, name, pattern, width, colorScheme] of [
      ["#/nodes/1/history?range=1m", "Broker 1", "Memory", /highest [\d.]+ MiB/, 2560, "dark"],
      ["#/groups/readers?range=1m", "readers", "Lag", /highest [1-9]/, 390, "light"],
      ["#/topics/orders/history?range=1m", "orders", "Records", /highest [1-9]/, 390, "dark"],
      ["#/?range=1m", "Cluster", "Traffic", /In: .* highest [\d.]+ KiB\/s/, 1300, "light"]]) {
      await page.setViewportSize({ width, height: 900 });
      await page.emulateMedia({ colorScheme });
      await go(page, hash, heading);
      await drawn(page, name, pattern);
      await judge(page, `history ${heading}`);
    }
    await page.getByRole("region", { name: "Top talkers" }).getByRole("row", { name: /^orders .*B\/s/ }).waitFor();

    // From here on the answer is a fixed one, so that every value is known.
    const asked = [];
    await page.route("**/api/history?*", (route) => {
      asked.push(route.request().url());
      route.fulfill({ json: withGap() });
    });
    await page.getByRole("button", { name: /^24h/ }).press("Enter");
    await drawn(page, "Traffic", /In: lowest 1 KiB\/s, mean 2.5 KiB\/s, highest 4 KiB\/s, 1 gap\. Out: no figures/);
    check(page.url().endsWith("#/?range=24h") && asked.some((url) => url.includes("span=86400000")), `the range is not in ${page.url()}`);
    await page.getByText(/no history on node 2: Apache Kafka/).waitFor();
    await page.getByText(/No answer from node 3/).waitFor();
    const line = await chart(page, "Traffic").locator(".c0 .line").getAttribute("d");
    check(line.split("M").length === 3, `the line does not have one gap: ${line}`);

    await reach(page, chart(page, "Traffic"));
    for (const [key, text] of [["End", "In 3 KiB/s"], ["ArrowLeft", "In 4 KiB/s"], ["ArrowLeft", "In no figure"], ["Home", "In 1 KiB/s"]]) {
      await page.keyboard.press(key);
      check((await told(chart(page, "Traffic"))).includes(text), `${key}: ${await told(chart(page, "Traffic"))}`);
    }
    check((await told(chart(page, "CPU, of one core"))).includes("Node 1 50 %"), "the other charts do not follow the cursor");
    await page.keyboard.press("Enter");
    await page.waitForURL(/range=2m&end=\d+/);

    // A drag. The panels above may still change their height, and move the chart from under the pointer.
    for (let tries = 0; !page.url().includes(`range=4m&end=${withGap().start + 4 * 60000}`); tries++) {
      check(tries < 10, `a drag leads to ${page.url()}`);
      await chart(page, "Traffic").hover({ position: { x: 70, y: 50 } });
      const box = await chart(page, "Traffic").boundingBox();
      await page.mouse.down();
      await page.mouse.move(box.x + 68 + (box.width - 74) * 0.6, box.y + 50);
      await page.mouse.up();
      await page.waitForFunction(() => location.hash.includes("range=4m"), null, { timeout: 3000 }).catch(() => null);
    }
    await page.reload();
    await drawn(page, "Traffic", /1 gap/);
    check(asked.at(-1).includes(`span=240000&end=${withGap().start + 4 * 60000}`), `the address does not bring the range back: ${asked.at(-1)}`);
    await judge(page, "history with a gap");
  },
});
