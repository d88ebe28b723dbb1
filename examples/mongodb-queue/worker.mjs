// A worker on mongodb-queue, for "simrun table --worker". With the argument "publish" it is the
// publisher instead. See docs/engine/chaos.md.
import {setTimeout as sleep} from 'node:timers/promises'
import {promisify} from 'node:util'
import mongodb from 'mongodb'
import openQueue from 'mongodb-queue'

const client = await mongodb.MongoClient.connect(process.env.FENCEPOST_MONGODB_URI, {useUnifiedTopology: true})
const queue = openQueue(client.db(), 'jobs', {visibility: 3}) // short, since the job of a dead worker waits that long
const [add, get, ack] = [queue.add, queue.get, queue.ack].map(method => promisify(method).bind(queue))
let stopping = false
process.once('SIGTERM', () => (stopping = true))

// handleNext returns false if no job is visible.
async function handleNext() {
  const job = await get()
  if (!job) return false
  const answer = await fetch('https://api.payments.example/v1/charges', {
    method: 'POST',
    headers: {'Content-Type': 'application/json', 'Idempotency-Key': job.id},
    body: JSON.stringify(job.payload),
  })
  if (!answer.ok) throw new Error(`the charge has failed with ${answer.status}`)
  await ack(job.ack)
  return true
}

if (process.argv[2] === 'publish') {
  for (let order = 1; order <= Number(process.env.FENCEPOST_EVENTS); order++) await add({order})
} else {
  while (!stopping) {
    const hasHandled = await handleNext().catch(error => console.error(error.message))
    if (!hasHandled) await sleep(200)
  }
}
await client.close()
