// A person who asks a topic questions (reader.js).
"use strict";
const fs = require("node:fs");
const { HOSTILE, check, go, judge, meanwhile, reach, tell } = require("./reader.js");

tell({
  /** A query is put together from the list of tables, by keyboard. */
  async tables(page) {
    const editor = page.getByRole("textbox", { name: "SQL" }), list = page.getByRole("region", { name: "Tables" }), { keyboard } = page;
    const search = list.getByRole("searchbox"), entry = (name) => list.getByRole("button", { name, exact: true });
    const hasFocus = (name) => entry(name).evaluate((e) => e === document.activeElement);
    const moveTo = async (name) => {
      await entry(name).waitFor();
      await reach(page, search);
      for (let presses = 0; !(await hasFocus(name)); presses++) {
        check(presses < 50, `the arrow keys do not reach ${name}`);
        await keyboard.press("ArrowDown");
      }
    };
    const insert = async (name, after = "") => {
      await moveTo(name);
      await keyboard.press("Enter");
      await keyboard.insertText(after);
    };
    const hostile = `"${HOSTILE.replaceAll('"', '""')}"`;

    await go(page, "#/sql", "SQL");
    await moveTo("shop.Orders");
    await keyboard.press("ArrowRight");
    await editor.fill("select");
    await insert("user text", ", ");
    await insert(`${HOSTILE} text`, " from");
    await insert("shop.Orders");
    check((await editor.inputValue()) === `select "user", ${hostile} from "shop.Orders"`, `the list has written ${await editor.inputValue()}`);
    await keyboard.press("Control+Enter");
    await page.getByRole("row", { name: "ann found" }).waitFor();
    await judge(page, "sql tables");

    await editor.fill('create view "Big" as select total as amount from "shop.Orders"');
    await keyboard.press("Control+Enter");
    await list.getByRole("list", { name: "Views" }).getByRole("button", { name: "Columns of Big" }).click();
    await moveTo("amount int8");
    await keyboard.press("ArrowLeft");
    check((await hasFocus("Big")) && !(await entry("amount int8").count()), "the left arrow has not closed the view");

    await meanwhile("many");
    await entry("Refresh").click();
    await list.getByRole("list", { name: "Topics" }).getByRole("button", { name: "9,902 more" }).click();
    await entry("9,802 more").waitFor();
    check((await list.getByRole("listitem").count()) < 400, "too many entries are drawn");

    await search.fill("LATEST 9999");
    await editor.fill("");
    await insert("latest.topic-9999");
    check((await editor.inputValue()) === 'latest."topic-9999"', `the list has written ${await editor.inputValue()}`);
    await page.setViewportSize({ width: 390, height: 800 });
    await page.emulateMedia({ colorScheme: "dark" });
    await judge(page, "sql tables on a phone");
    await search.fill(HOSTILE);
    await list.getByText("No table matches.").waitFor();
  },

  async sql(page) {
    const editor = page.getByRole("textbox", { name: "SQL" }), { keyboard } = page;
    const sees = (text) => page.getByText(text).filter({ visible: true }).first().waitFor();
    const press = (name) => page.getByRole("button", { name, exact: true }).press("Enter");
    const run = async (text) => {
      await editor.fill(text);
      await keyboard.press("Control+Enter");
    };
    const complete = async (typed, offer) => {
      await keyboard.type(typed);
      await page.getByRole("option", { name: offer, selected: true }).waitFor();
      await keyboard.press("Tab");
    };

    // A link runs nothing.
    const insert = 'insert into "Orders" (total) values (1)';
    await go(page, `#/sql?${new URLSearchParams({ sql: insert })}`, "SQL");
    check((await editor.inputValue()) === insert, "the link's text is not in the editor");

    // From a topic to its rows, and from a row to its record.
    await go(page, "#/topics/Orders/partitions", "Orders");
    await page.getByRole("link", { name: "Query" }).press("Enter");
    await press("Run");
    await sees(/^100 rows, .*times in Asia\/Tokyo/);
    await sees(HOSTILE);
    await page.getByRole("link", { name: "1198", exact: true }).waitFor();
    await judge(page, "sql table");
    await page.getByRole("link", { name: "1198", exact: true }).press("Enter");
    await page.locator("summary").filter({ hasText: "1,198" }).waitFor();
    await page.goBack();

    await editor.fill("");
    await complete("SEL", "SELECT keyword");
    await complete(" 1 from or", '"Orders" table');
    await complete(" o where o.us", '"user" text');
    check((await editor.inputValue()) === 'SELECT 1 from "Orders" o where o."user"', `completion has made ${await editor.inputValue()}`);

    // Only the statement at the caret runs, and its error is shown where it is.
    await run("select ';' /* ; /* ; */ ; */;\nselect '\u{1f600}', totl from \"Orders\";");
    await sees('Line 2, column 13: column "totl" does not exist');
    check((await page.locator(".editor mark").textContent()) === "totl", "another word is underlined");
    await judge(page, "sql error");

    await run('select total, "user", null as nothing from "Orders" order by _offset');
    await sees("only the first 1,000");
    const [file] = await Promise.all([page.waitForEvent("download"), press("Export as CSV")]);
    const csv = fs.readFileSync(await file.path(), "utf8").split("\r\n");
    check(csv.length === 1001 && csv[0] === '"total","user","nothing"' && csv[1] === `-10,"'=1+1",`, `the export begins with ${csv.slice(0, 2)}`);

    await run('select country, sum(total) from "Orders" group by 1 order by 1');
    await sees(/^3 rows/);
    await press("Chart");
    await page.getByRole("figure").filter({ hasText: HOSTILE }).waitFor();
    await judge(page, "sql bars");

    await run("select date '2001-01-01' + (total + 10)::int * (total + 10)::int as day, country, sum(total)\nfrom \"Orders\"\ngroup by 1, 2");
    await page.getByRole("slider", { name: "sum" }).press("Home");
    const said = await page.getByRole("slider").getAttribute("aria-valuetext");
    check(said.startsWith("Jan 1, 2001, 00:00") && said.includes("de -100"), `the chart says ${said}`);
    await editor.press("Control+End");
    await keyboard.type(", to");
    await page.getByRole("option", { name: "total int8" }).waitFor();
    await judge(page, "sql lines");
    check(page.url().includes("view=chart") && page.url().includes("sql=select+date"), "a link does not have the query");

    await press("Table");
    await run("select pg_sleep(3000)");
    await meanwhile("runs");
    await press("Cancel");
    await sees("Cancelled.");
    await meanwhile("ended");

    // Rows are shown while a statement goes on.
    await run("subscribe with (start = 'earliest') select country from \"Orders\" where _offset < 2");
    await sees("Running: 2 rows");
    await page.getByRole("cell", { name: "fr" }).waitFor();
    await run('create continuous query copy_all as insert into copies select total from "Orders"');
    await sees(/^CREATE/);

    await meanwhile("elsewhere");
    await meanwhile("runs");
    await page.getByRole("link", { name: "Running" }).press("Enter");
    await page.getByRole("row").filter({ hasText: "pg_sleep" }).waitFor();
    await page.getByRole("row").filter({ hasText: "copy_all" }).filter({ hasText: "into copies" }).getByText("waiting").waitFor();
    await judge(page, "sql running wide");
    await page.setViewportSize({ width: 390, height: 800 });
    await page.emulateMedia({ colorScheme: "dark" });
    await judge(page, "sql running");
    await page.getByRole("row").filter({ hasText: "pg_sleep" }).getByRole("button").press("Enter");
    await sees("The statement is being cancelled");
  },
});
