// A person who browses, copies and replays records (reader.js). browse_slow_cases.py and copy_slow_cases.py prepare the topics and judge them.
"use strict";
const fs = require("node:fs");
const { check, go, judge, meanwhile, tell } = require("./reader.js");

const button = (page, name) => page.getByRole("button", { name, exact: true }).last();
const press = (page, name) => button(page, name).press("Enter");
const sees = (page, text) => page.getByText(text).first().waitFor();
const box = (page) => page.getByLabel("Search records");
const range = (first, last) => Array.from({ length: Math.abs(last - first) + 1 }, (_, i) => first + Math.sign(last - first) * i);

async function search(page, text) {
  await box(page).fill(text);
  await box(page).press("Enter");
}

/** Waits for the end of the search, and checks the numbers of its orders. */
async function shows(page, numbers) {
  await sees(page, /^\d+ records?; \d+ read$/);
  const keys = await page.locator("summary > :nth-child(4)").allTextContents();
  check(keys.join() === numbers.map((n) => `order-${n}`).join(), `${page.url()} shows ${keys}, not ${numbers}`);
}

async function judgeLooks(page, name) {
  for (const [width, colorScheme] of [[390, "dark"], [1400, "light"]]) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    await judge(page, `${name} ${width}`);
  }
}

async function turnPages(page) {
  await go(page, "#/topics/orders/messages?limit=20", "orders");
  await shows(page, range(44, 25));
  for (const [name, numbers] of [["Older ›", range(24, 5)], ["Older ›", range(4, 0)], ["Older ›", range(4, 0)], ["‹ Newer", range(24, 5)]]) {
    await press(page, name);
    await shows(page, numbers);
  }
  await page.reload();
  await shows(page, range(24, 5));

  // Addresses that other screens link to, and that people have saved.
  await go(page, "#/topics/orders/messages?partition=1&from=5&limit=2", "orders");
  await shows(page, [16, 19]);
  await press(page, "‹ Older");
  await shows(page, [10, 13]);
  await go(page, "#/topics/orders/messages?from=2023-11-14T22:14:00Z&value=Neil", "orders");
  await shows(page, [40, 43]);
}

async function typeFilters(page) {
  await go(page, "#/topics/orders/messages", "orders");
  for (const key of ["/", "ArrowDown"]) await page.keyboard.press(key);
  await page.emulateMedia({ colorScheme: "dark" });
  await judge(page, "the offered filters");
  await page.keyboard.press("Enter");
  await page.keyboard.type("order-7\n");
  await shows(page, [7]);
  for (const key of ["Backspace", "Backspace", "8", "Enter"]) await page.keyboard.press(key);
  await shows(page, [8]);
  await press(page, "Remove key: order-8");

  await search(page, "partition:one");
  await sees(page, "partition: needs a whole number");
  await search(page, "Åse O'Neil until:2023-11-14 22:13:39Z value.total > 10 OR key = 'a key:b'");
  await shows(page, [19, 16, 13]);
  await press(page, "Check every record");
  await sees(page, "3 records; 45 read");
}

/** A field needs no `value.`, text ignores case, and the controls and the chips show the same. */
async function useControls(page) {
  const control = (name) => page.getByLabel(name, { exact: true });
  for (const [text, numbers] of [["total > 40", [44, 43, 42]], ["åSE o'neil total<8", [7, 4, 1]], ["total = 0.5 OR (items[0].count=2 AND key = 'order-9')", [9, 2]],
    ["customer.name NOT LIKE '%total > 1%' AND total >= 42", [44]]]) {
    await go(page, "#/topics/orders/messages", "orders");
    await search(page, text);
    await shows(page, numbers);
  }
  await search(page, "paid = yes");
  await sees(page, "a text in single quotes");

  await go(page, "#/topics/orders/messages", "orders");
  await search(page, "SRC=X");
  await shows(page, range(44, 0).filter((n) => n % 3 === 2));
  await sees(page, "SRC=X is searched for as text");
  await control("Match case").check();
  await page.reload();
  await sees(page, "No record matches.");

  await go(page, "#/topics/orders/messages", "orders");
  await control("In partition").selectOption("1");
  await control("From offset").fill("ten");
  await page.keyboard.press("Enter");
  await sees(page, "offset: needs a whole number");
  await control("From offset").fill("10");
  await page.keyboard.press("Enter");
  await shows(page, [31, 34, 37, 40, 43]);
  await control("Until").fill("2023-11-15T07:13:57");
  await shows(page, [31, 34, 37]);
  await press(page, "Remove offset: 10");
  await control("Since").fill("2023-11-15T07:13:54");
  await shows(page, [34, 37]);

  await page.reload();
  await shows(page, [34, 37]);
  const values = await Promise.all(["In partition", "From offset", "Since", "Until"].map((name) => control(name).inputValue()));
  check(values.join() === "1,,2023-11-15T07:13:54,2023-11-15T07:13:57", `the controls have ${values}`);
  await page.setViewportSize({ width: 390, height: 900 });
  await press(page, "More");
  await judgeLooks(page, "the controls of a search");
}

