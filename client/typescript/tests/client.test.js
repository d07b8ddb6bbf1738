import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { inspect } from "node:util";
import { ConnectError, Engine, InDoubt, Key, NotDone, Refused } from "rowlock";
import { cases, EVENT, serve } from "./support.js";

for (const [name, script, outcome] of cases("retries.txt")) {
  test(name, async () => {
    const [method, ...tries] = script.split(" ");
    const { engine, requests, pauses, clock } = serve([...tries]);
    assert.equal(await engine.client.request(method, "/x").catch((error) => error.name), outcome);
    if (script.endsWith("*")) assert.ok(clock.now() >= 28_000 && clock.now() <= 30_000 && requests.length < 40);
    else assert.deepEqual([requests.length, pauses.length], [tries.length, tries.length - 1]);
    pauses.forEach((ms, index) => assert.ok(ms >= 1000 * (/\+(\d+)/.exec(tries[index])?.[1] ?? 0.05)));
    const keys = new Set(requests.map((request) => request.headers["idempotency-key"]));
    assert.deepEqual([keys.size, keys.has(undefined)], [1, method === "GET"]);
  });
}

test("later_pages_keep_the_filters_and_drop_the_start", async () => {
  for (const [path, query] of [["/x", { q: "a", page: 2 }], ["/x?q=a&after=7", undefined]]) {
    const { engine, requests } = serve([{ items: [1], nextCursor: "c" }, { items: [2] }]);
    const items = [];
    for await (const item of engine.client.pages(path, "items", query)) items.push(item);
    assert.deepEqual([items, requests[1].path], [[1, 2], "/x?q=a&cursor=c"]);
  }
});

test("retry_after_as_a_date_is_respected", async () => {
  await assert.rejects(serve(["429+Fri, 01 Jan 2100 00:00:00 GMT", "ok"]).engine.event("e"), NotDone);
});

test("doubt_lasts_through_repeats_until_it_is_resolved", async () => {
  const { engine } = serve([EVENT, "reset", "refused", "refused", "refused", "held"], 0);
  const event = await engine.event("e");
  const hold = (key) => event.hold("ann", Key.of(key)).best(1).send();
  const { pending } = await hold("1").catch((error) => error);
  await assert.rejects(hold("1"), InDoubt);
  await assert.rejects(hold("2"), NotDone);
  await assert.rejects(pending.resolve(0), InDoubt);
  assert.equal((await pending.resolve(0)).state, "held");
});

test("real_network_errors_are_told_apart", async (t) => {
  const server = createServer((request) => request.socket.destroy()).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address();
  const post = (scheme) => new Engine(`${scheme}://127.0.0.1:${port}`, "k").withTimeout(0).client.request("POST", "/x");
  await assert.rejects(post("http"), InDoubt);
  await assert.rejects(post("https"), ConnectError);
  server.close().closeAllConnections();
  await assert.rejects(post("http"), NotDone);
});

test("mistakes_fail_before_any_request", async () => {
  const { engine, requests } = serve([]);
  assert.throws(() => new Engine("127.0.0.1:8080", "k"), /URL/);
  for (const key of [undefined, "", "k\n"]) assert.throws(() => new Engine("http://127.0.0.1", key), /API key/);
  assert.throws(() => engine.withTimeout(NaN), /timeout/);
  for (const providerTimeout of [0, -1, NaN]) {
    assert.throws(() => new Engine("http://127.0.0.1", "k", { providerTimeout }), /providerTimeout/);
  }
  assert.throws(() => Key.of(""), /empty/);
  await assert.rejects(engine.client.request("POST", "/x", { key: "text" }), /Key.of/);
  await assert.rejects(engine.order(undefined, "b"), /customer/);
  await assert.rejects(engine.orderByReference(".."), /not an id/);
  await assert.rejects(engine.recover({ name: "my bank" }), /name/);
  assert.deepEqual(requests, []);
});

test("printed_order_lacks_the_api_key", async () => {
  const { engine } = serve(["held"]);
  assert.doesNotMatch(inspect([engine, engine.client, await engine.order("ann", "b")], { depth: 9 }), /secret/);
});

const SEATS = { seats: ["1", "2"].map((seatNumber) => ({ seatNumber })), areas: [{ id: "a", name: "Pit" }] };
const STATE = 'id: 5\r\ndata: {"type":"state","revision":5,\r\ndata: "seats":"AS","areas":[]}\r\n\r\n:\n\n';
const CHANGE = 'id: 6\ndata: {"type":"change","revision":6,"seats":[[0,"R"]],"areas":[{"id":"a","available":3}]}\n\n';

function byteByByte(text) {
  const bytes = [...Buffer.from(text)];
  const pull = (stream) => (bytes.length ? stream.enqueue(Uint8Array.of(bytes.shift())) : stream.close());
  return new Response(new ReadableStream({ pull }), { headers: { "content-type": "text/event-stream" } });
}

test("stream_resumes_behind_the_last_whole_event", async () => {
  const outage = Array(50).fill("502");
  const streams = [byteByByte(STATE + CHANGE.slice(0, 30)), ...outage, byteByByte(CHANGE), "404/event-not-found"];
  const { engine, requests } = serve([EVENT, SEATS, ...streams]);
  const seen = [];
  await assert.rejects(async () => {
    for await (const { isSnapshot, seats, areas } of (await engine.event("e")).seats()) {
      seen.push([isSnapshot, seats.map(([seat, state]) => `${seat.number} ${state}`), areas]);
    }
  }, Refused);
  assert.deepEqual(seen, [[true, ["1 available", "2 sold"], []], [false, ["1 held"], [["Pit", 3]]]]);
  assert.deepEqual(requests.slice(-2).map((request) => request.headers["last-event-id"]), ["5", "6"]);
});

test("stream_that_is_left_or_aborted_closes_its_connection", async () => {
  for (const aborts of [false, true]) {
    const { engine, requests } = serve([EVENT, SEATS, byteByByte(STATE)]);
    const stop = new AbortController();
    const stream = (await engine.event("e")).seats(stop.signal);
    await stream.next();
    if (aborts) stop.abort();
    assert.ok((await (aborts ? stream.next() : stream.return())).done);
    assert.ok(requests[2].signal.aborted);
  }
});
