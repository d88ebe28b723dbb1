// A worker on Agenda, for "simrun table --worker". See docs/engine/chaos.md.
import {Agenda, backoffStrategies} from 'agenda'
import {MongoBackend} from '@agendajs/mongo-backend'
import {MongoClient} from 'mongodb'

// With this argument the handler has a bug: it inserts its line again when a job runs again.
const insert = process.argv[2] === 'insert'

const client = new MongoClient(process.env.FENCEPOST_MONGODB_URI)
const ledger = client.db().collection('ledger')
const agenda = new Agenda({backend: new MongoBackend({mongo: client.db()})})
agenda.on('error', error => console.error(error))
process.once('SIGTERM', async () => {
  await agenda.drain()
  await client.close()
})

async function charge(job) {
  const line = {order: job.attrs.data.order, at: new Date()}
  if (insert) {
    await ledger.insertOne(line)
  } else {
    await ledger.updateOne({_id: job.attrs._id}, {$setOnInsert: line}, {upsert: true})
  }
}

agenda.define('order.created', charge, {backoff: backoffStrategies.constant({delay: 100, maxRetries: 5})})
await agenda.start()
