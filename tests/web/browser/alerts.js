// Stories of an operator who gets an alert (reader.js).
"use strict";
const { HOSTILE, go, judge, meanwhile, reach, tell } = require("./reader.js");

const press = async (page, locator) => {
  await reach(page, locator);
  await page.keyboard.press("Enter");
};

tell({
  /** By keyboard: a changed rule fires, the sign leads to it, and a silence takes the sign away. */
  async alerts(page) {
    await go(page, "#/alerts", "Alerts");
    await page.getByText("No alerts").waitFor();
    await judge(page, "alerts, none");
    await go(page, "#/alerts/rules", "Alerts");
    await press(page, page.getByRole("button", { name: "Change DiskLow" }));
    await page.getByLabel(/^For/).fill("soon");
    await page.getByLabel("Threshold").fill("100");
    await page.keyboard.press("Enter");
    await page.getByRole("dialog").getByText(/write a duration/).waitFor();
    await judge(page, "alerts, the dialog of a rule");
    await page.getByLabel(/^For/).fill("0s");
    await page.keyboard.press("Enter");
    await page.getByRole("cell", { name: "100", exact: true }).waitFor();
    await meanwhile("fall_behind");

    await page.goto(page.url().replace(/#.*/, "?again#/topics"));
    await press(page, page.getByRole("link", { name: "2 alerts" }));
    await page.getByRole("heading", { name: HOSTILE }).waitFor();
    await page.getByText("ottla why group").waitFor();
    await judge(page, "alerts, two");
    for (const name of [/^Silence: broker 1 has/, /^Silence: group/]) {
      await press(page, page.getByRole("button", { name }));
      await page.getByLabel("Reason").fill(HOSTILE);
      await page.keyboard.press("Enter");
      await page.getByRole("button", { name }).waitFor({ state: "detached" });
    }
    await page.locator("#sign a").waitFor({ state: "detached" });
    await press(page, page.getByRole("button", { name: /^Remove the silence of DiskLow/ }));
    await page.getByRole("link", { name: "1 alert" }).waitFor();
    await page.setViewportSize({ width: 390, height: 900 });
    await page.emulateMedia({ colorScheme: "dark" });
    await judge(page, "alerts, one silenced, on a phone");
  },
});
