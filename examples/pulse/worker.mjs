// A worker on Pulse, for "simrun table --worker". See docs/engine/chaos.md.
import {connect} from '@orion-js/pulse'
import {MongoClient} from 'mongodb'

// The argument has further options, such as {"delivery": "at-most-once"}. With {"insert": true},
// the handler has a bug: it inserts its line again when an event is delivered again.
const {insert, ...options} = JSON.parse(process.argv[2] ?? '{}')

const client = new MongoClient(process.env.FENCEPOST_MONGODB_URI)
const ledger = client.db().collection('ledger')
const pulse = connect({
  connectionString: process.env.FENCEPOST_MONGODB_URI,
  consumerGroup: 'billing',
  lockTimeoutMs: 1000, // short, since the event of a dead worker waits that long
  discoveryLockTimeoutMs: 1000,
  pollIntervalMs: 200,
  historyRetentionMs: 1000, // so that history expires during a run
})
process.once('SIGTERM', async () => {
  await pulse.close()
  await client.close()
})

async function charge(event) {
  // This call is optional. It lets Fencepost make the handler slow, or fail it.
  const answer = await fetch(process.env.FENCEPOST_HANDLER_URL, {method: 'POST', body: JSON.stringify(event)})
  if (!answer.ok) throw new Error(await answer.text())

  const line = {topic: event.topic, at: new Date()}
  if (insert) {
    await ledger.insertOne({event: event.id, ...line})
  } else {
    await ledger.updateOne({_id: event.id}, {$setOnInsert: line}, {upsert: true})
  }
}

for (const topic of ['order.created', 'order.paid']) {
  await pulse.subscribe(topic, charge, {retryDelayMs: 100, ...options})
}
