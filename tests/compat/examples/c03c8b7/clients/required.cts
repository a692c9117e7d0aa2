// Loads the package of release c03c8b7 with `require`, and with its types.
import client = require("kvserver-client");
import Store = require("kvserver-client/keyv");

export = async (settings: client.Settings): Promise<unknown[]> => [
  await new client.Cache(settings).get("js/filled"),
  await new Store({ ...settings, prefix: "js/" }).get("filled"),
  typeof client.CacheError,
  Store.default === Store,
];
