// The console's single sign-on (tests/web/oidc_slow_cases.py and keycloak_slow_cases.py).
"use strict";
const { check, judge, meanwhile, tell } = require("./reader.js");

tell({
  async singleSignOn(page) {
    const home = page.url();
    const view = "#/topics/orders/partitions?x=a%26b";
    const button = page.getByRole("button", { name: "Log in with single sign-on" });

    // A link that names the server differently than the provider does.
    await page.goto(home.replace("127.0.0.1", "localhost") + view);
    await button.click();
    await page.getByRole("alert").getByText("is not assigned").waitFor();
    check(!(await page.getByLabel("Password").count()), "it asks for a password that the cluster cannot check");
    await judge(page, "a refused single sign-on");

    await meanwhile("assign");
    await button.click();
    await page.getByRole("heading", { level: 1, name: "orders" }).waitFor();
    check(page.url() === home + view, `the login has ended at ${page.url()}`);
    await page.reload();
    await page.locator("#who").getByText("alice@example.com").waitFor();
    await page.locator("#who").getByText("Read-only").waitFor();
    await page.getByRole("heading", { level: 1, name: "orders" }).waitFor();
    await judge(page, "after single sign-on");

    await page.getByRole("button", { name: "Log out" }).click();
    await button.waitFor();

    await page.goto(`${home}?error=x&error_description=made+up&state=x`);
    await button.waitFor();
    check(!(await page.getByText("made up").count()), "a link has put its text into the form");
  },

  async keycloak(page, name, password) {
    const home = page.url();
    const view = "#/topics/orders/partitions";
    const button = page.getByRole("button", { name: "Log in with single sign-on" });

    await page.goto(home + view);
    await button.click();
    await page.locator("#kc-form-login #username").fill(name);
    await page.locator("#kc-form-login #password").fill(password);
    await page.locator("#kc-login").click();
    await page.getByRole("heading", { level: 1, name: "orders" }).waitFor();
    await page.locator("#who").getByText(name).waitFor();
    check(page.url() === home + view, `the login has ended at ${page.url()}`);

    // Keycloak sends the browser back without a question, and asks for the password at the next login.
    await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name: "Log out" }).click()]);
    await button.click();
    await page.locator("#kc-form-login #password").waitFor();
  },
});
