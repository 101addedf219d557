// A topic of Avro orders, and a schema registry on 127.0.0.1 that has their schema.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { MARKUP } from './daemon.js';

export const ORDERS = 120;
export const FIRST_MS = Date.UTC(2024, 2, 31, 0, 0); // one order a minute; Europe changes its clocks after the 60th

const record = (name, fields) => ({ type: 'record', name, fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })) });
const SCHEMA = record('shop.Order', {
  id: 'long',
  state: { type: 'enum', name: 'State', symbols: ['NEW', 'PAID', 'SHIPPED'] },
  total: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 },
  customer: record('Customer', { name: 'string', city: 'string', member: 'boolean' }),
  items: { type: 'array', items: record('Item', { sku: 'string', quantity: 'int' }) },
  placed: { type: 'long', logicalType: 'timestamp-millis' },
  note: ['null', 'string'],
});
const CUSTOMERS = [['Åsa Lindqvist', 'Oslo'], ['René Müller', 'Zürich'], ['佐藤 花子', 'Kyoto'], ['=HYPERLINK("x")', 'Rome']];

function long(value) {
  const bytes = [];
  for (let rest = BigInt(value) << 1n; rest > 0n || !bytes.length; rest >>= 7n) bytes.push(Number(rest & 127n) | (rest > 127n ? 128 : 0));
  return bytes;
}
const text = (value) => [...long(Buffer.byteLength(value)), ...Buffer.from(value)];
const base64 = (bytes) => Buffer.from(bytes.flat(Infinity)).toString('base64');

/** Order 117 has an unknown schema, and order 118 has a long note. */
function order(i) {
  const cents = 999 + i * 137;
  const items = Array.from({ length: 1 + (i % 3) }, (_, n) => [text(`SKU-${100 + i + n}`), long(n + 1)]);
  const note = i === 118 ? `${'Please call me first. '.repeat(60)}Thank you.` : i === 119 ? MARKUP : null;
  const value = [0, 0, 0, 0, i === 117 ? 9 : 1, long(9007199254740993n + BigInt(i)), long(i % 3), long(2), cents >> 8, cents & 255, CUSTOMERS[i % 4].map(text), i % 2,
    long(items.length), items, 0, long(FIRST_MS + i * 60e3), note ? [2, text(note)] : 0];
  return JSON.stringify({ ts: FIRST_MS + i * 60e3, key_base64: base64([0, 0, 0, 0, 0, 0, 16, i]), payload_base64: base64(value), headers: ['source', i % 2 ? 'web' : 'app'] });
}

export function fillShop({ command }) {
  command(['topics', 'create', 'shop', '-p', '1', '-c', 'retention.ms=-1']);
  command(['produce', '-J', '-t', 'shop'], Array.from({ length: ORDERS }, (_, i) => `${order(i)}\n`).join(''));
}

export async function startRegistry() {
  const server = createServer((request, response) => {
    const isKnown = request.url === '/schemas/ids/1';
    response.statusCode = isKnown ? 200 : 404;
    response.end(JSON.stringify(isKnown ? { schema: JSON.stringify(SCHEMA) } : { error_code: 40403, message: 'Schema not found' }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${server.address().port}`, stop: () => server.close() };
}
