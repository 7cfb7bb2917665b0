// bob may look at nearly everything and change nothing; then he gets some rights, and then all (reader.js, rights_slow_cases.py).
"use strict";
const { check, go, judge, meanwhile, tell } = require("./reader.js");

/** Each view, with the buttons that a viewer can use there. All others must be disabled. */
const VIEWS = {
  topics: [],
  "topics/orders.dlq/messages": ["Query", "Search", "Columns", "Decoded CSV", "Raw CSV", "JSON", "History of this key", "Show in its partition", "Copy the value"],
  "topics/orders/produce": [],
  "topics/orders/partitions": [],
  "topics/orders/configuration": [],
  "topics/orders/acls": [],
  "groups/readers": [],
  transactions: [],
  schemas: [],
  "schemas/orders-value": ["Copy the schema"],
  connectors: [],
  "connectors/out": [],
  nodes: ["Balance"],
  "nodes/1/configuration?q=retention": [],
  links: [],
  "links/east": [],
  alerts: [],
  "alerts/rules": [],
  "security/acls": [],
  "security/users": [],
  "security/quotas": [],
};

/** Not those that sort, page, choose a range of time, or copy a command. */
const ACTIONS = "main :is(button, .button):not(th *, nav *, .ranges *, .command *):visible";

async function open(page, view) {
  await go(page, `#/${view}`, /./);
  if (view.endsWith("messages")) await page.locator(".record summary").click();
  await page.locator("main [data-needs]:visible").first().waitFor();
}

/** Rights arrive after the screen, so this waits until there is no such button. */
async function none(buttons, complaint) {
  await buttons.first().waitFor({ state: "detached" }).catch(async () => check(false, `${complaint}: ${await buttons.allTextContents()}`));
}

async function withSomeRights(page) {
  const dialog = page.getByRole("dialog");
  const press = (scope, name) => scope.getByRole("button", { name, exact: true }).click();
  const lacks = async (name, what) => {
    await dialog.getByText(`You need the ${what}.`).waitFor();
    await dialog.getByRole("button", { name, disabled: true }).waitFor();
  };

  await open(page, "topics");
  await press(page, "Create topic");
  await dialog.getByLabel("Name").fill("other");
  await lacks("Create", "Create permission on the topic other");
  await judge(page, "a name that bob may not create");
  await dialog.getByLabel("Name").fill("team-a");
  await press(dialog, "Create");
  await page.getByRole("heading", { level: 1, name: "team-a" }).waitFor();

  await open(page, "schemas");
  await press(page, "Register schema");
  await dialog.getByLabel("Subject").fill("orders-key");
  await lacks("Register", "Write permission on the topic orders");

  await open(page, "groups/readers");
  await press(page, "Reset offsets");
  await lacks("Reset", "Read permission on the topic orders");
}

tell({
  async viewer(page) {
    await judge(page, "the login");
    await page.getByLabel("Name").fill("bob");
    await page.getByLabel("Password").fill("b");
    await page.keyboard.press("Enter");
    await page.getByText("Log out").waitFor();

    for (const [view, usable] of Object.entries(VIEWS)) {
      await open(page, view);
      await none(page.locator(`${ACTIONS}:not([aria-disabled][title])`, { hasNotText: new RegExp(`^(${usable.join("|")})$`) }), `${view} offers`);
    }

    await meanwhile("allow_some");
    await page.reload();
    await withSomeRights(page);

    await meanwhile("allow_all");
    await page.reload();
    const questions = [];
    page.on("request", (request) => request.url().includes("/api/rights/") && questions.push(request));
    for (const view of Object.keys(VIEWS)) {
      await open(page, view);
      await Promise.all(questions.splice(0).map(async (request) => (await request.response())?.finished()));
      await none(page.locator(`${ACTIONS}[title^="You need"]`), `${view} disables`);
    }
  },
});
