// Presses the buttons of the overview's advice (reader.js). advice_slow_cases.py makes the incidents.
"use strict";
const { go, meanwhile, tell } = require("./reader.js");

const offered = (page, label) => page.locator(".incident .remedy > :is(button, a)", { hasText: label }).first();

/** Its finding may be folded, depending on what else is wrong at that moment. */
async function press(page, label) {
  await go(page, "#/", "Cluster overview");
  await offered(page, label).dispatchEvent("click");
}

async function confirm(page, name) {
  await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
  await page.locator("dialog").waitFor({ state: "detached" });
}

async function opens(page, label, heading) {
  await press(page, label);
  await page.getByRole("heading", { level: 1, name: heading }).waitFor();
}

async function ends(page, label) {
  await go(page, "#/", "Cluster overview");
  await page.locator(".incident").waitFor();
  await offered(page, label).waitFor({ state: "detached" });
}

async function fixes(page, label, confirmation) {
  await press(page, label);
  await confirm(page, confirmation);
  await ends(page, label);
}

tell({
  async brokers(page) {
    await opens(page, "Reassign replicas", "Reassignments");
    await page.getByRole("region", { name: "Planned moves" }).getByRole("link", { name: "alone" }).waitFor();
    await page.getByRole("button", { name: "Start" }).click();
    await confirm(page, "Start");
    await ends(page, "Reassign replicas");

    await meanwhile("throttle");
    await fixes(page, "Remove the throttle", "Remove");
    await meanwhile("restart");
    await fixes(page, "Elect the preferred leaders", "Elect");
    await meanwhile("decommission");
    await fixes(page, "Unregister the broker", "Unregister");
  },

  async groups(page) {
    await press(page, "Reset offsets");
    await page.getByText("1 partition changes: 0 records are skipped").waitFor();
    await confirm(page, "Reset");
    await ends(page, "Reset offsets");

    await opens(page, "Show the consumer group", "slow/1");
    await opens(page, "Show the topic", "checked");
  },

  async link(page) {
    await fixes(page, "Resume the link", "Resume");
    await meanwhile("kill");
    await opens(page, "Show the link", "east");
  },

  async connectors(page) {
    await fixes(page, "Resume the connector", "Resume");
    await opens(page, "Show the connector", "out");
  },

  async unknown(page) {
    await go(page, "#/", "Cluster overview");
    const card = page.getByRole("region", { name: "Health" });
    await card.getByRole("heading", { name: "Not everything could be checked" }).waitFor();
    await card.getByRole("heading", { name: "Unknown", exact: true }).waitFor();

    const entry = card.locator("details", { hasText: "damage to logs" });
    await entry.locator("summary").click();
    await entry.getByText("does not support it").waitFor();
  },

  async rare(page) {
    const finding = (kind, ...words) => ({ id: kind, cause: kind, severity: "warning", summary: kind, labels: {}, action: { kind, label: kind, arguments: words } });
    await page.route("**/api/health", (route) => route.fulfill({ json: [finding("open-node", "1"), finding("open-transactions", "list")] }));
    await page.reload();

    await opens(page, "open-node", "Broker 1");
    await opens(page, "open-transactions", "Transactions");
  },
});