async function readRecord(page) {
  await press(page, "Columns");
  await page.getByLabel("value.id", { exact: true }).check();
  await page.getByLabel("Another field").fill("value.items[0].sku");
  await press(page, "Apply");
  await page.reload();
  await shows(page, [19, 16, 13]);
  const cells = await page.locator("summary").first().locator(".field").allTextContents();
  check(cells.join() === "9223372036854775788,A-17", `the columns have ${cells}`);

  await page.locator("summary").first().press("ArrowDown");
  await page.keyboard.press("Enter");
  const tree = page.locator(".json");
  await sees(tree, '"id": 9223372036854775791,');
  await judgeLooks(page, "an open record");
  await press(page, "value.items");
  await tree.getByText("A-17").waitFor({ state: "hidden" });
  await press(page, "value.scans");
  await press(page, "Show more (50 are left)");
  await sees(tree, /^249$/);

  await tree.getByText('"id":').hover();
  await button(page, "Filter").click();
  await shows(page, [16]);
}

async function chooseDecoders(page) {
  await go(page, "#/topics/counts/messages", "counts");
  await page.getByLabel("Key decoder").selectOption("Int64");
  await page.getByLabel("Value decoder").selectOption("Double");
  await search(page, "key:9223372036854775808");
  await sees(page, "is not valid as Int64");
  await search(page, "key:4611686018427387905");
  await sees(page, /^1 record;/);
  await sees(page, /^1\.5$/);
  await page.getByLabel("Value decoder").selectOption("Hex");
  await sees(page, "3ff8000000000000");
}

async function exportAll(page) {
  const requests = /limit=1000000/;
  await page.route(requests, (route) => route.continue({ url: route.request().url().replace(requests, "limit=7") }));

  for (const [format, query, numbers] of [["Decoded CSV", "where=value.total>8", range(44, 10)], ["JSON", "from=start", range(0, 44)]]) {
    await go(page, `#/topics/orders/messages?limit=2&${query}`, "orders");
    await shows(page, numbers.slice(0, 2));
    await press(page, /›/);
    await shows(page, numbers.slice(2, 4));

    await press(page, format);
    const [file] = await Promise.all([page.waitForEvent("download"), press(page, "Export")]);
    const exported = fs.readFileSync(await file.path(), "utf8").match(/(?<=order-)\d+/g);
    check(exported.join() === numbers.join(), `${format} has ${exported}`);
  }

  await page.route(requests, (route) => route.fulfill({ body: "" }));
  await press(page, "Raw CSV");
  await press(page, "Export");
  await sees(page, "No file was saved");
  await judge(page, "an export that broke off");

  await page.route(requests, (route) => route.fulfill({ body: '{"end":"all","missing":[2]}\n' }));
  await press(page, "Export");
  await sees(page, "These partitions could not be read: 2.");
  await press(page, "Close");
}

async function replayForged(page) {
  await go(page, "#/topics/bills.DLT/messages", "bills.DLT");
  await press(page, "Replay dead letters");
  await button(page, "Replay 1 record to bills").waitFor();
  await sees(page, "Every consumer of the original topic gets the records.");
  await sees(page, "Tick only the topics that you expect");
  await judgeLooks(page, "a replay to several topics");

  await page.getByLabel("payouts: 1 record").check();
  await button(page, "Replay 2 records to 2 topics").waitFor();
  await page.getByLabel("payouts: 1 record").uncheck();
  await press(page, "Replay 1 record to bills");
  await sees(page, "Left out: 2 records for other topics.");

  await press(page, "Close");
  await page.locator("summary").getByText("replayed").waitFor();
  await press(page, "Replay dead letters");
  await sees(page, "Left out: 1 record that was already replayed.");
  check(!(await page.getByLabel("payouts: 1 record").isChecked()), "the forged letters are chosen, now that only they are left");
  await page.getByLabel("Only those not yet replayed").uncheck();
  await press(page, "Preview");
  await button(page, "Replay 1 record to bills").waitFor();
  await sees(page, "Letters that were replayed before are written again");
}

