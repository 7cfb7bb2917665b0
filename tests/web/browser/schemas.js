// Stories of a developer who works with schemas (reader.js).
"use strict";
const { HOSTILE, check, go, judge, reach, tell } = require("./reader.js");

const press = async (page, name, role = "button", within = page) => {
  await reach(page, within.getByRole(role, { name, exact: true }));
  await page.keyboard.press(role === "checkbox" ? "Space" : "Enter");
};
const confirm = (page, name) => press(page, name, "button", page.getByRole("dialog"));
const closed = (page) => page.getByRole("dialog").waitFor({ state: "detached" });
const heading = (page, name) => page.locator("main:not([aria-busy])").getByRole("heading", { level: 1, name }).waitFor();

/** On a wide screen by day, and on a phone by night. */
async function judgeBoth(page, name) {
  await page.setViewportSize({ width: 390, height: 900 });
  await page.emulateMedia({ colorScheme: "dark" });
  await judge(page, `${name}, on a phone`);
  await page.setViewportSize({ width: 1280, height: 900 });
  await page.emulateMedia({ colorScheme: "light" });
  await judge(page, name);
}

const fields = ["id", "customer", "street", "city"].map((name) => ({ name, type: "string" }));
const order = (...more) => JSON.stringify({ type: "record", name: "Order", doc: HOSTILE, fields: [...fields, { name: "price", type: "Money" }, ...more] }, null, 2);
const SUBJECT = `a/b %?${HOSTILE}`;

async function register(page, subject, schema, references = "") {
  await go(page, "#/schemas", "Schemas");
  await press(page, "Register schema");
  await page.getByRole("textbox", { name: "Subject" }).fill(subject);
  await page.getByRole("textbox", { name: "Schema" }).fill(schema);
  await page.getByLabel("References").fill(references);
  await confirm(page, "Register");
  await heading(page, subject);
}

async function written(page, offset) {
  await press(page, "Produce");
  await page.locator("main").getByRole("link", { name: `partition 0, offset ${offset}` }).waitFor();
}

