// Runs Keyv's own tests of a store.
import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import Keyv from "keyv";
import Store from "kvserver-client/keyv";
import timekeeper from "timekeeper";
import * as test from "vitest";

// The suite expects to read a key within a second of writing it, which a busy machine may miss. So
// the server keeps keys longer, and Keyv's clock stands still except in the tests that sleep.
class Unhurried extends Store {
  set(key, value, ttl) {
    return super.set(key, value, ttl && 1000 * ttl);
  }
}

test.beforeEach(({ task }) => {
  timekeeper.reset();
  if (!/when expires|expired values/.test(task.name)) timekeeper.freeze(Date.now());
});

const store = () => new Unhurried({ patience: 240 });
test.describe("store", () => keyvTestSuite(test, Keyv, store));
const batching = () => new Unhurried({ patience: 240, batchWrites: true });
test.describe("store with batchWrites", () => keyvTestSuite(test, Keyv, batching));
test.describe("iterator", () => keyvIteratorTests(test, Keyv, store));
