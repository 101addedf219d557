// Runs one file of the tests that @confluentinc/schemaregistry includes: confluent_tests.js client|avro|json
//
// They use localhost:8081 and localhost:9092. Node's test runner replaces Jest. kafkajs replaces Confluent's Kafka client, whose
// native library is not on npm. expect stays at version 29, because the tests call toThrowError, which version 30 has removed.
const { randomUUID } = require('node:crypto');
const Module = require('node:module');
const { afterEach, beforeEach, describe, it } = require('node:test');
const { expect } = require('expect');
const kafkajs = require('kafkajs');

class Kafka extends kafkajs.Kafka {
  constructor({ kafkaJS }) {
    super({ ...kafkaJS, logLevel: kafkajs.logLevel.NOTHING });
  }

  consumer({ kafkaJS }) {
    // In kafkajs, all members of a group must have the same topics.
    const consumer = super.consumer({ groupId: randomUUID(), maxWaitTimeInMs: 100 });
    return { ...consumer, subscribe: (topics) => consumer.subscribe({ ...topics, fromBeginning: kafkaJS.fromBeginning }) };
  }
}

// The client asks for these fields with Confluent-Accept-Unknown-Properties, but two tests compare whole responses without them.
const NEW_FIELDS = { guid: undefined, deleted: undefined, schemaType: undefined };
function equalWithoutNewFields(a, b) {
  return a?.schema && b?.schema ? this.equals({ ...a, ...NEW_FIELDS }, { ...b, ...NEW_FIELDS }) : undefined;
}
expect.addEqualityTesters([equalWithoutNewFields]);

const replacements = {
  '@jest/globals': { afterEach, beforeEach, describe, expect, it: (name, body) => it(name, body) },
  '@confluentinc/kafka-javascript': { KafkaJS: { ...kafkajs, Kafka } },
};
const original = Module.prototype.require;
Module.prototype.require = function (name) {
  return replacements[name] ?? original.call(this, name);
};

require(`@confluentinc/schemaregistry/dist/e2e/schemaregistry-${process.argv[2]}.spec.js`);