async function previewCopy(page, from, to) {
  await go(page, `#/topics/${from}/messages`, from);
  await press(page, "Copy to topic");
  await page.keyboard.type(to);
  await press(page, "Preview");
  await button(page, "Copy 5 records").waitFor();
}

async function copyWithTrouble(page) {
  await previewCopy(page, "mixed", "compacted");
  await press(page, "Copy 5 records");
  await sees(page, "Wrote 2 of 5 records");
  await sees(page, "Partition 0, offsets 1 to 2 (2 records for compacted)");
  await judge(page, "a copy that has failed");
  await meanwhile("stop_compacting");
  await press(page, "Retry the failed records");
  await sees(page, "Wrote 5 of 5 records");

  await previewCopy(page, "large", "stopped");
  await page.route("**/copy?*", (route) => page.keyboard.press("Escape").then(() => page.locator("dialog").waitFor({ state: "detached" })).then(() => route.continue()), { times: 1 });
  await press(page, "Copy 5 records");
  await sees(page, "Not tried yet");
  await press(page, "Continue");
  await sees(page, "Wrote 5 of 5 records");

  await previewCopy(page, "mixed", "stopped");
  await page.route("**/copy?*", async (route) => {
    const preview = await route.fetch({ postData: { ...route.request().postDataJSON(), execute: false } }), answer = await preview.json();
    answer.failed = [{ partition: 0, first: "0", last: "0", records: 1, topic: "stopped", in_doubt: true, message: "no answer" }];
    await route.fulfill({ json: answer });
  }, { times: 1 });
  await press(page, "Copy 5 records");
  await sees(page, "Perhaps written, so a retry may write them twice");
  await press(page, "Close");

  await previewCopy(page, "mixed", "stopped");
  await page.route("**/copy?*", (route) => route.fulfill({ status: 503, body: "upstream reset" }));
  await press(page, "Copy 5 records");
  await sees(page, "some of these may be written");
  check(!(await button(page, "Continue").count()), "it offers to write what may be written already");
}

tell({
  controls: useControls,

  async browse(page, exportPath) {
    for (const chapter of [turnPages, typeFilters, readRecord, chooseDecoders, exportAll]) await chapter(page);

    await go(page, "#/topics/orders/messages?from=start&limit=3", "orders");
    await shows(page, [0, 1, 2]);
    await press(page, "Decoded CSV");
    await page.getByRole("dialog").getByLabel("Records").selectOption("Only the 3 on this page");
    const [file] = await Promise.all([page.waitForEvent("download"), press(page, "Export")]);
    await file.saveAs(exportPath);
  },

  async warnings(page) {
    for (const [topic, format, words] of [["ids", "Decoded CSV", "which spreadsheets round"], ["large", "Raw CSV", "1 record is cut at 1 MiB"]]) {
      await go(page, `#/topics/${topic}/messages`, topic);
      await sees(page, /^1 record; \d+ read$/);
      await press(page, format);
      await sees(page, words);
    }

    await page.route("**/api/topics*", async (route) => {
      const response = await route.fetch();
      await route.fulfill({ response, headers: { ...response.headers(), "Ottla-Warning": "a word from the server" } });
    });
    await go(page, "#/topics", "Topics");
    await page.getByText("Warning: a word from the server.").first().waitFor();
  },

  async replay(page) {
    await go(page, "#/topics/orders.dlq/messages", "orders.dlq");
    await press(page, "Replay dead letters");
    await sees(page, "3 records will be written to orders.");
    await sees(page, "orders puts invalid records into orders.dlq");
    await judgeLooks(page, "the preview of a replay");
    await press(page, "Replay 3 records to orders");
    await sees(page, "3 records have already failed again");
    await page.getByRole("link", { name: "Show them" }).press("Enter");

    await page.locator("summary", { hasText: /order-1.*failed again/ }).press("Enter");
    await sees(page, "A dead letter from orders");
    await judge(page, "a dead letter");
    await press(page, "Edit and produce");
    await page.getByRole("textbox", { name: "Value" }).fill("edited");
    await press(page, "Produce");
    await sees(page, "It went to orders.dlq");
    await meanwhile("stop_validating");
    await press(page, "Produce");
    await sees(page, "Written: partition 0");
    await press(page, "Replay to orders");
    await press(page, "Replay 1 record to orders");
    await sees(page, "Wrote 1 of 1 record");

    await replayForged(page);
    await copyWithTrouble(page);
  },
});
