// Stories of an operator who gets an alert (reader.js).
"use strict";
const { HOSTILE, check, go, judge, meanwhile, reach, tell } = require("./reader.js");

const press = async (page, locator) => {
  await reach(page, locator);
  await page.keyboard.press("Enter");
};

/** Waits with the focus on a button until a redraw has changed its label. */
async function checkFocusOutlastsLabel(page, button) {
  await reach(page, button);
  await page.getByRole("button", { name: await button.getAttribute("aria-label"), exact: true }).waitFor({ state: "detached" });
  check(await button.evaluate((e) => e === document.activeElement), "a new label has taken the focus");
}

/** Runs in the page. Returns what has the focus after each redraw of a list and of a table; it begins on the link b. */
async function focusAfterRedraws() {
  const { h, redraw, table } = await import(new URL("ui.js", document.querySelector("script[type=module]").src));
  const link = (name, i) => h("a", { href: `#${name}`, title: `place ${i}`, class: i ? "warn" : "bad" }, name);
  const list = h("div"), grid = table("Links", [{ name: "Link", cell: link }], [], "");

  return [[list, (names) => redraw(list, names.map(link))], [grid.box, grid.update]].map(([box, draw]) => {
    document.body.append(box);
    draw([..."ab"]);
    box.querySelector("[href='#b']").focus();
    const seen = ["cab", "bac", "acb", "acd"].map((names) => {
      draw([...names]);
      return box.textContent.slice(-3) + (document.activeElement.hash ?? "");
    });
    box.remove();
    return seen.join(" ");
  });
}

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
    await checkFocusOutlastsLabel(page, page.getByRole("button", { name: /^Silence: group/ }));
    for (const seen of await page.evaluate(focusAfterRedraws)) check(seen === "cab#b bac#b acb#b acd", `the focus after redraws: ${seen}`);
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
