// What the JavaScript tests share. Their argument is the HOST:PORT of a node.
import { once } from "node:events";
import http from "node:http";
import { Cache } from "../../kvserver/clients/cache.mjs";

export const node = process.argv[2];
export const cache = new Cache(node, { patience: 240 });

export function times(count, call) {
  return Array.from({ length: count }, (_, at) => call(at));
}

// Starts a proxy that records its requests. `hold` may delay or answer one before it is passed on.
// If it returns "lose", the client gets a 502 in place of the node's answer.
export async function proxy(context, hold = () => {}, settings = {}) {
  const front = { requests: [], connections: 0 };
  const server = http.createServer(async (request, response) => {
    front.requests.push(request);
    const verdict = await hold(request, response);
    if (response.writableEnded) return;
    const { method, headers, url } = request;
    request.pipe(http.request(`http://${node}${url}`, { method, headers }, (answer) => {
      if (verdict === "lose") answer.resume().on("end", () => response.writeHead(502).end());
      else answer.pipe(response.writeHead(answer.statusCode, answer.headers));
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