tell({
  /** By keyboard, a subject's whole life. */
  async subjects(page) {
    await go(page, "#/schemas", "Schemas");
    await page.getByText("No schemas yet").waitFor();
    await judgeBoth(page, "schemas, none");
    await register(page, "..", '"int"');
    await register(page, "money", '{"type":"fixed","name":"Money","size":8}');
    await register(page, SUBJECT, order(), "Money = money");
    await judgeBoth(page, "a subject");

    await press(page, "New version");
    const text = page.getByRole("textbox", { name: "Schema" });
    await text.fill("{");
    await confirm(page, "Check");
    await page.getByText("It cannot be registered:").waitFor();
    await text.fill(order({ name: "coupon", type: "string" }));
    await confirm(page, "Register");
    await page.getByText("not compatible with version 1").waitFor();
    await page.getByRole("listitem").getByText(/coupon.*READER_FIELD_MISSING_DEFAULT_VALUE/).waitFor();
    await judgeBoth(page, "a version that is refused");
    await text.fill(order({ name: "coupon", type: "string", default: "" }));
    await confirm(page, "Check");
    await page.getByText("It is compatible (BACKWARD).").waitFor();
    const [diff, bar] = await Promise.all([page.getByRole("region", { name: "Difference" }), page.locator("dialog .bar")].map((e) => e.boundingBox()));
    check(diff.y + diff.height <= bar.y + 1, "the difference is out of sight");
    await confirm(page, "Register");
    await heading(page, "2 versions");

    await press(page, "Changes", "link");
    await page.getByText("5 lines added, 0 lines removed.").waitFor();
    await page.locator("ins", { hasText: '"coupon"' }).waitFor();
    await judgeBoth(page, "the changes of a version");
    await press(page, /^Show \d+ unchanged lines/);
    await page.getByText('"customer"').waitFor();

    await press(page, "Compatibility: BACKWARD");
    await page.getByLabel("Level").selectOption("FULL_TRANSITIVE");
    await judge(page, "the dialog of a level");
    await confirm(page, "Set");
    await page.getByRole("button", { name: "Compatibility: FULL_TRANSITIVE" }).waitFor();

    await press(page, "References", "link");
    await press(page, "money", "link");
    await heading(page, "money");
    await press(page, "References", "link");
    await page.getByRole("link", { name: SUBJECT }).nth(1).waitFor();
    await judgeBoth(page, "who references a version");
    await press(page, "Delete");
    await confirm(page, "Delete");
    await page.getByRole("alert").getByText(/reference/).waitFor();
    await judge(page, "a deletion that is refused");

    await go(page, `#/schemas/${encodeURIComponent(SUBJECT)}?version=2`, "2 versions");
    await press(page, "Delete this version");
    await confirm(page, "Delete");
    await heading(page, "1 version");
    await page.getByRole("combobox", { name: "Version" }).selectOption("2 (deleted)");
    await page.getByText('"coupon"').waitFor();

    await go(page, "#/schemas", "3 subjects");
    await press(page, `choose ${SUBJECT}`, "checkbox");
    await press(page, "Delete 1 subject");
    await confirm(page, "Delete");
    await closed(page);
    await heading(page, "2 subjects");
    await press(page, "Show deleted", "checkbox");
    await press(page, `choose ${SUBJECT}`, "checkbox");
    await judgeBoth(page, "schemas, one deleted");
    await press(page, "Delete 1 subject");
    await press(page, /^Delete permanently/, "checkbox");
    await confirm(page, "Delete");
    await heading(page, "2 subjects");
    await go(page, "#/schemas/gone", "This does not exist");
  },

  async many(page) {
    await go(page, "#/schemas", "50,000 subjects");
    await page.keyboard.press("End");
    await page.getByRole("link", { name: "subject-49999" }).waitFor();
    check((await page.getByRole("row").count()) < 300, "all rows are drawn");
    await page.keyboard.press("/");
    await page.keyboard.type("ct-4321");
    await heading(page, "10 subjects");
  },

  /** The test that runs this story compares what was written. */
  async forms(page) {
    const box = (name) => page.getByRole("textbox", { name, exact: typeof name === "string" });
    await go(page, "#/topics/orders/write", "orders");
    await box("Key").fill("7");
    await box(/^id/).fill("9223372036854775807");
    await page.getByLabel("note is").selectOption("string");
    await box("note").fill(HOSTILE);
    for (const sku of ["a", "b"]) {
      await press(page, "Add to lines");
      await page.keyboard.type(sku);
    }
    await judgeBoth(page, "the form of an Avro schema");
    await press(page, "Remove lines 1");
    await written(page, 0);

    await go(page, "#/topics/orders/messages?where=value.state%3D'PAID'", "orders");
    await page.getByText('{"id":9223372036854775807,').click();
    await page.getByRole("link", { name: "orders-value, version 1" }).waitFor();
    await judgeBoth(page, "a decoded record");
    await press(page, "Produce again");
    await confirm(page, "Produce");
    await closed(page);

    await go(page, "#/topics/orders/write", "orders");
    await box("Key").fill("7");
    await press(page, /^Tombstone/, "checkbox");
    await written(page, 2);

    await go(page, "#/topics/users/write", "users");
    await box("age").fill("-1");
    await press(page, "Produce");
    await page.getByText("/age is -1, but minimum is 0").waitFor();
    await box("age").fill("36");
    await page.getByLabel(HOSTILE).selectOption("true");
    await press(page, "Add to labels");
    await box("key of labels 1").fill("a");
    await box("labels 1").fill("b");
    await press(page, "Fill in friend", "checkbox");
    await box("age").nth(1).fill("1");
    await judgeBoth(page, "the form of a JSON schema");
    await written(page, 0);
    await press(page, "Edit the value as JSON", "checkbox");
    check(JSON.parse(await box("Value as JSON").inputValue()).friend.age === 1, "the JSON is not that of the form");
    await box("Value as JSON").fill('{"age":2},"key":{');
    await press(page, "Produce");
    await page.getByText("Value is not JSON").waitFor();
    await box("Value as JSON").fill('{\n"age": 2\n}');
    await written(page, 1);

    await go(page, "#/topics/clicks/write", "clicks");
    await box("page").fill("/");
    await press(page, "Add to path");
    await page.keyboard.type("3");
    await page.getByLabel("kind").selectOption("HOLD");
    await written(page, 0);
    await page.getByLabel("Value message").selectOption("web.Scroll");
    await box("by").fill("4");
    await written(page, 1);
    await go(page, "#/topics/clicks/messages", "clicks");
    await page.getByText('{"by":4}').click();
    await page.getByText("message web.Scroll").waitFor();
    await press(page, "Produce again");
    await box(/^Value, as JSON/).fill('{"by":5}');
    await judge(page, "a decoded record that is edited");
    await confirm(page, "Produce");
    await closed(page);

    await go(page, "#/topics/bills/write", "bills");
    await box("price").fill("12.50");
    await box("day").fill("2026-01-31");
    await written(page, 0);

    await go(page, "#/topics/odd/messages", "odd");
    await page.getByText("····c·").click();
    await page.getByText("00 00 00 00 63 02").waitFor();
    await page.getByText("[[[[").click();
    await page.getByRole("button", { name: "Produce again" }).nth(1).waitFor();
    await go(page, "#/schemas", "Schemas");
    await page.getByRole("link", { name: "\\u{202e}a" }).waitFor();
    await press(page, "␣", "link");
    await heading(page, "␣");
    await press(page, "New version");
    await confirm(page, "Register");
    await page.getByText("Nothing new was registered").waitFor();
  },
});
