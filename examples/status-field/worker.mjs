// A worker whose queue is a status field on its orders. It knows nothing of Fencepost, and has a
// bug: it charges a card again when an order is retried. See docs/engine/chaos.md.
import {randomUUID} from 'node:crypto'
import {setTimeout as sleep} from 'node:timers/promises'
import {MongoClient} from 'mongodb'

const lease = 10 * 60 * 1000

const client = new MongoClient(process.env.MONGODB_URI)
const orders = client.db().collection('orders')
let stopping = false
process.once('SIGTERM', () => (stopping = true))

async function charge(order) {
  const answer = await fetch('https://api.payments.example/v1/charges', {
    method: 'POST',
    headers: {'Content-Type': 'application/json'},
    body: JSON.stringify({order: order._id, cents: order.cents}),
  })
  if (!answer.ok) throw new Error(`the charge has failed with ${answer.status}`)
}

// payNext returns false if no order is due.
async function payNext() {
  const holder = randomUUID()
  const order = await orders.findOneAndUpdate(
    {status: 'open', due: {$lte: new Date()}},
    {$set: {holder, due: new Date(Date.now() + lease)}, $inc: {attempts: 1}},
  )
  if (!order) return false
  await charge(order)
  await orders.updateOne({_id: order._id, holder}, {$set: {status: 'paid'}})
  return true
}

while (!stopping) {
  const hasPaid = await payNext().catch(error => console.error(error.message))
  if (!hasPaid) await sleep(1000)
}
await client.close()
