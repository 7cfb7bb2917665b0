// The page of backups (reader.js). backups_slow_cases.py makes them.
"use strict";
const { HOSTILE, check, go, judge, meanwhile, tell } = require("./reader.js");

tell({
  async backups(page) {
    await go(page, "#/backups", "Backups");
    await page.getByText("No backup of this cluster is known").waitFor();
    await meanwhile("back_up");
    await page.keyboard.press("r");

    await page.getByRole("row").filter({ hasText: HOSTILE }).getByText("overdue").waitFor();
    await page.getByText(`ottla backup drill --from 's3://it'\\''s/${HOSTILE}'`).waitFor();
    const fresh = page.getByRole("row", { name: /\/nightly / });
    await fresh.waitFor();
    check(!(await fresh.getByText("overdue").count()), "a new backup is overdue");
    for (const width of [390, 1400]) {
      await page.setViewportSize({ width, height: 700 });
      await judge(page, `backups ${width}`);
    }
  },
});
