// What the JavaScript tests share. Their argument is the HOST:PORT of a node.
import { once } from "node:events";
import http from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Cache } from "../../kvserver/clients/cache.mjs";

export const node = process.argv[2];
export const cache = new Cache(node, { patience: 240 });

export function times(count, call) {
  return Array.from({ length: count }, (_, at) => call(at));
}

// Starts a proxy that records its requests. `hold` may delay or answer one before it is passed on.
// If it returns "lose", the client gets a 502 in place of the node's answer. Its own answers have
// kvserver's header. The writes that open a name go to `front.onOpening` instead of `hold`.
export async function proxy(context, hold = () => {}, settings = {}) {
  const front = { requests: [], openings: [], connections: 0 };
  const server = http.createServer(async (request, response) => {
    const closed = new Promise((resolve) => response.on("close", resolve));
    const isOpening = request.headers["idempotency-key"]?.endsWith(":1");
    (isOpening ? front.openings : front.requests).push(request);
    response.setHeader("X-Raft-Node", "1");
    const verdict = await (isOpening ? front.onOpening : hold)?.(request, response);
    if (response.writableEnded) return;
    const { method, headers, url } = request;
    request.pipe(http.request(`http://${node}${url}`, { method, headers }, (answer) => {
      if (verdict === "lose") answer.resume().on("end", () => response.writeHead(502).end());
      else answer.pipe(response.writeHead(answer.statusCode, answer.headers));
      closed.then(() => answer.destroy());  // A watch would never end.
    }));
  });
  server.on("connection", () => ++front.connections).keepAliveTimeout = 0;
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => {
    server.close();
    server.closeAllConnections();
  });
  // The long timeout keeps a busy machine from causing retries, which the tests would count.
  front.cache = new Cache(`127.0.0.1:${server.address().port}`,
                          { patience: 240, timeout: 240, ...settings });
  return front;
}

export async function until(isSo) {
  while (!await isSo()) await sleep(10);
}
